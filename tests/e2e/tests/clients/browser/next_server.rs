//! The mail server of all other domains. It knows no name with "unknown" in it, and defers mail for
//! [`BUSY`] with a long reply.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use cassmail_testbed::{SmtpEvent, free_address, serve_smtp};

/// The domain whose mail is deferred.
pub(super) const BUSY: &str = "busy.example";

/// The port for mail between servers.
pub(super) const SMTP_PORT: u16 = 25;

/// A running server; it ends with the tests.
#[derive(Debug)]
pub(super) struct NextServer {
    pub(super) address: SocketAddr,
    state: Arc<State>,
}

#[derive(Debug, Default)]
struct State {
    accepts_all: AtomicBool,
    deferred: AtomicUsize,
}

impl NextServer {
    /// Listens on the loopback: on port 25 if the current user may do that.
    pub(super) fn start() -> Self {
        let address = free_address(SMTP_PORT).map(|address| (address, SMTP_PORT));
        Self::listen(address.unwrap_or((Ipv4Addr::LOCALHOST, 0)))
    }

    pub(super) fn listen(address: (Ipv4Addr, u16)) -> Self {
        let state = Arc::new(State::default());
        let served = Arc::clone(&state);
        let address = serve_smtp(address, move |event| served.reply(event));
        Self { address, state }
    }

    /// From now on, defers nothing.
    pub(super) fn accept_all(&self) {
        self.state.accepts_all.store(true, Ordering::Relaxed);
    }

    /// How many recipients it has deferred.
    pub(super) fn deferred(&self) -> usize {
        self.state.deferred.load(Ordering::Relaxed)
    }
}

impl State {
    fn reply(&self, event: SmtpEvent<'_>) -> Option<String> {
        match event {
            SmtpEvent::Connected => Some("220 mx.far.example ESMTP".to_owned()),
            SmtpEvent::Command(line) if line.starts_with("RCPT") => {
                Some(self.reply_to_recipient(line))
            }
            SmtpEvent::Command("DATA\r\n" | "QUIT\r\n") => None,
            _ => Some("250 OK".to_owned()),
        }
    }

    fn reply_to_recipient(&self, line: &str) -> String {
        if line.contains("unknown") {
            return "550 5.1.1 User unknown".to_owned();
        }
        if !line.contains(BUSY) || self.accepts_all.load(Ordering::Relaxed) {
            return "250 2.1.5 OK".to_owned();
        }
        self.deferred.fetch_add(1, Ordering::Relaxed);
        if line.contains("<img") {
            let code = "0123456789abcdef".repeat(20);
            return format!("452 4.2.2 <img src=r onerror=alert(1)> https://{BUSY}/help?{code}");
        }
        "452 4.2.2 The mailbox of the recipient is full; try again later".to_owned()
    }
}
