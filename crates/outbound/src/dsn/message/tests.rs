//! Compares DSNs with files, which show what senders get.

use cassmail_mail::RcptOptions;

use super::*;
use crate::testing::{ACCEPTED_AT, entry};

const HEADER: &[u8] = b"Received: from pc.here.example ([192.0.2.7])\r\n\
    \tby mx.here.example with ESMTPSA;\r\n\tTue, 14 Nov 2023 22:13:20 +0000\r\n\
    From: Bob <bob@here.example>\r\nTo: ann@far.example\r\nSubject: Lunch?\r\n\
    Message-ID: <m1@pc.here.example>\r\n";

/// Compares a DSN with the file that shows it.
fn check(dsn: &Dsn<'_>, expected: &str) {
    let written = String::from_utf8(dsn.compose()).unwrap();
    for line in written.split("\r\n") {
        assert!(
            line.len() <= 998 && !line.contains(['\r', '\n']),
            "{line:?}"
        );
    }
    let lines = written.replace("\r\n", "\n");
    assert!(lines == expected, "the report is now:\n{lines}");
}

fn recipient(address: &str, reply: RemoteReply) -> (Address, RemoteReply) {
    (address.parse().unwrap(), reply)
}

fn status(text: &str) -> EnhancedStatus {
    text.parse().unwrap()
}

/// RFC 3464 2 and 3.
#[test]
fn a_failure_names_the_recipients_the_reasons_and_what_to_do() {
    let entry = entry("ghost@far.example full@far.example");
    let unknown = RemoteReply::new(550, Some(status("5.1.1")), "User unknown");
    let full = RemoteReply::new(552, None, "Mailbox \u{fc}ber quota");
    let recipients = [
        recipient("ghost@far.example", unknown),
        recipient("full@far.example", full),
    ];
    let dsn = Dsn {
        kind: DsnKind::Failed,
        id: dsn_id(&entry, DsnKind::Failed, &recipients),
        hostname: "mx.here.example",
        sender: &"bob@here.example".parse().unwrap(),
        domain: &"here.example".parse().unwrap(),
        accepted_at: ACCEPTED_AT,
        options: &entry.options,
        recipients: &recipients,
        server: "mx.far.example [192.0.2.1]",
        is_smarthost: false,
        at: ACCEPTED_AT.after(std::time::Duration::from_secs(3)),
        returned: ReturnedContent::Header(HEADER),
    };
    check(&dsn, include_str!("failed.txt"));
}

#[test]
fn a_notice_says_until_when_the_message_is_tried() {
    let entry = entry("ann@far.example");
    let reason = "mx.far.example [192.0.2.1]: connection timed out";
    let timeout = RemoteReply::missing(status("4.4.1"), reason);
    let recipients = [recipient("ann@far.example", timeout)];
    let hours = |hours| ACCEPTED_AT.after(std::time::Duration::from_hours(hours));
    let kind = DsnKind::Delayed { until: hours(120) };
    let dsn = Dsn {
        kind,
        id: dsn_id(&entry, kind, &recipients),
        hostname: "mx.here.example",
        sender: &"bob@here.example".parse().unwrap(),
        domain: &"here.example".parse().unwrap(),
        accepted_at: ACCEPTED_AT,
        options: &entry.options,
        recipients: &recipients,
        server: "mx.far.example [192.0.2.1]",
        is_smarthost: false,
        at: hours(4),
        returned: ReturnedContent::Header(HEADER),
    };
    check(&dsn, include_str!("delayed.txt"));
}

#[test]
fn a_message_that_was_given_up_says_how_long_it_was_tried() {
    let entry = entry("ann@far.example");
    let busy = RemoteReply::new(451, Some(status("4.7.500")), "Server busy");
    let recipients = [recipient("ann@far.example", busy)];
    let dsn = Dsn {
        kind: DsnKind::Failed,
        id: dsn_id(&entry, DsnKind::Failed, &recipients),
        hostname: "mx.here.example",
        sender: &"bob@here.example".parse().unwrap(),
        domain: &"here.example".parse().unwrap(),
        accepted_at: ACCEPTED_AT,
        options: &entry.options,
        recipients: &recipients,
        server: "mx.far.example [192.0.2.1]",
        is_smarthost: false,
        at: ACCEPTED_AT.after(std::time::Duration::from_hours(120)),
        returned: ReturnedContent::Header(b""),
    };
    check(&dsn, include_str!("given-up.txt"));
}

