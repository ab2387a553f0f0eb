//! Tests the choice of the next host, with hosts whose refusals are given.

use super::*;
use crate::deliver::verdict::{ConnectionFacts, Refusal};
use crate::route::host::HostKind;
use crate::route::tls_rule::TlsRule;
use crate::testing::{ACCEPTED_AT, entry, reply};

const DOWN: (Stage, &str) = (Stage::Connect, "4.4.1");
const BUSY: (Stage, &str) = (Stage::Greeting, "421");
const DEFERS: (Stage, &str) = (Stage::Rcpt, "451 4.3.5");
const NO_PTR: (Stage, &str) = (Stage::FinalDot, "550 5.7.25");

/// A name such as `a4`, which is an IPv4 address of the host `a`, and the refusal there.
type Refuser = (&'static str, (Stage, &'static str));

/// The hosts that an attempt tries after `attempts` others, five minutes apart, and its result.
fn walk(refusers: &[Refuser], attempts: u32) -> String {
    let host = |(at, (name, _)): (usize, &Refuser)| Host {
        name: name[..1].to_owned(),
        address: match &name[1..] {
            "4" => format!("11.0.0.{at}:25").parse().unwrap(),
            _ => format!("[2a00::{at}]:25").parse().unwrap(),
        },
        tls: TlsRule::OPPORTUNISTIC,
        kind: HostKind::MailHost,
    };
    let mut entry = entry("a@far.example");
    entry.attempts = attempts;
    let to = entry.recipients[0].address.clone();
    let hosts = refusers.iter().enumerate().map(host).collect();
    let mut attempt = OpenAttempt::new(Batch::of_entry(entry), hosts);
    let known = KnownHosts {
        cache: &HostStatusCache::new(10),
        now: Moment::default(),
    };
    let mut words = Vec::new();
    while let Some(host) = attempt.next_host(known) {
        attempt.go_to(host);
        let (name, (stage, text)) = refusers[host];
        let (reply, connection) = (&reply(text), ConnectionFacts::default());
        let verdict = Refusal {
            stage,
            reply,
            connection,
        }
        .judge();
        attempt.refuse(&to, stage, reply.clone(), verdict);
        words.push(name);
    }
    let (mut results, mut facts) = (Results::new(), AttemptFacts::default());
    facts.server = words[words.len() - 1].to_owned();
    let time = ACCEPTED_AT.after(Duration::from_mins(5) * attempts);
    attempt.finish(&mut results, &mut facts, known, time);
    words.push(match results[0].1 {
        RecipientResult::Rejected(_) => "returned by",
        RecipientResult::Unanswered(_) => "unanswered by",
        _ => "deferred by",
    });
    words.push(&facts.server[..1]);
    words.join(" ")
}

#[test]
fn a_refused_greeting_is_no_session() {
    let hosts = [("a4", BUSY), ("b4", BUSY), ("c4", DEFERS), ("d4", DOWN)];
    assert_eq!(walk(&hosts, 0), "a4 b4 c4 d4 deferred by c");
}

#[test]
fn later_attempts_go_further() {
    let hosts = [
        ("a4", DEFERS),
        ("a6", DEFERS),
        ("b4", DEFERS),
        ("c4", DEFERS),
    ];
    assert_eq!(walk(&hosts, 0), "a4 b4 deferred by b");
    assert_eq!(walk(&hosts, 1), "a4 b4 c4 deferred by c");
    assert_eq!(walk(&hosts, 2), "a4 b4 c4 a6 deferred by a");
}

#[test]
fn a_host_with_many_dead_addresses_does_not_hide_the_next_one() {
    let mut hosts = [("a4", DOWN), ("a6", DOWN)].repeat(4);
    hosts.push(("b4", DEFERS));
    assert_eq!(walk(&hosts, 0), "a4 a6 b4 a4 a6 deferred by b");
}

/// RFC 5321 4.5.3.2.6.
#[test]
fn no_other_host_is_tried_after_a_final_dot_without_a_reply() {
    let hosts = [("a4", (Stage::FinalDot, "4.4.2")), ("b4", DEFERS)];
    assert_eq!(walk(&hosts, 0), "a4 unanswered by a");
}

#[test]
fn a_rejection_by_policy_counts_when_the_other_family_has_answered() {
    assert_eq!(
        walk(&[("a4", NO_PTR), ("b6", DEFERS)], 0),
        "a4 returned by a"
    );
    assert_eq!(
        walk(&[("a4", NO_PTR), ("a6", NO_PTR)], 0),
        "a4 a6 returned by a"
    );
    assert_eq!(
        walk(&[("a4", BUSY), ("a6", NO_PTR)], 9),
        "a4 a6 deferred by a"
    );
    let broken_ipv6 = [("a4", NO_PTR), ("a6", DOWN)];
    assert_eq!(walk(&broken_ipv6, 1), "a4 a6 deferred by a");
    assert_eq!(walk(&broken_ipv6, 3), "a4 a6 returned by a");
}

/// RFC 7504 3.
#[test]
fn a_message_is_returned_if_no_host_ever_accepts_mail() {
    let never = (Stage::Greeting, "521 5.3.2");
    assert_eq!(
        walk(&[("a4", never), ("b4", never)], 0),
        "a4 b4 returned by b"
    );
    assert_eq!(
        walk(&[("a4", DOWN), ("b4", never)], 0),
        "a4 b4 deferred by a"
    );
}
