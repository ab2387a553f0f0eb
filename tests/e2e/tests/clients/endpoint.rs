//! The ports through which clients send and fetch mail, with what a test needs for each.

use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

use cassmail_testbed::{
    Maildrop, PASSWORD, Port, ProgramResult, Server, field_value, run, set_mode,
};

/// How a connection starts TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TlsMode {
    /// The connection stays in clear.
    Clear,
    /// By STARTTLS or STLS.
    Upgrade,
    /// From the first octet.
    Implicit,
}

/// A port for sending or fetching, and the account that a test uses there.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Endpoint {
    pub(crate) port: Port,
    pub(crate) tls: TlsMode,
    pub(crate) account: &'static str,
}

/// The ports for sending. Each fills a mailbox of its own.
pub(crate) const DELIVERY: [Endpoint; 4] = [
    Endpoint::new(Port::Mx, TlsMode::Clear, "bob"),
    Endpoint::new(Port::Mx, TlsMode::Upgrade, "carol"),
    Endpoint::new(Port::Submission, TlsMode::Upgrade, "dave"),
    Endpoint::new(Port::Submissions, TlsMode::Implicit, "erin"),
];

/// The port for passwords in clear.
pub(crate) const POP3_WITHOUT_TLS: [Endpoint; 1] =
    [Endpoint::new(Port::Pop3, TlsMode::Clear, "bob")];

/// The ports for fetching under TLS. Each empties a mailbox of its own.
pub(crate) const POP3_WITH_TLS: [Endpoint; 2] = [
    Endpoint::new(Port::Pop3, TlsMode::Upgrade, "bob"),
    Endpoint::new(Port::Pop3s, TlsMode::Implicit, "carol"),
];

/// The port for IMAP with STARTTLS.
pub(crate) const IMAP: Endpoint = Endpoint::new(Port::Imap, TlsMode::Upgrade, "bob");

/// The port for IMAP with TLS from the first octet.
pub(crate) const IMAPS: Endpoint = Endpoint::new(Port::Imaps, TlsMode::Implicit, "bob");

impl Endpoint {
    const fn new(port: Port, tls: TlsMode, account: &'static str) -> Self {
        Self { port, tls, account }
    }

    /// Whether sending needs a login.
    pub(crate) fn is_submission(self) -> bool {
        matches!(self.port, Port::Submission | Port::Submissions)
    }

    /// The scheme of a URL for this protocol: with an s if TLS begins with the first octet.
    pub(crate) fn scheme(self, protocol: &str) -> String {
        match self.tls {
            TlsMode::Implicit => format!("{protocol}s"),
            TlsMode::Clear | TlsMode::Upgrade => protocol.to_owned(),
        }
    }

    /// The address of its mailbox.
    pub(crate) fn address(self) -> String {
        format!("{}@example.org", self.account)
    }
}

/// Runs a test at several ports at the same time, since most of it is waiting; returns all
/// failures.
pub(crate) fn at_every_endpoint(
    endpoints: &[Endpoint],
    work: impl Fn(Endpoint) -> Vec<String> + Sync,
) -> Vec<String> {
    let work = &work;
    thread::scope(|scope| {
        let workers: Vec<_> = endpoints
            .iter()
            .map(|endpoint| scope.spawn(move || work(*endpoint)))
            .collect();
        let failures = workers.into_iter().map(ScopedJoinHandle::join);
        failures
            .flat_map(|failures| failures.unwrap_or_else(|panic| resume_unwind(panic)))
            .collect()
    })
}

/// A running client, with its home folder, its server and its port.
pub(crate) struct ClientRun<'a> {
    pub(crate) server: &'a Server,
    pub(crate) endpoint: Endpoint,
    pub(crate) home: &'a Path,
}

/// The time limit of one run of a client.
const CLIENT_TIMEOUT: Duration = Duration::from_mins(5);

