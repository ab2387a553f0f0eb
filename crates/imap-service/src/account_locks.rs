//! Lets the sessions of one account take turns on this node.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use cassmail_mail::AccountId;
use parking_lot::Mutex;

/// What the sessions of one account share. Both locks serve their callers in order.
#[derive(Default)]
pub(crate) struct AccountLocks {
    /// Held from reading the flags of a portion of messages to the end of its change. So EXPUNGE
    /// removes nothing that was just undeleted, and two MOVEs do not copy the same message.
    pub(crate) change: tokio::sync::Mutex<()>,
    /// Held during a slice of a search, so that many sessions gain an account no more of them.
    pub(crate) search: tokio::sync::Mutex<()>,
}

/// The locks of the accounts that have sessions.
#[derive(Default)]
pub(crate) struct LockTable(Mutex<HashMap<AccountId, Weak<AccountLocks>>>);

impl LockTable {
    pub(crate) fn locks_of(&self, account: AccountId) -> Arc<AccountLocks> {
        let mut table = self.0.lock();
        if let Some(locks) = table.get(&account).and_then(Weak::upgrade) {
            return locks;
        }

        // Instead of growing, and with room for as many again, so that this is rare.
        if table.len() == table.capacity() {
            table.retain(|_, locks| locks.strong_count() > 0);
            let in_use = table.len();
            table.reserve(in_use);
        }

        let locks = Arc::default();
        table.insert(account, Arc::downgrade(&locks));
        locks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_share_their_locks_and_ended_ones_are_forgotten() {
        let table = LockTable::default();
        let account = |number: u128| AccountId::from_key(number.to_be_bytes());
        let kept = table.locks_of(account(0));
        for number in 1..1000 {
            table.locks_of(account(number));
        }

        assert!(Arc::ptr_eq(&kept, &table.locks_of(account(0))));
        assert!(table.0.lock().len() < 10);
    }
}
