//! Compares how cassmail and Debian's Postfix send mail: both get the messages of
//! `tools/sending-cases`, and deliver them to its scripted servers.
//!
//! Each sender has a test and a network of its own. They meet in the table of the verdicts of
//! Postfix: one test checks the table, the other one compares the binary with it.

mod cassmail;
mod internet;
mod postfix;
mod signatures;

use std::time::Duration;

use cassmail_sending_cases::{Case, Comparison, Observer, Verdicts, cases};
use cassmail_testbed::{Conversation, Wait, say, settings, stuffed};

use crate::namespace::in_own_network;
use crate::skip::installed;
use cassmail::Cassmail;
use internet::Internet;
use postfix::SendingPostfix;

/// How long both senders wait for a silent server. A working one answers sooner also on a busy
/// machine.
const SMTP_TIMEOUT: &str = "10s";

/// The time limit for one attempt for all cases, and for each command.
const STEP_TIMEOUT: Duration = Duration::from_mins(5);

/// Neither sender tells when it has tried all of its mail.
const WAIT: Wait = Wait::up_to(STEP_TIMEOUT).every(Duration::from_secs(1));

#[test]
fn postfix_sends_as_the_table_of_its_verdicts_says() {
    let Some(layers) = installed("postfix") else {
        return;
    };
    in_own_network(|| {
        let internet = Internet::start();
        let postfix = SendingPostfix::start(layers, &internet);
        for case in cases() {
            assert!(submit(SendingPostfix::connect(), case), "{}", case.name);
        }
        let mut observer = Observer::new(internet.servers.clone());
        postfix.observe_attempts(&mut observer);
        let verdicts = observer.verdicts();
        if settings::is_blessing() {
            verdicts.write_as_postfix();
        }
        let table = Verdicts::of_postfix();
        let changes = verdicts.differences(&table);
        assert!(
            verdicts == table,
            "case, verdict now, verdict in the table: {changes:#?}\nif Postfix or the cases have \
             changed: CASSMAIL_BLESS=1 cargo lab compare"
        );
    });
}

#[test]
fn each_difference_to_postfix_has_a_reason_and_signatures_verify_behind_it() {
    let Some(layers) = installed("postfix") else {
        return;
    };
    in_own_network(|| {
        let internet = Internet::start();
        let cassmail = Cassmail::start(&internet);
        let key = cassmail.publish_key(&internet);
        let is_refused = |case: &&Case| !submit(cassmail.connect(case), case);
        let refused: Vec<_> = cases().iter().filter(is_refused).collect();
        let mut observer = Observer::new(internet.servers.clone());
        cassmail.observe_attempts(&refused, &internet.servers, &mut observer);
        let comparison = Comparison::of(&observer.verdicts());
        say(&comparison.to_string());
        if settings::differences_wanted() {
            say(&comparison.explained.join("\n"));
        }
        let broken = signatures::broken(&internet, layers, &key);
        assert!(broken.is_empty(), "signatures do not verify: {broken:#?}");
        comparison.assert_explained();
    });
}

/// Hands the message of a case to a sender. Returns whether it was accepted.
fn submit(mut conversation: Conversation, case: &Case) -> bool {
    let (from, to) = (case.mail_argument(), case.rcpt_arguments());
    let reply = conversation.hand_over_to_all(&from, &to, &stuffed(&case.text()));
    reply.is_ok_and(|reply| reply.starts_with("250"))
}
