//! Encrypts connections to Cassandra, and verifies its nodes.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption, WebPkiServerVerifier};
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};

use super::credentials::LastGood;

/// Verifies Cassandra's nodes, and has the certificate of cassmail. The files are read again for
/// each new connection, since they are renewed while cassmail runs.
///
/// A node's certificate must name its IP address: addresses are all that the driver knows of it.
#[derive(Clone)]
pub struct Encryption {
    pub(crate) config: Arc<ClientConfig>,
    /// Whether cassmail has a certificate for nodes that ask for one.
    pub(crate) shows_certificate: bool,
}

/// Files in PEM form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EncryptionFiles {
    /// The certificates that sign those of the nodes.
    pub authorities: PathBuf,
    /// The certificate of cassmail and its key, for clusters that ask for it.
    pub own: Option<(PathBuf, PathBuf)>,
}

/// Why connections cannot be encrypted. The texts name the file and what was expected in it.
#[derive(Debug, thiserror::Error)]
pub enum EncryptionError {
    /// A file does not have the expected content.
    #[error("expected {what} in PEM form in {path}: {reason}", path = path.display())]
    File {
        /// What was looked for.
        what: &'static str,
        /// Where.
        path: PathBuf,
        /// What is wrong with the file. Never the parser's error, which can quote a private key.
        reason: String,
    },
    /// A file has no certificate at all.
    #[error("expected certificates in PEM form in {path}, found none", path = .0.display())]
    Empty(PathBuf),
    /// The certificates or the key cannot be used.
    #[error("failed to use the certificates for Cassandra")]
    Unusable(#[from] rustls::Error),
}

impl Encryption {
    /// Reads the files.
    pub fn from_files(files: &EncryptionFiles) -> Result<Self, EncryptionError> {
        let present = Arc::new(PresentFiles {
            verifier: LastGood::new(files.verifier()?),
            own: LastGood::new(files.certified_key()?),
            files: files.clone(),
        });
        // Both cryptography libraries are in the build, so none is the default.
        let mut config = ClientConfig::builder_with_provider(default_provider().into())
            .with_safe_default_protocol_versions()?
            .dangerous()
            .with_custom_certificate_verifier(Arc::<PresentFiles>::clone(&present))
            .with_client_cert_resolver(present);
        // A resumed session would use the certificates of an earlier one.
        config.resumption = Resumption::disabled();
        Ok(Self {
            config: Arc::new(config),
            shows_certificate: files.own.is_some(),
        })
    }
}

impl EncryptionFiles {
    fn verifier(&self) -> Result<Arc<WebPkiServerVerifier>, EncryptionError> {
        let mut roots = RootCertStore::empty();
        for authority in certificates(&self.authorities)? {
            roots.add(authority)?;
        }
        WebPkiServerVerifier::builder_with_provider(roots.into(), default_provider().into())
            .build()
            .map_err(|_| EncryptionError::Empty(self.authorities.clone()))
    }

    fn certified_key(&self) -> Result<Option<Arc<CertifiedKey>>, EncryptionError> {
        let Some((chain, key)) = &self.own else {
            return Ok(None);
        };
        let found = PrivateKeyDer::from_pem_file(key);
        let key = found.map_err(|error| file_error("a private key", key, error))?;
        let key = CertifiedKey::from_der(certificates(chain)?, key, &default_provider())?;
        Ok(Some(Arc::new(key)))
    }
}

/// The usual verifier of rustls and the own certificate, from the files as they are now.
#[derive(Debug)]
struct PresentFiles {
    files: EncryptionFiles,
    verifier: LastGood<Arc<WebPkiServerVerifier>>,
    own: LastGood<Option<Arc<CertifiedKey>>>,
}

impl ResolvesClientCert for PresentFiles {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.own.update(self.files.certified_key())
    }

    fn has_certs(&self) -> bool {
        self.files.own.is_some()
    }
}

impl ServerCertVerifier for PresentFiles {
    fn verify_server_cert(
        &self,
        node: &CertificateDer<'_>,
        chain: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let verifier = self.verifier.update(self.files.verifier());
        verifier.verify_server_cert(node, chain, name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        node: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let verifier = self.verifier.get();
        verifier.verify_tls12_signature(message, node, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        node: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let verifier = self.verifier.get();
        verifier.verify_tls13_signature(message, node, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.verifier.get().supported_verify_schemes()
    }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, EncryptionError> {
    let failed = |error| file_error("certificates", path, error);
    let read = CertificateDer::pem_file_iter(path).map_err(failed)?;
    let found = read.collect::<Result<Vec<_>, _>>().map_err(failed)?;
    if found.is_empty() {
        return Err(EncryptionError::Empty(path.to_owned()));
    }
    Ok(found)
}

fn file_error(what: &'static str, path: &Path, error: pem::Error) -> EncryptionError {
    let reason = match error {
        pem::Error::Io(error) => error.to_string(),
        pem::Error::NoItemsFound => "found none".to_owned(),
        pem::Error::IllegalSectionStart { .. } | pem::Error::MissingSectionEnd { .. } => {
            "the line ends are missing, or a BEGIN or END line is damaged".to_owned()
        }
        _ => "the text between BEGIN and END is damaged".to_owned(),
    };
    EncryptionError::File {
        what,
        path: path.to_owned(),
        reason,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_without_a_certificate_is_named() {
        let folder = std::env::temp_dir().join(format!("cassmail-ca-{}", std::process::id()));
        std::fs::write(&folder, "nothing\n").expect("a file");
        let files = EncryptionFiles {
            authorities: folder.clone(),
            own: None,
        };
        let refused = Encryption::from_files(&files).err().expect("refused");
        std::fs::remove_file(&folder).expect("removed");
        let expected = "expected certificates in PEM form in ";
        assert!(refused.to_string().starts_with(expected), "{refused}");
        let missing = Encryption::from_files(&files).err().expect("refused");
        assert!(missing.to_string().starts_with(expected), "{missing}");
    }

    #[test]
    fn the_error_for_a_key_without_line_ends_does_not_depend_on_the_key() {
        let path = std::env::temp_dir().join(format!("cassmail-key-{}", std::process::id()));
        let files = EncryptionFiles {
            authorities: path.clone(),
            own: Some((path.clone(), path.clone())),
        };

        for line_end in ["\\n", " ", ""] {
            let [first, second] = ["AAAA", "BBBB"].map(|key| {
                let lines = [
                    "-----BEGIN PRIVATE KEY-----",
                    key,
                    "-----END PRIVATE KEY-----",
                    "",
                ];
                std::fs::write(&path, lines.join(line_end)).expect("a file");
                format!("{:?} {:?}", files.certified_key(), files.verifier())
            });

            assert_eq!(first, second);
            assert!(first.contains("the line ends are missing"), "{first}");
        }
        std::fs::remove_file(&path).expect("removed");
    }
}
