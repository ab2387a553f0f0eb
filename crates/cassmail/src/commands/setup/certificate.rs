//! Installs the first certificate of a new server: that of certbot if there is one, else a
//! self-signed one, so that TLS works until an authority has issued one.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use cassmail_mail::Domain;
use cassmail_net::{CertificateFiles, Certificates, ProcessClock};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::wiring::certificates::self_signed;

use super::service_user::ServiceUser;

/// Where certbot has the newest certificate of each name.
pub(super) const CERTBOT_FOLDER: &str = "/etc/letsencrypt/live";

/// The deploy hook that copies each new certificate of certbot to the files of the service.
pub(super) const CERTBOT_HOOK: &str = "/etc/letsencrypt/renewal-hooks/deploy/cassmail";

/// Where the certificate comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CertificateOrigin {
    Certbot,
    /// The files of the service were there already.
    Kept,
    SelfSigned,
}

/// The chain and the key in a folder, with the names that certbot gives them.
pub(super) fn files(folder: &Path) -> [PathBuf; 2] {
    ["fullchain.pem", "privkey.pem"].map(|name| folder.join(name))
}

/// Whether certbot has a certificate for this name.
pub(super) fn has_one_of_certbot(hostname: &Domain) -> bool {
    of_certbot(Path::new(CERTBOT_FOLDER), hostname).is_some()
}

/// The files of a certificate with this name. Its folder has only the first of its names.
fn of_certbot(folder: &Path, hostname: &Domain) -> Option<[PathBuf; 2]> {
    let named = files(&folder.join(hostname.as_str()));
    if named.iter().all(|file| file.exists()) {
        return Some(named);
    }
    let now = ProcessClock::system().wall_micros();
    let mut others = fs::read_dir(folder)
        .ok()?
        .flatten()
        .map(|one| files(&one.path()));
    others.find(|files| {
        let [chain, key] = files.clone();
        let read = Certificates::from_files(&CertificateFiles { chain, key }, &[]);
        read.is_ok_and(|read| read.has_valid_configured(hostname.as_str(), now))
    })
}

/// Writes chain and key into the folder of the configuration, unless they are there.
pub(super) fn install(
    hostname: &Domain,
    folder: &Path,
    certbot_folder: &Path,
    user: ServiceUser,
) -> Outcome<CertificateOrigin> {
    let own = files(folder);
    if own.iter().all(|file| file.exists()) {
        return Ok(CertificateOrigin::Kept);
    }
    let (texts, origin) = if let Some(issued) = of_certbot(certbot_folder, hostname) {
        let read = |file: &PathBuf| {
            let text = fs::read(file).with_context(|| format!("failed to read {}", file.display()));
            text.map_err(Failure::failed)
        };
        let [chain, key] = &issued;
        ([read(chain)?, read(key)?], CertificateOrigin::Certbot)
    } else {
        let signed = self_signed(hostname).context("failed to create a certificate");
        (
            signed.map_err(Failure::software)?,
            CertificateOrigin::SelfSigned,
        )
    };
    // Only the key is secret.
    for ((file, text), mode) in own.iter().zip(texts).zip([0o644, 0o640]) {
        user.write(file, mode, &text)?;
    }
    Ok(origin)
}

#[cfg(test)]
mod tests {
    use cassmail_net::Certificates;

    use super::*;

    #[test]
    fn the_certificate_of_certbot_is_preferred_and_files_that_exist_are_kept() {
        let folder = tempfile::tempdir().unwrap();
        let (own, certbot) = (folder.path().join("own"), folder.path().join("live"));
        let hostname: Domain = "mail.clinic.example".parse().unwrap();
        let issued = certbot.join(hostname.as_str());
        for folder in [&own, &issued] {
            fs::create_dir_all(folder).unwrap();
        }
        let user = ServiceUser::this();
        let install = || install(&hostname, &own, &certbot, user).unwrap();
        let [chain, key] = files(&own);

        assert_eq!(install(), CertificateOrigin::SelfSigned);
        let usable = Certificates::from_pem(&fs::read(&chain).unwrap(), &fs::read(&key).unwrap());
        assert!(usable.is_ok());
        assert_eq!(install(), CertificateOrigin::Kept);

        fs::remove_file(&key).unwrap();
        for (file, text) in files(&issued).iter().zip(["a chain", "a key"]) {
            fs::write(file, text).unwrap();
        }
        assert_eq!(install(), CertificateOrigin::Certbot);
        assert_eq!(fs::read(&chain).unwrap(), b"a chain");
        assert_eq!(fs::read(&key).unwrap(), b"a key");
    }
}
