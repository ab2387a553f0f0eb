//! Encrypts private keys in the store, so that a copy of the store is not enough to use them.

use std::fmt;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

/// In front of what is encrypted. Base64 has no colon, so the text of other keys never begins so.
const SEALED: &str = "aes-256-gcm:";

/// The secret that encrypts private keys in the store. Its `Debug` output does not show it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct StoreSecret([u8; 32]);

/// Why a private key cannot be stored or read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SealingError {
    /// The key needs a secret.
    #[error("it is encrypted, and store.secret_file is not set; set it as on the other nodes")]
    NoSecret,
    /// The secret does not fit.
    #[error(
        "it was encrypted with another secret than that of store.secret_file; use the former file"
    )]
    WrongSecret,
    /// The stored text is not in the format of this module.
    #[error("it is damaged in the store")]
    Damaged,
    /// The source of random numbers has failed.
    #[error("the system gives no random numbers")]
    NoRandomness,
}

impl StoreSecret {
    /// Derives the secret from these octets, which must be private and random.
    pub fn of(octets: &[u8]) -> Self {
        let key = hmac::Key::new(hmac::HMAC_SHA256, octets);
        let tag = hmac::sign(&key, b"private keys in the store");
        let mut derived = [0; 32];
        derived.copy_from_slice(tag.as_ref());
        Self(derived)
    }

    fn cipher(&self) -> Option<LessSafeKey> {
        let key = UnboundKey::new(&AES_256_GCM, &self.0).ok()?;
        Some(LessSafeKey::new(key))
    }
}

/// The text of a private key for the store, encrypted if there is a secret. The name of the key is
/// bound to it: under another name it cannot be read.
pub fn seal(secret: Option<&StoreSecret>, name: &str, key: &[u8]) -> Result<String, SealingError> {
    let Some(secret) = secret else {
        return Ok(STANDARD.encode(key));
    };
    // Few keys are ever encrypted with one secret, so random nonces do not repeat.
    let mut nonce = [0; NONCE_LEN];
    getrandom::fill(&mut nonce).map_err(|_| SealingError::NoRandomness)?;
    let mut text = key.to_vec();
    let cipher = secret.cipher().ok_or(SealingError::Damaged)?;
    let name = Aad::from(name.as_bytes());
    cipher
        .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), name, &mut text)
        .map_err(|_| SealingError::Damaged)?;
    Ok(SEALED.to_owned() + &STANDARD.encode([&nonce[..], &text].concat()))
}

/// The private key of a text that [`seal`] has written.
pub fn unseal(
    secret: Option<&StoreSecret>,
    name: &str,
    text: &str,
) -> Result<Vec<u8>, SealingError> {
    let decode = |text| STANDARD.decode(text).map_err(|_| SealingError::Damaged);
    let Some(sealed) = text.strip_prefix(SEALED) else {
        return decode(text);
    };
    let sealed = decode(sealed)?;
    let (nonce, sealed) = sealed
        .split_first_chunk::<NONCE_LEN>()
        .ok_or(SealingError::Damaged)?;
    let secret = secret.ok_or(SealingError::NoSecret)?;
    let cipher = secret.cipher().ok_or(SealingError::WrongSecret)?;
    let mut sealed = sealed.to_vec();
    let name = Aad::from(name.as_bytes());
    let opened = cipher.open_in_place(Nonce::assume_unique_for_key(*nonce), name, &mut sealed);
    let opened = opened.map_err(|_| SealingError::WrongSecret)?;
    Ok(opened.to_vec())
}

impl fmt::Debug for StoreSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StoreSecret(...)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &[u8] = b"a private key";

    #[test]
    fn sealed_keys_are_read_only_with_their_secret_and_name() {
        let [one, other] = [b"one", b"two"].map(|octets| StoreSecret::of(octets));
        let sealed = seal(Some(&one), "a", KEY).unwrap();
        assert_eq!(unseal(Some(&one), "a", &sealed).unwrap(), KEY);
        for (secret, name, error) in [
            (Some(&other), "a", SealingError::WrongSecret),
            (Some(&one), "b", SealingError::WrongSecret),
            (None, "a", SealingError::NoSecret),
        ] {
            assert_eq!(unseal(secret, name, &sealed), Err(error));
        }
        // The nonce is another one each time.
        assert_ne!(seal(Some(&one), "a", KEY).unwrap(), sealed);
    }

    #[test]
    fn keys_that_were_stored_without_a_secret_stay_readable() {
        let text = seal(None, "a", KEY).unwrap();
        for secret in [None, Some(&StoreSecret::of(b"one"))] {
            assert_eq!(unseal(secret, "a", &text).unwrap(), KEY);
        }
    }

    #[test]
    fn damaged_keys_are_refused() {
        let secret = StoreSecret::of(b"one");
        for text in ["?", "aes-256-gcm:?", "aes-256-gcm:AAAA"] {
            let read = unseal(Some(&secret), "a", text);
            assert_eq!(read, Err(SealingError::Damaged), "{text}");
        }
    }

    #[test]
    fn debug_output_does_not_show_the_secret() {
        let shown = format!("{:?}", StoreSecret::of(b"one"));
        assert_eq!(shown, "StoreSecret(...)");
    }
}
