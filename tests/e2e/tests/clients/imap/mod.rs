//! Real IMAP clients on the INBOX. Their settings name the account, the certificate and the local
//! folders; all others are the defaults.

mod curl;
mod fetchmail;
mod imaplib;
mod mutt;
mod synchronizers;
mod unreadable;

use std::path::Path;

use cassmail_testbed::{ImapClient, Options, Server, last_line};

use crate::endpoint::{ClientRun, Endpoint, IMAP, IMAPS, files};
use crate::skip::{present, serves_imap};

/// Runs a test of a program by STARTTLS and by implicit TLS, each with a new server and home.
fn at_both_ports(program: &str, test: impl Fn(&ClientRun<'_>)) {
    for endpoint in [IMAP, IMAPS] {
        at_port(endpoint, program, &test);
    }
}

fn at_port(endpoint: Endpoint, program: &str, test: impl FnOnce(&ClientRun<'_>)) {
    if !serves_imap() || !present(program) {
        return;
    }

    let server = Server::start(Options::default());
    let home = tempfile::tempdir().expect("a temporary folder");
    test(&ClientRun {
        server: &server,
        endpoint,
        home: home.path(),
    });
}

/// The subjects and flags of the messages on the server.
fn overview(client: &ClientRun<'_>) -> Vec<String> {
    ImapClient::open(client.server, client.endpoint.account).overview()
}

/// The subjects of the whole messages in a folder, in the order of the alphabet.
fn whole_copies(folder: &Path) -> Vec<String> {
    let mut subjects: Vec<_> = files(folder)
        .iter()
        .filter_map(|file| subject_if_whole(file))
        .collect();
    subjects.sort();
    subjects
}

fn subject_if_whole(message: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(message);
    let subject = text
        .lines()
        .find_map(|line| line.strip_prefix("Subject: "))?;
    text.contains(&last_line(subject))
        .then(|| subject.to_owned())
}
