//! DKIM: signatures are the same wherever the message is split, and always one well-formed field.
//! Keys, their names and their DNS records may be any bytes.

use std::sync::LazyLock;

use cassmail_dkim::{KeyName, SignError, Signer, SigningKey};
use cassmail_mail::{Random, UnixTime};

use super::Target;
use crate::corpus::messages;
use crate::pieces::cut;

pub(super) const SIGNATURES: Target = Target {
    name: "dkim-signatures",
    about: "DKIM signatures of messages, split anywhere",
    run: sign,
    seeds: messages,
    words: &[
        b"From: ",
        b"from :",
        b"SUBJECT\t:",
        b"To: x\r\n",
        b"\r\n",
        b"\r\n ",
        b"\r\n\t",
        b"\r\n\r\n",
        b"  ",
        b"\r",
        b"\n",
        b"\xff",
    ],
};

pub(super) const KEYS: Target = Target {
    name: "dkim-keys",
    about: "DKIM keys, their names and DNS records",
    run: read_key,
    seeds: keys,
    words: &[
        b"v=DKIM1; ",
        b"k=ed25519; ",
        b"h=sha256; ",
        b"s=email; ",
        b"p=",
        b";",
        b":",
        b"\x30\x2e\x02\x01\x00",
    ],
};

/// A key of 32 bytes that are 7: PKCS #8 in front of them.
static KEY: LazyLock<SigningKey> = LazyLock::new(|| {
    let front = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
    SigningKey::from_pkcs8(&[&front[..], &[7; 32]].concat()).expect("a key")
});

fn keys() -> Vec<Vec<u8>> {
    let record = KEY.record().into_bytes();
    let foreign = b"v=DKIM1; k=rsa; h=sha256; s=email; t=y; p=AQAB".to_vec();
    vec![KEY.as_pkcs8().to_vec(), record, foreign, b"2026a".to_vec()]
}

fn sign(data: &[u8]) {
    let whole = signature(&[data]);
    let single: Vec<&[u8]> = data.chunks(1).collect();
    let pieces = cut(&mut Random::new(data.len() as u64), data);
    for cut in [&single, &pieces] {
        assert_eq!(signature(cut), whole, "it depends on cuts");
    }
    let Ok(field) = whole else {
        assert!(data.len() > 1000, "a short message is not signed");
        return;
    };
    let text = field.strip_suffix(b"\r\n").expect("a line end");
    let text = str::from_utf8(text).expect("ASCII");
    for (number, line) in text.split("\r\n").enumerate() {
        let begin = if number == 0 {
            "DKIM-Signature: v=1; "
        } else {
            "\t"
        };
        assert!(line.starts_with(begin) && line.len() <= 76, "{line}");
        assert!(!line.contains(['\r', '\n']), "{line:?}");
    }
}

fn signature(pieces: &[&[u8]]) -> Result<Vec<u8>, SignError> {
    let domain = "here.example".parse().expect("a domain");
    let name = KeyName::new(&domain, "a").expect("a name");
    let mut signer = Signer::default();
    for piece in pieces {
        signer.feed(piece);
    }
    signer.finish().sign(&KEY, &name, UnixTime::from_micros(0))
}

fn read_key(data: &[u8]) {
    if let Ok(key) = SigningKey::from_pkcs8(data) {
        assert_eq!(key.as_pkcs8(), data);
        assert!(key.is_published_by(key.record().as_bytes()));
    }
    if KEY.is_published_by(data) {
        let record = KEY.record();
        let public_key = record.rsplit("p=").next().expect("a public key");
        let text: String = String::from_utf8_lossy(data)
            .split_ascii_whitespace()
            .collect();
        assert!(text.contains(public_key), "{text}");
    }
    let domain = "here.example".parse().expect("a domain");
    if let Ok(name) = KeyName::new(&domain, &String::from_utf8_lossy(data)) {
        let text = name.to_string();
        assert!(
            text.is_ascii() && !text.contains([' ', ';', '\r', '\n']),
            "{text:?}"
        );
    }
}
