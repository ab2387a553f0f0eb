//! The log of a queued message: its first row is the message, each later one a change.
//!
//! The state of a message does not depend on the reader: the rows are applied in the order of their
//! keys, and none is ever changed. So two data centers that were cut off from each other agree as
//! soon as both have all rows.

use std::sync::Arc;

use cassmail_mail::{Delivery, MessageId, QueueHint, UnixTime};
use cassmail_store::queue::{EntryState, QueueEntry, StoredAttempt};
use uuid::Uuid;

use crate::mail::listing::Body;

/// A message as it was accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AcceptedMessage {
    /// The envelope without local owners: only what concerns other servers.
    pub(crate) delivery: Delivery,
    /// The size of the stored message in bytes.
    pub(crate) size: u64,
    /// The hash of the whole body.
    pub(crate) hash: [u8; 16],
    pub(crate) body: Body,
}

/// The content of one row of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LogStep {
    /// The node has accepted the message, and sends it.
    Accepted(Arc<AcceptedMessage>),
    /// A claim: the node has taken the message over, and sends it from now on.
    TakenOver,
    /// An attempt to send an entry.
    Tried { part: u32, attempt: StoredAttempt },
    /// An entry is due at another time.
    Postponed {
        part: u32,
        due: UnixTime,
        hint: QueueHint,
    },
    /// An administrator has changed the state of an entry.
    Controlled {
        part: u32,
        state: EntryState,
        due: UnixTime,
    },
}

/// The state of a message that results from all rows of its log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MessageLog {
    pub(crate) id: MessageId,
    pub(crate) message: Arc<AcceptedMessage>,
    /// The number of the row that has the message itself.
    pub(crate) first: i32,
    /// The node that has to send the message.
    pub(crate) owner: Uuid,
    /// The number of the row that made `owner` the owner.
    owner_row: i32,
    /// The previous owner, and the nodes that claimed the message at the same time as the owner.
    pub(crate) rivals: Vec<Uuid>,
    /// The number of the next row.
    pub(crate) next: i32,
    /// All entries of the message, including completed ones.
    pub(crate) entries: Vec<QueueEntry>,
}

impl MessageLog {
    /// The log of a message that was just accepted.
    pub(crate) fn begin(id: MessageId, n: i32, node: Uuid, message: Arc<AcceptedMessage>) -> Self {
        Self {
            id,
            entries: QueueEntry::of_message(id, &message.delivery, message.size),
            message,
            first: n,
            owner: node,
            owner_row: n,
            rivals: Vec::new(),
            next: n.saturating_add(1),
        }
    }

    /// Applies rows in the order of their keys. None if the row with the message itself is missing.
    pub(crate) fn of(
        id: MessageId,
        rows: impl IntoIterator<Item = (i32, Uuid, LogStep)>,
    ) -> Option<Self> {
        let mut log: Option<Self> = None;
        for (n, node, step) in rows {
            match (&mut log, step) {
                (Some(log), step) => log.add(n, node, step),
                (None, LogStep::Accepted(message)) => {
                    log = Some(Self::begin(id, n, node, message));
                }
                (None, _) => {}
            }
        }
        log
    }

    /// Applies the next row.
    pub(crate) fn add(&mut self, n: i32, node: Uuid, step: LogStep) {
        self.next = self.next.max(n.saturating_add(1));
        match step {
            // The ID was used again, after everything had been sent.
            LogStep::Accepted(message) if self.is_completed() => {
                *self = Self::begin(self.id, n, node, message);
            }
            LogStep::Accepted(_) => {}
            LogStep::TakenOver => {
                if n > self.owner_row {
                    self.rivals.clear();
                }
                self.rivals.push(self.owner);
                (self.owner, self.owner_row) = (node, n);
            }
            LogStep::Tried { part, attempt } => {
                self.change(part, |entry| entry.add(&attempt));
            }
            LogStep::Postponed { part, due, hint } => {
                self.change(part, |entry| (entry.due, entry.hint) = (due, hint));
            }
            LogStep::Controlled { part, state, due } => {
                self.change(part, |entry| (entry.state, entry.due) = (state, due));
            }
        }
    }

    fn change(&mut self, part: u32, change: impl FnOnce(&mut QueueEntry)) {
        let mut entries = self.entries.iter_mut();
        if let Some(entry) = entries.find(|entry| entry.id.part == part) {
            change(entry);
        }
    }

    /// The entries that still have to be sent.
    pub(crate) fn open_entries(&self) -> impl Iterator<Item = &QueueEntry> {
        self.entries.iter().filter(|entry| !entry.is_completed())
    }

    /// When the next attempt is due; none if the message is completed.
    pub(crate) fn first_due(&self) -> Option<UnixTime> {
        self.open_entries().map(|entry| entry.due).min()
    }

    /// An entry that still has to be sent.
    pub(crate) fn open_entry(&self, part: u32) -> Option<&QueueEntry> {
        self.open_entries().find(|entry| entry.id.part == part)
    }

