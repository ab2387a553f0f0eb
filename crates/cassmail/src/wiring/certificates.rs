//! Loads the TLS certificates that the configuration names.

use std::path::Path;

use anyhow::Context as _;
use cassmail_config::{Loaded, Settings};
use cassmail_net::{CertificateFiles, Certificates, TlsError};

use crate::exit::{Failure, Outcome};

/// Loads the configured certificates, if there are any; an error names the setting.
pub(crate) fn load(loaded: &Loaded) -> Outcome<Option<Certificates>> {
    check_readable(loaded)?;
    let files = files(&loaded.settings);
    let read = files.map(|(first, others)| Certificates::from_files(&first, &others));
    let read = read.transpose();
    read.map_err(|error| unusable(loaded, error))
}

/// The failure for a certificate that cannot be used; it names the setting.
pub(crate) fn unusable(loaded: &Loaded, error: TlsError) -> Failure {
    let place = loaded.place("tls.certificate");
    Failure::configuration(error).about(&format!("{place}: tls.certificate: failed to"))
}

/// Checks that the files can be read and that keys are private; an error names the setting.
pub(crate) fn check_readable(loaded: &Loaded) -> Outcome {
    let about = |key: &str| format!("{}: {key}:", loaded.place(key));
    let tls = &loaded.settings.tls;
    if let Some(path) = &tls.certificate {
        let opened = std::fs::File::open(path);
        let expected = || {
            format!(
                "expected a certificate in PEM form; failed to read {}",
                path.display()
            )
        };
        opened
            .with_context(expected)
            .map_err(|error| Failure::configuration(error).about(&about("tls.certificate")))?;
    }
    if let Some(path) = &tls.key {
        cassmail_config::check_secret_file(path)
            .map_err(|error| Failure::configuration(error).about(&about("tls.key")))?;
    }
    for key in tls.additional_certificates.0.values() {
        cassmail_config::check_secret_file(key).map_err(|error| {
            Failure::configuration(error).about(&about("tls.additional_certificates"))
        })?;
    }
    Ok(())
}

/// The configured certificate files, if there are any: the first certificate, and the others.
pub(crate) fn files(settings: &Settings) -> Option<(CertificateFiles, Vec<CertificateFiles>)> {
    let files = |chain: &Path, key: &Path| CertificateFiles {
        chain: chain.to_owned(),
        key: key.to_owned(),
    };
    let tls = &settings.tls;
    let first = files(tls.certificate.as_deref()?, tls.key.as_deref()?);
    let others = tls
        .additional_certificates
        .0
        .iter()
        .map(|(chain, key)| files(chain, key));
    Some((first, others.collect()))
}
