//! Runs the transcripts in `tests/transcripts/imap`, and defines the server for them.
//!
//! The INBOX has the three messages of [`USUAL_MESSAGES`], with the UIDs 1 to 3. Settings, behind
//! `@ with`: `logged-in` or `selected` (the transcript begins there), `login-in-clear`,
//! `no-certificate`, `implicit-tls`, `oauth`, `empty`, `mime` (a fourth message with parts), `gap`
//! (UIDs 1, 4 and 5), `quota`, `max-size=N`, `pieces=N` for messages in pieces of N bytes, and
//! `portions=N` for copies and searches of N messages at once.
//!
//! ```text
//! ?: refresh            !: deliver | remove UID | flag UID NAME...   another session acts first;
//!                                                                    several are joined by `;`
//! ?: login bob sesame   !: later | too-many | too-many-sessions      also for `admit`
//! ?: read 2 at 0        !: unreadable | gone | later                 also for `open 2 at 0`
//! any other             !: later | unknown | account-gone | over-quota | unreadable | limit
//! any                   !: out-of-turn, the answer to another question
//! ```

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_imap::{
    Answer, FolderChange, FolderLimit, LoginRefusal, Note, Options, Question, QuotaResource,
    ReadRefusal, Refusal, Session,
};
use cassmail_mail::{FlagChange, Flags, Moment, Uid};
use cassmail_transcript::{Scripted, check_folder, proof_text, tls_parameters};
use cassmail_wire::sasl::BearerOffer;
use cassmail_wire::{ClearTextLogin, Peer, SessionId, Source, TlsOffer};

use crate::client::send;
use crate::world::World;

#[test]
fn every_transcript_holds_in_every_cut() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/transcripts/imap");
    match check_folder::<World>(&folder) {
        Ok(count) => assert!(count >= 70, "{count} transcripts, there were more"),
        Err(failures) => panic!("{failures}"),
    }
}

const USUAL_MESSAGES: [&str; 3] = [
    "From: Ann <ann@a.example>\r\nSubject: one\r\nDate: 1 Jan 2020 23:00 -0500\r\n\r\nfirst\r\n",
    "Subject: =?utf-8?q?zw=C3=B6?=\r\nTo: team: bob@b.example;\r\n\r\nsecond\r\n",
    "Subject: three\r\n\r\nthird\r\n",
];

const NEW_MESSAGE: &str = "Subject: new\r\n\r\nnew\r\n";

const MIME_MESSAGE: &str = "Content-Type: multipart/mixed; boundary=b\r\n\r\n\
    --b\r\n\r\nplain\r\n\
    --b\r\nContent-Type: message/rfc822\r\nContent-Disposition: inline\r\n\r\n\
    Subject: inner\r\n\r\nenclosed\r\n\
    --b--\r\n";

impl Scripted for World {
    type Session = Session;

    fn begin(settings: &[String]) -> Result<(Self, Session), String> {
        let mut world = Self::new();
        let uids = USUAL_MESSAGES.map(|text| world.deliver(text));
        let mut options = Options::default();
        let mut peer = peer();
        let mut prelude = "";
        for setting in settings {
            match setting.split_once('=').unwrap_or((setting, "")) {
                ("logged-in", _) => prelude = "a LOGIN bob sesame\r\n",
                ("selected", _) => prelude = "a LOGIN bob sesame\r\na SELECT INBOX\r\n",
                ("login-in-clear", _) => options.clear_text_login = ClearTextLogin::Allowed,
                ("no-certificate", _) => options.tls = TlsOffer::Absent,
                ("implicit-tls", _) => peer.tls = Some(tls_parameters()),
                ("oauth", _) => {
                    options.sasl.bearer = Some(BearerOffer {
                        scope: String::new(),
                    });
                }
                ("empty", _) => world.remove(&uids),
                ("mime", _) => _ = world.deliver(MIME_MESSAGE),
                ("gap", _) => {
                    world.remove(&uids[1..]);
                    world.deliver(USUAL_MESSAGES[1]);
                    world.deliver(USUAL_MESSAGES[2]);
                }
                ("quota", _) => {
                    world.quota.size = Some(QuotaResource {
                        used: 2049,
                        limit: 1 << 20,
                    });
                    world.quota.messages = Some(QuotaResource { used: 3, limit: 10 });
                }
                ("max-size", size) => options.max_message_size = number(size)?,
                ("pieces", size) => world.piece_size = number(size)?,
                ("portions", size) => world.portion_size = number(size)?,
                _ => return Err(format!("no such setting: {setting}")),
            }
        }

        if prelude.is_empty() {
            return Ok((world, Session::new(Arc::new(options), &peer)));
        }
        peer.tls = Some(tls_parameters());
        let mut session = Session::new(Arc::new(options), &peer);
        send(&mut session, &mut world, prelude.as_bytes());
        Ok((world, session))
    }

