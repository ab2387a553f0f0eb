//! Compares IMAP with Dovecot: both get the same messages by APPEND, and then the same FETCH and
//! SEARCH commands. `docs/engineering/differences.md` has a reason for each kind of difference.

mod fetches;
mod messages;
mod searches;
mod structure;

use std::thread;

use cassmail_skip::{NO_PUBLIC_SUITES, skip};
use cassmail_testbed::{ImapClient, Message, Options, Port, Server, Wire, say, settings};

use super::difference::{Reason, reasons};
use super::dovecot::Dovecot;
use crate::skip::installed;

/// The section with the reasons.
const SECTION: &str = "## IMAP beside Dovecot\n";

/// A comment, then a paragraph with the inputs of each row of the section.
const INPUTS: &str = include_str!("differences.txt");

/// Messages get these flags and dates in turn. Dovecot runs in the zone of the machine, so the
/// times are near noon.
const ATTRIBUTES: [&str; 5] = [
    r#"() "31-Jan-2020 11:00:00 +0000""#,
    r#"(\Seen \Answered) " 1-Feb-2020 11:00:00 +0000""#,
    r#"(\Flagged $Forwarded) "01-Feb-2020 12:00:00 +0100""#,
    r#"(\Deleted \Seen) "02-Feb-2020 06:00:00 -0500""#,
    r#"(\Draft work) "29-Feb-2024 11:00:00 +0000""#,
];

/// On Cassandra the searches take minutes, and CI ends a program that shows no progress.
const MESSAGES_PER_PROGRESS_LINE: usize = 50;

/// The sessions with both servers. A message of INBOX has the same number and UID in both.
struct Sessions {
    ours: ImapClient,
    theirs: ImapClient,
}

/// A result that differs between the servers.
struct Difference {
    /// The name of the message, a slash, and what was asked.
    input: String,
    details: String,
}

/// Returns the differences for these messages; none if the test is skipped.
fn compare(messages: &[Message]) -> Option<Vec<Difference>> {
    let layers = installed("dovecot")?;
    let folder = tempfile::tempdir().expect("a temporary folder");
    let dovecot = Dovecot::start(layers, &folder.path().join("dovecot"));
    let server = Server::start(Options::default());

    let wire = Wire::connect(dovecot.port(Port::Imap)).expect("Dovecot listens");
    let mut sessions = Sessions {
        ours: ImapClient::open(&server, "bob@example.org"),
        theirs: ImapClient::over(wire, "bob", "secret"),
    };
    for (message, attributes) in messages.iter().zip(ATTRIBUTES.iter().cycle()) {
        sessions.ours.append(attributes, &message.octets);
        sessions.theirs.append(attributes, &message.octets);
    }

    let mut differences = searches::in_all_messages(&mut sessions, messages);
    for (uid, message) in (1..).zip(messages) {
        differences.extend(fetches::of_message(&mut sessions, uid, &message.name));
    }
    for (number, message) in (1_usize..).zip(messages) {
        differences.extend(searches::in_message(&mut sessions, message));
        if number.is_multiple_of(MESSAGES_PER_PROGRESS_LINE) {
            say(&format!("progress: {}", thread::current().name().unwrap()));
        }
    }

    let tried = messages.len();
    let count = differences.len();
    say(&format!(
        "{tried} messages, {count} differences to Dovecot in IMAP"
    ));
    Some(differences)
}

fn assert_explained(differences: &[Difference], reasons: &[Reason]) {
    let describe = |Difference { input, details }: &Difference| format!("{input}: {details}");
    if settings::differences_wanted() {
        differences.iter().map(describe).for_each(|line| say(&line));
    }

    let unexplained: Vec<_> = differences
        .iter()
        .filter(|difference| !reasons.iter().any(|reason| reason.names(&difference.input)))
        .map(describe)
        .collect();
    assert!(
        unexplained.is_empty(),
        "{} differences have no reason in docs/engineering/differences.md:\n{}",
        unexplained.len(),
        unexplained.join("\n")
    );
}

#[test]
fn each_difference_has_a_reason_and_each_reason_a_difference() {
    let Some(differences) = compare(&messages::of_project()) else {
        return;
    };
    let mut reasons = reasons(SECTION, INPUTS);
    assert_explained(&differences, &reasons);

    reasons.retain(|reason| !differences.iter().any(|found| reason.names(&found.input)));
    assert!(
        reasons.is_empty(),
        "docs/engineering/differences.md explains what is the same: {reasons:#?}"
    );
}

#[test]
fn each_difference_in_the_public_suites_has_a_reason() {
    let Some(folder) = settings::public_suites() else {
        return skip(NO_PUBLIC_SUITES);
    };
    if let Some(differences) = compare(&messages::of_suites(&folder.join("imap"))) {
        assert_explained(&differences, &reasons(SECTION, INPUTS));
    }
}
