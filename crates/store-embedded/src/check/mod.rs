//! Checks a store: reads all bodies and index rows and verifies them.

mod bodies;
mod books;
mod owners;
mod queue;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::sync::Arc;

use cassmail_mail::{EntryId, MessageId};
use cassmail_store::encryption::KeyId;

pub use self::owners::MessageOwner;
use crate::background::in_background;
use crate::disk::Disk;
use crate::index::{Snapshot, Space};
use crate::rows::{MessageRow, listed_id};
use crate::segment::Damage;
use crate::shared::Shared;
use crate::{Embedded, OpenError};

const CHECKING: &str = "check the store";

/// What a check found.
#[derive(Debug, Default)]
pub struct CheckReport {
    /// Messages whose bodies were read.
    pub messages: u64,
    /// The size of these bodies in bytes, as they were written.
    pub octets: u64,
    /// The number of intact messages that each key has encrypted.
    pub messages_by_key: BTreeMap<KeyId, u64>,
    /// The number of listings in maildrops.
    pub listed: u64,
    /// The faults that were found, at most [`CheckReport::MAX_FAULTS`]; empty if the store is OK.
    pub faults: Vec<CheckFault>,
    /// The number of faults beyond those, at least.
    pub further_faults: usize,
    /// For each missing key, the number of its messages that each owner has.
    pub without_key: BTreeMap<(KeyId, MessageOwner), u64>,
    /// Whether there are more such owners or messages than `without_key` has.
    pub has_more_without_key: bool,
    /// The messages whose key is missing, in the order of their IDs, until their owners are found.
    undecrypted: Vec<(MessageId, KeyId)>,
    owners_of_faults: BTreeMap<MessageId, Vec<MessageOwner>>,
}

impl CheckReport {
    /// More faults are only counted, since a lost disk can damage millions of messages.
    pub const MAX_FAULTS: usize = 1000;

    /// Maximum number of messages without their key whose owners are found: their IDs stay in
    /// memory during the check.
    const MAX_UNDECRYPTED: usize = 1_000_000;

    /// The owners of the message that a fault is about; none for other faults.
    pub fn owners_of(&self, fault: &CheckFault) -> &[MessageOwner] {
        let owners = fault
            .message()
            .and_then(|id| self.owners_of_faults.get(&id));
        owners.map_or(&[], Vec::as_slice)
    }

    fn report_missing_key(&mut self, id: MessageId, key: KeyId) {
        if self.undecrypted.len() < Self::MAX_UNDECRYPTED {
            self.undecrypted.push((id, key));
        } else {
            self.has_more_without_key = true;
        }
    }

    fn report(&mut self, fault: CheckFault) {
        if self.has_room() {
            self.faults.push(fault);
        } else {
            self.further_faults += 1;
        }
    }

    fn has_room(&self) -> bool {
        self.faults.len() < Self::MAX_FAULTS
    }
}

/// An error that a check found.
#[derive(Debug)]
pub enum CheckFault {
    /// The bytes on disk are not those that were written.
    Damaged(MessageId, Damage),
    /// A segment could not be read.
    Unreadable(MessageId, io::Error),
    /// Every record verifies, but together they are not the body that was written.
    OtherBody(MessageId),
    /// A message has more or fewer owners than its row says.
    Owners {
        /// The message.
        message: MessageId,
        /// The number of maildrops that list it; the queue counts as one.
        counted: u64,
        /// The number of owners in its row.
        noted: u64,
    },
    /// A queue entry contradicts other rows; the text says how.
    Entry(EntryId, &'static str),
    /// A message has more or fewer queue entries than its row in the queue says.
    Entries {
        /// The message.
        message: MessageId,
        /// The number of its entries.
        counted: u64,
        /// The number in its row.
        noted: u64,
    },
    /// More or fewer octets of a segment belong to messages than its row says.
    Live {
        /// The file, in the folder `bodies`.
        segment: String,
        /// Bytes that belong to messages.
        counted: u64,
        /// Bytes in use according to its row.
        noted: u64,
    },
    /// A row of the index cannot be decoded; the text names its kind.
    Row(&'static str),
}

impl CheckFault {
    fn message(&self) -> Option<MessageId> {
        match *self {
            Self::Damaged(message, _)
            | Self::Unreadable(message, _)
            | Self::OtherBody(message)
            | Self::Owners { message, .. }
            | Self::Entries { message, .. } => Some(message),
            Self::Entry(..) | Self::Live { .. } | Self::Row(_) => None,
        }
    }
}

impl fmt::Display for CheckFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Damaged(id, damage) => write!(f, "message {id}: {damage}"),
            Self::Unreadable(id, error) => write!(f, "message {id}: {error}"),
            Self::OtherBody(id) => {
                write!(f, "message {id}: the body differs from what was written")
            }
            Self::Owners {
                message,
                counted,
                noted,
            } => write!(
                f,
                "message {message}: in {counted} mailboxes and queues, expected {noted}"
            ),
            Self::Entry(id, what) => write!(f, "queue entry {id}: {what}"),
            Self::Entries {
                message,
                counted,
                noted,
            } => write!(
                f,
                "message {message}: {counted} queue entries, expected {noted}"
            ),
            Self::Live {
                segment,
                counted,
                noted,
            } => write!(f, "{segment}: {counted} bytes in use, expected {noted}"),
            Self::Row(what) => write!(f, "damaged index row of {what}"),
        }
    }
}

