//! Compares two counts that the index also stores: how many owners a message has, and how many
//! bytes of a segment belong to messages. The owners are the maildrops that list it or have it in
//! their trash, and the queue.
//!
//! One walk over the rows of one snapshot is enough, in memory that does not grow with the store:
//! the ids are divided into parts, and each part has a sum. The row of an owner adds the hash of
//! its message, the row of a message subtracts it once for each owner. If a sum is not zero,
//! another walk counts the owners of each message in that part.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::MessageId;
use xxhash_rust::xxh3::xxh3_64;

use super::{CheckFault, CheckReport, message, walk};
use crate::OpenError;
use crate::disk::SegmentNumber;
use crate::index::Space;
use crate::maildrop_row::MaildropRow;
use crate::queue::entry_of;
use crate::rows::{decode_number, decode_trashed, listed_id, owned_body};
use crate::segment::Extent;
use crate::shared::Shared;

/// Number of parts that the ids are divided into by their hashes. Of 1,000 million messages, a part
/// has 250,000.
const PART_COUNT: usize = 1 << 12;

/// About this many messages have their owners counted in one walk, with some 50 bytes of memory
/// each.
const MESSAGES_PER_WALK: usize = 100_000;

/// Compares both counts and returns the newest message of the snapshot.
pub(super) fn compare(
    shared: &Shared,
    checked: &mut CheckReport,
) -> Result<Option<MessageId>, OpenError> {
    let mut sums = OwnerSums(vec![0; PART_COUNT]);
    let mut live = LiveBytes::default();
    let mut messages = 0;
    let mut last = None;
    walk(shared, |space, key, value| match space {
        Space::Maildrop => {
            checked.listed += 1;
            let id = owned_body(space, key, value);
            if let Some(id) = id {
                sums.add(id);
            }
            if id.is_none() || MaildropRow::decode(value).is_none() {
                checked.report(CheckFault::Row("a mailbox"));
            }
        }
        Space::Trash => match owned_body(space, key, value).zip(decode_trashed(value)) {
            Some((id, _)) => sums.add(id),
            None => checked.report(CheckFault::Row("the trash")),
        },
        Space::Message => match message(key, value) {
            Some((id, row)) => {
                messages += 1;
                last = Some(id);
                sums.subtract(id, row.owners);
                live.count(&row.extents);
            }
            None => checked.report(CheckFault::Row("a message")),
        },
        // Rows of segments come after those of messages.
        Space::Segment => live.compare(key, value, checked),
        Space::Queue => queued_id(key).into_iter().for_each(|id| sums.add(id)),
        _ => {}
    })?;
    live.report_rest(checked);
    let parts_per_walk = MESSAGES_PER_WALK * PART_COUNT / (messages + 1);
    for parts in sums.uneven().chunks(parts_per_walk.max(1)) {
        if checked.has_room() {
            count_owners(shared, parts, checked)?;
        } else {
            checked.further_faults += parts.len();
        }
    }
    Ok(last)
}

/// For each part of the ids, zero if maildrops and messages agree.
struct OwnerSums(Vec<u64>);

impl OwnerSums {
    fn add(&mut self, id: MessageId) {
        let (part, hash) = part(id);
        self.0[part] = self.0[part].wrapping_add(hash);
    }

    fn subtract(&mut self, id: MessageId, owners: u64) {
        let (part, hash) = part(id);
        self.0[part] = self.0[part].wrapping_sub(hash.wrapping_mul(owners));
    }

    fn uneven(&self) -> Vec<usize> {
        let parts = self.0.iter().enumerate();
        parts
            .filter(|(_, sum)| **sum != 0)
            .map(|(part, _)| part)
            .collect()
    }
}

/// The part of an id, and its hash.
fn part(id: MessageId) -> (usize, u64) {
    let hash = xxh3_64(&id.to_key());
    let part = usize::try_from(hash % PART_COUNT as u64);
    (part.unwrap_or_default(), hash)
}

/// The message of a key of the space queue; none if it is that of an entry.
fn queued_id(key: &[u8]) -> Option<MessageId> {
    listed_id(key).filter(|_| entry_of(key).is_none())
}

/// Counts the owners of each message of some parts.
fn count_owners(
    shared: &Shared,
    parts: &[usize],
    checked: &mut CheckReport,
) -> Result<(), OpenError> {
    let parts: BTreeSet<_> = parts.iter().copied().collect();
    let is_counted = |id: &MessageId| parts.contains(&part(*id).0);
    let mut owners: BTreeMap<MessageId, OwnerCount> = BTreeMap::new();
    walk(shared, |space, key, value| {
        let owned = match space {
            Space::Queue => queued_id(key),
            _ => owned_body(space, key, value),
        };
        if let Some(id) = owned.filter(is_counted) {
            owners.entry(id).or_default().counted += 1;
        }
        if space == Space::Message
            && let Some((id, row)) = message(key, value).filter(|(id, _)| is_counted(id))
        {
            owners.entry(id).or_default().noted = row.owners;
        }
    })?;
    for (message, OwnerCount { counted, noted }) in owners {
        if counted != noted {
            checked.report(CheckFault::Owners {
                message,
                counted,
                noted,
            });
        }
    }
    Ok(())
}

/// The owners of a message: those that were counted, and the number in its row.
#[derive(Default)]
struct OwnerCount {
    counted: u64,
    noted: u64,
}

/// The number of bytes of each segment that belong to messages.
#[derive(Default)]
struct LiveBytes(BTreeMap<SegmentNumber, u64>);

impl LiveBytes {
    fn count(&mut self, extents: &[Extent]) {
        for extent in extents {
            *self.0.entry(extent.segment).or_default() += extent.length;
        }
    }

    /// Compares the row of a segment after all messages were counted.
    fn compare(&mut self, key: &[u8], value: &[u8], checked: &mut CheckReport) {
        let number = decode_number(key).map(SegmentNumber);
        let Some((number, noted)) = number.zip(decode_number(value)) else {
            checked.report(CheckFault::Row("a segment"));
            return;
        };
        let counted = self.0.remove(&number).unwrap_or(0);
        if counted != noted {
            checked.report(of_live(number, counted, noted));
        }
    }

    /// Reports the segments that have no row.
    fn report_rest(self, checked: &mut CheckReport) {
        for (number, counted) in self.0 {
            checked.report(of_live(number, counted, 0));
        }
    }
}

fn of_live(number: SegmentNumber, counted: u64, noted: u64) -> CheckFault {
    CheckFault::Live {
        segment: number.to_string(),
        counted,
        noted,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::runtime::Builder;

    use super::*;
    use crate::testing::TestStore;

    /// A walk over millions of rows takes minutes, and a snapshot keeps everything that is written
    /// after it in memory.
    #[test]
    fn no_snapshot_is_kept_while_rows_are_counted() {
        let runtime = Builder::new_current_thread().build().unwrap();
        let test = runtime.block_on(TestStore::open());
        runtime.block_on(test.deliver(b"Subject: hello\r\n\r\n"));
        let shared = &test.store.shared;
        let mut messages = 0;
        let walked = walk(shared, |space, _, _| {
            let before = Arc::downgrade(&shared.snapshot("test").unwrap());
            runtime.block_on(test.deliver(b"Subject: meanwhile\r\n\r\n"));
            assert!(before.upgrade().is_none());
            messages += usize::from(space == Space::Message);
        });
        walked.unwrap();
        assert_eq!(messages, 1);
    }
}
