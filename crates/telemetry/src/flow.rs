//! Whether mail flows in one direction, judged by what has happened to the last messages.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hash, Hasher as _};

use parking_lot::Mutex;

/// The number of results that are judged.
const MAX_RESULTS: usize = 10;

/// Fewer failures than this may be chance.
const MIN_FAILURES: usize = 3;

/// The share of failures at or above which the flow counts as failing.
const FAILING_PERCENT: usize = 80;

/// Seconds for which a result counts.
pub(crate) const RESULT_TTL: u64 = 24 * 3600;

/// Seconds for which a success outweighs later failures.
const SUCCESS_TTL: u64 = 3600;

/// The last results in one direction. Times are in seconds since 1970.
///
/// A *case* identifies events that count only once, such as all attempts to send one message.
/// Callers do not record failures that strangers can cause.
#[derive(Debug, Default)]
pub struct Flow {
    /// The newest first.
    results: Mutex<VecDeque<CaseResult>>,
    /// When a message last got through.
    succeeded_at: Mutex<Option<u64>>,
}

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
    /// There is no recent success, and there are too few failures to judge.
    Unknown,
    /// Mail has passed.
    Working,
    /// Nearly all mail has failed, or the last failure was general. Has the last failure's reason.
    Failing(String),
}

impl Flow {
    /// Records that a message has got through.
    pub fn succeed(&self, case: impl Hash, at: u64) {
        *self.succeeded_at.lock() = Some(at);
        self.clear(case, at);
    }

    /// Records a case without a failure, such as a poll, unless it is among the last results
    /// already. It counts against failures, but does not prove that mail gets through.
    pub fn clear(&self, case: impl Hash, at: u64) {
        self.record(case, at, None);
    }

    /// Records a failure.
    pub fn fail(&self, case: impl Hash, at: u64, failure: FlowFailure) {
        self.record(case, at, Some(failure));
    }

    fn record(&self, case: impl Hash, at: u64, failure: Option<FlowFailure>) {
        let mut hasher = DefaultHasher::new();
        case.hash(&mut hasher);
        let case = hasher.finish();

        let mut results = self.results.lock();
        match results.iter().position(|result| result.case == case) {
            Some(_) if failure.is_none() => return,
            Some(earlier) => drop(results.remove(earlier)),
            None => results.truncate(MAX_RESULTS - 1),
        }
        results.push_front(CaseResult { case, at, failure });
    }

    /// Judges the recent results. A single success ends the verdict `Failing`, so that a test
    /// message shows whether the problem is fixed.
    pub fn verdict(&self, now: u64) -> FlowVerdict {
        let is_recent = |at: u64| now.abs_diff(at) < RESULT_TTL;
        let has_succeeded = self.succeeded_at.lock().is_some_and(is_recent);
        let results = self.results.lock();
        let recent: Vec<_> = results
            .iter()
            .filter(|result| is_recent(result.at))
            .collect();

        if let Some(newest) = recent.first()
            && let Some(failure) = &newest.failure
            && (failure.is_general || has_mostly_failed(&recent, newest.at))
        {
            FlowVerdict::Failing(failure.reason.clone())
        } else if has_succeeded {
            FlowVerdict::Working
        } else {
            FlowVerdict::Unknown
        }
    }
}

/// Whether nearly all `results` are failures. The newest result comes first.
fn has_mostly_failed(results: &[&CaseResult], newest_at: u64) -> bool {
    // An expired success ends the window: the failures before that success are over, too.
    let window = results.iter().take_while(|result| {
        result.failure.is_some() || newest_at.abs_diff(result.at) < SUCCESS_TTL
    });
    let total = window.clone().count();
    let failures = window.filter(|result| result.failure.is_some()).count();

    failures >= MIN_FAILURES && failures * 100 >= total * FAILING_PERCENT
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The verdict after a history: `+` is a success, `-` a failure, `=` another failure of the
    /// same case, `!` a general failure, and `o` a poll; `h` and `d` let an hour and a day pass.
    fn after(history: &str) -> FlowVerdict {
        let flow = Flow::default();
        let mut now = 0;
        let mut case = 0;

        for step in history.chars() {
            case += u32::from(step != '=');
            match step {
                'h' => now += SUCCESS_TTL,
                'd' => now += RESULT_TTL,
                '+' => flow.succeed(case, now),
                'o' => flow.clear(case, now),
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
        for history in ["", "+d", "--", "-====", "---d", "o", "---o", "+do"] {
            assert_eq!(after(history), FlowVerdict::Unknown, "{history}");
        }
        for history in [
            "+",
            "+++---",
            "---------+",
            "!+",
            "-----+h-",
            "+oooooooooooo",
        ] {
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
