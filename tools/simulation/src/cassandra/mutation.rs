//! Binds the values of a write: what is sent to each replica.

use bytes::Bytes;
use cassmail_store_cassandra::connection::Value;

use super::error::Refusal;
use super::key::{ClusteringKey, PartitionKey};
use super::row::{Cell, Deletion, Row, Version};
use super::schema::Table;
use super::statement::{Action, ElementWrite, Statement, Write, WriteKind};
use super::term::bind_keys;
use super::time::Moment;

/// The guardrail `column_value_size_fail_threshold` of the manual, in bytes.
const MAX_VALUE_SIZE: usize = 1 << 20;

/// The guardrail `maximum_timestamp_fail_threshold` of the manual: a day, in microseconds.
const MAX_TIMESTAMP_LEAD: i64 = 86_400_000_000;

/// Cassandra's limit: twenty years, in seconds.
const MAX_TTL: u64 = 630_720_000;

/// Changes of one partition key, in one or more tables. A replica applies all of them or none.
pub(super) struct Mutation {
    pub(super) key: PartitionKey,
    pub(super) key_columns: Vec<Bytes>,
    pub(super) updates: Vec<Update>,
}

/// What one statement changes.
pub(super) struct Update {
    pub(super) table: &'static Table,
    /// The static cells, or the deletion of the partition.
    pub(super) head: Version,
    pub(super) row: Version,
    pub(super) clustering_key: ClusteringKey,
    pub(super) clustering: Vec<Bytes>,
}

impl Mutation {
    /// Panics if the statements have different partition keys: such a batch would not be atomic.
    pub(super) fn new(writes: &[(&Statement, &[Value])], now: Moment) -> Result<Self, Refusal> {
        let (first, values) = writes[0];
        let key_columns = bind_keys(&first.restrictions.partition_key, values)?;
        for (statement, values) in &writes[1..] {
            let other = bind_keys(&statement.restrictions.partition_key, values)?;
            assert_eq!(other, key_columns, "a batch has two partition keys");
        }
        let is_batch = writes.len() > 1;
        let update = |&(statement, values)| Update::new(statement, values, now, is_batch);
        Ok(Self {
            key: PartitionKey::new(&key_columns)?,
            key_columns,
            updates: writes.iter().map(update).collect::<Result<_, _>>()?,
        })
    }
}

impl Update {
    fn new(
        statement: &Statement,
        values: &[Value],
        now: Moment,
        is_batch: bool,
    ) -> Result<Self, Refusal> {
        let (Action::Write(write), table) = (&statement.action, statement.table) else {
            panic!("a SELECT was sent as a write");
        };
        assert_eq!(values.len(), statement.markers, "values for {}", table.name);
        let timestamp = write.timestamp.as_ref();
        let timestamp = timestamp.and_then(|term| term.bind_number(values));
        let timestamp = timestamp.unwrap_or(now.timestamp());
        // Cassandra does not apply this guardrail to batches.
        if !is_batch && timestamp > now.timestamp() + MAX_TIMESTAMP_LEAD {
            return Err(Refusal::Invalid("guardrail maximum_timestamp violated"));
        }
        let clustering = bind_keys(&statement.restrictions.clustering, values)?;
        let mut head = Row::new(table.columns.len());
        let mut row = head.clone();
        if write.kind == WriteKind::Delete && write.element.is_none() {
            let deleted = if clustering.is_empty() {
                &mut head
            } else {
                &mut row
            };
            deleted.deletion = Some(Deletion {
                timestamp,
                deleted_at: now.seconds(),
            });
        }
        let ttl = ttl(write, table, values)?;
        let cell = |value| Cell {
            timestamp,
            deleted_at: (ttl > 0).then(|| now.seconds() + ttl),
            ttl,
            value: Some(value),
        };
        let names_row = clustering.len() == table.clustering.len();
        if write.kind == WriteKind::Insert && names_row {
            row.marker = Some(cell(Bytes::new()));
        }
        for (column, term) in &write.cells {
            let value = term.bind(values);
            if value
                .as_ref()
                .is_some_and(|value| value.len() > MAX_VALUE_SIZE)
            {
                return Err(Refusal::Invalid("guardrail column_value_size violated"));
            }
            match table.columns[*column].is_static {
                true => head.cells[*column] = value.map(cell),
                false if names_row => row.cells[*column] = value.map(cell),
                false => return Err(Refusal::Invalid("clustering columns are missing")),
            }
        }
        if let Some(ElementWrite { column, key, value }) = write.element.as_deref() {
            let element = match value {
                Some(value) => value.bind(values).map(cell),
                None => Some(Cell::tombstone(timestamp, now.seconds())),
            };
            let key = (*column, key.bind_key(values)?);
            let of = if table.columns[*column].is_static {
                &mut head
            } else {
                &mut row
            };
            of.elements.extend(element.map(|element| (key, element)));
        }
        Ok(Self {
            table,
            head: head.into_version(),
            row: row.into_version(),
            clustering_key: ClusteringKey::new(table, &clustering),
            clustering,
        })
    }
}

/// In seconds. A bound 0 turns the default of the table off; an unset value does not.
fn ttl(write: &Write, table: &Table, values: &[Value]) -> Result<u64, Refusal> {
    let Some(ttl) = write.ttl.as_ref().and_then(|term| term.bind_number(values)) else {
        return Ok(table.default_ttl);
    };
    let ttl = u64::try_from(ttl).ok().filter(|ttl| *ttl <= MAX_TTL);
    ttl.ok_or(Refusal::Invalid("TTL out of range"))
}
