//! What the nodes tell each other about their queues: a row of each, in one partition.
//!
//! A node writes its row again and again, so that of a dead one expires soon. The row of a node
//! that has ended is out of date, and its successor counts some of that mail, too. So such a node
//! is missing until its queue is closed.

use cassmail_store::{NodeStatuses, OtherStatuses, StoreFuture};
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

/// It is refused if many requests wait: mail goes first.
impl NodeStatuses for Cassandra {
    fn put_note(&self, note: Vec<u8>) -> StoreFuture<'_, ()> {
        Box::pin(async move {
            let core = &self.core;
            let _guard = core.session.enter_limited(PUT)?;
            let node = core.membership.node().to_string();
            let row = row![PARTITION, node, note, core.later_than(None), STATUS_TTL];
            let deadline = core.session.deadline(CHANGE_TIMEOUT);
            let change = vec![(Cql::PutNote, row)];
            core.session.change(PUT, deadline, change).await
        })
    }

    fn other_notes(&self) -> StoreFuture<'_, OtherStatuses> {
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(READ)?;
            let read = self
                .core
                .session
                .read::<NoteCells>(READ, Cql::ReadNotes, row![PARTITION]);
            Ok(self.core.current_notes(read.await?))
        })
    }
}

/// A node and its note.
type NoteCells = (String, Option<Vec<u8>>);

impl Core {
    /// Selects the notes of the nodes that still have their queues.
    fn current_notes(&self, rows: Vec<NoteCells>) -> OtherStatuses {
        let own = self.membership.node();
        let rows = rows
            .into_iter()
            .filter_map(|(node, note)| Some((Uuid::parse_str(&node).ok()?, note?)));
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
                notes: rows.iter().map(|(_, note)| note.clone()).collect(),
            }
        })
    }
}
