//! IMAP libraries, each with a program that does what applications do.
//!
//! All programs get the same arguments: port, kind of TLS, user and password. In their working
//! folder they find `certificate.pem` and `invoice.eml`, and take these steps:
//!
//! 1. Create a folder, and print the names of all.
//! 2. Fetch envelope, structure and text of each message, and write the text into `fetched`.
//! 3. Append the invoice, search for a word of its text, and print its second part.
//! 4. Move the invoice to the new folder.
//! 5. Create the file `idling`, wait for a new message, and print its subject.

use std::process::Command;
use std::thread;

use cassmail_testbed::{
    ImapClient, Message, PASSWORD, STARTUP, Server, deliver_to_bob, library, written,
};

use super::{at_both_ports, at_port};
use crate::endpoint::{ClientRun, IMAPS, files, run_successfully};
use crate::skip::{has_python_packages, present_if};

const INVOICE: &str = "From: Ann <ann@example.org>\r\n\
    Subject: invoice\r\n\
    MIME-Version: 1.0\r\n\
    Content-Type: multipart/mixed; boundary=part\r\n\
    \r\n\
    --part\r\n\
    Content-Type: text/plain; charset=iso-8859-1\r\n\
    Content-Transfer-Encoding: quoted-printable\r\n\
    \r\n\
    Geb=FChren\r\n\
    --part\r\n\
    Content-Type: text/csv\r\n\
    Content-Disposition: attachment; filename=fees.csv\r\n\
    \r\n\
    March;120\r\n\
    --part--\r\n";

const EXPECTED_OUTPUT: &str = "\
    folders: Archive B\u{fc}cher Drafts INBOX Junk Sent Trash\n\
    csv: March;120\n\
    new: news\n";

#[test]
fn imaplib_does_the_work_of_an_application() {
    at_both_ports("python3", |client, other_node| {
        let mut python = client.command("python3");
        python.args(["-c", include_str!("with_imaplib.py")]);
        assert_works(client, other_node, python);
    });
}

#[test]
fn imapclient_does_the_work_of_an_application() {
    if !has_python_packages() {
        return;
    }

    at_both_ports("python3", |client, other_node| {
        let packages = std::path::absolute("../../target/python").unwrap();
        let mut python = client.command("python3");
        python.env("PYTHONPATH", packages);
        python.args(["-c", include_str!("with_imapclient.py")]);
        assert_works(client, other_node, python);
    });
}

#[test]
fn net_imap_does_the_work_of_an_application() {
    at_both_ports("ruby", |client, other_node| {
        let mut ruby = client.command("ruby");
        ruby.args(["-e", include_str!("application.rb")]);
        assert_works(client, other_node, ruby);
    });
}

/// After STARTTLS, the extension offers only TLS 1.0.
#[test]
fn phps_extension_does_the_work_of_an_application() {
    at_port(IMAPS, "php", |client, other_node| {
        let mut php = client.command("php");
        php.arg(client.write("application.php", include_bytes!("application.php")));
        assert_works(client, other_node, php);
    });
}

#[test]
fn imapflow_does_the_work_of_an_application() {
    with_library("imapflow", "node", |client, folder| {
        let mut node = client.command("node");
        node.arg(format!("{folder}/application.mjs"));
        node
    });
}

#[test]
fn go_imap_does_the_work_of_an_application() {
    with_library("go-imap", "go", |client, folder| {
        client.command(&format!("{folder}/application"))
    });
}

#[test]
fn jakarta_mail_does_the_work_of_an_application() {
    with_library("jakarta-mail", "java", |client, folder| {
        let mut java = client.command("java");
        java.args(["--class-path", &format!("{folder}:{folder}/*")]);
        java.args(["-Dstdout.encoding=UTF-8", "Application"]);
        java
    });
}

/// Tests a library of `cargo xtask setup`. `command` gets the folder in which it is installed.
fn with_library(name: &str, language: &str, command: impl Fn(&ClientRun<'_>, &str) -> Command) {
    let Some(folder) = library(name) else {
        present_if(name, false);
        return;
    };

    at_both_ports(language, |client, other_node| {
        let command = command(client, &folder.display().to_string());
        assert_works(client, other_node, command);
    });
}

fn assert_works(client: &ClientRun<'_>, other_node: &Server, mut program: Command) {
    let messages = written();
    let mut phone = ImapClient::open(other_node, client.endpoint.account);
    for message in &messages {
        phone.append("()", &message.octets);
    }
    let stored = phone.fetch("1:*", "BODY.PEEK[]");

    client.certificate();
    client.write("invoice.eml", INVOICE.as_bytes());
    let (fetched, _) = client.collector();
    program.args([
        client.port().to_string(),
        format!("{:?}", client.endpoint.tls),
    ]);
    program.args([&client.endpoint.address(), PASSWORD]);
    let output = run_until_new_mail(client, other_node, program);
    assert_eq!(output, EXPECTED_OUTPUT);

    let fetched = files(&fetched);
    assert_eq!(fetched.len(), messages.len());
    for ((Message { name, .. }, items), text) in messages.iter().zip(&stored).zip(&fetched) {
        assert!(items["BODY[]"].bytes() == text, "{name} has changed");
    }

    phone.command("NOOP");
    assert_eq!(phone.search("SUBJECT invoice FROM Ann"), [0; 0]);
    phone.command("EXAMINE B&APw-cher");
    assert_eq!(phone.overview(), ["invoice \\Seen"]);
}

/// Runs a program, and delivers a message when it begins to idle. Returns what it has printed.
fn run_until_new_mail(client: &ClientRun<'_>, other_node: &Server, mut program: Command) -> String {
    thread::scope(|scope| {
        let running = scope.spawn(|| run_successfully(&mut program, b""));
        let is_idling = || client.home.join("idling").exists();
        STARTUP.until("the program idles", || is_idling() || running.is_finished());

        deliver_to_bob(other_node, &["news"]);
        let result = running.join().expect("the program succeeds");
        String::from_utf8_lossy(&result.stdout).into_owned()
    })
}
