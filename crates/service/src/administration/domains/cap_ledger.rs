//! Remembers what is in use in domains with caps, so that an import does not count a domain again
//! for each line.
//!
//! The changes of a domain take turns in this process, so one node never exceeds a cap. Other nodes
//! change it, too. So a count is trusted only for a short time, and only for half of the room that
//! it has found: near a cap, each change counts again.
//!
//! A large domain takes minutes to count. There, a count also admits a little growth for hours.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Domain, Moment};
use cassmail_store::directory::{Caps, DomainEntry};
use tokio::sync::{Mutex, OwnedMutexGuard};

use super::is_large;
use crate::administration::AdministrationError;

/// How long a count is trusted.
const COUNT_TTL: Duration = Duration::from_secs(5);

/// How long the count of a large domain admits changes, and for which part of each cap.
const LARGE_COUNT_TTL: Duration = Duration::from_hours(6);
const LARGE_GROWTH_DIVISOR: i128 = 100;

/// The size with which an account without a size limit counts: more than every cap.
pub(super) const UNLIMITED: i128 = 1 << 64;

/// What counts against the caps of a domain, or a change of that.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct CapUse {
    pub(crate) accounts: i128,
    pub(crate) aliases: i128,
    pub(crate) octets: i128,
}

/// A count of a domain, and the changes of this process since.
pub(crate) struct Tally {
    counted: CapUse,
    present: CapUse,
    counted_at: Moment,
    /// Whether `present` may include what was removed, or was not created after all.
    is_upper_bound: bool,
    /// The caps and the quota for which it was counted.
    entry: DomainEntry,
}

/// The tallies of all domains with caps.
#[derive(Default)]
pub(crate) struct CapLedger {
    /// Whether the changes are only tried, so that a new count would not find them.
    pub(crate) is_dry_run: bool,
    tallies: parking_lot::Mutex<HashMap<Domain, Arc<Mutex<Option<Tally>>>>>,
}

/// The turn to change a domain; it holds nothing if the domain has no caps. Without
/// [`CapTurn::commit`], the next change counts again.
pub(crate) struct CapTurn {
    pub(crate) entry: DomainEntry,
    pub(crate) tally: Option<Tally>,
    slot: Option<OwnedMutexGuard<Option<Tally>>>,
}

impl CapUse {
    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            accounts: self.accounts + other.accounts,
            aliases: self.aliases + other.aliases,
            octets: self.octets + other.octets,
        }
    }

    /// Refuses a change that grows past a cap. What does not grow may stay above its cap.
    pub(crate) fn check(self, change: Self, of: &DomainEntry) -> Result<(), AdministrationError> {
        let passed = |cap: Option<u64>, used: i128, more: i128| {
            cap.filter(|&cap| more > 0 && used + more > i128::from(cap))
        };
        let domain = || of.name.clone();
        if let Some(cap) = passed(of.caps.accounts, self.accounts, change.accounts) {
            return Err(AdministrationError::CapReached(domain(), cap, "accounts"));
        }
        if let Some(cap) = passed(of.caps.aliases, self.aliases, change.aliases) {
            return Err(AdministrationError::CapReached(domain(), cap, "aliases"));
        }
        match passed(of.caps.octets, self.octets, change.octets) {
            Some(cap) => {
                let left = u64::try_from(i128::from(cap) - self.octets).unwrap_or(0);
                Err(AdministrationError::TotalSizeReached(domain(), cap, left))
            }
            None => Ok(()),
        }
    }
}

impl Tally {
    pub(crate) fn new(entry: DomainEntry, counted: CapUse, now: Moment) -> Self {
        Self {
            counted,
            present: counted,
            counted_at: now,
            is_upper_bound: false,
            entry,
        }
    }

    /// Whether it can decide about a change without a new count.
    pub(crate) fn decides(&self, change: CapUse, entry: &DomainEntry, now: Moment) -> bool {
        let age = now.since(self.counted_at);
        let is_current = age < COUNT_TTL && !self.is_upper_bound;
        let is_close = age < LARGE_COUNT_TTL && self.is_little_for_large_domain(change);
        if self.entry != *entry || !(is_current || is_close) {
            return false;
        }

        let halfway = |cap: Option<u64>, counted: i128| {
            cap.map(|cap| {
                u64::try_from(counted.midpoint(cap.into())).map_or(cap, |half| half.min(cap))
            })
        };
        let caps = Caps {
            accounts: halfway(entry.caps.accounts, self.counted.accounts),
            aliases: halfway(entry.caps.aliases, self.counted.aliases),
            octets: halfway(entry.caps.octets, self.counted.octets),
        };
        let halved = DomainEntry {
            caps,
            ..entry.clone()
        };
        self.present.check(change, &halved).is_ok()
            || (is_current && self.present.check(change, entry).is_err())
    }

