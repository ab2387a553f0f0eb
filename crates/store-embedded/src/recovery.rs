//! Recovery at opening: completes what a crash left, before the store is used.
//!
//! The index is the truth. Rows whose bodies lie before `proven` are trusted: a checksum that fails
//! there later is damage. The messages of the last groups, which the index names, are verified:
//!
//! 1. The old head is truncated after its last row, so that a disk that other programs filled has
//!    some space for the next steps. *Crash*: no data was there.
//! 2. Messages that do not verify did not reach the disk before the crash, and are dropped.
//! 3. Messages that verify are written again to a new segment and synced, since the page cache may
//!    show data that is not on the disk. The segment is no larger than they need. *Crash*: the next
//!    opening starts over.
//! 4. Only then one batch points the rows to the new segment and marks them as proven. *Crash*: as
//!    before or after it.
//! 5. The old head is truncated at the proven position, and segments without rows are removed.
//!    *Crash*: the next opening does it.
//!
//! So the time to open does not depend on the amount of mail.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use cassmail_mail::MessageId;

use crate::OpenError;
use crate::decode::octets;
use crate::disk::{Disk, SegmentNumber};
use crate::index::{Index, Snapshot, Space};
use crate::queue;
use crate::rows::{
    AddedMessage, MessageOwner, MessageRow, decode_added, decode_number, maildrop_key, message_key,
    meta, meta_key, owned_body, segment_key, trash_key,
};
use crate::segment::{Extent, PREAMBLE_SIZE, Position, ReadError, Record, StoreId, read_record};
use crate::writer::{Bodies, FatalError, Group, StepError};

/// The result of recovery.
pub(crate) struct RecoveredStore {
    pub(crate) bodies: Bodies,
    pub(crate) proven: Position,
    /// The number of openings so far, including this one.
    pub(crate) count: u64,
}

/// Bytes of the last groups that are read before they are written again.
const REWRITE_BUFFER_SIZE: u64 = 4 * 1024 * 1024;

/// Writes the rows of a new store to an empty index.
pub(crate) fn create_index(index: &dyn Index, store: StoreId) -> Result<(), OpenError> {
    let rows = vec![
        (meta_key(meta::STORE), Some(store.0.to_vec())),
        (
            meta_key(meta::PROVEN),
            Some(Position::default().encode().to_vec()),
        ),
    ];
    index
        .apply(rows)
        .and_then(|()| index.sync())
        .map_err(OpenError::other("create the index"))
}

/// The store that an index belongs to.
pub(crate) fn store_of(snapshot: &dyn Snapshot) -> Result<Option<StoreId>, OpenError> {
    let value = get_meta(snapshot, meta::STORE)?;
    Ok(value.and_then(|value| value.try_into().ok()).map(StoreId))
}

/// Recovers disk and index after a crash, in the steps above.
pub(crate) fn recover(
    disk: &Arc<dyn Disk>,
    index: &dyn Index,
    store: StoreId,
    segment_size: u64,
) -> Result<RecoveredStore, OpenError> {
    let snapshot = index.snapshot();
    let proven = get_meta(&*snapshot, meta::PROVEN)?;
    let proven = proven.as_deref().and_then(Position::decode);
    let proven = proven.ok_or(OpenError::DamagedRow)?;
    let count = get_meta(&*snapshot, meta::OPENED)?;
    let count = count.as_deref().and_then(decode_number).unwrap_or(0);
    let count = count.wrapping_add(1);

    let sealed = disk.list().map_err(OpenError::other("list the segments"))?;
    let sealed: BTreeMap<_, _> = sealed.into_iter().collect();
    let mut bodies = Bodies::new(Arc::clone(disk), store, segment_size, sealed, proven);

    let mut group = Group::new(&mut bodies, Arc::clone(&snapshot));
    // A message that was removed and delivered again is named twice; its new copy could not be read
    // yet.
    let mut named: BTreeMap<MessageId, Vec<MessageOwner>> = BTreeMap::new();
    for (key, added) in unproven(&*snapshot)? {
        for message in added {
            named.entry(message.id).or_default().extend(message.owners);
        }
        group.batch.remove((Space::Unproven, key));
    }
    let verifying = |error| of_step_error("verify the last messages", error);
    let last = last_bodies(&group, named.keys(), proven).map_err(verifying)?;
    free_unused_space(&**disk, group.bodies, proven, &last)?;
    let length: u64 = last.iter().map(|extent| extent.length).sum();
    let needed = length.saturating_add(octets(PREAMBLE_SIZE));
    group.bodies.set_segment_size(needed.min(segment_size));
    for (id, owners) in named {
        let rescued = rescue(&mut group, &**disk, proven, &AddedMessage { id, owners });
        rescued.map_err(verifying)?;
    }
    let Group { mut batch, .. } = group;
    bodies.seal().map_err(of_fatal)?;
    bodies.set_segment_size(segment_size);
    let now_proven = bodies.synced();
    batch.put(meta_key(meta::PROVEN), now_proven.encode().to_vec());
    batch.put(meta_key(meta::OPENED), count.to_be_bytes().to_vec());
    index
        .apply(batch.into_changes())
        .and_then(|()| index.sync())
        .map_err(OpenError::other("write to the index"))?;

    // All rows point before this position, or were moved.
    cut_off(&**disk, &mut bodies, proven)?;
    remove_dead(&mut bodies, &*index.snapshot())?;
    Ok(RecoveredStore {
        bodies,
        proven: now_proven,
        count,
    })
}

