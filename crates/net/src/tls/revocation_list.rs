//! Reads certificate revocation lists (CRLs, RFC 5280 5.1), and finds what is wrong with them
//! before a handshake would.

use std::path::Path;

use rustls::pki_types::{CertificateRevocationListDer, SubjectPublicKeyInfoDer};
use webpki::{Error, OwnedCertRevocationList, RawPublicKeyEntity};

use super::der::{Element, SEQUENCE};
use super::error::{TlsError, unsuitable};
use super::outline::{public_key, time};
use super::pem::parse_lists;
use super::provider::signature_algorithms;
use super::summary::{common_name, fingerprint};

/// The certificates that one authority has revoked.
#[derive(Clone, Debug)]
pub struct RevocationList {
    /// The common name of the authority.
    pub name: String,
    /// The SHA-256 hash of the list in hexadecimal.
    pub fingerprint: String,
    /// When the next list is due, in seconds since 1970.
    pub next_update: u64,
    pub(super) this_update: u64,
    pub(super) issuer: Vec<u8>,
    /// The public key that has signed the CRL; `None` if its CA is not in `client_ca`.
    pub(super) signer: Option<Vec<u8>>,
    pub(super) der: CertificateRevocationListDer<'static>,
}

impl RevocationList {
    /// Parses the CRLs in the content of a file. Fails if there is none.
    pub fn parse_all(path: &Path, content: &[u8]) -> Result<Vec<Self>, TlsError> {
        let mut lists: Vec<Self> = Vec::new();
        for der in parse_lists((path, content))? {
            OwnedCertRevocationList::from_der(&der)
                .map_err(|error| unsuitable(path, explain_error(&error, &der)))?;
            let list = Self::from_der(der)
                .ok_or_else(|| unsuitable(path, "the list is larger than 16 MiB"))?;
            lists.push(list);
        }
        Ok(lists)
    }

    fn from_der(der: CertificateRevocationListDer<'static>) -> Option<Self> {
        // The fields begin with version, algorithm, issuer, thisUpdate and nextUpdate.
        let issuer = field(&der, 2)?.content;
        Some(Self {
            name: common_name(issuer),
            fingerprint: fingerprint(&der),
            this_update: time(&field(&der, 3)?)?,
            next_update: time(&field(&der, 4)?)?,
            issuer: issuer.to_vec(),
            signer: None,
            der,
        })
    }

    /// Whether two CRLs may come from the same key, so that the newer CRL replaces the older.
    pub(super) fn is_version_of(&self, other: &Self) -> bool {
        self.issuer == other.issuer && self.signer == other.signer
    }

    /// Whether the key of this certificate has signed the list, with a supported algorithm.
    pub fn is_signed_by(&self, authority: &[u8]) -> bool {
        let verify = || {
            // A CRL consists of the signed part, the signature algorithm and the signature.
            let content = Element::read(&self.der)?.0.content;
            let (_, rest) = Element::read(content)?;
            let signed_part = content.strip_suffix(rest)?;
            let (algorithm, rest) = Element::read(rest)?;
            // A bit string begins with the number of its unused bits.
            let signature = Element::read(rest)?.0.content.get(1..)?;

            let key = SubjectPublicKeyInfoDer::from(public_key(authority)?);
            let key = RawPublicKeyEntity::try_from(&key).ok()?;
            signature_algorithms()
                .all
                .iter()
                .filter(|candidate| candidate.signature_alg_id().as_ref() == algorithm.content)
                .find_map(|candidate| {
                    key.verify_signature(*candidate, signed_part, signature)
                        .ok()
                })
        };
        verify().is_some()
    }
}

/// A field of the signed part of a list.
fn field(list: &[u8], index: usize) -> Option<Element<'_>> {
    let (signed_part, _) = Element::read(Element::read(list)?.0.content)?;
    Element::all(signed_part.content).nth(index)
}

fn explain_error(error: &Error, list: &[u8]) -> String {
    let has_no_version = field(list, 0).is_some_and(|first| first.tag == SEQUENCE);
    if has_no_version || *error == Error::MalformedExtensions {
        "the list has version 1 or lacks a number; set crlnumber in the configuration of openssl \
         ca, and create it again"
            .to_owned()
    } else if *error == Error::UnsupportedDeltaCrl {
        "it is a delta list; expected the complete list of the authority".to_owned()
    } else {
        format!("it is damaged, or no supported revocation list ({error}); get it again")
    }
}