    fn question_text(&mut self, question: &Question) -> String {
        let list = |uids: &[Uid]| {
            uids.iter()
                .map(Uid::to_string)
                .collect::<Vec<_>>()
                .join(" ")
        };
        match question {
            Question::StartScram(user) => format!("scram {user}"),
            Question::LogIn(attempt) => {
                format!("login {} {}", attempt.user, proof_text(&attempt.proof))
            }
            Question::Admit => "admit".to_owned(),
            Question::Folders => "folders".to_owned(),
            Question::Subscriptions => "subscriptions".to_owned(),
            Question::ChangeFolders(change) => match change {
                FolderChange::Create(name) => format!("create {name}"),
                FolderChange::Rename { from, to } => format!("rename {from} to {to}"),
                FolderChange::Subscribe(name) => format!("subscribe {name}"),
                FolderChange::Unsubscribe(name) => format!("unsubscribe {name}"),
            },
            Question::BeginDeletion(name) => format!("delete {name}"),
            Question::DeletePortion => "delete portion".to_owned(),
            Question::OpenTarget(name) => format!("target {name}"),
            Question::Status(_) => "status".to_owned(),
            Question::Select(_) => "select".to_owned(),
            Question::Unselect => "unselect".to_owned(),
            Question::Refresh => "refresh".to_owned(),
            Question::LatestView => "latest".to_owned(),
            Question::NextPortion => "next portion".to_owned(),
            Question::OpenMessage(uid, offset) => format!("open {uid} at {offset}"),
            Question::Read(uid, offset) => format!("read {uid} at {offset}"),
            Question::CloseMessage => "close".to_owned(),
            Question::Summaries(uids) => format!("summaries {}", list(uids)),
            Question::CacheSummary(uid, _) => format!("cache summary {uid}"),
            Question::SearchSummaries(uids, _) => format!("search summaries {}", list(uids)),
            Question::SearchText(uids, _) => format!("search {}", list(uids)),
            Question::ChangeFlags(uids, _) => format!("change {}", list(uids)),
            Question::Expunge(uids) => format!("expunge {}", list(uids)),
            Question::Copy(uids) => format!("copy {}", list(uids)),
            Question::Move(uids) => format!("move {}", list(uids)),
            Question::WithdrawCopies(pairs) => {
                let copies: Vec<_> = pairs.iter().map(|pair| pair.copy).collect();
                format!("withdraw {}", list(&copies))
            }
            Question::BeginUpload(_, upload) => format!("upload {}", upload.size),
            Question::CommitUpload => "commit".to_owned(),
            Question::CancelUpload => "cancel".to_owned(),
            Question::Quota => "quota".to_owned(),
        }
    }

    fn usual_answer(&mut self, question: Question) -> Answer {
        self.answer(question)
    }

