//! Mailboxes move from Debian's Dovecot, Courier and Cyrus to cassmail, and back to Dovecot. Unique
//! IDs, order and every byte stay, so no mail program downloads a message again.

mod courier;
mod cyrus;
mod imap;
mod manual;
mod programs;

use std::path::Path;

use cassmail_testbed::{Configuration, Maildrop, PASSWORD, Port, Server, Wire, written};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use sha2::{Digest as _, Sha256};

use crate::compared::dovecot::{Dovecot, MASTER};
use crate::skip::installed;
use courier::Courier;
use cyrus::Cyrus;

/// What a mail program sees of a mailbox.
#[derive(Debug, PartialEq, Eq)]
struct Contents {
    unique_ids: Vec<String>,
    sizes: Vec<usize>,
    messages: Vec<Vec<u8>>,
}

fn contents(mut maildrop: Maildrop) -> Contents {
    let unique_ids = maildrop.identifiers().expect("a list");
    let numbers = 1..=unique_ids.len();
    let messages = numbers.map(|number| maildrop.retrieve(number).expect("a message"));
    Contents {
        messages: messages.collect(),
        sizes: maildrop.sizes().expect("a list"),
        unique_ids,
    }
}

/// What an account sees on an old server, where the password is "secret".
fn there(port: u16, name: &str) -> Contents {
    let wire = Wire::connect(port).expect("the old server listens");
    contents(Maildrop::over(wire, name, "secret").expect("a login"))
}

/// What an account sees here.
fn here(server: &Server, address: &str) -> Contents {
    let maildrop = Maildrop::open_under_tls(server.port(Port::Pop3s), address);
    contents(maildrop.expect("a login"))
}

/// The last import of bob's mailbox by POP3.
const FINALLY_BY_POP3: [&str; 4] = ["--user", "bob", "--password-stdin", "--final"];

/// cassmail with accounts that await their import.
fn awaiting(accounts: &[&str]) -> Server {
    let server = Server::configured(&Configuration::default());
    server.administer(&["domain", "add", "here.example"], "");
    let table = accounts
        .iter()
        .map(|address| format!("{address},{PASSWORD}\n"));
    let table: String = table.collect();
    server.administer(&["account", "import", "-", "--await-import"], &table);
    server
}

/// The messages of these tests as they are in files: with LF alone, which is where servers differ
/// most.
fn messages_in_files() -> Vec<Vec<u8>> {
    let whole = written().into_iter();
    // Dovecot does not stuff a dot at the very beginning, so such a message ends early.
    let whole = whole.filter(|message| !message.octets.starts_with(b"."));
    whole.map(|message| unix(&message.octets)).collect()
}

#[test]
fn mailboxes_move_from_dovecot_and_back_without_a_change() {
    let Some(layers) = installed("dovecot") else {
        return;
    };
    let folder = tempfile::tempdir().expect("there is room for temporary files");
    let dovecot = Dovecot::start(layers, &folder.path().join("dovecot"));
    dovecot.fill("bob", &messages_in_files());
    let expected = there(dovecot.port(Port::Pop3), "bob");
    assert!(expected.unique_ids.len() > 100);

    let [by_pop3, by_files] = ["by-pop3@here.example", "by-files@here.example"];
    let server = awaiting(&[by_pop3, by_files]);
    from_server(&server, &dovecot, by_pop3);
    assert!(here(&server, by_pop3) == expected, "imported by POP3");

    let maildir = dovecot.maildir("bob").display().to_string();
    let import = [
        "mailbox",
        "import",
        by_files,
        "--maildir",
        &maildir,
        "--final",
    ];
    server.administer(&import, "");
    assert!(
        here(&server, by_files) == expected,
        "imported from a Maildir"
    );
    let again = server.answer(&import, "");
    assert!(
        again.contains("0 messages imported into 1 mailbox"),
        "{again}"
    );

    let back = dovecot.maildir("carol").display().to_string();
    server.administer(&["mailbox", "export", by_files, "--maildir", &back], "");
    dovecot.adopt("carol");
    let exported = there(dovecot.port(Port::Pop3), "carol");
    assert!(exported == expected, "exported to Dovecot");
}

#[test]
fn mailboxes_move_from_courier_by_pop3_and_from_its_files() {
    let Some(layers) = installed("courier-pop") else {
        return;
    };
    let folder = tempfile::tempdir().expect("there is room for temporary files");
    let messages = messages_in_files();
    let courier = Courier::start(layers, &folder.path().join("courier"), &messages);
    let wire = Wire::connect(courier.port).expect("Courier listens");
    let mut expected = contents(Maildrop::over_utf8(wire, "bob", "secret").expect("a login"));
    // Courier stops counting after some hundred parts of a message.
    let miscounted = expected.sizes.iter().zip(&expected.messages);
    let miscounted = miscounted.filter(|(size, message)| **size != message.len());
    assert_eq!(miscounted.count(), 2);
    expected.sizes = expected.messages.iter().map(Vec::len).collect();
    assert!(expected.unique_ids.len() > 100);

    let [by_pop3, by_files] = ["by-pop3@here.example", "by-files@here.example"];
    let server = awaiting(&[by_pop3, by_files]);
    let url = format!("pop3://127.0.0.1:{}", courier.port);
    let from_server = ["mailbox", "import", by_pop3, "--from", &url];
    server.administer(&[&from_server[..], &FINALLY_BY_POP3].concat(), "secret");
    assert!(here(&server, by_pop3) == expected, "imported by POP3");

    let maildir = courier.maildir.display().to_string();
    let from_files = [
        "mailbox",
        "import",
        by_files,
        "--maildir",
        &maildir,
        "--final",
    ];
    server.administer(&from_files, "");
    assert!(
        here(&server, by_files) == expected,
        "imported from its files"
    );
}

