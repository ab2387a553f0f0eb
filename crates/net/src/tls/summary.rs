//! Describes a client certificate or its authority for logs, lists and checks.

use std::fmt::Write as _;

use encoding_rs::{UTF_8, UTF_16BE};
use sha2::{Digest as _, Sha256};

use super::der::{Element, OBJECT_IDENTIFIER};
use super::outline::{Outline, extension, has_extensions, serial};

const BOOLEAN: u8 = 0x01;
const BMP_STRING: u8 = 0x1e;

/// 2.5.4.3.
const COMMON_NAME: &[u8] = &[0x55, 0x04, 0x03];
/// 2.5.29.19.
const BASIC_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 0x13];
/// 2.5.29.37.
const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 0x1d, 0x25];
/// 1.3.6.1.5.5.7.3.2.
const CLIENT_AUTH: &[u8] = &[0x2b, 0x06, 0x01, 0x05, 0x05, 0x07, 0x03, 0x02];

/// Maximum number of characters of a common name, as RFC 5280 allows.
const MAX_NAME_LENGTH: usize = 64;

/// What a certificate says about itself; nothing of it is verified.
#[derive(Debug)]
pub struct CertificateSummary {
    /// The common name, shortened and without control characters.
    pub name: String,
    /// The serial number in hexadecimal, as OpenSSL prints it.
    pub serial: String,
    /// The SHA-256 hash in hexadecimal.
    pub fingerprint: String,
    /// The start of the validity period, in seconds since 1970.
    pub not_before: u64,
    /// The end of the validity period, in seconds since 1970.
    pub not_after: u64,
    /// Whether the certificate is a CA (RFC 5280 4.2.1.9), or a root of version 1.
    pub is_authority: bool,
    /// Whether the extended key usage is absent or includes `clientAuth` (RFC 5280 4.2.1.12).
    pub is_for_clients: bool,
}

impl CertificateSummary {
    /// Reads a certificate in DER form; none if it is damaged.
    pub fn of(certificate: &[u8]) -> Option<Self> {
        let outline = Outline::of(certificate)?;
        let serial = serial(certificate)?;
        let unsigned = serial.strip_prefix(&[0]).filter(|rest| !rest.is_empty());

        // Returns `None` if the certificate lacks the extension.
        let extension_has = |id, tag, value: &[u8]| {
            let mut fields = Element::all(extension(certificate, id)?);
            Some(fields.any(|field| field.inside(tag) == Some(value)))
        };
        let is_version_1_root = outline.is_self_signed() && !has_extensions(certificate);

        Some(Self {
            name: common_name(outline.subject),
            serial: hex(unsigned.unwrap_or(serial)),
            fingerprint: fingerprint(certificate),
            not_before: outline.not_before,
            not_after: outline.not_after,
            is_authority: extension_has(BASIC_CONSTRAINTS, BOOLEAN, &[0xff])
                .unwrap_or(is_version_1_root),
            is_for_clients: extension_has(EXTENDED_KEY_USAGE, OBJECT_IDENTIFIER, CLIENT_AUTH)
                .unwrap_or(true),
        })
    }
}

/// The last common name of a subject or an issuer: Active Directory has `CN=Users` before it.
pub(super) fn common_name(name: &[u8]) -> String {
    let attributes = Element::all(name).flat_map(|set| Element::all(set.content));
    let values = attributes.filter_map(|attribute| {
        let (id, value) = Element::read(attribute.content)?;
        Element::read(value).filter(|_| id.content == COMMON_NAME)
    });
    let Some((value, _)) = values.last() else {
        return "(no common name)".to_owned();
    };

    let encoding = match value.tag {
        BMP_STRING => UTF_16BE,
        _ => UTF_8,
    };
    let (text, ..) = encoding.decode(value.content);
    text.chars()
        .filter(|character| !character.is_control())
        .take(MAX_NAME_LENGTH)
        .collect()
}

pub(super) fn fingerprint(der: &[u8]) -> String {
    hex(&Sha256::digest(der))
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02X}");
        text
    })
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, DnValue, KeyPair};

    use super::*;

    fn summary(name: impl Into<DnValue>) -> CertificateSummary {
        let mut parameters = CertificateParams::default();
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters.serial_number = Some(vec![0x87, 0x0a].into());
        let certificate = parameters.self_signed(&KeyPair::generate().unwrap());
        CertificateSummary::of(certificate.unwrap().der()).unwrap()
    }

    #[test]
    fn a_name_is_decoded_shortened_and_has_no_control_characters() {
        assert_eq!(summary("a\r\n\u{1b}b").name, "ab");
        assert_eq!(summary("\u{e4}".repeat(99)).name, "\u{e4}".repeat(64));
        let wide = DnValue::BmpString("J\u{f6}rg".try_into().unwrap());
        assert_eq!(summary(wide).name, "J\u{f6}rg");
    }

    #[test]
    fn a_serial_number_has_no_sign_byte() {
        assert_eq!(summary("a").serial, "870A");
    }
}