impl Embedded {
    /// Reads every body and compares it with what was written; counts owners and live bytes.
    ///
    /// The store stays in use: the check holds back neither memory nor disk space. Messages that
    /// are delivered or removed during the check may be left out. If the future is dropped, the
    /// check finishes in the background.
    ///
    /// # Errors
    /// The index cannot be read at all, or the store closes ([`OpenError::Stopping`]). All other
    /// errors are reported as a [`CheckFault`].
    pub async fn check(&self) -> Result<CheckReport, OpenError> {
        let shared = Arc::clone(&self.shared);
        in_background(CHECKING, move || check(&shared, &*shared.disk)).await
    }
}

pub(crate) fn check(shared: &Shared, disk: &dyn Disk) -> Result<CheckReport, OpenError> {
    let mut checked = CheckReport::default();
    queue::compare(shared, &mut checked)?;
    if let Some(last) = books::compare(shared, &mut checked)? {
        bodies::verify_all(shared, disk, last, &mut checked)?;
    }
    owners::find(shared, &mut checked)?;
    Ok(checked)
}

/// The last state that is safe on disk; an error if the store is closing.
fn latest(shared: &Shared) -> Result<Arc<dyn Snapshot>, OpenError> {
    shared.ensure_not_stopping()?;
    shared.snapshot(CHECKING).map_err(|_| OpenError::Stopping)
}

/// Visits all rows of the last state that is safe on disk.
fn walk(shared: &Shared, mut visit: impl FnMut(Space, &[u8], &[u8])) -> Result<(), OpenError> {
    for row in latest(shared)?.walk() {
        shared.ensure_not_stopping()?;
        let ((space, key), value) = row.map_err(OpenError::other(CHECKING))?;
        visit(space, &key, &value);
    }
    Ok(())
}

