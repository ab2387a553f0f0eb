//! The driver on stable Rust: runs seeds and random mutations of them for a given time.

use std::cell::RefCell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::{Arc, Mutex, Once, PoisonError};
use std::time::{Duration, Instant};

use cassmail_mail::Random;

use crate::corpus::seeds;
use crate::mutation::mutated;
use crate::targets::Target;

/// The duration and the seed of a run.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    /// The time for each target.
    pub time: Duration,
    /// Runs with equal seeds try the same inputs in the same order.
    pub seed: u64,
}

/// The result for a target.
#[derive(Debug)]
pub struct TargetReport {
    /// The target.
    pub name: &'static str,
    /// Inputs that were tried.
    pub executions: u64,
    /// Number of seeds among them.
    pub seeds: usize,
    /// The first failure, which ends the run.
    pub finding: Option<Finding>,
}

/// An input that makes a target fail.
#[derive(Debug)]
pub struct Finding {
    /// The input, shortened as far as the time allowed.
    pub input: Vec<u8>,
    /// The message of the panic.
    pub message: String,
}

/// Time that is spent on shortening an input.
const SHORTENING_TIMEOUT: Duration = Duration::from_secs(10);

/// Time after which an input counts as hanging; inputs normally take a thousandth of it.
pub const HANG_TIMEOUT: Duration = Duration::from_secs(20);

/// Tries the seeds unchanged, then mutated ones until the time is over or a failure is found.
pub fn run(target: &'static Target, plan: Plan, hung: OnHang) -> TargetReport {
    let corpus = seeds(target);
    let mut report = TargetReport {
        name: target.name,
        executions: 0,
        seeds: corpus.len(),
        finding: None,
    };
    let mut random = Random::new(plan.seed);
    let begun = now();
    let watched = watch(target, hung);
    let mut tries = corpus.iter().cloned();
    loop {
        let input = match tries.next() {
            Some(seed) => seed,
            None if begun.elapsed() >= plan.time => return report,
            None => mutated(&mut random, &corpus, target.words),
        };
        report.executions += 1;
        note(&watched, &input);
        if let Some(message) = fault(target, &input) {
            report.finding = Some(shortened(target, input, message));
            return report;
        }
    }
}

/// The message with which a target fails for this input, if it does.
pub fn fault(target: &Target, input: &[u8]) -> Option<String> {
    listen();
    let outcome = panic::catch_unwind(AssertUnwindSafe(|| (target.run)(input)));
    outcome.is_err().then(|| PANIC_MESSAGE.take())
}

/// Called with an input that hangs; its thread cannot be stopped.
pub type OnHang = fn(&Target, &[u8]);

/// The current input, and when it started.
type CurrentInput = Arc<Mutex<(Instant, Vec<u8>)>>;

fn note(watched: &CurrentInput, input: &[u8]) {
    let mut current = watched.lock().unwrap_or_else(PoisonError::into_inner);
    current.0 = now();
    current.1.clear();
    current.1.extend_from_slice(input);
}

/// Checks every second whether the current input takes too long, until the run ends.
fn watch(target: &'static Target, hung: OnHang) -> CurrentInput {
    let watched = CurrentInput::new(Mutex::new((now(), Vec::new())));
    let looked_at = Arc::downgrade(&watched);
    std::thread::spawn(move || {
        while let Some(watched) = looked_at.upgrade() {
            let current = watched.lock().unwrap_or_else(PoisonError::into_inner);
            if current.0.elapsed() > HANG_TIMEOUT {
                hung(target, &current.1);
            }
            drop(current);
            drop(watched);
            std::thread::sleep(Duration::from_secs(1));
        }
    });
    watched
}

thread_local! {
    /// The message of the last panic in this thread.
    static PANIC_MESSAGE: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Stores the messages of panics instead of printing them.
fn listen() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        panic::set_hook(Box::new(|info| PANIC_MESSAGE.set(info.to_string())));
    });
}

/// Removes parts that the failure does not need: halves first, single bytes in the end.
fn shortened(target: &Target, mut input: Vec<u8>, mut message: String) -> Finding {
    let begun = now();
    let mut step = input.len().div_ceil(2);
    while step > 0 {
        let mut at = 0;
        while at < input.len() && begun.elapsed() < SHORTENING_TIMEOUT {
            let mut shorter = input.clone();
            shorter.drain(at..input.len().min(at + step));
            match fault(target, &shorter) {
                Some(said) => (input, message) = (shorter, said),
                None => at += step,
            }
        }
        step /= 2;
    }
    Finding { input, message }
}

/// Runs the targets in their order, up to `concurrency` at the same time.
pub fn run_all(
    targets: &[&'static Target],
    plan: Plan,
    concurrency: usize,
    hung: OnHang,
    done: &(dyn Fn(TargetReport) + Sync),
) {
    let waiting = Mutex::new(targets.iter());
    let work = || {
        let next = || {
            let mut waiting = waiting.lock().unwrap_or_else(PoisonError::into_inner);
            waiting.next().copied()
        };
        while let Some(target) = next() {
            done(run(target, plan, hung));
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..concurrency.max(1) {
            scope.spawn(work);
        }
    });
}

#[expect(
    clippy::disallowed_methods,
    reason = "a driver stops when its time is over"
)]
fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::TARGETS;

    /// Fails for inputs with a dot after an x.
    static PLANTED: Target = Target {
        name: "planted",
        about: "a fault to be found",
        run: |data| {
            let x = data.iter().position(|&byte| byte == b'x');
            let from = &data[x.unwrap_or(data.len())..];
            assert!(!from.contains(&b'.'), "a dot behind an x");
        },
        seeds: || vec![b"abcdefgh".to_vec(), b"0123456789".to_vec()],
        words: &[b"x", b"."],
    };

    fn never_hangs(_: &Target, _: &[u8]) {
        unreachable!("nothing hangs here");
    }

    fn tried(target: &'static Target, seed: u64, time: Duration) -> TargetReport {
        run(target, Plan { time, seed }, never_hangs)
    }

    #[test]
    fn a_failing_input_is_found_and_shortened() {
        let report = tried(&PLANTED, 1, Duration::from_mins(1));
        let finding = report.finding.expect("the fault that was planted");
        assert_eq!(finding.input, b"x.");
        assert!(
            finding.message.contains("a dot behind an x"),
            "{}",
            finding.message
        );
    }

    #[test]
    fn the_same_seed_needs_the_same_number_of_tries() {
        let tries = |seed| tried(&PLANTED, seed, Duration::from_mins(1)).executions;
        assert_eq!(tries(7), tries(7));
        assert_ne!([tries(7), tries(8)], [tries(9), tries(10)]);
    }

    #[test]
    fn every_seed_of_every_target_passes() {
        for target in &TARGETS {
            let seeds = seeds(target);
            assert!(seeds.len() > 3, "{} has {} seeds", target.name, seeds.len());
            for seed in seeds {
                let fault = fault(target, &seed);
                assert_eq!(fault, None, "{} \"{}\"", target.name, seed.escape_ascii());
            }
        }
    }
}
