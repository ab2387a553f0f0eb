//! A small mail server in memory that can misbehave on request, and the tests of all subcommands
//! against it.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use rustls::ServerConfig;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufStream};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio_rustls::TlsAcceptor;

/// The mail that an `InjectedError` affects, counted from 0.
const AFFECTED_MAIL: usize = 3;

/// The error that the server makes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum InjectedError {
    None,
    /// Acknowledges the chosen mail and loses it.
    Lose,
    /// Stores the chosen mail twice.
    Duplicate,
    /// Changes a byte of the chosen mail.
    Corrupt,
    /// Stores all mails with their doubled dots.
    KeepDots,
    /// Stores the chosen mail and closes without an answer.
    KeepAndClose,
    /// Loses the chosen mail and closes without an answer.
    LoseAndClose,
    /// Stores the chosen mail and answers 451.
    KeepAndDefer,
    /// Stores the chosen mail and answers 554.
    KeepAndRefuse,
    /// Stores the chosen mail in a wrong mailbox.
    Misdeliver,
    /// Refuses the recipient `u2`.
    RefuseOne,
    /// Refuses all recipients.
    RefuseAll,
    /// Answers +OK to QUIT and removes nothing.
    KeepRemoved,
    /// Answers +OK to QUIT and keeps everything under new unique IDs.
    RenameRemoved,
    /// Removes the messages and closes without an answer to QUIT.
    RemoveAndClose,
    /// Lists the first message and refuses to send it.
    Withhold,
}

#[derive(Debug, Clone)]
struct StoredMessage {
    uid: usize,
    text: Vec<u8>,
}

#[derive(Debug)]
struct ServerState {
    injected: InjectedError,
    taken: usize,
    next_uid: usize,
    mailboxes: HashMap<String, Vec<StoredMessage>>,
}

/// The running server. It ends when this is dropped.
struct FakeServer {
    /// The addresses for SMTP, POP3, and both with TLS from the beginning.
    addresses: [SocketAddr; 4],
    state: Arc<Mutex<ServerState>>,
    end: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

enum SessionEnd {
    Closed,
    StartTls,
}

impl FakeServer {
    fn open(injected: InjectedError) -> Self {
        let state = Arc::new(Mutex::new(ServerState {
            injected,
            taken: 0,
            next_uid: 1,
            mailboxes: HashMap::new(),
        }));
        let (end, ended) = oneshot::channel();
        let (tell, addresses) = oneshot::channel();
        let shared = Arc::clone(&state);
        let thread = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build();
            runtime.unwrap().block_on(async {
                let mut addresses = Vec::new();
                for (protocol, tls) in DOORS {
                    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
                    addresses.push(listener.local_addr().unwrap());
                    tokio::spawn(accept(listener, Arc::clone(&shared), protocol, tls));
                }
                tell.send(addresses.try_into().unwrap()).unwrap();
                // A message and a dropped sender both mean the end.
                ended.await.ok();
            });
        });
        let addresses = addresses.blocking_recv().unwrap();
        Self {
            addresses,
            state,
            end: Some(end),
            thread: Some(thread),
        }
    }

    fn address(&self, protocol: Protocol, tls: TlsMode) -> SocketAddr {
        let door = DOORS
            .iter()
            .position(|door| *door == (protocol, tls))
            .unwrap();
        self.addresses[door]
    }

    fn kept(&self, name: &str) -> usize {
        self.state
            .lock()
            .unwrap()
            .mailboxes
            .get(name)
            .map_or(0, Vec::len)
    }
}

