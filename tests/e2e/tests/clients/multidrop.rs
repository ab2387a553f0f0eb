//! One mailbox for a whole domain, which fetchmail and getmail sort by recipients, with the
//! settings of the manual.

use std::path::Path;
use std::process::Command;

use cassmail_testbed::{Configuration, Conversation, GETMAIL, Maildrop, Port, Server, Wire};

use crate::endpoint::{ClientRun, Endpoint, TlsMode, files, run_successfully};
use crate::manual;
use crate::skip::present;

const MANUAL_PATH: &str = "manual/mail-clients.md";

/// The account of the catch-all on that page, and its password there.
const ACCOUNT: &str = "office@clinic.example";
const ACCOUNT_PASSWORD: &str = "three blue trams";

/// The users of that page; the last one gets the mail for all other addresses.
const USERS: [&str; 3] = ["ann", "ben", "carl"];

/// A message, the recipients of its envelope, and the users who must get it.
struct Letter {
    subject: &'static str,
    /// Other fields of its header, which may name any address.
    fields: &'static str,
    recipients: &'static [&'static str],
    users: &'static [&'static str],
}

const LETTERS: [Letter; 7] = [
    Letter {
        subject: "for one",
        fields: "To: ann@clinic.example\r\n",
        recipients: &["ann@clinic.example"],
        users: &["ann"],
    },
    Letter {
        subject: "for both",
        fields: "To: ann@clinic.example, ben@clinic.example\r\n",
        recipients: &["ann@clinic.example", "ben@clinic.example"],
        users: &["ann", "ben"],
    },
    Letter {
        subject: "blind copy",
        fields: "To: ann@clinic.example\r\n",
        recipients: &["ben@clinic.example"],
        users: &["ben"],
    },
    Letter {
        subject: "mailing list",
        fields: "To: friends@lists.example\r\nList-Id: <friends.lists.example>\r\n",
        recipients: &["ben@clinic.example"],
        users: &["ben"],
    },
    Letter {
        subject: "forwarded by another server",
        fields: "Delivered-To: ann@clinic.example\r\nX-Original-To: ann@clinic.example\r\n\
            Received: from a.example by b.example for <ann@clinic.example>;\r\n\
            \tTue, 24 Nov 2026 10:00:00 +0000\r\nDelivered-To: ann@clinic.example\r\n",
        recipients: &["ben@clinic.example"],
        users: &["ben"],
    },
    Letter {
        subject: "capital letters",
        fields: "",
        recipients: &["Ann@Clinic.Example"],
        users: &["ann"],
    },
    Letter {
        subject: "for an unknown address",
        fields: "To: ben@clinic.example\r\n",
        recipients: &["zoe@clinic.example"],
        users: &["carl"],
    },
];

#[test]
fn fetchmail_delivers_by_envelope_recipient() {
    if !present("fetchmail") {
        return;
    }
    sorted_by(|client| {
        let home = client.home.display();
        let agent = format!("exec cat > {home}/$1/new/$$\n");
        let agent = client.write("agent", agent.as_bytes());
        let server = format!("poll 127.0.0.1 service {}", client.port());
        let settings = settings("fetchmailrc", &[("poll mail.clinic.example", &server)]);
        let settings = client.write("fetchmailrc", settings.as_bytes());
        let mut fetchmail = client.command("fetchmail");
        fetchmail.env("FETCHMAILHOME", client.home);
        fetchmail.args(["--nodetach", "--nosyslog", "--fetchmailrc"]);
        fetchmail.arg(settings);
        fetchmail.args(["--sslcommonname", "here.example", "--sslcertfile"]);
        fetchmail.arg(client.certificate());
        // A script in place of the mail server of the same machine.
        fetchmail.args(["--mda", &format!("/bin/sh {} %T", agent.display())]);
        run_successfully(&mut fetchmail, b"");
    });
}

#[test]
fn getmail_delivers_by_envelope_recipient() {
    if !present("getmail") {
        return;
    }
    sorted_by(|client| {
        let certificate = client.certificate().display().to_string();
        let server = format!(
            "server = 127.0.0.1\nport = {}\nssl_cert_hostname = here.example\n",
            client.port()
        );
        let home = client.home.display().to_string();
        let here = [
            ("server = mail.clinic.example\n", &*server),
            ("/etc/ssl/certs/ca-certificates.crt", &certificate),
            ("/srv/mail", &home),
        ];
        let settings = settings("getmailrc", &here);
        client.write("getmailrc", settings.as_bytes());
        let mut getmail = not_as_root(client, GETMAIL[0]);
        getmail.args(&GETMAIL[1..]);
        getmail.arg("--getmaildir").arg(client.home);
        run_successfully(&mut getmail, b"");
    });
}

