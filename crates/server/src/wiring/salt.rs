//! The secret from which the salts of SCRAM are derived: configured, or generated once.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::Context as _;
use cassmail_config::{Secret, Settings, read_secret};
use cassmail_service::SaltSecret;
use cassmail_service::administration::administrators::draw_secret;

use crate::exit::{Failure, Outcome};

/// The file in the data folder that keeps the generated secret.
const FILE_NAME: &str = "salt-secret";

/// The secret in `login.salt_secret_file`, else the generated one in the data folder.
pub(crate) fn secret(settings: &Settings) -> Outcome<SaltSecret> {
    configured(settings)?.map_or_else(|| read_or_generate(&settings.identity.data_dir), Ok)
}

/// The secret in `login.salt_secret_file`; none if that is not set.
pub fn configured(settings: &Settings) -> Outcome<Option<SaltSecret>> {
    let Some(file) = &settings.login.salt_secret_file else {
        return Ok(None);
    };
    let secret = random_secret(file, "login.salt_secret_file")?;
    Ok(Some(SaltSecret::of(secret.expose().as_bytes())))
}

/// Reads the random secret of a setting. One with fewer than 16 bytes is refused, since it could be
/// guessed.
pub(crate) fn random_secret(file: &Path, setting: &'static str) -> Outcome<Secret> {
    let secret = read_secret(file).context(setting);
    let secret = secret.map_err(Failure::configuration)?;
    if secret.expose().len() < 16 {
        return Err(Failure::configuration(anyhow::anyhow!(
            "{setting}: expected at least 16 characters in {}; generate them with: openssl rand \
             -hex 32",
            file.display()
        )));
    }
    Ok(secret)
}

/// Reads the secret in a folder, or generates it. If the folder does not exist, as for a command
/// about a store on other machines, the secret lives as long as the process.
fn read_or_generate(folder: &Path) -> Outcome<SaltSecret> {
    let file = folder.join(FILE_NAME);
    let failed = |what: &str, error: io::Error| {
        let error = anyhow::Error::new(error);
        Failure::unavailable(error.context(format!("failed to {what} {}", file.display())))
    };
    match std::fs::read(&file) {
        Ok(octets) if octets.len() >= 16 => return Ok(SaltSecret::of(&octets)),
        // A crash left the file incomplete: no salt was derived from it yet.
        Ok(_) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(failed("read", error)),
    }
    let generated = generate()?;
    if folder.is_dir() {
        write(&file, generated.as_bytes()).map_err(|error| failed("write", error))?;
    }
    Ok(SaltSecret::of(generated.as_bytes()))
}

fn generate() -> Outcome<String> {
    draw_secret().map_err(|error| {
        Failure::software(
            anyhow::Error::new(error).context("failed to get a random number from the system"),
        )
    })
}

fn write(file: &Path, octets: &[u8]) -> io::Result<()> {
    let mut options = OpenOptions::new();
    let mut opened = options
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(file)?;
    opened.write_all(octets)?;
    opened.sync_all()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn the_salt_secret_is_created_once_and_private() {
        let folder = tempfile::tempdir().unwrap();
        let first = read_or_generate(folder.path()).unwrap();
        assert_eq!(read_or_generate(folder.path()).unwrap(), first);
        let file = folder.path().join(FILE_NAME);
        let mode = std::fs::metadata(&file).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        std::fs::write(&file, "").unwrap();
        assert_ne!(read_or_generate(folder.path()).unwrap(), first);
        std::fs::remove_file(&file).unwrap();
        assert_ne!(read_or_generate(folder.path()).unwrap(), first);
    }

    #[test]
    fn a_missing_data_folder_is_not_created_for_the_salt_secret() {
        let folder = tempfile::tempdir().unwrap();
        let absent = folder.path().join("absent");
        assert!(read_or_generate(&absent).is_ok());
        assert!(!absent.exists());
    }
}
