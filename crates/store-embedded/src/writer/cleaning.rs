//! Frees the disk space of removed messages.
//!
//! A sealed segment that is less than half live is read from front to back, the oldest first. Live
//! records are copied to the head; only when the copy is proven to be on disk do the rows point
//! there (else a crash could leave a trusted row without a body). When no row points into a
//! segment, its file is removed. *Crash*: at any point each message has one complete copy that its
//! row points to.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::MoreWork;
use super::bodies::{Bodies, SegmentPin};
use super::candidates::{Candidates, is_mostly_dead};
use super::fatal_error::{FatalError, StepError};
use super::group::{Group, MovedRecord};
use super::leaving::empty_a_leaving_folder;
use crate::disk::{SegmentFile, SegmentNumber};
use crate::index::{IndexError, RowChange, Snapshot};
use crate::rows::segment_key;
use crate::segment::{
    Extent, PREAMBLE_SIZE, Position, ReadError, Record, read_header, read_record,
};

/// Records that one step reads, live or not.
const MAX_RECORDS_PER_STEP: u32 = 4096;

/// The state of the cleaner.
pub(crate) struct Cleaning {
    step: u64,
    segment_size: u64,
    walk: Option<SegmentWalk>,
    /// Copies that no row points to yet. Without the pin, their segment could look dead.
    moves: Vec<(MovedRecord, SegmentPin)>,
    /// Segments that cannot be cleaned, for example because of damage; skipped until the next
    /// opening.
    given_up: BTreeSet<SegmentNumber>,
    candidates: Candidates,
    /// The end of the head at the last step.
    head_end: Option<(SegmentNumber, u64)>,
    /// A backup is running as long as there is a second owner.
    copying: SegmentPin,
}

struct SegmentWalk {
    segment: SegmentNumber,
    file: Arc<dyn SegmentFile>,
    at: u64,
    length: u64,
    has_copied: bool,
}

impl Cleaning {
    /// A cleaner that copies about `step` bytes at once.
    pub(crate) fn new(step: u64, segment_size: u64) -> Self {
        Self {
            step: step.max(1),
            segment_size,
            walk: None,
            moves: Vec::new(),
            given_up: BTreeSet::new(),
            candidates: Candidates::new(segment_size),
            head_end: None,
            copying: SegmentPin::default(),
        }
    }

    /// Remembers the segments whose rows a batch of the index changes.
    pub(super) fn note(&mut self, batch: &[RowChange]) {
        self.candidates.note(batch);
    }

    /// Stops joining segments of the size of the parts that erasure writes.
    pub(super) fn keep_parts(&mut self) {
        self.candidates.keep_parts();
    }

    /// Keeps all segments as long as the result lives.
    pub(super) fn pin(&self) -> SegmentPin {
        Arc::clone(&self.copying)
    }

    /// Does a step of maintenance as a part of a group.
    pub(super) fn step(&mut self, group: &mut Group<'_>) -> Result<MoreWork, FatalError> {
        let leaving = tolerate(group.step(empty_a_leaving_folder), MoreWork::No)?;
        self.finish_moves(group)?;
        if self.walk.is_none() && self.moves.is_empty() {
            self.seal_an_idle_head(group)?;
            self.walk = tolerate(self.choose(group), None)?;
        }
        self.copy_some(group)?;
        let is_cleaning = self.walk.is_some() || !self.moves.is_empty();
        Ok(match leaving {
            MoreWork::No if !is_cleaning => MoreWork::No,
            _ => MoreWork::Yes,
        })
    }

    /// Points rows to copies that are on disk. A message that was removed meanwhile has no row;
    /// then its copy is dead.
    fn finish_moves(&mut self, group: &mut Group<'_>) -> Result<(), FatalError> {
        let synced = group.bodies.synced();
        for (done, _pin) in self
            .moves
            .extract_if(.., |(copy, _)| copy.to.end() <= synced)
        {
            tolerate(group.step(|group| group.move_record(&done)), ())?;
        }
        Ok(())
    }

    /// Seals a head that is not being written and is mostly dead, so that it is cleaned like
    /// others.
    fn seal_an_idle_head(&mut self, group: &mut Group<'_>) -> Result<(), FatalError> {
        let head = group.bodies.head();
        let was_idle = head.is_some() && head == self.head_end;
        self.head_end = head;
        let Some((number, written)) = head.filter(|_| was_idle) else {
            return Ok(());
        };
        // Chunks of a message that is being received become live only when it is committed.
        if group.bodies.is_pinned(number) {
            return Ok(());
        }
        let live = tolerate(group.live(number), written)?;
        if written >= self.segment_size / 16 && is_mostly_dead(live, written) {
            group.bodies.seal()?;
        }
        Ok(())
    }