impl Drop for FakeServer {
    fn drop(&mut self) {
        drop(self.end.take());
        if let Some(thread) = self.thread.take() {
            thread.join().unwrap();
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Protocol {
    Smtp,
    Pop3,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TlsMode {
    OnDemand,
    FromTheBeginning,
}

const DOORS: [(Protocol, TlsMode); 4] = [
    (Protocol::Smtp, TlsMode::OnDemand),
    (Protocol::Pop3, TlsMode::OnDemand),
    (Protocol::Smtp, TlsMode::FromTheBeginning),
    (Protocol::Pop3, TlsMode::FromTheBeginning),
];

async fn accept(
    listener: TcpListener,
    state: Arc<Mutex<ServerState>>,
    protocol: Protocol,
    tls: TlsMode,
) {
    let acceptor = acceptor();
    loop {
        let (stream, _) = listener.accept().await.unwrap();
        let (state, acceptor) = (Arc::clone(&state), acceptor.clone());
        // A client that disconnects ends only its own session.
        tokio::spawn(async move { serve(stream, &state, protocol, tls, &acceptor).await.ok() });
    }
}

fn acceptor() -> TlsAcceptor {
    let made = rcgen::generate_simple_self_signed(vec!["server.example".to_owned()]).unwrap();
    let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(made.signing_key.serialize_der()));
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key)
        .unwrap();
    TlsAcceptor::from(Arc::new(config))
}

async fn serve(
    mut stream: TcpStream,
    state: &Mutex<ServerState>,
    protocol: Protocol,
    tls: TlsMode,
    acceptor: &TlsAcceptor,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let greeting = if protocol == Protocol::Smtp {
        "220 hello"
    } else {
        "+OK hello"
    };
    if tls == TlsMode::FromTheBeginning {
        let mut stream = BufStream::new(acceptor.accept(stream).await?);
        say(&mut stream, greeting).await?;
        talk(&mut stream, state, protocol).await?;
        return Ok(());
    }
    let mut plain = BufStream::new(&mut stream);
    say(&mut plain, greeting).await?;
    if let SessionEnd::StartTls = talk(&mut plain, state, protocol).await? {
        let mut stream = BufStream::new(acceptor.accept(stream).await?);
        talk(&mut stream, state, protocol).await?;
    }
    Ok(())
}

async fn talk<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut BufStream<S>,
    state: &Mutex<ServerState>,
    protocol: Protocol,
) -> io::Result<SessionEnd> {
    match protocol {
        Protocol::Smtp => smtp(stream, state).await,
        Protocol::Pop3 => pop3(stream, state).await,
    }
}

async fn say<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut BufStream<S>,
    line: &str,
) -> io::Result<()> {
    stream.write_all(format!("{line}\r\n").as_bytes()).await?;
    stream.flush().await
}

async fn hear<S: AsyncRead + AsyncWrite + Unpin>(stream: &mut BufStream<S>) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    if stream.read_until(b'\n', &mut line).await? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(line)
}

async fn smtp<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut BufStream<S>,
    state: &Mutex<ServerState>,
) -> io::Result<SessionEnd> {
    let mut recipients: Vec<String> = Vec::new();
    loop {
        let line = hear(stream).await?;
        let line = String::from_utf8(line).unwrap().trim_end().to_owned();
        let path = line.split(['<', '>']).nth(1).unwrap_or_default().to_owned();
        let injected = state.lock().unwrap().injected;
        let verb = line.split(' ').next().unwrap_or_default().to_owned();
        match verb.as_str() {
            "EHLO" => {
                let extensions = ["x", "SIZE 1000", "PIPELINING", "CHUNKING", "STARTTLS"];
                for extension in extensions {
                    say(stream, &format!("250-{extension}")).await?;
                }
                say(stream, "250 AUTH PLAIN LOGIN").await?;
            }
            "AUTH" if line == "AUTH PLAIN AG1lAHB3" => say(stream, "235 in").await?,
            "AUTH" => say(stream, "535 no").await?,
            "STARTTLS" => {
                say(stream, "220 go").await?;
                return Ok(SessionEnd::StartTls);
            }
            "RCPT" if injected == InjectedError::RefuseAll => say(stream, "550 unknown").await?,
            "RCPT" if injected == InjectedError::RefuseOne && path == "u2@x" => {
                say(stream, "550 unknown").await?;
            }
            "RCPT" => {
                recipients.push(path);
                say(stream, "250 ok").await?;
            }
            "DATA" if recipients.is_empty() => say(stream, "503 no recipients").await?,
            "DATA" => {
                say(stream, "354 go").await?;
                let text = dotted(stream, injected).await?;
                let verdict = take(state, &std::mem::take(&mut recipients), text);
                match verdict {
                    Some(reply) => say(stream, reply).await?,
                    None => return Ok(SessionEnd::Closed),
                }
            }
            "BDAT" => {
                let octets = line.split(' ').nth(1).unwrap().parse().unwrap();
                let mut text = vec![0; octets];
                stream.read_exact(&mut text).await?;
                let to = std::mem::take(&mut recipients);
                match if to.is_empty() {
                    Some("503 no")
                } else {
                    take(state, &to, text)
                } {
                    Some(reply) => say(stream, reply).await?,
                    None => return Ok(SessionEnd::Closed),
                }
            }
            "MAIL" | "RSET" => {
                recipients.clear();
                say(stream, "250 ok").await?;
            }
            "QUIT" => {
                say(stream, "221 bye").await?;
                return Ok(SessionEnd::Closed);
            }
            _ => say(stream, "500 what").await?,
        }
    }
}

