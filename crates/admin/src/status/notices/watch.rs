//! Watches for how long each problem has been there, or gone. A new process begins anew.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_mail::Moment;

use super::problems::Problem;

/// A problem counts when it has lasted this long, and is over when it has been gone this long.
const MIN_DURATION: Duration = Duration::from_mins(5);

/// What this process has seen of problems, by their keys.
#[derive(Debug, Default)]
pub(super) struct Watch {
    observed_at: Moment,
    /// Since when no problem can have been missed.
    complete_since: Option<Moment>,
    open_since: BTreeMap<String, Moment>,
    urgent_since: BTreeMap<String, Moment>,
    last_seen_at: BTreeMap<String, Moment>,
}

/// A problem that has lasted long enough.
#[derive(Debug, Clone, Copy)]
pub(super) struct LastingProblem<'a> {
    pub(super) key: &'a str,
    /// Whether it has also been urgent for that long.
    pub(super) is_urgent: bool,
}

impl Watch {
    /// Records which problems are open now.
    pub(super) fn observe(&mut self, problems: &[Problem], now: Moment) {
        self.observed_at = now;
        self.complete_since.get_or_insert(now);

        let with_start = |starts: &BTreeMap<String, Moment>, problem: &Problem| {
            let start = starts.get(&problem.key).copied().unwrap_or(now);
            (problem.key.clone(), start)
        };
        self.open_since = problems
            .iter()
            .map(|problem| with_start(&self.open_since, problem))
            .collect();
        self.urgent_since = problems
            .iter()
            .filter(|problem| problem.is_urgent)
            .map(|problem| with_start(&self.urgent_since, problem))
            .collect();

        self.last_seen_at
            .retain(|_, at| now.since(*at) < MIN_DURATION);
        self.last_seen_at
            .extend(problems.iter().map(|problem| (problem.key.clone(), now)));
    }

    /// Records that problems may have been missed, so none counts as gone for a while.
    pub(super) fn interrupt(&mut self) {
        self.complete_since = None;
    }

    pub(super) fn lasting(&self) -> Vec<LastingProblem<'_>> {
        self.open_since
            .iter()
            .filter(|(_, since)| self.has_lasted(Some(since)))
            .map(|(key, _)| LastingProblem {
                key,
                is_urgent: self.has_lasted(self.urgent_since.get(key)),
            })
            .collect()
    }

    pub(super) fn is_gone(&self, key: &str) -> bool {
        self.has_lasted(self.complete_since.as_ref()) && !self.last_seen_at.contains_key(key)
    }

    fn has_lasted(&self, since: Option<&Moment>) -> bool {
        since.is_some_and(|since| self.observed_at.since(*since) >= MIN_DURATION)
    }
}