fn get_meta(snapshot: &dyn Snapshot, name: &[u8]) -> Result<Option<Vec<u8>>, OpenError> {
    let (space, key) = meta_key(name);
    let read = snapshot.get(space, &key);
    read.map_err(OpenError::other("read the index"))
}

/// A key of the space of unproven groups, and what the group added.
type Unproven = (Vec<u8>, Vec<AddedMessage>);

fn unproven(snapshot: &dyn Snapshot) -> Result<Vec<Unproven>, OpenError> {
    let mut groups = Vec::new();
    snapshot
        .scan(Space::Unproven, &[], None, &mut |key, value| {
            groups.push((key.to_vec(), decode_added(value)));
            ControlFlow::Continue(())
        })
        .map_err(OpenError::other("read the index"))?;
    let decoded = groups.into_iter().map(|(key, added)| Some((key, added?)));
    decoded.collect::<Option<_>>().ok_or(OpenError::DamagedRow)
}

/// The bodies of these messages that are not proven yet.
fn last_bodies<'m>(
    group: &Group<'_>,
    messages: impl Iterator<Item = &'m MessageId>,
    proven: Position,
) -> Result<Vec<Extent>, StepError> {
    let mut last = Vec::new();
    for &id in messages {
        let extents = group.message(id)?.map(|row| row.extents);
        last.extend(extents.unwrap_or_default());
    }
    last.retain(|extent| extent.end() > proven);
    Ok(last)
}

/// Truncates each segment after the last row that points into it.
fn free_unused_space(
    disk: &dyn Disk,
    bodies: &mut Bodies,
    proven: Position,
    last: &[Extent],
) -> Result<(), OpenError> {
    let segments = bodies.sealed().range(proven.segment..);
    let segments: Vec<SegmentNumber> = segments.map(|(&number, _)| number).collect();
    for segment in segments {
        let is_proven = segment == proven.segment;
        let min_offset = if is_proven { proven.offset } else { 0 };
        let here = last.iter().filter(|extent| extent.segment == segment);
        let offset = here
            .map(|extent| extent.end().offset)
            .fold(min_offset, u64::max);
        cut_off(disk, bodies, Position { segment, offset })?;
    }
    Ok(())
}

/// Verifies a message of the last groups; writes it again if it is complete, and drops it if not.
fn rescue(
    group: &mut Group<'_>,
    disk: &dyn Disk,
    proven: Position,
    message: &AddedMessage,
) -> Result<(), StepError> {
    // The message may have been removed since, or moved to a proven place.
    let Some(mut row) = group.message(message.id)? else {
        return Ok(());
    };
    let before = row.clone();
    for extent in &mut row.extents {
        if extent.end() <= proven {
            continue;
        }
        match rewrite(group, disk, *extent) {
            Ok(new) => *extent = new,
            Err(RewriteError::Damaged(error)) => {
                tracing::warn!(
                    event = crate::MAINTAINED,
                    message = %message.id,
                    ?error,
                    "last message incomplete, dropped; it may have been acknowledged"
                );
                return drop_message(group, message, &before);
            }
            Err(RewriteError::Refused(error)) => return Err(error),
        }
    }
    if row != before {
        group.batch.put(message_key(message.id), row.encode());
        group.subtract_live(&before.extents)?;
        group.add_live(&row.extents)?;
    }
    Ok(())
}

enum RewriteError {
    Damaged(ReadError),
    Refused(StepError),
}