/// Decodes a row of the space of messages.
fn message(key: &[u8], value: &[u8]) -> Option<(MessageId, MessageRow)> {
    listed_id(key).zip(MessageRow::decode(value))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use cassmail_store::Store as _;
    use tokio::runtime::Builder;

    use super::*;
    use crate::queue::{due_key, entry_key, queued_key};
    use crate::rows::{maildrop_key, message_key, segment_key};
    use crate::testing::{ObservedDisk, TestStore};

    #[tokio::test]
    async fn a_check_ends_at_the_next_record_when_maintenance_is_stopped() {
        let test = TestStore::open().await;
        for _ in 0..10 {
            test.deliver(b"Subject: hello\r\n\r\n").await;
        }
        let shared = &test.store.shared;
        let opened = AtomicU32::new(0);
        let disk = ObservedDisk {
            disk: Arc::clone(&shared.disk),
            on_open: || {
                if opened.fetch_add(1, Ordering::Relaxed) == 2 {
                    test.store.stop_maintenance();
                }
            },
        };
        let ended = check(shared, &disk);
        assert!(matches!(ended, Err(OpenError::Stopping)), "{ended:?}");
        assert_eq!(opened.load(Ordering::Relaxed), 3);
        let next = test.store.check().await;
        assert!(matches!(next, Err(OpenError::Stopping)), "{next:?}");
        test.deliver(b"Subject: deliveries go on\r\n\r\n").await;
    }

    /// A snapshot keeps everything that is written after it in memory.
    #[test]
    fn no_snapshot_is_kept_while_bodies_are_read() {
        let runtime = Builder::new_current_thread().build().unwrap();
        let test = runtime.block_on(TestStore::open());
        for _ in 0..3 {
            runtime.block_on(test.deliver(b"Subject: hello\r\n\r\n"));
        }
        let shared = &test.store.shared;
        let disk = ObservedDisk {
            disk: Arc::clone(&shared.disk),
            on_open: || {
                let before = Arc::downgrade(&shared.snapshot("test").unwrap());
                runtime.block_on(test.deliver(b"Subject: meanwhile\r\n\r\n"));
                assert!(before.upgrade().is_none());
            },
        };
        let checked = check(shared, &disk).unwrap();
        assert!(checked.faults.is_empty(), "{:?}", checked.faults);
        assert_eq!(checked.messages, 3);
    }

    #[tokio::test]
    async fn a_check_finds_rows_that_contradict_each_other() {
        let test = TestStore::open().await;
        let mut ids = Vec::new();
        for _ in 0..20 {
            ids.push(test.deliver(b"Subject: hello\r\n\r\n").await);
        }
        let (alice, [unlisted, claimed]) = (test.account, [ids[3], ids[7]]);
        let spoiling = test.store.shared.change("spoil", 0, move |group| {
            group.batch.remove(maildrop_key(alice.inbox(), unlisted));
            let mut row = group.message(claimed)?.expect("it is there");
            row.owners = 5;
            group.batch.put(message_key(claimed), row.encode());
            let segment = segment_key(row.extents[0].segment);
            group.batch.put(segment, 7_u64.to_be_bytes().to_vec());
            Ok(())
        });
        spoiling.await.unwrap();
        let checked = test.store.check().await.unwrap();
        let mut faults: Vec<_> = checked.faults.iter().map(ToString::to_string).collect();
        faults.sort();
        let [live, owners @ ..] = &faults[..] else {
            panic!("nothing was found");
        };
        assert!(live.ends_with("bytes in use, expected 7"), "{live}");
        let mut expected = [
            format!("message {unlisted}: in 0 mailboxes and queues, expected 1"),
            format!("message {claimed}: in 1 mailboxes and queues, expected 5"),
        ];
        expected.sort();
        assert_eq!(owners, expected);
        assert_eq!((checked.messages, checked.listed), (20, 19));
    }

    #[tokio::test]
    async fn a_check_finds_rows_of_the_queue_that_contradict_each_other() {
        let test = TestStore::open().await;
        let mut ids = Vec::new();
        for _ in 0..5 {
            ids.push(test.queue(b"Subject: hello\r\n\r\n").await);
        }
        assert!(test.store.check().await.unwrap().faults.is_empty());
        let entry_in = |message| EntryId { message, part: 0 };
        let [lost, orphan, never_due, unowned] = [0, 1, 2, 3].map(|n: usize| ids[n]);
        let entry = test.store.queue().unwrap().entry(entry_in(never_due)).await;
        let position = entry.unwrap().unwrap().due_entry().position;
        let spoiling = test.store.shared.change("spoil", 0, move |group| {
            group.batch.remove(entry_key(entry_in(lost)));
            group.batch.remove(queued_key(orphan));
            group.batch.remove(due_key(position));
            group.batch.remove(message_key(unowned));
            Ok(())
        });
        spoiling.await.unwrap();
        let checked = test.store.check().await.unwrap();
        let faults: Vec<_> = checked.faults.iter().map(ToString::to_string).collect();
        for expected in [
            format!("message {lost}: 0 queue entries, expected 1"),
            format!("queue entry {lost}-0: it is due, and does not exist"),
            format!("queue entry {orphan}-0: its message is not queued"),
            format!("message {orphan}: in 0 mailboxes and queues, expected 1"),
            format!("queue entry {never_due}-0: it is never due"),
            format!("message {unowned}: in 1 mailboxes and queues, expected 0"),
        ] {
            assert!(
                faults.contains(&expected),
                "{expected} is not in {faults:?}"
            );
        }
        // The bytes of the message without a row are the last one.
        assert_eq!(faults.len(), 7, "{faults:?}");
    }

    #[tokio::test]
    async fn a_check_finds_the_mailbox_or_queue_entry_of_a_damaged_message() {
        let test = TestStore::open().await;
        let listed = test.deliver(b"Subject: hello\r\n\r\n").await;
        let queued = test.queue(b"Subject: hello\r\n\r\n").await;
        let spoiling = test.store.shared.change("spoil", 0, move |group| {
            for id in [listed, queued] {
                let mut row = group.message(id)?.expect("it is there");
                row.hash ^= 1;
                group.batch.put(message_key(id), row.encode());
            }
            Ok(())
        });
        spoiling.await.unwrap();

        let checked = test.store.check().await.unwrap();
        let owners = checked.faults.iter().map(|fault| checked.owners_of(fault));
        let entry = EntryId {
            message: queued,
            part: 0,
        };
        assert_eq!(
            owners.collect::<Vec<_>>(),
            [
                [MessageOwner::Mailbox(test.account)],
                [MessageOwner::Queue(entry)]
            ]
        );
    }

    #[tokio::test]
    async fn beyond_the_limit_faults_are_only_counted() {
        let test = TestStore::open().await;
        test.deliver(b"Subject: hello\r\n\r\n").await;
        let alice = test.account;
        let spoiling = test.store.shared.change("spoil", 0, move |group| {
            for number in 0..CheckReport::MAX_FAULTS + 50 {
                let mut id = [0; 16];
                id[..8].copy_from_slice(&number.to_be_bytes());
                let key = maildrop_key(alice.inbox(), MessageId::from_key(id));
                // A valid row, so that the missing body is its only fault.
                group.batch.put(key, vec![1, 0, 0]);
            }
            Ok(())
        });
        spoiling.await.unwrap();
        let checked = test.store.check().await.unwrap();
        assert_eq!(checked.faults.len(), CheckReport::MAX_FAULTS);
        assert_eq!(checked.further_faults, 50);
    }
}
