//! A model of Apache Cassandra, on which the real store runs in place of the driver.
//!
//! The model parses the store's own statements and schema files, so a new statement or table needs
//! no code here; one outside the subset causes a panic when the first cluster is created. It has no
//! task and no timer, and makes all its choices from one seed. Whatever Cassandra does has to be
//! possible in the model, which may behave worse.
//!
//! | covered | file |
//! |---|---|
//! | keys, static columns, clustering order, default TTL, `gc_grace_seconds` | `schema.rs` |
//! | INSERT, UPDATE, DELETE of a row or partition | `statement.rs`, `mutation.rs` |
//! | SELECT by key, clustering range or token range; ORDER BY, LIMIT, pages | `query.rs` |
//! | Murmur3 tokens, the order of each type | `key.rs` |
//! | timestamps and their ties, row markers, TTLs, tombstones | `row.rs` |
//! | read repair of the selected columns; WRITETIME, TTL, token | `scan.rs` |
//! | replicas that differ, compaction, repair | `storage.rs` |
//! | data centers with more nodes than replicas; consistency levels | `ring.rs` |
//! | changes of the replication, with replicas that join empty | `state.rs` |
//! | nodes that start empty, host IDs, the comment with the record | `replicas.rs` |
//! | nodes that are down, slow or cut off, and believed alive for a while | `network.rs` |
//! | distance and rate between data centers | `link.rs` |
//! | `Unavailable`, timeouts, writes that arrive after their timeout | `coordinator.rs` |
//! | the one replica that forwards a write within another data center | `coordinator.rs` |
//! | a coordinator that answers, but cannot read the roles | `coordinator.rs` |
//! | hints: their window, expiry, and loss with the coordinator | `state.rs` |
//! | requests of one client that are lost, late or refused | `fault.rs` |
//! | counts of requests, rows and bytes | `meter.rs` |
//!
//! It also has the guardrails of the manual for the size of a value, for timestamps in the future
//! and for tombstones in a read.
//!
//! Left out: nodes that join or leave, nodes that differ in their schema, racks, the driver's pools
//! and its second attempt at a slow read, wrong clocks and damaged files of Cassandra nodes, a
//! periodic commit log, links that fail in one direction only, a failed read that has repaired some
//! rows, and all limits of throughput but that of writes on a link, which hints and repairs pass
//! for free. Questions about disks and the schema take no time, and need only one living node.
//!
//! Tests keep it honest. `tests/cluster` sends the same random statements to the model and to a
//! real node, and checks facts about replicas on both. `tests/model` runs the contract of a store
//! on the model.

mod buckets;
mod client;
mod coordinator;
mod error;
mod fault;
mod key;
mod link;
mod meter;
mod mutation;
mod network;
mod parser;
mod query;
mod replicas;
mod ring;
mod row;
mod scan;
mod schema;
mod state;
mod statement;
mod storage;
mod term;
#[cfg(test)]
mod tests;
mod time;

use std::sync::{Arc, LazyLock};

use cassmail_mail::{Clock, UnixTime};
pub use cassmail_store_cassandra::connection::Cql;
use cassmail_store_cassandra::connection::{Paging, SCHEMA_VERSION};
pub use client::{Client, Request};
pub use error::Outcome;
use fault::Faults;
pub use fault::{Failure, Fault};
pub use link::Link;
pub(crate) use meter::{Meter, Volume};
use mutation::Mutation;
pub use network::NodeState;
use parking_lot::{Mutex, MutexGuard};
use query::Query;
pub use ring::Layout;
use scan::Scan;
pub use scylla::value::CqlValue;
use scylla::value::{MaybeUnset, Row};
pub use state::Counters;
use state::State;
use statement::{PREPARED, Statement};
pub use storage::Disagreement;

/// A cluster with one keyspace, which has all tables. Clones are the same cluster.
#[derive(Clone)]
pub struct Cluster(Arc<Shared>);

struct Shared {
    layout: Layout,
    true_time: Box<dyn Fn() -> UnixTime + Send + Sync>,
    state: Mutex<State>,
    observer: Mutex<Option<Arc<Observer>>>,
}

type Observer = dyn Fn(&Request) + Send + Sync;

impl Cluster {
    /// A cluster as it is after `cassmail store init`. Its nodes read the time from `true_time`.
    pub fn new(
        seed: u64,
        layout: Layout,
        true_time: impl Fn() -> UnixTime + Send + Sync + 'static,
    ) -> Self {
        let cluster = Self::upgrading(seed, layout, true_time);
        cluster.finish_upgrade();
        cluster.place_canaries();
        cluster
    }

