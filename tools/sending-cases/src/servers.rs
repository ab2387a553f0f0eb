//! The scripted servers of all cases, and the mail that they have received.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::host::Host;
use crate::session::Session;

/// What the servers remember from one connection to the next.
#[derive(Debug, Default)]
pub struct Servers {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The hosts that have had a connection.
    contacted: BTreeSet<IpAddr>,
    received: Vec<Arc<ReceivedMessage>>,
}

/// A message that a server has stored, whether or not its reply has reached the sender.
#[derive(Debug)]
pub struct ReceivedMessage {
    /// What followed `MAIL FROM:`.
    pub mail_argument: String,
    /// The accepted recipients.
    pub recipients: Vec<String>,
    /// The text, without the dots that were added for the transfer.
    pub text: Vec<u8>,
    pub(crate) host: &'static Host,
    pub(crate) has_tls: bool,
}

impl Servers {
    /// Begins the server's side of a connection to a host.
    pub fn accept(self: &Arc<Self>, host: &'static Host) -> Session {
        let is_first = self.state().contacted.insert(host.address);
        Session::new(Arc::clone(self), host, is_first)
    }

    /// All messages so far, in the order of their arrival.
    pub fn received(&self) -> Vec<Arc<ReceivedMessage>> {
        self.state().received.clone()
    }

    pub(crate) fn store(&self, message: ReceivedMessage) {
        self.state().received.push(Arc::new(message));
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