    pub(crate) fn is_completed(&self) -> bool {
        self.open_entries().next().is_none()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use cassmail_mail::{
        AccountId, Address, Needs, QueuePart, RemoteDelivery, RemoteReply, ReversePath,
        SenderOptions,
    };
    use cassmail_store::queue::RecipientState;

    use super::*;

    pub(crate) fn message(parts: &[&str]) -> Arc<AcceptedMessage> {
        let part = |to: &&str| QueuePart {
            recipients: vec![to.parse().unwrap()],
            hint: QueueHint::default(),
        };
        let remote = RemoteDelivery {
            account: Some(AccountId::from_key([9; 16])),
            skipped: 3,
            prepended: b"DKIM-Signature: x\r\n"[..].into(),
            needs: Needs::default(),
            options: SenderOptions::default(),
            parts: parts.iter().map(part).collect(),
        };
        Arc::new(AcceptedMessage {
            delivery: Delivery {
                reverse_path: ReversePath::Mailbox("bob@here.example".parse().unwrap()),
                received_at: UnixTime::from_micros(7),
                surrogate_size: None,
                owners: Vec::new(),
                remote: Some(Box::new(remote)),
            },
            size: 100,
            hash: [5; 16],
            body: Body::Inline,
        })
    }

    pub(crate) fn attempt(number: u32, to: &str, code: u16) -> StoredAttempt {
        let reply = RemoteReply::new(code, None, "");
        let state = match code {
            200..300 => RecipientState::Sent(reply),
            500.. => RecipientState::Failed(reply),
            _ => RecipientState::Waiting(Some(reply)),
        };
        let to: Address = to.parse().unwrap();
        StoredAttempt {
            number,
            at: UnixTime::from_micros(8),
            server: "mx.x.example".to_owned(),
            results: vec![(to, state)],
            due: UnixTime::from_micros(900 + u64::from(number)),
            hint: QueueHint::default(),
        }
    }

    const ANN: &str = "ann@x.example";
    const BEN: &str = "ben@y.example";

    fn id() -> MessageId {
        MessageId::from_key([1; 16])
    }

    fn log(rows: &[(i32, u128, LogStep)]) -> Option<MessageLog> {
        let rows = rows.iter().cloned();
        MessageLog::of(
            id(),
            rows.map(|(n, node, step)| (n, Uuid::from_u128(node), step)),
        )
    }

    fn tried(part: u32, number: u32, code: u16) -> LogStep {
        let to = [ANN, BEN][part as usize];
        LogStep::Tried {
            part,
            attempt: attempt(number, to, code),
        }
    }

    #[test]
    fn a_message_is_completed_with_its_last_entry() {
        let accepted = (0, 1, LogStep::Accepted(message(&[ANN, BEN])));
        let mut rows = vec![accepted, (1, 1, tried(0, 1, 250)), (2, 1, tried(1, 1, 450))];
        let open = log(&rows).unwrap();
        assert_eq!(open.next, 3);
        let left: Vec<_> = open.open_entries().map(|entry| entry.id.part).collect();
        assert_eq!(left, [1]);
        assert_eq!(open.entries[1].due, UnixTime::from_micros(901));
        rows.push((3, 1, tried(1, 2, 550)));
        assert!(log(&rows).unwrap().is_completed());
    }

    #[test]
    fn attempts_on_both_sides_of_a_cut_complete_the_message_for_both() {
        let accepted = LogStep::Accepted(message(&[ANN, BEN]));
        let rows = [
            (0, 1, accepted),
            (1, 1, tried(0, 1, 250)),
            (1, 2, LogStep::TakenOver),
            (2, 1, tried(1, 1, 450)),
            (2, 2, tried(0, 1, 450)),
            (3, 2, tried(1, 1, 250)),
        ];
        assert!(log(&rows).unwrap().is_completed());
    }

    #[test]
    fn the_owner_is_the_node_that_has_taken_it_over_last() {
        let mut rows = vec![(0, 1, LogStep::Accepted(message(&[ANN])))];
        assert_eq!(log(&rows).unwrap().owner, Uuid::from_u128(1));
        rows.push((1, 2, LogStep::TakenOver));
        // A former owner and an administrator change nothing about that.
        rows.push((2, 1, tried(0, 1, 450)));
        let held = LogStep::Controlled {
            part: 0,
            state: EntryState::Held,
            due: UnixTime::from_micros(5),
        };
        rows.push((3, 3, held));
        let log = log(&rows).unwrap();
        assert_eq!(log.owner, Uuid::from_u128(2));
        assert_eq!(log.entries[0].state, EntryState::Held);
    }

    #[test]
    fn the_rivals_of_an_owner_are_the_last_one_and_those_that_claimed_at_the_same_time() {
        let mut rows = vec![(0, 1, LogStep::Accepted(message(&[ANN])))];
        rows.extend([(1, 2, LogStep::TakenOver), (1, 3, LogStep::TakenOver)]);
        assert_eq!(log(&rows).unwrap().rivals, [1, 2].map(Uuid::from_u128));
        rows.push((2, 4, LogStep::TakenOver));
        assert_eq!(log(&rows).unwrap().rivals, [Uuid::from_u128(3)]);
    }

    #[test]
    fn an_id_that_is_used_again_begins_a_new_log() {
        let again = (2, 2, LogStep::Accepted(message(&[BEN])));
        let mut rows = vec![(0, 1, LogStep::Accepted(message(&[ANN]))), again];
        assert_eq!(
            log(&rows).unwrap().first,
            0,
            "the first one is not sent yet"
        );
        rows.insert(1, (1, 1, tried(0, 1, 250)));
        let log = log(&rows).unwrap();
        assert_eq!((log.first, log.next, log.owner), (2, 3, Uuid::from_u128(2)));
        assert!(!log.is_completed());
    }

    #[test]
    fn changes_without_their_message_are_no_log() {
        assert_eq!(log(&[(1, 1, tried(0, 1, 450))]), None);
    }
}
