//! A slow POP3 server with one mailbox, from which an account moves to cassmail.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Clock as _;
use cassmail_pop3::client::{Failure, Login, Options, Session, TlsUse};
use cassmail_service::{FetchHandler, OldServerSession, OldServers, ServerUrl};
use cassmail_wire::{Handler as _, ProtocolSession as _, Step};

use crate::server::Launch;

/// The mailbox on the old server.
#[derive(Default)]
pub(crate) struct OldServer {
    messages: Vec<OldMessage>,
}

struct OldMessage {
    unique_id: String,
    text: Arc<str>,
    /// How long RETR takes.
    delay: Duration,
}

impl OldServer {
    pub(crate) fn add(&mut self, unique_id: String, text: Arc<str>, delay: Duration) {
        self.messages.push(OldMessage {
            unique_id,
            text,
            delay,
        });
    }

    /// The reply to a command, and how long it takes.
    fn reply(&self, line: &str) -> (String, Duration) {
        let round_trip = Duration::from_millis(20);
        match line.split_once(' ').unwrap_or((line, "")) {
            ("CAPA", _) => ("+OK\r\nUIDL\r\n.\r\n".to_owned(), round_trip),
            ("UIDL", _) => {
                let mut reply = "+OK\r\n".to_owned();
                for (number, message) in (1..).zip(&self.messages) {
                    let _ = write!(reply, "{number} {}\r\n", message.unique_id);
                }
                (reply + ".\r\n", round_trip)
            }
            ("RETR", number) => {
                let number: usize = number.parse().expect("the number of a message");
                let message = &self.messages[number - 1];
                (format!("+OK\r\n{}.\r\n", message.text), message.delay)
            }
            _ => ("+OK\r\n".to_owned(), round_trip),
        }
    }
}

/// The connections of one process to the old server.
pub(crate) struct OldServerConnections(pub(crate) Arc<Launch>);

impl OldServers for OldServerConnections {
    fn run<'a>(
        &'a self,
        _: &'a ServerUrl,
        login: Login,
        mut handler: FetchHandler,
    ) -> OldServerSession<'a> {
        Box::pin(async move {
            let result = self.drive(login, &mut handler).await;
            (handler, result)
        })
    }
}

impl OldServerConnections {
    async fn drive(&self, login: Login, handler: &mut FetchHandler) -> Result<(), Failure> {
        let Launch { run, clock, .. } = &*self.0;
        let mut session = Session::new(Options {
            tls: TlsUse::Never,
            login,
            timeout: Duration::from_mins(1),
        });
        session.tick(clock.now());
        session.receive(b"+OK\r\n");
        loop {
            let mut output = Vec::new();
            let step = session.next(&mut output);
            for line in String::from_utf8_lossy(&output).lines() {
                let (reply, delay) = run.old_server.lock().reply(line);
                clock.after(delay).await;
                session.receive(reply.as_bytes());
            }
            match step {
                Step::Ask(question) => session.answer(handler.answer(question).await),
                Step::Body(piece) => handler.body(piece).await,
                Step::Note(note) => handler.note(note),
                Step::Close(_) => return session.failure().cloned().map_or(Ok(()), Err),
                Step::Idle { .. } | Step::Flush => {}
                Step::StartTls => unreachable!("the old server offers no TLS"),
            }
        }
    }
}
