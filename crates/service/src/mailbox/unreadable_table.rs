//! The table of the messages that a node has failed to read, with a bound on its size.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, RangeInclusive};

use cassmail_mail::{AccountId, FolderKey, MessageId};
use cassmail_store::StoreError;
use cassmail_store::encryption::KeyId;

/// Why a message cannot be read until an administrator acts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum UnreadableCause {
    Damaged,
    MissingKey(KeyId),
}

impl UnreadableCause {
    /// `None` for an error that says nothing about the message, such as a timeout.
    pub(super) fn of(error: &StoreError) -> Option<Self> {
        if error.is_damage() {
            Some(Self::Damaged)
        } else {
            error.missing_key().map(Self::MissingKey)
        }
    }
}

/// Owners of a shared message have an entry each, since their rows, and on Cassandra their copies
/// of a small body, are damaged separately.
type EntryKey = (AccountId, MessageId);

struct Entry {
    folder: FolderKey,
    cause: UnreadableCause,
    /// Orders the entries by their last read.
    sequence: u64,
}

/// Unreadable messages by their accounts.
pub(super) struct UnreadableTable {
    entries: BTreeMap<EntryKey, Entry>,
    capacity: usize,
    last_sequence: u64,
}

impl UnreadableTable {
    pub(super) fn new(capacity: usize) -> Self {
        Self {
            entries: BTreeMap::new(),
            capacity,
            last_sequence: 0,
        }
    }

    /// Adds a message, or makes it the one that was read last.
    ///
    /// A full table forgets the next account, in the order of their IDs. So the accounts take turns
    /// to lose a poll, whereas forgetting the oldest entry could block all that poll regularly.
    pub(super) fn insert(
        &mut self,
        account: AccountId,
        folder: FolderKey,
        id: MessageId,
        cause: UnreadableCause,
    ) {
        let is_new = self.cause(account, id).is_none();
        if is_new && self.entries.len() >= self.capacity {
            let next = self.account_after(account).or_else(|| self.first_account());
            let Some(evicted) = next.filter(|&next| next != account) else {
                return;
            };
            self.entries
                .extract_if(keys_of(evicted), |_, _| true)
                .for_each(drop);
        }

        self.last_sequence += 1;
        let entry = Entry {
            folder,
            cause,
            sequence: self.last_sequence,
        };
        self.entries.insert((account, id), entry);
    }

    pub(super) fn remove(&mut self, account: AccountId, id: MessageId) {
        self.entries.remove(&(account, id));
    }

    /// Forgets the messages of a folder for which `keep` returns false.
    pub(super) fn retain(
        &mut self,
        account: AccountId,
        folder: FolderKey,
        keep: impl Fn(MessageId, UnreadableCause) -> bool,
    ) {
        let is_solved = |&(_, id): &EntryKey, entry: &mut Entry| {
            entry.folder == folder && !keep(id, entry.cause)
        };
        self.entries
            .extract_if(keys_of(account), is_solved)
            .for_each(drop);
    }

    /// Forgets the messages of all accounts that have lacked one of these keys.
    pub(super) fn remove_with_keys(&mut self, keys: &BTreeSet<KeyId>) {
        self.entries.retain(|_, entry| match entry.cause {
            UnreadableCause::Damaged => true,
            UnreadableCause::MissingKey(key) => !keys.contains(&key),
        });
    }

    pub(super) fn cause(&self, account: AccountId, id: MessageId) -> Option<UnreadableCause> {
        self.entries.get(&(account, id)).map(|entry| entry.cause)
    }

    pub(super) fn has_account(&self, account: AccountId) -> bool {
        self.entries.range(keys_of(account)).next().is_some()
    }

    /// The folders of an account that have unreadable messages.
    pub(super) fn folders(&self, account: AccountId) -> BTreeSet<FolderKey> {
        let entries = self.entries.range(keys_of(account));
        entries.map(|(_, entry)| entry.folder).collect()
    }

    /// The damaged messages of an INBOX, beginning with the one that was read longest ago.
    pub(super) fn damaged(&self, account: AccountId) -> Vec<MessageId> {
        let mut damaged: Vec<_> = self
            .entries
            .range(keys_of(account))
            .filter(|(_, entry)| {
                entry.folder == account.inbox() && entry.cause == UnreadableCause::Damaged
            })
            .map(|(&(_, id), entry)| (entry.sequence, id))
            .collect();
        damaged.sort_unstable();
        damaged.into_iter().map(|(_, id)| id).collect()
    }

    /// The accounts that have unreadable messages.
    pub(super) fn accounts(&self) -> impl Iterator<Item = AccountId> {
        std::iter::successors(self.first_account(), |&account| self.account_after(account))
    }

    fn first_account(&self) -> Option<AccountId> {
        self.entries.keys().next().map(|&(account, _)| account)
    }

    fn account_after(&self, account: AccountId) -> Option<AccountId> {
        let later = (Bound::Excluded(*keys_of(account).end()), Bound::Unbounded);
        self.entries.range(later).next().map(|(&(next, _), _)| next)
    }
}

fn keys_of(account: AccountId) -> RangeInclusive<EntryKey> {
    (account, MessageId::from_key([0; 16]))..=(account, MessageId::from_key([u8::MAX; 16]))
}

#[cfg(test)]
mod tests {
    use super::UnreadableCause::Damaged;
    use super::*;

    fn account(number: u8) -> AccountId {
        AccountId::from_key([number; 16])
    }

    fn message(number: u8) -> MessageId {
        MessageId::from_key([number; 16])
    }

    #[test]
    fn a_full_table_forgets_another_account_as_a_whole() {
        let mut table = UnreadableTable::new(4);
        for (owner, number) in [(1, 0), (1, u8::MAX), (2, 1), (3, 1)] {
            table.insert(
                account(owner),
                account(owner).inbox(),
                message(number),
                Damaged,
            );
        }

        table.insert(account(3), account(3).inbox(), message(2), Damaged);
        assert_eq!(
            table.accounts().collect::<Vec<_>>(),
            [account(2), account(3)]
        );
        assert_eq!(table.entries.len(), 3);
    }

    #[test]
    fn an_account_that_fills_the_table_keeps_its_entries() {
        let mut table = UnreadableTable::new(2);
        for number in 1..=3 {
            table.insert(account(1), account(1).inbox(), message(number), Damaged);
        }
        assert_eq!(table.damaged(account(1)), [message(1), message(2)]);
    }

    #[test]
    fn a_message_that_fails_again_is_read_last() {
        let mut table = UnreadableTable::new(2);
        table.insert(account(1), account(1).inbox(), message(1), Damaged);
        table.insert(account(1), account(1).inbox(), message(2), Damaged);

        table.insert(account(1), account(1).inbox(), message(1), Damaged);
        assert_eq!(table.damaged(account(1)), [message(2), message(1)]);
    }
}
