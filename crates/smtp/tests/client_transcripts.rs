//! Runs the transcripts in `tests/transcripts/smtp-client`, with the server's replies split in
//! every possible way.
//!
//! The session has to send the lines `C:`. Its questions are `next` with the server's capabilities,
//! `body`, `end-of-data`, and `record` with the results. The answers to `next` are `none` and `from
//! <SENDER> to <RECIPIENT>...` with `size=`, `eight-bit`, `utf8-header` and what the sender asks
//! for; to `body` `body "TEXT"`, `end` and `error`; to `end-of-data` `yes` and `no`. If a
//! transcript gives none, there is no transaction, a message has the line `Hello`, and everything
//! is allowed.
//!
//! Settings (`@ with ...`): `tls=never`, `tls=required`, `tls=immediate`, `login` (of user `user`
//! with the password `pencil`), `token` (the same with the token `pencil`), `long-token` (a token
//! of 500 letters `x`).

use std::fmt::Write as _;
use std::path::Path;

use bytes::Bytes;
use cassmail_mail::{
    Address, Needs, RecipientResult, RemoteReply, ReversePath, Secret, SenderOptions, TlsNeed,
};
use cassmail_smtp::client::{
    Answer, BodyError, Capabilities, Extension, Limits, Login, Note, Options, Outcome, Permission,
    Question, Session, TlsUse, Transaction,
};
use cassmail_transcript::{Scripted, Side, check_folder};
use cassmail_wire::sasl::Credentials;

#[test]
fn all_transcripts_pass_in_every_cut() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/transcripts/smtp-client");
    match check_folder::<TestClient>(&folder) {
        Ok(count) => assert!(count >= 50, "only {count} transcripts"),
        Err(failures) => panic!("{failures}"),
    }
}

#[derive(Default)]
struct TestClient {
    /// Whether the text of the current message was read.
    has_text: bool,
}

impl Scripted for TestClient {
    const SIDE: Side = Side::Client;
    type Session = Session;

    fn begin(settings: &[String]) -> Result<(Self, Session), String> {
        let mut options = Options {
            hostname: "here.example".parse().map_err(|_| "hostname")?,
            tls: TlsUse::IfOffered,
            login: None,
            limits: Limits::default(),
        };
        for setting in settings {
            match setting.as_str() {
                "tls=never" => options.tls = TlsUse::Never,
                "tls=required" => options.tls = TlsUse::Required,
                "tls=immediate" => options.tls = TlsUse::Immediate,
                "login" => options.login = Some(login()),
                "token" => options.login = Some(token("pencil".to_owned())),
                "long-token" => options.login = Some(token("x".repeat(500))),
                _ => return Err(format!("no such setting: {setting}")),
            }
        }
        Ok((Self::default(), Session::new(options)))
    }

    fn question_text(&mut self, question: &Question) -> String {
        match question {
            Question::Next(server) => format!("next{}", capabilities_text(server)),
            Question::Body => "body".to_owned(),
            Question::EndOfData => "end-of-data".to_owned(),
            Question::Record(results) => {
                let results = results_text(results);
                format!("record {}", results.as_bytes().escape_ascii())
            }
        }
    }

    fn usual_answer(&mut self, question: Question) -> Answer {
        match question {
            Question::Next(_) => Answer::Next(None),
            Question::Body if std::mem::replace(&mut self.has_text, true) => Answer::Body(Ok(None)),
            Question::Body => Answer::Body(Ok(Some(Bytes::from_static(b"Hello\r\n")))),
            Question::EndOfData => Answer::EndOfData(Permission::Granted),
            Question::Record(_) => Answer::Recorded,
        }
    }

    fn scripted_answer(&mut self, text: &str, question: Question) -> Result<Answer, String> {
        Ok(match (question, text) {
            // If a transcript gives the answer to another question, it simulates a bug in the
            // handler.
            (_, "yes") => Answer::EndOfData(Permission::Granted),
            (Question::Next(_), "none") => Answer::Next(None),
            (Question::Next(_), text) => {
                self.has_text = false;
                let transaction = unescaped(text).and_then(|text| transaction(&text));
                Answer::Next(Some(transaction.ok_or("from <...> to <...> ...")?))
            }
            (Question::Body, "end") => Answer::Body(Ok(None)),
            (Question::Body, "error") => Answer::Body(Err(BodyError)),
            (Question::Body, text) => {
                self.has_text = true;
                let text = text
                    .strip_prefix("body \"")
                    .and_then(|text| text.strip_suffix('"'));
                let text = text.and_then(unescaped).ok_or("body \"...\"")?;
                Answer::Body(Ok(Some(Bytes::from(text))))
            }
            (Question::EndOfData, "no") => Answer::EndOfData(Permission::Denied),
            (_, text) => return Err(format!("no such answer: {text}")),
        })
    }

