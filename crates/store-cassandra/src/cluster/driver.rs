//! The connection to a real cluster, through the driver: prepares and sends statements.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use cassmail_mail::Moment;
use futures_util::future::{BoxFuture, join_all, try_join_all};
use scylla::client::session::Session;
use scylla::cluster::metadata::Strategy;
use scylla::cluster::{ClusterState, Node};
use scylla::deserialize::row::DeserializeRow;
use scylla::errors::{ExecutionError, PrepareError};
use scylla::statement::batch::{Batch, BatchType};
use scylla::statement::prepared::PreparedStatement;
use scylla::statement::{Consistency, Statement};

use crate::Options;
use crate::check::condition::{self, ClusterCondition};
use crate::cluster::connection::{Connection, Page, Paging, Rows};
use crate::cluster::contact::{check_reachable, connect};
use crate::cluster::full_disks::{DiskWatch, GossipRow, ReplicaNodes};
use crate::cluster::node_query::{QueryError, query_node, rows_of};
use crate::cluster::profiles::{ConsistencyProfile, Profiles};
use crate::cluster::speculation::Speculation;
use crate::cluster::topology::DataCenter;
use crate::error::{OpenError, is_invalid};
use crate::replicas::coordinators::LastReads;
use crate::replicas::record::ReplicaCounts;
use crate::replicas::view::ReplicaView;
use crate::replicas::{canaries, stored};
use crate::rows::BoundRow;
use crate::schema::{self, checked_keyspace};
use crate::statements::{COMMIT_LOG, Cql, node_queries};

/// The threshold above which Cassandra refuses all writes.
const DISK_FAIL_THRESHOLD_SETTING: &str = "data_disk_usage_percentage_fail_threshold";

/// A session of the driver, with all statements prepared.
pub struct Driver {
    session: Session,
    options: Options,
    prepared: Vec<PreparedStatement>,
    profiles: Profiles,
    speculation: Arc<Speculation>,
    disks: DiskWatch,
    last_reads: LastReads,
}

impl Driver {
    /// Connects, checks the replication and the schema, and prepares all statements.
    pub async fn open(options: &Options) -> Result<Arc<Self>, OpenError> {
        checked_keyspace(&options.keyspace)?;
        let session = connect(options).await?;
        check_replicas(&session, options)?;
        check_reachable(&session, options)?;
        // First, since statements may use tables that an older schema does not have.
        Box::pin(schema::check(&session, options)).await?;
        let speculation = Arc::<Speculation>::default();
        Ok(Arc::new(Self {
            prepared: prepare(&session, options).await?,
            session,
            options: options.clone(),
            profiles: Profiles::new(options, Arc::clone(&speculation)),
            speculation,
            disks: DiskWatch::default(),
            last_reads: LastReads::default(),
        }))
    }

    fn statement(&self, cql: Cql, profile: ConsistencyProfile) -> PreparedStatement {
        let mut statement = self.prepared[cql as usize].clone();
        statement.set_execution_profile_handle(Some(self.profiles.handle(profile)));
        statement
    }

    /// Sends a query about the cluster to any node, unprepared.
    async fn query<R>(&self, text: &str) -> Result<Vec<R>, QueryError>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        let mut statement = Statement::new(text);
        statement.set_consistency(Consistency::LocalQuorum);
        rows_of(self.session.query_unpaged(statement, ()).await)
    }

    fn local_replicas(&self) -> Option<usize> {
        let state = self.session.get_cluster_state();
        replicas_of(&state, &self.options.keyspace)?
            .get(&self.options.data_center)
            .copied()
    }

    fn replica_nodes(&self) -> ReplicaNodes {
        let (state, centers) = (self.session.get_cluster_state(), self.data_centers());
        let nodes = state.get_nodes_info().iter();
        nodes
            .filter(|node| {
                node.datacenter
                    .as_ref()
                    .is_some_and(|name| centers.contains(name))
            })
            .map(|node| (node.host_id.to_string(), node.is_connected()))
            .collect()
    }

    async fn commit_log_mode(&self, node: &Arc<Node>) -> Result<String, QueryError> {
        let mut rows = query_node::<(String,)>(&self.session, node, COMMIT_LOG).await?;
        let mode = rows.pop().map(|(mode,)| mode);
        mode.ok_or_else(|| QueryError::Failed("the answer is empty".to_owned()))
    }
}

