//! What administrators see and change: accounts, quotas, mailboxes, the message trace, the audit
//! log and other administrators. The admin API and the command line both call this module.
//!
//! Read first: `accounts`, then `domains`.

pub mod accounts;
pub mod administrators;
pub mod aliases;
pub mod domains;
mod dry_run;
mod error;
pub mod mail;
mod older_nodes;
pub mod search;
mod writes;

pub use error::AdministrationError;

use std::sync::Arc;

use cassmail_directory::{Directory, LookupCache};
use cassmail_mail::Clock;
use cassmail_store::Store;

use self::accounts::ActingUser;
use self::domains::cap_ledger::CapLedger;
use self::domains::domain_figures::FiguresCache;
use crate::activity::Activity;
use crate::import::ImportTarget;
use crate::inbound::Inbound;
use crate::login::last_logins::LastLogins;
use crate::login::ldap::Ldap;
use crate::login::open_logins::OpenLogins;
use crate::login::password::Passwords;
use crate::old_server::OldServerTable;
use crate::policy::quota::Quotas;
use crate::policy::rate_limits::RateOptions;
use crate::policy::trash::TrashPolicy;
use crate::relays::Relays;
use crate::trace_recorder::TraceRecorder;

/// At most this many accounts of a page are read at once: in a cluster each read is a request.
const MAX_CONCURRENT_READS: usize = 16;

/// Manages domains, accounts and aliases.
#[derive(Clone)]
pub struct Administration {
    pub(crate) store: Arc<dyn Store>,
    /// The store that knows the versions of the other nodes. It is not `store` in a dry run.
    pub(crate) shared_store: Arc<dyn Store>,
    pub(crate) directory: Directory,
    pub(crate) passwords: Arc<Passwords>,
    pub(crate) ldap: Arc<Ldap>,
    pub(crate) quotas: Arc<Quotas>,
    pub(crate) trash: Arc<TrashPolicy>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) recorder: Option<Arc<TraceRecorder>>,
    pub(crate) relays: Arc<Relays>,
    /// None if incoming mail is not checked.
    pub(crate) inbound: Option<Arc<Inbound>>,
    pub(crate) old_servers: Arc<OldServerTable>,
    pub(crate) open_logins: Arc<OpenLogins>,
    pub(crate) last_logins: Arc<LastLogins>,
    pub(crate) figures: Arc<FiguresCache>,
    /// The configured sending limits.
    pub(crate) rates: RateOptions,
    /// Whether IMAP is on in this process.
    pub(crate) serves_imap: bool,
    /// Mailboxes that get messages of other servers now.
    pub(crate) import_targets: Arc<LookupCache<ImportTarget>>,
    /// When clients were last served.
    pub(crate) activity: Arc<Activity>,
    /// What is in use in domains with caps.
    pub(crate) cap_ledger: Arc<CapLedger>,
    /// None if an administrator makes the calls.
    pub(crate) acting_user: Option<Box<ActingUser>>,
}

/// The result of a change or a question.
pub(crate) type AdminResult<T> = Result<T, AdministrationError>;
