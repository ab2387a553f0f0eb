//! Pins what the service reports: one scene of SMTP and POP3 sessions leads to exactly the log
//! lines, metrics and trace events in `scene.txt`.
//!
//! It is a test program of its own, since other threads without a log would change the levels of
//! `tracing`.

#[expect(dead_code, reason = "the scene needs only a part of it")]
#[path = "../service/node.rs"]
mod node;

use std::fmt::Write as _;
use std::fs::{self, File};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Verb};
use cassmail_service::MaildropLock;
use cassmail_service::administration::search::TraceCriteria;
use cassmail_smtp::server::Options;
use cassmail_store::directory::AccountState;
use cassmail_store::{ErrorKind, Health, MemoryStore, Reason};
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::fmt;
use tracing_subscriber::layer::SubscriberExt as _;

use crate::node::{NODES, TestNode, address, hostname};

const LOG_IN: &str = "USER bob\r\nPASS open sesame\r\n";

const AUTH: &str = "EHLO pc.example\r\nAUTH PLAIN AGJvYgBvcGVuIHNlc2FtZQ==\r\n";

/// A message for bob, up to its text.
const MESSAGE: &str = "EHLO client.example\r\nMAIL FROM:<a@far.example>\r\n\
                       RCPT TO:<bob@here.example>\r\nDATA\r\n";

/// `scene.txt` has each log line twice: for people and as JSON. Metrics and trace must not depend
/// on the log level.
#[tokio::test]
async fn a_fixed_scene_leads_to_the_same_log_lines_metrics_and_trace_events() {
    let expected = include_str!("scene.txt");
    compare(&play(LevelFilter::INFO).await, expected);
    let is_shown =
        |line: &&str| !line.starts_with(" INFO ") && !line.starts_with("{\"level\":\"INFO\"");
    let errors: String = expected.split_inclusive('\n').filter(is_shown).collect();
    compare(&play(LevelFilter::ERROR).await, &errors);
}

fn compare(found: &str, expected: &str) {
    let path = concat!(env!("CARGO_TARGET_TMPDIR"), "/scene.txt");
    fs::write(path, found).unwrap();
    assert!(found == expected, "{path} differs from scene.txt");
}

/// All log lines, metrics and trace events of the scene.
async fn play(level: LevelFilter) -> String {
    let path = concat!(env!("CARGO_TARGET_TMPDIR"), "/scene.log");
    let log = Arc::new(File::create(path).unwrap());
    let human = fmt::layer().with_ansi(false);
    let json = fmt::layer().json().flatten_event(true);
    let subscriber = tracing_subscriber::registry()
        .with(level)
        .with(
            human
                .with_target(false)
                .without_time()
                .with_writer(Arc::clone(&log)),
        )
        .with(json.with_target(false).without_time().with_writer(log));
    let _logging = tracing::subscriber::set_default(subscriber);
    NODES.store(1, Ordering::Relaxed);
    let script = Script::new();
    let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
    let node = TestNode::over(Arc::new(store), MaildropLock::Shared).await;
    receive(&node).await;
    fail_to_receive(&node, &script).await;
    submit(&node).await;
    deliver_over_lmtp(&node).await;
    fetch(&node, &script).await;
    let mut text = fs::read_to_string(path).unwrap();
    add_trace(&mut text, &node).await;
    add_metrics(&mut text, &node);
    text
}

async fn add_trace(text: &mut String, node: &TestNode) {
    assert!(node.recorder.flush().await);
    let all = TraceCriteria {
        limit: 1000,
        ..TraceCriteria::default()
    };
    let found = node.trace_search.find(&all).await.unwrap();
    for event in found.events.iter().rev() {
        let (session, source) = (event.session.unwrap(), event.source.unwrap());
        writeln!(text, "{session} {source} {:?}", event.kind).unwrap();
    }
}

/// Adds the metrics that are not zero, without those of the process.
fn add_metrics(text: &mut String, node: &TestNode) {
    let is_counted = |line: &&str| {
        let is_of_process = line.starts_with("process_") || line.starts_with("cassmail_build");
        !line.starts_with('#') && !is_of_process && !line.ends_with(" 0") && !line.ends_with(" 0.0")
    };
    let metrics = node.metrics.encode();
    let mut counted: Vec<&str> = metrics.lines().filter(is_counted).collect();
    // Labels have no order.
    counted.sort_unstable();
    *text += &(counted.join("\n") + "\n");
}

