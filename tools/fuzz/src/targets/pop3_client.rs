//! POP3 client sessions with a hostile server: whatever it says, no command can change its
//! maildrop, and each needed message ends once.

use std::time::Duration;

use cassmail_mail::{Moment, Random, Secret};
use cassmail_pop3::client::{Answer, Login, Options, Question, Session, TlsUse};
use cassmail_wire::ProtocolSession;

use super::Target;
use super::test_session::{SessionState, TestSession, World, lines, shown, tls};
use crate::corpus::client_transcripts;

pub(super) const TARGET: Target = Target {
    name: "pop3-client",
    about: "POP3 clients that talk to a hostile server",
    run,
    seeds,
    words: &[
        b"+OK\r\n",
        b"+OK ready\r\n",
        b"-ERR [IN-USE] later\r\n",
        b"+ \r\n",
        b"SASL PLAIN\r\n",
        b"PIPELINING\r\n",
        b"1 one\r\n",
        b"4294967295 two\r\n",
        b".\r\n",
        b"..\r\n",
        b"\0",
        b"\r\n",
        b"\n",
        b"\xff",
    ],
};

/// Separates what the server sends at different times.
const TURN_SEPARATOR: u8 = 0;

/// Settings of the client, one bit each.
mod setting {
    pub(super) const MASTER: u8 = 1;
    pub(super) const STLS: u8 = 2;
    pub(super) const IMMEDIATE: u8 = 4;
}

fn seeds() -> Vec<Vec<u8>> {
    let transcripts = client_transcripts("pop3").into_iter();
    let seeds = transcripts.map(|transcript| {
        let is = |word: &str| transcript.settings().iter().any(|setting| setting == word);
        let bits = [
            (is("master"), setting::MASTER),
            (is("tls=stls"), setting::STLS),
            (is("tls=immediate"), setting::IMMEDIATE),
        ];
        let set = bits.iter().filter(|(is_set, _)| *is_set);
        let settings: u8 = set.map(|(_, bit)| bit).sum();
        [
            &[settings, 7],
            &transcript.turns().join(&TURN_SEPARATOR)[..],
        ]
        .concat()
    });
    seeds.collect()
}

/// The input: settings, dice, then what the server sends.
fn run(data: &[u8]) {
    let [settings, random, said @ ..] = data else {
        return;
    };
    let mut session = TestSession::new(Session::new(options(*settings)), Reader::default());
    for part in said.split(|&byte| byte == TURN_SEPARATOR) {
        if session.rest == SessionState::Handshake {
            session.session.tls_started(tls());
            session.rest = SessionState::Peer(Moment::default());
            session.settle();
        }
        session.say(part);
    }
    session.end(&mut Random::new(u64::from(*random)));
    for line in lines(&session.sent) {
        let verb = line
            .split(|byte| b" \r".contains(byte))
            .next()
            .unwrap_or_default();
        let changes = [&b"DELE"[..], b"QUIT", b"RSET"].contains(&verb);
        assert!(!changes, "{}", shown(line));
    }
}

fn options(settings: u8) -> Options {
    let has = |bit: u8| settings & bit != 0;
    Options {
        tls: if has(setting::IMMEDIATE) {
            TlsUse::Immediate
        } else if has(setting::STLS) {
            TlsUse::Stls
        } else {
            TlsUse::Never
        },
        login: Login {
            user: "ann".to_owned(),
            master: has(setting::MASTER).then(|| "mover".to_owned()),
            password: Secret::new("secret".to_owned()),
        },
        timeout: Duration::from_mins(1),
    }
}

/// Needs all messages.
#[derive(Default)]
struct Reader {
    needed: usize,
    asked: Vec<String>,
}

impl World for Reader {
    type Session = Session;

    fn answer(&mut self, question: Question) -> Answer {
        self.asked.push(format!("{question:?}"));
        match question {
            Question::Choose(messages) => {
                self.needed = messages.len();
                Answer::Needed(messages.iter().map(|message| message.number).collect())
            }
            Question::Retrieved(_) => {
                let left = self.needed.checked_sub(1);
                self.needed = left.expect("each message ends once");
                Answer::Continue
            }
        }
    }

    fn body(&mut self, _: &[u8]) {
        assert!(self.needed > 0, "no message is needed");
    }

    fn asked(&self) -> &[String] {
        &self.asked
    }
}
