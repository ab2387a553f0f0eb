//! Checks that no test is forgotten: each belongs to a part of CI.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};

use super::parts::Part;
use super::programs::{Programs, TestProgram};

/// A test, by the name of its program and its own.
pub(super) type TestId = (String, String);

/// Fails if a test of any program is selected by no step.
pub(super) fn check(programs: &Programs) -> Result<()> {
    let mut planned = BTreeSet::new();
    for part in Part::ALL {
        let plan = part.plan(programs)?;
        planned.extend(plan.steps().flat_map(|step| step.tests.iter().cloned()));
    }

    let mut existing = BTreeSet::new();
    for program in programs.tests() {
        existing.extend(tests_beyond_cargo_test(program)?);
    }
    check_all_are_planned(&existing, &planned)
}

/// The tests of a program that need a step of their own.
fn tests_beyond_cargo_test(program: &TestProgram) -> Result<Vec<TestId>> {
    if !program.is_in_cargo_test() {
        program.selected(&["--include-ignored"])
    } else if program.is_integration_test {
        program.selected(&["--ignored"])
    } else {
        // The ignored tests of a library are the child processes of its other tests.
        Ok(Vec::new())
    }
}

fn check_all_are_planned(existing: &BTreeSet<TestId>, planned: &BTreeSet<TestId>) -> Result<()> {
    let forgotten: Vec<_> = existing
        .difference(planned)
        .map(|(program, test)| format!("{program} {test}"))
        .collect();
    ensure!(
        forgotten.is_empty(),
        "these tests belong to no part of CI; add them in xtask/src/ci/parts.rs:\n{}",
        forgotten.join("\n")
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_of_no_part_is_named() {
        let tests = |programs: &[&str]| {
            let test_of = |program: &&str| ((*program).to_owned(), "a_test".to_owned());
            programs.iter().map(test_of).collect()
        };
        check_all_are_planned(&tests(&["old"]), &tests(&["old"])).unwrap();

        let error = check_all_are_planned(&tests(&["old", "new"]), &tests(&["old"])).unwrap_err();
        assert!(error.to_string().ends_with(":\nnew a_test"), "{error}");
    }
}