    fn choose(&self, group: &mut Group<'_>) -> Result<Option<SegmentWalk>, StepError> {
        for segment in self.candidates.to_clean() {
            if self.given_up.contains(&segment) || group.bodies.is_pinned(segment) {
                continue;
            }
            let Some(&length) = group.bodies.sealed().get(&segment) else {
                continue;
            };
            let live = group.live(segment)?;
            if !self.candidates.is_worth_cleaning(live, length) {
                continue;
            }

            let file = match group.bodies.open(segment) {
                Ok(file) => file,
                // Nothing was written, so an error such as too many open files does not end the
                // store.
                Err(error) => {
                    let event = crate::MAINTAINED;
                    tracing::error!(event, %segment, %error, "segment not cleaned, will try again");
                    continue;
                }
            };
            return Ok(Some(SegmentWalk {
                segment,
                file,
                at: PREAMBLE_SIZE as u64,
                length,
                has_copied: false,
            }));
        }
        Ok(None)
    }

    fn copy_some(&mut self, group: &mut Group<'_>) -> Result<(), FatalError> {
        let Some(mut walk) = self.walk.take() else {
            return Ok(());
        };
        let segment = walk.segment;

        let mut copied = 0;
        for _ in 0..MAX_RECORDS_PER_STEP {
            if copied >= self.step || walk.at >= walk.length {
                break;
            }
            match copy_next(group, &mut walk) {
                Ok(None) => {}
                Ok(Some(copy)) => {
                    copied = copied.saturating_add(copy.to.length);
                    let pin = group.bodies.pin(copy.to.segment);
                    self.moves.push((copy, pin));
                    walk.has_copied = true;
                    group.wants_sync = true;
                }
                Err(CopyError::Refused(StepError::Fatal(fatal_error))) => return Err(fatal_error),
                // The disk is full, or a row cannot be read: starts over later.
                Err(CopyError::Refused(error)) => {
                    tracing::warn!(
                        event = crate::MAINTAINED,
                        refusal = ?error,
                        %segment,
                        "cleaning of a segment interrupted, will try again"
                    );
                    return Ok(());
                }
                Err(CopyError::Unreadable(error)) => {
                    tracing::error!(
                        event = crate::MAINTAINED,
                        %segment,
                        ?error,
                        "segment not cleaned, it contains unreadable data"
                    );
                    self.given_up.insert(segment);
                    if !matches!(error, ReadError::Damaged(_)) {
                        return Ok(());
                    }
                }
            }
        }

        if walk.at < walk.length {
            self.walk = Some(walk);
        } else if !walk.has_copied {
            // Either the last live message was removed meanwhile, or the counts are wrong: another
            // walk would find the same.
            self.given_up.insert(segment);
        }
        Ok(())
    }

    /// Sealed segments that no row points into and that no delivery or backup uses.
    pub(super) fn dead(
        &mut self,
        bodies: &mut Bodies,
        snapshot: &dyn Snapshot,
    ) -> Result<Vec<SegmentNumber>, IndexError> {
        self.candidates.sort_out(bodies, snapshot)?;
        let mut dead = Vec::new();
        if Arc::strong_count(&self.copying) > 1 {
            return Ok(dead);
        }
        for number in self.candidates.dead() {
            // A message that was being received into it may have been committed since.
            let (space, key) = segment_key(number);
            if !bodies.is_pinned(number) && snapshot.get(space, &key)?.is_none() {
                dead.push(number);
            }
        }

        self.candidates.forget(&dead);
        self.walk.take_if(|walk| dead.contains(&walk.segment));
        Ok(dead)
    }
}

/// Postpones a step of maintenance that is refused; only a fatal error ends the store.
fn tolerate<T>(done: Result<T, StepError>, otherwise: T) -> Result<T, FatalError> {
    match done {
        Ok(done) => Ok(done),
        Err(StepError::Fatal(fatal_error)) => Err(fatal_error),
        Err(error) => {
            tracing::error!(
                event = crate::MAINTAINED,
                refusal = ?error,
                "maintenance step failed, skipped"
            );
            Ok(otherwise)
        }
    }
}

enum CopyError {
    Refused(StepError),
    Unreadable(ReadError),
}

impl From<StepError> for CopyError {
    fn from(error: StepError) -> Self {
        Self::Refused(error)
    }
}

impl From<ReadError> for CopyError {
    fn from(error: ReadError) -> Self {
        Self::Unreadable(error)
    }
}

/// Copies the next record if a row points to it, and continues after it. Damage that hides the next
/// record ends the walk.
fn copy_next(
    group: &mut Group<'_>,
    walk: &mut SegmentWalk,
) -> Result<Option<MovedRecord>, CopyError> {
    let at = Position {
        segment: walk.segment,
        offset: walk.at,
    };
    let store = group.bodies.store();
    let header = match read_header(&*walk.file, store, at) {
        Ok(header) => header,
        Err(error) => {
            walk.at = walk.length;
            return Err(error.into());
        }
    };

    let from = Extent {
        segment: at.segment,
        offset: at.offset,
        length: header.length(),
    };
    let is_alive = match group.message(header.id)? {
        Some(row) => row.extents.contains(&from),
        None => false,
    };
    if !is_alive {
        walk.at = from.end().offset;
        return Ok(None);
    }

    let read = read_record(&*walk.file, store, from);
    let (header, payload) = read.inspect_err(|_| walk.at = from.end().offset)?;
    let record = Record::copy_of(header, payload);
    let to = group.append(&record)?;
    walk.at = from.end().offset;
    Ok(Some(MovedRecord {
        id: header.id,
        from,
        to,
    }))
}
