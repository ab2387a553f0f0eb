//! POP3 libraries, each with a program as short as the example in its documentation.
//!
//! All programs get the same arguments: port, kind of TLS, user, password and a folder. They write
//! each message into a file there, delete it, and end the session.

use std::process::Command;

use cassmail_testbed::{PASSWORD, library};

use super::Fetcher;
use crate::endpoint::{ClientRun, files, run_successfully};

/// poplib returns lines without their ends; the program adds CRLF.
pub(super) struct Poplib;

impl Fetcher for Poplib {
    const NAME: &'static str = "python3";
    const DELETES: bool = true;

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let mut python = client.command("python3");
        fetch(client, python.arg("-"), include_bytes!("fetch.py"))
    }
}

/// The POP3 driver of the C-client library, which osTicket, GLPI and many others use.
pub(super) struct PhpImap;

impl Fetcher for PhpImap {
    const NAME: &'static str = "PHP's imap extension";
    const DELETES: bool = true;
    /// After STLS it offers only TLS 1.0.
    const UPGRADES: bool = false;

    fn is_installed() -> bool {
        is_well("php -m | grep -qx imap")
    }

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let mut php = client.command("php");
        fetch(client, php.arg("--"), include_bytes!("fetch.php"))
    }
}

pub(super) struct NetPop3;

impl Fetcher for NetPop3 {
    const NAME: &'static str = "Ruby's Net::POP3";
    const DELETES: bool = true;
    /// This library has no STLS.
    const UPGRADES: bool = false;

    fn is_installed() -> bool {
        is_well("ruby -r net/pop -e 1")
    }

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let mut ruby = client.command("ruby");
        fetch(client, ruby.arg("-"), include_bytes!("fetch.rb"))
    }
}

pub(super) struct MailPop3Client;

impl Fetcher for MailPop3Client {
    const NAME: &'static str = "Perl's Mail::POP3Client";
    const DELETES: bool = true;
    /// This library has no STLS.
    const UPGRADES: bool = false;

    fn is_installed() -> bool {
        is_well("perl -MMail::POP3Client -MIO::Socket::SSL -e 1")
    }

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let mut perl = client.command("perl");
        // The library always checks certificates.
        perl.env("SSL_CERT_FILE", client.certificate());
        fetch(client, perl.arg("-"), include_bytes!("fetch.pl"))
    }
}

/// The library of Node-RED. It returns text: octets that are not UTF-8 are lost, and dots stay
/// stuffed.
pub(super) struct NodePop3;

impl Fetcher for NodePop3 {
    const NAME: &'static str = "node-pop3";
    const DELETES: bool = true;
    /// This library has no STLS.
    const UPGRADES: bool = false;
    /// In bytes. The library waits forever if CRLF, dot and CRLF do not arrive in one piece.
    /// Messages that fit into one TLS record with their trace fields are safe.
    const MAX_MESSAGE_SIZE: usize = 15_000;
    const CHANGED: &'static [&'static str] = &[
        "body-all-octets",
        "body-every-octet-alone",
        "body-latin-1-undeclared",
        "body-latin-1",
        "body-shift-jis",
        "body-utf-16-lookalike",
        "body-utf-8-broken",
        "dot-alone-first-line-of-body",
        "dot-alone",
        "dot-at-1024",
        "dot-at-4096",
        "dot-at-512",
        "dot-at-8192",
        "dot-at-line-ends",
        "dot-between-empty-lines",
        "dot-dot-first-octet",
        "dot-every-line",
        "dot-first-line-of-body",
        "dot-first-octet",
        "dot-in-header",
        "dot-last-line",
        "dot-leading-words",
        "dot-many",
        "dot-only-body",
        "dot-then-spaces",
        "dot-two",
        "end-of-data-lookalikes",
        "header-latin-1",
        "line-longer-than-a-command",
        "mime-boundary-dots",
        "pop3-replies",
        "quoted-printable-broken",
        "soft-hyphens",
        "telnet-commands",
        "transfer-encoding-binary",
        "vcard",
        "yenc",
    ];

    fn handed_on(_client: &ClientRun<'_>, stored: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        let is_kept = |message: &&Vec<u8>| {
            let has_dot = message.windows(2).any(|pair| pair == b"\n.");
            !has_dot && std::str::from_utf8(message).is_ok()
        };
        let stored = stored.iter();
        stored
            .map(|message| Some(message).filter(is_kept).cloned())
            .collect()
    }

    fn is_installed() -> bool {
        library(Self::NAME).is_some()
    }

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let mut node = client.command("node");
        // Node.js searches for packages from the current folder upwards.
        node.current_dir(library(Self::NAME).expect("it is installed"));
        node.args(["--input-type=module", "-"]);
        fetch(client, &mut node, include_bytes!("fetch.mjs"))
    }
}

pub(super) struct GoPop3;

impl Fetcher for GoPop3 {
    const NAME: &'static str = "go-pop3";
    const DELETES: bool = true;
    /// This library has no STLS.
    const UPGRADES: bool = false;

    fn is_installed() -> bool {
        library(Self::NAME).is_some()
    }

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let program = library(Self::NAME).expect("it is installed").join("fetch");
        fetch(client, &mut Command::new(program), b"")
    }
}

pub(super) struct JakartaMail;

impl Fetcher for JakartaMail {
    const NAME: &'static str = "jakarta-mail";
    const DELETES: bool = true;

    fn is_installed() -> bool {
        library(Self::NAME).is_some()
    }

    fn fetch(client: &ClientRun<'_>) -> Vec<Vec<u8>> {
        let folder = library(Self::NAME).expect("it is installed");
        let classes = format!("{0}:{0}/*", folder.display());
        let mut java = client.command("java");
        java.args(["--class-path", &classes, "Fetch"]);
        fetch(client, &mut java, b"")
    }
}

/// Runs a program with the common arguments; returns the files that it has written.
fn fetch(client: &ClientRun<'_>, program: &mut Command, input: &[u8]) -> Vec<Vec<u8>> {
    let (folder, _) = client.collector();
    let tls = format!("{:?}", client.endpoint.tls);
    program.args([&client.port().to_string(), &tls]);
    program.args([&client.endpoint.address(), PASSWORD]);
    run_successfully(program.arg(&folder), input);
    files(&folder)
}

/// Whether a shell command succeeds.
fn is_well(command: &str) -> bool {
    let ended = Command::new("sh").args(["-c", command]).output();
    ended.is_ok_and(|ended| ended.status.success())
}
