//! SMTP client sessions with a hostile server: whatever it says, each transaction has one set of
//! results, and no message counts as sent before its final dot.

use bytes::Bytes;
use cassmail_mail::{
    Address, Moment, Needs, Random, RecipientResult, ReversePath, Secret, SenderOptions, TlsNeed,
};
use cassmail_smtp::Command;
use cassmail_smtp::client::{
    Answer, BodyError, Limits, Login, Options, Outcome, Permission, Question, Session, TlsUse,
    Transaction,
};
use cassmail_wire::ProtocolSession;
use cassmail_wire::sasl::Credentials;

use super::Target;
use super::test_session::{SessionState, TestSession, World, lines, shown, tls};
use crate::corpus::client_transcripts;

pub(super) const TARGET: Target = Target {
    name: "smtp-client",
    about: "SMTP clients that talk to a hostile server",
    run,
    seeds,
    words: &[
        b"220 x\r\n",
        b"250 OK\r\n",
        b"250-x\r\n",
        b"250-PIPELINING\r\n",
        b"250-SIZE 1000\r\n",
        b"250-8BITMIME\r\n",
        b"250-SMTPUTF8\r\n",
        b"250-STARTTLS\r\n",
        b"250-AUTH SCRAM-SHA-256-PLUS SCRAM-SHA-256 PLAIN LOGIN\r\n",
        b"250-LIMITS RCPTMAX=1 MAILMAX=1\r\n",
        b"334 \r\n",
        b"334 cj1ub25jZXgscz1BQUFBLGk9MQ==\r\n",
        b"235 OK\r\n",
        b"354 go ahead\r\n",
        b"421 4.3.2 closing\r\n",
        b"450 4.2.1 later\r\n",
        b"452 4.5.3 too many\r\n",
        b"550 5.1.1 unknown\r\n",
        b"500 what?\r\n",
        b"\0",
        b"\r\n",
        b"\n",
        b"\r",
        b"-",
        b"\xff",
    ],
};

/// Separates what the server sends at different times. If it says more at once, a part of it comes
/// before the client has asked.
const TURN_SEPARATOR: u8 = 0;

/// Settings of the client, one bit each.
mod setting {
    pub(super) const LOGIN: u8 = 1;
    pub(super) const TLS_REQUIRED: u8 = 2;
    pub(super) const TLS_IMMEDIATE: u8 = 4;
    pub(super) const MOODY: u8 = 8;
}

fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for transcript in client_transcripts("smtp") {
        let is = |word: &str| transcript.settings().iter().any(|setting| setting == word);
        let bits = [
            (is("login"), setting::LOGIN),
            (is("tls=required"), setting::TLS_REQUIRED),
            (is("tls=immediate"), setting::TLS_IMMEDIATE),
        ];
        let set = bits.iter().filter(|(is_set, _)| *is_set);
        let settings: u8 = set.map(|(_, bit)| bit).sum();
        let turns = transcript.turns().join(&TURN_SEPARATOR);
        for settings in [settings, settings | setting::MOODY] {
            seeds.push([&[settings, 7], &turns[..]].concat());
        }
    }
    seeds
}

/// The input: settings, dice, then what the server sends.
fn run(data: &[u8]) {
    let [settings, random, said @ ..] = data else {
        return;
    };
    let mut random = Random::new(u64::from(*random));
    let world = ClientWorld::new(*settings, random.below(1000));
    let mut session = TestSession::new(Session::new(options(*settings)), world);
    for part in said.split(|&byte| byte == TURN_SEPARATOR) {
        if session.rest == SessionState::Handshake {
            session.session.tls_started(tls());
            session.rest = SessionState::Peer(Moment::default());
            session.settle();
        }
        session.say(part);
    }
    session.end(&mut random);
    assert!(
        session.world.transaction.is_none(),
        "an interrupted transaction has results, too"
    );
    if settings & setting::LOGIN == 0 {
        check_commands(&session.sent);
    }
}

fn options(settings: u8) -> Options {
    let has = |bit: u8| settings & bit != 0;
    let credentials = Credentials {
        user: "bob".to_owned(),
        password: Secret::new("secret".to_owned()),
    };
    let login = Login::Password {
        credentials,
        nonce: "nonce".to_owned(),
    };
    Options {
        hostname: "here.example".parse().expect("a domain"),
        tls: if has(setting::TLS_IMMEDIATE) {
            TlsUse::Immediate
        } else if has(setting::TLS_REQUIRED) {
            TlsUse::Required
        } else {
            TlsUse::IfOffered
        },
        login: has(setting::LOGIN).then_some(login),
        limits: Limits::default(),
    }
}

