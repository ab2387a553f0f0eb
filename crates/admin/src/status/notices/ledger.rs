//! What the administrators were told, and when the next notice is due. The store keeps it for all
//! nodes, and over restarts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cassmail_mail::Clock;
use cassmail_store::sets::ItemSet;
use serde::{Deserialize, Serialize};

use super::problems::Problem;
use super::subjects::Subjects;
use super::watch::{LastingProblem, Watch};
use crate::server::{Api, ApiResult};

/// The key of the only item in its set.
const KEY: &str = "ledger";

const DAY: u64 = 24 * 3600;

/// Maximum number of notices in any 24 hours.
const MAX_NOTICES_PER_DAY: usize = 12;

/// Number of daily notices that are reserved for new urgent problems, so that one that flaps, or
/// gets ever more subjects, cannot hide an outage.
const RESERVED_NOTICES_PER_DAY: usize = 4;

/// Minimum seconds between two attempts, since another node may still be making the last one.
const MIN_PAUSE: Duration = Duration::from_mins(2);

/// Times are in seconds since 1970. They are compared by their distance, so that a clock that was
/// ahead once does not stop the notices.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Ledger {
    /// The problems that a notice has reported as open, and none as over, by their keys.
    told: BTreeMap<String, Problem>,
    /// The keys of told problems that the status no longer lists. Without evidence that they are
    /// over, they stay in `told`, but they are told again if they come back.
    gone: BTreeSet<String>,
    told_at: u64,
    attempted_at: u64,
    /// The times of the notices that may have been sent in the last day.
    sent_at: Vec<u64>,
}

impl Ledger {
    pub(super) async fn read(api: &Api) -> ApiResult<Self> {
        let stored = ItemSet::Notices.get(&*api.monitoring.store, KEY).await?;
        let mut ledger: Self = stored.unwrap_or_default();

        for problem in ledger.told.values_mut() {
            if problem.subjects.is_none() && !problem.names.is_empty() {
                problem.subjects = Some(Subjects::of_name_list(&problem.names, problem.is_urgent));
            }
        }
        Ok(ledger)
    }

    pub(super) async fn write(&self, api: &Api) -> ApiResult<()> {
        Ok(ItemSet::Notices
            .put(&*api.monitoring.store, KEY, self)
            .await?)
    }

    /// The problems that the administrators take to be open.
    pub(super) fn told(&self) -> impl Iterator<Item = &Problem> {
        self.told.values()
    }

    /// The open problems that a notice of the last day has named.
    pub(super) fn told_within_day(&self, now: u64) -> impl Iterator<Item = &Problem> {
        self.told()
            .filter(move |problem| now.abs_diff(problem.told_at) <= DAY)
    }

    /// Marks the problems that are no longer listed, and forgets the subjects that have left a
    /// problem, so that their return is news. Returns whether that has changed the ledger.
    pub(super) fn mark_gone(&mut self, watch: &Watch) -> bool {
        let mut is_changed = false;
        for (key, problem) in &mut self.told {
            if watch.is_gone(key, None) {
                is_changed |= self.gone.insert(key.clone());
            } else if let Some(subjects) = &mut problem.subjects {
                is_changed |= subjects.remove(|name| watch.is_gone(key, Some(name)));
            }
        }
        is_changed
    }

    /// Whether it is too early for another attempt. Each attempt with an unknown outcome doubles
    /// the pause; otherwise such attempts would use up the daily limit.
    pub(super) fn is_paused(&self, clock: &dyn Clock, now: u64) -> bool {
        let unconfirmed = self
            .sent_within_day(now)
            .filter(|at| *at > self.told_at)
            .count();
        let min_pause = clock.period(MIN_PAUSE).as_secs();
        now.abs_diff(self.attempted_at) < min_pause << unconfirmed.min(MAX_NOTICES_PER_DAY)
    }

    pub(super) fn is_notice_due(
        &self,
        open: &[Problem],
        lasting: &[LastingProblem<'_>],
        is_any_over: bool,
        now: u64,
    ) -> bool {
        let sent = self.sent_within_day(now).count();
        let has_new_urgent_problem = lasting.iter().any(|problem| {
            problem.is_urgent && problem.id.subject.is_none() && self.is_new_or_worse(problem)
        });
        if has_new_urgent_problem {
            return sent < MAX_NOTICES_PER_DAY;
        }

        let needs_notice = |problem: &LastingProblem<'_>| {
            let reminder_interval = if problem.is_urgent { DAY } else { 7 * DAY };
            self.is_new_or_worse(problem)
                || self.gone.contains(&problem.id.key)
                || now.abs_diff(self.told_at) >= reminder_interval
        };
        sent < MAX_NOTICES_PER_DAY - RESERVED_NOTICES_PER_DAY
            && (is_any_over
                || lasting.iter().any(needs_notice)
                || open.iter().any(|problem| self.has_grown(problem)))
    }

    fn is_new_or_worse(&self, problem: &LastingProblem<'_>) -> bool {
        let key = &problem.id.key;
        match &problem.id.subject {
            None => self
                .told
                .get(key)
                .is_none_or(|told| problem.is_urgent && !told.is_urgent),
            Some(name) => self
                .told_subjects(key)
                .is_some_and(|told| told.lacks(name, problem.is_urgent)),
        }
    }

    /// Whether a told problem with too many subjects to list has got more of them.
    fn has_grown(&self, problem: &Problem) -> bool {
        let both = problem
            .subjects
            .as_ref()
            .zip(self.told_subjects(&problem.key));
        both.is_some_and(|(open, told)| open.outnumber(told))
    }

    /// The subjects that a problem has got since it was told.
    pub(super) fn new_subjects<'a>(&self, problem: &'a Problem) -> Vec<&'a str> {
        let told = self.told_subjects(&problem.key);
        problem
            .listed_subjects()
            .filter(|(name, is_urgent)| told.is_some_and(|told| told.lacks(name, *is_urgent)))
            .map(|(name, _)| name)
            .collect()
    }

    /// Whether a notice would tell something new about a problem.
    pub(super) fn is_news(&self, problem: &Problem) -> bool {
        !self.told.contains_key(&problem.key) || !self.new_subjects(problem).is_empty()
    }

    /// `None` if the problem was not told, or without its subjects.
    fn told_subjects(&self, key: &str) -> Option<&Subjects> {
        self.told.get(key)?.subjects.as_ref()
    }

    fn sent_within_day(&self, now: u64) -> impl Iterator<Item = u64> {
        self.sent_at
            .iter()
            .copied()
            .filter(move |at| now.abs_diff(*at) <= DAY)
    }

    /// Counts a notice that is about to be sent.
    pub(super) fn count_notice(&mut self, now: u64) {
        self.sent_at = self.sent_within_day(now).chain([now]).collect();
        self.attempted_at = now;
    }

    /// Takes back the count of a notice that nobody has got.
    pub(super) fn uncount_notice(&mut self) {
        self.sent_at.pop();
    }

    /// Records what a notice has told. `open` has the urgent problems first.
    pub(super) fn record(&mut self, open: &[Problem], over: &[Problem], now: u64) {
        for problem in open.iter().chain(over) {
            self.gone.remove(&problem.key);
            self.told.remove(&problem.key);
        }

        // Of problems with the same key, the worst stays, with the subjects of all.
        for problem in open {
            let told = self.told.entry(problem.key.clone());
            let told = told.or_insert_with(|| problem.clone());
            told.merge_subjects(problem);
            told.told_at = now;
        }
        self.told_at = now;
    }
}
