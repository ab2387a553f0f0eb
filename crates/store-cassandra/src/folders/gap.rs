//! Skips the UIDs that a lost or a restored data center may have given, and that no head knows.
//!
//! A gap ends no lower than the seconds since 2026. Few folders use up a UID each second, so that
//! is above what a snapshot has forgotten, however often it is restored. It also does not add up:
//! a node may leave this gap before each message without using up the UIDs of the folder.

use cassmail_mail::UnixTime;
use cassmail_store::folders::UidEpoch;

use super::numbering::MAX_UID_NEXT;
use crate::rows::{bigint, octets};

/// The UIDs that a folder skips for each lost data center: the provisional ones of half a million
/// messages.
const UIDS_PER_LOSS: i64 = 1 << 22;

/// Why clients may know UIDs above the UIDNEXT of a folder.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gap {
    pub(super) epoch: UidEpoch,
    /// How often a data center was removed or found empty.
    pub(super) losses: usize,
    /// For how many of the losses the folder has skipped UIDs.
    pub(super) covered_losses: usize,
    /// Whether UIDNEXT may be that of a snapshot.
    pub(super) may_be_restored: bool,
}

impl Gap {
    pub(super) fn has_new_losses(self) -> bool {
        self.losses > self.covered_losses
    }

    /// The lowest UID that a folder with this UIDNEXT may give.
    ///
    /// Each lost data center has kept the distance for the losses before its own, from UIDNEXT or
    /// from the clock, and may have given UIDs above it.
    pub(super) fn end(self, uid_next: i64, now: UnixTime) -> i64 {
        if !self.has_new_losses() && !self.may_be_restored {
            return uid_next;
        }

        let new_losses = self.losses.saturating_sub(self.covered_losses);
        let by_clock = UidEpoch(0).lowest_new_uid(now);
        let seconds = i64::from(by_clock.max(self.epoch.lowest_new_uid(now)).get());
        let above_next = uid_next.saturating_add(distance_for(new_losses));
        let above_clock = seconds.saturating_add(distance_for(self.losses));
        above_next.max(above_clock).min(MAX_UID_NEXT)
    }
}

fn distance_for(losses: usize) -> i64 {
    bigint(octets(losses)).saturating_mul(UIDS_PER_LOSS)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const NOW: UnixTime = UnixTime::from_secs(1_800_000_000);

    const AFTER_RESTORE: Gap = Gap {
        epoch: UidEpoch(1),
        losses: 1,
        covered_losses: 1,
        may_be_restored: true,
    };

    #[test]
    fn gaps_after_a_restore_do_not_add_up() {
        let end = AFTER_RESTORE.end(7, NOW);
        assert_eq!(AFTER_RESTORE.end(end + 1, NOW), end + 1);
    }

    #[test]
    fn a_second_restore_of_a_snapshot_gives_higher_uids_than_the_first() {
        let later = NOW.after(Duration::from_hours(1));
        assert_eq!(
            AFTER_RESTORE.end(7, later),
            AFTER_RESTORE.end(7, NOW) + 3600
        );
    }

    #[test]
    fn the_gap_for_a_loss_is_above_the_uids_of_a_restored_data_center() {
        let after_loss = Gap {
            losses: 2,
            may_be_restored: false,
            ..AFTER_RESTORE
        };
        assert_eq!(
            after_loss.end(7, NOW),
            AFTER_RESTORE.end(7, NOW) + UIDS_PER_LOSS
        );
    }
}
