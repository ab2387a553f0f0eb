//! The connection of one process to the model, in place of the driver.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{Clock, Moment};
use cassmail_store_cassandra::connection::{
    BoundRow, Connection, ConsistencyProfile, Coordinators, Cql, Page, Paging, QueryError,
    ReplicaCounts, ReplicaView,
};
use cassmail_store_cassandra::{ClusterCondition, DataCenter, OpenError, Options};
use futures_util::future::{BoxFuture, ready};
use scylla::errors::ExecutionError;

use super::Cluster;
use super::coordinator::{Reply, Route};
use super::error::{Outcome, Refusal};
use super::fault::{Fault, Target};
use super::mutation::Mutation;
use super::network::NodeState;
use super::query::Query;
use super::state::State;
use super::statement::PREPARED;

/// One process as the cluster sees it. Clones are the same client.
#[derive(Clone)]
pub struct Client {
    pub(super) cluster: Cluster,
    pub(super) id: usize,
    pub(super) data_center: usize,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) coordinators: Arc<Coordinators>,
}

/// A request that has just been sent, with what will come of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Request {
    /// The [`Client::id`] of its sender.
    pub client: usize,
    /// The statement of the request; the first one of a batch.
    pub statement: Cql,
    /// The table of that statement.
    pub table: &'static str,
    /// Whether it is a write.
    pub is_write: bool,
    /// What the sender will learn.
    pub outcome: Outcome,
    /// How long the sender will wait for that.
    pub duration: Duration,
}

impl Client {
    /// Clients are numbered from 0, in the order in which they have connected.
    pub fn id(&self) -> usize {
        self.id
    }

    /// The default options of a store, with the data center and the clock of this client.
    pub fn options(&self) -> Options {
        let data_center = Cluster::data_center_name(self.data_center);
        Options::new(Vec::new(), data_center, "model", Arc::clone(&self.clock))
    }

    /// What `Cassandra::open_on` and `Scrub::open_on` take.
    pub fn connection(&self) -> Arc<dyn Connection> {
        Arc::new(self.clone())
    }

    /// Adds a fault. If several match a request, the earliest one strikes.
    pub fn inject(&self, fault: Fault) {
        let state = &mut *self.cluster.state();
        state.faults.inject(self.id, fault, state.now);
    }

    /// Ends all faults of this client.
    pub fn calm(&self) {
        self.cluster.state().faults.calm(self.id);
    }

    fn route(
        &self,
        state: &mut State,
        profile: ConsistencyProfile,
        target: &Target,
        token: Option<i64>,
    ) -> Route {
        let plan = state.query_plan(self.data_center, token).into_iter();
        Route {
            coordinator: self
                .coordinators
                .choose(plan, |node| *node as u128, self.clock.now()),
            data_center: self.data_center,
            consistency: profile.consistency(),
            failure: state.faults.strike(target, state.now, &mut state.random),
        }
    }

    fn target<'a>(&self, statements: &'a [Cql], key_columns: &'a [Bytes]) -> Target<'a> {
        Target {
            client: self.id,
            is_write: PREPARED[statements[0] as usize].is_write(),
            statements,
            key_columns,
        }
    }

    /// Sends a request, tells the observer, and waits as long as the driver would.
    async fn request<T>(
        &self,
        profile: ConsistencyProfile,
        statement: Cql,
        send: impl FnOnce(&mut State) -> Result<Reply<T>, Refusal>,
    ) -> Result<T, ExecutionError> {
        let prepared = &PREPARED[statement as usize];
        let (reply, answered_at) = {
            let state = &mut *self.cluster.state();
            state.requests[statement as usize] += 1;
            let mut reply = send(state).unwrap_or_else(Reply::refused);
            if reply.after > profile.timeout() {
                let is_late_write = prepared.is_write() && reply.result.is_ok();
                state.counters.late_writes += u64::from(is_late_write);
                reply.result = Err(Refusal::NoAnswer);
                reply.after = profile.timeout();
            }
            let answered_at = state.now + reply.after;
            (reply, answered_at)
        };
        let refusal = reply.result.as_ref().err();
        self.cluster.notify(&Request {
            client: self.id,
            statement,
            table: &prepared.table.name,
            is_write: prepared.is_write(),
            outcome: refusal.map_or(Outcome::Done, |refusal| refusal.outcome()),
            duration: reply.after,
        });
        self.clock.sleep(reply.after).await;
        // A clock that runs fast must not let the answer overtake the write.
        self.cluster.state().catch_up(answered_at);
        let result = reply.result.map_err(|refusal| refusal.into_error(profile));
        if let Some(node) = reply.coordinator {
            self.note_answer(node, profile, result.as_ref().err());
        }
        result
    }

    /// Tells the routing what the driver would tell it: all but the end of its own time limit.
    fn note_answer(
        &self,
        node: usize,
        profile: ConsistencyProfile,
        error: Option<&ExecutionError>,
    ) {
        let error = match error {
            None => None,
            Some(ExecutionError::LastAttemptError(error)) => Some(error),
            Some(_) => return,
        };
        self.coordinators
            .answered(node as u128, profile.consistency(), error, self.clock.now());
    }
}

