//! `/v1/cluster`: the data centers with their cassmail nodes and Cassandra nodes.

use axum::Json;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Endpoint;
use super::nodes::NodeState;

pub const SHOW: Endpoint<(), (), Json<ClusterOverview>> =
    Endpoint::get("/v1/cluster", Scope::ServiceRead)
        .summary("Shows the data centers with their nodes, and what a reply of 250 means now.");

/// The cluster as this node sees it. One machine is one data center with one node.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ClusterOverview {
    /// What a reply of 250 to a message means now, in one sentence.
    pub promise: String,
    /// What does not work, for people.
    pub degraded: Vec<String>,
    /// Partitions written by this node that are missing in a data center until they are healed.
    pub waiting_for_healing: u64,
    pub data_centers: Vec<DataCenterInfo>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = DataCenter)]
pub struct DataCenterInfo {
    /// Null without a cluster.
    pub name: Option<String>,
    /// Whether this node has a connection to none of its Cassandra nodes.
    pub is_away: bool,
    /// How many copies of each message it keeps; null without a cluster.
    pub replicas: Option<u64>,
    pub nodes: Vec<ClusterNode>,
    pub cassandra_nodes: Vec<CassandraNode>,
}

/// A cassmail node. Nodes of older versions report only their ID and their state.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ClusterNode {
    /// As in `/v1/nodes`.
    pub id: String,
    /// Its hostname.
    pub name: Option<String>,
    pub version: Option<String>,
    /// In seconds since 1970.
    pub started_at: Option<u64>,
    pub state: NodeState,
    pub is_this: bool,
    pub drained: bool,
    /// The entries in its queue.
    pub queued: Option<u64>,
    /// The IDs of the nodes whose queues it has taken over.
    pub taken_over: Vec<String>,
    /// Partitions that it has written and that are missing in a data center until they are healed.
    #[serde(default)]
    pub waiting_for_healing: Option<u64>,
    /// Milliseconds that its writes wait for the other data centers; null if they do not.
    #[serde(default)]
    pub link_wait_ms: Option<u64>,
    /// What does not work in its store, for people.
    #[serde(default)]
    pub degraded: Option<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct CassandraNode {
    pub address: String,
    /// Whether this node has a connection to it.
    pub is_up: bool,
    /// Bytes that the keyspace takes on its disks; null if it has not said.
    #[serde(default)]
    pub keyspace_bytes: Option<u64>,
    /// Null if it has not said, or has no replicas.
    #[serde(default)]
    pub disk: Option<DiskInfo>,
}

/// An estimate of how full the disk of a Cassandra node is.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Disk)]
pub struct DiskInfo {
    /// The address of the node.
    pub node: String,
    /// Bytes of all its tables and snapshots.
    pub used_bytes: u64,
    /// Their share of `data_disk_usage_max_disk_size`; null if that is not set.
    pub used_percent: Option<u64>,
    /// Above this percentage new mail is deferred; null if the node has no threshold.
    pub limit_percent: Option<u64>,
}
