//! Runs the transcripts in `tests/transcripts/pop3`, and defines the server for them.
//!
//! The password of bob is `sesame`; the account's token and SCRAM parameters are those of
//! `cassmail_transcript::Accounts`. The maildrop has three messages, unless a transcript defines
//! others. Settings, behind `@ with`: `login-in-clear`, `no-certificate`, `implicit-tls`,
//! `no-scram`, `oauth` or `oauth=SCOPE` (tokens are accepted), `unbound` (TLS from the first octet
//! without channel binding), `pieces=N` for messages in pieces of N octets, `expire=N` and
//! `own-expire=N` for the days of EXPIRE before and after login, `login-delay=N` in seconds, and
//! `language=TAG` for the meaning of `LANG *`.
//!
//! ```text
//! ?: scram bob             !: ok | later
//! ?: login bob sesame      !: ok | true | wrong | later | too-many
//! ?: maildrop              !: maildrop "..." "..." | later | in-use | too-soon
//!                             in front of a message: size=N, surrogate=N, uidl=TEXT
//! ?: open 2                !: opened | gone | later | damaged
//! ?: open 2 as surrogate   the same
//! ?: next                  !: piece "..." | end | gone | later | damaged
//! ?: close                 !: closed
//! ?: remove 1 3            !: removed 2 | not-removed
//! any                      !: out-of-turn, a receipt for another question
//! ```

use std::num::NonZeroU32;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_headers::Surrogate;
use cassmail_mail::{MaildropEntry, MessageId, Moment, Removed, SurrogateSize, Uidl};
use cassmail_pop3::{
    Answer, BodyRefusal, Contents, Language, LoginRefusal, MaildropRefusal, MessageForm, Note,
    Options, Question, RemoveRefusal, Session,
};
use cassmail_transcript::{Accounts, Scripted, check_folder, proof_text, tls_parameters};
use cassmail_wire::sasl::{BearerOffer, LoginSuccess, ScramOffer};
use cassmail_wire::{ChannelBindings, ClearTextLogin, Peer, SessionId, Source, TlsOffer};

#[test]
fn every_transcript_holds_in_every_cut() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/transcripts/pop3");
    match check_folder::<TestServer>(&folder) {
        Ok(count) => assert!(count >= 120, "{count} transcripts, there were more"),
        Err(failures) => panic!("{failures}"),
    }
}

const USUAL_MAILDROP: &str = r#"
    "Subject: one\r\n\r\nfirst\r\n"
    "Subject: two\r\n\r\n.dot\r\n..two\r\n.\r\nend\r\n"
    "Subject: three\r\n\r\na\r\n\r\nc\r\n"
"#;

struct TestServer {
    messages: Vec<TestMessage>,
    /// The part of the open message that was not read yet.
    open: Bytes,
    piece: usize,
    expire: Option<NonZeroU32>,
}

struct TestMessage {
    entry: MaildropEntry,
    body: Bytes,
}

impl Scripted for TestServer {
    type Session = Session;

    fn begin(settings: &[String]) -> Result<(Self, Session), String> {
        let mut server = Self {
            messages: messages(USUAL_MAILDROP)?,
            open: Bytes::new(),
            piece: usize::MAX,
            expire: None,
        };
        let mut options = Options::default();
        let mut peer = peer();
        for setting in settings {
            match setting.split_once('=').unwrap_or((setting, "")) {
                ("login-in-clear", _) => options.clear_text_login = ClearTextLogin::Allowed,
                ("no-certificate", _) => options.tls = TlsOffer::Absent,
                ("implicit-tls", _) => peer.tls = Some(tls_parameters()),
                ("unbound", _) => {
                    let tls = peer.tls.as_mut().ok_or("unbound is behind implicit-tls")?;
                    tls.bindings = ChannelBindings::default();
                }
                ("no-scram", _) => options.sasl.scram = ScramOffer::Absent,
                ("scram-plus", _) => options.sasl.scram = ScramOffer::WithBinding,
                ("oauth", scope) => {
                    let scope = scope.to_owned();
                    options.sasl.bearer = Some(BearerOffer { scope });
                }
                ("pieces", size) => server.piece = number(size)?,
                ("expire", days) => options.expire = days.parse().ok(),
                ("own-expire", days) => server.expire = days.parse().ok(),
                ("login-delay", seconds) => {
                    let seconds = seconds.parse().map_err(|_| "no number of seconds")?;
                    options.login_delay = Some(Duration::from_secs(seconds));
                }
                ("language", tag) => {
                    options.language = Language::from_tag(tag).ok_or("no such language")?;
                }
                _ => return Err(format!("no such setting: {setting}")),
            }
        }
        Ok((server, Session::new(Arc::new(options), &peer)))
    }

