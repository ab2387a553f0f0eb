//! Reads the public key of a DNS record, and verifies with it (RFC 6376 6.1.2).

use std::ops::RangeInclusive;

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::{
    ED25519, ED25519_PUBLIC_KEY_LEN, RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY,
    RsaPublicKeyComponents, UnparsedPublicKey,
};

use super::VerifyError;
use crate::record::{BIT_STRING, SEQUENCE, is_for_mail};
use crate::tags::Tags;

const INTEGER: u8 = 0x02;

/// The sizes of RSA keys that are accepted (RFC 8301 3.2).
const RSA_BITS: RangeInclusive<usize> = 1024..=8192;

/// The type of a key. The hash is always SHA-256.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyKind {
    Rsa,
    Ed25519,
}

#[derive(Debug)]
pub(super) struct PublicKey {
    kind: KeyKind,
    key: Vec<u8>,
    /// Whether `i=` must not name a subdomain.
    pub(super) is_strict: bool,
}

impl PublicKey {
    /// The flag `t=y` is ignored, as by other verifiers: many domains never remove it.
    pub(super) fn parse(record: &[u8], kind: KeyKind) -> Result<Self, VerifyError> {
        let name = match kind {
            KeyKind::Rsa => "rsa",
            KeyKind::Ed25519 => "ed25519",
        };
        let tags = Tags::parse(record).filter(is_for_mail);
        let tags = tags.ok_or(VerifyError::UnusableKey)?;
        let key = tags.decoded("p").ok_or(VerifyError::UnusableKey)?;
        if key.is_empty() {
            return Err(VerifyError::Revoked);
        }
        if !tags.lists("k", &[name]).unwrap_or(kind == KeyKind::Rsa) {
            return Err(VerifyError::UnusableKey);
        }
        let is_strict = tags.lists("t", &["s"]).unwrap_or(false);
        Ok(Self {
            kind,
            key,
            is_strict,
        })
    }

    pub(super) fn verify(&self, text: &[u8], signature: &[u8]) -> Result<(), VerifyError> {
        let verified = match self.kind {
            KeyKind::Rsa => {
                let key = rsa_components(&self.key).ok_or(VerifyError::UnusableKey)?;
                if !RSA_BITS.contains(&bits_of(key.n)) {
                    return Err(VerifyError::KeySize);
                }
                key.verify(
                    &RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY,
                    text,
                    signature,
                )
            }
            KeyKind::Ed25519 if self.key.len() != ED25519_PUBLIC_KEY_LEN => {
                return Err(VerifyError::UnusableKey);
            }
            // RFC 8463 3: the hash is signed, not the text.
            KeyKind::Ed25519 => UnparsedPublicKey::new(&ED25519, &self.key)
                .verify(digest(&SHA256, text).as_ref(), signature),
        };
        verified.map_err(|_| VerifyError::Mismatch)
    }
}

/// Reads a key in the form of certificates, as nearly all records have it, or in the bare form that
/// RFC 6376 3.6.1 names.
fn rsa_components(key: &[u8]) -> Option<RsaPublicKeyComponents<&[u8]>> {
    let (mut content, _) = der(SEQUENCE, key)?;
    if let Some((_algorithm, rest)) = der(SEQUENCE, content) {
        let bare = der(BIT_STRING, rest)?.0.strip_prefix(&[0])?;
        content = der(SEQUENCE, bare)?.0;
    }
    let (n, rest) = der(INTEGER, content)?;
    let (e, _) = der(INTEGER, rest)?;
    let [n, e] = [n, e].map(|number| number.strip_prefix(&[0]).unwrap_or(number));
    Some(RsaPublicKeyComponents { n, e })
}

/// The size of a number that does not begin with a zero byte.
fn bits_of(number: &[u8]) -> usize {
    let unused = number.first().map_or(0, |first| first.leading_zeros());
    let bits = number.len().saturating_mul(8);
    bits.saturating_sub(unused as usize)
}

/// The content of the first value, if it has this tag, and what follows it.
fn der(tag: u8, input: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = match input.strip_prefix(&[tag])? {
        [short @ ..=0x7f, rest @ ..] | [0x81, short, rest @ ..] => (u16::from(*short), rest),
        [0x82, high, low, rest @ ..] => (u16::from_be_bytes([*high, *low]), rest),
        _ => return None,
    };
    rest.split_at_checked(length.into())
}