async fn dotted<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut BufStream<S>,
    injected: InjectedError,
) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    loop {
        let line = hear(stream).await?;
        if line == b".\r\n" {
            return Ok(text);
        }
        let kept = match line.strip_prefix(b".") {
            Some(rest) if injected != InjectedError::KeepDots => rest,
            _ => &line,
        };
        text.extend_from_slice(kept);
    }
}

/// Stores a mail; returns the reply, or none if the connection ends.
fn take(state: &Mutex<ServerState>, to: &[String], text: Vec<u8>) -> Option<&'static str> {
    let mut state = state.lock().unwrap();
    let is_chosen = state.taken == AFFECTED_MAIL;
    state.taken += 1;
    let injected = if is_chosen {
        state.injected
    } else {
        InjectedError::None
    };
    let mut traced = b"Received: from bench\r\n\tby test\r\n".to_vec();
    traced.extend(text);
    for name in to {
        match injected {
            InjectedError::Lose | InjectedError::LoseAndClose => {}
            InjectedError::Duplicate => {
                state.keep(name, traced.clone());
                state.keep(name, traced.clone());
            }
            InjectedError::Corrupt => {
                let mut text = traced.clone();
                let last = text.len() - 5;
                text[last] ^= 1;
                state.keep(name, text);
            }
            InjectedError::Misdeliver => state.keep("u2@x", traced.clone()),
            _ => state.keep(name, traced.clone()),
        }
    }
    match injected {
        InjectedError::KeepAndClose | InjectedError::LoseAndClose => None,
        InjectedError::KeepAndDefer => Some("451 who knows"),
        InjectedError::KeepAndRefuse => Some("554 never"),
        _ => Some("250 kept"),
    }
}

impl ServerState {
    fn keep(&mut self, name: &str, text: Vec<u8>) {
        let uid = self.next_uid;
        self.next_uid += 1;
        self.mailboxes
            .entry(name.to_owned())
            .or_default()
            .push(StoredMessage { uid, text });
    }
}

async fn pop3<S: AsyncRead + AsyncWrite + Unpin>(
    stream: &mut BufStream<S>,
    state: &Mutex<ServerState>,
) -> io::Result<SessionEnd> {
    let mut name = String::new();
    let mut maildrop: Vec<StoredMessage> = Vec::new();
    let mut marked: Vec<usize> = Vec::new();
    let injected = state.lock().unwrap().injected;
    loop {
        let line = hear(stream).await?;
        let line = String::from_utf8(line).unwrap().trim_end().to_owned();
        let (verb, argument) = line.split_once(' ').unwrap_or((&line, ""));
        let index = argument.parse::<usize>().unwrap_or(0).wrapping_sub(1);
        match verb {
            "STLS" => {
                say(stream, "+OK go").await?;
                return Ok(SessionEnd::StartTls);
            }
            "USER" => {
                argument.clone_into(&mut name);
                say(stream, "+OK").await?;
            }
            "PASS" if argument == format!("pw-{name}") => {
                let kept = state.lock().unwrap().mailboxes.get(&name).cloned();
                maildrop = kept.unwrap_or_default();
                say(stream, "+OK").await?;
            }
            "PASS" => say(stream, "-ERR [AUTH] no").await?,
            "STAT" => {
                let octets: usize = maildrop.iter().map(|kept| kept.text.len()).sum();
                say(stream, &format!("+OK {} {octets}", maildrop.len())).await?;
            }
            "LIST" | "UIDL" => {
                say(stream, "+OK").await?;
                for (number, kept) in (1..).zip(&maildrop) {
                    let figure = if verb == "LIST" {
                        kept.text.len()
                    } else {
                        kept.uid
                    };
                    say(stream, &format!("{number} {figure}")).await?;
                }
                say(stream, ".").await?;
            }
            "RETR" if injected == InjectedError::Withhold && index == 0 => {
                say(stream, "-ERR cannot").await?;
            }
            "RETR" => {
                say(stream, "+OK").await?;
                let text = String::from_utf8(maildrop[index].text.clone()).unwrap();
                for line in text.split_inclusive("\r\n") {
                    let dot = if line.starts_with('.') { "." } else { "" };
                    stream.write_all(format!("{dot}{line}").as_bytes()).await?;
                }
                say(stream, ".").await?;
            }
            "DELE" => {
                marked.push(maildrop[index].uid);
                say(stream, "+OK").await?;
            }
            "QUIT" => {
                state.lock().unwrap().remove(&name, &marked);
                if injected != InjectedError::RemoveAndClose {
                    say(stream, "+OK").await?;
                }
                return Ok(SessionEnd::Closed);
            }
            _ => say(stream, "-ERR what").await?,
        }
    }
}

