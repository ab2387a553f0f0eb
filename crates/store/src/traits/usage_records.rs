//! The form in which the released versions store the usage of a maildrop.
//!
//! Beside the count, each of their processes stores how much it has delivered in total, and the
//! count says how much of that it includes. This version writes no such records. It adds them to
//! the count, and marks them as included in a new one, so that both can share a store.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{MailboxCount, Usage};

/// What each process has delivered, by its ID.
type Deliveries = BTreeMap<u64, Usage>;

/// The last count of one maildrop, and the record of each process.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageRecords {
    /// The last count; none if there was none recently.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub counted: Option<RecordedCount>,
    /// What each process has delivered in total.
    #[serde(
        default,
        rename = "brought",
        skip_serializing_if = "BTreeMap::is_empty"
    )]
    pub delivered: Deliveries,
}

/// A count, with the deliveries that it includes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedCount {
    #[serde(flatten)]
    count: MailboxCount,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    seen: Deliveries,
}

impl RecordedCount {
    /// Encodes the record.
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// Decodes a record; none if it is invalid.
    pub fn decode(record: &[u8]) -> Option<Self> {
        serde_json::from_slice(record).ok()
    }
}

impl UsageRecords {
    /// Encodes the count and all records as one value, for stores that have one for each maildrop.
    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// Decodes what [`UsageRecords::encode`] returned; the result is empty if that is invalid.
    pub fn decode(record: &[u8]) -> Self {
        serde_json::from_slice(record).unwrap_or_default()
    }

    /// The count, with what was delivered since.
    pub fn count(&self) -> Option<MailboxCount> {
        let RecordedCount { count, seen } = self.counted.as_ref()?;
        let since = self.delivered.iter().map(|(process, delivered)| {
            delivered.minus(seen.get(process).copied().unwrap_or_default())
        });
        Some(MailboxCount {
            usage: since.fold(count.usage, Usage::plus),
            ..*count
        })
    }

    /// The record of a new count, which includes all deliveries so far.
    pub fn record(&self, count: MailboxCount) -> RecordedCount {
        let seen = self.delivered.clone();
        RecordedCount { count, seen }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RELEASED: &str = r#"{"counted":{"usage":{"messages":10,"octets":1000},"at":3,
        "full_since":4,"seen":{"1":{"messages":4,"octets":400}}},"brought":{
        "1":{"messages":5,"octets":450},"18446744073709551615":{"messages":2,"octets":20}}}"#;

    fn count(messages: u64, octets: u64) -> MailboxCount {
        MailboxCount {
            usage: Usage { messages, octets },
            at: 3,
            full_since: Some(4),
        }
    }

    #[test]
    fn deliveries_of_a_released_version_are_added_until_the_next_count() {
        let mut records = UsageRecords::decode(RELEASED.as_bytes());
        assert_eq!(records.count(), Some(count(13, 1070)));
        let text: String = RELEASED.split_whitespace().collect();
        assert_eq!(records.encode(), text.as_bytes());
        records.counted = RecordedCount::decode(&records.record(count(1, 2)).encode());
        assert_eq!(records.count(), Some(count(1, 2)));
    }

    #[test]
    fn damaged_records_are_ignored() {
        assert_eq!(RecordedCount::decode(b"{"), None);
        assert_eq!(UsageRecords::decode(b"\xff").count(), None);
    }
}
