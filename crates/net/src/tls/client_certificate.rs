//! The certificate that this server shows to a smarthost.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustls::client::ResolvesClientCert;
use rustls::sign::CertifiedKey;
use rustls::{Error, SignatureScheme};
use webpki::Error::UnsupportedCertVersion;

use super::certificates::{CertificateFiles, read_files};
use super::client_refusal::{VERSION_1, webpki_error};
use super::error::{TlsError, unsuitable};
use super::handshake_error::about_own_certificate;
use super::summary::CertificateSummary;

/// A client certificate with its key.
#[derive(Debug)]
pub struct ClientCertificate {
    /// What the certificate says.
    pub summary: CertificateSummary,
    pub(super) file: PathBuf,
    key: Arc<CertifiedKey>,
}

impl ClientCertificate {
    /// Reads a certificate and its key, with blocking I/O.
    pub fn read(files: &CertificateFiles) -> Result<Self, TlsError> {
        let file = files.chain.clone();
        let key = Arc::new(read_files(files).map_err(|error| match &error {
            TlsError::Strange {
                source: Error::InvalidCertificate(flaw),
                ..
            } if webpki_error(flaw) == Some(&UnsupportedCertVersion) => {
                unsuitable(&file, VERSION_1)
            }
            _ => error,
        })?);

        let summary = key
            .cert
            .first()
            .and_then(|leaf| CertificateSummary::of(leaf))
            .ok_or_else(|| unsuitable(&file, "the certificate is damaged"))?;
        Ok(Self { summary, file, key })
    }

    /// Why the certificate is invalid at a time in microseconds since 1970; `None` if it is valid.
    pub(crate) fn validity_problem(&self, wall_micros: u64) -> Option<String> {
        let problem = match wall_micros / 1_000_000 {
            now if now > self.summary.not_after => "has expired; replace it and reload",
            now if now < self.summary.not_before => "is not yet valid; check the clock",
            _ => return None,
        };
        Some(format!(
            "the client certificate {} {problem}",
            self.summary.name
        ))
    }

    /// The error for a server that has ended TLS after it got this certificate.
    pub(crate) fn refused(&self, cause: Option<&io::Error>) -> io::Error {
        let name = &self.summary.name;
        let symptom = match cause.and_then(|cause| cause.get_ref()?.downcast_ref()) {
            Some(Error::AlertReceived(alert)) => format!("TLS alert {alert:?}"),
            _ => "it closed the connection".to_owned(),
        };
        about_own_certificate(format!(
            "the server did not accept the client certificate {name} ({symptom})"
        ))
    }
}

/// Offers a certificate in one handshake, and records whether the server has requested it, which
/// rustls does not report. rustls sends the certificate only after it has verified the server.
#[derive(Debug)]
pub(super) struct CertificateOffer {
    pub(super) certificate: Arc<ClientCertificate>,
    is_requested: AtomicBool,
}

impl CertificateOffer {
    pub(super) fn new(certificate: Arc<ClientCertificate>) -> Arc<Self> {
        Arc::new(Self {
            certificate,
            is_requested: AtomicBool::new(false),
        })
    }

    pub(super) fn is_requested(&self) -> bool {
        self.is_requested.load(Ordering::Relaxed)
    }
}

impl ResolvesClientCert for CertificateOffer {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.is_requested.store(true, Ordering::Relaxed);
        Some(Arc::clone(&self.certificate.key))
    }

    fn has_certs(&self) -> bool {
        true
    }
}
