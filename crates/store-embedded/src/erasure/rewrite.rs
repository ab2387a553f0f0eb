//! Replaces a segment by a new one that has only its live records.
//!
//! The copy does not go to the head, as those of the cleaner do. So no delivery waits for it, and
//! mail that users keep ends up in segments of its own, which need no further erasure.
//!
//! 1. [`begin`]: the writer creates a side segment. *Crash*: no row points there, so the next
//!    opening removes it.
//! 2. [`Rewrite::copy`]: another thread fills and syncs it. *Crash*: as before.
//! 3. [`SyncedCopy::commit`]: the writer marks it as proven, and points the rows there, in several
//!    groups. *Crash*: each row points to one of two complete copies.
//! 4. The cleaner removes the old segment, as any other without rows.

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
use crate::writer::{MovedRecord, SegmentPin, SideSegment};

/// Maximum number of rows that one group points to their copies. Deliveries wait for that group.
const MAX_MOVES_PER_GROUP: usize = 100;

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

/// A sealed segment, and the empty one that replaces it.
pub(crate) struct Rewrite {
    shared: Arc<Shared>,
    source_end: Position,
    /// Keeps the cleaner from doing the same work.
    _source_pin: SegmentPin,
    target: SideSegment,
}

/// A copy that is on disk, and that no row points to.
pub(crate) struct SyncedCopy {
    rewrite: Rewrite,
    end: Position,
    moves: Vec<MovedRecord>,
}

/// Begins to rewrite a segment, if that is possible and needed now.
pub(crate) async fn begin(shared: &Arc<Shared>, segment: SegmentNumber) -> StoreResult<Progress> {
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

            Ok(Progress::Begun(Rewrite {
                shared: store,
                source_end: Position { segment, offset },
                _source_pin: group.bodies.pin(segment),
                target: group
                    .bodies
                    .begin_side_segment(live.saturating_add(octets(PREAMBLE_SIZE)))?,
            }))
        })
        .await
}

impl Rewrite {
    /// Copies the live records that are not damaged. Blocks for the disk.
    pub(crate) fn copy(self, pace: CopyPace) -> Result<SyncedCopy, OpenError> {
        let store = self.shared.segment_cache.store;
        let source = self
            .shared
            .disk
            .open(self.source_end.segment)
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

        let mut offset = octets(PREAMBLE_SIZE);
        while let Some((id, from)) = self
            .next_record(&*source, offset)
            .map_err(self.read_error())?
        {
            offset = from.end().offset;
            let Some(record) = self.read_if_live(&*source, id, from)? else {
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

    /// The first record at or after an offset. Damaged headers are skipped.
    fn next_record(
        &self,
        source: &dyn SegmentFile,
        offset: u64,
    ) -> io::Result<Option<(MessageId, Extent)>> {
        let store = self.shared.segment_cache.store;
        let at = Position {
            offset,
            ..self.source_end
        };
        let found = match read_header(source, store, at) {
            Ok(header) => Some((at, header)),
            Err(ReadError::Damaged(_)) => next_header(source, store, at, self.source_end.offset)?,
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

    /// None if the record is dead or damaged.
    fn read_if_live(
        &self,
        source: &dyn SegmentFile,
        id: MessageId,
        extent: Extent,
    ) -> Result<Option<Record>, OpenError> {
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
        if !row.is_some_and(|row| row.extents.contains(&extent)) {
            return Ok(None);
        }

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
        |error| OpenError::file("read", self.source_end.segment.to_string())(error)
    }

    fn write_error(&self) -> impl FnOnce(io::Error) -> OpenError {
        |error| OpenError::file("write", self.target.number.to_string())(error)
    }
}

impl SyncedCopy {
    /// Points the rows to the copy, and returns its size.
    pub(crate) async fn commit(self) -> Result<u64, ErasureError> {
        let Self {
            rewrite,
            end,
            moves,
        } = self;
        let shared = Arc::clone(&rewrite.shared);
        let source = rewrite.source_end.segment;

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

        let uncopied_bytes = shared
            .change(ERASE, 0, move |group| group.live(source))
            .await?;
        match uncopied_bytes {
            0 => Ok(end.offset),
            _ => Err(ErasureError::Damaged(source.to_string())),
        }
    }
}
