//! Remembers the messages that are damaged or lack their key. POP3 leaves them out of its listings,
//! since many mail programs fetch no newer mail after an error. IMAP lists them, but refuses them
//! before it has sent any of their text.
//!
//! A node knows such a message from a failed read, and only in memory. The store and all other
//! listings keep it. It is listed again as soon as the node has its key, or can read it at a login.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock, FolderKey, MaildropEntry, MessageId};
use cassmail_store::encryption::Keyring;
use cassmail_store::{Store, StoreError, StoreResult};
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::unreadable_table::{UnreadableCause, UnreadableTable};
use crate::trial_read::{read_first_piece, read_to_end};

/// Maximum number of unreadable messages that a node remembers: a lost key can concern all mail.
const MAX_UNREADABLE_MESSAGES: usize = 1_000_000;

/// Maximum number of messages that a search reads at once.
const MAX_CONCURRENT_READS: usize = 16;

/// How long a search may delay the error that the client waits for. If it is cut short, the next
/// failed read starts another one.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the reads of damaged messages may delay a login. They then continue without it.
const RECHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// Maximum number of reads at a login that find a message still damaged. Later logins read others.
const MAX_FAILED_RECHECKS: usize = 4;

/// Maximum number of addresses in a report, as in an item of the status.
const MAX_REPORTED_ADDRESSES: usize = 3;

/// Maximum number of mailboxes that a report lists, to see whether their mail is still there.
const MAX_VERIFIED_MAILBOXES: usize = 32;

/// Maximum number of folders of one mailbox that a report lists. Later reports reach the others.
const MAX_VERIFIED_FOLDERS: usize = 4;

/// The mailboxes with messages that one node cannot read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UnreadableReport {
    /// The addresses of a few of these mailboxes.
    pub addresses: Vec<String>,
    /// The number of these mailboxes.
    pub total: u64,
}

/// The messages that this node cannot deliver.
pub(crate) struct UnreadableMail {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    table: Mutex<UnreadableTable>,
    /// The accounts whose damaged messages are being read again.
    rechecked: Mutex<HashSet<AccountId>>,
}

impl UnreadableMail {
    pub(crate) fn new(store: Arc<dyn Store>, clock: Arc<dyn Clock>) -> Self {
        Self {
            store,
            clock,
            table: Mutex::new(UnreadableTable::new(MAX_UNREADABLE_MESSAGES)),
            rechecked: Mutex::default(),
        }
    }

    /// Remembers a message if the error says that it is damaged or lacks its key, and returns
    /// whether it does.
    pub(crate) fn note_failure(
        &self,
        account: AccountId,
        folder: FolderKey,
        id: MessageId,
        error: &StoreError,
    ) -> bool {
        let Some(cause) = UnreadableCause::of(error) else {
            return false;
        };
        self.table.lock().insert(account, folder, id, cause);
        true
    }

    /// Forgets a message that was read to its end.
    pub(crate) fn note_success(&self, account: AccountId, id: MessageId) {
        self.table.lock().remove(account, id);
    }

    /// Whether the last read of a message has found it damaged or without its key.
    pub(crate) fn contains(&self, account: AccountId, id: MessageId) -> bool {
        self.table.lock().cause(account, id).is_some()
    }

    /// Reads the first piece of the other messages of a mailbox, so that a lost key or file costs
    /// its owner one poll, and not one for each message.
    pub(crate) async fn search(&self, account: AccountId, failed: MessageId) {
        let inbox = account.inbox();
        let search = async {
            let Ok(mut entries) = self.store.list(inbox).await else {
                return;
            };
            entries.retain(|entry| !self.contains(account, entry.id));

            // The client has probably fetched the earlier messages, and needs the later ones.
            let earlier = entries.partition_point(|entry| entry.id < failed);
            entries.rotate_left(earlier);

            let probe = |entry: &MaildropEntry| self.probe(account, inbox, entry.id);
            for group in entries.chunks(MAX_CONCURRENT_READS) {
                join_all(group.iter().map(probe)).await;
            }
        };
        self.run_for(SEARCH_TIMEOUT, search).await;
    }

