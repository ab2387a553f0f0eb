//! Real IMAP clients. Their settings name the account, the certificate and the local
//! folders; all others are the defaults.
//!
//! On Cassandra, deliveries and the other devices of the user go to another node than the client.

mod curl;
mod fetchmail;
mod imaptest;
mod libraries;
mod mbsync;
mod mutt;
mod outages;
mod synchronizers;
mod unreadable;

use std::path::Path;

use cassmail_testbed::{ImapClient, Server, ServerPair};

use self::mbsync::subject_if_whole;
use crate::endpoint::{ClientRun, Endpoint, IMAP, IMAPS, files};
use crate::skip::present;

/// Runs a test of a program by STARTTLS and by implicit TLS, each with a new store and home. The
/// test also gets the node for everything but that program.
fn at_both_ports(program: &str, test: impl Fn(&ClientRun<'_>, &Server)) {
    for endpoint in [IMAP, IMAPS] {
        at_port(endpoint, program, &test);
    }
}

fn at_port(endpoint: Endpoint, program: &str, test: impl FnOnce(&ClientRun<'_>, &Server)) {
    if !present(program) {
        return;
    }

    let servers = ServerPair::start();
    let home = tempfile::tempdir().expect("a temporary folder");
    let client = ClientRun {
        server: servers.first(),
        endpoint,
        home: home.path(),
    };
    test(&client, servers.second());
}

/// The subjects and flags of bob's messages on a server.
fn overview(server: &Server) -> Vec<String> {
    ImapClient::open(server, "bob").overview()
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
