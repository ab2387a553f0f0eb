//! The small records of a store that injects faults.

use cassmail_store::directory::RowChange;
use cassmail_store::{ListedKind, RecordKind, RecordRows, StoreFuture};

use super::{FaultyStore, Verb};

impl RecordRows for FaultyStore {
    fn get_row(&self, kind: RecordKind, name: String) -> StoreFuture<'_, Option<Vec<u8>>> {
        self.run(Verb::GetRecord(kind), self.inner.get_row(kind, name))
    }

    fn list_rows(&self, kind: ListedKind) -> StoreFuture<'_, Vec<Vec<u8>>> {
        self.run(Verb::ListRecords(kind), self.inner.list_rows(kind))
    }

    fn change_row(&self, kind: RecordKind, name: String, change: RowChange) -> StoreFuture<'_, ()> {
        self.run(
            Verb::PutRecord(kind),
            self.inner.change_row(kind, name, change),
        )
    }

    fn put_row(&self, kind: RecordKind, name: String, row: Vec<u8>) -> StoreFuture<'_, ()> {
        self.run(Verb::PutRecord(kind), self.inner.put_row(kind, name, row))
    }
}
