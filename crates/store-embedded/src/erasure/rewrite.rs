//! Replaces a segment by small ones that have only its live records.
//!
//! The copy does not go to the head, as those of the cleaner do. So no delivery waits for it, and
//! mail that users keep ends up in segments of its own. They are small, since the removal of one
//! old message makes the next erasure write its whole segment. Each part takes the first three
//! steps:
//!
//! 1. [`begin`]: the writer creates a side segment. *Crash*: no row points there, so the next
//!    opening removes it.
//! 2. [`Rewrite::copy`]: another thread fills and syncs it. *Crash*: as before.
//! 3. [`SyncedCopy::commit`]: the writer marks it as proven, and points the rows there, in several
//!    groups. *Crash*: each row points to one of two complete copies.
//! 4. The cleaner removes the old segment, as any other without rows.

use std::collections::HashSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::MessageId;
use cassmail_store::StoreResult;

use super::{ERASE, ErasureError};
use crate::OpenError;
use crate::decode::octets;
use crate::disk::{SegmentFile, SegmentNumber};
use crate::rows::{MessageRow, message_key};
use crate::segment::{
    Extent, PREAMBLE_SIZE, Position, ReadError, Record, next_header, preamble, read_header,
    read_record,
};
use crate::shared::Shared;
use crate::writer::{Group, MovedRecord, SegmentPin, SideSegment, StepError};

/// Maximum number of rows that one group points to their copies. Deliveries wait for that group.
const MAX_MOVES_PER_GROUP: usize = 100;

/// Removing one in a thousand messages of 25 KiB touches a sixth of the parts of this size.
const PART_SIZE: u64 = 4 * 1024 * 1024;

/// The size in bytes of the parts into which a segment of this size is split.
pub(crate) fn part_size(segment_size: u64) -> u64 {
    PART_SIZE.min(segment_size)
}

/// How far the erasure of a segment is.
pub(crate) enum Progress {
    /// The live records of the segment have to be copied.
    Begun(Rewrite),
    /// A message is being received into the segment, or the segment is dead and not removed yet.
    Waiting,
    /// The file of the segment is removed.
    Gone,
}

/// Limits the load of a copy.
#[derive(Clone, Copy)]
pub(crate) struct CopyPace {
    /// Bytes that are written and synced at once.
    pub(crate) step: u64,
    /// The pause after each step.
    pub(crate) pause: Duration,
}

/// A sealed segment, and the empty one for its next part.
pub(crate) struct Rewrite {
    shared: Arc<Shared>,
    source: Source,
    target: SideSegment,
    /// The part ends with the message that brings it to this many bytes.
    target_size: u64,
}

/// The segment that is being replaced.
struct Source {
    /// The offset of the first record that no part has looked at.
    offset: u64,
    end: Position,
    max_part_size: u64,
    /// Keeps the cleaner from doing the same work.
    _pin: SegmentPin,
}

/// A copy that is on disk, and that no row points to.
pub(crate) struct SyncedCopy {
    rewrite: Rewrite,
    end: Position,
    moves: Vec<MovedRecord>,
}

/// Begins to rewrite a segment in parts of about `max_part_size` bytes at most, if that is possible
/// and needed now.
pub(crate) async fn begin(
    shared: &Arc<Shared>,
    segment: SegmentNumber,
    max_part_size: u64,
) -> StoreResult<Progress> {
    let store = Arc::clone(shared);
    shared
        .change(ERASE, 0, move |group| {
            if group.bodies.head().is_some_and(|(head, _)| head == segment) {
                group.bodies.seal()?;
            }
            let Some(&offset) = group.bodies.sealed().get(&segment) else {
                return Ok(Progress::Gone);
            };

            let live = group.live(segment)?;
            if live == 0 || group.bodies.is_pinned(segment) {
                return Ok(Progress::Waiting);
            }

            let source = Source {
                offset: octets(PREAMBLE_SIZE),
                end: Position { segment, offset },
                max_part_size,
                _pin: group.bodies.pin(segment),
            };
            Rewrite::begin_part(store, source, live, group).map(Progress::Begun)
        })
        .await
}

impl Rewrite {
    /// The `live` bytes that are left get parts of equal size, so that the last one is not tiny.
    fn begin_part(
        shared: Arc<Shared>,
        source: Source,
        live: u64,
        group: &mut Group<'_>,
    ) -> Result<Self, StepError> {
        let parts = live.div_ceil(source.max_part_size);
        let target_size = live.div_ceil(parts) + octets(PREAMBLE_SIZE);
        Ok(Self {
            shared,
            source,
            target: group.bodies.begin_side_segment(target_size)?,
            target_size,
        })
    }

    /// Copies the next live records that are not damaged. Blocks for the disk.
    pub(crate) fn copy(mut self, pace: CopyPace) -> Result<SyncedCopy, OpenError> {
        let store = self.shared.segment_cache.store;
        let source = self
            .shared
            .disk
            .open(self.source.end.segment)
            .map_err(self.read_error())?;

        let start = Position {
            segment: self.target.number,
            offset: 0,
        };
        let mut parts = vec![Bytes::from(preamble(store, start))];
        let mut end = Position {
            offset: octets(PREAMBLE_SIZE),
            ..start
        };
        let mut written = 0;
        let mut moves = Vec::new();
        let mut copied = HashSet::new();

        while end.offset < self.target_size
            && let Some((id, extents)) = self.next_message(&*source, &copied)?
        {
            copied.insert(id);
            for from in extents {
                let Some(record) = self.read_if_intact(&*source, from)? else {
                    continue;
                };

                let to = Extent {
                    segment: end.segment,
                    offset: end.offset,
                    ..from
                };
                parts.extend(record.parts(store, end));
                moves.push(MovedRecord { id, from, to });
                end = to.end();

                if end.offset - written >= pace.step {
                    self.write(&std::mem::take(&mut parts), written)?;
                    written = end.offset;
                    std::thread::sleep(pace.pause);
                }
            }
        }

        self.target
            .file
            .truncate(end.offset)
            .map_err(self.write_error())?;
        self.write(&parts, written)?;
        Ok(SyncedCopy {
            rewrite: self,
            end,
            moves,
        })
    }

