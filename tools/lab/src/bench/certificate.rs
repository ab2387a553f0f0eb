//! A certificate for the servers of a benchmark.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Result;
use cassmail_testbed::write_certificate;
use xtask::command::{command, output};

/// The files of a certificate and its key.
#[derive(Debug)]
pub(super) struct Certificate {
    pub(super) chain: PathBuf,
    pub(super) key: PathBuf,
}

impl Certificate {
    /// Creates one with a key of ECDSA P-256 in this folder.
    pub(super) fn create(folder: &Path) -> Self {
        let (chain, key) = (folder.join("certificate.pem"), folder.join("key.pem"));
        write_certificate(&["localhost"], &chain, &key);
        Self { chain, key }
    }

    /// Creates one with a key of RSA 2048 in this folder. It needs `openssl`: rcgen cannot create
    /// such keys.
    pub(super) fn create_rsa(folder: &Path) -> Result<Self> {
        let (chain, key) = (
            folder.join("rsa-certificate.pem"),
            folder.join("rsa-key.pem"),
        );
        let mut generate = command("openssl", &["genrsa", "-out"]);
        generate.arg(&key).arg("2048");
        output(generate)?;
        fs::set_permissions(&key, Permissions::from_mode(0o600))?;
        let pair = rcgen::KeyPair::from_pem(&fs::read_to_string(&key)?)?;
        let parameters = rcgen::CertificateParams::new(["localhost".to_owned()])?;
        fs::write(&chain, parameters.self_signed(&pair)?.pem())?;
        Ok(Self { chain, key })
    }

    /// The table for it in the configuration of cassmail.
    pub(super) fn configuration(&self) -> String {
        format!(
            "[tls]\ncertificate = \"{}\"\nkey = \"{}\"\n",
            self.chain.display(),
            self.key.display()
        )
    }
}
