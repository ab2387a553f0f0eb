//! Checks whether every Cassandra node has a write on its disk before it acknowledges it.
//!
//! Cassandra's default (`commitlog_sync: periodic`) acknowledges up to ten seconds earlier. A 250
//! over such nodes is a bet that not all replicas lose power at once, so a store is not opened over
//! them unless an administrator allows it; and since settings change at restarts of nodes, the
//! question is asked again every hour. A keyspace with `durable_writes = false` has no commit log
//! at all, and is treated in the same way.
//!
//! A node may refuse the question, since cassmail's role needs a separate permission for it. Then
//! it is unknown what a 250 means. A new store is not opened like that; one that has served before
//! is, since an upgrade must not stop the mail. A node that does not answer stops nothing: the
//! others acknowledge through a coordinator, whether cassmail reaches this one or not.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::cluster::node_query::{QueryError, grant};
use crate::cluster::session::CqlSession;
use crate::error::{OpenError, SYNCED, enable_durable_writes};
use crate::rows::row;
use crate::statements::Cql;
use crate::{CommitLog, Options};

/// Time between two checks of all nodes.
const CHECK_INTERVAL: Duration = Duration::from_hours(1);

/// Time between two checks while a node has not answered: it may come back with another setting.
const RETRY_INTERVAL: Duration = Duration::from_mins(1);

/// What a node does with a write, as far as it is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SyncMode {
    /// The write is on the disk when it is acknowledged.
    BeforeAnswer,
    /// The write is on the disk up to ten seconds later.
    Periodic,
    /// The node refuses the question.
    Hidden,
    /// The node does not answer.
    Unknown,
}

/// The last answers, by the addresses of the nodes.
#[derive(Debug)]
pub(crate) struct CommitLogs {
    nodes: Mutex<BTreeMap<String, SyncMode>>,
    rule: CommitLog,
    /// The CQL statement that allows the question.
    grant: String,
    keyspace: String,
}

impl CommitLogs {
    pub(crate) fn new(options: &Options) -> Self {
        Self {
            nodes: Mutex::default(),
            rule: options.commit_log,
            grant: grant("system_views", options),
            keyspace: options.keyspace.clone(),
        }
    }

    /// Number of nodes that refuse to say when a write is on their disk.
    pub(crate) fn hidden(&self) -> usize {
        self.all(SyncMode::Hidden).len()
    }

    fn all(&self, sync: SyncMode) -> Vec<String> {
        let nodes = self.nodes.lock();
        let those = nodes.iter().filter(|(_, found)| **found == sync);
        those.map(|(node, _)| node.clone()).collect()
    }

    /// Stores the new answers, and returns the previous ones.
    fn replace(&self, found: BTreeMap<String, SyncMode>) -> BTreeMap<String, SyncMode> {
        let mut nodes = self.nodes.lock();
        std::mem::replace(&mut nodes, found)
    }

    /// Logs a warning unless the node syncs: at the start, and whenever its answer changes.
    fn tell(&self, node: &str, sync: SyncMode, why: &str) {
        match (sync, self.rule) {
            (SyncMode::BeforeAnswer, _) => {}
            (SyncMode::Periodic, CommitLog::MayBePeriodic) => tracing::warn!(
                event = "store.commit-log.periodic",
                node,
                "Cassandra node acknowledges mail before it is on disk, so a power failure of all \
                 replicas can lose the last ten seconds"
            ),
            (SyncMode::Periodic, CommitLog::MustBeSynced) => tracing::warn!(
                event = "store.commit-log.periodic",
                node,
                "Cassandra node acknowledges mail before it is on disk, so cassmail will not start \
                 again; in its cassandra.yaml {SYNCED}"
            ),
            (SyncMode::Hidden, _) => tracing::warn!(
                event = "store.commit-log.unknown",
                node,
                "Cassandra node does not show whether it acknowledges mail before it is on disk; \
                 grant the permission: {}",
                self.grant
            ),
            (SyncMode::Unknown, _) => tracing::warn!(
                event = "store.commit-log.unknown",
                node,
                why,
                "Cassandra node not responding, so its commit log mode is unknown; trying again \
                 every minute"
            ),
        }
    }
}

