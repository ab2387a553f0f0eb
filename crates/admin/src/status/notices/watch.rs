//! Watches for how long each problem has been there, or gone. A new process begins anew.

use std::collections::BTreeMap;
use std::iter;
use std::time::Duration;

use cassmail_mail::{Clock, Moment};

use super::problems::Problem;

/// A problem counts when it has lasted this long, and is over when it has been gone this long.
const MIN_DURATION: Duration = Duration::from_mins(5);

/// Identifies a problem of one subject, such as the DNS records of one domain.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ProblemId {
    pub(super) key: String,
    /// `None` stands for the problem as a whole, whichever subjects have it.
    pub(super) subject: Option<String>,
}

impl ProblemId {
    fn new(key: &str, subject: Option<&str>) -> Self {
        Self {
            key: key.to_owned(),
            subject: subject.map(str::to_owned),
        }
    }
}

/// What this process has seen of problems.
#[derive(Debug, Default)]
pub(super) struct Watch {
    min_duration: Duration,
    observed_at: Moment,
    /// Since when no problem can have been missed.
    complete_since: Option<Moment>,
    open_since: BTreeMap<ProblemId, Moment>,
    urgent_since: BTreeMap<ProblemId, Moment>,
    last_seen_at: BTreeMap<ProblemId, Moment>,
}

/// A problem that has lasted long enough.
#[derive(Debug, Clone, Copy)]
pub(super) struct LastingProblem<'a> {
    pub(super) id: &'a ProblemId,
    /// Whether it has also been urgent for that long.
    pub(super) is_urgent: bool,
}

impl Watch {
    pub(super) fn new(clock: &dyn Clock) -> Self {
        Self {
            min_duration: clock.period(MIN_DURATION),
            ..Self::default()
        }
    }

    /// Records which problems are open now.
    pub(super) fn observe(&mut self, problems: &[Problem], now: Moment) {
        self.observed_at = now;
        self.complete_since.get_or_insert(now);

        let open: Vec<_> = problems.iter().flat_map(ids_with_urgency).collect();
        let with_start = |starts: &BTreeMap<ProblemId, Moment>, id: &ProblemId| {
            (id.clone(), starts.get(id).copied().unwrap_or(now))
        };
        self.open_since = open
            .iter()
            .map(|(id, _)| with_start(&self.open_since, id))
            .collect();
        self.urgent_since = open
            .iter()
            .filter(|(_, is_urgent)| *is_urgent)
            .map(|(id, _)| with_start(&self.urgent_since, id))
            .collect();

        self.last_seen_at
            .retain(|_, at| now.since(*at) < self.min_duration);
        self.last_seen_at
            .extend(open.into_iter().map(|(id, _)| (id, now)));
    }

    /// Records that problems may have been missed, so none counts as gone for a while.
    pub(super) fn interrupt(&mut self) {
        self.complete_since = None;
    }

    pub(super) fn lasting(&self) -> Vec<LastingProblem<'_>> {
        self.open_since
            .iter()
            .filter(|(_, since)| self.has_lasted(Some(since)))
            .map(|(id, _)| LastingProblem {
                id,
                is_urgent: self.has_lasted(self.urgent_since.get(id)),
            })
            .collect()
    }

    /// Whether a problem has been gone for long enough: for one subject, or with `None` for all.
    pub(super) fn is_gone(&self, key: &str, subject: Option<&str>) -> bool {
        let id = ProblemId::new(key, subject);
        self.has_lasted(self.complete_since.as_ref()) && !self.last_seen_at.contains_key(&id)
    }

    fn has_lasted(&self, since: Option<&Moment>) -> bool {
        since.is_some_and(|since| self.observed_at.since(*since) >= self.min_duration)
    }
}

/// The IDs of a problem as a whole and of each of its subjects, each with whether it is urgent.
fn ids_with_urgency(problem: &Problem) -> impl Iterator<Item = (ProblemId, bool)> {
    let whole = (ProblemId::new(&problem.key, None), problem.is_urgent);
    let of_subjects = problem
        .listed_subjects()
        .map(|(name, is_urgent)| (ProblemId::new(&problem.key, Some(name)), is_urgent));
    iter::once(whole).chain(of_subjects)
}
