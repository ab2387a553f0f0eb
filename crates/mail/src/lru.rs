//! A table with a maximum size that forgets the entries that were not used for longest.

use std::collections::HashMap;
use std::hash::Hash;

/// The values of keys that were used recently.
///
/// Two halves: an entry that is used moves to the young one. When that is full, the old one is
/// dropped and the young one takes its place. So between half of the maximum and all of it are
/// remembered, always the latest, without a search for entries to drop.
#[derive(Debug)]
pub struct LruMap<K, V> {
    young: HashMap<K, V>,
    old: HashMap<K, V>,
    half: usize,
}

impl<K: Eq + Hash, V> LruMap<K, V> {
    /// An empty map for at most `capacity` entries.
    pub fn with_capacity(capacity: usize) -> Self {
        Self {
            young: HashMap::new(),
            old: HashMap::new(),
            half: capacity.div_ceil(2).max(1),
        }
    }

    /// The value of a key. The look-up does not count as a use.
    pub fn peek(&self, key: &K) -> Option<&V> {
        self.young.get(key).or_else(|| self.old.get(key))
    }

    /// The value of a key, to change it. The look-up does not count as a use.
    pub fn peek_mut(&mut self, key: &K) -> Option<&mut V> {
        match self.young.get_mut(key) {
            Some(value) => Some(value),
            None => self.old.get_mut(key),
        }
    }

    /// All entries, in no order.
    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.young.iter().chain(&self.old)
    }

    /// All entries with mutable values, in no order.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {
        self.young.iter_mut().chain(&mut self.old)
    }

    #[cfg(test)]
    fn len(&self) -> usize {
        self.young.len() + self.old.len()
    }
}

impl<K: Eq + Hash + Clone, V: Default> LruMap<K, V> {
    /// The value of a key, the default if it is new; remembered as the latest.
    pub fn entry(&mut self, key: &K) -> &mut V {
        if !self.young.contains_key(key) {
            let known = self.old.remove(key).unwrap_or_default();
            if self.young.len() >= self.half {
                self.old = std::mem::take(&mut self.young);
            }
            self.young.insert(key.clone(), known);
        }
        self.young.entry(key.clone()).or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_entries_are_kept_up_to_the_maximum() {
        let mut table: LruMap<u32, u32> = LruMap::with_capacity(10);
        for key in 0..1000 {
            *table.entry(&key) = key;
            assert!(table.len() <= 10);
            for late in key.saturating_sub(4)..=key {
                assert_eq!(table.peek(&late), Some(&late));
            }
        }
        assert_eq!(table.peek(&900), None);
    }

    #[test]
    fn an_entry_in_use_is_not_dropped() {
        let mut table: LruMap<u32, u32> = LruMap::with_capacity(4);
        *table.entry(&7) = 70;
        for key in 100..200 {
            table.entry(&key);
            assert_eq!(*table.entry(&7), 70);
        }
        *table.peek_mut(&7).unwrap() = 71;
        assert_eq!(table.peek(&7), Some(&71));
    }
}
