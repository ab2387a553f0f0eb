//! Notices: one node tells another to read the log of a message again.
//!
//! A notice is a due row of its receiver in a slot below zero. A lost notice does no harm: a node
//! reads the log before each attempt anyway.

use std::ops::RangeInclusive;

use cassmail_mail::MessageId;
use cassmail_store::StoreResult;
use parking_lot::Mutex;
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::heartbeats::Heartbeat;
use crate::cluster::membership::{NodeSlot, slot_of};
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::Verb;

const NOTIFY: Verb = "tell another node of a message";

/// A notice is stored this many minutes after the last known heartbeat of its receiver, which may
/// already be reading the notices of the next minute.
const NOTICE_DELAY: i64 = 2;

/// Maximum number of minutes whose notices are read in one round. After a longer pause, the node
/// reads all its logs again anyway.
const MAX_UNREAD_MINUTES: i64 = 5;

/// The last minute whose notices this node has read.
#[derive(Default)]
pub(super) struct ReadNotices(Mutex<Option<i64>>);

impl ReadNotices {
    /// The minutes up to this one whose notices were not read yet. There are none for a node that
    /// has just started.
    fn unread(&self, minute: i64) -> RangeInclusive<i64> {
        let last = *self.0.lock().get_or_insert(minute);
        last.max(minute.saturating_sub(MAX_UNREAD_MINUTES))
            .saturating_add(1)..=minute
    }

    /// Records that the notices up to this minute were read.
    fn mark_read(&self, minute: i64) {
        *self.0.lock() = Some(minute);
    }

    /// Starts anew, since this process continues as a new node, whose clock may show any time.
    pub(super) fn clear(&self) {
        *self.0.lock() = None;
    }
}

impl Core {
    /// Tells another node to read the log of a message again. A failure is only logged.
    pub(super) async fn notify(&self, node: Uuid, id: MessageId) {
        if node == self.membership.node() {
            return;
        }
        let known = || {
            self.membership
                .of_others(|others| others.get(node).cloned())
        };
        let notified = async {
            if known().is_none() {
                // The node may have written its first heartbeat after the last read.
                self.observe_others().await?;
            }
            match known() {
                Some(receiver) => self.put_notice(&receiver, id).await,
                None => Ok(()),
            }
        };
        if let Err(error) = notified.await {
            tracing::debug!(?error, "another node learns later of a message");
        }
    }

    /// Writes a notice for the node whose last heartbeat is `receiver`.
    pub(crate) async fn put_notice(&self, receiver: &Heartbeat, id: MessageId) -> StoreResult<()> {
        let minute = slot_of(receiver.beat).saturating_add(NOTICE_DELAY);
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        self.put_due(NOTIFY, deadline, notice_slot(receiver.node, minute), id)
            .await
    }

    /// Once a minute, reads the notices for this node and makes their messages pending.
    pub(super) async fn read_notices(&self) -> StoreResult<()> {
        let Some(NodeSlot { node, slot }) = self.membership.current_slot() else {
            return Ok(());
        };
        let may_have_mail = self.may_take_over() || !self.queue.waiting.is_empty();
        for minute in self.queue.notices.unread(slot) {
            if may_have_mail {
                let place = notice_slot(node, minute);
                for id in self.messages_in(ConsistencyProfile::Read, place).await? {
                    self.queue.pending.upsert(id, |one| one.is_suspect = true);
                }
            }
            self.queue.notices.mark_read(minute);
        }
        Ok(())
    }
}

fn notice_slot(node: Uuid, minute: i64) -> NodeSlot {
    let slot = minute.saturating_neg();
    NodeSlot { node, slot }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notices_that_could_not_be_read_are_read_again() {
        let read = ReadNotices::default();
        assert!(read.unread(100).is_empty(), "it has just started");
        assert_eq!(read.unread(101), 101..=101);
        assert_eq!(read.unread(102), 101..=102, "the read has failed");
        read.mark_read(101);
        assert_eq!(read.unread(102), 102..=102);
        read.mark_read(102);
        assert!(read.unread(102).is_empty());
        assert_eq!(read.unread(200), 196..=200);
    }
}