impl CqlSession {
    /// Number of nodes that acknowledge a write before it is on their disk.
    pub(crate) fn unsynced_nodes(&self) -> usize {
        if self.connection().has_durable_writes() {
            self.commit_logs.all(SyncMode::Periodic).len()
        } else {
            self.commit_logs.nodes.lock().len()
        }
    }

    /// Asks every node; refuses what the rule does not allow.
    pub(crate) async fn check_commit_logs(self: &Arc<Self>) -> Result<(), OpenError> {
        self.read_commit_logs().await;
        if self.commit_logs.rule == CommitLog::MayBePeriodic {
            return Ok(());
        }
        if !self.connection().has_durable_writes() {
            return Err(OpenError::NoDurableWrites(
                self.commit_logs.keyspace.clone(),
            ));
        }
        if let Some(node) = self.commit_logs.all(SyncMode::Periodic).pop() {
            let mode = "periodic".to_owned();
            return Err(OpenError::CommitLog { node, mode });
        }
        match self.commit_logs.all(SyncMode::Hidden).pop() {
            Some(node) if !self.has_served().await? => Err(OpenError::HiddenCommitLog {
                node,
                grant: self.commit_logs.grant.clone(),
            }),
            _ => Ok(()),
        }
    }

    /// Whether there ever was a domain: without one no mail was accepted. A removed one leaves its
    /// row.
    async fn has_served(self: &Arc<Self>) -> Result<bool, OpenError> {
        const VERB: &str = "check whether the store is in use";
        let rows = self.read::<scylla::value::Row>(VERB, Cql::ReadDomains, row![]);
        let rows = rows.await.map_err(OpenError::other(VERB))?;
        Ok(!rows.is_empty())
    }

    /// Asks again as long as the store is open. Mail goes on whatever a node says: stopping every
    /// server would not help.
    pub(crate) fn watch_commit_logs(self: &Arc<Self>) {
        let session = Arc::downgrade(self);
        let clock = Arc::clone(&self.clock);
        let mut pause = self.pause_before_next_check();
        tokio::spawn(async move {
            loop {
                clock.sleep(pause).await;
                let Some(session) = session.upgrade() else {
                    return;
                };
                let Some(_guard) = session.in_flight.enter() else {
                    return;
                };
                session.read_commit_logs().await;
                pause = session.pause_before_next_check();
            }
        });
    }

    fn pause_before_next_check(&self) -> Duration {
        let missing = [SyncMode::Hidden, SyncMode::Unknown].map(|sync| self.commit_logs.all(sync));
        if missing.iter().all(Vec::is_empty) {
            CHECK_INTERVAL
        } else {
            RETRY_INTERVAL
        }
    }

    async fn read_commit_logs(&self) {
        if !self.connection().has_durable_writes() {
            tracing::warn!(
                event = "store.commit-log.periodic",
                "keyspace has no commit log, so a crash of Cassandra loses acknowledged mail; run: \
                 {}",
                enable_durable_writes(&self.commit_logs.keyspace)
            );
        }
        let modes = self.connection().commit_log_modes().await;
        let answers: Vec<_> = modes.into_iter().map(sync_of).collect();
        let found = answers.iter().map(|(node, sync, _)| (node.clone(), *sync));
        let before = self.commit_logs.replace(found.collect());
        for (node, sync, why) in &answers {
            if before.get(node) != Some(sync) {
                self.commit_logs.tell(node, *sync, why);
            }
        }
    }
}

/// The node's address, what it does with a write, and why that is unknown.
fn sync_of((node, mode): (String, Result<String, QueryError>)) -> (String, SyncMode, String) {
    match mode {
        Ok(mode) if mode == "periodic" => (node, SyncMode::Periodic, String::new()),
        Ok(_) => (node, SyncMode::BeforeAnswer, String::new()),
        Err(QueryError::Forbidden) => (node, SyncMode::Hidden, String::new()),
        Err(QueryError::Failed(why)) => (node, SyncMode::Unknown, why),
    }
}
