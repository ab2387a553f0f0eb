//! The rows of a folder that have changed since its view was refreshed.

use std::collections::BTreeSet;

use cassmail_mail::MessageId;

use crate::writer::ListingChange;

/// Maximum number of changed rows that are remembered for a folder. After more, it is read again.
const MAX_CHANGED_ROWS: usize = 4096;

/// The rows of a folder that its view may have wrong.
pub(super) enum ChangedRows {
    Of(RowIds),
    All,
}

/// An ID can be in both sets: an import can store a removed message again, which is then new mail.
#[derive(Default)]
pub(super) struct RowIds {
    pub(super) written: BTreeSet<MessageId>,
    pub(super) removed: BTreeSet<MessageId>,
}

impl RowIds {
    pub(super) fn count(&self) -> usize {
        self.written.len() + self.removed.len()
    }
}

impl ChangedRows {
    pub(super) fn none() -> Self {
        Self::Of(RowIds::default())
    }

    /// Whether the view may have a message that is gone.
    pub(super) fn may_have_removals(&self) -> bool {
        match self {
            Self::Of(rows) => !rows.removed.is_empty(),
            Self::All => true,
        }
    }

    /// Bytes of memory that it takes, roughly.
    pub(super) fn memory_size(&self) -> usize {
        match self {
            Self::Of(rows) => 2 * rows.count() * size_of::<MessageId>(),
            Self::All => 0,
        }
    }

    pub(super) fn add(&mut self, change: &ListingChange) {
        let Self::Of(rows) = self else {
            return;
        };
        match change {
            ListingChange::Added(entry) => rows.written.extend([entry.id]),
            ListingChange::Updated(ids) => rows.written.extend(ids),
            ListingChange::Removed(ids, _) => rows.removed.extend(ids),
            ListingChange::Unknown => {
                *self = Self::All;
                return;
            }
        }

        if rows.count() > MAX_CHANGED_ROWS {
            *self = Self::All;
        }
    }
}
