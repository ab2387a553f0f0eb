//! How a group changes the listings of mailboxes.

use std::collections::BTreeSet;

use cassmail_mail::{FolderKey, MaildropEntry, MessageId};
use cassmail_store::Usage;

/// A change of the listing of one mailbox.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ListingChange {
    /// A new message.
    Added(MaildropEntry),
    /// Messages have got UIDs or other flags.
    Updated(Vec<MessageId>),
    /// Messages were removed, with the sum of their sizes.
    Removed(BTreeSet<MessageId>, Usage),
    /// Anything may have changed, as when messages of unknown size were removed.
    Unknown,
}

impl ListingChange {
    /// The removal of one message of this size.
    pub(crate) fn removal(id: MessageId, size: u64) -> Self {
        Self::Removed(BTreeSet::from([id]), Usage::of_one(size))
    }
}

/// The changes of a group, in their order.
#[derive(Debug, Default)]
pub(super) struct ListingChanges {
    all: Vec<(FolderKey, ListingChange)>,
    /// The number of changes before the current step.
    before_step: usize,
}

impl ListingChanges {
    /// Begins a step that can be undone.
    pub(super) fn begin_step(&mut self) {
        self.before_step = self.all.len();
    }

    /// Drops the changes of the step.
    pub(super) fn undo_step(&mut self) {
        self.all.truncate(self.before_step);
    }

    /// Adds a change. Removals from one mailbox in a row become one, since a step may have
    /// thousands.
    pub(super) fn push(&mut self, folder: FolderKey, change: ListingChange) {
        let of_step = self.all.get_mut(self.before_step..).unwrap_or_default();
        match (of_step.last_mut(), change) {
            (
                Some((last, ListingChange::Removed(all, sum))),
                ListingChange::Removed(ids, usage),
            ) if *last == folder => {
                all.extend(ids);
                *sum = sum.plus(usage);
            }
            (_, change) => self.all.push((folder, change)),
        }
    }

    pub(super) fn as_slice(&self) -> &[(FolderKey, ListingChange)] {
        &self.all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: u8) -> MessageId {
        MessageId::from_key([number; 16])
    }

    fn removed(number: u8) -> ListingChange {
        ListingChange::removal(id(number), number.into())
    }

    #[test]
    fn an_undone_step_leaves_the_changes_before_it() {
        let alice = FolderKey::from_key([1; 16]);
        let mut changes = ListingChanges::default();
        changes.begin_step();
        changes.push(alice, removed(5));
        changes.begin_step();
        changes.push(alice, removed(6));
        changes.push(alice, removed(7));
        changes.undo_step();
        assert_eq!(changes.as_slice(), [(alice, removed(5))]);
    }

    #[test]
    fn removals_in_a_row_become_one_change() {
        let [alice, bob] = [1, 2].map(|n| FolderKey::from_key([n; 16]));
        let mut changes = ListingChanges::default();
        for (folder, number) in [(alice, 4), (alice, 5), (alice, 6), (bob, 7)] {
            changes.push(folder, removed(number));
        }
        let usage = Usage {
            messages: 3,
            octets: 15,
        };
        let all = ListingChange::Removed([4, 5, 6].map(id).into(), usage);
        let expected = [(alice, all), (bob, removed(7))];
        assert_eq!(changes.as_slice(), expected);
    }
}
