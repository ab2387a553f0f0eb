//! How full maildrops are. A store that only one process uses knows it exactly. For others it is
//! estimated: from an occasional count, and from what each node has delivered since.
//!
//! The estimate needs no shared counter: a process that has listed a maildrop stores its usage as a
//! *count*, together with how much each node had delivered by then; each node stores in a *usage
//! record* of its own how much it has delivered in total. Every value is absolute, so each write
//! can be repeated. A reader adds to the count what was delivered since.
//!
//! The usage serves policy, never safety: what cannot be read, or was lost, is counted again.

use std::collections::BTreeMap;

use cassmail_mail::{AccountId, MaildropEntry, UnixTime};
use serde::{Deserialize, Serialize};

use crate::StoreFuture;

/// A number of messages, and their size as their owner gets them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    /// The number of messages.
    pub messages: u64,
    /// Their size in bytes.
    pub octets: u64,
}

/// The id of a process that delivers mail. It is unique among the running ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CountingNode(pub u64);

/// The usage that a listing showed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailboxCount {
    /// The usage at that time.
    pub usage: Usage,
    /// The time of the listing, in microseconds since 1970.
    pub at: u64,
    /// The time since which mail is refused because the mailbox is full; none while it has room.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub full_since: Option<u64>,
    /// What each node had delivered by then; it is included in the count.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub seen: BTreeMap<CountingNode, Usage>,
}

/// The last count of one maildrop, and the usage record of each node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageRecords {
    /// The last count; none if there was none recently.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted: Option<MailboxCount>,
    /// What each node has delivered in total.
    #[serde(
        default,
        rename = "brought",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    pub delivered: BTreeMap<CountingNode, Usage>,
}

/// The usage of maildrops: exact if the store knows it, else usage records to estimate it.
pub trait Usages: Send + Sync {
    /// The exact usage of a maildrop; none if this store does not know it, whichever the account.
    ///
    /// *Promise*: the sum over a listing, with every change that was acknowledged before the call.
    /// The first question after an opening may take as long as a listing. *Cancel*: harmless.
    fn exact_usage(&self, account: AccountId) -> Option<StoreFuture<'_, Usage>>;

    /// Reads the count and the usage records of a maildrop.
    ///
    /// *Promise*: the last count and the last usage record of each node that were acknowledged
    /// before the call, or later ones; usage records that were not renewed for weeks may be
    /// removed, and those that cannot be read may be left out. A new account has none. *Cancel*:
    /// harmless.
    fn usage(&self, account: AccountId) -> StoreFuture<'_, UsageRecords>;

    /// Stores what a node has delivered in total, and replaces its last usage record.
    ///
    /// *Promise*: durable with the answer, if the account exists; no usage record of another node
    /// and no count is changed. *Retry*: harmless. *Cancel*: it may have happened.
    fn put_delivered(
        &self,
        account: AccountId,
        node: CountingNode,
        delivered: Usage,
    ) -> StoreFuture<'_, ()>;

    /// Stores a count, and replaces the last one.
    ///
    /// *Promise*: durable with the answer, if the account exists; of two that are stored at once
    /// one stays, unmixed; no usage record of a node is changed. *Retry*: harmless. *Cancel*: it
    /// may have happened.
    fn put_counted(&self, account: AccountId, counted: MailboxCount) -> StoreFuture<'_, ()>;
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

impl UsageRecords {
    /// Encodes the count and all usage records as one value, for stores that have one for each
    /// maildrop.
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// Decodes what [`UsageRecords::encode`] returned; the result is empty if that is invalid.
    pub fn decode(record: &[u8]) -> Self {
        serde_json::from_slice(record).unwrap_or_default()
    }

    /// The estimated usage: the count and what was delivered since; none without a count.
    pub fn estimate(&self) -> Option<Usage> {
        let counted = self.counted.as_ref()?;
        let since = self.delivered.iter().map(|(node, delivered)| {
            let seen = counted.seen.get(node).copied().unwrap_or_default();
            delivered.minus(seen)
        });
        Some(since.fold(counted.usage, Usage::plus))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn usage(messages: u64, octets: u64) -> Usage {
        Usage { messages, octets }
    }

    #[test]
    fn estimate_adds_only_deliveries_after_the_last_count() {
        let counted = MailboxCount {
            usage: usage(10, 1000),
            seen: [(CountingNode(1), usage(4, 400))].into(),
            ..MailboxCount::default()
        };
        let mut records = UsageRecords {
            counted: Some(counted),
            delivered: [
                (CountingNode(1), usage(5, 450)),
                (CountingNode(2), usage(2, 20)),
            ]
            .into(),
        };
        assert_eq!(records.estimate(), Some(usage(13, 1070)));
        // A usage record from before the count, which arrived late.
        records.delivered.insert(CountingNode(1), usage(3, 300));
        assert_eq!(records.estimate(), Some(usage(12, 1020)));
        records.counted = None;
        assert_eq!(records.estimate(), None);
    }

    #[test]
    fn records_are_decoded_and_damaged_ones_are_ignored() {
        let counted = MailboxCount {
            usage: usage(1, 2),
            at: 3,
            full_since: Some(4),
            seen: [(CountingNode(u64::MAX), usage(5, 6))].into(),
        };
        assert_eq!(
            MailboxCount::decode(&counted.encode()),
            Some(counted.clone())
        );
        let records = UsageRecords {
            counted: Some(counted),
            delivered: [(CountingNode(7), usage(8, 9))].into(),
        };
        assert_eq!(UsageRecords::decode(&records.encode()), records);
        assert_eq!(MailboxCount::decode(b"{"), None);
        assert_eq!(UsageRecords::decode(b"\xff"), UsageRecords::default());
    }
}
