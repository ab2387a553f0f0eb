//! Reads names, validity, key and identity of a certificate from its DER form (RFC 5280 4.1).
//!
//! It does not verify anything: that is up to the clients.

use super::der::{Element, OBJECT_IDENTIFIER, SEQUENCE};

const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;
const KEY_IDENTIFIER: u8 = 0x80;
const UTC_TIME: u8 = 0x17;
const GENERALIZED_TIME: u8 = 0x18;

/// 2.5.29.35.
const AUTHORITY_KEY_IDENTIFIER: &[u8] = &[0x55, 0x1d, 0x23];

/// What a certificate says; the names as they are encoded.
pub(super) struct Outline<'a> {
    pub(super) issuer: &'a [u8],
    pub(super) subject: &'a [u8],
    /// In seconds since 1970.
    pub(super) not_before: u64,
    /// In seconds since 1970.
    pub(super) not_after: u64,
}

/// The fields of a certificate, as they are encoded.
struct Fields<'a> {
    serial: &'a [u8],
    issuer: Element<'a>,
    validity: Element<'a>,
    subject: Element<'a>,
    key: &'a [u8],
    /// The fields behind the key.
    optional: &'a [u8],
}

impl<'a> Fields<'a> {
    fn of(certificate: &'a [u8]) -> Option<Self> {
        let (certificate, _) = Element::read(certificate)?;
        let (body, _) = Element::read(certificate.inside(SEQUENCE)?)?;
        let (mut serial, mut rest) = Element::read(body.inside(SEQUENCE)?)?;
        if serial.tag == VERSION {
            (serial, rest) = Element::read(rest)?;
        }
        // After the serial number: the algorithm, the issuer, the validity, the subject.
        let (_, rest) = Element::read(rest)?;
        let (issuer, rest) = Element::read(rest)?;
        let (validity, rest) = Element::read(rest)?;
        let (subject, keys) = Element::read(rest)?;
        let (_, behind) = Element::read(keys)?;
        let (key, _) = keys.split_at_checked(keys.len().checked_sub(behind.len())?)?;
        Some(Self {
            serial: serial.content,
            issuer,
            validity,
            subject,
            key,
            optional: behind,
        })
    }
}

/// The public key of a certificate with its algorithm, as they are encoded. The other fields may
/// have any content.
pub(super) fn public_key(certificate: &[u8]) -> Option<&[u8]> {
    Fields::of(certificate).map(|fields| fields.key)
}

/// The serial number of a certificate, as it is encoded.
pub(super) fn serial(certificate: &[u8]) -> Option<&[u8]> {
    Fields::of(certificate).map(|fields| fields.serial)
}

/// The identifier of the key that has signed a certificate (RFC 5280 4.2.1.1).
pub(super) fn issuer_key_id(certificate: &[u8]) -> Option<&[u8]> {
    let identifiers = extension(certificate, AUTHORITY_KEY_IDENTIFIER)?;
    Element::all(identifiers).find_map(|field| field.inside(KEY_IDENTIFIER))
}

/// Whether a certificate has extensions; one of version 1 cannot.
pub(super) fn has_extensions(certificate: &[u8]) -> bool {
    Fields::of(certificate).is_some_and(|fields| !fields.optional.is_empty())
}

/// The content of the extension with this object identifier, if its value is a sequence.
pub(super) fn extension<'a>(certificate: &'a [u8], id: &[u8]) -> Option<&'a [u8]> {
    let optional = Fields::of(certificate)?.optional;
    let extensions = Element::all(optional).find_map(|field| field.inside(EXTENSIONS))?;
    let extensions = Element::read(extensions)?.0.inside(SEQUENCE)?;
    let value = Element::all(extensions).find_map(|extension| {
        let mut fields = Element::all(extension.inside(SEQUENCE)?);
        let is_wanted = fields.next()?.inside(OBJECT_IDENTIFIER)? == id;
        fields.last().filter(|_| is_wanted)
    })?;
    Element::read(value.content)?.0.inside(SEQUENCE)
}

impl<'a> Outline<'a> {
    /// None if it cannot be read.
    pub(super) fn of(certificate: &'a [u8]) -> Option<Self> {
        let fields = Fields::of(certificate)?;
        let (begin, rest) = Element::read(fields.validity.inside(SEQUENCE)?)?;
        let (end, _) = Element::read(rest)?;
        Some(Self {
            issuer: fields.issuer.content,
            subject: fields.subject.content,
            not_before: time(&begin)?,
            not_after: time(&end)?,
        })
    }

    /// Whether issuer and subject are the same.
    pub(super) fn is_self_signed(&self) -> bool {
        self.issuer == self.subject
    }
}

