//! The whole interface of a store, and its health.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use cassmail_mail::{Address, UnixTime};

use crate::encryption::MailEncryption;
use crate::folders::MailFolders;
use crate::queue::Queue;
use crate::traces::Traces;
use crate::trash::Trash;
use crate::{
    Accounts, Audit, Feature, ItemSets, Maildrops, RecordRows, Seen, StoreError, StoreFuture,
    Usages,
};

/// The health of a store, in words that may be shown to any client; read from memory, without I/O.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Health {
    /// Everything works.
    Healthy,
    /// Deliveries are refused since the disk is full; reading and removing work.
    Full,
    /// The store works with a weaker promise, as the text says.
    Degraded(String),
    /// No mail can be stored or read at the moment, as the text says; it recovers by itself.
    Unreachable(String),
    /// The store can promise nothing any more; the process must end.
    Poisoned(String),
}

/// The whole interface of a back-end.
pub trait Store:
    Accounts + Audit + ItemSets + Maildrops + RecordRows + Seen + Traces + Trash + Usages
{
    /// The current health; cheap enough to read for each connection.
    fn health(&self) -> Health;

    /// The queue for mail to other servers; none if this store has none. Then messages with remote
    /// recipients cannot be committed.
    fn queue(&self) -> Option<&dyn Queue> {
        None
    }

    /// The folders, UIDs and flags of IMAP.
    fn folders(&self) -> &dyn MailFolders;

    /// The encryption of stored mail; none if this store keeps nothing on a disk.
    fn encryption(&self) -> Option<&dyn MailEncryption> {
        None
    }

    /// Why settings must not be stored yet that the first released version would misread, with what
    /// to do about it; none if no such version runs, and then none can start any more. Only a store
    /// that several processes share has a reason.
    ///
    /// *Cancel*: harmless.
    fn upgrade_restriction(&self) -> StoreFuture<'_, Option<String>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Whether every process that may use the store knows a feature. In a store that several
    /// processes share, that begins when an administrator finishes the upgrade.
    ///
    /// *Cancel*: harmless.
    fn all_nodes_know(&self, _feature: Feature) -> StoreFuture<'_, bool> {
        Box::pin(std::future::ready(Ok(true)))
    }

    /// Fails with [`Reason::DataCenter`](crate::Reason::DataCenter) unless all data centers answer.
    /// Work of several steps asks before the first one, with its own verb. Then the lists of
    /// domains and logins have the changes of all data centers, also just after a cut.
    ///
    /// *Cancel*: harmless.
    fn check_data_centers(&self, _verb: &'static str) -> StoreFuture<'_, ()> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Brings the changes that other data centers have made to an alias or account into this one,
    /// before its settings are copied. Fails unless all data centers answer.
    ///
    /// *Cancel*: harmless.
    fn fetch_address(&self, _address: Address) -> StoreFuture<'_, ()> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// The names of the data centers that may have missed changes of this process, for a sentence;
    /// none if all have everything. Read from memory.
    fn lagging_data_centers(&self) -> Option<String> {
        None
    }

    /// How long a process may trust what it has read of an address or an account, if other
    /// processes change them, too. The time counts from the beginning of the read.
    ///
    /// *Promise*: a commit that begins this long after the removal of an account, in any process,
    /// stores nothing for it.
    fn address_ttl(&self) -> Option<Duration> {
        None
    }

    /// A number that stands for the state of all domain records, so that a node can keep them in
    /// memory; none if the store has no such number now.
    ///
    /// *Promise*: it changes with every acknowledged change of a domain, except for rare ones that
    /// are made at the same time as another, or during a cut. *Cancel*: harmless.
    fn domains_version(&self) -> StoreFuture<'_, Option<u64>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// The latest times that the store knows of, to compare a clock with: that of the newest
    /// message, or those at which other processes last reported that they run.
    ///
    /// *Promise*: after a restart one of them is at most a minute before the newest message that is
    /// stored, if it had several owners. What this process did itself need not be seen. *Cancel*:
    /// harmless.
    fn known_times(&self) -> StoreFuture<'_, Vec<UnixTime>>;

    /// Resolves when the store can promise nothing any more (a failed sync, for example). The
    /// process then stops in an orderly way; all waiting callers were answered with
    /// `Indeterminate`.
    ///
    /// *Cancel*: harmless.
    fn poisoned(&self) -> Pin<Box<dyn Future<Output = StoreError> + Send + '_>>;

    /// Finishes all running operations, answers their callers, and releases the engine.
    ///
    /// *Promise*: operations called after this return `Unavailable(Closing)`; when it resolves,
    /// another process can open the store. *Retry*: harmless. *Crash*: as without it. *Cancel*: the
    /// store still closes.
    fn close(&self) -> StoreFuture<'_, ()>;
}
