//! The rules for signatures and keys of incoming mail (RFC 6376 6.1).

use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::signature::Ed25519KeyPair;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_dkim::VerifyError::{
    Algorithm, BodyChanged, Expired, KeySize, Malformed, Mismatch, NoKey, PartialBody, Revoked,
    UnsignedAuthor, UnusableKey,
};
use cassmail_mail::Random;

use crate::keys::{both, ed25519};
use crate::messages::{random, written};
use crate::verifier::{Verdict, split, verify, verify_pieces};

const FROM: &str = "From: a@sender.example\r\n";

const BODY: &str = "a  b \r\n\r\n.\r\r\n\tc\r\n \r\n\r\n";

/// The tags of a valid signature in the simple form. `HASH` and `VALUE` are filled in.
const TAGS: &str = "v=1; a=ed25519-sha256; d=sender.example; s=s; h=from; bh=HASH; b=VALUE";

/// A message with a signature that has any tags. In the simple form, the text that is signed is the
/// header itself (RFC 6376 3.4.1, 3.7).
fn signed_with(tags: &str) -> String {
    let hash = digest(&SHA256, BODY.strip_suffix("\r\n").unwrap().as_bytes());
    let field = format!("DKIM-Signature: {tags}").replace("HASH", &STANDARD.encode(hash));
    let text = FROM.to_owned() + &field.replace("VALUE", "");
    let key = Ed25519KeyPair::from_pkcs8_maybe_unchecked(ed25519().key.as_pkcs8()).unwrap();
    let value = STANDARD.encode(key.sign(digest(&SHA256, text.as_bytes()).as_ref()));
    format!("{}\r\n{FROM}\r\n{BODY}", field.replace("VALUE", &value))
}

fn verdict(message: &str) -> Verdict {
    verify(message.as_bytes(), &[&ed25519().key.record()])
}

/// RFC 6376 3.2, 3.5, 6.1.1; RFC 8301 3.1.
#[test]
fn the_tags_of_a_signature_must_be_complete_and_valid() {
    for (old, new, expected) in [
        ("v=1;", "v\t=\r\n 1 ; new=b=x; c=simple;", Ok(())),
        ("b=VALUE", "b =VALUE;", Ok(())),
        ("b=VALUE", "b=VALUE; z=From:a", Ok(())),
        ("h=from", "h=To :\r\n FROM:from:dkim-signature", Ok(())),
        ("d=sender", "i=a@b.Sender.example; d=SENDER", Ok(())),
        ("s=s", "s=a_b.c; q=other:dns/txt", Ok(())),
        ("v=1;", "", Err(Malformed)),
        ("v=1;", "V=1;", Err(Malformed)),
        ("v=1;", "v=1; s=s;", Err(Malformed)),
        ("v=1;", "v=1; junk;", Err(Malformed)),
        ("v=1;", "v=1; c=loose;", Err(Malformed)),
        ("v=1;", "v=1; q=other;", Err(Malformed)),
        ("v=1;", "v=1; i=@mysender.example;", Err(Malformed)),
        ("v=1;", "v=1; i=sender.example;", Err(Malformed)),
        ("d=sender.example", "d=[192.0.2.1]", Err(Malformed)),
        ("s=s", "s=", Err(Malformed)),
        ("h=from;", "", Err(Malformed)),
        ("bh=HASH", "bh=?", Err(Malformed)),
        ("h=from", "h=to", Err(UnsignedAuthor)),
        ("ed25519-sha256", "rsa-sha1", Err(Algorithm)),
        ("ed25519-sha256", "rsa-sha256", Err(UnusableKey)),
    ] {
        assert_eq!(
            verdict(&signed_with(&TAGS.replace(old, new))),
            expected,
            "{new}"
        );
    }
}

/// RFC 6376 3.5, 8.2.
#[test]
fn a_length_must_be_that_of_the_body_and_an_expiry_has_fifteen_minutes_of_tolerance() {
    let length = BODY.len() - 2;
    for (tag, expected) in [
        (format!("l={length}"), Ok(())),
        (format!("l={}", length - 1), Err(PartialBody)),
        (format!("l={}", length + 1), Err(BodyChanged)),
        (format!("l={}", "9".repeat(76)), Err(BodyChanged)),
        ("l=-1".to_owned(), Err(Malformed)),
        ("x=1699999100".to_owned(), Ok(())),
        ("x=1699999099".to_owned(), Err(Expired)),
        (format!("x={}", "9".repeat(30)), Ok(())),
        ("x=".to_owned(), Err(Malformed)),
    ] {
        assert_eq!(
            verdict(&signed_with(&format!("{tag}; {TAGS}"))),
            expected,
            "{tag}"
        );
    }
}

/// RFC 6376 8.15.
#[test]
fn a_further_author_makes_a_signature_invalid() {
    for added in ["From: b@x.example\r\n", "fROM \t: b@x.example\r\n"] {
        assert_eq!(
            verdict(&(added.to_owned() + &signed_with(TAGS))),
            Err(UnsignedAuthor)
        );
    }
}

