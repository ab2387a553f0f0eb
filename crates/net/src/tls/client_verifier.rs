//! Verifies client certificates, also during a key rollover, when a CA has two keys under one name.
//!
//! webpki consults only the first CRL with the name of the issuer, and refuses the client if
//! another key has signed that CRL. So each additional CRL of a name has a verifier of its own.

use std::collections::HashSet;
use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{VerifierBuilderError, WebPkiClientVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore,
    SignatureScheme,
};

use super::provider::server_provider;
use super::revocation_list::RevocationList;

#[derive(Debug)]
pub(super) struct ClientVerifier {
    /// Uses the first CRL of each issuer name.
    primary: Arc<dyn ClientCertVerifier>,
    /// One verifier for each of the other CRLs.
    fallbacks: Vec<Arc<dyn ClientCertVerifier>>,
}

impl ClientVerifier {
    /// `lists` must have at most one CRL per key: an older CRL would admit revoked clients.
    pub(super) fn new(
        roots: RootCertStore,
        lists: &[RevocationList],
    ) -> Result<Self, VerifierBuilderError> {
        let roots = Arc::new(roots);
        let verifier_with = |lists: &[RevocationList]| {
            WebPkiClientVerifier::builder_with_provider(roots.clone(), server_provider())
                .with_crls(lists.iter().map(|list| list.der.clone()))
                // A root CA is often kept offline, and publishes no CRL.
                .only_check_end_entity_revocation()
                .build()
        };

        let primary = verifier_with(lists)?;
        let mut fallbacks = Vec::new();
        let mut seen_issuers = HashSet::new();
        for list in lists {
            if !seen_issuers.insert(&list.issuer) {
                fallbacks.push(verifier_with(std::slice::from_ref(list))?);
            }
        }
        Ok(Self { primary, fallbacks })
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let is_final = |result: &Result<_, _>| {
            matches!(
                result,
                Ok(_) | Err(Error::InvalidCertificate(CertificateError::Revoked))
            )
        };

        let result = self
            .primary
            .verify_client_cert(end_entity, intermediates, now);
        if is_final(&result) {
            return result;
        }

        self.fallbacks
            .iter()
            .map(|verifier| verifier.verify_client_cert(end_entity, intermediates, now))
            .find(is_final)
            .unwrap_or(result)
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.primary.root_hint_subjects()
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.primary
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.primary
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.primary.supported_verify_schemes()
    }
}
