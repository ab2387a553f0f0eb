//! A key for mail, and all cryptography that is done with it.
//!
//! An encrypted piece is `key ID (4) | salt (24) | ciphertext | tag (16)`. Each piece has its own
//! AES-256-GCM key, derived by HKDF-SHA-256 with a random salt. So the nonce can be fixed, and one
//! key may encrypt any amount of mail. The salt must never follow from the message ID: a message
//! may be begun again with another body.

use std::fmt;
use std::str::FromStr;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::{hkdf, hmac};
use cassmail_mail::{MessageId, hex};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

pub(super) const KEY_SIZE: usize = 32;
const SALT_SIZE: usize = 24;
const TAG_SIZE: usize = 16;

/// Bytes by which encryption lengthens a piece.
pub(super) const OVERHEAD: usize = size_of::<KeyId>() + SALT_SIZE + TAG_SIZE;

// The labels that keep the three uses of a key apart.
const ID_LABEL: &[u8] = b"cassmail key ID";
const HASH_LABEL: &[u8] = b"cassmail body hash";
const PIECE_LABEL: &[u8] = b"cassmail piece";

/// The public name of a key, written as eight hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct KeyId(pub [u8; 4]);

/// A text is no key ID. The error does not quote the text, which may be the key itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected the ID of a key (8 hexadecimal digits), never the key itself; list the IDs with: \
     cassmail encryption status"
)]
pub struct KeyIdError;

impl fmt::Display for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex(&self.0))
    }
}

impl fmt::Debug for KeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for KeyId {
    type Err = KeyIdError;

    fn from_str(text: &str) -> Result<Self, KeyIdError> {
        decode_hex(text.as_bytes()).map(Self).ok_or(KeyIdError)
    }
}

impl TryFrom<String> for KeyId {
    type Error = KeyIdError;

    fn try_from(text: String) -> Result<Self, KeyIdError> {
        text.parse()
    }
}

impl From<KeyId> for String {
    fn from(id: KeyId) -> Self {
        id.to_string()
    }
}

/// Decodes exactly `N` bytes from hexadecimal digits of either case.
pub(super) fn decode_hex<const N: usize>(digits: &[u8]) -> Option<[u8; N]> {
    if digits.len() != 2 * N {
        return None;
    }

    let value = |digit: u8| char::from(digit).to_digit(16);
    let mut bytes = [0; N];
    for (byte, &[high, low]) in bytes.iter_mut().zip(digits.as_chunks().0) {
        *byte = u8::try_from(value(high)? * 16 + value(low)?).ok()?;
    }
    Some(bytes)
}

/// What is authenticated with a piece. Neither its owner nor its place on disk is: bodies are
/// shared, and the cleaner moves them.
#[derive(Clone, Copy)]
pub(super) struct AssociatedData {
    pub(super) message: MessageId,
    pub(super) number: u64,
    /// The codec byte as it is stored.
    pub(super) codec: u8,
    /// The length of the piece before compression, in bytes.
    pub(super) length: u32,
}

impl AssociatedData {
    fn encode(self) -> Aad<Vec<u8>> {
        let fields: [&[u8]; 4] = [
            &self.message.to_key(),
            &self.number.to_be_bytes(),
            &[self.codec],
            &self.length.to_be_bytes(),
        ];
        Aad::from(fields.concat())
    }
}

/// A key of the key file. It has no `Debug`, so that it cannot be logged.
pub(super) struct MailKey {
    pub(super) id: KeyId,
    secret: Zeroizing<[u8; KEY_SIZE]>,
    hash_key: hmac::Key,
}

impl MailKey {
    pub(super) fn new(secret: [u8; KEY_SIZE]) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &secret);
        Self {
            id: KeyId(truncate(&hmac::sign(&key, ID_LABEL))),
            secret: Zeroizing::new(secret),
            hash_key: hmac::Key::new(hmac::HMAC_SHA256, hmac::sign(&key, HASH_LABEL).as_ref()),
        }
    }

    /// Encrypts a piece. Fails if the system gives no random numbers.
    pub(super) fn encrypt(
        &self,
        associated: AssociatedData,
        plain: &[u8],
    ) -> Result<Vec<u8>, Unspecified> {
        let mut salt = [0; SALT_SIZE];
        getrandom::fill(&mut salt).map_err(|_| Unspecified)?;

        let mut stored = Vec::with_capacity(plain.len() + OVERHEAD);
        stored.extend_from_slice(&self.id.0);
        stored.extend_from_slice(&salt);
        let start = stored.len();
        stored.extend_from_slice(plain);

        let tag = self.piece_key(&salt)?.seal_in_place_separate_tag(
            fixed_nonce(),
            associated.encode(),
            &mut stored[start..],
        )?;
        stored.extend_from_slice(tag.as_ref());
        Ok(stored)
    }

    /// Decrypts a piece; `None` if it or its associated data differ from what was encrypted.
    pub(super) fn decrypt(&self, associated: AssociatedData, stored: &[u8]) -> Option<Vec<u8>> {
        let (salt, sealed) = stored.strip_prefix(&self.id.0)?.split_first_chunk()?;
        let key = self.piece_key(salt).ok()?;

        let mut plain = sealed.to_vec();
        let length = key
            .open_in_place(fixed_nonce(), associated.encode(), &mut plain)
            .ok()?
            .len();
        plain.truncate(length);
        Some(plain)
    }

    /// What is stored instead of the hash of a body, which would confirm a guessed text. The
    /// message ID hides that two messages are equal.
    pub(super) fn keyed_hash(&self, message: MessageId, hash: u128) -> u128 {
        let input = [message.to_key(), hash.to_be_bytes()];
        u128::from_be_bytes(truncate(&hmac::sign(&self.hash_key, input.as_flattened())))
    }

    fn piece_key(&self, salt: &[u8; SALT_SIZE]) -> Result<LessSafeKey, Unspecified> {
        let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(&*self.secret);
        let expanded = extracted.expand(&[PIECE_LABEL], &AES_256_GCM)?;
        Ok(LessSafeKey::new(expanded.into()))
    }
}

/// The nonce of every piece. It is unique for its key, which encrypts nothing else.
fn fixed_nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

fn truncate<const N: usize>(tag: &hmac::Tag) -> [u8; N] {
    std::array::from_fn(|index| tag.as_ref()[index])
}
