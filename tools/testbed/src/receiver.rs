//! A mail server that counts the messages that it receives and can delay its replies.
//!
//! Between the final dot and its reply, a sender does not know whether its message has arrived.
//! That is the worst moment for a kill, so tests keep senders there.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::Duration;

use crate::{SmtpEvent, field_value, serve_smtp};

/// A running server; it ends with the tests.
#[derive(Debug)]
pub struct MailReceiver {
    port: u16,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// How often each message has arrived, by its subject.
    copies: BTreeMap<String, usize>,
    /// Final dots get no reply once more different messages than this have arrived.
    answered: usize,
    /// Whether messages are refused for now.
    defers: bool,
    connections: usize,
}

const NOT_POISONED: &str = "no thread panics while it holds the lock";

impl MailReceiver {
    /// Starts a server that does not reply to final dots yet.
    pub fn start() -> Self {
        let shared = Arc::new(Shared::default());
        let served = Arc::clone(&shared);
        let port = serve_smtp((Ipv4Addr::LOCALHOST, 0), move |event| served.reply(event)).port();
        Self { port, shared }
    }

    /// The receiver's port on the loopback.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// From now on, replies to final dots until more than this number of different messages have
    /// arrived.
    pub fn answer_until(&self, messages: usize) {
        self.shared.state().answered = messages;
        self.shared.changed.notify_all();
    }

    /// From now on, refuses all messages for now, or accepts them again.
    pub fn defer(&self, defers: bool) {
        self.shared.state().defers = defers;
    }

    /// Waits until this number of different messages have arrived.
    #[track_caller]
    pub fn wait_for(&self, messages: usize, limit: Duration) {
        let is_missing = |state: &mut State| state.copies.len() < messages;
        let state = self.shared.state();
        let waited = self
            .shared
            .changed
            .wait_timeout_while(state, limit, is_missing);
        let arrived = waited.expect(NOT_POISONED).0.copies.len();
        assert!(arrived >= messages, "{arrived} of {messages} arrived");
    }

    /// The number of open connections.
    pub fn connections(&self) -> usize {
        self.shared.state().connections
    }

    /// How often each message has arrived, by its subject.
    pub fn copies(&self) -> BTreeMap<String, usize> {
        self.shared.state().copies.clone()
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect(NOT_POISONED)
    }

    fn reply(&self, event: SmtpEvent<'_>) -> Option<String> {
        match event {
            SmtpEvent::Connected => self.state().connections += 1,
            SmtpEvent::Closed => self.state().connections -= 1,
            SmtpEvent::Command(_) => {}
            SmtpEvent::Message(message) => {
                let defers = self.state().defers;
                match field_value(message, "Subject: ") {
                    Some(subject) if !defers => self.arrived(subject),
                    _ => return Some("451 4.3.2 Come back later".to_owned()),
                }
            }
        }
        None
    }

    /// Counts a message, and waits until the final dot may get its reply.
    fn arrived(&self, subject: String) {
        let mut state = self.state();
        *state.copies.entry(subject).or_default() += 1;
        self.changed.notify_all();
        let is_held = |state: &mut State| state.copies.len() > state.answered;
        drop(self.changed.wait_while(state, is_held));
    }
}
