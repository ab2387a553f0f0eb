//! Client certificates and revocation lists: any bytes are read without a panic, and their names
//! are safe for a log.

use std::path::Path;

use cassmail_net::{CertificateSummary, RevocationList};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "certificates",
    about: "client certificates and revocation lists",
    run,
    seeds: || {
        vec![
            certificate(),
            crl(),
            certificate().repeat(2),
            crl().repeat(2),
        ]
    },
    words: &[
        COMMON_NAME,
        TIME,
        b"\x18\x0f99991231235959Z",
        b"\x1e\x02\xd8\0",
        b"\x30\x83\xff\xff\xff",
        b"-----BEGIN X509 CRL-----\n",
        b"-----END X509 CRL-----",
        b"\xef\xbb\xbf",
        b"\xff\xfe",
    ],
};

// DER elements from which the seeds are built.
const COMMON_NAME: &[u8] = b"\x06\x03\x55\x04\x03";
const TIME: &[u8] = b"\x17\x0d300101000000Z";
const ED25519: &[u8] = b"\x30\x05\x06\x03\x2b\x65\x70";
const ONE: &[u8] = b"\x02\x01\x01";

/// A DER element: tag, length and content.
fn element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = u16::try_from(content.len()).expect("seeds are short");
    let head = match length.to_be_bytes() {
        [0, low @ ..0x80] => vec![tag, low],
        [0, low] => vec![tag, 0x81, low],
        [high, low] => vec![tag, 0x82, high, low],
    };
    [head, content].concat()
}

fn sequence(parts: &[&[u8]]) -> Vec<u8> {
    element(0x30, parts)
}

fn name() -> Vec<u8> {
    sequence(&[&element(
        0x31,
        &[&sequence(&[COMMON_NAME, b"\x0c\x06Clinic"])],
    )])
}

/// The X.509 extension with the OID 2.5.29.`number`.
fn extension(number: u8, value: &[u8]) -> Vec<u8> {
    sequence(&[&[6, 3, 0x55, 0x1d, number], &element(4, &[value])])
}

/// Wraps the fields of a certificate or CRL, with a signature of zeros.
fn signed(fields: &[&[u8]]) -> Vec<u8> {
    sequence(&[&sequence(fields), ED25519, &element(3, &[&[0; 65]])])
}

fn certificate() -> Vec<u8> {
    let basic_constraints = extension(19, b"\x30\x03\x01\x01\xff");
    let extended_key_usage = extension(37, b"\x30\x0a\x06\x08\x2b\x06\x01\x05\x05\x07\x03\x02");
    let extensions = element(
        0xa3,
        &[&sequence(&[&basic_constraints, &extended_key_usage])],
    );
    let key = sequence(&[ED25519, &element(3, &[&[0; 33]])]);
    let version = b"\xa0\x03\x02\x01\x02";
    let validity = sequence(&[TIME, TIME]);

    signed(&[
        version,
        ONE,
        ED25519,
        &name(),
        &validity,
        &name(),
        &key,
        &extensions,
    ])
}

fn crl() -> Vec<u8> {
    let entries = sequence(&[&sequence(&[ONE, TIME])]);
    let extensions = element(0xa0, &[&sequence(&[&extension(20, ONE)])]);
    signed(&[ONE, ED25519, &name(), TIME, TIME, &entries, &extensions])
}

fn run(data: &[u8]) {
    let mut names = Vec::from_iter(CertificateSummary::of(data).map(|summary| summary.name));
    for list in RevocationList::parse_all(Path::new("list"), data).unwrap_or_default() {
        list.is_signed_by(&certificate());
        names.push(list.name);
    }

    for name in names {
        assert!(name.chars().count() <= 64 && !name.contains(char::is_control));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_well_formed() {
        let summary = CertificateSummary::of(&certificate()).unwrap();
        assert!(summary.is_authority && summary.is_for_clients);

        let lists = RevocationList::parse_all(Path::new("list"), &crl()).unwrap();
        assert_eq!(lists[0].name, "Clinic");
    }
}