#[test]
fn mailboxes_move_from_cyrus_with_its_master_user() {
    let Some(layers) = installed("cyrus-pop3d") else {
        return;
    };
    let folder = tempfile::tempdir().expect("there is room for temporary files");
    let cyrus = Cyrus::start(layers, &folder.path().join("cyrus"));
    let server = awaiting(&["bob@here.example"]);
    let url = format!("pop3://127.0.0.1:{}", cyrus.port);
    let [master, password] = MASTER;
    let import = [
        "mailbox",
        "import",
        "bob@here.example",
        "--from",
        &url,
        "--master",
        master,
    ];
    server.administer(&[&import[..], &FINALLY_BY_POP3].concat(), password);
    let imported = here(&server, "bob@here.example");
    assert!(imported.unique_ids.len() > 100);
    assert!(imported == there(cyrus.port, "bob"));
}

/// Only Dovecot knows the password. It is "secret" there.
#[test]
fn the_first_login_moves_a_mailbox_from_dovecot() {
    let Some(layers) = installed("dovecot") else {
        return;
    };
    let folder = tempfile::tempdir().expect("there is room for temporary files");
    let dovecot = Dovecot::start(layers, &folder.path().join("dovecot"));
    let messages =
        ["one", "two"].map(|subject| format!("Subject: {subject}\n\ntext\n").into_bytes());
    dovecot.fill("bob", &messages);
    let expected = there(dovecot.port(Port::Pop3), "bob");

    let server = Server::configured(&Configuration::default());
    server.administer(&["domain", "add", "here.example"], "");
    // On this machine, no TLS is needed.
    let url = format!("pop3://127.0.0.1:{}", dovecot.port(Port::Pop3));
    let set = ["domain", "set", "here.example", "--old-server", &url];
    server.administer(&set, "");
    let addresses = "bob@here.example,\n";
    server.administer(&["account", "import", "-", "--await-import"], addresses);
    let log_in = |password: &str| {
        let wire = Wire::connect(server.port(Port::Pop3s)).and_then(Wire::into_tls);
        Maildrop::over(
            wire.expect("cassmail listens"),
            "bob@here.example",
            password,
        )
    };
    assert!(log_in("another").is_err());
    assert!(contents(log_in("secret").expect("a login")) == expected);
    drop(dovecot);
    assert!(contents(log_in("secret").expect("the password is known here")) == expected);
}

/// Imports bob's mailbox from the running Dovecot, over TLS and by its master user.
fn from_server(server: &Server, dovecot: &Dovecot, address: &str) {
    let [master, password] = MASTER;
    let url = format!("pop3s://here.example:{}", dovecot.port(Port::Pop3s));
    let login = [
        "--at",
        "127.0.0.1",
        "--user",
        "bob",
        "--master",
        master,
        "--password-stdin",
    ];
    let import = [&["mailbox", "import", address, "--from", &url], &login[..]].concat();
    let refused = server.command(&import, password).stderr;
    assert!(refused.contains("use --fingerprint"), "{refused}");

    let fingerprint = fingerprint(dovecot.certificate());
    let trusted = [&import[..], &["--fingerprint", &fingerprint, "--final"]].concat();
    let imported = server.answer(&trusted, password);
    assert!(
        imported.contains("nothing was removed from the old server"),
        "{imported}"
    );
    let compare = [
        "mailbox",
        "compare",
        address,
        "--with",
        &url,
        "--fingerprint",
        &fingerprint,
    ];
    let compared = server.answer(&[&compare[..], &login].concat(), password);
    assert!(
        compared.contains("unique IDs and order are the same"),
        "{compared}"
    );
}

fn fingerprint(certificate: &Path) -> String {
    let certificate = CertificateDer::from_pem_file(certificate).expect("a certificate");
    let digest = Sha256::digest(&certificate);
    digest
        .iter()
        .map(|byte| format!("{byte:02X}"))
        .collect::<Vec<_>>()
        .join(":")
}

/// A message as it is in a file.
fn unix(message: &[u8]) -> Vec<u8> {
    let mut text = Vec::with_capacity(message.len());
    for line in message.split_inclusive(|&byte| byte == b'\n') {
        match line.strip_suffix(b"\r\n") {
            Some(line) => text.extend([line, b"\n"].concat()),
            None => text.extend_from_slice(line),
        }
    }
    text
}