    fn question_text(&mut self, question: &Question) -> String {
        match question {
            Question::StartScram(user) => format!("scram {user}"),
            Question::LogIn(attempt) => {
                format!("login {} {}", attempt.user, proof_text(&attempt.proof))
            }
            Question::OpenMaildrop => "maildrop".to_owned(),
            Question::OpenBody(id, MessageForm::AsStored) => format!("open {}", self.place(*id)),
            Question::OpenBody(id, MessageForm::Surrogate(_)) => {
                format!("open {} as surrogate", self.place(*id))
            }
            Question::NextPiece => "next".to_owned(),
            Question::CloseBody => "close".to_owned(),
            Question::Remove(ids) => ids.iter().fold("remove".to_owned(), |text, id| {
                format!("{text} {}", self.place(*id))
            }),
        }
    }

    fn usual_answer(&mut self, question: Question) -> Answer {
        match question {
            Question::StartScram(_) => Answer::StartScram(Ok(Accounts::start())),
            Question::LogIn(attempt) => {
                let checked = ACCOUNTS.check(&attempt).map(|(_, success)| success);
                Answer::LogIn(checked.ok_or(LoginRefusal::Wrong))
            }
            Question::OpenMaildrop => Answer::Maildrop(Ok(self.contents())),
            Question::OpenBody(id, form) => Answer::Opened(self.open(id, form)),
            Question::NextPiece => Answer::Piece(Ok(self.next_piece())),
            Question::CloseBody => Answer::BodyClosed,
            Question::Remove(ids) => Answer::Removed(Ok(Removed::asserted_removed(ids.len()))),
        }
    }

    fn scripted_answer(&mut self, text: &str, question: Question) -> Result<Answer, String> {
        let (word, rest) = text.split_once(' ').unwrap_or((text, ""));
        Ok(match (question, word) {
            (_, "out-of-turn") => Answer::Removed(Ok(Removed::asserted_removed(1))),
            (question, "ok") => self.usual_answer(question),
            (Question::StartScram(_), "later") => Answer::StartScram(Err(LoginRefusal::TryLater)),
            (Question::LogIn(_), "true") => Answer::LogIn(Ok(LoginSuccess::default())),
            (Question::LogIn(_), "wrong") => Answer::LogIn(Err(LoginRefusal::Wrong)),
            (Question::LogIn(_), "later") => Answer::LogIn(Err(LoginRefusal::TryLater)),
            (Question::LogIn(_), "too-many") => Answer::LogIn(Err(LoginRefusal::TooMany)),
            (Question::OpenMaildrop, "maildrop") => {
                self.messages = messages(rest)?;
                Answer::Maildrop(Ok(self.contents()))
            }
            (Question::OpenMaildrop, "too-soon") => Answer::Maildrop(Err(MaildropRefusal::TooSoon)),
            (Question::OpenMaildrop, "later") => Answer::Maildrop(Err(MaildropRefusal::TryLater)),
            (Question::OpenMaildrop, "too-many") => Answer::Maildrop(Err(MaildropRefusal::TooMany)),
            (Question::OpenMaildrop, "in-use") => Answer::Maildrop(Err(MaildropRefusal::InUse)),
            (Question::OpenBody(id, form), "opened") => Answer::Opened(self.open(id, form)),
            (Question::OpenBody(..), word) => Answer::Opened(Err(body_refusal(word)?)),
            (Question::NextPiece, "piece") => {
                let (piece, _) = quoted(rest)?;
                Answer::Piece(Ok(Some(piece.into())))
            }
            (Question::NextPiece, "end") => Answer::Piece(Ok(None)),
            (Question::NextPiece, word) => Answer::Piece(Err(body_refusal(word)?)),
            (Question::CloseBody, "closed") => Answer::BodyClosed,
            (Question::Remove(_), "removed") => {
                Answer::Removed(Ok(Removed::asserted_removed(number(rest)?)))
            }
            (Question::Remove(_), "not-removed") => Answer::Removed(Err(RemoveRefusal)),
            (question, _) => return Err(format!("no answer to {question:?}: {text}")),
        })
    }

    /// POP3 receives no messages.
    fn body(&mut self, _piece: Bytes) {}

    fn note_text(&mut self, note: &Note) -> String {
        format!("{}: {note}", note.reason())
    }
}

impl TestServer {
    fn contents(&self) -> Contents {
        let entries = self.messages.iter().map(|message| &message.entry);
        Contents {
            entries: entries.cloned().collect(),
            expire: self.expire,
        }
    }

    fn place(&self, id: MessageId) -> usize {
        let place = self.messages.iter().position(|m| m.entry.id == id);
        place.map_or(0, |place| place + 1)
    }

