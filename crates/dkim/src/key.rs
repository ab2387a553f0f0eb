//! Private keys: creating, storing, signing.

use std::fmt;

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::encoding::AsDer as _;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::rsa::KeySize;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _, RSA_PKCS1_SHA256, RsaKeyPair};
use zeroize::Zeroizing;

use crate::record;

/// The size of new RSA keys, the minimum of RFC 8301 3.2. With more, each signature takes much
/// longer, and the record does not fit into every DNS reply.
const RSA_SIZE: KeySize = KeySize::Rsa2048;

/// Other servers need not verify with larger keys (RFC 8301 3.2).
const MAX_RSA_BYTES: usize = 4096 / 8;

/// A private key that signs mail. Its memory is cleared when it is dropped, and its `Debug` output
/// does not show it.
pub struct SigningKey {
    pair: Pair,
    pkcs8: Zeroizing<Vec<u8>>,
}

enum Pair {
    Rsa(RsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

/// Why there is no key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// The bytes are something else, or a key that others would not accept.
    #[error("not a DKIM key; expected RSA with 2048 to 4096 bits or Ed25519, in PKCS #8")]
    Unusable,
    /// The library for cryptography has failed, and does not say why.
    #[error("failed to create a DKIM key")]
    NotCreated,
}

/// The signature is wrong: the key or the memory of this machine is damaged.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WrongSignature;

impl SigningKey {
    /// Creates an RSA key. This takes tenths of a second of processor time, sometimes seconds.
    pub fn create_rsa() -> Result<Self, KeyError> {
        let pkcs8 = RsaKeyPair::generate(RSA_SIZE).and_then(|pair| pair.as_der());
        Self::from_pkcs8(pkcs8.map_err(|_| KeyError::NotCreated)?.as_ref())
    }

    /// Creates an Ed25519 key. Many servers cannot verify its signatures, and ignore them; so mail
    /// needs one with RSA, too.
    pub fn create_ed25519() -> Result<Self, KeyError> {
        let pkcs8 = Ed25519KeyPair::generate().and_then(|pair| pair.to_pkcs8v1());
        Self::from_pkcs8(pkcs8.map_err(|_| KeyError::NotCreated)?.as_ref())
    }

    /// Parses a key as [`SigningKey::as_pkcs8`] writes it.
    pub fn from_pkcs8(bytes: &[u8]) -> Result<Self, KeyError> {
        let ed25519 = Ed25519KeyPair::from_pkcs8_maybe_unchecked(bytes).map(Pair::Ed25519);
        let rsa = || {
            let pair = RsaKeyPair::from_pkcs8(bytes).ok()?;
            (pair.public_modulus_len() <= MAX_RSA_BYTES).then_some(Pair::Rsa(pair))
        };
        let pair = ed25519.ok().or_else(rsa).ok_or(KeyError::Unusable)?;
        let pkcs8 = Zeroizing::new(bytes.to_vec());
        Ok(Self { pair, pkcs8 })
    }

    /// The key as it is stored: PKCS #8, in DER (RFC 5958). Everyone who has it can sign.
    pub fn as_pkcs8(&self) -> &[u8] {
        &self.pkcs8
    }

    /// The text of the DNS record that publishes the key (RFC 6376 3.6.1). Its name is that of
    /// [`KeyName`](crate::KeyName). It may have more than 255 bytes: then a TXT record has it in
    /// several strings, without anything between them.
    pub fn record(&self) -> String {
        record::write(self.kind(), &self.public_key())
    }

    /// Whether a DNS record publishes this key, in these or in other words, for signatures of mail.
    /// The strings of a TXT record are joined before.
    pub fn is_published_by(&self, record: &[u8]) -> bool {
        record::publishes(record, self.kind(), &self.public_key())
    }

    /// The name of the algorithm in a signature (RFC 6376 3.3.2, RFC 8463 3).
    pub(crate) fn algorithm(&self) -> String {
        format!("{}-sha256", self.kind())
    }

    /// Signs the canonical header.
    pub(crate) fn sign(&self, header: &[u8]) -> Result<Vec<u8>, WrongSignature> {
        match &self.pair {
            Pair::Rsa(pair) => {
                let mut signature = vec![0; pair.public_modulus_len()];
                // This padding uses no random numbers: the same input gives the same signature.
                let random = SystemRandom::new();
                pair.sign(&RSA_PKCS1_SHA256, &random, header, &mut signature)
                    .map_err(|_| WrongSignature)?;
                Ok(signature)
            }
            Pair::Ed25519(pair) => {
                let signature = pair.sign(digest(&SHA256, header).as_ref());
                Ok(signature.as_ref().to_vec())
            }
        }
    }

    /// The type of the key in a DNS record.
    fn kind(&self) -> &'static str {
        match self.pair {
            Pair::Rsa(_) => "rsa",
            Pair::Ed25519(_) => "ed25519",
        }
    }

    /// The public key as it stands in a DNS record.
    fn public_key(&self) -> Vec<u8> {
        match &self.pair {
            Pair::Rsa(pair) => record::rsa_public_key(pair.public_key().as_ref()),
            Pair::Ed25519(pair) => pair.public_key().as_ref().to_vec(),
        }
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SigningKey({}, ...)", self.kind())
    }
}