    /// A cluster as it is after `cassmail store migrate`, while the previous version may still run.
    ///
    /// # Panics
    ///
    /// If the layout is impossible, or a statement of the store is outside the subset.
    pub fn upgrading(
        seed: u64,
        layout: Layout,
        true_time: impl Fn() -> UnixTime + Send + Sync + 'static,
    ) -> Self {
        assert!((1..64).contains(&layout.node_count()), "{layout:?}");
        assert!((1..=layout.nodes).contains(&layout.replicas), "{layout:?}");
        LazyLock::force(&PREPARED);
        let cluster = Self(Arc::new(Shared {
            layout,
            state: Mutex::new(State::new(seed, layout, true_time().into())),
            true_time: Box::new(true_time),
            observer: Mutex::default(),
        }));
        cluster.put_version("tables", SCHEMA_VERSION);
        cluster.put_version("schema", SCHEMA_VERSION - 1);
        cluster
    }

    /// Writes the versions that `cassmail store migrate --finish` writes, without its checks.
    pub fn finish_upgrade(&self) {
        self.put_version("schema", SCHEMA_VERSION);
        self.put_version("finished", SCHEMA_VERSION);
    }

    fn put_version(&self, key: &str, version: usize) {
        let values = format!("('{key}', '{version}') USING TIMESTAMP {version}");
        self.query(&format!("INSERT INTO meta (k, v) VALUES {values}"), &[]);
    }

    /// The name of the data center with this number: `dc1` for 0.
    pub fn data_center_name(data_center: usize) -> String {
        format!("dc{}", data_center + 1)
    }

    /// The size of the cluster.
    pub fn layout(&self) -> Layout {
        self.0.layout
    }

    /// A new client in a data center. It waits for each answer with one `sleep` of its clock.
    ///
    /// # Panics
    ///
    /// If there is no such data center.
    pub fn connect(&self, data_center: usize, clock: Arc<dyn Clock>) -> Client {
        assert!(data_center < self.layout().data_centers);
        let mut state = self.state();
        state.clients += 1;
        Client {
            cluster: self.clone(),
            id: state.clients - 1,
            data_center,
            clock,
            coordinators: Arc::default(),
        }
    }

    /// The replication factor of a data center.
    pub fn replicas(&self, data_center: usize) -> usize {
        self.state().factors[data_center]
    }

    /// Runs `ALTER KEYSPACE`. New replicas are empty.
    pub fn set_replicas(&self, data_center: usize, replicas: usize) {
        self.state().alter_keyspace(data_center, replicas);
    }

    /// As [`Self::set_replicas`], but coordinators follow before any client has noticed.
    pub fn set_replicas_at_once(&self, data_center: usize, replicas: usize) {
        let mut state = self.state();
        state.alter_keyspace(data_center, replicas);
        let factors = state.factors.clone();
        state.place_replicas(&factors);
    }

    /// Lets only coordinators learn of later changes of the schema, until [`Self::finish_gossip`].
    pub fn delay_schema_changes(&self) {
        let mut state = self.state();
        state.outdated_view = Some(state.replica_view());
    }

    /// Does what the manual asks for after [`Self::set_replicas`]. Returns false if the repair
    /// fails, since some nodes do not reach each other.
    pub fn complete_replicas(&self) -> bool {
        let mut state = self.state();
        let factors = state.factors.clone();
        state.place_replicas(&factors);
        state.repair();

        let is_repaired = state.network.are_connected(self.layout().all_nodes());
        if is_repaired {
            state.confirm_replicas();
        }
        is_repaired
    }

    /// Removes the data of a node, as a replacement does that copies from empty replicas.
    pub fn wipe_node(&self, node: usize) {
        let state = &mut *self.state();
        state.storage.follow(&state.ring, ring::NodeSet::of(node));
    }

    /// Changes the condition of a node. Each other node learns of it 1 to 30 seconds later.
    pub fn set_node(&self, node: usize, state: NodeState) {
        self.state().set_node(node, state);
    }

    /// Cuts a data center off from all others; its own clients still reach it.
    pub fn cut(&self, data_center: usize) {
        self.state().set_cut(data_center, true);
    }

    /// Ends the cut of a data center.
    pub fn heal(&self, data_center: usize) {
        self.state().set_cut(data_center, false);
    }

    /// Changes the links between all data centers.
    pub fn set_link(&self, link: Link) {
        self.state().network.link = link;
    }

