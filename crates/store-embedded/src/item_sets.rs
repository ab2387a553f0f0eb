//! Stores sets of items. A set with a packed form is one small record, since the single writer
//! changes one at a time. Any other set has a small record for each item, which older programs
//! ignore.

use std::collections::BTreeSet;

use cassmail_store::sets::ItemSet;
use cassmail_store::{
    ItemSets, Items, ReadScope, RecordRows as _, StoreFuture, StoreResult, apply_item_changes,
};

use crate::Embedded;
use crate::format::Format;
use crate::index::RowKey;
use crate::rows::record_key;
use crate::shared::unreadable;
use crate::writer::{Group, StepError};

/// The writer changes at most this many items at once, so that deliveries do not wait for long.
const MAX_ITEMS_PER_STEP: usize = 4096;

impl ItemSets for Embedded {
    fn items(&self, set: ItemSet, _: ReadScope) -> StoreFuture<'_, Items> {
        Box::pin(async move {
            if set.has_packed_form() {
                return self.read_packed(&set).await;
            }
            let (space, prefix) = item_key(&set, "");
            let item = |key: &[u8], value: &[u8]| {
                let key = str::from_utf8(key.strip_prefix(&prefix[..])?).ok()?;
                Some(Some((key.to_owned(), value.to_vec())))
            };
            let items = self.read_all(set.read_verb(), (space, &prefix), None, item, usize::MAX)?;
            Ok(items.into_iter().collect())
        })
    }

    fn find_items(&self, set: ItemSet, keys: BTreeSet<String>) -> StoreFuture<'_, Items> {
        Box::pin(async move {
            if set.has_packed_form() {
                let mut items = self.read_packed(&set).await?;
                items.retain(|key, _| keys.contains(key));
                return Ok(items);
            }
            let verb = set.read_verb();
            let snapshot = self.shared.snapshot(verb)?;
            let mut items = Items::new();
            for key in keys {
                let (space, row) = item_key(&set, &key);
                let value = snapshot.get(space, &row);
                let value = value.map_err(|error| unreadable(verb, error))?;
                items.extend(value.map(|value| (key, value)));
            }
            Ok(items)
        })
    }

    fn put_items(&self, set: ItemSet, changes: Items) -> StoreFuture<'_, ()> {
        Box::pin(async move {
            if changes.is_empty() {
                Ok(())
            } else if set.has_packed_form() {
                self.change_packed(set, changes).await
            } else {
                self.change_items(&set, changes).await
            }
        })
    }
}

impl Embedded {
    async fn read_packed(&self, set: &ItemSet) -> StoreResult<Items> {
        let (kind, name) = set.record();
        let record = self.get_row(kind, name).await?;
        set.unpack(&record.unwrap_or_default())
    }

    async fn change_packed(&self, set: ItemSet, changes: Items) -> StoreResult<()> {
        let (verb, octets) = (set.change_verb(), changes.values().map(Vec::len).sum());
        let step = move |group: &mut Group<'_>| {
            let (kind, name) = set.record();
            let key = record_key(kind, &name);
            let record = group.batch.get(&key)?.unwrap_or_default();
            let mut items = set.unpack(&record).map_err(|_| StepError::CORRUPT)?;
            apply_item_changes(&mut items, changes);
            let record = set.pack(&items).map_err(|_| StepError::CORRUPT)?;
            put_or_remove(group, key, record);
            Ok(())
        };
        self.shared.change(verb, octets, step).await
    }

    async fn change_items(&self, set: &ItemSet, changes: Items) -> StoreResult<()> {
        let format = match set {
            ItemSet::Trash => Format::Trash,
            ItemSet::MailKeys => Format::Encryption,
            _ => Format::Mailboxes,
        };
        self.shared.raise_format(set.change_verb(), format).await?;

        let mut changes = changes.into_iter();
        while changes.len() > 0 {
            let mut rows = Vec::new();
            for (key, value) in changes.by_ref().take(MAX_ITEMS_PER_STEP) {
                rows.push((item_key(set, &key), value));
            }
            let octets = rows
                .iter()
                .map(|(key, value)| key.1.len() + value.len())
                .sum();
            let step = move |group: &mut Group<'_>| {
                for (key, value) in rows {
                    put_or_remove(group, key, value);
                }
                Ok(())
            };
            self.shared.change(set.change_verb(), octets, step).await?;
        }
        Ok(())
    }
}

/// The key of an item of a set without a packed form.
pub(crate) fn item_key(set: &ItemSet, key: &str) -> RowKey {
    let (kind, name) = set.record();
    record_key(kind, &format!("{name}/{key}"))
}

pub(crate) fn put_or_remove(group: &mut Group<'_>, key: RowKey, value: Vec<u8>) {
    if value.is_empty() {
        group.batch.remove(key);
    } else {
        group.batch.put(key, value);
    }
}