async fn receive(node: &TestNode) {
    node.mx(
        b"EHLO client.example\r\nXYZZY\r\nMAIL FROM:<a@far.example> SIZE=1 SIZE=2\r\n\
          MAIL FROM:<a@far.example>\r\nRCPT TO:<bob@here.example>\r\n\
          RCPT TO:<bob+tag@here.example>\r\nRCPT TO:<ghost@here.example>\r\n\
          RCPT TO:<dave@here.example>\r\nRCPT TO:<x@elsewhere.example>\r\n\
          DATA\r\nMessage-ID: <m1@far.example>\r\n\r\ntext\r\n.\r\n\
          MAIL FROM:<>\r\nRCPT TO:<ghost@here.example>\r\nDATA\r\nQUIT\r\n",
    )
    .await;
    // The text is refused, which ends the transaction.
    node.mx(
        b"EHLO client.example\r\nMAIL FROM:<a@far.example>\r\nRCPT TO:<bob@here.example>\r\n\
          DATA\r\na\0b\r\n.\r\nQUIT\r\n",
    )
    .await;
    let many = (0..11).map(|number| format!("RCPT TO:<bob+{number}@here.example>\r\n"));
    let many = many.collect::<Vec<_>>().concat();
    let many = [
        "EHLO c\r\nMAIL FROM:<>\r\n",
        &many,
        "RCPT TO:<ghost@here.example>\r\n",
    ];
    node.mx(many.concat().as_bytes()).await;
    let mut options = Options::mx(hostname());
    options.limits.errors = 1;
    let mut guessing = node.smtp_dialogue(options, None);
    let guess = "RCPT TO:<ghost@here.example>\r\n".repeat(2);
    let guesses = ["EHLO c\r\nMAIL FROM:<a@far.example>\r\n", &guess].concat();
    let told = guessing.say(guesses.as_bytes()).await;
    assert!(told.contains("\r\n421 4.7.0 Too many errors"), "{told}");
}

async fn fail_to_receive(node: &TestNode, script: &Script) {
    let whole = [MESSAGE, "Subject: x\r\n\r\n.\r\n"].concat();
    for (verb, kind, input) in [
        (Verb::Begin, ErrorKind::Unavailable(Reason::Engine), MESSAGE),
        (Verb::Commit, ErrorKind::Unavailable(Reason::Full), &whole),
        (Verb::Commit, ErrorKind::Unavailable(Reason::Engine), &whole),
        (Verb::Commit, ErrorKind::Indeterminate, &whole),
    ] {
        script.fail(At::Every(verb), InjectedFault::Before(kind));
        node.mx(input.as_bytes()).await;
        script.restart();
    }
    script.set_health(Some(Health::Full));
    node.mx(b"EHLO c\r\nMAIL FROM:<a@far.example>\r\n").await;
    script.set_health(None);
}

async fn submit(node: &TestNode) {
    let wrong = "EHLO pc.example\r\nAUTH PLAIN AGJvYgB3cm9uZw==\r\nQUIT\r\n";
    node.submission(wrong.as_bytes()).await;
    let message = "MAIL FROM:<carol@here.example>\r\nMAIL FROM:<bob@here.example>\r\n\
                   RCPT TO:<carol@here.example>\r\nDATA\r\nSubject: x\r\n\r\n.\r\nQUIT\r\n";
    node.submission([AUTH, message].concat().as_bytes()).await;
    let mut open = Vec::new();
    for _ in 0..4 {
        let mut dialogue = node.submission_dialogue();
        dialogue.say(AUTH.as_bytes()).await;
        open.push(dialogue);
    }
}

/// One recipient is disabled while the message is sent.
async fn deliver_over_lmtp(node: &TestNode) {
    node.add_account("erin@here.example").await;
    let mut dialogue = node.lmtp_dialogue();
    dialogue
        .say(
            b"LHLO relay.example\r\nMAIL FROM:<a@far.example>\r\nRCPT TO:<bob@here.example>\r\n\
              RCPT TO:<erin@here.example>\r\nDATA\r\n",
        )
        .await;
    let erin = address("erin@here.example");
    let disabled = node.administration.set_state(&erin, AccountState::Disabled);
    disabled.await.unwrap();
    dialogue.say(b"text\r\n.\r\nQUIT\r\n").await;
}

async fn fetch(node: &TestNode, script: &Script) {
    node.pop3(b"USER bob\r\nPASS wrong\r\nXYZZY\r\nQUIT\r\n")
        .await;
    let fetch = [LOG_IN, "RETR 1\r\nDELE 1\r\nQUIT\r\n"].concat();
    node.pop3(fetch.as_bytes()).await;
    for (at, input) in [
        (At::Every(Verb::List), LOG_IN),
        (At::Nth(Verb::Next, 2), &fetch),
        (At::Every(Verb::Remove), &fetch),
    ] {
        script.fail(at, InjectedFault::Before(ErrorKind::Indeterminate));
        node.pop3(input.as_bytes()).await;
        script.restart();
    }
    let mut open = Vec::new();
    for _ in 0..4 {
        let mut dialogue = node.pop3_dialogue();
        dialogue.say(LOG_IN.as_bytes()).await;
        open.push(dialogue);
    }
    let engine = ErrorKind::Unavailable(Reason::Engine);
    script.fail(At::All, InjectedFault::Before(engine));
    node.pop3(b"USER carol\r\nPASS open sesame\r\nQUIT\r\n")
        .await;
    node.submission(AUTH.as_bytes()).await;
    script.restart();
}