impl ServerState {
    fn remove(&mut self, name: &str, marked: &[usize]) {
        let injected = self.injected;
        let Some(mailbox) = self.mailboxes.get_mut(name) else {
            return;
        };
        match injected {
            InjectedError::KeepRemoved => {}
            InjectedError::RenameRemoved => mailbox.iter_mut().for_each(|kept| kept.uid += 1000),
            _ => mailbox.retain(|kept| !marked.contains(&kept.uid)),
        }
    }
}

mod tests {
    use std::path::PathBuf;

    use clap::Parser;
    use tempfile::TempDir;

    use super::{FakeServer, InjectedError, Protocol, TlsMode};
    use crate::cli::Cli;
    use crate::report::{LoadReport, Report, VerifyReport};
    use crate::{CommandReport, perform};

    /// A server, a ledger, and helpers that run the subcommands with the arguments that all tests
    /// need.
    struct TestRun {
        post: FakeServer,
        folder: TempDir,
    }

    impl TestRun {
        fn with(injected: InjectedError) -> Self {
            Self {
                post: FakeServer::open(injected),
                folder: tempfile::tempdir().unwrap(),
            }
        }

        fn ledger(&self) -> PathBuf {
            self.folder.path().join("ledger")
        }

        fn perform(&self, command: &str, options: &str) -> anyhow::Result<CommandReport> {
            let protocol = if command == "smtp" {
                Protocol::Smtp
            } else {
                Protocol::Pop3
            };
            let is_implicit = options.contains("--tls implicit");
            let tls = if is_implicit {
                TlsMode::FromTheBeginning
            } else {
                TlsMode::OnDemand
            };
            let target = self.post.address(protocol, tls);
            let line = format!("cassmail-bench {command} --target {target} {options}");
            let cli = Cli::try_parse_from(line.split_ascii_whitespace())?;
            Ok(perform(cli.command)?.0)
        }

        fn load(&self, command: &str, options: &str) -> (Box<LoadReport>, bool) {
            let outcome = self.perform(command, options).unwrap();
            match outcome.report {
                Report::Load(report) => (report, outcome.good),
                Report::Verify(_) => unreachable!("a load has another report"),
            }
        }

        fn send(&self, count: u64, options: &str) -> Box<LoadReport> {
            let ledger = self.ledger();
            let ledger = ledger.display();
            let common = format!("--to u{{n}}@x --users 3 --count {count} --ledger {ledger}");
            self.load("smtp", &format!("{common} {options}")).0
        }

        fn drain(&self, options: &str) -> Box<LoadReport> {
            let ledger = self.ledger();
            let ledger = ledger.display();
            let common = "--login u{n}@x --users 3 --password pw-{login} --mode drain";
            self.load("pop3", &format!("{common} --ledger {ledger} {options}"))
                .0
        }

        fn verify(&self) -> Box<VerifyReport> {
            let ledger = self.ledger();
            let ledger = ledger.display();
            let options = format!("--password pw-{{login}} --ledger {ledger} --pipeline");
            let outcome = self.perform("verify", &options).unwrap();
            match outcome.report {
                Report::Verify(report) => {
                    assert_eq!(report.good, outcome.good);
                    report
                }
                Report::Load(_) => unreachable!("verify has another report"),
            }
        }
    }

