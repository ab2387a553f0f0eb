//! The next server for relayed mail: it notes what it has done with each message of
//! `cassmail-bench`, and stores nothing.

use std::collections::HashMap;
use std::io::{self, BufRead, BufReader, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Result, bail};

use super::clock;

/// What has become of each message here, by its token.
pub(super) type Arrivals = HashMap<String, Arrival>;

/// What has become of a message here.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Arrival {
    /// When MAIL came for the first time, in microseconds since 1970.
    pub(super) began: u64,
    /// How often it was accepted.
    pub(super) accepted: u64,
    /// How often it was refused for good.
    pub(super) rejected: u64,
}

/// How the server treats its clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Manners {
    /// The receiver accepts everything at once.
    Obliging,
    /// The receiver takes half a second for each message, as if it scanned the text. Of ten
    /// messages it accepts two only when they come again, and rejects one.
    Difficult,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Accepted,
    Deferred,
    Rejected,
}

/// A running server; it ends with the process.
#[derive(Debug)]
pub(super) struct Receiver {
    port: u16,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    manners: Manners,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    arrivals: Arrivals,
    unconfirmed: u64,
}

impl Receiver {
    pub(super) fn start(manners: Manners) -> Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let port = listener.local_addr()?.port();
        let state = Mutex::default();
        let shared = Arc::new(Shared { manners, state });
        let served = Arc::clone(&shared);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let served = Arc::clone(&served);
                thread::spawn(move || served.serve(&stream));
            }
        });
        Ok(Self { port, shared })
    }

    pub(super) fn port(&self) -> u16 {
        self.port
    }

    /// What has become of all messages so far.
    pub(super) fn arrivals(&self) -> Arrivals {
        self.shared.state().arrivals.clone()
    }

    /// How many connections have ended right after a message was accepted: their clients may not
    /// know that, and may send it again.
    pub(super) fn unconfirmed(&self) -> u64 {
        self.shared.state().unconfirmed
    }

    /// Waits until this number of messages have arrived, and forgets them.
    pub(super) fn take(&self, count: u64, timeout: Duration) -> Result<Arrivals> {
        let given_up = clock::now() + timeout;
        loop {
            let mut state = self.shared.state();
            if state.arrivals.len() as u64 >= count {
                return Ok(std::mem::take(&mut state.arrivals));
            }
            if clock::now() > given_up {
                bail!("{} of {count} messages were relayed", state.arrivals.len());
            }
            drop(state);
            thread::sleep(Duration::from_millis(10));
        }
    }
}

impl Manners {
    /// Refusals are spread evenly: after several in a row, a sender would send nothing for a while.
    fn verdict(self, token: &str, is_first: bool) -> Verdict {
        match (self, number_in(token) % 10) {
            (Self::Difficult, 3 | 6) if is_first => Verdict::Deferred,
            (Self::Difficult, 9) => Verdict::Rejected,
            _ => Verdict::Accepted,
        }
    }

    fn takes(self) -> Duration {
        match self {
            Self::Obliging => Duration::ZERO,
            Self::Difficult => Duration::from_millis(500),
        }
    }
}

impl Verdict {
    fn reply(self) -> &'static [u8] {
        match self {
            Self::Accepted => b"250 2.0.0 OK\r\n",
            Self::Deferred => b"451 4.3.0 Not now\r\n",
            Self::Rejected => b"554 5.6.0 Not wanted\r\n",
        }
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn serve(&self, stream: &TcpStream) {
        let mut is_unconfirmed = false;
        // A sender that breaks its connection sends again.
        drop(self.talk(stream, &mut is_unconfirmed));
        self.state().unconfirmed += u64::from(is_unconfirmed);
    }

