//! Small records: each is one row, and every write can be repeated.
//!
//! Back-ends store their rows, by [`RecordRows`]. Callers have [`Records`] for domains,
//! administrators and API tokens, and [`further_senders`](crate::sets::further_senders) for those.
//!
//! Accounts and aliases have operations of their own, since the order in which their rows are
//! written is part of what these promise. So has the audit log: its records expire, and none ever
//! loses its outcome.

use std::fmt::Display;

use crate::directory::record::RecordError;
use crate::directory::{Change, RowChange};
use crate::{ErrorKind, StoreError, StoreFuture, StoreResult};

/// The kinds of which there are few records, so that all can be listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ListedKind {
    /// [`DomainEntry`](crate::directory::DomainEntry).
    Domain,
    /// [`Administrator`](crate::directory::Administrator).
    Administrator,
    /// [`Token`](crate::directory::Token).
    Token,
}

/// All kinds of small records. Each has names of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RecordKind {
    /// A kind that can be listed.
    Listed(ListedKind),
    /// Records that are read only by name: the progress of background workers, login records, and
    /// packed sets. They cannot be listed, so nothing ever reads the private keys of all domains.
    Keyed,
    /// The further senders of an account.
    FurtherSenders,
}

/// Stores the rows of small records.
pub trait RecordRows: Send + Sync {
    /// The row of a record, if it exists.
    ///
    /// *Promise*: every change that was acknowledged before the call is seen, or a later one.
    /// *Cancel*: harmless.
    fn get_row(&self, kind: RecordKind, name: String) -> StoreFuture<'_, Option<Vec<u8>>>;

    /// The rows of all records of a kind, in the order of their names.
    ///
    /// *Promise*: as for [`RecordRows::get_row`]. *Cancel*: harmless.
    fn list_rows(&self, kind: ListedKind) -> StoreFuture<'_, Vec<Vec<u8>>>;

    /// Adds a record or replaces it. An empty row removes it.
    ///
    /// *Promise*: durable with the answer. Of two rows that are put at once one stays, unmixed.
    /// *Retry*: harmless. *Crash*: before the answer, it is one row or the other. *Cancel*: it may
    /// have happened.
    fn put_row(&self, kind: RecordKind, name: String, row: Vec<u8>) -> StoreFuture<'_, ()>;

    /// Changes settings of a record.
    ///
    /// *Promise*: that of [`Accounts::change_profile`](crate::Accounts::change_profile). A row that
    /// is put at the same time stays as it was put, or gets the change. *Retry*: harmless.
    /// *Errors*: `Missing`; `Conflict` if a condition is not met. *Cancel*: it may have happened.
    fn change_row(&self, kind: RecordKind, name: String, change: RowChange) -> StoreFuture<'_, ()>;
}

/// A record of a kind that can be listed.
pub trait Record: Sized + Send + 'static {
    /// The record's kind.
    const KIND: ListedKind;

    /// The type of its name.
    type Name: Display;

    /// The record's name, which no other record of this kind has.
    fn name(&self) -> &Self::Name;

    /// Encodes the record.
    fn encode(&self) -> Vec<u8>;

    /// Decodes a record.
    fn decode(row: &[u8]) -> Result<Self, RecordError>;
}

/// Reads and changes records of any store. The promises are those of [`RecordRows`]; each
/// operation may also return `Corrupt`.
pub trait Records: RecordRows {
    /// One record, read again each time: a change takes effect at once.
    fn get_record<R: Record>(&self, name: &R::Name) -> StoreFuture<'_, Option<R>> {
        let kind = RecordKind::from(R::KIND);
        let row = self.get_row(kind, name.to_string());
        Box::pin(async move {
            let row = row.await?;
            row.map(|row| decode(kind.read_verb(), &row)).transpose()
        })
    }

    /// All records of a kind, in the order of their names. They are few.
    fn list_records<R: Record>(&self) -> StoreFuture<'_, Vec<R>> {
        let rows = self.list_rows(R::KIND);
        Box::pin(async move {
            let rows = rows.await?;
            let records = rows.iter().map(|row| decode(R::KIND.list_verb(), row));
            records.collect()
        })
    }

    /// Adds a record. Nothing stays of another one with its name, so this is not for changes.
    fn put_record<R: Record>(&self, record: &R) -> StoreFuture<'_, ()> {
        let name = record.name().to_string();
        self.put_row(R::KIND.into(), name, record.encode())
    }

    /// Changes settings of a record.
    fn change_record<R: Record>(&self, name: &R::Name, change: Change<R>) -> StoreFuture<'_, ()> {
        self.change_row(R::KIND.into(), name.to_string(), change.into())
    }

    /// Removes a record; one that does not exist is no error.
    fn remove_record<R: Record>(&self, name: &R::Name) -> StoreFuture<'_, ()> {
        self.put_row(R::KIND.into(), name.to_string(), Vec::new())
    }
}

impl<S: RecordRows + ?Sized> Records for S {}

fn decode<R: Record>(verb: &'static str, row: &[u8]) -> StoreResult<R> {
    R::decode(row).map_err(|error| StoreError::caused(ErrorKind::Corrupt, verb, error))
}

impl From<ListedKind> for RecordKind {
    fn from(kind: ListedKind) -> Self {
        Self::Listed(kind)
    }
}

/// The names of the operations in errors.
impl ListedKind {
    /// That of listing the records.
    pub fn list_verb(self) -> &'static str {
        match self {
            Self::Domain => "list the domains",
            Self::Administrator => "list the administrators",
            Self::Token => "list the tokens",
        }
    }
}

/// The names of the operations in errors.
impl RecordKind {
    /// That of reading a record.
    pub fn read_verb(self) -> &'static str {
        match self {
            Self::Listed(ListedKind::Domain) => "read the domain",
            Self::Listed(ListedKind::Administrator) => "read the administrator",
            Self::Listed(ListedKind::Token) => "read the token",
            Self::Keyed => "read the state of a background job",
            Self::FurtherSenders => "read the further senders of the account",
        }
    }

    /// That of putting or removing a record.
    pub fn change_verb(self) -> &'static str {
        match self {
            Self::Listed(ListedKind::Domain) => "change the domain",
            Self::Listed(ListedKind::Administrator) => "change the administrator",
            Self::Listed(ListedKind::Token) => "change the token",
            Self::Keyed => "save the state of a background job",
            Self::FurtherSenders => "save the further senders of the account",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryStore;
    use crate::directory::DomainEntry;

    #[tokio::test]
    async fn a_damaged_row_is_reported_with_its_cause() {
        let store = MemoryStore::new();
        let kind = ListedKind::Domain;
        let put = store.put_row(kind.into(), "x.example".to_owned(), b"{".to_vec());
        put.await.unwrap();
        let name = "x.example".parse().unwrap();
        let read = store.get_record::<DomainEntry>(&name).await.unwrap_err();
        let listed = store.list_records::<DomainEntry>().await.unwrap_err();
        for (error, verb) in [(read, "read the domain"), (listed, "list the domains")] {
            assert_eq!((error.kind(), error.verb()), (ErrorKind::Corrupt, verb));
            let text = format!("{error:?}");
            assert!(text.contains("the record of a domain: "), "{text}");
        }
    }
}
