//! Derives the UIDVALIDITY of folders from the time at which their store began to give UIDs.

use std::num::NonZeroU32;

use cassmail_mail::{FolderKey, Uid, UidValidity, UnixTime};

/// 2026-01-01 00:00:00 UTC, from which epochs are counted.
const ORIGIN: u64 = 1_767_225_600;

/// Epochs and the hashes of accounts have 30 bits each, so that their sum stays below 2^31, which
/// some clients need. That is 34 years of seconds.
const RANGE: u64 = 1 << 30;

/// The bit of an epoch which says that the store has had another one before.
const FOLLOWS_ANOTHER: u32 = 1 << 30;

/// How far the UIDs after a restore are above the seconds since 2026. Those of an imported folder
/// are some millions above them.
const RESTORE_GAP: u32 = 1 << 27;

/// Maximum number of seconds by which an epoch follows one that is ahead of the clock.
const MAX_STEP: u64 = 10_000;

/// The time during which the UIDs of a store are valid.
///
/// The ID of an account is a hash of its address. Without the epoch, a reinstalled server or a
/// restored backup would repeat a UIDVALIDITY, with UIDs that name other messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct UidEpoch(pub u32);

impl UidEpoch {
    /// The epoch that begins with the next full second. It is later than the `previous` one of the
    /// store, whatever the clock says.
    pub fn beginning(now: UnixTime, previous: Option<Self>) -> Self {
        // A device without a clock starts at the same second each time, but not at the same
        // microsecond.
        let next_second = now.as_micros().div_ceil(1_000_000);
        let seconds = next_second.checked_sub(ORIGIN).unwrap_or(now.as_micros());
        let second = within_range(seconds);
        let Some(previous) = previous else {
            return Self(second);
        };

        if previous.second() < second {
            return Self(second | FOLLOWS_ANOTHER);
        }
        // The clock is behind. Two restores of one backup must not take the same step.
        let step = within_range(now.as_micros() % MAX_STEP) + 1;
        Self(previous.second().saturating_add(step) | FOLLOWS_ANOTHER)
    }

    /// Whether the store was restored or reset, so that clients may know UIDs that it has lost.
    pub fn follows_another(self) -> bool {
        self.0 & FOLLOWS_ANOTHER != 0
    }

    /// The second of the epoch. Clients must not learn of it earlier: a store that replaces this
    /// one before that time would choose the same.
    pub fn begins_at(self) -> UnixTime {
        UnixTime::from_secs(ORIGIN + u64::from(self.second()))
    }

    /// The UIDVALIDITY of a folder for which none was chosen. Another account at the same address
    /// has another one, and a later folder of the same account a higher one.
    pub fn default_validity(self, folder: FolderKey) -> UidValidity {
        let sum = folder.validity_offset().saturating_add(self.second());
        UidValidity(NonZeroU32::MIN.saturating_add(sum))
    }

    /// Whether a folder with this UIDVALIDITY gets new UIDs in this epoch. A copy or an import has
    /// chosen any other than the default one, so that the UIDs stay.
    pub fn replaces_uids_of(self, folder: FolderKey, validity: UidValidity) -> bool {
        self.follows_another() && validity == self.default_validity(folder)
    }

    /// The seconds since the epoch has begun.
    pub fn age(self, now: UnixTime) -> u32 {
        let seconds = now.since(self.begins_at()).as_secs().min(RANGE);
        u32::try_from(seconds).unwrap_or_default()
    }

    /// The lowest UID that a process gives which begins now: the age of the epoch in seconds.
    ///
    /// A store cannot notice that its files were replaced by a snapshot. But few folders get more
    /// than a message each second, so the UIDs that it has forgotten are below this one.
    ///
    /// An epoch that follows another begins above the UIDs of all earlier ones: mbsync ignores a
    /// new UIDVALIDITY of an empty folder, and fetches only above the highest UID that it has seen.
    pub fn lowest_new_uid(self, now: UnixTime) -> Uid {
        let number = if self.follows_another() {
            Self(0).age(now) + RESTORE_GAP
        } else {
            self.age(now)
        };
        Uid::new(number).unwrap_or(Uid::FIRST)
    }

    fn second(self) -> u32 {
        self.0 & !FOLLOWS_ANOTHER
    }
}

fn within_range(number: u64) -> u32 {
    u32::try_from(number % RANGE).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const NOW: UnixTime = UnixTime::from_micros((ORIGIN + 1000) * 1_000_000 + 1);

    #[test]
    fn a_store_that_replaces_a_served_one_has_a_higher_validity() {
        let inbox = FolderKey::from_key([0xff; 16]);
        let first = UidEpoch::beginning(NOW, None);
        let served_at = first.begins_at().after(Duration::from_micros(1));
        let second = UidEpoch::beginning(served_at, None);

        assert!(second.default_validity(inbox) > first.default_validity(inbox));
        assert!(second.default_validity(inbox).0.get() < 1 << 31);
    }

    #[test]
    fn a_wrong_clock_repeats_no_epoch() {
        let previous = UidEpoch(5000);
        let restored =
            |micros| UidEpoch::beginning(NOW.after(Duration::from_micros(micros)), Some(previous));
        assert!(restored(0) > previous);
        assert_ne!(restored(0), restored(7));

        let after_boot = |micros| UidEpoch::beginning(UnixTime::from_micros(micros), None);
        assert_ne!(after_boot(20_000_001), after_boot(20_000_002));
    }

    #[test]
    fn the_uids_of_a_later_epoch_are_above_those_of_the_earlier_ones() {
        let first = UidEpoch::beginning(NOW, None);
        let restored_at = NOW.after(Duration::from_hours(1));
        let second = UidEpoch::beginning(restored_at, Some(first));

        assert!(second.follows_another() && !first.follows_another());
        assert_eq!(second.begins_at().since(first.begins_at()).as_secs(), 3600);
        assert!(second.lowest_new_uid(restored_at) > first.lowest_new_uid(restored_at));
    }

    #[test]
    fn new_uids_follow_the_clock_and_leave_half_of_all_numbers() {
        let epoch = UidEpoch::beginning(NOW, None);
        let lowest = |seconds| {
            let now = epoch.begins_at().after(Duration::from_secs(seconds));
            epoch.lowest_new_uid(now).get()
        };
        assert_eq!([0, 3600, 1 << 40].map(lowest), [1, 3600, 1 << 30]);
    }
}
