//! Finds the segments with removed mail, and whether the disk has room to rewrite them.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use cassmail_store::StoreResult;

use super::{ERASE, ErasureError};
use crate::OpenError;
use crate::decode::octets;
use crate::disk::SegmentNumber;
use crate::index::{Snapshot, Space};
use crate::rows::decode_number;
use crate::segment::PREAMBLE_SIZE;
use crate::shared::{Shared, engine, unreadable};

/// The segments at one moment.
pub(super) struct Survey {
    /// The segments with dead bytes. Mail that is just being received counts as dead.
    pub(super) dirty: BTreeMap<SegmentNumber, SegmentUsage>,
    /// The number of all segments.
    pub(super) segments: usize,
    /// Bytes in all segments.
    size: u64,
}

/// The bytes of the records in a segment.
pub(super) struct SegmentUsage {
    live: u64,
    pub(super) dead: u64,
}

impl Survey {
    pub(super) async fn take(shared: &Shared) -> StoreResult<Self> {
        let (lengths, snapshot) = shared
            .change(ERASE, 0, |group| {
                let mut lengths = group.bodies.sealed().clone();
                lengths.extend(group.bodies.head());
                Ok((lengths, Arc::clone(group.batch.base())))
            })
            .await?;

        // A terabyte of old mail has a quarter of a million segments.
        let comparing = move || Self::of(&lengths, &*snapshot);
        let compared = tokio::task::spawn_blocking(comparing).await;
        compared.unwrap_or_else(|error| Err(engine(ERASE, error)))
    }

    fn of(lengths: &BTreeMap<SegmentNumber, u64>, snapshot: &dyn Snapshot) -> StoreResult<Self> {
        let mut live_bytes = BTreeMap::new();
        snapshot
            .scan(Space::Segment, &[], None, &mut |key, value| {
                live_bytes.extend(decode_number(key).zip(decode_number(value)));
                ControlFlow::Continue(())
            })
            .map_err(|error| unreadable(ERASE, error))?;

        let dirty = lengths.iter().filter_map(|(&segment, length)| {
            let live = live_bytes.get(&segment.0).copied().unwrap_or(0);
            let dead = length
                .saturating_sub(octets(PREAMBLE_SIZE))
                .saturating_sub(live);
            (dead > 0).then_some((segment, SegmentUsage { live, dead }))
        });
        Ok(Self {
            dirty: dirty.collect(),
            segments: lengths.len(),
            size: lengths.values().sum(),
        })
    }

    /// Refuses unless these segments can be rewritten, one after the other, well above low water.
    pub(super) fn check_room(
        &self,
        shared: &Shared,
        segments: &[SegmentNumber],
    ) -> Result<(), ErasureError> {
        let mut linked_bytes = 0;
        let mut largest_unlinked = 0;
        for &segment in segments {
            let live = self.dirty.get(&segment).map_or(0, |usage| usage.live);
            if shared.disk.is_linked(segment) {
                linked_bytes += live;
            } else {
                largest_unlinked = live.max(largest_unlinked);
            }
        }

        // The nightly backup needs twice the low water. A linked file keeps its space until its
        // last backup is removed, so the mail of those days needs room, too.
        let reserve = match (linked_bytes, largest_unlinked) {
            (0, 0) => return Ok(()),
            (0, _) => shared.low_water().saturating_mul(2),
            _ => shared
                .low_water()
                .saturating_mul(3)
                .saturating_add(self.size / 4),
        };

        let needed = reserve.saturating_add(linked_bytes + largest_unlinked);
        let free = shared
            .disk
            .free_space()
            .map_err(OpenError::other("read the free disk space"))?;
        if free < needed {
            return Err(ErasureError::NoRoom { needed, free });
        }
        Ok(())
    }
}
