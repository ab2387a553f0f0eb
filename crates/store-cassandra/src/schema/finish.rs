//! Finishes an upgrade: afterwards no older program can start, and none has to be considered.
//!
//! An older node reads the version of the schema when it starts, and writes its first heartbeat ten
//! seconds later. One that starts at this moment is therefore neither kept out nor seen at once. So
//! the steps are:
//!
//! 1. Refuse if an older node lives. Nothing has changed yet.
//! 2. Raise the oldest version that may start.
//! 3. Wait for the first heartbeat of a node that has just started, and look again.
//! 4. Move and index the data that only older programs have written.
//! 5. Store that the upgrade is finished.
//!
//! An older node has ended only if it has said so itself. Its heartbeat cannot show that: a
//! neighbour writes the same for a silent node, which may be paused or cut off. But only the node
//! itself moves its spool mark past its last heartbeat, when it stops in order.
//!
//! Each step needs all data centers, and can be repeated.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use cassmail_store::sets::ItemSet;
use cassmail_store::{Feature, StoreError, StoreResult};
use uuid::Uuid;

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::heartbeats::{KnownNode, VERSION};
use crate::cluster::membership::slot_of;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::concurrency::try_run_all;
use crate::directory::record_cells::EditMap;
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::rows::{Micros, bigint, octets, row};
use crate::schema::FILES;
use crate::schema::versions::{FINISHED, OLDEST};
use crate::statements::Cql;

const FINISH: Verb = "finish the upgrade";

/// An older node has written its first heartbeat this long after it read the version of the schema:
/// ten seconds until it is due, and the time limit of the write.
pub const FIRST_HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(30);

/// Rows of the table `worker` in a page, and sets that are moved at once: a cell can have 1 MiB.
const PAGE_SIZE: usize = 16;

/// A node of an older version that may still run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OlderNode {
    /// The node's ID.
    pub id: Uuid,
    /// The node's data center.
    pub data_center: String,
    /// The age of its last heartbeat, by the clock of this machine.
    pub silence: Duration,
}

/// Why an upgrade was not finished.
#[derive(Debug, thiserror::Error)]
pub enum FinishError {
    /// Older nodes may still run. Nothing was changed.
    #[error(
        "nodes of an older version may still be running: {}; nothing was changed; upgrade or stop \
         them, and name each one that was killed with --dead ID",
        list(.0)
    )]
    OlderNodes(Vec<OlderNode>),
    /// Older nodes have shown themselves during the wait. No other one can start any more.
    #[error(
        "nodes of an older version are still running: {}; upgrade or stop them, then run this \
         command again; older versions can no longer start",
        list(.0)
    )]
    LateNodes(Vec<OlderNode>),
    /// The store failed, or a data center is away.
    #[error("the upgrade is not finished; when all data centers are up, run this command again")]
    Store(#[from] StoreError),
}

impl fmt::Display for OlderNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (id, center, seconds) = (self.id, &self.data_center, self.silence.as_secs());
        write!(f, "{id} in {center} (last heartbeat {seconds} s ago)")
    }
}

fn list(nodes: &[OlderNode]) -> String {
    let nodes: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    nodes.join(", ")
}

impl Cassandra {
    /// Whether the upgrade to this version is finished, as far as this process has learned.
    pub fn is_upgrade_finished(&self) -> bool {
        self.core.is_upgrade_finished()
    }

