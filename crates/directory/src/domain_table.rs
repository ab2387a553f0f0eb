//! All domains in memory, so that the mail of a domain does not read one partition of a cluster.
//!
//! Every [`DOMAIN_CHECK_INTERVAL`] a node asks the store for the version of the domains, and it
//! reads them all when that has changed. The table answers only while a recent check has found it
//! current. Otherwise, and for a name that it does not have, the store is asked for that name.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Domain, Moment};
use cassmail_store::directory::DomainEntry;

/// The time between two checks: a change by another node takes effect within it.
pub const DOMAIN_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// How long the table answers after a check. One check may fail.
const CONFIRMATION_TTL: Duration = Duration::from_secs(12);

/// The time between two scans, however often domains change or scans fail.
const MIN_SCAN_INTERVAL: Duration = Duration::from_secs(30);

/// A change is followed by a second scan after this time, and by more at doubling intervals. A
/// record can arrive after its version, by as long as it takes to heal a cut.
const SECOND_SCAN_DELAY: Duration = Duration::from_mins(1);

/// The longest of these intervals.
const MAX_SCAN_INTERVAL: Duration = Duration::from_hours(1);

/// The domains as they were last read.
#[derive(Debug, Default)]
pub(crate) struct DomainTable {
    entries: HashMap<Domain, Arc<DomainEntry>>,
    /// The version that was read before the entries.
    version: Option<u64>,
    /// When a check began that found the entries current.
    confirmed_at: Option<Moment>,
    /// Increases with each change by this process.
    generation: u64,
    earliest_scan: Moment,
    latest_scan: Moment,
    /// The time from the last scan to `latest_scan`.
    scan_interval: Duration,
}

/// A check that has begun.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DomainCheck {
    began_at: Moment,
    generation: u64,
}

impl DomainTable {
    /// The entry of a domain, in any spelling; none if the store has to be asked.
    pub(crate) fn get(&self, name: &Domain, now: Moment) -> Option<Arc<DomainEntry>> {
        if !self.is_confirmed(now) {
            return None;
        }
        let mut spellings = name.spellings().into_iter();
        spellings.find_map(|name| self.entries.get(&name).cloned())
    }

    /// All entries; none if the store has to be asked.
    pub(crate) fn all(&self, now: Moment) -> Option<impl Iterator<Item = &DomainEntry>> {
        self.is_confirmed(now)
            .then(|| self.entries.values().map(Arc::as_ref))
    }

    pub(crate) fn is_confirmed(&self, now: Moment) -> bool {
        self.confirmed_at
            .is_some_and(|at| now.since(at) < CONFIRMATION_TTL)
    }

    /// This process may have changed a domain: the table answers again after the next check.
    pub(crate) fn invalidate(&mut self) {
        self.generation += 1;
        self.confirmed_at = None;
    }

    /// Call it before the version is read.
    pub(crate) fn begin_check(&self, now: Moment) -> DomainCheck {
        DomainCheck {
            began_at: now,
            generation: self.generation,
        }
    }

    /// Takes the version that a check has read; returns whether all domains have to be read now.
    pub(crate) fn compare(&mut self, check: DomainCheck, version: Option<u64>) -> bool {
        let (is_current, now) = (self.confirm(check, version), check.began_at);
        let is_due = now >= self.earliest_scan && (!is_current || now >= self.latest_scan);
        if is_due {
            self.earliest_scan = now.after(MIN_SCAN_INTERVAL);
        }
        is_due
    }

    /// Takes the domains that a check has read after their version.
    pub(crate) fn replace(
        &mut self,
        check: DomainCheck,
        version: Option<u64>,
        all: &[DomainEntry],
    ) {
        self.scan_interval = if version == self.version {
            (2 * self.scan_interval).clamp(SECOND_SCAN_DELAY, MAX_SCAN_INTERVAL)
        } else {
            SECOND_SCAN_DELAY
        };
        self.latest_scan = check.began_at.after(self.scan_interval);
        let entry = |entry: &DomainEntry| (entry.name.clone(), Arc::new(entry.clone()));
        // Without a version, the entries could never be confirmed.
        self.entries = version.map_or_else(HashMap::new, |_| all.iter().map(entry).collect());
        self.version = version;
        self.confirm(check, version);
    }

    /// Returns whether the entries have this version.
    fn confirm(&mut self, check: DomainCheck, version: Option<u64>) -> bool {
        let is_current = version.is_some() && version == self.version;
        let is_confirmed = is_current && check.generation == self.generation;
        self.confirmed_at = is_confirmed.then_some(check.began_at);
        is_current
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name() -> Domain {
        "here.example".parse().unwrap()
    }

    fn at(second: u64) -> Moment {
        Moment(Duration::from_secs(second))
    }

    /// Checks for three hours; returns the seconds of the scans.
    fn scans(version_at: impl Fn(u64) -> Option<u64>) -> Vec<u64> {
        let mut table = DomainTable::default();
        let is_scanned = |&second: &u64| {
            let (check, version) = (table.begin_check(at(second)), version_at(second));
            let is_due = table.compare(check, version);
            if is_due {
                table.replace(check, version, &[DomainEntry::new(name())]);
            }
            let is_current = version.is_some() && table.version == version;
            assert_eq!(table.get(&name(), at(second)).is_some(), is_current);
            is_due
        };
        (0..10_800).step_by(5).filter(is_scanned).collect()
    }

    #[test]
    fn domains_are_read_at_a_change_and_then_at_doubling_intervals() {
        let version_at = |second| Some(u64::from(second >= 600));
        let expected = [0, 60, 180, 420, 600, 660, 780, 1020, 1500, 2460, 4380, 7980];
        assert_eq!(scans(version_at), expected);
    }

    #[test]
    fn without_a_version_or_with_constant_changes_they_are_read_twice_a_minute() {
        let expected: Vec<_> = (0..10_800).step_by(30).collect();
        assert_eq!((scans(|_| None), scans(Some)), (expected.clone(), expected));
    }

    #[test]
    fn the_table_is_silent_without_checks_and_after_a_change_during_one() {
        let mut table = DomainTable::default();
        table.replace(
            table.begin_check(at(0)),
            Some(1),
            &[DomainEntry::new(name())],
        );
        assert!(table.get(&name(), at(11)).is_some() && table.get(&name(), at(12)).is_none());
        let check = table.begin_check(at(15));
        table.invalidate();
        table.compare(check, Some(1));
        assert!(table.get(&name(), at(15)).is_none());
    }
}