    #[test]
    fn every_way_to_send_is_counted_entered_and_found() {
        for options in [
            "",
            "--pipeline",
            "--bdat",
            "--bdat --pipeline",
            "--per-connection 3",
            "--per-connection 1 --pipeline",
            "--connections 4 --threads 2 --pipeline",
            "--recipients 2 --pick zipf",
            "--recipients spec --size spec --pipeline",
            "--rate 500 --connections 3 --pipeline",
            "--tls starttls --pipeline",
            "--tls implicit --bdat",
            "--auth me:pw --content random",
            "--retry 2",
        ] {
            let run = TestRun::with(InjectedError::None);
            let report = run.send(20, options);
            assert_eq!((report.succeeded, report.failed), (20, 0), "{options}");
            assert_eq!(report.counts["mails"], 20, "{options}");
            assert_eq!(report.latency_ms["mail"].count, 20, "{options}");
            let verdict = run.verify();
            assert!(verdict.good, "{options}: {:?}", verdict.findings);
            let findings = &verdict.findings;
            assert_eq!(findings.acknowledged, report.counts["copies"], "{options}");
            assert_eq!(findings.sound, findings.acknowledged, "{options}");
            assert_eq!((findings.foreign, findings.phantom), (0, 0), "{options}");
        }
    }

    #[test]
    fn a_mailbox_can_be_emptied_without_fetching() {
        for options in ["", "--pipeline"] {
            let run = TestRun::with(InjectedError::None);
            run.send(12, "--pipeline");
            let common = "--login u{n}@x --users 3 --password pw-{login} --mode remove";
            let (report, _) = run.load("pop3", &format!("{common} {options}"));
            let removed = report.counts["removed"];
            assert_eq!((report.succeeded, removed), (3, 12), "{options}");
            assert_eq!(run.post.kept("u1@x"), 0);
        }
    }

    #[test]
    fn a_drained_mailbox_is_empty_and_verifies() {
        for options in [
            "",
            "--pipeline",
            "--tls stls",
            "--tls implicit --connections 3",
        ] {
            let run = TestRun::with(InjectedError::None);
            run.send(12, "--pipeline");
            let report = run.drain(options);
            assert_eq!(
                (report.succeeded, report.counts["removed"]),
                (3, 12),
                "{options}"
            );
            assert_eq!(run.post.kept("u1@x"), 0);
            let verdict = run.verify();
            assert!(verdict.good, "{options}: {:?}", verdict.findings);
            assert_eq!((verdict.findings.removed, verdict.findings.sound), (12, 12));
        }
    }

    #[test]
    fn every_mode_of_pop3_counts_what_it_saw() {
        let run = TestRun::with(InjectedError::None);
        run.send(9, "--size 3KiB");
        for mode in [
            "poll",
            "stat",
            "retrieve",
            "poll --pipeline",
            "retrieve --pipeline",
        ] {
            let options =
                format!("--login u{{n}}@x --users 3 --password pw-{{login}} --mode {mode}");
            let (report, good) = run.load("pop3", &options);
            assert!(good, "{mode}");
            assert_eq!(report.counts["listed"], 9, "{mode}");
            let retrieved = report.counts.get("messages").copied().unwrap_or(0);
            assert_eq!(retrieved, if mode.starts_with("retrieve") { 9 } else { 0 });
            assert_eq!(report.latency_ms["session"].count, 3, "{mode}");
        }
    }

    #[test]
    fn a_mailbox_is_measured_as_often_as_requested() {
        let run = TestRun::with(InjectedError::None);
        run.send(6, "");
        let options = "--login u1@x --password pw-{login} --repeat 4";
        let (report, good) = run.load("mailbox", options);
        assert!(good);
        assert_eq!(report.counts["listed"], 8);
        assert!(
            ["login to STAT", "LIST", "UIDL"]
                .iter()
                .all(|w| report.latency_ms[*w].count == 4)
        );
    }

    #[test]
    fn a_missing_message_is_reported_as_lost() {
        let run = TestRun::with(InjectedError::Lose);
        run.send(6, "--pipeline");
        let verdict = run.verify();
        assert!(!verdict.good);
        assert_eq!((verdict.findings.lost, verdict.findings.sound), (1, 5));
        assert_eq!(verdict.findings.examples["lost"].len(), 1);
    }