    fn body(&mut self, _: Bytes) {}

    fn note_text(&mut self, note: &Note) -> String {
        note.to_string()
    }
}

fn token(token: String) -> Login {
    Login::Token {
        user: "user".to_owned(),
        token: Secret::new(token),
    }
}

fn login() -> Login {
    Login::Password {
        credentials: Credentials {
            user: "user".to_owned(),
            password: Secret::new("pencil".to_owned()),
        },
        nonce: "client".to_owned(),
    }
}

fn transaction(text: &str) -> Option<Transaction> {
    let (sender, rest) = text.strip_prefix("from ")?.split_once(" to ")?;
    let address = |word: &str| -> Option<Address> {
        let inner = word.strip_prefix('<')?.strip_suffix('>')?;
        inner.parse().ok()
    };
    let mut transaction = Transaction {
        sender: match sender {
            "<>" => ReversePath::Null,
            sender => ReversePath::Mailbox(address(sender)?),
        },
        recipients: Vec::new(),
        size: 7,
        needs: Needs::default(),
        options: SenderOptions::default(),
    };
    for word in rest.split(' ') {
        match word.split_once('=') {
            Some(("size", size)) => transaction.size = size.parse().ok()?,
            _ if word == "eight-bit" => transaction.needs.eight_bit = true,
            _ if word == "utf8-header" => transaction.needs.utf8_header = true,
            _ if word == "requiretls" => transaction.needs.tls = TlsNeed::Required,
            Some((name @ ("ret" | "envid" | "by" | "mt-priority" | "notify" | "orcpt"), value)) => {
                ask(&mut transaction, name, value)?;
            }
            _ => transaction.recipients.push(address(word)?),
        }
    }
    Some(transaction)
}

/// Adds what the sender asks for, with the names of the parameters in small letters. Those of RCPT
/// follow their recipient.
fn ask(transaction: &mut Transaction, name: &str, value: &str) -> Option<()> {
    let options = &mut transaction.options;
    match name {
        "ret" => options.message.returned = Some(value.parse().ok()?),
        "envid" => options.message.envelope_id = Some(value.parse().ok()?),
        "by" => options.message.deliver_by = Some(value.parse().ok()?),
        "mt-priority" => options.message.priority = Some(value.parse().ok()?),
        name => {
            let last = transaction.recipients.last().cloned();
            let last = options.recipients.entry(last?).or_default();
            if name == "notify" {
                last.notify = Some(value.parse().ok()?);
            } else {
                last.original = Some(value.parse().ok()?);
            }
        }
    }
    Some(())
}

/// Reads the escapes `\r`, `\n` and `\xHH`.
fn unescaped(text: &str) -> Option<String> {
    let mut parts = text.split('\\');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (byte, rest) = match part.split_at_checked(1)? {
            ("r", rest) => (b'\r', rest),
            ("n", rest) => (b'\n', rest),
            ("x", rest) => {
                let (digits, rest) = rest.split_at_checked(2)?;
                (u8::from_str_radix(digits, 16).ok()?, rest)
            }
            _ => return None,
        };
        bytes.push(byte);
        bytes.extend_from_slice(rest.as_bytes());
    }
    String::from_utf8(bytes).ok()
}

fn capabilities_text(server: &Capabilities) -> String {
    let mut text = String::new();
    for extension in Extension::ALL {
        if server.offers(extension) {
            let _ = write!(text, " {}", extension.keyword());
        }
    }
    for (name, limit) in [
        ("RCPTMAX", server.recipients),
        ("MAILMAX", server.transactions),
    ] {
        if let Some(limit) = limit {
            let _ = write!(text, " {name}={limit}");
        }
    }
    text
}

fn results_text(results: &[Outcome]) -> String {
    let result = |Outcome { to, result, .. }: &Outcome| {
        let (word, reply) = match result {
            RecipientResult::Sent(sent) => ("sent", sent.reply()),
            RecipientResult::Rejected(reply) => ("rejected", reply),
            RecipientResult::Deferred(reply) => ("deferred", reply),
            RecipientResult::Unanswered(reply) => ("unanswered", reply),
        };
        format!("<{to}> {word} {}", reply_text(reply))
    };
    let results: Vec<String> = results.iter().map(result).collect();
    if results.is_empty() {
        return "nothing".to_owned();
    }
    results.join("; ")
}

/// The numbers of a reply; the text only if there was no reply.
fn reply_text(reply: &RemoteReply) -> String {
    let status = reply.status().map(|status| format!(" {status}"));
    match reply.code() {
        Some(code) => format!("{code}{}", status.unwrap_or_default()),
        None => reply.to_string(),
    }
}