    fn is_little_for_large_domain(&self, change: CapUse) -> bool {
        let counted = self.counted;
        let then = self.present.plus(change);
        let caps = self.entry.caps;
        let is_little = |growth: i128, cap: Option<u64>| {
            cap.is_none_or(|cap| growth <= i128::from(cap) / LARGE_GROWTH_DIVISOR)
        };
        u64::try_from(counted.accounts).is_ok_and(is_large)
            && is_little(then.accounts - counted.accounts, caps.accounts)
            && is_little(then.aliases - counted.aliases, caps.aliases)
            && is_little(then.octets - counted.octets, caps.octets)
    }

    /// Adds a change, unless it grows past a cap.
    pub(crate) fn add(&mut self, change: CapUse) -> Result<(), AdministrationError> {
        self.present.check(change, &self.entry)?;
        self.present = self.present.plus(change);
        Ok(())
    }
}

impl CapLedger {
    pub(super) fn for_dry_run() -> Arc<Self> {
        Arc::new(Self {
            is_dry_run: true,
            ..Self::default()
        })
    }

    /// Waits for the turn to change a domain.
    pub(crate) async fn turn(&self, entry: DomainEntry) -> CapTurn {
        let mut slot = None;
        if !entry.caps.are_none() {
            let name = entry.name.canonical();
            let shared = Arc::clone(self.tallies.lock().entry(name).or_default());
            slot = Some(shared.lock_owned().await);
        }
        let tally = slot.as_mut().and_then(|slot| slot.take());
        CapTurn { entry, tally, slot }
    }

    /// Call it after an address was removed: no change is refused before a new count.
    pub(crate) async fn note_removal(&self, domain: &Domain) {
        let shared = self.tallies.lock().get(&domain.canonical()).cloned();
        if let Some(shared) = shared
            && let Some(tally) = &mut *shared.lock().await
        {
            tally.is_upper_bound = true;
        }
    }

    /// Makes the next change of a domain count again.
    pub(crate) async fn forget(&self, domain: &Domain) {
        let shared = self.tallies.lock().get(&domain.canonical()).cloned();
        if let Some(shared) = shared {
            *shared.lock().await = None;
        }
    }
}

impl CapTurn {
    /// Keeps the tally, although the store may have less than it says.
    pub(crate) fn commit_as_upper_bound(&mut self) {
        if let Some(tally) = &mut self.tally {
            tally.is_upper_bound = true;
        }
        self.commit();
    }

    /// Keeps the tally for the next change, since the store has all that it says.
    pub(crate) fn commit(&mut self) {
        if let Some(slot) = &mut self.slot {
            **slot = self.tally.take();
        }
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{Clock as _, ManualClock, UnixTime};

    use super::*;

    #[test]
    fn an_import_far_past_a_cap_counts_the_domain_only_a_few_times() {
        let now = ManualClock::starting_at(UnixTime::from_secs(0)).now();
        let mut entry = DomainEntry::new("x.example".parse().unwrap());
        entry.caps.accounts = Some(4096);
        let one = CapUse {
            accounts: 1,
            ..CapUse::default()
        };
        let mut tally = Tally::new(entry.clone(), CapUse::default(), now);
        let (mut counts, mut created) = (0, 0);
        for _ in 0..10_000 {
            if !tally.decides(one, &entry, now) {
                tally = Tally::new(entry.clone(), tally.present, now);
                counts += 1;
            }
            created += u32::from(tally.add(one).is_ok());
        }
        assert_eq!(created, 4096);
        assert!(counts <= 13, "{counts}");
        assert!(!tally.decides(one, &entry, now.after(COUNT_TTL)));
    }

    #[test]
    fn an_old_count_of_a_large_domain_admits_a_hundredth_and_refuses_nothing() {
        let accounts = |accounts| CapUse {
            accounts,
            ..CapUse::default()
        };
        let counted_at = Moment::default();
        let later = counted_at.after(Duration::from_hours(1));

        for (cap, added, decides) in [
            (200_000, 2000, true),
            (200_000, 2001, false),
            (100_010, 6, false),
            (100_000, 1, false),
        ] {
            let mut entry = DomainEntry::new("x.example".parse().unwrap());
            entry.caps.accounts = Some(cap);
            let tally = Tally::new(entry.clone(), accounts(100_000), counted_at);
            assert_eq!(
                tally.decides(accounts(added), &entry, later),
                decides,
                "{cap} {added}"
            );
        }
    }
}
