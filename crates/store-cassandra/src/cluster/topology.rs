//! The data centers and Cassandra nodes as this node sees them, for administrators.

use std::collections::BTreeMap;

use uuid::Uuid;

use crate::Cassandra;

/// A data center of the Cassandra cluster.
#[derive(Debug, Clone, Default)]
pub struct DataCenter {
    /// The replicas of the keyspace; none if its strategy does not name data centers.
    pub replicas: Option<usize>,
    /// The addresses of its nodes, and whether this process has a connection to each.
    pub nodes: BTreeMap<String, bool>,
}

/// What this process knows of the cluster without a request.
#[derive(Debug, Clone)]
pub struct Topology {
    /// The data centers by their names.
    pub data_centers: BTreeMap<String, DataCenter>,
    /// Whether writes are acknowledged without waiting for every data center.
    pub is_cut: bool,
    /// The nodes from whose queues this process has most recently taken over mail.
    pub taken_over: Vec<Uuid>,
}

impl Cassandra {
    /// The cluster as this process sees it now.
    pub fn topology(&self) -> Topology {
        Topology {
            data_centers: self.core.session.connection().topology(),
            is_cut: self.core.session.breaker.is_open(),
            taken_over: self.core.queue.taken_over(),
        }
    }
}
