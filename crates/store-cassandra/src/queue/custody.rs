//! Checks for each waiting message in a token range whether a node is going to send it.
//!
//! The background walk of the nodes (`stranded.rs`) and a scrub both use this.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_mail::MessageId;
use cassmail_store::StoreResult;
use scylla::value::CqlTimeuuid;
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::heartbeats::Heartbeat;
use crate::queue::duty::QueueRole;
use crate::queue::encoding::decode;
use crate::queue::log::MessageLog;
use crate::rows::id_of;

/// A takeover should be finished when the dead node has been silent for this long. A living node
/// should have tried a message this long after it was due.
const GRACE_PERIOD: Duration = Duration::from_mins(10);

/// The rows of a log do not expire at the same moment. A log whose first row has fewer seconds left
/// than this may have lost the row that completed it, so it does not count as waiting.
const MIN_REMAINING_TTL: i32 = 2 * 60 * 60;

/// A row of `Cql::WalkQueue`: token, message, number, node, content, write time and time to live.
pub(crate) type LogCells = (
    i64,
    CqlTimeuuid,
    i32,
    Uuid,
    Option<Vec<u8>>,
    Option<i64>,
    Option<i32>,
);

/// The log of a waiting message, as a walk over the table has read it.
pub(crate) struct StoredLog {
    pub(crate) log: MessageLog,
    /// The seconds until its first row expires.
    pub(super) ttl: i32,
}

/// The logs that a walk has found in some rows.
#[derive(Default)]
pub(crate) struct FoundLogs {
    /// The messages that wait.
    pub(crate) open: Vec<StoredLog>,
    /// The messages with a row that cannot be read. No node can send them.
    pub(crate) damaged: Vec<MessageId>,
}

pub(crate) fn open_logs(rows: &[LogCells]) -> FoundLogs {
    let step = |(_, _, n, node, what, ..): &LogCells| Some((*n, *node, decode(what.as_ref()?)?));
    let mut found = FoundLogs::default();
    for rows in rows.chunk_by(|one, next| one.1 == next.1) {
        let Some(id) = rows.first().and_then(|row| id_of(row.1)) else {
            continue;
        };
        match rows.iter().map(step).collect::<Option<Vec<_>>>() {
            Some(steps) => {
                let log = MessageLog::of(id, steps);
                found.open.extend(log.and_then(|log| if_open(log, rows)));
            }
            None => found.damaged.push(id),
        }
    }
    found
}

fn if_open(log: MessageLog, rows: &[LogCells]) -> Option<StoredLog> {
    let first = rows.iter().find(|row| row.2 == log.first)?;
    let ttl = first.6.unwrap_or(i32::MAX);
    (!log.is_completed() && ttl >= MIN_REMAINING_TTL).then_some(StoredLog { log, ttl })
}

/// Whether a message that waits has a node that will send it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Custody {
    /// As far as other nodes can tell, the owner has the message, or a takeover is under way.
    Assured,
    /// The owner lives and sends mail, but should have tried the message long ago. Only the owner
    /// knows whether it has lost the message.
    Overdue(Heartbeat),
    /// No node sends the message, and no takeover is going to find it.
    Stranded,
}

/// Finds the [`Custody`] of messages. Reads the mark of each owner that has ended only once.
pub(crate) struct CustodyCheck<'a> {
    core: &'a Core,
    has_open_queue: BTreeMap<Uuid, bool>,
}

impl<'a> CustodyCheck<'a> {
    /// The caller has read the heartbeats after the logs, so that every living owner is known.
    pub(crate) fn new(core: &'a Core) -> Self {
        let has_open_queue = BTreeMap::new();
        Self {
            core,
            has_open_queue,
        }
    }

    /// The custody of a message whose owner is another node.
    pub(crate) async fn of(&mut self, log: &MessageLog) -> StoreResult<Custody> {
        let core = self.core;
        let known = core.membership.of_others(|others| {
            let last = others.get(log.owner)?.clone();
            Some((last, others.silence(log.owner)?))
        });
        let Some((owner, silence)) = known else {
            return Ok(Custody::Stranded);
        };
        if core.has_ended(owner.node) {
            let has_successor = core.membership.among_others(|own, others| {
                let mut living = others.living().chain([own]);
                living.any(|last| last.queue_role() != QueueRole::Off)
            });
            let is_taken_over =
                has_successor && silence < GRACE_PERIOD && self.has_open_queue(&owner).await?;
            return Ok(if is_taken_over {
                Custody::Assured
            } else {
                Custody::Stranded
            });
        }
        let now = core.clock().wall();
        let is_overdue = log
            .first_due()
            .is_some_and(|due| now.since(due) > GRACE_PERIOD);
        Ok(match owner.queue_role() {
            QueueRole::Off if is_overdue => Custody::Stranded,
            QueueRole::Send if is_overdue && silence < GRACE_PERIOD => Custody::Overdue(owner),
            _ => Custody::Assured,
        })
    }

    async fn has_open_queue(&mut self, owner: &Heartbeat) -> StoreResult<bool> {
        if let Some(&known) = self.has_open_queue.get(&owner.node) {
            return Ok(known);
        }
        let has_open_queue = self.core.has_open_queue(owner).await?;
        self.has_open_queue.insert(owner.node, has_open_queue);
        Ok(has_open_queue)
    }
}
