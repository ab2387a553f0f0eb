//! Drives a session and its handler without a socket.

use std::task::{Context, Waker};

use cassmail_imap_service::ImapHandler;
use cassmail_service::Pop3Handler;
use cassmail_wire::{CloseReason, Handler, ProtocolSession, Step};

use crate::reply::Reply;

pub(crate) type Imap = Connection<ImapHandler>;
pub(crate) type Pop3 = Connection<Pop3Handler>;

pub(crate) struct Connection<H: Handler> {
    pub(crate) session: H::Session,
    pub(crate) handler: H,
    /// None while the connection is open.
    pub(crate) close_reason: Option<CloseReason>,
    /// Called after each answer of the handler. Returns how many turns other tasks get before the
    /// session continues.
    pub(crate) after_answer: Box<dyn FnMut() -> usize>,
}

impl<H: Handler> Connection<H> {
    /// Opens a connection, and reads its greeting.
    pub(crate) async fn open(session: H::Session, handler: H) -> Self {
        let mut connection = Self {
            session,
            handler,
            close_reason: None,
            after_answer: Box::new(|| 0),
        };
        connection.send("").await;
        connection
    }

    /// Sends input, and returns the output until the session waits or has ended.
    pub(crate) async fn send(&mut self, input: &str) -> String {
        let mut context = Context::from_waker(Waker::noop());
        let mut output = Vec::new();
        let mut sent = Vec::new();
        self.check_login();
        self.session.receive(input.as_bytes());

        while self.close_reason.is_none() {
            match self.session.next(&mut output) {
                Step::Flush => sent.append(&mut output),
                Step::Ask(question) => {
                    let answer = Box::pin(self.handler.answer(question)).await;
                    give_turns((self.after_answer)()).await;
                    self.session.answer(answer);
                    self.check_login();
                }
                Step::Body(piece) => self.handler.body(piece).await,
                Step::Note(note) => self.handler.note(note),
                Step::StartTls => panic!("these sessions have TLS from the start"),
                Step::Idle { .. } if self.handler.poll_changed(&mut context).is_ready() => {
                    self.session.changed();
                }
                Step::Idle { .. } => break,
                Step::Close(reason) => {
                    self.handler.closed(&self.session, reason);
                    self.close_reason = Some(reason);
                }
            }
        }
        sent.append(&mut output);
        String::from_utf8(sent).unwrap()
    }

    /// As in the server, this happens before input and after each answer.
    fn check_login(&mut self) {
        let mut context = Context::from_waker(Waker::noop());
        if self.handler.poll_revoked(&mut context).is_ready() {
            self.session.revoke();
        }
    }
}

impl Imap {
    /// Sends a command with the tag `a`.
    pub(crate) async fn run(&mut self, command: &str) -> Reply {
        Reply::parse(&self.send(&format!("a {command}\r\n")).await)
    }

    /// Sends a command that has to succeed.
    pub(crate) async fn ok(&mut self, command: &str) -> Reply {
        let reply = self.run(command).await;
        assert!(reply.is_ok(), "{command:.80}: {}", reply.completion);
        reply
    }

    /// What the session sends without being asked.
    pub(crate) async fn listen(&mut self) -> Reply {
        Reply::parse(&self.send("").await)
    }
}

/// An APPEND to the INBOX. `attributes` are its flags and its date.
pub(crate) fn append(attributes: &str, text: &str) -> String {
    let start = format!("APPEND INBOX {attributes}");
    format!("{} {{{}+}}\r\n{text}", start.trim_end(), text.len())
}

pub(crate) async fn give_turns(count: usize) {
    for _ in 0..count {
        tokio::task::yield_now().await;
    }
}

/// Lets the other tasks of a test continue as far as they can.
pub(crate) async fn let_others_work() {
    give_turns(100).await;
}
