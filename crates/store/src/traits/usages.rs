//! How full maildrops are. A store that only one process uses knows it exactly. Others keep the
//! last *count*: the usage that listings showed. Usage always means all folders of an account.
//!
//! The usage serves policy, never safety: what cannot be read, or was lost, is counted again.

use cassmail_mail::{AccountId, MaildropEntry, UnixTime};
use serde::{Deserialize, Serialize};

use crate::folders::FolderList;
use crate::{InboxListing, MailboxView, ReadScope, Store, StoreFuture, StoreResult};

/// A number of messages, and their size as their owner gets them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    /// The number of messages.
    pub messages: u64,
    /// Their size in bytes.
    pub octets: u64,
}

/// The usage that a listing showed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailboxCount {
    /// The usage at that time.
    pub usage: Usage,
    /// The time of the listing, in microseconds since 1970.
    pub at: u64,
    /// The time since which mail is refused because the mailbox is full; none while it has room.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_since: Option<u64>,
}

/// The usage of maildrops: exact if the store knows it, else their last counts.
pub trait Usages: Send + Sync {
    /// The exact usage of a maildrop; none if this store does not know it, whichever the account.
    ///
    /// *Promise*: the sum over a listing, with every change that was acknowledged before the call.
    /// The first question after an opening may take as long as a listing. *Cancel*: harmless.
    fn exact_usage(&self, account: AccountId) -> Option<StoreFuture<'_, Usage>>;

    /// Reads the last count of a maildrop.
    ///
    /// *Promise*: the last count that was acknowledged before the call, or a later one; one that is
    /// ten days old or cannot be read may be left out. A new account has none. *Cancel*: harmless.
    fn usage(&self, account: AccountId) -> StoreFuture<'_, Option<MailboxCount>>;

    /// Stores a count, and replaces the last one.
    ///
    /// *Promise*: durable with the answer, if the account exists; of two that are stored at once
    /// one stays, unmixed. *Retry*: harmless. *Cancel*: it may have happened.
    fn put_counted(&self, account: AccountId, counted: MailboxCount) -> StoreFuture<'_, ()>;
}

/// Lists all folders of an account, and returns the sum. `view` is from a look-up, or the default.
pub async fn count_usage(
    store: &dyn Store,
    account: AccountId,
    view: MailboxView,
) -> StoreResult<Usage> {
    let InboxListing {
        entries,
        may_have_folders,
    } = store.list_inbox(account, view).await?;
    let mut usage = Usage::of(&entries);
    drop(entries);

    if may_have_folders {
        let list = FolderList::read(store, account, ReadScope::Local).await?;
        for &folder in list.entries().keys() {
            usage = usage.plus(Usage::of(&store.list(folder).await?));
        }
    }
    Ok(usage)
}

impl Usage {
    /// The usage of one message.
    pub fn of_one(octets: u64) -> Self {
        Self {
            messages: 1,
            octets,
        }
    }

    /// Encodes the record.
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// Decodes a record; none if it is invalid.
    pub fn decode(record: &[u8]) -> Option<Self> {
        serde_json::from_slice(record).ok()
    }

    /// The usage that a listing shows.
    pub fn of(entries: &[MaildropEntry]) -> Self {
        let add = |sum: Self, entry: &MaildropEntry| sum.plus(Self::of_one(entry.size));
        entries.iter().fold(Self::default(), add)
    }

    /// The sum of both.
    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        Self {
            messages: self.messages.saturating_add(other.messages),
            octets: self.octets.saturating_add(other.octets),
        }
    }

    /// The difference, at least zero.
    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        Self {
            messages: self.messages.saturating_sub(other.messages),
            octets: self.octets.saturating_sub(other.octets),
        }
    }
}

impl MailboxCount {
    /// Encodes the record.
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// Decodes a record; none if it is invalid.
    pub fn decode(record: &[u8]) -> Option<Self> {
        serde_json::from_slice(record).ok()
    }

    /// The time of the count.
    pub fn at(&self) -> UnixTime {
        UnixTime::from_micros(self.at)
    }
}