    #[test]
    fn a_second_copy_is_reported_as_duplicated() {
        let run = TestRun::with(InjectedError::Duplicate);
        run.send(6, "");
        let findings = run.verify().findings;
        assert_eq!((findings.duplicated, findings.lost), (1, 0));
    }

    #[test]
    fn a_changed_message_is_reported_as_corrupt() {
        let run = TestRun::with(InjectedError::Corrupt);
        run.send(6, "");
        let verdict = run.verify();
        assert!(!verdict.good);
        assert_eq!((verdict.findings.corrupt, verdict.findings.lost), (1, 0));
        let report = run.drain("");
        assert_eq!((report.counts["corrupt"], report.failed), (1, 1));
    }

    #[test]
    fn a_server_that_stores_doubled_dots_is_detected() {
        let run = TestRun::with(InjectedError::KeepDots);
        run.send(6, "");
        assert_eq!(run.verify().findings.corrupt, 6);
    }

    #[test]
    fn a_mail_without_an_answer_is_uncertain_whether_it_is_there_or_not() {
        let run = TestRun::with(InjectedError::KeepAndClose);
        let report = run.send(6, "--pipeline");
        assert_eq!(
            (report.succeeded, report.failed, report.counts["uncertain"]),
            (5, 1, 1)
        );
        let verdict = run.verify();
        assert!(verdict.good, "{:?}", verdict.findings);
        assert_eq!(verdict.findings.uncertain_present, 1);

        let run = TestRun::with(InjectedError::LoseAndClose);
        run.send(6, "--bdat --pipeline");
        let verdict = run.verify();
        assert!(verdict.good, "{:?}", verdict.findings);
        assert_eq!(verdict.findings.uncertain_absent, 1);
    }

    #[test]
    fn the_second_copy_of_a_repeated_mail_is_explained() {
        for injected in [InjectedError::KeepAndClose, InjectedError::KeepAndDefer] {
            let run = TestRun::with(injected);
            let report = run.send(6, "--retry 1");
            assert_eq!(
                (report.succeeded, report.failed, report.counts["retries"]),
                (6, 0, 1)
            );
            let verdict = run.verify();
            assert!(verdict.good, "{:?}", verdict.findings);
            assert_eq!(
                (verdict.findings.acknowledged, verdict.findings.duplicated),
                (6, 0)
            );
        }
    }

    #[test]
    fn a_refused_mail_that_was_delivered_is_detected() {
        let run = TestRun::with(InjectedError::KeepAndRefuse);
        let report = run.send(6, "--pipeline");
        assert_eq!(report.errors["body: 554"].count, 1);
        let verdict = run.verify();
        assert!(!verdict.good);
        assert_eq!(verdict.findings.refused_present, 1);
    }

    #[test]
    fn a_message_in_the_wrong_mailbox_is_lost_here_and_misdelivered_there() {
        let run = TestRun::with(InjectedError::Misdeliver);
        run.send(6, "");
        let findings = run.verify().findings;
        assert_eq!((findings.lost, findings.misdelivered), (1, 1));
    }

    #[test]
    fn a_refused_recipient_does_not_end_the_transaction() {
        for options in ["", "--pipeline", "--bdat", "--bdat --pipeline"] {
            let run = TestRun::with(InjectedError::RefuseOne);
            let report = run.send(6, &format!("--recipients 3 {options}"));
            assert_eq!(
                (report.succeeded, report.counts["copies"]),
                (6, 12),
                "{options}"
            );
            assert_eq!(report.counts["recipients refused"], 6, "{options}");
            let verdict = run.verify();
            assert!(verdict.good, "{options}: {:?}", verdict.findings);
            assert_eq!(verdict.findings.mailboxes, 2, "{options}");
        }
    }

    #[test]
    fn a_mail_without_accepted_recipients_fails_and_the_next_one_is_sent() {
        for options in ["", "--pipeline", "--bdat", "--bdat --pipeline"] {
            let run = TestRun::with(InjectedError::RefuseAll);
            let report = run.send(4, options);
            assert_eq!((report.succeeded, report.failed), (0, 4), "{options}");
            assert_eq!(report.errors["RCPT: 550"].count, 4, "{options}");
            assert_eq!(report.counts["connections"], 1, "{options}");
        }
    }