/// A file from the manual, with the server and the folders of this test.
fn settings(file: &str, here: &[(&str, &str)]) -> String {
    let settings = manual::file(MANUAL_PATH, file);
    here.iter().fold(settings, |settings, (there, here)| {
        assert!(settings.contains(there), "{file} has {there}");
        settings.replace(there, here)
    })
}

/// Lets a program fetch the letters and sort them into the folders of the users.
fn sorted_by(fetch: impl FnOnce(&ClientRun<'_>)) {
    let server = office();
    let home = tempfile::tempdir().expect("a temporary folder");
    for user in USERS {
        for part in ["cur", "new", "tmp"] {
            let folder = home.path().join(user).join(part);
            std::fs::create_dir_all(folder).expect("a temporary folder");
        }
    }
    fetch(&ClientRun {
        server: &server,
        endpoint: Endpoint {
            port: Port::Pop3s,
            tls: TlsMode::Implicit,
            account: "office",
        },
        home: home.path(),
    });
    for user in USERS {
        let expected = LETTERS.iter().filter(|letter| letter.users.contains(&user));
        let mut expected: Vec<&str> = expected.map(|letter| letter.subject).collect();
        expected.sort_unstable();
        assert_eq!(
            subjects(&home.path().join(user).join("new")),
            expected,
            "{user}"
        );
    }
    let wire = Wire::connect(server.port(Port::Pop3s)).and_then(Wire::into_tls);
    let mailbox = wire.and_then(|wire| Maildrop::over(wire, ACCOUNT, ACCOUNT_PASSWORD));
    let left = mailbox.and_then(|mut mailbox| mailbox.sizes());
    assert_eq!(left.expect("lists").len(), 0, "all was fetched and deleted");
}

/// A server with a catch-all and all letters in its mailbox.
fn office() -> Server {
    let server = Server::configured(&Configuration::default());
    server.administer(&["domain", "add", "clinic.example"], "");
    let add = ["account", "add", ACCOUNT, "--password-stdin"];
    server.administer(&add, &format!("{ACCOUNT_PASSWORD}\n"));
    server.administer(&["alias", "add", "@clinic.example", ACCOUNT], "");
    let mut conversation = Conversation::open(server.port(Port::Mx)).expect("a greeting");
    for letter in &LETTERS {
        send(&mut conversation, letter);
    }
    server
}

fn send(conversation: &mut Conversation, letter: &Letter) {
    let recipients = letter.recipients.iter();
    let recipients: Vec<String> = recipients.map(|address| format!("<{address}>")).collect();
    let Letter {
        subject, fields, ..
    } = letter;
    let text =
        format!("{fields}From: friend@elsewhere.example\r\nSubject: {subject}\r\n\r\nbody\r\n");
    let sender = "<friend@elsewhere.example>";
    let reply = conversation.hand_over_to_all(sender, &recipients, text.as_bytes());
    let reply = reply.expect("answers");
    assert!(reply.starts_with("250"), "{subject}: {reply}");
}

/// The subjects of the messages in a folder, sorted.
fn subjects(folder: &Path) -> Vec<String> {
    let subject = |message: &Vec<u8>| {
        let text = String::from_utf8_lossy(message).into_owned();
        let mut lines = text.lines();
        let subject = lines.find_map(|line| line.strip_prefix("Subject: ").map(str::to_owned));
        subject.expect("every message has a subject")
    };
    let mut subjects: Vec<String> = files(folder).iter().map(subject).collect();
    subjects.sort_unstable();
    subjects
}

/// A command that runs as another user, since the program does not deliver mail as root.
fn not_as_root(client: &ClientRun<'_>, program: &str) -> Command {
    if !rustix::process::geteuid().is_root() {
        return client.command(program);
    }
    let mut chown = Command::new("chown");
    run_successfully(chown.args(["-R", "65534:65534"]).arg(client.home), b"");
    let mut command = client.command("setpriv");
    command.args(["--reuid=65534", "--regid=65534", "--clear-groups", program]);
    command
}