    fn open(&mut self, id: MessageId, form: MessageForm) -> Result<(), BodyRefusal> {
        let message = self.messages.iter().find(|m| m.entry.id == id);
        let body = message.ok_or(BodyRefusal::Gone)?.body.clone();
        self.open = match form {
            MessageForm::AsStored => body,
            MessageForm::Surrogate(_) => surrogate(&body),
        };
        Ok(())
    }

    fn next_piece(&mut self) -> Option<Bytes> {
        let piece = self.open.split_to(self.open.len().min(self.piece));
        (!piece.is_empty()).then_some(piece)
    }
}

fn surrogate(body: &[u8]) -> Bytes {
    let mut surrogate = Surrogate::default();
    let mut octets = Vec::new();
    surrogate.feed(body, &mut octets);
    surrogate.finish(&mut octets);
    octets.into()
}

fn peer() -> Peer {
    Peer {
        session: SessionId(1),
        address: ([192, 0, 2, 1], 40_000).into(),
        source: Source::of([192, 0, 2, 1].into()),
        local: ([192, 0, 2, 2], 110).into(),
        tls: None,
        accepted_at: Moment::default(),
    }
}

const ACCOUNTS: Accounts = Accounts {
    names: &["bob"],
    password: "sesame",
};

fn body_refusal(word: &str) -> Result<BodyRefusal, String> {
    Ok(match word {
        "gone" => BodyRefusal::Gone,
        "later" => BodyRefusal::TryLater,
        "damaged" => BodyRefusal::Damaged,
        _ => return Err(format!("no such refusal: {word}")),
    })
}

fn number(text: &str) -> Result<usize, String> {
    text.parse().map_err(|_| format!("no number: {text}"))
}

/// Reads messages in quotes, each with `size=` and `uidl=` before it if they differ from the
/// defaults.
fn messages(text: &str) -> Result<Vec<TestMessage>, String> {
    let mut messages = Vec::new();
    let mut attributes = MessageAttributes::default();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        if rest.starts_with('"') {
            let (body, after) = quoted(rest)?;
            rest = after.trim_start();
            let attributes = std::mem::take(&mut attributes);
            messages.push(message(messages.len(), body.into(), attributes));
            continue;
        }
        let (word, after) = rest.split_once(' ').unwrap_or((rest, ""));
        rest = after.trim_start();
        match word.split_once('=') {
            Some(("size", value)) => attributes.size = Some(value.parse().map_err(|_| "no size")?),
            Some(("surrogate", value)) => {
                attributes.surrogate = Some(value.parse().map_err(|_| "no size")?);
            }
            Some(("uidl", value)) => {
                attributes.uidl = Some(value.parse().map_err(|_| "no unique id")?);
            }
            _ => return Err(format!("no message: {word}")),
        }
    }
    Ok(messages)
}

/// The attributes that a transcript gives a message.
#[derive(Default)]
struct MessageAttributes {
    size: Option<u64>,
    surrogate: Option<u64>,
    uidl: Option<Uidl>,
}

fn message(place: usize, body: Bytes, attributes: MessageAttributes) -> TestMessage {
    let number = u128::try_from(place).unwrap_or_default() + 1;
    let entry = MaildropEntry {
        id: MessageId::from_key(number.to_be_bytes()),
        size: attributes.size.unwrap_or(body.len() as u64),
        surrogate_size: attributes.surrogate.map(SurrogateSize::new),
        imported_uidl: attributes.uidl.map(Box::new),
    };
    TestMessage { entry, body }
}

/// Reads a text in quotes with the escapes `\r`, `\n` and `\xHH`; returns it and what follows.
fn quoted(text: &str) -> Result<(Vec<u8>, &str), String> {
    let inner = text.strip_prefix('"').ok_or("a text stands in quotes")?;
    let (inner, after) = inner.split_once('"').ok_or("a text ends with a quote")?;
    let mut bytes = Vec::with_capacity(inner.len());
    let mut parts = inner.split('\\');
    bytes.extend_from_slice(parts.next().unwrap_or_default().as_bytes());
    for part in parts {
        let (octet, rest) = escaped(part).ok_or_else(|| format!("no escape: \\{part}"))?;
        bytes.push(octet);
        bytes.extend_from_slice(rest.as_bytes());
    }
    Ok((bytes, after))
}

/// Decodes an escape; returns the octet and what follows.
fn escaped(part: &str) -> Option<(u8, &str)> {
    match part.split_at_checked(1)? {
        ("r", rest) => Some((b'\r', rest)),
        ("n", rest) => Some((b'\n', rest)),
        ("x", rest) => {
            let (digits, rest) = rest.split_at_checked(2)?;
            Some((u8::from_str_radix(digits, 16).ok()?, rest))
        }
        _ => None,
    }
}