/// RFC 6533 3, 4.
#[test]
fn a_report_about_an_international_address_has_the_international_forms() {
    let address = "j\u{f6}rg@far.example";
    let entry = entry(address);
    let reason = "the message needs SMTPUTF8, which the server does not offer";
    let refused = RemoteReply::missing(status("5.6.7"), reason);
    let recipients = [recipient(address, refused)];
    let dsn = Dsn {
        kind: DsnKind::Failed,
        id: dsn_id(&entry, DsnKind::Failed, &recipients),
        hostname: "mx.here.example",
        sender: &"b\u{fc}ro@here.example".parse().unwrap(),
        domain: &"here.example".parse().unwrap(),
        accepted_at: ACCEPTED_AT,
        options: &entry.options,
        recipients: &recipients,
        server: "mx.far.example [192.0.2.1]",
        is_smarthost: false,
        at: ACCEPTED_AT,
        returned: ReturnedContent::Header("Subject: Gr\u{fc}\u{df}e\r\n".as_bytes()),
    };
    check(&dsn, include_str!("international.txt"));
}

#[test]
fn the_id_follows_from_what_is_reported() {
    let entry = entry("a@far.example b@far.example");
    let reply = |text| RemoteReply::new(550, None, text);
    let [a, b] = ["a@far.example", "b@far.example"];
    let first = dsn_id(&entry, DsnKind::Failed, &[recipient(a, reply("x"))]);
    let again = dsn_id(&entry, DsnKind::Failed, &[recipient(a, reply("y"))]);
    assert_eq!(first, again);
    assert_eq!(first.minted_at(), entry.due);
    let other = dsn_id(&entry, DsnKind::Failed, &[recipient(b, reply("x"))]);
    assert_ne!(first, other);
}

#[test]
fn programs_get_no_notices_about_delays() {
    for (header, expected) in [
        ("Subject: x\r\n", false),
        ("Auto-Submitted: no\r\n", false),
        ("auto-submitted: auto-generated\r\n", true),
        ("Subject: x\r\nList-Id: <x.y>\r\n", true),
        ("Precedence: Bulk\r\n", true),
        ("Precedence: first-class\r\n", false),
        ("Subject: Precedence: bulk\r\n", false),
    ] {
        assert_eq!(is_automatic(header.as_bytes()), expected, "{header}");
    }
}

/// RFC 3461 6, RFC 3464 2 and 3.
#[test]
fn a_relayed_message_is_reported_with_what_the_sender_has_given() {
    let mut entry = entry("ann@far.example");
    let recipients = [recipient(
        "ann@far.example",
        RemoteReply::new(250, Some(status("2.0.0")), "queued as 7"),
    )];
    let options = RcptOptions {
        notify: None,
        original: "rfc822;Ann+2Bx@far.example".parse().ok(),
    };
    let to = recipients[0].0.clone();
    entry.options.recipients.insert(to, options);
    entry.options.message.envelope_id = "order+207".parse().ok();
    let dsn = Dsn {
        kind: DsnKind::Relayed,
        id: dsn_id(&entry, DsnKind::Relayed, &recipients),
        hostname: "mx.here.example",
        sender: &"bob@here.example".parse().unwrap(),
        domain: &"here.example".parse().unwrap(),
        accepted_at: ACCEPTED_AT,
        options: &entry.options,
        recipients: &recipients,
        server: "mx.far.example [192.0.2.1]",
        is_smarthost: false,
        at: ACCEPTED_AT.after(std::time::Duration::from_secs(3)),
        returned: ReturnedContent::Header(HEADER),
    };
    check(&dsn, include_str!("relayed.txt"));
}

/// RFC 3461 5.2.3.
#[test]
fn a_delivered_message_is_reported_without_a_server() {
    let entry = entry("carol@here.example");
    let stored = RemoteReply::missing(status("2.0.0"), "");
    let recipients = [recipient("carol@here.example", stored)];
    let dsn = Dsn {
        kind: DsnKind::Delivered,
        id: dsn_id(&entry, DsnKind::Delivered, &recipients),
        hostname: "mx.here.example",
        sender: &"bob@here.example".parse().unwrap(),
        domain: &"here.example".parse().unwrap(),
        accepted_at: ACCEPTED_AT,
        options: &entry.options,
        recipients: &recipients,
        server: "",
        is_smarthost: false,
        at: ACCEPTED_AT,
        returned: ReturnedContent::Header(HEADER),
    };
    check(&dsn, include_str!("delivered.txt"));
}
