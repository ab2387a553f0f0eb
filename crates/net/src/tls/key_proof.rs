//! Verifies that a server has the key of its certificate, by its signature of the handshake.
//!
//! The functions of rustls first parse the whole certificate by the rules of the web, and refuse
//! X.509 version 1, for example. Where only the key or the fingerprint counts, those rules do not.

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::verify_tls13_signature_with_raw_key;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer};
use rustls::{CertificateError, DigitallySignedStruct, Error, OtherError};
use webpki::RawPublicKeyEntity;

use super::outline::public_key;
use super::provider::signature_algorithms;

/// The signature of a handshake is wrong, or its key is of a kind that cannot be verified.
#[derive(Debug, thiserror::Error)]
#[error(
    "its signature is wrong, or cassmail does not support its key; expected RSA of 2048 to 8192 \
     bits, ECDSA P-256, P-384 or P-521, or Ed25519"
)]
pub(super) struct UnprovedKey;

/// Verifies a handshake of TLS 1.2. There a scheme does not name the curve, so all are tried.
pub(super) fn verify_tls12(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let key = key_of(certificate)?;
    let key = RawPublicKeyEntity::try_from(&key).map_err(|_| unproved())?;
    let schemes = signature_algorithms().mapping.iter();
    let is_valid = schemes
        .filter(|(scheme, _)| *scheme == signed.scheme)
        .flat_map(|(_, algorithms)| *algorithms)
        .any(|algorithm| {
            let verified = key.verify_signature(*algorithm, message, signed.signature());
            verified.is_ok()
        });
    is_valid
        .then(HandshakeSignatureValid::assertion)
        .ok_or_else(unproved)
}

/// Verifies a handshake of TLS 1.3.
pub(super) fn verify_tls13(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let key = key_of(certificate)?;
    verify_tls13_signature_with_raw_key(message, &key, signed, &signature_algorithms())
        .map_err(|_| unproved())
}

fn key_of<'a>(certificate: &'a CertificateDer<'_>) -> Result<SubjectPublicKeyInfoDer<'a>, Error> {
    let key = public_key(certificate).ok_or(CertificateError::BadEncoding)?;
    Ok(key.into())
}

fn unproved() -> Error {
    CertificateError::Other(OtherError(Arc::new(UnprovedKey))).into()
}

#[cfg(test)]
mod tests {
    use std::io;

    use aws_lc_rs::signature::{ECDSA_P521_SHA512_ASN1_SIGNING, EcdsaKeyPair};
    use cassmail_wire::{
        CertificateCheck, ServerIdentity, TlsaMatching, TlsaRecord, TlsaSelector, TlsaUsage,
    };
    use rustls::crypto::CryptoProvider;
    use rustls::crypto::aws_lc_rs::{default_provider, sign::any_supported_type};
    use rustls::pki_types::PrivatePkcs8KeyDer;
    use rustls::sign::{CertifiedKey, SigningKey, SingleCertAndKey};
    use rustls::{ServerConfig, SupportedProtocolVersion};
    use sha2::{Digest as _, Sha256};
    use tokio_rustls::TlsAcceptor;

    use super::*;
    use crate::clock::ProcessClock;
    use crate::tls::der::SEQUENCE;
    use crate::tls::provider::P521;
    use crate::tls::{Authorities, TlsClient, VERSIONS};

    fn p521_key() -> Arc<dyn SigningKey> {
        let key = EcdsaKeyPair::generate(&ECDSA_P521_SHA512_ASN1_SIGNING).unwrap();
        let key = PrivatePkcs8KeyDer::from(key.to_pkcs8v1().unwrap().as_ref().to_vec());
        any_supported_type(&key.into()).unwrap()
    }

    fn sequence(content: &[u8]) -> Vec<u8> {
        let length = u8::try_from(content.len()).unwrap();
        [&[SEQUENCE, 0x81, length], content].concat()
    }

    /// A certificate of X.509 version 1 in which all fields but the key are empty.
    fn version_1(key: &dyn SigningKey) -> CertificateDer<'static> {
        let (serial_number, empty) = ([2, 1, 1], [SEQUENCE, 0]);
        let key = key.public_key().unwrap();
        let body = sequence(&[&serial_number[..], &empty.repeat(4), &key[..]].concat());
        sequence(&[&body[..], &empty, &[3, 1, 0]].concat()).into()
    }

    /// Connects to a server that has only the curve P-521. Returns the results with DANE, with a
    /// fingerprint and without verification.
    async fn connect(
        version: &'static SupportedProtocolVersion,
        certificate: &CertificateDer<'static>,
        key: Arc<dyn SigningKey>,
    ) -> Vec<io::Result<()>> {
        let provider = CryptoProvider {
            kx_groups: vec![&P521],
            ..default_provider()
        };
        let certified = CertifiedKey::new(vec![certificate.clone()], key);
        let config = ServerConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[version])
            .unwrap()
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
        let acceptor = TlsAcceptor::from(Arc::new(config));
        let record = TlsaRecord {
            usage: TlsaUsage::Server,
            selector: TlsaSelector::Key,
            matching: TlsaMatching::Sha256,
            data: Sha256::digest(public_key(certificate).unwrap())[..].into(),
        };
        let dane = CertificateCheck::Records {
            records: [record].into(),
            names: Vec::new().into(),
        };
        let fingerprint = Authorities::Fingerprint(Sha256::digest(certificate).into());
        let client = TlsClient::new(&fingerprint, &ProcessClock::manual().0).unwrap();
        let mut results = Vec::new();
        for certificate in [dane, CertificateCheck::Authorities, CertificateCheck::None] {
            let name = "mx.example".to_owned();
            let server = ServerIdentity {
                name,
                certificate,
                client_certificate: None,
            };
            let (near, far) = tokio::io::duplex(16 * 1024);
            let (_, connected) = tokio::join!(acceptor.accept(far), client.connect(near, &server));
            results.push(connected.map(drop));
        }
        results
    }

    /// RFC 7672 3.1.1.
    #[tokio::test]
    async fn a_certificate_of_version_1_with_a_key_on_p521_is_accepted() {
        let key = p521_key();
        for version in VERSIONS {
            for connected in connect(version, &version_1(&*key), Arc::clone(&key)).await {
                connected.unwrap();
            }
        }
    }

    #[tokio::test]
    async fn the_right_certificate_without_its_key_is_refused() {
        for version in VERSIONS {
            let results = connect(version, &version_1(&*p521_key()), p521_key()).await;
            for verified in &results[..2] {
                let text = verified.as_ref().unwrap_err().to_string();
                assert!(text.contains("its signature is wrong"), "{text}");
            }
        }
    }
}
