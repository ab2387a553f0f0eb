//! Writes the `DKIM-Signature` field (RFC 6376 3.5).

use aws_lc_rs::digest::Digest;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_mail::UnixTime;

use crate::header::Header;
use crate::{KeyName, SigningKey};

/// The longest line of the field, in characters, as long as its domain and its selector are short.
const MAX_LINE_LENGTH: usize = 76;

/// A message whose header and body are hashed. Several keys can sign it.
#[derive(Debug)]
pub struct HashedMessage {
    pub(crate) header: Header,
    pub(crate) body_hash: Digest,
    pub(crate) has_8bit_header: bool,
    pub(crate) has_8bit_body: bool,
}

/// Why a message was not signed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SignError {
    /// The limits are 128 KiB and 200 fields, of those that are signed.
    #[error("the header is too long to be signed")]
    HeaderTooLong,
    /// Nothing is wrong with the message. The same signature may succeed later.
    #[error("the RSA signature is wrong; the key or the memory of this machine is damaged")]
    WrongSignature,
}

impl HashedMessage {
    /// Whether the header has bytes above 127, so that the message needs SMTPUTF8.
    pub fn has_8bit_header(&self) -> bool {
        self.has_8bit_header
    }

    /// Whether the body has bytes above 127, so that the message needs 8BITMIME.
    pub fn has_8bit_body(&self) -> bool {
        self.has_8bit_body
    }

    /// Signs the message. Returns the whole field, with its line end; it is sent in front of the
    /// message.
    pub fn sign(
        &self,
        key: &SigningKey,
        name: &KeyName,
        now: UnixTime,
    ) -> Result<Vec<u8>, SignError> {
        let names = self.header.names();
        let names = names.map_err(|_| SignError::HeaderTooLong)?;
        let mut field = self.unsigned(&key.algorithm(), name, now, &names);
        let text = signed_text(&self.header, &names, &field);
        let signature = key.sign(&text).map_err(|_| SignError::WrongSignature)?;
        let signature = STANDARD.encode(signature);
        // White space may stand anywhere in it.
        fold(&mut field, signature.split_inclusive(|_| true));
        field.push_str("\r\n");
        Ok(field.into_bytes())
    }

    /// The field up to the value of `b=`.
    fn unsigned(&self, algorithm: &str, name: &KeyName, now: UnixTime, names: &[&str]) -> String {
        let (domain, selector) = (name.domain(), name.selector());
        let mut field = format!(
            "DKIM-Signature: v=1; a={algorithm}; c=relaxed/relaxed;\r\n\
             \td={domain}; s={selector}; t={};\r\n\th=",
            now.as_secs()
        );
        let names = names.join(":") + ";";
        fold(&mut field, names.split_inclusive(':'));
        let body_hash = STANDARD.encode(self.body_hash);
        field + "\r\n\tbh=" + &body_hash + ";\r\n\tb="
    }
}

/// Appends words, and begins a new line where the last one is full.
fn fold<'a>(field: &mut String, words: impl Iterator<Item = &'a str>) {
    let mut line = field.lines().last().unwrap_or_default().len();
    for word in words {
        if line.saturating_add(word.len()) > MAX_LINE_LENGTH {
            field.push_str("\r\n\t");
            line = 1;
        }
        field.push_str(word);
        line = line.saturating_add(word.len());
    }
}

