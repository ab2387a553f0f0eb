//! The argument of `--fingerprint`: a certificate's fingerprint, as administrators copy it.

use std::str::FromStr;

/// The SHA-256 digest of a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fingerprint(pub(crate) [u8; 32]);

impl FromStr for Fingerprint {
    type Err = &'static str;

    /// Parses a fingerprint with or without colons, as `openssl x509 -fingerprint -sha256` prints
    /// it.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const FORM: &str = "expected 64 hexadecimal digits, as printed by: openssl s_client \
             -connect HOST:995 < /dev/null | openssl x509 -noout -fingerprint -sha256";
        let value = text.rsplit('=').next().unwrap_or_default();
        let digits: String = value.chars().filter(|c| *c != ':').collect();
        if digits.len() != 64 || !digits.is_ascii() {
            return Err(FORM);
        }
        let mut digest = [0; 32];
        for (at, byte) in digest.iter_mut().enumerate() {
            let pair = &digits[2 * at..2 * at + 2];
            *byte = u8::from_str_radix(pair, 16).map_err(|_| FORM)?;
        }
        Ok(Self(digest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fingerprint_is_read_as_openssl_prints_it() {
        let printed = format!("sha256 Fingerprint=0A{}", ":FF".repeat(31));
        let Fingerprint(digest) = printed.parse().unwrap();
        assert_eq!((digest[0], digest[1], digest[31]), (10, 255, 255));
        assert_eq!("0a".repeat(32).parse(), Ok(Fingerprint([10; 32])));
        for wrong in ["", "0a", &"0g".repeat(32), &"\u{fc}".repeat(32)] {
            assert!(wrong.parse::<Fingerprint>().is_err(), "{wrong}");
        }
    }
}
