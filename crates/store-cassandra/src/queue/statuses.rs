//! Stores the status that each node tells the others about its queue: one row for each node, all in
//! one partition.
//!
//! A node rewrites its row regularly, so the row of a dead node expires soon. The status of a node
//! that has ended is out of date, and its successor counts some of that mail, too. So such a node
//! counts as missing until its queue is closed.

use cassmail_store::StoreFuture;
use cassmail_store::queue::{NodeStatuses, OtherStatuses};
use uuid::Uuid;

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::heartbeats::Heartbeat;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::Verb;
use crate::queue::duty::QueueRole;
use crate::rows::row;
use crate::statements::Cql;

const PUT: Verb = "write the note of this node";
const READ: Verb = "read the notes of other nodes";

/// The key of the partition with all statuses.
const PARTITION: &str = "queue";

/// Time to live of a status, in seconds: until a successor has taken over a dead node's queue.
const STATUS_TTL: i32 = 180;

/// Both operations are refused while many requests wait: mail goes first.
impl NodeStatuses for Cassandra {
    fn put_status(&self, status: Vec<u8>) -> StoreFuture<'_, ()> {
        Box::pin(async move {
            let core = &self.core;
            let _guard = core.session.enter_limited(PUT)?;
            let node = core.membership.node().to_string();
            let row = row![PARTITION, node, status, core.later_than(None), STATUS_TTL];
            let deadline = core.session.deadline(CHANGE_TIMEOUT);
            let change = vec![(Cql::PutStatus, row)];
            core.session.change(PUT, deadline, change).await
        })
    }

    fn other_statuses(&self) -> StoreFuture<'_, OtherStatuses> {
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(READ)?;
            let read =
                self.core
                    .session
                    .read::<StatusCells>(READ, Cql::ReadStatuses, row![PARTITION]);
            Ok(self.core.current_statuses(read.await?))
        })
    }
}

/// A node and its status.
type StatusCells = (String, Option<Vec<u8>>);

impl Core {
    /// Selects the statuses of the nodes that still have their queues.
    fn current_statuses(&self, rows: Vec<StatusCells>) -> OtherStatuses {
        let own = self.membership.node();
        let rows = rows
            .into_iter()
            .filter_map(|(node, status)| Some((Uuid::parse_str(&node).ok()?, status?)));
        let mut rows: Vec<_> = rows.filter(|(node, _)| *node != own).collect();
        self.membership.of_others(|others| {
            let has_queue = |last: &Heartbeat| last.queue_role() != QueueRole::Off;
            rows.retain(|(node, _)| others.get(*node).is_none_or(|last| !last.has_stopped));
            let is_missing = |last: &Heartbeat| rows.iter().all(|(node, _)| *node != last.node);
            let missing = others
                .all()
                .filter(|last| has_queue(last) && is_missing(last));
            OtherStatuses {
                missing: missing.count(),
                statuses: rows.iter().map(|(_, status)| status.clone()).collect(),
            }
        })
    }
}