fn rewrite(group: &mut Group<'_>, disk: &dyn Disk, at: Extent) -> Result<Extent, RewriteError> {
    let store = group.bodies.store();
    let file = match disk.open(at.segment) {
        Ok(file) => file,
        // The name of the file was not durable: no message in it was acknowledged.
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            return Err(RewriteError::Damaged(ReadError::Read(at.start(), error)));
        }
        Err(error) => {
            let fatal = FatalError::of("open a segment")(error);
            return Err(RewriteError::Refused(fatal.into()));
        }
    };
    let (header, payload) = match read_record(&*file, store, at) {
        Ok(record) => record,
        Err(ReadError::Read(at, error)) => {
            tracing::error!(
                event = crate::MAINTAINED,
                ?at,
                "segment not readable, the store does not open"
            );
            let fatal = FatalError::of("read a segment")(error);
            return Err(RewriteError::Refused(fatal.into()));
        }
        Err(damaged) => return Err(RewriteError::Damaged(damaged)),
    };
    let record = Record::copy_of(header, payload);
    let new = group.append(&record).map_err(RewriteError::Refused)?;
    if new.offset % REWRITE_BUFFER_SIZE < new.length {
        let written = group.bodies.write_out();
        written.map_err(|error| RewriteError::Refused(error.into()))?;
    }
    Ok(new)
}

fn drop_message(
    group: &mut Group<'_>,
    message: &AddedMessage,
    row: &MessageRow,
) -> Result<(), StepError> {
    let mut other_owners = row.owners;
    for &owner in &message.owners {
        let keys = match owner {
            MessageOwner::Folder(folder) => vec![
                maildrop_key(folder, message.id),
                trash_key(folder, message.id),
            ],
            MessageOwner::Queue => vec![queue::queued_key(message.id)],
        };
        for key in keys {
            // Older programs do not know the trash, so nothing is written to it without need.
            if group.batch.get(&key)?.is_none() {
                continue;
            }
            other_owners = other_owners.saturating_sub(1);
            match owner {
                MessageOwner::Folder(_) => group.batch.remove(key),
                MessageOwner::Queue => queue::forget(group, message.id)?,
            }
        }
    }

    if other_owners > 0 {
        drop_copies(group, message.id)?;
    }
    group.batch.remove(message_key(message.id));
    group.subtract_live(&row.extents)
}

/// Removes the rows of copies that share a lost body. That reads all rows, but only a message that
/// was acknowledged can have copies, so the disk has lost what it had confirmed.
fn drop_copies(group: &mut Group<'_>, body: MessageId) -> Result<(), StepError> {
    let base = Arc::clone(group.batch.base());
    for space in [Space::Maildrop, Space::Trash] {
        base.scan(space, &[], None, &mut |key, value| {
            if owned_body(space, key, value) == Some(body) {
                group.batch.remove((space, key.to_vec()));
            }
            ControlFlow::Continue(())
        })?;
    }
    Ok(())
}

/// Truncates a segment at `end` if it is longer.
fn cut_off(disk: &dyn Disk, bodies: &mut Bodies, end: Position) -> Result<(), OpenError> {
    let length = bodies.sealed().get(&end.segment).copied();
    if length.is_none_or(|length| length <= end.offset) {
        return Ok(());
    }
    let file = disk.open(end.segment);
    let cut = file.and_then(|file| {
        file.truncate(end.offset)?;
        file.sync()
    });
    cut.map_err(OpenError::other("truncate a segment"))?;
    bodies.was_cut_off(end);
    Ok(())
}

fn remove_dead(bodies: &mut Bodies, snapshot: &dyn Snapshot) -> Result<(), OpenError> {
    let mut dead = Vec::new();
    for &number in bodies.sealed().keys() {
        let (space, key) = segment_key(number);
        let live = snapshot.get(space, &key);
        if live.map_err(OpenError::other("read the index"))?.is_none() {
            dead.push(number);
        }
    }
    if dead.is_empty() {
        return Ok(());
    }
    let removed = bodies.remove(&dead);
    removed.map_err(OpenError::other("remove unused segments"))
}

fn of_step_error(operation: &'static str, error: StepError) -> OpenError {
    match error {
        StepError::Fatal(fatal_error) => OpenError::other(operation)(fatal_error),
        StepError::Unreadable(error) => OpenError::other(operation)(error),
        StepError::Refused(cassmail_store::ErrorKind::Corrupt) => OpenError::DamagedRow,
        StepError::Refused(_) => OpenError::other(operation)("not enough disk space"),
    }
}

fn of_fatal(fatal_error: FatalError) -> OpenError {
    OpenError::other("write the last messages again")(fatal_error)
}
