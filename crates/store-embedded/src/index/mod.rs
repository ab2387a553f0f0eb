//! The index as a small trait: sorted keys in a few spaces, atomic batches, snapshots.

mod fjall;
mod journal;
#[cfg(test)]
mod simulated;

use std::error::Error;
use std::ops::ControlFlow;
use std::sync::Arc;

pub(crate) use self::fjall::FjallIndex;
#[cfg(test)]
pub(crate) use simulated::{SimulatedIndex, SimulatedJournal};

/// A part of the index with keys of its own. `rows.rs` documents the contents of each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Space {
    Meta,
    Maildrop,
    Message,
    Unproven,
    Segment,
    Domain,
    Address,
    Profile,
    Credentials,
    Leaving,
    Admin,
    Audit,
    Queue,
    Due,
    Trash,
}

impl Space {
    pub(crate) const ALL: [Self; 15] = [
        Self::Meta,
        Self::Maildrop,
        Self::Message,
        Self::Unproven,
        Self::Segment,
        Self::Domain,
        Self::Address,
        Self::Profile,
        Self::Credentials,
        Self::Leaving,
        Self::Admin,
        Self::Audit,
        Self::Queue,
        Self::Due,
        Self::Trash,
    ];

    /// The first byte of its keys on disk. Never changed, since that would change the format.
    pub(crate) fn tag(self) -> u8 {
        match self {
            Self::Meta => 0,
            Self::Maildrop => 1,
            Self::Message => 2,
            Self::Unproven => 3,
            Self::Segment => 4,
            Self::Domain => 5,
            Self::Address => 6,
            Self::Profile => 7,
            Self::Credentials => 8,
            Self::Leaving => 9,
            Self::Admin => 10,
            Self::Audit => 11,
            Self::Queue => 12,
            Self::Due => 13,
            Self::Trash => 14,
        }
    }
}

/// A key and its space.
pub(crate) type RowKey = (Space, Vec<u8>);

/// A key and its new value; none removes it.
pub(crate) type RowChange = (RowKey, Option<Vec<u8>>);

/// The index failed.
#[derive(Debug, thiserror::Error)]
#[error("failed to {operation} the index")]
pub(crate) struct IndexError {
    operation: &'static str,
    #[source]
    source: Box<dyn Error + Send + Sync>,
}

impl IndexError {
    pub(crate) fn new(
        operation: &'static str,
        source: impl Into<Box<dyn Error + Send + Sync>>,
    ) -> Self {
        Self {
            operation,
            source: source.into(),
        }
    }
}

/// The index decides what the store contains. One writer changes it; all other code reads
/// snapshots.
pub(crate) trait Index: Send + Sync {
    /// Applies all changes or none. Later snapshots show them at once; they are durable after
    /// [`Index::sync`]. A crash leaves a prefix of the batches that contains all synced ones.
    fn apply(&self, batch: Vec<RowChange>) -> Result<(), IndexError>;

    /// Makes all batches durable.
    fn sync(&self) -> Result<(), IndexError>;

    /// The state after the last batch, for as long as the snapshot is kept.
    fn snapshot(&self) -> Arc<dyn Snapshot>;

    /// Writes all data to where the next opening need not read it again. Takes a moment. It covers
    /// the batches that were applied before it; durable data stays durable, whether it succeeds or
    /// not.
    fn flush(&self) {}

    /// Waits until all snapshots are dropped, then closes the files. Batches that were not synced
    /// may be lost, as after a crash.
    fn close(self: Box<Self>);
}

/// Gets the key and the value of each row, until it breaks.
pub(crate) type RowVisitor<'v> = &'v mut dyn FnMut(&[u8], &[u8]) -> ControlFlow<()>;

/// A row: its key and its value.
pub(crate) type IndexRow = (RowKey, Vec<u8>);

/// All rows of one moment, in the order of [`Space::ALL`] and of their keys.
pub(crate) type RowIterator = Box<dyn Iterator<Item = Result<IndexRow, IndexError>> + Send>;

/// The index at one moment.
pub(crate) trait Snapshot: Send + Sync {
    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError>;

    /// Visits the keys that begin with `prefix` and sort after `after`, in order, until the visitor
    /// breaks.
    fn scan(
        &self,
        space: Space,
        prefix: &[u8],
        after: Option<&[u8]>,
        visit: RowVisitor<'_>,
    ) -> Result<(), IndexError>;

    /// Iterates over all rows of this moment, however long that takes. A snapshot keeps everything
    /// that is written after it in memory, and a walk does not: so it takes the snapshot away.
    fn walk(self: Arc<Self>) -> RowIterator;

    /// The last key; none if the space is empty.
    fn last(&self, space: Space) -> Result<Option<Vec<u8>>, IndexError>;
}

/// The answer of a visitor, depending on whether it needs more rows.
pub(crate) fn go_on_while(wants_more: bool) -> ControlFlow<()> {
    if wants_more {
        ControlFlow::Continue(())
    } else {
        ControlFlow::Break(())
    }
}

/// The smallest key that sorts after all keys with this prefix; none if there is no such key.
pub(crate) fn behind_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if let Some(next) = last.checked_add(1) {
            end.push(next);
            return Some(end);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_after_a_prefix_is_never_longer_than_the_prefix() {
        assert_eq!(behind_prefix(b"ab"), Some(b"ac".to_vec()));
        assert_eq!(behind_prefix(b"a\xff"), Some(b"b".to_vec()));
        assert_eq!(behind_prefix(b"\xff\xff"), None);
        assert_eq!(behind_prefix(b""), None);
    }
}
