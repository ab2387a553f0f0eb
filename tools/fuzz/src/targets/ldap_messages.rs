//! The messages of an LDAP server: only whole ones are passed on, and none is changed.

use std::pin::pin;
use std::task::{Context, Waker};

use super::Target;

pub(super) const TARGET: Target = Target {
    name: "ldap-messages",
    about: "the limits for messages of LDAP servers",
    run,
    seeds: || (1..=4).map(|count| ACCEPTED_BIND.repeat(count)).collect(),
    words: &[b"\x30\x80", b"\x30\x84\0\0\0\x02", b"\x04\xff", b"\xa0\0"],
};

const ACCEPTED_BIND: &[u8] = b"\x30\x0c\x02\x01\x01\x61\x07\x0a\x01\0\x04\0\x04\0";

fn run(data: &[u8]) {
    let output = passed_on(data);
    assert!(data.starts_with(&output));

    // The output ends between two messages, so another message can follow.
    let with_next = [&output, ACCEPTED_BIND].concat();
    assert_eq!(passed_on(&with_next), with_next);
}

fn passed_on(data: &[u8]) -> Vec<u8> {
    let mut output = Vec::new();
    let mut context = Context::from_waker(Waker::noop());
    let poll = pin!(cassmail_ldap::copy_messages(data, &mut output)).poll(&mut context);
    assert!(poll.is_ready());
    output
}
