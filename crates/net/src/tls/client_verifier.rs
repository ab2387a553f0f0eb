//! Verifies client certificates, also while an authority has two keys under one name.
//!
//! webpki consults only the first revocation list with the name of the issuer, and refuses the
//! client if another key has signed that. So each further list of a name has a verifier of its own.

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
    first: Arc<dyn ClientCertVerifier>,
    further: Vec<Arc<dyn ClientCertVerifier>>,
}

impl ClientVerifier {
    /// No key must have signed two of the lists: the older one would admit revoked clients.
    pub(super) fn new(
        roots: RootCertStore,
        lists: &[RevocationList],
    ) -> Result<Self, VerifierBuilderError> {
        let (roots, mut names) = (Arc::new(roots), HashSet::new());
        let with = |lists: &[RevocationList]| {
            WebPkiClientVerifier::builder_with_provider(roots.clone(), server_provider())
                .with_crls(lists.iter().map(|list| list.der.clone()))
                // A root is often kept offline, and publishes no list.
                .only_check_end_entity_revocation()
                .build()
        };
        let further = lists.iter().filter(|list| !names.insert(&list.issuer));
        Ok(Self {
            first: with(lists)?,
            further: further
                .map(std::slice::from_ref)
                .map(with)
                .collect::<Result<_, _>>()?,
        })
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn verify_client_cert(
        &self,
        own: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let first = self.first.verify_client_cert(own, others, now);
        let is_final = |result: &Result<_, _>| {
            matches!(
                result,
                Ok(_) | Err(Error::InvalidCertificate(CertificateError::Revoked))
            )
        };
        if is_final(&first) {
            return first;
        }
        let mut further = self
            .further
            .iter()
            .map(|one| one.verify_client_cert(own, others, now));
        further.find(is_final).unwrap_or(first)
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.first.root_hint_subjects()
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.first
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.first
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.first.supported_verify_schemes()
    }
}
