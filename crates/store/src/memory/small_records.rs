//! The small records of the store in memory.

use super::MemoryStore;
use crate::directory::RowChange;
use crate::{ListedKind, RecordKind, RecordRows, StoreFuture};

impl RecordRows for MemoryStore {
    fn get_row(&self, kind: RecordKind, name: String) -> StoreFuture<'_, Option<Vec<u8>>> {
        self.verb(kind.read_verb(), move |data| {
            Ok(data.records.get(&(kind, name)).cloned())
        })
    }

    fn list_rows(&self, kind: ListedKind) -> StoreFuture<'_, Vec<Vec<u8>>> {
        self.verb(kind.list_verb(), move |data| {
            let records = data.records.iter();
            let of_kind = records.filter(|((other, _), _)| *other == kind.into());
            Ok(of_kind.map(|(_, row)| row.clone()).collect())
        })
    }

    fn change_row(&self, kind: RecordKind, name: String, change: RowChange) -> StoreFuture<'_, ()> {
        self.verb(kind.change_verb(), move |data| {
            let key = (kind, name);
            match change.apply(data.records.get(&key).map_or(&[], Vec::as_slice))? {
                row if row.is_empty() => data.records.remove(&key),
                row => data.records.insert(key, row),
            };
            Ok(())
        })
    }

    fn put_row(&self, kind: RecordKind, name: String, row: Vec<u8>) -> StoreFuture<'_, ()> {
        self.verb(kind.change_verb(), move |data| {
            if row.is_empty() {
                data.records.remove(&(kind, name));
            } else {
                data.records.insert((kind, name), row);
            }
            Ok(())
        })
    }
}