impl Connection for Client {
    fn write<'a>(
        &'a self,
        profile: ConsistencyProfile,
        change: &'a [(Cql, BoundRow)],
    ) -> BoxFuture<'a, Result<(), ExecutionError>> {
        Box::pin(self.request(profile, change[0].0, move |state| {
            let statements: Vec<_> = change.iter().map(|(cql, _)| *cql).collect();
            let writes = change.iter();
            let writes = writes.map(|(cql, values)| (&PREPARED[*cql as usize], &values[..]));
            let mutation = Mutation::new(&writes.collect::<Vec<_>>(), state.now)?;
            let target = self.target(&statements, &mutation.key_columns);
            let route = self.route(state, profile, &target, Some(mutation.key.token));
            if let Some(meter) = &mut state.meter {
                meter.count_write(statements[0], &mutation);
            }
            Ok(state.write(route, mutation))
        }))
    }

    fn read<'a>(
        &'a self,
        profile: ConsistencyProfile,
        cql: Cql,
        values: &'a BoundRow,
        paging: Paging,
    ) -> BoxFuture<'a, Result<Page, ExecutionError>> {
        Box::pin(self.request(profile, cql, move |state| {
            let mut query = Query::new(&PREPARED[cql as usize], values, &paging)?;
            if matches!(paging, Paging::Page { .. }) {
                query.page_size = query.page_size.min(state.max_page_size);
            }
            let token = query.key.as_ref().map(|key| key.token);
            let route = self.route(
                state,
                profile,
                &self.target(&[cql], &query.key_columns),
                token,
            );
            let reply = state.read(route, &query);
            if let Some(meter) = &mut state.meter {
                meter.count_read(cql, &query, reply.result.as_ref().ok());
            }
            Ok(reply)
        }))
    }

    fn replicas(&self) -> BoxFuture<'_, Result<ReplicaView, ExecutionError>> {
        let state = self.cluster.state();
        let mut nodes = state.layout.nodes_of(self.data_center);
        let answer = if nodes.all(|node| state.network.state(node) == NodeState::Down) {
            Err(ExecutionError::EmptyPlan)
        } else {
            let outdated = state.outdated_view.clone();
            Ok(outdated.unwrap_or_else(|| state.replica_view()))
        };
        Box::pin(ready(answer))
    }

    fn coordinators_confirm<'a>(
        &'a self,
        replication: &'a ReplicaCounts,
        _since: Moment,
    ) -> BoxFuture<'a, bool> {
        let actual = self.cluster.state().replica_view().actual;
        Box::pin(ready(actual == *replication))
    }

    fn note_replica_changes(&self, mut seen: ReplicaView) -> BoxFuture<'_, Result<(), OpenError>> {
        let mut state = self.cluster.state();
        seen.merge(state.replica_view());
        state.store_comment(Some(seen.record));
        Box::pin(ready(Ok(())))
    }

    fn count_canaries<'a>(
        &'a self,
        host: &'a str,
        profile: ConsistencyProfile,
    ) -> BoxFuture<'a, Result<usize, QueryError>> {
        let mut state = self.cluster.state();
        let count = state
            .record
            .node_of(host)
            .and_then(|node| state.count_canaries(node, profile.consistency()));
        let unavailable = || QueryError::Failed("too few replicas".to_owned());
        Box::pin(ready(count.ok_or_else(unavailable)))
    }

    fn place_canaries(&self) -> BoxFuture<'_, Result<(), OpenError>> {
        self.cluster.place_canaries();
        Box::pin(ready(Ok(())))
    }

    fn refresh_routes(&self) -> BoxFuture<'_, ()> {
        Box::pin(ready(()))
    }

    fn data_centers(&self) -> BTreeSet<String> {
        (0..self.cluster.layout().data_centers)
            .filter(|center| self.cluster.replicas(*center) > 0)
            .map(Cluster::data_center_name)
            .collect()
    }

    fn has_other_centers(&self) -> bool {
        let factors = &self.cluster.state().factors;
        factors.iter().filter(|factor| **factor > 0).count() > 1
    }

    /// A client has a connection to each node that runs and is on its side of a cut.
    fn topology(&self) -> BTreeMap<String, DataCenter> {
        let (layout, state) = (self.cluster.layout(), self.cluster.state());
        let center = |center| {
            let is_near = state.network.are_on_one_side(self.data_center, center);
            let is_up = |node| is_near && state.network.state(node) != NodeState::Down;
            let nodes = layout.nodes_of(center);
            let seen = DataCenter {
                replicas: Some(state.factors[center]),
                nodes: nodes
                    .map(|node| (format!("node {node}"), is_up(node)))
                    .collect(),
                racks: BTreeMap::new(),
            };
            (Cluster::data_center_name(center), seen)
        };
        (0..layout.data_centers).map(center).collect()
    }

    /// The nodes of the model have no disks.
    fn condition(&self) -> BoxFuture<'_, ClusterCondition> {
        Box::pin(ready(ClusterCondition::default()))
    }

    fn full_disks(&self) -> BoxFuture<'_, Result<Vec<IpAddr>, QueryError>> {
        Box::pin(ready(Ok(Vec::new())))
    }

    fn has_durable_writes(&self) -> bool {
        true
    }

    /// The nodes of the model lose nothing that they have acknowledged.
    fn commit_log_modes(&self) -> BoxFuture<'_, Vec<(String, Result<String, QueryError>)>> {
        let nodes = self.cluster.layout().all_nodes();
        let modes = nodes.map(|node| (format!("node {node}"), Ok("batch".to_owned())));
        Box::pin(ready(modes.collect()))
    }
}