/// `YYMMDDHHMMSSZ` up to 2049 (RFC 5280 4.1.2.5.1), else `YYYYMMDDHHMMSSZ` (4.1.2.5.2).
pub(super) fn time(element: &Element<'_>) -> Option<u64> {
    let text = std::str::from_utf8(element.content)
        .ok()?
        .strip_suffix('Z')?;
    let (year, rest) = match element.tag {
        UTC_TIME => {
            let (year, rest) = text.split_at_checked(2)?;
            let year: u64 = year.parse().ok()?;
            (if year < 50 { 2000 } else { 1900 } + year, rest)
        }
        GENERALIZED_TIME => {
            let (year, rest) = text.split_at_checked(4)?;
            (year.parse().ok()?, rest)
        }
        _ => return None,
    };
    let mut rest = rest;
    let mut next = || -> Option<u64> {
        let (number, behind) = rest.split_at_checked(2)?;
        rest = behind;
        number.parse().ok()
    };
    let (month, day, hour, minute, second) = (next()?, next()?, next()?, next()?, next()?);
    if year < 1970 || !(1..=12).contains(&month) || !(1..=31).contains(&day) {
        return None;
    }
    Some(((days_since_1970(year, month, day) * 24 + hour) * 60 + minute) * 60 + second)
}

/// Counts in years that begin in March, so that a leap day is the last day of a year.
fn days_since_1970(year: u64, month: u64, day: u64) -> u64 {
    const MARCH_OF_YEAR_ZERO_TO_1970: u64 = 719_468;
    let year = if month < 3 { year - 1 } else { year };
    let month_since_march = (month + 9) % 12;
    let days_of_months = (153 * month_since_march + 2) / 5;
    let leap_days = year / 4 - year / 100 + year / 400;
    365 * year + leap_days + days_of_months + day - 1 - MARCH_OF_YEAR_ZERO_TO_1970
}

#[cfg(test)]
mod tests {
    use super::*;

    fn not_after(certificate: &[u8]) -> Option<u64> {
        Outline::of(certificate).map(|outline| outline.not_after)
    }

    fn seconds(tag: u8, text: &str) -> Option<u64> {
        time(&Element {
            tag,
            content: text.as_bytes(),
        })
    }

    #[test]
    fn times_are_seconds_since_1970() {
        assert_eq!(seconds(UTC_TIME, "700101000000Z"), Some(0));
        assert_eq!(seconds(UTC_TIME, "000229120000Z"), Some(951_825_600));
        assert_eq!(seconds(UTC_TIME, "491231235959Z"), Some(2_524_607_999));
        assert_eq!(
            seconds(GENERALIZED_TIME, "20500101000000Z"),
            Some(2_524_608_000)
        );
        assert_eq!(
            seconds(GENERALIZED_TIME, "20240301000000Z"),
            Some(1_709_251_200)
        );
        assert_eq!(seconds(UTC_TIME, "700001000000Z"), None);
        assert_eq!(seconds(UTC_TIME, "7001010000Z"), None);
        assert_eq!(seconds(GENERALIZED_TIME, "\u{e9}70101000000Z"), None);
    }

    #[test]
    fn a_real_certificate_tells_its_end() {
        let mut parameters = rcgen::CertificateParams::new(vec!["mx.example".into()]).unwrap();
        parameters.not_after = rcgen::date_time_ymd(2031, 5, 6);
        let key = rcgen::KeyPair::generate().unwrap();
        let certificate = parameters.self_signed(&key).unwrap();
        assert_eq!(not_after(certificate.der()), Some(1_935_792_000));
    }

    #[test]
    fn a_certificate_is_identified_by_its_serial_number_and_the_key_of_its_issuer() {
        let mut parameters = rcgen::CertificateParams::new(vec!["mx.example".into()]).unwrap();
        // It is positive, so it is encoded with a zero in front.
        parameters.serial_number = Some(vec![0x87, 0x65].into());
        parameters.key_identifier_method = rcgen::KeyIdMethod::PreSpecified(vec![1, 2, 3]);
        let key = rcgen::KeyPair::generate().unwrap();
        let without = parameters.self_signed(&key).unwrap();
        assert_eq!(issuer_key_id(without.der()), None);
        parameters.use_authority_key_identifier_extension = true;
        let with = parameters.self_signed(&key).unwrap();
        assert_eq!(serial(with.der()), Some(&[0, 0x87, 0x65][..]));
        assert_eq!(issuer_key_id(with.der()), Some(&[1, 2, 3][..]));
        for at in 0..with.der().len() {
            let mut damaged = with.der().to_vec();
            damaged[at] ^= 0xff;
            assert!(issuer_key_id(&damaged).is_none_or(|id| id.len() == 3));
        }
    }

    #[test]
    fn a_certificate_cut_anywhere_is_not_read() {
        let key = rcgen::generate_simple_self_signed(vec!["mx.example".into()]).unwrap();
        let der = key.cert.der();
        assert!(not_after(der).is_some());
        for cut in 0..der.len() {
            assert_eq!(not_after(&der[..cut]), None);
        }
    }
}