impl Connection for Driver {
    fn write<'a>(
        &'a self,
        profile: ConsistencyProfile,
        change: &'a [(Cql, BoundRow)],
    ) -> BoxFuture<'a, Result<(), ExecutionError>> {
        Box::pin(async move {
            if let [(cql, row)] = change {
                let statement = self.statement(*cql, profile);
                self.session.execute_unpaged(&statement, row).await?;
                return Ok(());
            }
            let mut batch = Batch::new(BatchType::Unlogged);
            batch.set_is_idempotent(true);
            batch.set_execution_profile_handle(Some(self.profiles.handle(profile)));
            for (cql, _) in change {
                batch.append_statement(self.prepared[*cql as usize].clone());
            }
            let rows: Vec<&BoundRow> = change.iter().map(|(_, row)| row).collect();
            self.session.batch(&batch, rows).await?;
            Ok(())
        })
    }

    fn read<'a>(
        &'a self,
        profile: ConsistencyProfile,
        cql: Cql,
        values: &'a BoundRow,
        paging: Paging,
    ) -> BoxFuture<'a, Result<Page, ExecutionError>> {
        Box::pin(async move {
            let mut statement = self.statement(cql, profile);
            self.speculation.set_replicas(self.local_replicas());
            let sent_at = self.options.clock.now();
            let (result, next) = match paging {
                Paging::Off => (
                    self.session.execute_unpaged(&statement, values).await?,
                    None,
                ),
                Paging::Page { size, from } => {
                    statement.set_page_size(size);
                    let page = self.session.execute_single_page(&statement, values, from);
                    let (result, rest) = page.await?;
                    (result, rest.into_paging_control_flow().continue_value())
                }
            };

            let now = self.options.clock.now();
            if profile.is_speculative() {
                self.speculation.record(now.since(sent_at));
            }
            let coordinator = result.request_coordinator().node();
            self.last_reads.note(coordinator.host_id, now);

            let rows = Rows::Received(Box::new(result));
            Ok(Page { rows, next })
        })
    }

    fn replicas(&self) -> BoxFuture<'_, Result<ReplicaView, ExecutionError>> {
        Box::pin(async {
            let profile = self.profiles.handle(ConsistencyProfile::Nearest);
            stored::read_once(&self.session, &self.options.keyspace, Some(&profile)).await
        })
    }

    fn coordinators_confirm<'a>(
        &'a self,
        replication: &'a ReplicaCounts,
        since: Moment,
    ) -> BoxFuture<'a, bool> {
        let keyspace = &self.options.keyspace;
        Box::pin(
            self.last_reads
                .confirm(&self.session, keyspace, replication, since),
        )
    }

    fn note_replica_changes(&self, seen: ReplicaView) -> BoxFuture<'_, Result<(), OpenError>> {
        Box::pin(stored::note_changes(&self.session, &self.options, seen))
    }

    fn count_canaries<'a>(
        &'a self,
        host: &'a str,
        profile: ConsistencyProfile,
    ) -> BoxFuture<'a, Result<usize, QueryError>> {
        Box::pin(async move {
            let state = self.session.get_cluster_state();
            let node = state
                .get_nodes_info()
                .iter()
                .find(|node| node.is_connected() && node.host_id.to_string() == host)
                .ok_or_else(|| QueryError::Failed("the node is not connected".to_owned()))?;

            let keyspace = &self.options.keyspace;
            canaries::count(&self.session, keyspace, node, profile.consistency()).await
        })
    }

    fn place_canaries(&self) -> BoxFuture<'_, Result<(), OpenError>> {
        Box::pin(canaries::place(&self.session, &self.options))
    }

    fn refresh_routes(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {
            if let Err(error) = self.session.refresh_metadata().await {
                tracing::debug!(%error, "routes not refreshed, left to the driver");
            }
        })
    }

    fn data_centers(&self) -> BTreeSet<String> {
        let state = self.session.get_cluster_state();
        let Some(replicas) = replicas_of(&state, &self.options.keyspace) else {
            let nodes = state.get_nodes_info().iter();
            return nodes.filter_map(|node| node.datacenter.clone()).collect();
        };
        let replicated = replicas.iter().filter(|(_, count)| **count > 0);
        replicated.map(|(center, _)| center.clone()).collect()
    }

    fn has_other_centers(&self) -> bool {
        let state = self.session.get_cluster_state();
        match replicas_of(&state, &self.options.keyspace) {
            Some(replicas) => replicas.values().filter(|count| **count > 0).count() > 1,
            None => self.data_centers().len() > 1,
        }
    }

    fn topology(&self) -> BTreeMap<String, DataCenter> {
        let state = self.session.get_cluster_state();
        let replicas = replicas_of(&state, &self.options.keyspace);
        let mut centers = BTreeMap::<_, DataCenter>::new();
        for node in state.get_nodes_info() {
            let name = node.datacenter.clone().unwrap_or_default();
            let count = replicas.map(|all| all.get(&name).copied().unwrap_or_default());
            let center = centers.entry(name).or_default();
            center.replicas = count;

            let address = node.address.to_string();
            let rack = node.rack.clone().unwrap_or_default();
            center
                .racks
                .entry(rack)
                .or_default()
                .insert(address.clone());
            center.nodes.insert(address, node.is_connected());
        }

        // A data center keeps its replicas when its last node is removed.
        for (name, &count) in replicas.into_iter().flatten() {
            if count > 0 {
                centers.entry(name.clone()).or_default().replicas = Some(count);
            }
        }
        centers
    }

    fn condition(&self) -> BoxFuture<'_, ClusterCondition> {
        Box::pin(condition::measure(&self.session, &self.options))
    }

    fn full_disks(&self) -> BoxFuture<'_, Result<Vec<IpAddr>, QueryError>> {
        Box::pin(async {
            let nodes = self.query::<GossipRow>(node_queries::DISKS).await?;
            if nodes.iter().all(|(.., state)| state.is_none()) {
                return Ok(Vec::new());
            }
            let text = format!(
                "{} ('{DISK_FAIL_THRESHOLD_SETTING}')",
                node_queries::SETTINGS
            );
            let settings = self.query::<(String, Option<String>)>(&text).await?;
            let last = settings.into_iter().find_map(|(_, value)| value);
            let has_last = last.is_some_and(|last| last.parse().is_ok_and(|last: i64| last > 0));
            Ok(self
                .disks
                .full_nodes(nodes, &self.replica_nodes(), has_last))
        })
    }

    fn has_durable_writes(&self) -> bool {
        has_durable_writes(&self.session, &self.options.keyspace)
    }

    fn commit_log_modes(&self) -> BoxFuture<'_, Vec<(String, Result<String, QueryError>)>> {
        Box::pin(async {
            let state = self.session.get_cluster_state();
            // Nodes without replicas acknowledge nothing.
            let replicas = self.replica_nodes();
            let mut nodes = state.get_nodes_info().to_vec();
            nodes.retain(|node| replicas.contains_key(&node.host_id.to_string()));

            let modes = join_all(nodes.iter().map(|node| self.commit_log_mode(node))).await;
            let addresses = nodes.iter().map(|node| node.address.to_string());
            addresses.zip(modes).collect()
        })
    }
}

