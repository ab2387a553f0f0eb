//! Stores small records. `rows.rs` says where each kind of them is.

use cassmail_store::directory::RowChange;
use cassmail_store::{ListedKind, RecordKind, RecordRows, StoreFuture};

use crate::Embedded;
use crate::index::RowKey;
use crate::item_sets::put_or_remove;
use crate::rows::{record_key, record_prefix};
use crate::shared::{Verb, unreadable};
use crate::writer::{Group, StepError};

impl RecordRows for Embedded {
    fn get_row(&self, kind: RecordKind, name: String) -> StoreFuture<'_, Option<Vec<u8>>> {
        Box::pin(async move {
            let verb = kind.read_verb();
            let (space, key) = record_key(kind, &name);
            let found = self.shared.snapshot(verb)?.get(space, &key);
            let found = found.map_err(|error| unreadable(verb, error))?;
            // Earlier versions emptied some rows instead of removing them.
            Ok(found.filter(|row| !row.is_empty()))
        })
    }

    fn list_rows(&self, kind: ListedKind) -> StoreFuture<'_, Vec<Vec<u8>>> {
        Box::pin(async move {
            let row = |_: &[u8], value: &[u8]| Some(Some(value.to_vec()));
            let place = record_prefix(kind.into());
            self.read_all(kind.list_verb(), place, None, row, usize::MAX)
        })
    }

    fn change_row(&self, kind: RecordKind, name: String, change: RowChange) -> StoreFuture<'_, ()> {
        self.change_at(kind.change_verb(), record_key(kind, &name), change)
    }

    fn put_row(&self, kind: RecordKind, name: String, row: Vec<u8>) -> StoreFuture<'_, ()> {
        let octets = row.len();
        let step = move |group: &mut Group<'_>| {
            put_or_remove(group, record_key(kind, &name), row);
            Ok(())
        };
        Box::pin(self.shared.change(kind.change_verb(), octets, step))
    }
}

impl Embedded {
    /// Changes settings of the record in a row. The writer reads it, so no other change is between.
    pub(crate) fn change_at(
        &self,
        verb: Verb,
        key: RowKey,
        change: RowChange,
    ) -> StoreFuture<'_, ()> {
        self.write_rows(verb, move |group| {
            let row = group.batch.get(&key)?.unwrap_or_default();
            put_or_remove(group, key, change.apply(&row).map_err(StepError::Refused)?);
            Ok(())
        })
    }
}
