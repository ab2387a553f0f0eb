//! Shares the memory for the caches of IMAP between folders.

use std::collections::{BTreeMap, HashMap};

use cassmail_mail::FolderKey;

/// The capacity in bytes that a store has unless it is given another.
pub const DEFAULT_CACHE_SIZE: u64 = 256 * 1024 * 1024;

/// Counts the bytes that are cached for each folder, and says which has to make room.
#[derive(Debug)]
pub struct CacheBudget {
    capacity: usize,
    used: usize,
    shares: HashMap<FolderKey, Share>,
    /// The folders by their turns. The first was used longest ago.
    order: BTreeMap<u64, FolderKey>,
    next_turn: u64,
}

#[derive(Debug)]
struct Share {
    size: usize,
    turn: u64,
}

impl CacheBudget {
    /// An unused budget of this many bytes.
    pub fn new(capacity: u64) -> Self {
        Self {
            capacity: usize::try_from(capacity).unwrap_or(usize::MAX),
            used: 0,
            shares: HashMap::new(),
            order: BTreeMap::new(),
            next_turn: 0,
        }
    }

    /// The bytes of all folders together, at most.
    pub fn capacity(&self) -> usize {
        self.capacity
    }

    /// Sets the bytes of a folder that has just been used. A folder that exceeds the capacity alone
    /// is the first to make room.
    pub fn charge(&mut self, folder: FolderKey, size: usize) {
        self.release(folder);

        self.next_turn += 1;
        let turn = self.next_turn;
        self.used += size;
        self.shares.insert(folder, Share { size, turn });
        self.order.insert(turn, folder);
    }

    /// Sets the bytes of a folder that was charged, without counting that as a use.
    pub fn resize(&mut self, folder: FolderKey, size: usize) {
        if let Some(share) = self.shares.get_mut(&folder) {
            self.used = self.used - share.size + size;
            share.size = size;
        }
    }

    /// Counts no bytes for a folder any more.
    pub fn release(&mut self, folder: FolderKey) {
        if let Some(share) = self.shares.remove(&folder) {
            self.used -= share.size;
            self.order.remove(&share.turn);
        }
    }

    /// If the capacity is exceeded, releases a folder and returns it. The caller drops its caches.
    pub fn evict(&mut self) -> Option<FolderKey> {
        if self.used <= self.capacity {
            return None;
        }

        let is_too_large = |folder: &&FolderKey| self.shares[*folder].size > self.capacity;
        let newest = self.order.values().next_back();
        let folder = *newest.filter(is_too_large).or(self.order.values().next())?;
        self.release(folder);
        Some(folder)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(number: u8) -> FolderKey {
        FolderKey::from_key([number; 16])
    }

    fn evicted(budget: &mut CacheBudget) -> Vec<FolderKey> {
        std::iter::from_fn(|| budget.evict()).collect()
    }

    #[test]
    fn the_folders_that_were_used_longest_ago_make_room() {
        let mut budget = CacheBudget::new(100);
        for number in [1, 2, 3, 1] {
            budget.charge(key(number), 30);
        }
        assert_eq!(evicted(&mut budget), []);

        budget.resize(key(2), 45);
        assert_eq!(evicted(&mut budget), [key(2)]);

        budget.charge(key(4), 100);
        assert_eq!(evicted(&mut budget), [key(3), key(1)]);
    }

    #[test]
    fn a_folder_that_can_never_fit_displaces_no_other() {
        let mut budget = CacheBudget::new(100);
        budget.charge(key(1), 30);
        budget.charge(key(2), 101);
        assert_eq!(evicted(&mut budget), [key(2)]);
    }
}
