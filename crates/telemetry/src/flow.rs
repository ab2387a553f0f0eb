//! Whether mail flows in one direction, judged by what has happened to the last messages.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher as _};

use parking_lot::Mutex;

/// The number of results that are judged.
const MAX_RESULTS: usize = 10;

/// Fewer failures than this may be chance.
const MIN_FAILURES: usize = 3;

/// The share of failures from which on mail does not flow.
const FAILING_PERCENT: usize = 80;

/// Seconds for which a result says something.
const RESULT_TTL: u64 = 24 * 3600;

/// Seconds for which a success outweighs later failures.
const SUCCESS_TTL: u64 = 3600;

/// The last results in one direction. Times are in seconds since 1970.
///
/// A *case* is what must count only once, such as a message with all its attempts. Callers leave
/// out the failures that strangers can cause.
#[derive(Debug, Default)]
pub struct Flow(Mutex<VecDeque<CaseResult>>);

#[derive(Debug)]
struct CaseResult {
    case: u64,
    at: u64,
    failure: Option<FlowFailure>,
}

/// Why mail was not passed on.
#[derive(Debug)]
pub struct FlowFailure {
    /// The reply, or why there was none.
    pub reason: String,
    /// Whether all other mail would fail in the same way.
    pub is_general: bool,
}

/// What the last results say.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FlowVerdict {
    /// There were too few.
    Unknown,
    /// Mail has passed.
    Working,
    /// Nearly all has failed, the last for this reason.
    Failing(String),
}

impl Flow {
    /// Notes a success, unless its case has just failed.
    pub fn succeed(&self, case: impl Hash, at: u64) {
        self.note(case, at, None);
    }

    /// Notes a failure.
    pub fn fail(&self, case: impl Hash, at: u64, failure: FlowFailure) {
        self.note(case, at, Some(failure));
    }

    fn note(&self, case: impl Hash, at: u64, failure: Option<FlowFailure>) {
        let mut hasher = DefaultHasher::new();
        case.hash(&mut hasher);
        let (case, mut results) = (hasher.finish(), self.0.lock());
        match results.iter().position(|one| one.case == case) {
            Some(_) if failure.is_none() => return,
            Some(earlier) => drop(results.remove(earlier)),
            None => results.truncate(MAX_RESULTS - 1),
        }
        results.push_front(CaseResult { case, at, failure });
    }

    /// Judges the results. One success ends a failure, so that a test shows whether it is fixed.
    pub fn verdict(&self, now: u64) -> FlowVerdict {
        let results = self.0.lock();
        let recent = results
            .iter()
            .filter(|one| now.abs_diff(one.at) < RESULT_TTL);
        let mut successes = recent.clone().filter(|one| one.failure.is_none());
        if let Some(CaseResult {
            at,
            failure: Some(last),
            ..
        }) = recent.clone().next()
        {
            // Failures from before a success that no longer counts are over, too.
            let is_current =
                |one: &&CaseResult| one.failure.is_some() || at.abs_diff(one.at) < SUCCESS_TTL;
            let judged = recent.take_while(is_current);
            let failures = judged.clone().filter(|one| one.failure.is_some()).count();
            let are_many =
                failures >= MIN_FAILURES && failures * 100 >= judged.count() * FAILING_PERCENT;
            if are_many || last.is_general {
                return FlowVerdict::Failing(last.reason.clone());
            }
        }
        successes
            .next()
            .map_or(FlowVerdict::Unknown, |_| FlowVerdict::Working)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `+` is a success, `-` a failure, `=` its repetition, `!` a general one; `h` and `d` let an
    /// hour and a day pass.
    fn after(history: &str) -> FlowVerdict {
        let (flow, mut now, mut case) = (Flow::default(), 0, 0);
        for step in history.chars() {
            case += u32::from(step != '=');
            match step {
                'h' => now += SUCCESS_TTL,
                'd' => now += RESULT_TTL,
                '+' => flow.succeed(case, now),
                _ => flow.fail(
                    case,
                    now,
                    FlowFailure {
                        reason: String::new(),
                        is_general: step == '!',
                    },
                ),
            }
        }
        flow.verdict(now)
    }

    #[test]
    fn mail_flows_unless_nearly_all_recent_cases_have_failed() {
        for history in ["", "+d", "--", "-====", "---d"] {
            assert_eq!(after(history), FlowVerdict::Unknown, "{history}");
        }
        for history in ["+", "+++---", "---------+", "!+", "-----+h-"] {
            assert_eq!(after(history), FlowVerdict::Working, "{history}");
        }
        for history in ["---", "+++!", "+++h-h-h-", "++++++++++----+----"] {
            assert_eq!(
                after(history),
                FlowVerdict::Failing(String::new()),
                "{history}"
            );
        }
    }
}