/// What is signed: the selected fields of the header, and the signature's own field without its
/// value and its line end (RFC 6376 3.7).
fn signed_text(header: &Header, names: &[&str], unsigned: &str) -> Vec<u8> {
    let mut text = header.select(names);
    let value = unsigned.split_once(':').unwrap_or_default().1;
    let words: Vec<&str> = value.split_ascii_whitespace().collect();
    text.extend_from_slice(b"dkim-signature:");
    text.extend_from_slice(words.join(" ").as_bytes());
    text
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::signature::{RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY, UnparsedPublicKey};

    use super::*;
    use crate::Signer;

    /// The message and the keys of RFC 8463 appendix A.
    const MESSAGE: &str = "From: Joe SixPack <joe@football.example.com>\r\n\
        To: Suzie Q <suzie@shopping.example.net>\r\n\
        Subject: Is dinner ready?\r\n\
        Date: Fri, 11 Jul 2003 21:00:37 -0700 (PDT)\r\n\
        Message-ID: <20030712040037.46341.5F8J@football.example.com>\r\n\r\n\
        Hi.\r\n\r\nWe lost the game.  Are you hungry yet?\r\n\r\nJoe.\r\n";
    const ED25519_KEY: &str = "MC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMRESc\
        VpezJpGXA7rAMcrn9g";
    const RSA_PUBLIC_KEY: &str = "MIGJAoGBAOQeU5CgFPNZGIazlXo2k/eJ1jpaTTxr\
        mqF1HrDLlt04pvaMtCJj8nXoliLRC/H9vJjMI1vdb3XLcW60AIN/PBD8EL97/y4GwJH7LP\
        UvGP48vqUe+owqszesbiGy1PlCO8c70/OjFnJVgvMF87YR4Lcincb7aSvI5MgpP6X8rjDdAgMBAAE=";

    const NAMES: [&str; 8] = [
        "from",
        "to",
        "subject",
        "date",
        "message-id",
        "from",
        "subject",
        "date",
    ];

    fn decoded(text: &str) -> Vec<u8> {
        STANDARD.decode(text).unwrap()
    }

    fn hashed(message: &str) -> HashedMessage {
        let mut signer = Signer::default();
        signer.feed(message.as_bytes());
        signer.finish()
    }

    fn ed25519() -> (SigningKey, KeyName) {
        let domain = "football.example.com".parse().unwrap();
        let name = KeyName::new(&domain, "brisbane").unwrap();
        let key = SigningKey::from_pkcs8(&decoded(ED25519_KEY)).unwrap();
        (key, name)
    }

    /// The text that the example signs with this algorithm and selector. Its signature's own field
    /// is written in other words than those of this crate.
    fn example(algorithm: &str, selector: &str) -> Vec<u8> {
        let message = hashed(MESSAGE);
        let body_hash = STANDARD.encode(message.body_hash);
        assert_eq!(body_hash, "2jUSOH9NhtVGCQWNr9BrIAPreKQjO6Sn7XIkfJVOzv8=");
        let unsigned = format!(
            "DKIM-Signature: v=1; a={algorithm}; c=relaxed/relaxed;\r\n \
             d=football.example.com; i=@football.example.com;\r\n \
             q=dns/txt; s={selector}; t=1528637909; h={};\r\n bh={body_hash};\r\n b=",
            NAMES.join(" : ")
        );
        signed_text(&message.header, &NAMES, &unsigned)
    }

    /// RFC 8463 appendix A.
    #[test]
    fn ed25519_signatures_are_those_of_the_rfc() {
        let (key, _) = ed25519();
        let signature = key.sign(&example("ed25519-sha256", "brisbane")).unwrap();
        let expected = "/gCrinpcQOoIfuHNQIbq4pgh9kyIK3AQUdt9OdqQehSwhEIug4D11Bus\
            Fa3bT3FY5OsU7ZbnKELq+eXdp1Q1Dw==";
        assert_eq!(STANDARD.encode(signature), expected);
        let record = "v=DKIM1; k=ed25519; p=11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=";
        assert_eq!(key.record(), record);
    }

    /// RFC 8463 appendix A. Its RSA key is too short to be accepted here. But there is only one
    /// valid RSA signature of a text, so this proves that the text is the same.
    #[test]
    fn the_rsa_signature_of_the_rfc_is_valid_for_the_same_text() {
        let signature = "F45dVWDfMbQDGHJFlXUNB2HKfbCeLRyhDXgFpEL8GwpsRe0IeIixNTe3\
            DhCVlUrSjV4BwcVcOF6+FF3Zo9Rpo1tFOeS9mPYQTnGdaSGsgeefOsk2Jz\
            dA+L10TeYt9BgDfQNZtKdN1WO//KgIqXP7OdEFE4LjFYNcUxZQ4FADY+8=";
        let algorithm = &RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY;
        let key = UnparsedPublicKey::new(algorithm, decoded(RSA_PUBLIC_KEY));
        let text = example("rsa-sha256", "test");
        assert!(key.verify(&text, &decoded(signature)).is_ok());
    }

    /// RFC 6376 3.5.
    #[test]
    fn the_field_is_written_like_this() {
        let (key, name) = ed25519();
        let now = UnixTime::from_micros(1_528_637_909_000_000);
        let field = hashed(MESSAGE).sign(&key, &name, now).unwrap();
        let expected = "DKIM-Signature: v=1; a=ed25519-sha256; c=relaxed/relaxed;\r\n\
            \td=football.example.com; s=brisbane; t=1528637909;\r\n\
            \th=from:from:to:to:cc:subject:subject:date:date:message-id:message-id:\r\n\
            \treply-to:mime-version:content-type:content-transfer-encoding;\r\n\
            \tbh=2jUSOH9NhtVGCQWNr9BrIAPreKQjO6Sn7XIkfJVOzv8=;\r\n\
            \tb=a2a144YEP9LJKt5qUxe0H3IAQWv/wG0U1FpeFwEAMZbrg7ZklJbGXwx1Us2mgia7LzdFC1axH\r\n\
            \twjde4qX4DgXCg==\r\n";
        assert_eq!(String::from_utf8(field).unwrap(), expected);
    }

    #[test]
    fn bytes_above_127_are_noted_for_header_and_body() {
        for (message, header, body) in [
            ("Subject: x\r\n\r\nx\r\n", false, false),
            ("X: \u{fc}\r\n\r\nx\r\n", true, false),
            ("Subject: x\r\n\r\n\u{fc}\r\n", false, true),
            ("X: \u{fc}", true, false),
        ] {
            let hashed = hashed(message);
            let found = (hashed.has_8bit_header(), hashed.has_8bit_body());
            assert_eq!(found, (header, body), "{message}");
        }
    }

    #[test]
    fn a_header_beyond_the_limits_is_not_signed() {
        let (key, name) = ed25519();
        let sign = |header: &str| hashed(header).sign(&key, &name, UnixTime::from_micros(0));
        let many = |count| "To: x\r\n".repeat(count);
        let long = |length| format!("Subject: {}\r\n", "x".repeat(length));
        assert!(sign(&many(200)).is_ok());
        assert_eq!(sign(&many(201)), Err(SignError::HeaderTooLong));
        assert!(sign(&long(100_000)).is_ok());
        assert_eq!(sign(&long(200_000)), Err(SignError::HeaderTooLong));
        assert_eq!(sign(&long(50_000).repeat(3)), Err(SignError::HeaderTooLong));
        // Fields that are not signed have no limit.
        assert!(sign(&format!("X-{}", long(200_000))).is_ok());
        assert!(sign(&"X: x\r\n".repeat(1000)).is_ok());
    }
}