/// Every line is a command that a server can read, or a line of a text.
fn check_commands(sent: &[u8]) {
    for line in lines(sent) {
        let line = line.strip_suffix(b"\r\n").unwrap_or(line);
        let is_text = line.starts_with(b".") || TEXT.starts_with(line);
        let (_, command) = Command::parse(line);
        assert!(is_text || command.is_ok(), "{}", shown(line));
    }
}

/// The text of each message; the client adds the last line end.
const TEXT: &[u8] = b"text\r\n.\r\n.text";

/// The handler: a few transactions, and random decisions if it is moody.
struct ClientWorld {
    random: Option<Random>,
    /// Transactions that are left.
    left: usize,
    transaction: Option<Transaction>,
    text: &'static [u8],
    /// Whether the final dot of the transaction may have been sent.
    may_be_sent: bool,
    asked: Vec<String>,
}

impl ClientWorld {
    fn new(settings: u8, seed: usize) -> Self {
        let is_moody = settings & setting::MOODY != 0;
        Self {
            random: is_moody.then(|| Random::new(u64::try_from(seed).unwrap_or_default())),
            left: 5,
            transaction: None,
            text: TEXT,
            may_be_sent: false,
            asked: Vec::new(),
        }
    }

    /// False, or sometimes true if the handler is moody.
    fn is_moody(&mut self) -> bool {
        self.random.as_mut().is_some_and(|random| random.once_in(3))
    }

    fn next(&mut self) -> Option<Transaction> {
        self.left = self.left.checked_sub(1)?;
        let address = |text: &str| text.parse::<Address>().expect("an address");
        let mut recipients = vec![address("a@there.example"), address("b@there.example")];
        if self.is_moody() {
            recipients.push(address("\u{fc}@there.example"));
        }
        let transaction = Transaction {
            sender: ReversePath::Mailbox(address("\"b ob\"@b\u{fc}cher.example")),
            recipients,
            size: 16,
            needs: Needs {
                eight_bit: self.is_moody(),
                utf8_header: self.is_moody(),
                tls: if self.is_moody() {
                    TlsNeed::Required
                } else {
                    TlsNeed::Usual
                },
            },
            options: SenderOptions::default(),
        };
        self.text = TEXT;
        self.may_be_sent = false;
        self.transaction = Some(transaction.clone());
        Some(transaction)
    }

    fn record(&mut self, results: Vec<Outcome>) {
        let transaction = self.transaction.take();
        let mut open = transaction.expect("a transaction is open").recipients;
        for Outcome { to, result, .. } in results {
            let found = open.iter().position(|one| *one == to);
            open.remove(found.expect("one result for each recipient"));
            let needs_dot = matches!(
                result,
                RecipientResult::Sent(_) | RecipientResult::Unanswered(_)
            );
            assert!(!needs_dot || self.may_be_sent, "{result:?} without a dot");
        }
    }
}

impl World for ClientWorld {
    type Session = Session;

    fn answer(&mut self, question: Question) -> Answer {
        self.asked.push(format!("{question:?}"));
        match question {
            Question::Next(_) => {
                assert!(self.transaction.is_none(), "one transaction at a time");
                Answer::Next(self.next())
            }
            Question::Body if self.is_moody() => Answer::Body(Err(BodyError)),
            Question::Body if self.text.is_empty() => Answer::Body(Ok(None)),
            Question::Body => {
                let (piece, rest) = self.text.split_at(self.text.len().min(7));
                self.text = rest;
                Answer::Body(Ok(Some(Bytes::from_static(piece))))
            }
            Question::EndOfData if self.is_moody() => Answer::EndOfData(Permission::Denied),
            Question::EndOfData => {
                assert!(self.text.is_empty(), "the whole text was sent");
                self.may_be_sent = true;
                Answer::EndOfData(Permission::Granted)
            }
            Question::Record(results) => {
                self.record(results);
                Answer::Recorded
            }
        }
    }

    fn body(&mut self, _: &[u8]) {
        panic!("a client receives no messages");
    }

    fn asked(&self) -> &[String] {
        &self.asked
    }
}