    fn scripted_answer(&mut self, text: &str, question: Question) -> Result<Answer, String> {
        if text == "out-of-turn" {
            return Ok(Answer::Admitted(Ok(())));
        }
        if let Some(refusal) = refusal(text, &question) {
            return Ok(refusal);
        }

        for action in text.split(';') {
            match action.split_whitespace().collect::<Vec<_>>().as_slice() {
                ["deliver"] => _ = self.deliver(NEW_MESSAGE),
                ["remove", removed] => self.remove(&[uid(removed)?]),
                ["flag", changed, names @ ..] => {
                    let flags = Flags::from_names(names.iter().copied());
                    let change = FlagChange::Replace(flags.map_err(|error| error.to_string())?);
                    self.change_flags(&[uid(changed)?], &change);
                }
                _ => return Err(format!("no such answer: {text}")),
            }
        }
        Ok(self.answer(question))
    }

    fn body(&mut self, piece: Bytes) {
        self.receive(&piece);
    }

    fn note_text(&mut self, note: &Note) -> String {
        note.to_string()
    }
}

/// The refusal of a question that a word stands for.
fn refusal(word: &str, question: &Question) -> Option<Answer> {
    let of_login = match word {
        "later" => Some(LoginRefusal::TryLater),
        "too-many" => Some(LoginRefusal::TooMany),
        "too-many-sessions" => Some(LoginRefusal::TooManySessions),
        _ => None,
    };
    let of_read = match word {
        "later" => Some(ReadRefusal::TryLater),
        "gone" => Some(ReadRefusal::Gone),
        "unreadable" => Some(ReadRefusal::Unreadable),
        _ => None,
    };
    let other = match word {
        "later" => Some(Refusal::TryLater),
        "unknown" => Some(Refusal::Indeterminate),
        "account-gone" => Some(Refusal::AccountGone),
        "over-quota" => Some(Refusal::OverQuota),
        "unreadable" => Some(Refusal::Unreadable),
        "limit" => Some(Refusal::Limit(FolderLimit::Keywords(1000))),
        _ => None,
    };

    Some(match question {
        Question::StartScram(_) => Answer::StartScram(Err(of_login?)),
        Question::LogIn(_) => Answer::LogIn(Err(of_login?)),
        Question::Admit => Answer::Admitted(Err(of_login?)),
        Question::OpenMessage(..) => Answer::Opened(Err(of_read?)),
        Question::Read(..) => Answer::Piece(Err(of_read?)),
        Question::SearchText(..) => Answer::Searched(Err(other?)),
        Question::ChangeFlags(..) => Answer::FlagsChanged(Err(other?)),
        Question::Expunge(_) => Answer::Removed(Err(other?)),
        Question::Copy(_) | Question::Move(_) => Answer::Copied(Err(other?)),
        Question::BeginUpload(..) => Answer::UploadBegun(Err(other?)),
        Question::CommitUpload => Answer::Appended(Err(other?)),
        Question::Quota => Answer::Quota(Err(other?)),
        Question::Folders => Answer::Folders(Err(other?)),
        Question::Subscriptions => Answer::Names(Err(other?)),
        Question::ChangeFolders(_) | Question::BeginDeletion(_) | Question::OpenTarget(_) => {
            Answer::Outcome(Err(other?))
        }
        Question::DeletePortion => Answer::Deleted(Err(other?)),
        _ => Answer::View(Err(other?)),
    })
}

fn number<T: std::str::FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("no number: {text}"))
}

fn uid(text: &str) -> Result<Uid, String> {
    Uid::new(number(text)?).ok_or_else(|| format!("no UID: {text}"))
}

fn peer() -> Peer {
    let address: std::net::SocketAddr = "192.0.2.1:40000".parse().unwrap();
    Peer {
        session: SessionId(1),
        address,
        source: Source::of(address.ip()),
        local: "192.0.2.2:143".parse().unwrap(),
        tls: None,
        accepted_at: Moment::default(),
    }
}
