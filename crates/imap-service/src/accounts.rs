//! What the sessions of one account share on this node: their turns, and what they hold together.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use cassmail_mail::{AccountId, FolderKey, Moment};
use cassmail_store::folders::FolderList;
use parking_lot::Mutex;

/// The state of one account while it has sessions. Both locks serve their callers in order.
#[derive(Default)]
pub(crate) struct SharedAccount {
    /// Held from reading the flags of a portion of messages to the end of its change. So EXPUNGE
    /// removes nothing that was just undeleted, and two MOVEs do not copy the same message.
    pub(crate) change: tokio::sync::Mutex<()>,
    /// Held during a slice of a search, so that many sessions gain an account no more of them.
    pub(crate) search: tokio::sync::Mutex<()>,
    /// Bytes that its connections hold while they wait for their clients.
    pub(crate) held_bytes: Arc<AtomicUsize>,
    /// For each folder, the number of sessions that have it open.
    folder_sessions: Mutex<HashMap<FolderKey, Weak<AtomicUsize>>>,
    /// The list of its folders, and when that was read.
    pub(crate) folder_list: Mutex<Option<(Arc<FolderList>, Moment)>>,
    /// Bytes that it may still store before the size of its trash is checked again.
    pub(crate) unchecked_allowance: Mutex<u64>,
}

impl SharedAccount {
    /// The number of sessions that have a folder open.
    pub(crate) fn sessions_of(&self, folder: FolderKey) -> Arc<AtomicUsize> {
        let mut counts = self.folder_sessions.lock();
        if let Some(count) = counts.get(&folder).and_then(Weak::upgrade) {
            return count;
        }

        counts.retain(|_, count| count.strong_count() > 0);
        let count = Arc::default();
        counts.insert(folder, Arc::downgrade(&count));
        count
    }
}

/// What one session adds to a sum of its account, until it is dropped.
pub(crate) struct Contribution {
    sum: Arc<AtomicUsize>,
    own: usize,
}

impl Contribution {
    pub(crate) fn to(sum: &Arc<AtomicUsize>) -> Self {
        Self {
            sum: Arc::clone(sum),
            own: 0,
        }
    }

    /// The parts of all sessions together.
    pub(crate) fn sum(&self) -> usize {
        self.sum.load(Ordering::Relaxed)
    }

    /// Sets the session's part, and returns the new sum.
    pub(crate) fn set(&mut self, own: usize) -> usize {
        // Atomic additions wrap, so this also subtracts.
        let change = own.wrapping_sub(std::mem::replace(&mut self.own, own));
        self.sum
            .fetch_add(change, Ordering::Relaxed)
            .wrapping_add(change)
    }
}

impl Drop for Contribution {
    fn drop(&mut self) {
        self.set(0);
    }
}

/// The accounts that have sessions.
#[derive(Default)]
pub(crate) struct AccountTable(Mutex<HashMap<AccountId, Weak<SharedAccount>>>);

impl AccountTable {
    pub(crate) fn get(&self, account: AccountId) -> Arc<SharedAccount> {
        let mut table = self.0.lock();
        if let Some(shared) = table.get(&account).and_then(Weak::upgrade) {
            return shared;
        }

        // Instead of growing, and with room for as many again, so that this is rare.
        if table.len() == table.capacity() {
            table.retain(|_, shared| shared.strong_count() > 0);
            let in_use = table.len();
            table.reserve(in_use);
        }

        let shared = Arc::default();
        table.insert(account, Arc::downgrade(&shared));
        shared
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_share_their_account_and_ended_ones_are_forgotten() {
        let table = AccountTable::default();
        let account = |number: u128| AccountId::from_key(number.to_be_bytes());
        let kept = table.get(account(0));
        for number in 1..1000 {
            table.get(account(number));
        }

        assert!(Arc::ptr_eq(&kept, &table.get(account(0))));
        assert!(table.0.lock().len() < 10);
    }
}
