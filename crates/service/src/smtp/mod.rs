//! SMTP: decides which senders and recipients are accepted, and stores messages.
//!
//! These steps make a 250 true, in this order:
//!
//! 1. RCPT: every recipient is resolved to accounts, of which one must have room; nothing is stored
//!    yet. Only users may name recipients at other servers; aliases may forward there.
//! 2. Begin: the trace fields are written in front of the body (they are final now, so sizes are
//!    exact). A crash from here on leaves bytes that no mailbox lists; the store removes them.
//! 3. The body streams into the store's writer; a slow store slows the client.
//! 4. Commit: one call makes body, listing and the queue entries for other servers durable, or
//!    nothing: **the point of acceptance**. The session makes the 250 from its receipt.
//!
//! A message that is checked is held first, and takes steps 2 and 3 at its end: see `checked.rs`.
//! `message_state.rs` has the states in which a message can be until step 4.
//!
//! A failure before step 4 is answered 4xx and leaves nothing. If the outcome of step 4 is unknown,
//! the answer is 451: when the sender tries again, there may be a second copy, never a lost one.

mod arrival_reports;
mod automatic;
mod checked;
mod connection;
mod copies;
mod forwards;
mod future_release;
mod header_end;
mod junk;
mod letter;
mod message;
mod message_state;
mod outgoing_copy;
mod remote;
pub(crate) mod sender_rules;
mod sending;
mod trace_records;
mod transaction;
mod vacation;
mod withheld_forwards;
mod without_login;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cassmail_directory::Directory;
use cassmail_mail::{AccountId, Clock, IdMinter, MessageId};
use cassmail_outbound::{Forwarder, MailSigner, Outbound, RecipientCheck};
use cassmail_store::Store;

use crate::events::Events;
use crate::inbound::Inbound;
use crate::login::Logins;
use crate::policy::quota::Quotas;
use crate::policy::rate_limits::{RateLimits, RateOptions};
use crate::policy::retention::TrustedClock;
use crate::policy::session_count::SessionCounter;
use crate::relays::{Proxies, Relays};

pub(crate) use automatic::AutomaticMessage;
pub use connection::SmtpHandler;
pub use header_end::HeaderEnd;
pub use letter::Letter;
pub(crate) use letter::system_author;
pub(crate) use transaction::Transaction;

/// Options of the SMTP service.
#[derive(Debug, Clone)]
pub struct SmtpOptions {
    /// The name of this server in `Received`.
    pub hostname: String,
    /// A message with more `Received` fields than this is refused as a loop.
    pub max_hops: usize,
    /// Rate limits of sources and accounts.
    pub rates: RateOptions,
    /// Sessions that an account may have at once.
    pub sessions_per_account: usize,
    /// How long a client waits for the answer to the end of its message (RFC 5321 4.5.3.2.6 demands
    /// ten minutes; some clients wait less).
    pub reply_timeout: Duration,
    /// Checks the recipients at other servers that users name. None: they are refused.
    pub remote_recipients: Option<RecipientCheck>,
    /// The proxies of all listeners.
    pub proxies: Proxies,
}

/// What all SMTP handlers share.
pub struct SmtpService {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) directory: Directory,
    pub(crate) logins: Arc<Logins>,
    pub(crate) quotas: Arc<Quotas>,
    pub(crate) relays: Arc<Relays>,
    pub(crate) minter: Arc<IdMinter>,
    pub(crate) clock: Arc<dyn Clock>,
    /// Dates messages.
    pub(crate) trusted_clock: Arc<TrustedClock>,
    pub(crate) events: Arc<Events>,
    pub(crate) rates: RateLimits,
    pub(crate) session_counter: Arc<SessionCounter>,
    /// Sends messages to other servers, if that has been started.
    pub(crate) outbound: OnceLock<Arc<Outbound>>,
    /// Signs mail to other servers; none if it is sent unsigned.
    pub(crate) signer: Option<Arc<MailSigner>>,
    /// Chooses the senders of what aliases forward.
    pub(crate) forwarder: Arc<Forwarder>,
    /// Checks incoming mail; none if that is off.
    pub(crate) inbound: Option<Arc<Inbound>>,
    /// Whether IMAP is on in this process.
    pub(crate) serves_imap: bool,
    pub(crate) options: SmtpOptions,
}

impl SmtpService {
    /// The number of open SMTP sessions of each account that has logged in.
    pub(crate) fn sessions(&self) -> Vec<(AccountId, usize)> {
        self.session_counter.all()
    }

    /// Creates the ID of a message, whose time says from now on how old the message is.
    pub(crate) fn mint(&self) -> MessageId {
        self.minter.mint(self.trusted_clock.message_time())
    }
}
