//! A mail server that counts the messages that it receives and can delay its replies.
//!
//! Between the final dot and its reply, a sender does not know whether its message has arrived.
//! That is the worst moment for a kill, so tests keep senders there.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Result, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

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
    ///
    /// # Panics
    ///
    /// If no port is free.
    pub fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port is free");
        let port = listener.local_addr().expect("it has an address").port();
        let shared = Arc::new(Shared::default());
        let accepted = Arc::clone(&shared);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let shared = Arc::clone(&accepted);
                thread::spawn(move || shared.serve(stream));
            }
        });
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
    ///
    /// # Panics
    ///
    /// If they do not arrive within `limit`.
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

    fn serve(&self, stream: TcpStream) {
        self.state().connections += 1;
        // A sender that is killed breaks its connection.
        drop(self.talk(stream));
        self.state().connections -= 1;
    }

    fn talk(&self, stream: TcpStream) -> Result<()> {
        let mut output = stream.try_clone()?;
        let mut input = BufReader::new(stream);
        output.write_all(b"220 next.example ESMTP\r\n")?;
        let mut line = String::new();
        while input.read_line(&mut line)? > 0 {
            let verb = line.get(..4).unwrap_or_default().to_ascii_uppercase();
            let reply: &[u8] = match verb.as_str() {
                "EHLO" => b"250-next.example\r\n250-8BITMIME\r\n250 PIPELINING\r\n",
                "DATA" => {
                    output.write_all(b"354 Go on\r\n")?;
                    let subject = subject(&mut input)?;
                    if self.state().defers {
                        b"451 4.3.2 Come back later\r\n"
                    } else {
                        self.arrived(subject);
                        b"250 2.0.0 Queued\r\n"
                    }
                }
                "QUIT" => return output.write_all(b"221 2.0.0 Bye\r\n"),
                _ => b"250 2.0.0 OK\r\n",
            };
            output.write_all(reply)?;
            line.clear();
        }
        Ok(())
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

/// Reads a message to its final dot.
fn subject(input: &mut impl BufRead) -> Result<String> {
    let mut subject = None;
    let mut line = Vec::new();
    while input.read_until(b'\n', &mut line)? > 0 && line != b".\r\n" {
        if let (None, Some(text)) = (&subject, line.strip_prefix(b"Subject: ")) {
            subject = Some(String::from_utf8_lossy(text.trim_ascii_end()).into_owned());
        }
        line.clear();
    }
    // Without its final dot, a message has not arrived.
    let is_whole = line == b".\r\n";
    subject
        .filter(|_| is_whole)
        .ok_or_else(|| std::io::ErrorKind::UnexpectedEof.into())
}
