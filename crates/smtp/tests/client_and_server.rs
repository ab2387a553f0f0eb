//! Connects a client session with a server session in memory, and splits the bytes anywhere: the
//! server has exactly the messages that the client counts as sent.

use std::collections::{BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{
    Address, MessageId, Moment, Needs, RecipientResult, ReversePath, Secret, SenderOptions, Stored,
};
use cassmail_smtp::client::{self, Permission, TlsUse, Transaction};
use cassmail_smtp::server::{self, CommitRefusal, Recipient, RecipientRefusal, StartTlsOffer};
use cassmail_transcript::{Accounts, tls_parameters};
use cassmail_wire::sasl::{Credentials, ScramOffer};
use cassmail_wire::{Peer, ProtocolSession, SessionId, Source, Step};
use proptest::prelude::*;

const ACCOUNTS: Accounts = Accounts {
    names: &["bob"],
    password: "secret",
};

/// A message for some of [`RECIPIENTS`].
#[derive(Debug, Clone)]
struct Message {
    recipients: BTreeSet<usize>,
    text: Vec<u8>,
}

const RECIPIENTS: [&str; 5] = [
    "a@here.example",
    "b@here.example",
    "c@here.example",
    "unknown@here.example",
    "b\u{fc}@here.example",
];

/// Answers the questions of a session.
trait Answers<S: ProtocolSession> {
    fn answer(&mut self, question: S::Question) -> S::Answer;

    fn body(&mut self, _piece: &[u8]) {}
}

/// The settings of both sides.
#[derive(Debug, Clone, Copy)]
struct Setup {
    tls: TlsUse,
    starttls: StartTlsOffer,
    login: bool,
    scram: ScramOffer,
    /// RCPTMAX of the server.
    recipients: usize,
}

/// The recipients that a message reached, and its text.
type Delivered = (BTreeSet<String>, Vec<u8>);

/// The queue of the sending side.
struct Sender {
    messages: VecDeque<Message>,
    /// The recipients of the current message without a result, and the text that is not sent yet.
    open: BTreeSet<usize>,
    text: VecDeque<u8>,
    sent: Vec<Delivered>,
    refused: usize,
}

impl Sender {
    fn new(messages: &[Message]) -> Self {
        Self {
            messages: messages.iter().cloned().collect(),
            open: BTreeSet::new(),
            text: VecDeque::new(),
            sent: Vec::new(),
            refused: 0,
        }
    }

    fn next(&mut self) -> Option<Transaction> {
        if self.open.is_empty() {
            self.open = self.messages.front()?.recipients.clone();
        }
        let message = self.messages.front()?;
        self.text = message.text.iter().copied().collect();
        Some(Transaction {
            sender: ReversePath::Mailbox(address("bob@here.example")),
            recipients: self
                .open
                .iter()
                .map(|&one| address(RECIPIENTS[one]))
                .collect(),
            size: message.text.len() as u64,
            needs: Needs::default(),
            options: SenderOptions::default(),
        })
    }

    fn record(&mut self, results: Vec<client::Outcome>) {
        assert!(!results.is_empty(), "each transaction settles something");
        let mut reached = BTreeSet::new();
        for client::Outcome { to, result, .. } in results {
            let recipient = to.to_string();
            let number = RECIPIENTS.iter().position(|one| *one == recipient).unwrap();
            assert!(self.open.remove(&number), "{recipient} has one result");
            match result {
                RecipientResult::Sent(_) => assert!(reached.insert(recipient)),
                RecipientResult::Rejected(_) | RecipientResult::Deferred(_) => self.refused += 1,
                RecipientResult::Unanswered(_) => panic!("the server always replies"),
            }
        }
        let text = self.messages.front().unwrap().text.clone();
        if !reached.is_empty() {
            self.sent.push((reached, text));
        }
        if self.open.is_empty() {
            self.messages.pop_front();
        }
    }
}

impl Answers<client::Session> for Sender {
    fn answer(&mut self, question: client::Question) -> client::Answer {
        match question {
            client::Question::Next(_) => client::Answer::Next(self.next()),
            client::Question::Body if self.text.is_empty() => client::Answer::Body(Ok(None)),
            client::Question::Body => {
                let piece = self
                    .text
                    .drain(..self.text.len().min(5))
                    .collect::<Vec<u8>>();
                client::Answer::Body(Ok(Some(Bytes::from(piece))))
            }
            client::Question::EndOfData => client::Answer::EndOfData(Permission::Granted),
            client::Question::Record(results) => {
                self.record(results);
                client::Answer::Recorded
            }
        }
    }
}

/// The store of the receiving side.
#[derive(Default)]
struct Receiver {
    recipients: BTreeSet<String>,
    text: Vec<u8>,
    stored: Vec<Delivered>,
}

/// The first octet of a text that the server refuses to store.
const UNSTORABLE: u8 = b'#';

impl Answers<server::Session> for Receiver {
    fn answer(&mut self, question: server::Question) -> server::Answer {
        match question {
            server::Question::StartScram(_) => server::Answer::StartScram(Ok(Accounts::start())),
            server::Question::LogIn(attempt) => {
                let login = ACCOUNTS.check(&attempt).map(|(name, success)| {
                    let address = address(&format!("{name}@here.example"));
                    (server::Login { address }, success)
                });
                server::Answer::LogIn(login.ok_or(server::LoginRefusal::Wrong))
            }
            server::Question::Sender(_) => {
                self.recipients.clear();
                self.text.clear();
                server::Answer::Sender(Ok(()))
            }
            server::Question::Recipient(Recipient::Mailbox(address), _) => {
                let address = address.to_string();
                server::Answer::Recipient(if address.starts_with("unknown") {
                    Err(RecipientRefusal::Unknown)
                } else {
                    self.recipients.insert(address);
                    Ok(())
                })
            }
            server::Question::Begin(_) => server::Answer::Begin(Ok(())),
            server::Question::Commit => server::Answer::Commit(self.commit()),
            server::Question::Forget => server::Answer::Forgotten,
            question => panic!("{question:?}"),
        }
    }

    fn body(&mut self, piece: &[u8]) {
        self.text.extend_from_slice(piece);
    }
}

impl Receiver {
    fn commit(&mut self) -> Result<Stored, CommitRefusal> {
        let recipients = std::mem::take(&mut self.recipients);
        let text = std::mem::take(&mut self.text);
        if text.first() == Some(&UNSTORABLE) {
            return Err(CommitRefusal::Full);
        }
        self.stored.push((recipients, text));
        Ok(Stored::asserted_durable(MessageId::from_key([7; 16])))
    }
}

fn address(text: &str) -> Address {
    text.parse().unwrap()
}

#[derive(Debug, PartialEq, Eq)]
enum Waits {
    ForPeer,
    ForTls,
    Closed,
}

/// Runs a session until it waits. No time passes.
fn settle<S: ProtocolSession>(
    session: &mut S,
    output: &mut VecDeque<u8>,
    world: &mut impl Answers<S>,
) -> Waits {
    let mut written = Vec::new();
    let waits = loop {
        match session.next(&mut written) {
            Step::Flush | Step::Note(_) => {}
            Step::Ask(question) => session.answer(world.answer(question)),
            Step::Body(piece) => world.body(&piece),
            // No question is open, so only the handshake has no deadline.
            Step::StartTls | Step::Idle { until: None } => break Waits::ForTls,
            Step::Idle { until } if until == Some(Moment::default()) => {
                session.tick(Moment::default());
            }
            Step::Idle { .. } => break Waits::ForPeer,
            Step::Close(_) => break Waits::Closed,
        }
    };
    output.extend(written);
    waits
}

fn client_session(setup: Setup) -> client::Session {
    let credentials = Credentials {
        user: "bob".to_owned(),
        password: Secret::new("secret".to_owned()),
    };
    let login = client::Login::Password {
        credentials,
        nonce: "client".to_owned(),
    };
    client::Session::new(client::Options {
        hostname: "client.example".parse().unwrap(),
        tls: setup.tls,
        login: setup.login.then_some(login),
        limits: client::Limits::default(),
    })
}

fn server_session(setup: Setup) -> server::Session {
    let mut options = server::Options::mx("here.example".parse().unwrap());
    options.starttls = setup.starttls;
    options.auth = server::AuthOffer::Always;
    options.sasl.scram = setup.scram;
    options.limits.recipients = setup.recipients;
    options.limits.errors = u32::MAX;
    let address = SocketAddr::from(([192, 0, 2, 1], 25));
    let peer = Peer {
        session: SessionId(1),
        address,
        source: Source::of(address.ip()),
        local: address,
        tls: (setup.tls == TlsUse::Immediate).then(tls_parameters),
        accepted_at: Moment::default(),
    };
    server::Session::new(Arc::new(options), &peer)
}

/// Sends the messages. `cuts` are the sizes of the pieces in which the bytes arrive, again and
/// again.
fn run(messages: &[Message], setup: Setup, cuts: &[usize]) -> (Sender, Receiver) {
    let mut sender = Sender::new(messages);
    let mut receiver = Receiver::default();
    let mut client = client_session(setup);
    let mut server = server_session(setup);
    let (mut to_server, mut to_client) = (VecDeque::new(), VecDeque::new());
    let mut cuts = cuts.iter().copied().cycle();
    loop {
        let client_waits = settle(&mut client, &mut to_server, &mut sender);
        let server_waits = settle(&mut server, &mut to_client, &mut receiver);
        let cut = cuts.next().unwrap_or(1);
        let piece =
            |bytes: &mut VecDeque<u8>| -> Vec<u8> { bytes.drain(..bytes.len().min(cut)).collect() };
        match (client_waits, server_waits) {
            (Waits::Closed, Waits::Closed) => return (sender, receiver),
            (Waits::ForTls, _) if setup.tls == TlsUse::Immediate => {
                client.tls_started(tls_parameters());
            }
            _ if !to_server.is_empty() => server.receive(&piece(&mut to_server)),
            _ if !to_client.is_empty() => client.receive(&piece(&mut to_client)),
            (Waits::ForTls, Waits::ForTls) => {
                client.tls_started(tls_parameters());
                server.tls_started(tls_parameters());
            }
            waits => panic!("both sides wait: {waits:?}"),
        }
    }
}

fn check(messages: &[Message], setup: Setup, cuts: &[usize]) {
    let (sender, receiver) = run(messages, setup, cuts);
    assert_eq!(sender.sent, receiver.stored);
    let asked: usize = messages
        .iter()
        .map(|message| message.recipients.len())
        .sum();
    let sent: usize = sender.sent.iter().map(|(reached, _)| reached.len()).sum();
    assert_eq!(sent + sender.refused, asked, "each recipient has a result");
}

fn message() -> impl Strategy<Value = Message> {
    let line = prop::collection::vec(prop::sample::select(&b".a#"[..]), 0..4);
    let lines = prop::collection::vec(line, 0..4);
    let recipients = prop::collection::btree_set(0..RECIPIENTS.len(), 1..=RECIPIENTS.len());
    (recipients, lines).prop_map(|(recipients, lines)| Message {
        recipients,
        text: lines
            .iter()
            .flat_map(|line| [line, &b"\r\n"[..]].concat())
            .collect(),
    })
}

fn setup() -> impl Strategy<Value = Setup> {
    let tls = prop::sample::select(vec![
        (TlsUse::Never, StartTlsOffer::Offered),
        (TlsUse::IfOffered, StartTlsOffer::NotOffered),
        (TlsUse::IfOffered, StartTlsOffer::Offered),
        (TlsUse::Required, StartTlsOffer::Offered),
        (TlsUse::Immediate, StartTlsOffer::Offered),
    ]);
    let scram = prop::sample::select(vec![
        ScramOffer::Offered,
        ScramOffer::WithBinding,
        ScramOffer::Absent,
    ]);
    (tls, scram, any::<bool>(), 1..6_usize).prop_map(|(tls, scram, login, recipients)| Setup {
        tls: tls.0,
        starttls: tls.1,
        // The client never logs in in clear, unless TLS is switched off.
        login: login && tls != (TlsUse::IfOffered, StartTlsOffer::NotOffered),
        scram,
        recipients,
    })
}

proptest! {
    #[test]
    fn the_server_has_exactly_what_counts_as_sent_in_every_cut(
        messages in prop::collection::vec(message(), 0..4),
        setup in setup(),
        cuts in prop::collection::vec(1..40_usize, 1..8),
    ) {
        check(&messages, setup, &cuts);
        check(&messages, setup, &[1]);
        check(&messages, setup, &[usize::MAX]);
    }
}