/// RFC 6376 3.6.1, 6.1.2.
#[test]
fn a_record_must_have_a_key_for_this_signature() {
    let message = signed_with(&format!("i=@a.sender.example; {TAGS}"));
    let record = ed25519().key.record();
    for (old, new, expected) in [
        ("v=DKIM1;", "", Ok(())),
        (
            "p=",
            "t=y; h=sha1 : sha256; s=email; n=a note; p=\t",
            Ok(()),
        ),
        ("v=DKIM1", "v=DKIM2", Err(UnusableKey)),
        ("k=ed25519;", "", Err(UnusableKey)),
        ("p=", "h=sha1; p=", Err(UnusableKey)),
        ("p=", "s=other; p=", Err(UnusableKey)),
        ("p=", "t=y:s; p=", Err(UnusableKey)),
        ("p=", "p=?", Err(UnusableKey)),
        ("p=", "p=AAAA", Err(UnusableKey)),
        ("p=", "n=", Err(UnusableKey)),
        ("p=", "p=; n=", Err(Revoked)),
    ] {
        let found = verify(message.as_bytes(), &[&record.replace(old, new)]);
        assert_eq!(found, expected, "{new}");
    }
    let strict = record + "; t=s";
    assert_eq!(verify(signed_with(TAGS).as_bytes(), &[&strict]), Ok(()));
}

/// RFC 6376 6.1.2.
#[test]
fn three_records_of_a_name_are_tried() {
    let (right, junk) = (&*ed25519().key.record(), "v=spf1 -all");
    let other = &*format!("k=ed25519; p={}", STANDARD.encode([9; 32]));
    for (records, expected) in [
        (&[][..], Err(NoKey)),
        (&[junk, other, right], Ok(())),
        (&[junk, other, junk, right], Err(Mismatch)),
    ] {
        assert_eq!(verify(signed_with(TAGS).as_bytes(), records), expected);
    }
}

/// The record of a bare RSA key whose modulus has this many bits, all of them set.
fn rsa_record(bits: usize) -> String {
    let der = |tag: u8, content: &[u8]| {
        let length = u16::try_from(content.len()).unwrap().to_be_bytes();
        [&[tag, 0x82], &length[..], content].concat()
    };
    let modulus = [vec![(1 << (bits % 8)) - 1], vec![0xff; bits / 8]].concat();
    let key = der(0x30, &[der(2, &modulus), der(2, &[1, 0, 1])].concat());
    format!("p={}", STANDARD.encode(key))
}

/// RFC 8301 3.2.
#[test]
fn rsa_keys_have_1024_to_8192_bits() {
    let message = [&both()[0].sign(&[FROM.as_bytes()]), FROM.as_bytes()].concat();
    for (bits, expected) in [
        (512, KeySize),
        (1023, KeySize),
        (1024, Mismatch),
        (8192, Mismatch),
        (8193, KeySize),
        (400_000, KeySize),
    ] {
        assert_eq!(
            verify(&message, &[&rsa_record(bits)]),
            Err(expected),
            "{bits}"
        );
    }
}

#[test]
fn no_part_of_an_rsa_key_is_a_key() {
    let rsa = both()[0];
    let message = [&rsa.sign(&[FROM.as_bytes()]), FROM.as_bytes()].concat();
    let key = STANDARD
        .decode(rsa.key.record().split_once("p=").unwrap().1)
        .unwrap();
    for length in 1..key.len() {
        let record = format!("p={}", STANDARD.encode(&key[..length]));
        assert_eq!(verify(&message, &[&record]), Err(UnusableKey), "{length}");
    }
}

#[test]
fn our_own_signatures_are_valid() {
    let [rsa, ed25519] = both();
    let all = written().into_iter().chain(random());
    for (message, key) in all.zip([rsa, ed25519, ed25519, ed25519].into_iter().cycle()) {
        let signed = [key.sign(&[&message.text]), message.text].concat();
        assert_eq!(
            verify(&signed, &[&key.key.record()]),
            Ok(()),
            "{}",
            message.name
        );
    }
}

/// RFC 6376 3.4.2.
#[test]
fn a_bare_carriage_return_in_a_field_is_no_white_space() {
    let signed = |subject: &str| {
        let message = format!("{FROM}Subject: {subject}\r\n\r\n");
        String::from_utf8(ed25519().sign(&[message.as_bytes()])).unwrap() + &message
    };
    assert_eq!(verdict(&signed("a\rb \r\r\n c\r")), Ok(()));
    assert_eq!(
        verdict(&signed("a To: b").replace(" To: b", "\rTo: b")),
        Err(Mismatch)
    );
}

#[test]
fn a_body_has_the_same_result_wherever_it_is_cut() {
    let plain = format!("{FROM}\r\n{BODY}");
    let relaxed = String::from_utf8(ed25519().sign(&[plain.as_bytes()])).unwrap() + &plain;
    let simple = signed_with(TAGS);
    let record = ed25519().key.record();
    for (message, expected) in [
        (simple.clone() + "\r\n", Ok(())),
        (simple + " \r\n", Err(BodyChanged)),
        (relaxed.clone() + " \t\r\n", Ok(())),
        (relaxed + "\r", Err(BodyChanged)),
    ] {
        let (fields, body) = split(message.as_bytes());
        let halves = (0..=body.len()).map(|cut| <[_; 2]>::from(body.split_at(cut)).to_vec());
        for pieces in halves.chain([body.chunks(1).collect()]) {
            assert_eq!(
                verify_pieces(&fields, &pieces, &[&record]),
                expected,
                "{pieces:?}"
            );
        }
    }
}

#[test]
fn a_message_that_ends_early_or_has_a_wrong_byte_is_not_valid() {
    let message = signed_with(TAGS).into_bytes();
    let record = ed25519().key.record();
    let mut random = Random::new(1);
    // The last two line ends of the body are not signed.
    for at in "DKIM-Signature:".len()..message.len() - 4 {
        assert!(verify(&message[..at], &[&record]).is_err(), "cut at {at}");
        let mut changed = message.clone();
        changed[at] = *random.choose(b"\0\x80\xff!").unwrap();
        assert!(verify(&changed, &[&record]).is_err(), "changed at {at}");
    }
}