/// The option `durable_writes` of a keyspace, which the driver reads every minute. True for a
/// keyspace that does not exist.
pub(crate) fn has_durable_writes(driver: &Session, keyspace: &str) -> bool {
    let state = driver.get_cluster_state();
    state
        .get_keyspace(keyspace)
        .is_none_or(|found| found.durable_writes)
}

/// Without replicas in its own data center, cassmail could never get a quorum there.
fn check_replicas(driver: &Session, options: &Options) -> Result<(), OpenError> {
    let state = driver.get_cluster_state();
    // A missing keyspace is reported later.
    let Some(replicas) = replicas_of(&state, &options.keyspace) else {
        return Ok(());
    };
    match replicas.get(&options.data_center) {
        Some(count) if *count > 0 => Ok(()),
        _ => Err(OpenError::NoReplicas {
            keyspace: options.keyspace.clone(),
            data_center: options.data_center.clone(),
        }),
    }
}

/// How many replicas a keyspace has in each data center, if it has the strategy that `init` uses.
fn replicas_of<'a>(state: &'a ClusterState, keyspace: &str) -> Option<&'a HashMap<String, usize>> {
    match &state.get_keyspace(keyspace)?.strategy {
        Strategy::NetworkTopologyStrategy {
            datacenter_repfactors,
        } => Some(datacenter_repfactors),
        _ => None,
    }
}

/// Prepares all at once: each is prepared on every node, and there are some fifty.
async fn prepare(driver: &Session, options: &Options) -> Result<Vec<PreparedStatement>, OpenError> {
    let all = Cql::ALL
        .iter()
        .map(|cql| prepare_one(driver, options, *cql));
    try_join_all(all).await
}

async fn prepare_one(
    driver: &Session,
    options: &Options,
    cql: Cql,
) -> Result<PreparedStatement, OpenError> {
    let prepared = driver.prepare(cql.text_in(&options.keyspace)).await;
    let mut prepared = prepared.map_err(|error| match error {
        PrepareError::AllAttemptsFailed { ref first_attempt } if is_invalid(first_attempt) => {
            OpenError::NoSchema {
                keyspace: options.keyspace.clone(),
            }
        }
        error => OpenError::other("prepare a statement")(error),
    })?;
    prepared.set_is_idempotent(true);
    // Each statement names its columns, and no migration changes the type of a column.
    prepared.set_use_cached_result_metadata(true);
    Ok(prepared)
}
