//! Counts requests, rows and bytes by statement, and requests by partition.

use std::collections::BTreeMap;

use bytes::{Buf as _, Bytes};
use cassmail_store_cassandra::connection::{Cql, Page, Rows};
use scylla::frame::response::result::NativeType;

use super::mutation::Mutation;
use super::query::Query;
use super::schema::TABLES;
use super::statement::PREPARED;

/// What clients have sent since the meter was started. A batch is one request, and counts for its
/// first statement and for the partition of that.
pub(crate) struct Meter {
    /// In the order of [`Cql::ALL`].
    statements: Vec<Volume>,
    /// Requests by the number of a table and a partition key, which is empty for a range of tokens.
    partitions: BTreeMap<(usize, Vec<Bytes>), usize>,
}

/// What some requests have read or written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Volume {
    pub(crate) requests: usize,
    pub(crate) rows: usize,
    /// Of a read, the rows as they are sent; of a write, the values without their keys.
    pub(crate) bytes: usize,
}

impl Volume {
    pub(super) fn of_write(mutation: &Mutation) -> Self {
        let rows = mutation.updates.iter();
        let rows = rows.flat_map(|update| update.head.iter().chain(&update.row));
        let cells = rows.clone().flat_map(|row| row.value_cells());
        let values = cells.filter_map(|cell| cell.value.as_ref());
        Self {
            requests: 1,
            rows: rows.count(),
            bytes: values.map(Bytes::len).sum(),
        }
    }
}

/// The requests that began with one statement.
pub(crate) struct StatementVolume {
    pub(crate) statement: Cql,
    pub(crate) table: &'static str,
    pub(crate) volume: Volume,
}

impl Meter {
    pub(super) fn new() -> Self {
        Self {
            statements: vec![Volume::default(); Cql::ALL.len()],
            partitions: BTreeMap::new(),
        }
    }

    pub(super) fn count_write(&mut self, statement: Cql, mutation: &Mutation) {
        let written = Volume::of_write(mutation);
        let volume = self.count_request(statement, &mutation.key_columns);
        volume.rows += written.rows;
        volume.bytes += written.bytes;
    }

    /// `page` is `None` if the read has failed.
    pub(super) fn count_read(&mut self, statement: Cql, query: &Query, page: Option<&Page>) {
        let volume = self.count_request(statement, &query.key_columns);
        if let Some(Rows::Encoded { rows, .. }) = page.map(|page| &page.rows) {
            volume.rows += rows.len();
            volume.bytes += rows.iter().map(Bytes::len).sum::<usize>();
        }
    }

    fn count_request(&mut self, statement: Cql, key_columns: &[Bytes]) -> &mut Volume {
        let table = PREPARED[statement as usize].table.number;
        *self
            .partitions
            .entry((table, key_columns.to_vec()))
            .or_default() += 1;
        let volume = &mut self.statements[statement as usize];
        volume.requests += 1;
        volume
    }

    /// The statements that have occurred.
    pub(crate) fn statements(&self) -> impl Iterator<Item = StatementVolume> {
        let all = Cql::ALL.iter().zip(&self.statements);
        all.filter(|(_, volume)| volume.requests > 0)
            .map(|(&statement, &volume)| StatementVolume {
                statement,
                table: &PREPARED[statement as usize].table.name,
                volume,
            })
    }

    /// The name of the partition with the most requests, such as `node (dc1)`, and their number.
    /// All reads of ranges of a table count as one partition, `domain (ranges)`.
    pub(crate) fn busiest_partition(&self) -> Option<(String, usize)> {
        let ((table, key), &requests) = self.partitions.iter().max_by_key(|(_, count)| **count)?;
        let table = &TABLES[*table];
        let kinds = table
            .partition_key
            .iter()
            .map(|&at| &table.columns[at].kind);
        let values: Vec<_> = kinds.zip(key).map(|(kind, it)| show(kind, it)).collect();
        let key = if key.is_empty() {
            "ranges".to_owned()
        } else {
            values.join(", ")
        };
        Some((format!("{} ({key})", table.name), requests))
    }
}

/// A value of a key, for a reader. Of an ID, the first four bytes are enough.
fn show(kind: &NativeType, value: &Bytes) -> String {
    match kind {
        NativeType::Text => String::from_utf8_lossy(value).into_owned(),
        NativeType::TinyInt | NativeType::SmallInt | NativeType::Int | NativeType::BigInt => {
            value.clone().get_int(value.len()).to_string()
        }
        _ => format!("{:x}", value.slice(..value.len().min(4))),
    }
}
