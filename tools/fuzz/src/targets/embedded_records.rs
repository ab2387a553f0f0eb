//! The records of the embedded store: any bytes decode or are rejected, and what decodes is encoded
//! and decoded again as the same.

use cassmail_store_embedded::inspect::{StoredFormat, describe};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "embedded-records",
    about: "what the embedded store reads from its files and its index",
    run,
    seeds,
    words: &[
        b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
        b"\x80\x80\x80\x01",
        b"\x00",
        b"\x0da@far.example",
        b"\x10bob@here.example",
        b"\x03old",
        b"\x00\x00\x00\x05hello",
        b"\x01\x00\x00\x00\x05",
        b"\x01\xff\xff\xff\xff",
    ],
};

/// A valid example of each format, where one can be written by hand, and zeros.
fn seeds() -> Vec<Vec<u8>> {
    let id = [7_u8; 16];
    let row = [&[2, 5][..], &id, &[1, 64, 100, 1, 0x80, 1, 50]].concat();
    let maildrop = [&[100, 3][..], b"old", &[16], b"bob@here.example"].concat();
    // A surrogate and a date are present; then the UID, two system flags, keywords and the date.
    let flagged = [&maildrop[..], &[90, 3, 7, 9, 6], b"$A Tag", &[0xff; 8]].concat();
    let added = [&id[..], &[1], &id, &id, &[2], &id, &id].concat();
    let owner = [&id[..], &[16], b"bob@here.example", &[3], b"old"].concat();
    let head = [
        &[9, 9, 5, 0],
        &id[..],
        &[13],
        b"a@far.example",
        &[1],
        &owner,
    ]
    .concat();
    let length = u8::try_from(head.len()).unwrap_or_default();
    let short_head = [&[0, 0, 0, length][..], &head].concat();
    // No surrogate, no account, nothing skipped, a line in front, one entry with one recipient.
    let none = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1];
    let sent = [
        &[1, 6, 0, 3][..],
        b"a:b",
        &[1],
        &id,
        &[1, 13],
        b"a@far.example",
    ]
    .concat();
    let head = [&head[..], &none, &sent].concat();
    let length = u8::try_from(head.len()).unwrap_or_default();
    let long_head = [&[0, 0, 0, length][..], &head].concat();
    let queued = [&[1, 2, 40, 3][..], b"a:b"].concat();
    // Held; one recipient that waits after a reply, and the attempt that got it.
    let reply = [&[0xc2, 3, 5][..], b"4.2.1", &[5], b"later"].concat();
    let entry = [
        &[1, 1, 13][..],
        b"a@far.example",
        &[1],
        &id,
        &[9, 99, 10, 1],
        &id,
        &[1, 13],
        b"a@far.example",
        &[1],
        &reply,
        &[1, 9, 2],
        b"mx",
        &reply,
    ];
    let entry = entry.concat();
    let mut seeds = Vec::new();
    for (format, _) in StoredFormat::ALL.iter().enumerate() {
        let format = u8::try_from(format).unwrap_or_default();
        let plain = b"\x00\x00\x00\x00\x05hello";
        let heads = [&short_head[..], &long_head];
        let rows = [
            &row[..],
            &maildrop,
            &flagged,
            &added,
            &queued,
            &entry,
            plain,
            &[0; 64],
        ];
        for octets in heads.into_iter().chain(rows) {
            seeds.push([&[format], octets].concat());
        }
    }
    seeds
}

/// The first byte selects the format.
fn run(data: &[u8]) {
    let Some((&format, octets)) = data.split_first() else {
        return;
    };
    let format = StoredFormat::ALL[usize::from(format) % StoredFormat::ALL.len()];
    if let Some(described) = describe(format, octets) {
        let again = describe(format, &described.encoded);
        assert_eq!(again.as_ref(), Some(&described), "{format:?}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_has_a_seed_that_decodes() {
        for (number, &format) in StoredFormat::ALL.iter().enumerate() {
            let mut seeds = seeds().into_iter();
            let decodes = seeds.any(|seed| {
                usize::from(seed[0]) == number && describe(format, &seed[1..]).is_some()
            });
            assert!(decodes, "{format:?}");
        }
    }

    #[test]
    fn a_seed_has_the_fields_of_imap() {
        let decode = |seed: Vec<u8>| describe(StoredFormat::MaildropRow, &seed[1..]);
        let mut rows = seeds().into_iter().filter_map(decode);
        assert!(rows.any(|row| row.text.contains("Uid(7)") && row.text.contains("InternalDate")));
    }
}
