//! The options of a store.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, IdMinter};
use cassmail_store::encryption::Keyring;
use cassmail_store::folders::DEFAULT_CACHE_SIZE;

use crate::Encryption;

/// How a store is opened.
#[derive(Clone)]
pub struct Options {
    /// Some nodes of the own data center, as `address` or `address:port`.
    pub contact_points: Vec<String>,
    /// The own data center, as Cassandra calls it: requests go to its nodes only.
    pub data_center: String,
    /// Where the tables are.
    pub keyspace: String,
    /// The login of cassmail, if Cassandra asks for one.
    pub login: Option<Login>,
    /// Gives the present password for each new connection; without it, that of `login` stays.
    pub password_source: Option<PasswordSource>,
    /// How connections are encrypted, if they are.
    pub encryption: Option<Encryption>,
    /// The keys for encrypted mail.
    pub keyring: Keyring,
    /// What to do when a node acknowledges writes before they are on its disk.
    pub commit_log: CommitLog,
    /// At most this many requests run at once; more wait.
    pub in_flight: usize,
    /// Maximum number of listed messages whose locations are cached without an open session.
    pub location_cache_capacity: usize,
    /// Memory for the views of folders that no IMAP session has open, in bytes.
    pub folder_cache: u64,
    /// How long a writer trusts what it has read of an account and its directory: see
    /// [`Store::address_ttl`](cassmail_store::Store::address_ttl). All nodes need the same value,
    /// of at most ten minutes.
    pub address_ttl: Duration,
    /// Mints the IDs of this process. Such an ID, seen for the first time, needs no check whether
    /// it was used before. It is renewed when the wall clock has jumped.
    pub minted_by: Option<Arc<IdMinter>>,
    /// The time.
    pub clock: Arc<dyn Clock>,
}

/// Reads a password, or says why it cannot.
pub type PasswordSource = Arc<dyn Fn() -> Result<String, String> + Send + Sync>;

/// A user of Cassandra.
#[derive(Clone)]
pub struct Login {
    /// The user's name.
    pub user: String,
    /// The user's password.
    pub password: String,
}

/// What to do when a node acknowledges writes before they are on its disk (`periodic`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum CommitLog {
    /// Refuse to start: a 250 would be a bet on the next ten seconds.
    #[default]
    MustBeSynced,
    /// Start and warn: the administrator bets that not all data centers lose power at once.
    MayBePeriodic,
}

impl Options {
    /// Connects to `contact_points`, with the defaults of a server for everything else.
    pub fn new(
        contact_points: Vec<String>,
        data_center: impl Into<String>,
        keyspace: impl Into<String>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self {
            contact_points,
            data_center: data_center.into(),
            keyspace: keyspace.into(),
            login: None,
            password_source: None,
            encryption: None,
            keyring: Keyring::default(),
            commit_log: CommitLog::default(),
            in_flight: 256,
            location_cache_capacity: 100_000,
            folder_cache: DEFAULT_CACHE_SIZE,
            address_ttl: Duration::from_secs(1),
            minted_by: None,
            clock,
        }
    }
}
