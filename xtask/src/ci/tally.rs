//! Counting what test programs say: one line for each test, and one at their end.

use std::ops::AddAssign;

/// How many tests ended how.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Tally {
    pub(super) passed: usize,
    pub(super) failed: usize,
    /// Left out: something is missing, or the program has died.
    pub(super) skipped: usize,
}

impl Tally {
    /// Counts the tests of one program, or of all that `cargo test` has run.
    pub(super) fn of(output: &[String]) -> Self {
        let mut sum = Self::default();
        for program in output.split_inclusive(|line| summary(line).is_some()) {
            sum += Self::of_program(program);
        }
        sum
    }

    /// Of a program that was run to its end, or was stopped before: what it had not done by then
    /// is skipped. So is a test that passed after saying that something is missing. Ignored tests
    /// are not counted, since another step runs them.
    fn of_program(output: &[String]) -> Self {
        let lines = || output.iter().map(String::as_str);
        let announced: usize = lines().filter_map(announcement).sum();
        // What a test prints may come between its name and its result, so the summary is safer.
        let (passed, failed) = lines().rev().find_map(summary).unwrap_or_else(|| {
            let passed = lines().filter(|line| is_passed_test(line)).count();
            (passed, lines().filter_map(failed_test).count())
        });
        let ignored = lines().filter(|line| is_ignored_test(line)).count();
        let unfinished = announced.saturating_sub(passed + failed + ignored);
        let untried = lines()
            .filter(|line| is_skip_notice(line))
            .count()
            .min(passed);
        Self {
            passed: passed - untried,
            failed,
            skipped: unfinished + untried,
        }
    }

    /// Of something that is one test as a whole.
    pub(super) fn one(passed: bool) -> Self {
        Self {
            passed: usize::from(passed),
            failed: usize::from(!passed),
            skipped: 0,
        }
    }

    /// In the form that services of CI read at the end.
    pub(super) fn line(self) -> String {
        let Self {
            passed,
            failed,
            skipped,
        } = self;
        format!("{passed} passed, {failed} failed, {skipped} skipped")
    }
}

impl AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
    }
}

/// The number in `running 12 tests`.
fn announcement(line: &str) -> Option<usize> {
    let words: Vec<&str> = line.split(' ').collect();
    match words.as_slice() {
        ["running", number, "test" | "tests"] => number.parse().ok(),
        _ => None,
    }
}

/// The numbers in `test result: FAILED. 310 passed; 1 failed; 0 ignored`.
fn summary(line: &str) -> Option<(usize, usize)> {
    let words: Vec<&str> = line.strip_prefix("test result: ")?.split(' ').collect();
    match words.as_slice() {
        [_, passed, "passed;", failed, "failed;", ..] => {
            passed.parse().ok().zip(failed.parse().ok())
        }
        _ => None,
    }
}

/// Whether a test says in this line that it cannot run here.
pub(super) fn is_skip_notice(line: &str) -> bool {
    line.starts_with("skipped: ") || line.contains(" ... skipped: ")
}

fn is_ignored_test(line: &str) -> bool {
    line.starts_with("test ") && line.contains(" ... ignored")
}

/// Whether a line only says that a test has passed.
pub(super) fn is_passed_test(line: &str) -> bool {
    line.starts_with("test ") && line.ends_with("... ok")
}

/// The name in `test a::b ... FAILED`.
pub(super) fn failed_test(line: &str) -> Option<&str> {
    line.strip_prefix("test ")?.strip_suffix(" ... FAILED")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> Tally {
        let lines: Vec<String> = text.lines().map(str::to_owned).collect();
        Tally::of(&lines)
    }

    #[test]
    fn a_program_that_ended_is_counted_by_its_lines() {
        let tally = of("\nrunning 3 tests\ntest a ... ok\ntest b::c ... FAILED\n\
                        test d - should panic ... ok\n\nfailures:\n");
        assert_eq!(tally.line(), "2 passed, 1 failed, 0 skipped");
    }

    #[test]
    fn a_test_that_prints_before_its_result_is_counted() {
        let tally = of(
            "running 2 tests\ntest a ... left out: 3\nok\ntest b ... 7 files\nFAILED\n\
                        test result: FAILED. 1 passed; 1 failed; 0 ignored; 0 measured\n",
        );
        assert_eq!(tally.line(), "1 passed, 1 failed, 0 skipped");
    }

    #[test]
    fn the_programs_of_cargo_test_are_added_up() {
        let program = "running 2 tests\ntest result: ok. 2 passed; 0 failed; 0 ignored\n";
        let tally = of(&(program.repeat(2) + "running 3 tests\ntest a ... ok\n"));
        assert_eq!(tally.line(), "5 passed, 0 failed, 2 skipped");
    }

    #[test]
    fn unfinished_tests_of_a_stopped_program_are_skipped() {
        let tally = of("running 120 tests\ntest a ... ok\n");
        assert_eq!(tally.line(), "1 passed, 0 failed, 119 skipped");
    }

    #[test]
    fn a_test_that_lacks_something_is_skipped_not_passed() {
        let tally = of("running 2 tests\ntest a ... ok\nskipped: b: no client\ntest b ... ok\n");
        assert_eq!(tally.line(), "1 passed, 0 failed, 1 skipped");
    }

    #[test]
    fn an_ignored_test_is_left_to_the_step_that_runs_it() {
        let tally = of("running 1 test\ntest a ... ignored, needs root\n");
        assert_eq!(tally, Tally::default());
    }
}