    async fn probe(&self, account: AccountId, folder: FolderKey, id: MessageId) {
        if let Err(error) = read_first_piece(self.store.open(folder, id)).await {
            self.note_failure(account, folder, id, &error);
        }
    }

    /// Takes the messages that are still unreadable out of a whole listing. A mailbox without any
    /// costs no read.
    pub(crate) async fn leave_out(
        self: &Arc<Self>,
        account: AccountId,
        entries: &mut Vec<MaildropEntry>,
    ) {
        if !self.table.lock().has_account(account) {
            return;
        }

        self.forget_solved(account, account.inbox(), entries);

        // In a task, since a large message may take longer than any login can wait.
        if self.rechecked.lock().insert(account) {
            let unreadable = Arc::clone(self);
            let recheck = tokio::spawn(async move {
                unreadable.recheck_damaged(account).await;
                unreadable.rechecked.lock().remove(&account);
            });
            self.run_for(RECHECK_TIMEOUT, recheck.map(drop)).await;
        }

        entries.retain(|entry| !self.contains(account, entry.id));
    }

    /// Forgets the messages of a folder that its listing no longer has, or whose key is back.
    fn forget_solved(&self, account: AccountId, folder: FolderKey, entries: &[MaildropEntry]) {
        let listed: HashSet<_> = entries.iter().map(|entry| entry.id).collect();
        let keys = Keyring::of(&*self.store).ids();

        self.table
            .lock()
            .retain(account, folder, |id, cause| match cause {
                UnreadableCause::MissingKey(key) if keys.contains(&key) => false,
                _ => listed.contains(&id),
            });
    }

    /// Reads damaged messages again: a file may be back, or another replica may answer.
    async fn recheck_damaged(&self, account: AccountId) {
        let inbox = account.inbox();
        let damaged = self.table.lock().damaged(account);

        let mut failures = 0;
        for id in damaged {
            // A read that fails for another reason must not be the first one at each login.
            self.table
                .lock()
                .insert(account, inbox, id, UnreadableCause::Damaged);

            match read_to_end(self.store.open(inbox, id)).await {
                Ok(()) => self.note_success(account, id),
                Err(error) => {
                    self.note_failure(account, inbox, id, &error);
                    failures += 1;
                }
            }
            if failures == MAX_FAILED_RECHECKS {
                break;
            }
        }
    }

    /// The mailboxes that have unreadable messages. Those that it names were just listed, so a
    /// mailbox is no longer named once its mail is restored or removed.
    pub(crate) async fn report(&self) -> StoreResult<UnreadableReport> {
        let keys = Keyring::of(&*self.store).ids();
        let accounts: Vec<_> = {
            let mut table = self.table.lock();
            table.remove_with_keys(&keys);
            table.accounts().take(MAX_VERIFIED_MAILBOXES).collect()
        };

        let mut addresses = Vec::new();
        for account in accounts {
            let folders = self.table.lock().folders(account);
            for folder in folders.into_iter().take(MAX_VERIFIED_FOLDERS) {
                self.forget_solved(account, folder, &self.store.list(folder).await?);
            }
            if self.table.lock().has_account(account) {
                let found = self.store.account(account).await?;
                addresses.extend(found.map(|(profile, _)| profile.address.to_string()));
            }
            if addresses.len() == MAX_REPORTED_ADDRESSES {
                break;
            }
        }

        let total = self.table.lock().accounts().count() as u64;
        Ok(UnreadableReport { addresses, total })
    }

    /// Runs `work` until it ends or the timeout is over.
    async fn run_for(&self, timeout: Duration, work: impl Future<Output = ()>) {
        tokio::select! {
            biased;
            () = work => {}
            () = self.clock.sleep(timeout) => {}
        }
    }
}
