//! The environment of a POP3 session: settings, openings, a maildrop, and a handler that may refuse
//! at random.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{MaildropEntry, MessageId, Random, Removed};
use cassmail_pop3::{
    Answer, BodyRefusal, Contents, LoginRefusal, MaildropRefusal, Options, Question, RemoveRefusal,
    Session,
};
use cassmail_transcript::Accounts;
use cassmail_wire::sasl::{BearerOffer, Proof};
use cassmail_wire::{ClearTextLogin, TlsOffer};

use super::test_session::{TestSession, World, check_attempt, login_success, peer, tls};

/// Commands before the input, so that it is tried in every state.
pub(super) const OPENINGS: [&[u8]; 12] = [
    b"",
    b"USER bob\r\n",
    b"USER bob\r\nPASS sesame\r\n",
    b"USER bob\r\nPASS sesame\r\nDELE 1\r\nDELE 3\r\n",
    b"AUTH PLAIN\r\n",
    b"AUTH LOGIN\r\nYm9i\r\n",
    b"AUTH PLAIN AGJvYgBzZXNhbWU=\r\nRETR 2\r\n",
    b"UTF8\r\n",
    b"UTF8\r\nUSER bob\r\nPASS sesame\r\n",
    b"LANG de\r\n",
    b"USER bob\r\nPASS wrong\r\n",
    b"CAPA\r\nAUTH\r\nUSER bob\r\nPASS sesame\r\nTOP 2 1\r\n",
];

/// The messages in the maildrop.
pub(super) const MESSAGES: [&[u8]; 5] = [
    b"Subject: one\r\n\r\nfirst\r\n",
    b"Subject: two\r\n\r\n.dot\r\n..two\r\n.\r\nend\r\n",
    b"",
    b".no header\r\n.\r\n\r\n\r\n.\r\nno end",
    b"A: 1\r\n\r\n",
];

/// Settings of a listener, one bit each.
pub(super) mod setting {
    pub(in super::super) const TLS: u8 = 1;
    pub(in super::super) const IN_CLEAR: u8 = 2;
    pub(in super::super) const NARROW: u8 = 4;
    pub(in super::super) const NO_STLS: u8 = 8;
    pub(in super::super) const SMALL_PIECES: u8 = 16;
    pub(in super::super) const MOODY: u8 = 32;
}

fn options(settings: u8) -> Options {
    let has = |bit: u8| settings & bit != 0;
    let mut options = Options::default();
    options.sasl.bearer = Some(BearerOffer::default());
    if has(setting::IN_CLEAR) {
        options.clear_text_login = ClearTextLogin::Allowed;
    }
    if has(setting::NO_STLS) {
        options.tls = TlsOffer::Absent;
    }
    if has(setting::NARROW) {
        options.limits.command_line = 40;
        options.limits.sasl_line = 60;
        options.limits.output = 32;
    } else {
        options.limits.errors_before_login = 1000;
        options.limits.errors_after_login = 1000;
        options.limits.refused_logins = 1000;
    }
    options
}

/// A session with these settings, whose handler accepts every correct login.
pub(super) fn begun(settings: u8) -> TestSession<Pop3World> {
    let peer = peer((settings & setting::TLS != 0).then(tls));
    let session = Session::new(Arc::new(options(settings)), &peer);
    let world = Pop3World {
        random: None,
        piece: if settings & setting::SMALL_PIECES != 0 {
            3
        } else {
            usize::MAX
        },
        open: Bytes::new(),
        asked: Vec::new(),
    };
    TestSession::new(session, world)
}

/// A handler that always accepts, or decides at random.
pub(super) struct Pop3World {
    random: Option<Random>,
    piece: usize,
    open: Bytes,
    /// The questions so far.
    pub(super) asked: Vec<String>,
}

impl Pop3World {
    /// If the setting is on, the handler decides at random from now on.
    pub(super) fn grow_moody(&mut self, settings: u8, seed: u64) {
        self.random = (settings & setting::MOODY != 0).then(|| Random::new(seed));
    }

    /// 0 to accept, or the number of one of `ways` refusals.
    fn mood(&mut self, ways: usize) -> usize {
        let Some(random) = &mut self.random else {
            return 0;
        };
        if random.once_in(4) {
            1 + random.below(ways)
        } else {
            0
        }
    }

    fn open(&mut self, id: MessageId) -> Result<(), BodyRefusal> {
        let place = ids()
            .position(|listed| listed == id)
            .expect("what is listed");
        self.open = Bytes::from_static(MESSAGES[place]);
        self.refusal()
    }

    fn refusal(&mut self) -> Result<(), BodyRefusal> {
        match self.mood(3) {
            0 => Ok(()),
            1 => Err(BodyRefusal::Gone),
            2 => Err(BodyRefusal::TryLater),
            _ => Err(BodyRefusal::Damaged),
        }
    }

    fn next_piece(&mut self) -> Result<Option<Bytes>, BodyRefusal> {
        self.refusal()?;
        let piece = self.open.split_to(self.open.len().min(self.piece));
        Ok((!piece.is_empty()).then_some(piece))
    }
}

fn ids() -> impl Iterator<Item = MessageId> {
    (1..=MESSAGES.len() as u128).map(|number| MessageId::from_key(number.to_be_bytes()))
}

fn entries() -> Vec<MaildropEntry> {
    let entry = |(id, body): (MessageId, &&[u8])| MaildropEntry {
        id,
        size: body.len() as u64,
        surrogate_size: None,
        imported_uidl: None,
    };
    ids().zip(&MESSAGES).map(entry).collect()
}

impl World for Pop3World {
    type Session = Session;

    fn answer(&mut self, question: Question) -> Answer {
        self.asked.push(format!("{question:?}"));
        match question {
            Question::StartScram(_) => Answer::StartScram(match self.mood(1) {
                0 => Ok(Accounts::start()),
                _ => Err(LoginRefusal::TryLater),
            }),
            Question::LogIn(attempt) => {
                check_attempt(&attempt);
                let is_true = match &attempt.proof {
                    Proof::Password(password) => password.expose() == "sesame",
                    Proof::Scram(_) | Proof::Token(_) => true,
                };
                Answer::LogIn(match self.mood(2) {
                    0 if is_true => Ok(login_success(&attempt)),
                    1 => Err(LoginRefusal::TryLater),
                    2 => Err(LoginRefusal::TooMany),
                    _ => Err(LoginRefusal::Wrong),
                })
            }
            Question::OpenMaildrop => Answer::Maildrop(match self.mood(2) {
                0 => Ok(Contents {
                    entries: entries(),
                    expire: None,
                }),
                1 => Err(MaildropRefusal::TryLater),
                _ => Err(MaildropRefusal::InUse),
            }),
            Question::OpenBody(id, _) => Answer::Opened(self.open(id)),
            Question::NextPiece => Answer::Piece(self.next_piece()),
            Question::Remove(ids) => Answer::Removed(match self.mood(1) {
                0 => Ok(Removed::asserted_removed(ids.len())),
                _ => Err(RemoveRefusal),
            }),
            Question::CloseBody => Answer::BodyClosed,
        }
    }

    fn asked(&self) -> &[String] {
        &self.asked
    }

    fn body(&mut self, _piece: &[u8]) {
        panic!("POP3 takes no messages");
    }
}