    /// Sets `is_unconfirmed` from the acceptance of a message until the next command.
    fn talk(&self, stream: &TcpStream, is_unconfirmed: &mut bool) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let mut output = stream;
        let mut input = BufReader::with_capacity(64 * 1024, stream);
        output.write_all(b"220 next.example ESMTP\r\n")?;
        let mut line = Vec::new();
        let mut began = 0;
        while input.read_until(b'\n', &mut line)? > 0 {
            *is_unconfirmed = false;
            let verb = line.get(..4).unwrap_or_default().to_ascii_uppercase();
            let reply: &[u8] = match verb.as_slice() {
                b"EHLO" => b"250-next.example\r\n250-8BITMIME\r\n250 PIPELINING\r\n",
                b"MAIL" => {
                    began = clock::unix_micros();
                    b"250 2.1.0 OK\r\n"
                }
                b"DATA" => {
                    output.write_all(b"354 Go on\r\n")?;
                    let verdict = self.receive(token(&mut input)?, began);
                    *is_unconfirmed = verdict == Verdict::Accepted;
                    thread::sleep(self.manners.takes());
                    verdict.reply()
                }
                b"QUIT" => return output.write_all(b"221 2.0.0 Bye\r\n"),
                _ => b"250 2.0.0 OK\r\n",
            };
            output.write_all(reply)?;
            line.clear();
        }
        Ok(())
    }

    /// Notes a message that has arrived whole.
    fn receive(&self, token: String, began: u64) -> Verdict {
        let mut state = self.state();
        let is_first = !state.arrivals.contains_key(&token);
        let verdict = self.manners.verdict(&token, is_first);
        let arrival = state.arrivals.entry(token).or_insert(Arrival {
            began,
            ..Arrival::default()
        });
        arrival.accepted += u64::from(verdict == Verdict::Accepted);
        arrival.rejected += u64::from(verdict == Verdict::Rejected);
        verdict
    }
}

/// The number of a message in its run, from its token.
fn number_in(token: &str) -> u64 {
    let number = token.rsplit_once('-');
    let number = number.and_then(|(_, number)| u64::from_str_radix(number, 16).ok());
    number.unwrap_or_default()
}

/// Reads a message to its end, and returns its token.
fn token(input: &mut impl BufRead) -> io::Result<String> {
    let mut token = String::new();
    let mut line = Vec::new();
    while input.read_until(b'\n', &mut line)? > 0 {
        if line == b".\r\n" {
            return Ok(token);
        }
        if let Some(text) = line.strip_prefix(b"X-Bench-Token: ") {
            token = String::from_utf8_lossy(text.trim_ascii_end()).into_owned();
        }
        line.clear();
    }
    Err(io::ErrorKind::UnexpectedEof.into())
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::{Ipv4Addr, Shutdown, TcpStream};
    use std::time::Duration;

    use super::{Arrival, Manners, Receiver, Verdict};

    #[test]
    fn a_difficult_server_defers_some_messages_once_and_rejects_others() {
        let verdict = |number: u64, is_first| {
            let token = format!("{:016x}-{number:016x}", 7);
            Manners::Difficult.verdict(&token, is_first)
        };
        assert_eq!(verdict(13, true), Verdict::Deferred);
        assert_eq!(verdict(13, false), Verdict::Accepted);
        assert_eq!(verdict(19, false), Verdict::Rejected);
        let accepted = (0..10).filter(|&number| verdict(number, true) == Verdict::Accepted);
        assert_eq!(accepted.count(), 7);
    }

    #[test]
    fn a_connection_that_ends_after_an_accepted_message_is_unconfirmed() {
        let receiver = Receiver::start(Manners::Obliging).unwrap();
        for end in ["QUIT\r\n", ""] {
            let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, receiver.port())).unwrap();
            let dialogue = format!("MAIL\r\nDATA\r\nX-Bench-Token: 1-a\r\n\r\n.\r\n{end}");
            stream.write_all(dialogue.as_bytes()).unwrap();
            stream.shutdown(Shutdown::Write).unwrap();
            stream.read_to_end(&mut Vec::new()).unwrap();
        }
        let arrivals = receiver.take(1, Duration::from_mins(1)).unwrap();
        let Arrival {
            accepted, rejected, ..
        } = arrivals["1-a"];
        assert_eq!((accepted, rejected), (2, 0));
        assert_eq!(receiver.unconfirmed(), 1);
    }
}
