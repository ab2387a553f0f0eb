//! What sending needs from the rest of the server.

use std::fmt;
use std::sync::Arc;

use cassmail_directory::{Directory, Receiver};
use cassmail_dns::Resolver;
use cassmail_mail::{Clock, UnixTime};
use cassmail_store::traces::EventKind;
use cassmail_store::{Store, StoreResult};
use cassmail_telemetry::Metrics;
use cassmail_wire::HttpsClient;
use futures_util::future::BoxFuture;

use crate::enqueue::forwarding::Forwarder;
use crate::enqueue::signing::MailSigner;
use crate::options::OutboundOptions;

/// The resolver, the HTTPS client and the options with which mail is sent.
#[derive(Clone)]
pub struct OutboundSetup {
    /// Looks up MX, address, TLSA and TXT records.
    pub resolver: Arc<dyn Resolver>,
    /// Fetches MTA-STS policies and posts TLS reports. Without a client, only the policies in the
    /// store are known.
    pub web: Option<Arc<dyn HttpsClient>>,
    /// How mail is sent.
    pub options: OutboundOptions,
}

impl fmt::Debug for OutboundSetup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("OutboundSetup");
        shown
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

/// The parts of the server that sending shares with receiving.
pub struct OutboundContext {
    /// Has the queue, and the mailboxes that get DSNs.
    pub store: Arc<dyn Store>,
    /// The clock of the process.
    pub clock: Arc<dyn Clock>,
    /// The time by which queue entries age. Unlike the wall clock, it continues steadily while the
    /// clock contradicts the store.
    pub trusted_time: Box<dyn Fn() -> UnixTime + Send + Sync>,
    /// Knows which domains are served here, and who gets a DSN.
    pub directory: Directory,
    /// Finds the original senders of forwarded mail.
    pub forwarder: Arc<Forwarder>,
    /// Signs DSNs and TLS reports; none if nothing is signed.
    pub signer: Option<Arc<MailSigner>>,
    /// Limits the undeliverable forwards that a postmaster gets.
    pub quotas: Arc<dyn MailboxQuotas>,
    /// The metrics of the process.
    pub metrics: Arc<Metrics>,
    /// Records an event in the message trace; none if the trace is off.
    pub trace: Option<TraceSink>,
}

/// Records an event in the message trace.
pub type TraceSink = Box<dyn Fn(EventKind) + Send + Sync>;

/// Ends a quota reservation. Its argument is the result of storing the message.
pub type EndReservation = Box<dyn FnOnce(&StoreResult<()>) + Send + Sync>;

/// The quotas of the mailboxes of this server.
pub trait MailboxQuotas: Send + Sync {
    /// Reserves room for a message of `size` bytes; none if no receiver has room.
    fn reserve_room(
        self: Arc<Self>,
        receivers: &[Receiver],
        size: u64,
    ) -> BoxFuture<'_, Option<EndReservation>>;
}
