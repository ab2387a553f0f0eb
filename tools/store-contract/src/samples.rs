//! Sample data for tests: bodies, owners and deliveries.
//!
//! Bodies have megabytes and tests are not optimized, so they are made and compared in blocks.

use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Address, Attributes, Delivery, MessageId, Owner, Random, ReversePath,
};
use cassmail_store::Timeout;

/// Longer than any operation takes in a test.
pub(crate) const STORE_TIMEOUT: Timeout = Timeout(Duration::from_mins(2));

/// A small mail, with the headers that are added on delivery.
pub(crate) const HELLO: &[u8] = b"Return-Path: <bob@example.net>\r\n\
    Received: from client.example by here.example; Tue, 14 Nov 2023 22:13:20 +0000\r\n\
    Subject: hello\r\n\
    \r\n\
    Hello Alice,\r\n\
    .\r\n\
    the dot above is part of the text.\r\n";

pub(crate) fn hello() -> Bytes {
    Bytes::from_static(HELLO)
}

/// A mail of `octets` bytes that compresses well.
pub(crate) fn text(octets: usize) -> Bytes {
    let line = b"All work and no play makes Jack a dull boy, again and again.\r\n";
    let mut text = [HELLO, &line.repeat(octets.div_ceil(line.len()))].concat();
    text.truncate(octets);
    text.into()
}

/// A mail of `octets` bytes that does not compress; each `seed` creates another one.
pub(crate) fn noise(octets: usize, seed: u64) -> Bytes {
    let mut noise = [HELLO, &Random::new(seed).bytes(octets)].concat();
    noise.truncate(octets);
    noise.into()
}

/// Cuts a body into pieces of at most `octets` bytes.
pub(crate) fn cut(body: &Bytes, octets: usize) -> Vec<Bytes> {
    body.chunks(octets)
        .map(|piece| body.slice_ref(piece))
        .collect()
}

/// The body as an owner gets it. A second implementation, so that a mistake in either is noticed.
pub(crate) fn as_delivered(body: &[u8], recipient: &str) -> Vec<u8> {
    let first_line = body.split_inclusive(|&octet| octet == b'\n').next();
    let (first, rest) = body.split_at(first_line.map_or(0, <[u8]>::len));
    let line = format!("Delivered-To: {recipient}\r\n");
    [first, line.as_bytes(), rest].concat()
}

/// Compares bodies without printing megabytes if they differ.
#[track_caller]
pub(crate) fn assert_same_octets(found: &[u8], expected: &[u8]) {
    if found == expected {
        return;
    }
    assert_eq!(found.len(), expected.len(), "the number of octets");
    let differs = found.iter().zip(expected).position(|(f, e)| f != e);
    assert_eq!(differs, None, "the first octet that differs");
}

pub(crate) fn address(text: &str) -> Address {
    text.parse().expect("an address")
}

/// An owner of an imported message.
pub(crate) fn owner(account: AccountId) -> Owner {
    Owner {
        folder: account.inbox(),
        recipient: None,
        uidl: None,
        attributes: Attributes::of_new_mail(),
    }
}

/// An owner of a message that was sent to `recipient`.
pub(crate) fn owner_named(account: AccountId, recipient: &str) -> Owner {
    Owner {
        recipient: Some(address(recipient)),
        ..owner(account)
    }
}

pub(crate) fn delivery(id: MessageId, owners: Vec<Owner>) -> Delivery {
    Delivery {
        reverse_path: ReversePath::Mailbox(address("bob@example.net")),
        received_at: id.minted_at(),
        surrogate_size: None,
        remote: None,
        owners,
    }
}