impl ClientRun<'_> {
    /// The port.
    pub(crate) fn port(&self) -> u16 {
        self.server.port(self.endpoint.port)
    }

    /// A command that does not see the files and settings of the current user.
    pub(crate) fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command
            .current_dir(self.home)
            .env("HOME", self.home)
            .env("LC_ALL", "C.UTF-8");
        command
            .env("TERM", "xterm")
            .env_remove("XDG_CONFIG_HOME")
            .env_remove("MAIL");
        command
    }

    /// Writes a file that only its owner may read, as clients require for passwords.
    pub(crate) fn write(&self, name: &str, content: &[u8]) -> PathBuf {
        let path = self.home.join(name);
        std::fs::write(&path, content).expect("a temporary folder");
        set_mode(&path, 0o600);
        path
    }

    /// Creates a folder for fetched messages, and a shell script that writes its standard input
    /// there, into numbered files.
    pub(crate) fn collector(&self) -> (PathBuf, String) {
        let folder = self.home.join("fetched");
        std::fs::create_dir_all(&folder).expect("a temporary folder");
        let folder_text = folder.display();
        let script = format!(
            "#!/bin/sh\nn=$(ls {folder_text} | wc -l)\nexec cat > {folder_text}/$(printf %06d $n)\n"
        );
        let path = self.write("collect", script.as_bytes());
        (folder, format!("/bin/sh {}", path.display()))
    }

    /// The certificate of the server, for clients that always check it.
    pub(crate) fn certificate(&self) -> PathBuf {
        let ask = "import ssl, sys\n\
            print(ssl.get_server_certificate(('127.0.0.1', int(sys.argv[1]))))";
        let port = self.server.port(Port::Pop3s).to_string();
        let pem = run_successfully(self.command("python3").args(["-c", ask, &port]), b"");
        self.write("certificate.pem", &pem.stdout)
    }
}

/// Runs a command, which has to succeed.
#[track_caller]
pub(crate) fn run_successfully(command: &mut Command, input: &[u8]) -> ProgramResult {
    run(command, input, CLIENT_TIMEOUT).assert_success()
}

/// The subjects of the messages of an account.
pub(crate) fn subjects(server: &Server, account: &str) -> Vec<String> {
    let maildrop = Maildrop::open(server.port(Port::Pop3), account);
    let messages = maildrop.and_then(|mut maildrop| maildrop.retrieve_all());
    let subject = |message: &Vec<u8>| field_value(message, "Subject: ").expect("a subject");
    messages.expect("fetches").iter().map(subject).collect()
}

/// The login of an account.
pub(crate) fn login(account: &str) -> String {
    format!("{account}@example.org:{PASSWORD}")
}

/// The names of the files in a folder.
pub(crate) fn files(folder: &Path) -> Vec<Vec<u8>> {
    let entries = std::fs::read_dir(folder).expect("a writable folder");
    let mut paths: Vec<PathBuf> = entries
        .map(|entry| entry.expect("a writable folder").path())
        .collect();
    paths.sort();
    paths
        .iter()
        .map(|path| std::fs::read(path).expect("a writable file"))
        .collect()
}

/// Converts LF to CRLF, for clients that store messages with the line ends of Unix. No message has
/// a bare CR or LF, so nothing is lost.
pub(crate) fn with_crlf(text: &[u8]) -> Vec<u8> {
    let mut all = Vec::with_capacity(text.len() + text.len() / 40);
    for line in text.split_inclusive(|octet| *octet == b'\n') {
        all.extend_from_slice(line.strip_suffix(b"\n").unwrap_or(line));
        all.extend_from_slice(if line.ends_with(b"\n") { b"\r\n" } else { b"" });
    }
    all
}

/// Converts CRLF to LF, for clients that read messages with the line ends of Unix.
pub(crate) fn with_lf(message: &[u8]) -> Vec<u8> {
    let mut all = Vec::with_capacity(message.len());
    for line in message.split_inclusive(|octet| *octet == b'\n') {
        all.extend_from_slice(line.strip_suffix(b"\r\n").unwrap_or(line));
        all.extend_from_slice(if line.ends_with(b"\r\n") { b"\n" } else { b"" });
    }
    all
}
