//! What all IMAP sessions of a process share.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, LruMap, Moment};
use cassmail_service::{MailboxAccess, Services};
use cassmail_store::folders::MailFolders;
use cassmail_store::{StoreResult, Timeout};
use cassmail_wire::Peer;
use parking_lot::Mutex;
use tokio::sync::{OnceCell, Semaphore};

use crate::accounts::AccountTable;
use crate::handler::ImapHandler;

/// Maximum number of searches that read messages at once. The others wait for their turn.
const MAX_CONCURRENT_SEARCHES: usize = 4;

/// Maximum number of batches of summaries that are written at once. Any others are dropped.
const MAX_CONCURRENT_SUMMARY_WRITES: usize = 32;

/// Maximum number of accounts for which the last check of their deleted folders is known.
const MAX_REMEMBERED_CHECKS: usize = 100_000;

/// A new epoch of UIDs begins with the next full second, unless the clock is wrong.
const MAX_EPOCH_WAIT: Duration = Duration::from_secs(1);

/// The space that COPY and MOVE may take. A few bytes of them can write gigabytes, and an account
/// may have no quota, so they have to stop before the deliveries of all others do.
pub trait SpareSpace: Debug + Send + Sync {
    /// Takes space for copies of this size; false if it is known that less is spare.
    fn try_reserve(&self, bytes: u64) -> bool;
}

/// Options of the IMAP service.
#[derive(Debug, Clone)]
pub struct ImapOptions {
    /// Sessions that an account may have at once on this node.
    pub sessions_per_account: usize,
    /// How long a client waits for the answer to a change.
    pub reply_timeout: Duration,
    /// Measures the space for copies; `None` if the mail is on no disk.
    pub spare_space: Option<Arc<dyn SpareSpace>>,
}

/// Creates the handlers of IMAP sessions.
pub struct ImapService {
    pub(crate) access: Arc<MailboxAccess>,
    pub(crate) options: ImapOptions,
    pub(crate) accounts: AccountTable,
    pub(crate) search_slots: Semaphore,
    pub(crate) summary_write_slots: Arc<Semaphore>,
    /// When the deleted folders of each account were last searched for mail.
    pub(crate) deleted_folder_checks: Mutex<LruMap<AccountId, Option<Moment>>>,
    /// Set once the store gives UIDs.
    prepared: OnceCell<()>,
}

impl ImapService {
    /// The service over the store of `services`.
    pub fn new(services: &Services, options: ImapOptions) -> Arc<Self> {
        Arc::new(Self {
            access: Arc::clone(&services.imap),
            options,
            accounts: AccountTable::default(),
            search_slots: Semaphore::new(MAX_CONCURRENT_SEARCHES),
            summary_write_slots: Arc::new(Semaphore::new(MAX_CONCURRENT_SUMMARY_WRITES)),
            deleted_folder_checks: Mutex::new(LruMap::with_capacity(MAX_REMEMBERED_CHECKS)),
            prepared: OnceCell::new(),
        })
    }

    /// A handler for one connection.
    pub fn handler(self: &Arc<Self>, peer: Peer) -> ImapHandler {
        ImapHandler::new(Arc::clone(self), peer)
    }

    /// Whether SCRAM can be offered. It shows no password, which is needed as long as a domain has
    /// an old server.
    pub fn can_offer_scram(&self) -> bool {
        self.access.can_offer_scram()
    }

    pub(crate) fn folders(&self) -> &dyn MailFolders {
        self.access.store().folders()
    }

    pub(crate) fn timeout(&self) -> Timeout {
        Timeout(self.options.reply_timeout)
    }

    /// Makes the store give UIDs; after a success it does nothing. Each login calls it. The service
    /// does not do so at its start, since the former version may refuse the store afterwards.
    pub async fn prepare_store(&self) -> StoreResult<()> {
        let prepare = || async {
            let clock = self.access.clock();
            let epoch = self.folders().begin_uids(clock.wall()).await?;

            let wait = epoch.begins_at().since(clock.wall());
            if !wait.is_zero() {
                clock.sleep(wait.min(MAX_EPOCH_WAIT)).await;
            }
            Ok(())
        };
        self.prepared.get_or_try_init(prepare).await.copied()
    }
}
