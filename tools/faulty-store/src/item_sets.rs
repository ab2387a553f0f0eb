//! The sets of items of a store that injects faults.

use std::collections::BTreeSet;

use cassmail_store::directory::Author;
use cassmail_store::sets::ItemSet;
use cassmail_store::{ItemSets, Items, ReadScope, StoreFuture};

use super::{FaultyStore, Verb};

impl ItemSets for FaultyStore {
    fn items(&self, set: ItemSet, scope: ReadScope) -> StoreFuture<'_, Items> {
        let verb = match scope {
            ReadScope::Local | ReadScope::Complete => Verb::Items,
            ReadScope::Everywhere => Verb::ItemsEverywhere,
        };
        self.run(verb, self.inner.items(set, scope))
    }

    fn find_items(&self, set: ItemSet, keys: BTreeSet<String>) -> StoreFuture<'_, Items> {
        self.run(Verb::Items, self.inner.find_items(set, keys))
    }

    fn put_items_by(&self, author: Author, set: ItemSet, changes: Items) -> StoreFuture<'_, ()> {
        self.run(
            Verb::PutItems,
            self.inner.put_items_by(author, set, changes),
        )
    }

    fn put_items(&self, set: ItemSet, changes: Items) -> StoreFuture<'_, ()> {
        self.run(Verb::PutItems, self.inner.put_items(set, changes))
    }
}