    /// Goes to the next live record of a message that is not copied, and returns all records of
    /// that message in the source. They stay in one part, since a reader keeps each of its files
    /// open.
    fn next_message(
        &mut self,
        source: &dyn SegmentFile,
        copied: &HashSet<MessageId>,
    ) -> Result<Option<(MessageId, Vec<Extent>)>, OpenError> {
        loop {
            let next = self.next_record(source, self.source.offset);
            let Some((id, extent)) = next.map_err(self.read_error())? else {
                self.source.offset = self.source.end.offset;
                return Ok(None);
            };
            self.source.offset = extent.end().offset;
            if copied.contains(&id) {
                continue;
            }

            let mut extents = self.live_extents(id)?;
            if extents.contains(&extent) {
                extents.retain(|other| other.segment == extent.segment);
                extents.sort_unstable_by_key(|other| other.offset);
                return Ok(Some((id, extents)));
            }
        }
    }

    /// The first record at or after an offset. Damaged headers are skipped.
    fn next_record(
        &self,
        source: &dyn SegmentFile,
        offset: u64,
    ) -> io::Result<Option<(MessageId, Extent)>> {
        let store = self.shared.segment_cache.store;
        let at = Position {
            offset,
            ..self.source.end
        };
        let found = match read_header(source, store, at) {
            Ok(header) => Some((at, header)),
            Err(ReadError::Damaged(_)) => next_header(source, store, at, self.source.end.offset)?,
            Err(ReadError::Read(_, error)) => return Err(error),
        };

        Ok(found.map(|(Position { segment, offset }, header)| {
            let extent = Extent {
                segment,
                offset,
                length: header.length(),
            };
            (header.id, extent)
        }))
    }

    /// The records to which the row of a message points.
    fn live_extents(&self, id: MessageId) -> Result<Vec<Extent>, OpenError> {
        self.shared.ensure_not_stopping()?;
        let snapshot = self
            .shared
            .snapshot(ERASE)
            .map_err(|_| OpenError::Stopping)?;
        let (space, key) = message_key(id);
        let row = snapshot
            .get(space, &key)
            .map_err(OpenError::other("read the index"))?;
        let row = row.as_deref().and_then(MessageRow::decode);
        Ok(row.map_or_default(|row| row.extents))
    }

    /// None if the record is damaged.
    fn read_if_intact(
        &self,
        source: &dyn SegmentFile,
        extent: Extent,
    ) -> Result<Option<Record>, OpenError> {
        self.shared.ensure_not_stopping()?;
        match read_record(source, self.shared.segment_cache.store, extent) {
            Ok((header, payload)) => Ok(Some(Record::copy_of(header, payload))),
            Err(ReadError::Damaged(_)) => Ok(None),
            Err(ReadError::Read(_, error)) => Err(self.read_error()(error)),
        }
    }

    /// Syncs each write: a large one would delay the syncs of new mail.
    fn write(&self, parts: &[Bytes], offset: u64) -> Result<(), OpenError> {
        let file = &self.target.file;
        file.write_parts_at(parts, offset)
            .and_then(|()| file.sync())
            .map_err(self.write_error())
    }

    fn read_error(&self) -> impl FnOnce(io::Error) -> OpenError {
        |error| OpenError::file("read", self.source.end.segment.to_string())(error)
    }

    fn write_error(&self) -> impl FnOnce(io::Error) -> OpenError {
        |error| OpenError::file("write", self.target.number.to_string())(error)
    }
}

impl SyncedCopy {
    /// The bytes that were written.
    pub(crate) fn size(&self) -> u64 {
        self.end.offset
    }

    /// Points the rows to the copy, and begins the next part if there is one.
    pub(crate) async fn commit(self) -> Result<Option<Rewrite>, ErasureError> {
        let Self {
            rewrite,
            end,
            moves,
        } = self;
        let shared = Arc::clone(&rewrite.shared);

        // Each step owns the pins: the writer does it even if this future is dropped.
        let mut rewrite = shared
            .change(ERASE, 0, move |group| {
                group.adopt_segment(end);
                Ok(rewrite)
            })
            .await?;

        for batch in moves.chunks(MAX_MOVES_PER_GROUP) {
            let batch = batch.to_vec();
            rewrite = shared
                .change(ERASE, 0, move |group| {
                    batch.iter().try_for_each(|copy| group.move_record(copy))?;
                    Ok(rewrite)
                })
                .await?;
        }

        let continue_rewrite = move |group: &mut Group<'_>| {
            let Rewrite { shared, source, .. } = rewrite;
            let segment = source.end.segment;
            Ok(match group.live(segment)? {
                0 => Ok(None),
                _ if source.offset >= source.end.offset => {
                    Err(ErasureError::Damaged(segment.to_string()))
                }
                live => Ok(Some(Rewrite::begin_part(shared, source, live, group)?)),
            })
        };
        shared.change(ERASE, 0, continue_rewrite).await?
    }
}
