//! Chooses the table for the index of the trace. Versions before schema 22 know only the older one.

use cassmail_store::{Feature, StoreResult};

use crate::cassandra::Core;
use crate::rows::{BoundRow, bigint, row};
use crate::statements::Cql;

/// The number of partitions of an hour in the grouped table.
const SHARDS: i16 = 16;

/// The row of `meta` with the first hour for which the older table has no rows. A keyspace that has
/// never used that table does not have it.
const GROUPED_SINCE: &str = "trace_grouped_since";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IndexTable {
    /// `trace_index`: each part of the keys is a partition.
    Ungrouped,
    /// `trace_group`.
    Grouped,
}

impl IndexTable {
    pub(crate) fn put(self) -> Cql {
        match self {
            Self::Ungrouped => Cql::PutTraceIndex,
            Self::Grouped => Cql::PutTraceGroup,
        }
    }

    pub(crate) fn read(self) -> Cql {
        match self {
            Self::Ungrouped => Cql::ReadTraceIndex,
            Self::Grouped => Cql::ReadTraceGroup,
        }
    }

    /// The number of the partition of a part, within its hour.
    pub(crate) fn partition(self, part: i16) -> i16 {
        match self {
            Self::Ungrouped => part,
            Self::Grouped => part % SHARDS,
        }
    }

    /// The key values with which the statements of [`Self::put`] and [`Self::read`] begin.
    pub(crate) fn key(self, hour: u64, part: i16) -> BoundRow {
        match self {
            Self::Ungrouped => row![bigint(hour), part],
            Self::Grouped => row![bigint(hour), self.partition(part), part],
        }
    }
}

/// The tables that a search has to read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SearchedTables {
    /// None before the upgrade is finished.
    grouped_since: Option<u64>,
}

impl SearchedTables {
    pub(crate) fn of_hour(self, hour: u64) -> &'static [IndexTable] {
        match self.grouped_since {
            None => &[IndexTable::Ungrouped],
            Some(since) if hour < since => &[IndexTable::Ungrouped, IndexTable::Grouped],
            Some(_) => &[IndexTable::Grouped],
        }
    }
}

impl Core {
    pub(crate) fn written_trace_table(&self) -> IndexTable {
        if self.all_nodes_know(Feature::LargeClusters) {
            IndexTable::Grouped
        } else {
            IndexTable::Ungrouped
        }
    }

    pub(crate) async fn searched_trace_tables(&self) -> StoreResult<SearchedTables> {
        let grouped_since = if self.all_nodes_know_now(Feature::LargeClusters).await? {
            Some(self.read_version(GROUPED_SINCE).await? as u64)
        } else {
            None
        };
        Ok(SearchedTables { grouped_since })
    }

    /// Records the hour from which searches skip the ungrouped table. Call it just before the
    /// upgrade is finished.
    pub(crate) async fn end_ungrouped_trace(&self) -> StoreResult<()> {
        /// For wrong clocks, and for nodes that learn of the end later.
        const MARGIN_HOURS: u64 = 24;
        let hour = self.clock().wall().as_secs() / 3600;
        self.raise_fact(GROUPED_SINCE, hour + MARGIN_HOURS).await
    }
}
