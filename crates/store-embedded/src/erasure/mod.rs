//! Erases removed mail from the disk: within a week, or on request.
//!
//! Backups link sealed segments, so these are never changed. A segment with dead bytes is replaced
//! by new ones with its live records (`rewrite.rs`), when `schedule.rs` says that it is due and
//! `survey.rs` finds room for it.

pub(crate) mod rewrite;
mod schedule;
mod survey;

use std::sync::Arc;

use cassmail_mail::UnixTime;
use cassmail_store::StoreError;

use self::rewrite::{CopyPace, Progress, Rewrite};
use self::schedule::Schedule;
use self::survey::Survey;
use crate::background::in_background;
use crate::disk::SegmentNumber;
use crate::index::Space;
use crate::rows::meta;
use crate::shared::{Shared, Verb};
use crate::writer::{Group, StepError};
use crate::{Embedded, OpenError, Options};

const ERASE: Verb = "erase removed mail";

/// What an erasure has done.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ErasureReport {
    /// Number of segments that are gone.
    pub segments: u64,
    /// Bytes of removed mail that the erased segments had.
    pub erased_bytes: u64,
    /// Bytes of kept mail that were written again.
    pub copied_bytes: u64,
}

/// Why some removed mail is still on the disk.
#[derive(Debug, thiserror::Error)]
pub enum ErasureError {
    /// New files would take space that incoming mail needs.
    #[error("not enough disk space")]
    NoRoom {
        /// Bytes that have to be free.
        needed: u64,
        /// Bytes that are free.
        free: u64,
    },
    /// A kept message in this file cannot be copied.
    #[error("{0} also has a damaged message; find it with cassmail store check, and remove it")]
    Damaged(String),
    /// The store has refused a step.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A file operation has failed, or the store is closing.
    #[error(transparent)]
    Other(#[from] OpenError),
}

impl Embedded {
    /// Erases all mail that was removed before the call. Deliveries and removals continue.
    ///
    /// # Errors
    /// Without room for all of the work, none is begun. After any error, the call can be repeated.
    pub async fn erase(&self) -> Result<ErasureReport, ErasureError> {
        wait_until(&self.shared, |group| {
            Ok(group.batch.base().last(Space::Leaving)?.is_none())
        })
        .await?;
        let eraser = self.eraser.lock().await;
        wait_until(&self.shared, |group| Ok(!group.bodies.has_unfinished())).await?;

        let survey = Survey::take(&self.shared).await?;
        let segments: Vec<_> = survey.dirty.keys().copied().collect();
        survey.check_room(&self.shared, &segments)?;
        eraser.erase_all(&survey, &segments).await
    }

    /// Erases what has to go now, so that no removed mail stays for a week. Call it every minute.
    ///
    /// # Errors
    /// The first error of a segment that is due; the others are still erased.
    pub async fn erase_due(&self, now: UnixTime) -> Result<ErasureReport, ErasureError> {
        let eraser = self.eraser.lock().await;
        let survey = Survey::take(&self.shared).await?;

        let stored = Schedule::decode(&self.shared.meta(ERASE, meta::ERASURE)?);
        let schedule = Schedule::updated(stored.as_ref(), survey.dirty.keys().copied(), now);
        if stored.as_ref() != Some(&schedule) {
            self.shared
                .put_meta(ERASE, meta::ERASURE, schedule.encode())
                .await?;
        }

        eraser
            .erase_all(&survey, &schedule.due(survey.segments, now))
            .await
    }
}

/// Erases segments, one after the other.
pub(crate) struct Eraser {
    shared: Arc<Shared>,
    pace: CopyPace,
    part_size: u64,
}

impl Eraser {
    pub(crate) fn new(shared: Arc<Shared>, options: &Options) -> Self {
        let pace = CopyPace {
            step: options.cleaning_step,
            pause: options.pace.busy,
        };
        Self {
            shared,
            pace,
            part_size: rewrite::part_size(options.segment_size),
        }
    }

    async fn erase_all(
        &self,
        survey: &Survey,
        segments: &[SegmentNumber],
    ) -> Result<ErasureReport, ErasureError> {
        let mut report = ErasureReport::default();
        let mut first_error = None;
        for &segment in segments {
            self.shared.ensure_not_stopping()?;
            match self.erase_segment(survey, segment).await {
                Ok(copied_bytes) => {
                    report.segments += 1;
                    report.erased_bytes += survey.dirty.get(&segment).map_or(0, |usage| usage.dead);
                    report.copied_bytes += copied_bytes;
                }
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        first_error.map_or(Ok(report), Err)
    }

    /// Returns the number of copied bytes when the file of the segment is gone.
    async fn erase_segment(
        &self,
        survey: &Survey,
        segment: SegmentNumber,
    ) -> Result<u64, ErasureError> {
        survey.check_room(&self.shared, &[segment])?;

        let part_size = if self.shared.splits_segments() {
            self.part_size
        } else {
            u64::MAX
        };

        let mut copied_bytes = 0;
        loop {
            // From here on, so that the step that removes the file is not missed.
            let maintenance = next_maintenance(&self.shared);
            self.shared.ensure_not_stopping()?;
            match rewrite::begin(&self.shared, segment, part_size).await? {
                Progress::Gone => return Ok(copied_bytes),
                Progress::Waiting => maintenance.await?,
                Progress::Begun(rewrite) => {
                    copied_bytes += self.copy_parts(rewrite).await?;
                    self.shared.write_queue.ask_for_maintenance();
                }
            }
        }
    }

    /// Returns the number of copied bytes.
    async fn copy_parts(&self, first: Rewrite) -> Result<u64, ErasureError> {
        let pace = self.pace;
        let mut copied_bytes = 0;
        let mut next = Some(first);
        while let Some(rewrite) = next {
            let copy = in_background(ERASE, move || rewrite.copy(pace)).await?;
            copied_bytes += copy.size();
            next = copy.commit().await?;
        }
        Ok(copied_bytes)
    }
}

async fn wait_until(
    shared: &Shared,
    condition: fn(&mut Group<'_>) -> Result<bool, StepError>,
) -> Result<(), ErasureError> {
    while !shared.change(ERASE, 0, condition).await? {
        next_maintenance(shared).await?;
    }
    Ok(())
}

/// Waits for a step of maintenance that ends after this call.
fn next_maintenance(shared: &Shared) -> impl Future<Output = Result<(), OpenError>> {
    let mut maintained = shared.maintained.subscribe();
    async move {
        shared.ensure_not_stopping()?;
        maintained.changed().await.map_err(|_| OpenError::Stopping)
    }
}
