//! The keys of these tests, and properties that every key has.

use std::sync::OnceLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_dkim::{KeyError, KeyName, Signer, SigningKey};

use crate::verifier::NOW;

/// A key with its name.
pub(crate) struct Key {
    pub(crate) key: SigningKey,
    pub(crate) name: KeyName,
}

/// One RSA and one Ed25519 key.
pub(crate) fn both() -> [&'static Key; 2] {
    static RSA: OnceLock<Key> = OnceLock::new();
    let rsa = || key("rsa", SigningKey::create_rsa().unwrap());
    [RSA.get_or_init(rsa), ed25519()]
}

pub(crate) fn ed25519() -> &'static Key {
    static ED25519: OnceLock<Key> = OnceLock::new();
    let ed25519 = || SigningKey::create_ed25519().unwrap();
    ED25519.get_or_init(|| key("ed25519", ed25519()))
}

/// An RSA key with 1024 bits, with which only other programs sign. `openssl genpkey` made it.
pub(crate) const SHORT_RSA: &[u8] = include_bytes!("short-rsa.der");

/// A key in PKCS #8 as other programs read it.
pub(crate) fn pem(key: &[u8]) -> String {
    let text = STANDARD.encode(key);
    let lines = text.as_bytes().chunks(64).map(String::from_utf8_lossy);
    let (lines, label) = (lines.collect::<Vec<_>>().join("\n"), "PRIVATE KEY");
    format!("-----BEGIN {label}-----\n{lines}\n-----END {label}-----\n")
}

fn key(selector: &str, key: SigningKey) -> Key {
    let name = KeyName::new(&"sender.example".parse().unwrap(), selector).unwrap();
    Key { key, name }
}

impl Key {
    /// The signature of a message that comes in these pieces.
    pub(crate) fn sign(&self, pieces: &[&[u8]]) -> Vec<u8> {
        let mut signer = Signer::default();
        for piece in pieces {
            signer.feed(piece);
        }
        signer.finish().sign(&self.key, &self.name, NOW).unwrap()
    }
}

#[test]
fn a_stored_key_is_the_same_key() {
    for created in both() {
        let stored = Key {
            key: SigningKey::from_pkcs8(created.key.as_pkcs8()).unwrap(),
            name: created.name.clone(),
        };
        assert_eq!(stored.sign(&[b"To: x\r\n"]), created.sign(&[b"To: x\r\n"]));
        assert_eq!(stored.key.record(), created.key.record());
    }
}

#[test]
fn a_record_publishes_the_key_that_wrote_it() {
    let [rsa, ed25519] = both().map(|key| &key.key);
    // The public key has 294 bytes.
    assert_eq!(rsa.record().len(), "v=DKIM1; k=rsa; p=".len() + 392);
    assert!(rsa.is_published_by(rsa.record().as_bytes()));
    assert!(ed25519.is_published_by(ed25519.record().as_bytes()));
    assert!(!rsa.is_published_by(ed25519.record().as_bytes()));
}

/// RFC 8301 3.2.
#[test]
fn short_keys_and_other_bytes_are_refused() {
    let half = &ed25519().key.as_pkcs8()[..30];
    for bytes in [SHORT_RSA, half, b"x", b""] {
        let refused = SigningKey::from_pkcs8(bytes).unwrap_err();
        assert_eq!(refused, KeyError::Unusable);
    }
}

#[test]
fn debug_output_does_not_show_the_key() {
    let shown = both().map(|key| format!("{:?}", key.key));
    assert_eq!(shown, ["SigningKey(rsa, ...)", "SigningKey(ed25519, ...)"]);
}
