//! OpenSMTPD, whose filters refuse recipients.
//!
//! In Debian 12 it announces STARTTLS, and every handshake fails (OpenSMTPD#1171). So mail from
//! other servers arrives in clear in its second attempt, and as a smarthost it has neither TLS nor
//! logins.

use cassmail_testbed::{EnclosedProgram, Enclosure};

use super::{CHAIN, KEY, MAIL, MAILBOXES, NAME, NextServer, Place};

pub(super) struct OpenSmtpd;

/// The recipients that are refused for now; each needs a table.
const TABLES: [&str; 2] = ["grey", "busy"];

impl NextServer for OpenSmtpd {
    const PACKAGE: &'static str = "opensmtpd";
    const HAS_TLS: bool = false;

    fn start(enclosure: &Enclosure, place: &Place) -> Vec<EnclosedProgram> {
        // Mail belongs to a system user.
        let people = MAILBOXES.map(|name| format!("{name}@far.example mail\n"));
        enclosure.write("/etc/people", &people.concat());
        for name in TABLES {
            enclosure.write(&format!("/etc/{name}"), &format!("{name}@far.example\n"));
        }
        enclosure.write("/etc/mailname", NAME);
        enclosure.write("/etc/smtpd.conf", &settings(place));
        let words = ["/usr/sbin/smtpd", "-d"];
        vec![enclosure.serve(&words, place.submission)]
    }

    fn accept_all(home: &EnclosedProgram) {
        for name in TABLES {
            let file = format!("/etc/{name}");
            home.run(&["truncate", "-s", "0", &file]).assert_success();
            let words = ["smtpctl", "update", "table", name];
            home.run(&words).assert_success();
        }
    }
}

fn settings(place: &Place) -> String {
    let Place {
        address,
        submission,
        ..
    } = place;
    format!(
        r#"pki {NAME} cert "{CHAIN}"
pki {NAME} key "{KEY}"
table people file:/etc/people
table grey file:/etc/grey
table busy file:/etc/busy
filter full phase rcpt-to match rcpt-to {{ "full@far.example" }} reject "552 5.2.2 Mailbox full"
filter grey phase rcpt-to match rcpt-to <grey> reject "450 4.2.0 Greylisted, try again later"
filter busy phase rcpt-to match rcpt-to <busy> disconnect "421 4.3.2 Too many connections"
filter refusals chain {{ full, grey, busy }}
listen on {address} port 25 tls pki {NAME} hostname {NAME} filter refusals
listen on 127.0.0.1 port {submission} hostname {NAME} filter refusals
action "mailbox" maildir "{MAIL}/%{{rcpt.user}}" virtual <people>
match from any for domain "far.example" action "mailbox"
"#
    )
}
