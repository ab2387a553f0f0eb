//! The neighbour: a normal client that delivers and fetches mail during the attacks, and measures
//! how long that takes.
//!
//! It uses blocking sockets in a thread of its own: this way it measures the server, and not the
//! many attackers in this process.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use serde::Serialize;

use crate::clock;

/// The addresses and the mailbox of the neighbour.
#[derive(Debug)]
pub(super) struct Neighbour {
    pub(super) smtp: SocketAddr,
    pub(super) pop3: SocketAddr,
    pub(super) mailbox: String,
    pub(super) password: String,
}

/// How the neighbour was served.
#[derive(Debug, Default, Serialize)]
pub(crate) struct NeighbourResult {
    /// Mails that were delivered.
    pub(crate) deliveries: u64,
    /// Sessions that fetched and removed all mail.
    pub(crate) polls: u64,
    pub(crate) failures: u64,
    pub(crate) first_failure: Option<String>,
    /// The longest time of a delivery or session, from connecting to the last answer.
    pub(crate) slowest_ms: f64,
}

/// Time after which an operation has failed, much longer than any user would wait.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause between two connections; stays well below the number that one source may open in a minute.
const CONNECTION_INTERVAL: Duration = Duration::from_millis(250);

impl NeighbourResult {
    /// Whether there was any operation, and none failed.
    pub(super) fn is_good(&self) -> bool {
        self.failures == 0 && self.deliveries > 0 && self.polls > 0
    }

    fn add(&mut self, what: &str, done: Result<()>, took: Duration) -> bool {
        self.slowest_ms = self.slowest_ms.max(took.as_secs_f64() * 1e3);
        let Err(error) = done else { return true };
        self.failures += 1;
        let text = format!("{what}, after {} ms: {error:#}", took.as_millis());
        self.first_failure.get_or_insert(text);
        false
    }
}

impl Neighbour {
    /// Delivers and polls a few times, so that the server has created what it needs for the first
    /// client.
    pub(super) fn warm_up(&self) -> Result<()> {
        for _ in 0..5 {
            deliver(self.smtp, &self.mailbox, b"Subject: warm\r\n\r\nup\r\n")?;
            self.poll()?;
        }
        Ok(())
    }

    /// Delivers and polls until the scene is over, at least once.
    pub(super) fn live(&self, is_over: &AtomicBool) -> NeighbourResult {
        let mut served = NeighbourResult::default();
        loop {
            let begun = clock::now();
            let done = deliver(self.smtp, &self.mailbox, b"Subject: x\r\n\r\nhello\r\n");
            if served.add("delivery", done, clock::now().duration_since(begun)) {
                served.deliveries += 1;
            }
            let begun = clock::now();
            let done = self.poll();
            if served.add("poll", done, clock::now().duration_since(begun)) {
                served.polls += 1;
            }
            if is_over.load(Ordering::Relaxed) {
                return served;
            }
            thread::sleep(CONNECTION_INTERVAL);
        }
    }

    /// Logs in, removes all messages, and quits.
    fn poll(&self) -> Result<()> {
        let mut dialogue = Dialogue::begin(self.pop3)?;
        dialogue.expect("+OK")?;
        dialogue.ask(&format!("USER {}", self.mailbox), "+OK")?;
        dialogue.ask(&format!("PASS {}", self.password), "+OK")?;
        let stat = dialogue.ask("STAT", "+OK ")?;
        let count = stat.split(' ').nth(1).and_then(|count| count.parse().ok());
        let count: u32 = count.with_context(|| format!("STAT said {stat}"))?;
        for number in 1..=count {
            dialogue.ask(&format!("DELE {number}"), "+OK")?;
        }
        dialogue.ask("QUIT", "+OK").map(|_| ())
    }
}

/// Delivers a message to a mailbox; no line of it may begin with a dot.
pub(super) fn deliver(smtp: SocketAddr, mailbox: &str, message: &[u8]) -> Result<()> {
    let mut dialogue = Dialogue::begin(smtp)?;
    dialogue.expect("220 ")?;
    dialogue.ask("HELO neighbour.example", "250 ")?;
    dialogue.ask("MAIL FROM:<neighbour@example.net>", "250 ")?;
    dialogue.ask(&format!("RCPT TO:<{mailbox}>"), "250 ")?;
    dialogue.ask("DATA", "354 ")?;
    dialogue.stream.get_mut().write_all(message)?;
    dialogue.ask(".", "250 ")?;
    dialogue.ask("QUIT", "221 ").map(|_| ())
}

/// A dialogue, line by line.
struct Dialogue {
    stream: BufReader<TcpStream>,
}

impl Dialogue {
    fn begin(address: SocketAddr) -> Result<Self> {
        let stream =
            TcpStream::connect_timeout(&address, OPERATION_TIMEOUT).context("connecting")?;
        stream.set_read_timeout(Some(OPERATION_TIMEOUT))?;
        stream.set_write_timeout(Some(OPERATION_TIMEOUT))?;
        stream.set_nodelay(true)?;
        Ok(Self {
            stream: BufReader::new(stream),
        })
    }

    fn ask(&mut self, line: &str, wanted: &str) -> Result<String> {
        let line = [line, "\r\n"].concat();
        self.stream.get_mut().write_all(line.as_bytes())?;
        self.expect(wanted)
            .with_context(|| format!("after {}", line.trim_end()))
    }

    fn expect(&mut self, wanted: &str) -> Result<String> {
        let mut line = String::new();
        self.stream.read_line(&mut line)?;
        if !line.starts_with(wanted) {
            bail!("{:?} instead of {wanted}", line.trim_end());
        }
        Ok(line.trim_end().to_owned())
    }
}