    #[test]
    fn a_removed_message_that_returns_is_reported_as_resurrected() {
        let run = TestRun::with(InjectedError::KeepRemoved);
        run.send(6, "");
        run.drain("");
        let verdict = run.verify();
        assert!(!verdict.good);
        assert_eq!(
            (verdict.findings.resurrected, verdict.findings.duplicated),
            (6, 0)
        );
    }

    #[test]
    fn a_removed_message_that_returns_with_another_id_is_reported_as_duplicated() {
        let run = TestRun::with(InjectedError::RenameRemoved);
        run.send(6, "");
        run.drain("--pipeline");
        let verdict = run.verify();
        assert!(!verdict.good);
        assert_eq!(
            (verdict.findings.resurrected, verdict.findings.duplicated),
            (0, 6)
        );
    }

    #[test]
    fn after_a_quit_without_an_answer_the_removal_is_uncertain() {
        let run = TestRun::with(InjectedError::RemoveAndClose);
        run.send(6, "");
        let report = run.drain("--allow-errors");
        assert_eq!((report.failed, report.counts["maybe removed"]), (3, 6));
        // The verification needs a server that answers its QUIT.
        run.post.state.lock().unwrap().injected = InjectedError::None;
        let verdict = run.verify();
        assert!(verdict.good, "{:?}", verdict.findings);
        assert_eq!((verdict.findings.sound, verdict.findings.removed), (6, 0));
    }

    #[test]
    fn a_listed_message_that_cannot_be_fetched_is_unreadable_and_lost() {
        let run = TestRun::with(InjectedError::Withhold);
        run.send(6, "");
        let findings = run.verify().findings;
        assert_eq!((findings.unreadable, findings.lost), (3, 3));
    }

    #[test]
    fn messages_that_the_ledger_does_not_know_are_phantoms_or_foreign() {
        let run = TestRun::with(InjectedError::None);
        run.send(6, "");
        let text = std::fs::read_to_string(run.ledger()).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        std::fs::write(run.ledger(), lines[..lines.len() - 1].join("\n")).unwrap();
        let mut state = run.post.state.lock().unwrap();
        state.keep("u1@x", b"Subject: advertisement\r\n\r\nbuy\r\n".to_vec());
        drop(state);
        let verdict = run.verify();
        assert!(verdict.good, "{:?}", verdict.findings);
        assert_eq!((verdict.findings.phantom, verdict.findings.foreign), (1, 1));
    }

    #[test]
    fn a_wrong_password_is_an_error_and_not_an_empty_mailbox() {
        let run = TestRun::with(InjectedError::None);
        run.send(3, "");
        let ledger = run.ledger();
        let options = format!("--password wrong --ledger {}", ledger.display());
        let error = run.perform("verify", &options).unwrap_err();
        assert!(format!("{error:#}").contains("PASS"), "{error:#}");
    }

    #[test]
    fn without_a_server_every_operation_fails() {
        let run = TestRun::with(InjectedError::None);
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let target = free.local_addr().unwrap();
        drop(free);
        let line = format!("cassmail-bench smtp --target {target} --to a@x --count 2");
        let cli = Cli::try_parse_from(line.split_ascii_whitespace()).unwrap();
        let outcome = perform(cli.command).unwrap().0;
        assert!(!outcome.good);
        assert!(outcome.report.table().contains("connect: no connection"));
        drop(run);
    }

    #[test]
    fn a_report_says_the_same_as_table_and_as_json() {
        let run = TestRun::with(InjectedError::None);
        let (report, _) = run.load(
            "smtp",
            &format!(
                "--to a@x --count 5 --pid {} --idle-wait 0",
                std::process::id()
            ),
        );
        assert!(report.server.is_some());
        let json = serde_json::to_value(&report).unwrap();
        assert_eq!(json["counts"]["mails"], 5);
        let table = Report::Load(report).table();
        assert!(
            table.contains("mails") && table.contains("CPU of the server"),
            "{table}"
        );
        let verdict = {
            run.send(3, "");
            serde_json::to_value(run.verify()).unwrap()
        };
        assert_eq!(
            (&verdict["good"], &verdict["lost"]),
            (&true.into(), &0.into())
        );
    }
}
