//! The seam between the store and Cassandra: all that a running store asks of a cluster.
//!
//! The driver is one implementation (`driver.rs`), the model of the simulation the other. Permits,
//! repetition, the meaning of errors and healing lie above it, so they are the same on both.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::Moment;
use futures_util::future::BoxFuture;
use scylla::deserialize::FrameSlice;
use scylla::deserialize::row::{ColumnIterator, DeserializeRow};
use scylla::errors::ExecutionError;
use scylla::frame::response::result::ColumnSpec;
use scylla::response::PagingState;
use scylla::response::query_result::QueryResult;

use crate::cluster::node_query::QueryError;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::topology::DataCenter;
use crate::replicas::record::ReplicaCounts;
use crate::replicas::view::ReplicaView;
use crate::rows::BoundRow;
use crate::statements::Cql;
use crate::{ClusterCondition, OpenError};

/// Sends each request once, to a node of one data center, about one keyspace.
pub trait Connection: Send + Sync {
    /// Sends one statement, or several of one partition key as an unlogged batch.
    fn write<'a>(
        &'a self,
        profile: ConsistencyProfile,
        change: &'a [(Cql, BoundRow)],
    ) -> BoxFuture<'a, Result<(), ExecutionError>>;

    /// Reads one page.
    fn read<'a>(
        &'a self,
        profile: ConsistencyProfile,
        cql: Cql,
        values: &'a BoundRow,
        paging: Paging,
    ) -> BoxFuture<'a, Result<Page, ExecutionError>>;

    /// Asks a node for the replication, the nodes of the ring, and the record of complete replicas.
    fn replicas(&self) -> BoxFuture<'_, Result<ReplicaView, ExecutionError>>;

    /// Whether each node that has coordinated a read since this time confirms the replication.
    fn coordinators_confirm<'a>(
        &'a self,
        replication: &'a ReplicaCounts,
        since: Moment,
    ) -> BoxFuture<'a, bool>;

    /// Stores the record of `seen`, unless the stored one is newer.
    fn note_replica_changes(&self, seen: ReplicaView) -> BoxFuture<'_, Result<(), OpenError>>;

    /// Lets the node with this host ID coordinate a read of all canary rows, and counts them.
    fn count_canaries<'a>(
        &'a self,
        host: &'a str,
        profile: ConsistencyProfile,
    ) -> BoxFuture<'a, Result<usize, QueryError>>;

    /// Writes the canary rows, and records that, if the keyspace awaits them.
    fn place_canaries(&self) -> BoxFuture<'_, Result<(), OpenError>>;

    /// Routes by the actual replication from now on; otherwise that can take a minute.
    fn refresh_routes(&self) -> BoxFuture<'_, ()>;

    /// The data centers with replicas of the keyspace: a quorum in every data center means these.
    fn data_centers(&self) -> BTreeSet<String>;

    /// Whether there are several such data centers. Called for each request.
    fn has_other_centers(&self) -> bool;

    /// The data centers by their names, with what is known of their nodes.
    fn topology(&self) -> BTreeMap<String, DataCenter>;

    /// Asks the nodes about their disks, clocks and repairs.
    fn condition(&self) -> BoxFuture<'_, ClusterCondition>;

    /// The nodes whose disks are too full for new mail.
    fn full_disks(&self) -> BoxFuture<'_, Result<Vec<IpAddr>, QueryError>>;

    /// Whether writes to the keyspace go through the commit log, as far as is known.
    fn has_durable_writes(&self) -> bool;

    /// Asks each node with replicas for `commitlog_sync`; the answers by their addresses.
    fn commit_log_modes(&self) -> BoxFuture<'_, Vec<(String, Result<String, QueryError>)>>;
}

/// Which rows of a result are read.
#[derive(Debug, Clone)]
pub enum Paging {
    /// All rows at once.
    Off,
    /// One page.
    Page {
        /// Maximum number of rows; a page may have fewer and still not be the last.
        size: i32,
        /// Where the previous page ended.
        from: PagingState,
    },
}

/// The answer to a read.
#[derive(Debug)]
pub struct Page {
    /// The rows of this page.
    pub rows: Rows,
    /// Where the next page begins; `None` after the last one.
    pub next: Option<PagingState>,
}

/// Rows that are not yet deserialized.
#[derive(Debug)]
pub enum Rows {
    /// As the driver has received them.
    Received(Box<QueryResult>),
    /// From another source, since only the driver can create a `QueryResult`.
    Encoded {
        /// Names and types of the columns.
        columns: Arc<[ColumnSpec<'static>]>,
        /// Each row as the native protocol encodes it: length and bytes of each value.
        rows: Vec<Bytes>,
    },
}

impl Rows {
    /// Deserializes all rows; fails if the columns do not have the types of `R`.
    pub fn deserialize<R>(self) -> Result<Vec<R>, Box<dyn Error + Send + Sync>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        match self {
            Self::Received(result) => {
                let rows = result.into_rows_result()?;
                Ok(rows.rows::<R>()?.collect::<Result<_, _>>()?)
            }
            Self::Encoded { columns, rows } => {
                R::type_check(&columns)?;
                let row = |row| R::deserialize(ColumnIterator::new(&columns, FrameSlice::new(row)));
                Ok(rows.iter().map(row).collect::<Result<_, _>>()?)
            }
        }
    }
}