    /// Ends all faults of nodes, data centers, links and clients.
    pub fn calm(&self) {
        let mut state = self.state();
        for node in self.layout().all_nodes() {
            state.set_node(node, NodeState::Up);
        }
        for data_center in 0..self.layout().data_centers {
            state.set_cut(data_center, false);
        }
        state.network.link = Link::default();
        state.faults = Faults::default();
    }

    /// Lets all nodes learn now which others they reach; otherwise that takes up to 30 s.
    pub fn finish_gossip(&self) {
        let state = &mut *self.state();
        state.outdated_view = None;
        for node in state.layout.all_nodes() {
            state.network.gossip(node, state.now);
        }
    }

    /// Sets whether coordinators keep hints from now on; they do by default.
    pub fn set_hints(&self, has_hints: bool) {
        self.state().has_hints = has_hints;
    }

    /// Sets whether clients have a role, which each coordinator has to read from its peers.
    pub fn set_logins(&self, has_logins: bool) {
        self.state().has_logins = has_logins;
    }

    /// Cuts pages short at this number of rows, so that small results have several pages, too.
    pub fn set_max_page_size(&self, rows: usize) {
        self.state().max_page_size = rows.max(1);
    }

    /// Repairs all ranges whose replicas reach each other. That also happens once a week.
    pub fn repair(&self) {
        self.state().repair();
    }

    /// Makes the replicas of one data center equal, as `nodetool repair -local` does.
    pub fn repair_within(&self, data_center: usize) {
        let state = &mut *self.state();
        let local = state.layout.nodes_of(data_center);
        let choose = |replicas| Some(replicas & local);
        state.storage.repair(state.now.seconds(), choose);
    }

    /// Drops old tombstones on all nodes. That also happens at random, node by node.
    pub fn compact(&self) {
        self.state().compact(self.layout().all_nodes());
    }

    /// Calls `observer` for each request when it is sent, in place of the previous observer. It may
    /// call the cluster and its clients.
    pub fn observe(&self, observer: impl Fn(&Request) + Send + Sync + 'static) {
        *self.0.observer.lock() = Some(Arc::new(observer));
    }

    /// How often rare things have happened so far.
    pub fn counters(&self) -> Counters {
        self.state().counters
    }

    /// How many requests began with this statement so far.
    pub fn requests(&self, statement: Cql) -> u64 {
        self.state().requests[statement as usize]
    }

    /// Begins to count what clients send, from zero.
    pub(crate) fn start_meter(&self) {
        self.state().meter = Some(Meter::new());
    }

    /// Ends the count; `None` if none was begun.
    pub(crate) fn take_meter(&self) -> Option<Meter> {
        self.state().meter.take()
    }

    /// The live rows in which data centers differ, each with all of its replicas together.
    pub fn disagreements(&self) -> Vec<Disagreement> {
        let state = self.state();
        let now = state.now.seconds();
        state.storage.disagreements(self.layout(), now)
    }

    /// Runs a statement at once on all replicas, whatever their condition, and returns its rows.
    /// It is not counted, and a read repairs nothing.
    ///
    /// # Panics
    ///
    /// If the statement is invalid, or outside the subset of the model.
    pub fn query(&self, text: &str, values: &[CqlValue]) -> Vec<Vec<Option<CqlValue>>> {
        let statement = Statement::parse(text);
        let values: Vec<_> = values.iter().cloned().map(MaybeUnset::Set).collect();
        let state = &mut *self.state();
        if statement.is_write() {
            let mutation = Mutation::new(&[(&statement, &values)], state.now).expect(text);
            let replicas = state.ring.replicas(mutation.key.token);
            replicas.for_each(|node| state.storage.apply(&mutation, replicas, node));
            return Vec::new();
        }
        let query = Query::new(&statement, &values, &Paging::Off).expect(text);
        let mut scan = Scan::passive(&query, state.now.seconds());
        scan.run(&mut state.storage, |replicas| replicas);
        let rows = scan.into_page().rows.deserialize::<Row>().expect(text);
        rows.into_iter().map(|row| row.columns).collect()
    }

    /// The state, after all that has happened until now.
    fn state(&self) -> MutexGuard<'_, State> {
        let now = (self.0.true_time)().into();
        let mut state = self.0.state.lock();
        state.catch_up(now);
        state
    }

    fn notify(&self, request: &Request) {
        let observer = self.0.observer.lock().clone();
        if let Some(observer) = observer {
            observer(request);
        }
    }
}
