//! The sets of items of the store in memory.

use std::collections::BTreeSet;

use super::MemoryStore;
use crate::sets::ItemSet;
use crate::{ItemSets, Items, ReadScope, StoreFuture, apply_item_changes};

impl ItemSets for MemoryStore {
    fn items(&self, set: ItemSet, _: ReadScope) -> StoreFuture<'_, Items> {
        self.verb(set.read_verb(), move |data| {
            Ok(data.item_sets.get(&set.name()).cloned().unwrap_or_default())
        })
    }

    fn find_items(&self, set: ItemSet, keys: BTreeSet<String>) -> StoreFuture<'_, Items> {
        self.verb(set.read_verb(), move |data| {
            let items = data.item_sets.get(&set.name());
            let find = |key: &String| Some((key.clone(), items?.get(key)?.clone()));
            Ok(keys.iter().filter_map(find).collect())
        })
    }

    fn put_items(&self, set: ItemSet, changes: Items) -> StoreFuture<'_, ()> {
        self.verb(set.change_verb(), move |data| {
            apply_item_changes(data.item_sets.entry(set.name()).or_default(), changes);
            Ok(())
        })
    }
}
