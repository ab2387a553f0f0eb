//! Verifies the certificates of servers.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use sha2::{Digest as _, Sha256};

use super::certificates::read;
use super::client::Authorities;
use super::error::TlsError;
use super::key_proof;
use super::outline::Outline;
use super::pem::{CHAIN, parse_chain};
use super::provider::{client_provider, signature_algorithms};

/// Accepts certificates that a known authority has issued, and known certificates themselves.
#[derive(Debug)]
pub(super) struct KnownCertificates {
    authorities: Arc<WebPkiServerVerifier>,
    /// `openssl req -x509` creates certificates of authorities, which the verifier above does not
    /// accept from a server. An administrator who lists that of a server wants it accepted.
    listed: Vec<CertificateDer<'static>>,
}

impl KnownCertificates {
    /// Adds the authorities of a file to `roots`, those of the system. None if there are none at
    /// all.
    pub(super) fn load(
        authorities: &Authorities,
        mut roots: RootCertStore,
    ) -> Result<Option<Self>, TlsError> {
        let mut listed = Vec::new();
        if let Authorities::File(path) = authorities {
            listed = parse_chain((path, &read(CHAIN, path)?))?;
            for certificate in &listed {
                roots.add(certificate.clone()).map_err(|source| {
                    let path = path.clone();
                    TlsError::Strange { path, source }
                })?;
            }
        }
        let provider = client_provider();
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider);
        // The only possible error is that there are none.
        let authorities = verifier.build().ok();
        Ok(authorities.map(|authorities| Self {
            authorities,
            listed,
        }))
    }
}

impl ServerCertVerifier for KnownCertificates {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.listed.contains(certificate) {
            verify_server_name(&ParsedCertificate::try_from(certificate)?, server_name)?;
            verify_time(certificate, now)?;
            return Ok(ServerCertVerified::assertion());
        }
        self.authorities.verify_server_cert(
            certificate,
            intermediates,
            server_name,
            ocsp_response,
            now,
        )
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.authorities
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.authorities
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.authorities.supported_verify_schemes()
    }
}

/// Accepts one certificate, which an administrator has chosen.
#[derive(Debug)]
pub(super) struct OneCertificate {
    /// Its SHA-256 digest.
    digest: [u8; 32],
}

impl OneCertificate {
    pub(super) fn new(digest: [u8; 32]) -> Self {
        Self { digest }
    }
}

impl ServerCertVerifier for OneCertificate {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if Sha256::digest(certificate)[..] == self.digest {
            return Ok(ServerCertVerified::assertion());
        }
        Err(CertificateError::ApplicationVerificationFailure.into())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        key_proof::verify_tls12(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        key_proof::verify_tls13(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        signature_algorithms().supported_schemes()
    }
}

fn verify_time(certificate: &CertificateDer<'_>, time: UnixTime) -> Result<(), CertificateError> {
    let outline = Outline::of(certificate).ok_or(CertificateError::BadEncoding)?;
    let at = |seconds| UnixTime::since_unix_epoch(Duration::from_secs(seconds));
    let (not_before, not_after) = (at(outline.not_before), at(outline.not_after));
    if time < not_before {
        return Err(CertificateError::NotValidYetContext { time, not_before });
    }
    if time > not_after {
        return Err(CertificateError::ExpiredContext { time, not_after });
    }
    Ok(())
}

/// Accepts every certificate, also without a proof that the server has its key. An attacker who can
/// change what is sent could show a certificate of their own, so a check would protect from nothing
/// and exclude old servers (RFC 7435 3).
#[derive(Debug)]
pub(super) struct AnyCertificate;

impl ServerCertVerifier for AnyCertificate {
    fn verify_server_cert(
        &self,
        _certificate: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _message: &[u8],
        _certificate: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        signature_algorithms().supported_schemes()
    }
}

/// Accepts every certificate, but remembers why another verifier refuses it. It is for one
/// handshake.
#[derive(Debug)]
pub(super) struct ObservedCertificate {
    strict: Arc<dyn ServerCertVerifier>,
    refusal: Mutex<Option<Error>>,
}

impl ObservedCertificate {
    pub(super) fn new(strict: Arc<dyn ServerCertVerifier>) -> Self {
        Self {
            strict,
            refusal: Mutex::default(),
        }
    }

    /// Why the certificate would have been refused; none if it is good.
    pub(super) fn refusal(&self) -> Option<Error> {
        let refusal = self.refusal.lock();
        refusal.clone()
    }

    fn note<T>(&self, verified: Result<T, Error>) {
        if let Err(error) = verified {
            let mut refusal = self.refusal.lock();
            refusal.get_or_insert(error);
        }
    }
}

impl ServerCertVerifier for ObservedCertificate {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.note(self.strict.verify_server_cert(
            certificate,
            intermediates,
            server_name,
            ocsp_response,
            now,
        ));
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.note(
            self.strict
                .verify_tls12_signature(message, certificate, signature),
        );
        Ok(HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.note(
            self.strict
                .verify_tls13_signature(message, certificate, signature),
        );
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        signature_algorithms().supported_schemes()
    }
}