    /// Finishes the upgrade to this version. Takes at least [`FIRST_HEARTBEAT_TIMEOUT`]. `dead` are
    /// older nodes that have ended without saying so; a new heartbeat of one still counts.
    pub async fn finish_upgrade(&self, dead: &[Uuid]) -> Result<(), FinishError> {
        let core = &self.core;
        let _guard = core.session.enter(FINISH)?;
        let (named, living): (Vec<_>, Vec<_>) = core
            .older_nodes()
            .await?
            .into_iter()
            .partition(|node| dead.contains(&node.id));
        if !living.is_empty() {
            return Err(FinishError::OlderNodes(core.describe(living)));
        }
        core.raise_version(OLDEST).await?;
        core.clock().sleep(FIRST_HEARTBEAT_TIMEOUT).await;
        let mut living = core.older_nodes().await?;
        let last_beat = |node: &KnownNode| (node.id, node.beat);
        living.retain(|node| named.iter().all(|dead| last_beat(dead) != last_beat(node)));
        if !living.is_empty() {
            return Err(FinishError::LateNodes(core.describe(living)));
        }

        core.move_packed_cells().await?;
        if !core.all_nodes_know(Feature::LargeClusters) {
            core.fill_target_index(FINISH).await?;
            core.end_ungrouped_trace().await?;
        }
        core.raise_version(FINISHED).await?;
        Ok(core.refresh_upgrade().await?)
    }
}

impl Core {
    /// The older nodes of all data centers that are not known to have ended.
    async fn older_nodes(&self) -> StoreResult<Vec<KnownNode>> {
        let mut marks = BTreeMap::new();
        for node in self.known_nodes_everywhere(FINISH).await? {
            if node.version < VERSION {
                marks.extend(
                    self.spool_mark_of(node.id)
                        .await?
                        .map(|mark| (node.id, mark)),
                );
            }
        }
        // Read after the marks: the mark of a running node is past its earlier beats, too.
        let mut nodes = self.known_nodes_everywhere(FINISH).await?;
        let has_ended = |node: &KnownNode| match marks.get(&node.id) {
            Some(&mark) => mark > slot_of(node.beat),
            // The node has ended within ten seconds after its start, before its first mark.
            None => node.has_stopped,
        };
        nodes.retain(|node| node.version < VERSION && !has_ended(node));
        Ok(nodes)
    }

    async fn spool_mark_of(&self, node: Uuid) -> StoreResult<Option<i64>> {
        let (session, key) = (&self.session, row![node]);
        let read =
            session.read_at::<(Option<i64>,)>(ConsistencyProfile::Heal, FINISH, Cql::ReadMark, key);
        Ok(read.await?.pop().and_then(|(mark,)| mark))
    }

    fn describe(&self, nodes: Vec<KnownNode>) -> Vec<OlderNode> {
        let describe = |node: KnownNode| OlderNode {
            silence: self.age_of_heartbeat(&node),
            id: node.id,
            data_center: node.data_center,
        };
        nodes.into_iter().map(describe).collect()
    }

    async fn raise_version(&self, key: &str) -> StoreResult<()> {
        self.raise_fact(key, octets(FILES.len())).await
    }

    /// Raises a number in the table `meta`, in all data centers.
    pub(crate) async fn raise_fact(&self, key: &str, number: u64) -> StoreResult<()> {
        let at = Micros(bigint(number));
        let change = vec![(Cql::PutMeta, row![key, number.to_string(), at])];
        let session = &self.session;
        let deadline = session.deadline(CHANGE_TIMEOUT);
        let raised = session.change_or_fall_back(Fallback::Refused, FINISH, deadline, change);
        raised.await.map(drop)
    }

    async fn move_packed_cells(&self) -> StoreResult<()> {
        type WorkerCells = (i64, String, Option<Vec<u8>>, Option<bool>, EditMap);
        let limit = i32::try_from(PAGE_SIZE).unwrap_or(i32::MAX);
        let mut after = i64::MIN;
        loop {
            let range = row![after, i64::MAX, limit];
            let page = self
                .session
                .read::<WorkerCells>(FINISH, Cql::HealWorkers, range);
            let page = page.await?;
            let Some(&(last, ..)) = page.last() else {
                return Ok(());
            };
            after = last;
            let sets = page.iter().filter_map(|(_, name, ..)| ItemSet::named(name));
            let sets: Vec<_> = sets.collect();
            let moves = sets.iter().map(|set| self.move_packed_cell(set));
            try_run_all(PAGE_SIZE, moves.collect()).await?;
        }
    }
}
