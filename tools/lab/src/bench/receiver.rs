//! The next server for relayed mail: it notes what it has done with each message of
//! `cassmail-bench`, and stores nothing.

use std::collections::HashMap;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow};
use cassmail_testbed::{SmtpEvent, Wait, field_value, serve_smtp};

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

#[derive(Debug, Clone, Default)]
struct Session {
    /// The time of the last MAIL, in microseconds since 1970.
    began: u64,
    /// True from the acceptance of a message until the next command.
    is_unconfirmed: bool,
}

impl Receiver {
    pub(super) fn start(manners: Manners) -> Self {
        let state = Mutex::default();
        let shared = Arc::new(Shared { manners, state });
        let (served, mut session) = (Arc::clone(&shared), Session::default());
        let reply = move |event: SmtpEvent<'_>| served.reply(&mut session, event);
        let port = serve_smtp((Ipv4Addr::LOCALHOST, 0), reply).port();
        Self { port, shared }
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
        let wait = Wait::up_to(timeout).every(Duration::from_millis(10));
        wait.until_ok(|| {
            let mut state = self.shared.state();
            let arrived = state.arrivals.len() as u64;
            if arrived < count {
                return Err(arrived);
            }
            Ok(std::mem::take(&mut state.arrivals))
        })
        .map_err(|arrived| anyhow!("{arrived} of {count} messages were relayed"))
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
    fn reply(self) -> &'static str {
        match self {
            Self::Accepted => "250 2.0.0 OK",
            Self::Deferred => "451 4.3.0 Not now",
            Self::Rejected => "554 5.6.0 Not wanted",
        }
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn reply(&self, session: &mut Session, event: SmtpEvent<'_>) -> Option<String> {
        match event {
            SmtpEvent::Connected => {}
            SmtpEvent::Command(line) => {
                session.is_unconfirmed = false;
                if line.starts_with("MAIL") {
                    session.began = clock::unix_micros();
                }
            }
            SmtpEvent::Message(message) => {
                let token = field_value(message, "X-Bench-Token: ").unwrap_or_default();
                let verdict = self.receive(token, session.began);
                session.is_unconfirmed = verdict == Verdict::Accepted;
                thread::sleep(self.manners.takes());
                return Some(verdict.reply().to_owned());
            }
            SmtpEvent::Closed => self.state().unconfirmed += u64::from(session.is_unconfirmed),
        }
        None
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
        let receiver = Receiver::start(Manners::Obliging);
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
