//! Skips a test that cannot run here. In CI that is a failure, except for the reasons below.
//!
//! Rust's test harness has no result for this, and shows such a test as passed. `cargo xtask ci`
//! counts it as skipped, by the line that [`skip`] prints. So a test of the product that may call
//! it is marked with `ignore`, and `cargo test` leaves it to CI.

use std::io::Write as _;

/// The suites have licences of their own, so they are not in the repository.
pub const NO_PUBLIC_SUITES: &str = "MAIL_TEST_SUITES names no folder with the public test suites";

/// `cargo xtask ci clusters` runs the same test again on a cluster.
pub const NO_CLUSTER: &str = "the store under test is on no cluster";

/// The parts `clusters` and `faults` of CI run the same test again on two data centers.
pub const NO_SECOND_DATA_CENTER: &str = "there is no second data center that this test may use";

const ACCEPTED_IN_CI: [&str; 3] = [NO_PUBLIC_SUITES, NO_CLUSTER, NO_SECOND_DATA_CENTER];

/// Says that the current test, or a part of it, does not run. The caller then returns.
///
/// # Panics
///
/// With `CI=true`, unless the reason is one of the constants of this crate.
#[track_caller]
pub fn skip(reason: &str) {
    let is_ci = std::env::var_os("CI").is_some_and(|value| value == "true");
    // The harness would capture `eprintln!`, and hide it for a passed test. A single write keeps
    // the output of other threads out of the line.
    drop(std::io::stderr().write_all(notice(reason, is_ci).as_bytes()));
}

#[track_caller]
fn notice(reason: &str, is_ci: bool) -> String {
    assert!(
        !is_ci || ACCEPTED_IN_CI.contains(&reason),
        "{reason}, but in CI this test has to run; as root: cargo xtask setup"
    );

    let thread = std::thread::current();
    format!("skipped: {}: {reason}\n", thread.name().unwrap_or("a test"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notice_names_test_and_reason() {
        for (reason, is_ci) in [("no mutt", false), (NO_CLUSTER, true)] {
            let expected = format!("skipped: tests::a_notice_names_test_and_reason: {reason}\n");
            assert_eq!(notice(reason, is_ci), expected);
        }
    }

    #[test]
    #[should_panic(expected = "no mutt, but in CI this test has to run")]
    fn in_ci_a_reason_that_is_not_listed_is_a_failure() {
        notice("no mutt", true);
    }
}
