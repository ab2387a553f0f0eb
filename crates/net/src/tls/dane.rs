//! Verifies a server by what its domain has published about its certificate (DANE, RFC 7672 3).

use std::sync::Arc;

use cassmail_wire::{TlsaMatching, TlsaRecord, TlsaSelector, TlsaUsage};
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use sha2::{Digest as _, Sha256, Sha512};

use super::key_proof;
use super::outline::public_key;
use super::provider::{client_provider, signature_algorithms};

/// Accepts the certificates that a domain has published.
#[derive(Debug)]
pub(super) struct PublishedCertificates {
    records: Arc<[TlsaRecord]>,
    /// The names that an authority may confirm.
    names: Vec<ServerName<'static>>,
}

impl PublishedCertificates {
    pub(super) fn new(records: Arc<[TlsaRecord]>, names: &[String]) -> Self {
        let names = names.iter().cloned().map(ServerName::try_from);
        Self {
            records,
            names: names.filter_map(Result::ok).collect(),
        }
    }

    fn describe(&self, usage: TlsaUsage, certificate: &CertificateDer<'_>) -> bool {
        let mut records = self.records.iter();
        records.any(|record| record.usage == usage && fits(record, certificate))
    }
}

impl ServerCertVerifier for PublishedCertificates {
    /// Neither the names nor the dates matter if the certificate itself is published (RFC 7672
    /// 3.1.1). One of a published authority has to be for a name that the DNS proves (RFC 7672
    /// 3.1.2, 3.2).
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.describe(TlsaUsage::Server, certificate) {
            return Ok(ServerCertVerified::assertion());
        }
        let mut refusal = CertificateError::ApplicationVerificationFailure.into();
        let published = intermediates
            .iter()
            .filter(|one| self.describe(TlsaUsage::Authority, one));
        for authority in published {
            let authority = issued_by(authority)?;
            for name in &self.names {
                let verified = authority.verify_server_cert(
                    certificate,
                    intermediates,
                    name,
                    ocsp_response,
                    now,
                );
                match verified {
                    Ok(verified) => return Ok(verified),
                    Err(error) => refusal = error,
                }
            }
        }
        Err(refusal)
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

/// Accepts what this authority has issued.
fn issued_by(authority: &CertificateDer<'_>) -> Result<Arc<WebPkiServerVerifier>, Error> {
    let mut roots = RootCertStore::empty();
    roots.add(authority.clone().into_owned())?;
    let provider = client_provider();
    let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider);
    verifier
        .build()
        .map_err(|error| Error::General(error.to_string()))
}

/// Whether a record describes a certificate (RFC 6698 2.1).
fn fits(record: &TlsaRecord, certificate: &CertificateDer<'_>) -> bool {
    let selected = match record.selector {
        TlsaSelector::Certificate => Some(&certificate[..]),
        TlsaSelector::Key => public_key(certificate),
    };
    selected.is_some_and(|selected| match record.matching {
        TlsaMatching::Exact => *selected == *record.data,
        TlsaMatching::Sha256 => Sha256::digest(selected)[..] == *record.data,
        TlsaMatching::Sha512 => Sha512::digest(selected)[..] == *record.data,
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rcgen::{
        BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair,
        PublicKeyData as _, date_time_ymd,
    };

    use super::*;

    /// A certificate, that of its authority, and the public keys of both.
    struct Chain {
        server: CertificateDer<'static>,
        server_key: Vec<u8>,
        authority: CertificateDer<'static>,
        authority_key: Vec<u8>,
    }

    fn chain(name: &str) -> Chain {
        let mut parameters = CertificateParams::new(Vec::<String>::new()).unwrap();
        parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let name_of_authority = "an authority";
        parameters
            .distinguished_name
            .push(DnType::CommonName, name_of_authority);
        let issuer = CertifiedIssuer::self_signed(parameters, KeyPair::generate().unwrap());
        let issuer = issuer.unwrap();
        let key = KeyPair::generate().unwrap();
        let mut parameters = CertificateParams::new(vec![name.to_owned()]).unwrap();
        parameters.not_after = date_time_ymd(2027, 1, 1);
        let server = parameters.signed_by(&key, &issuer).unwrap();
        Chain {
            server: server.der().clone(),
            server_key: key.subject_public_key_info(),
            authority: issuer.der().clone(),
            authority_key: issuer.key().subject_public_key_info(),
        }
    }

    fn digest(usage: TlsaUsage, selector: TlsaSelector, data: &[u8]) -> TlsaRecord {
        TlsaRecord {
            usage,
            selector,
            matching: TlsaMatching::Sha256,
            data: Sha256::digest(data)[..].into(),
        }
    }

    /// The result for a server `mx.far.example` of `far.example`, at the end of this year.
    fn verify(chain: &Chain, record: TlsaRecord, year: u64) -> Result<(), Error> {
        let names = ["mx.far.example", "far.example"].map(str::to_owned);
        let published = PublishedCertificates::new([record].into(), &names);
        let name = ServerName::try_from("mx.far.example").unwrap();
        let now = Duration::from_hours(24 * 365 * (year - 1970));
        let now = UnixTime::since_unix_epoch(now);
        let authority = [chain.authority.clone()];
        let verified = published.verify_server_cert(&chain.server, &authority, &name, &[], now);
        verified.map(drop)
    }

    /// RFC 7672 3.1.1.
    #[test]
    fn a_published_certificate_is_accepted_whatever_it_says() {
        let chain = chain("other.example");
        let other = self::chain("mx.far.example");
        let (certificate, key) = (TlsaSelector::Certificate, TlsaSelector::Key);
        let exact = TlsaRecord {
            usage: TlsaUsage::Server,
            selector: key,
            matching: TlsaMatching::Exact,
            data: chain.server_key[..].into(),
        };
        for record in [
            digest(TlsaUsage::Server, certificate, &chain.server),
            digest(TlsaUsage::Server, key, &chain.server_key),
            exact,
        ] {
            assert_eq!(verify(&chain, record.clone(), 2050), Ok(()));
            assert!(verify(&other, record, 2026).is_err());
        }
    }

    /// RFC 7672 3.1.2, RFC 7672 3.2.
    #[test]
    fn a_certificate_of_a_published_authority_needs_the_right_name_and_date() {
        for (name, year, is_accepted) in [
            ("mx.far.example", 2026, true),
            ("far.example", 2026, true),
            ("other.example", 2026, false),
            ("mx.far.example", 2028, false),
        ] {
            let chain = chain(name);
            for record in [
                digest(
                    TlsaUsage::Authority,
                    TlsaSelector::Certificate,
                    &chain.authority,
                ),
                digest(
                    TlsaUsage::Authority,
                    TlsaSelector::Key,
                    &chain.authority_key,
                ),
            ] {
                let verified = verify(&chain, record, year);
                assert_eq!(verified.is_ok(), is_accepted, "{name} {year} {verified:?}");
            }
        }
    }
}
