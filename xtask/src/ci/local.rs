//! The tests for which CI starts no cluster, and which are not part of `cargo test`.

use anyhow::Result;
use xtask::command::{binary, root};

use super::programs::{Programs, TestProgram};
use super::step::Step;
use super::{BINARY, END_TO_END, SIMULATION};

/// Tests that `cargo test` ignores, since they need root or other programs, or take long.
const IGNORED: &[&str] = &["--ignored"];

/// The simulation, real mail clients, the tests as root, those of the tools, and short fuzzing.
pub(super) fn ordinary(programs: &Programs) -> Result<Vec<Step>> {
    // The longest come first, so that both lanes end at about the same time.
    let mut candidates: Vec<_> = programs.tests().iter().collect();
    candidates.sort_by_key(|program| {
        let is_long = [SIMULATION, END_TO_END].contains(&&*program.folder);
        (!is_long, program.name())
    });

    let mut steps = Vec::new();
    for program in candidates {
        if let Some(filters) = ordinary_filters(program) {
            steps.push(Step::tests(program, filters)?);
        }
    }
    steps.retain(|step| !step.tests.is_empty());

    let transcripts = Step::tests(programs.test(BINARY, "e2e")?, &["transcripts::"])?;
    steps.push(transcripts.with("in memory", |tests| {
        tests.env("CASSMAIL_STORE", "memory");
    }));
    steps.push(fuzzing()?);
    Ok(steps)
}

/// Selects the tests of a program for the ordinary run; `None` if it has none for that.
fn ordinary_filters(program: &TestProgram) -> Option<&'static [&'static str]> {
    match (&*program.folder, &*program.target) {
        _ if program.needs_cluster => None,
        _ if program.is_in_cargo_test() => program.is_integration_test.then_some(IGNORED),
        (END_TO_END, "clients" | "hostile") => Some(&[]),
        (END_TO_END, _) => None,
        _ => Some(&[]),
    }
}

fn fuzzing() -> Result<Step> {
    let mut fuzzing = binary("cassmail-fuzz")?;
    fuzzing.args(["--seconds", "5", "--at-once", "2"]);
    fuzzing.current_dir(root());
    Ok(Step::task(fuzzing))
}

/// Other mail servers, directories and Thunderbird, and the demo.
pub(super) fn with_other_servers(programs: &Programs) -> Result<Vec<Step>> {
    Ok(vec![
        Step::tests(programs.test(END_TO_END, "servers")?, &[])?,
        Step::tests(programs.test(END_TO_END, "demo")?, &[])?,
    ])
}

/// The long tests of the web pages.
pub(super) fn in_browsers(programs: &Programs) -> Result<Step> {
    Step::tests(programs.test(END_TO_END, "clients")?, IGNORED)
}

/// The package and its image on one machine, also under systemd.
pub(super) fn of_package(programs: &Programs) -> Result<Vec<Step>> {
    Ok(vec![
        Step::tests(
            programs.test(END_TO_END, "package")?,
            &["--skip", "cluster::"],
        )?,
        Step::tests(programs.test(END_TO_END, "systemd")?, &[])?,
    ])
}

/// The manual's procedures for a cluster, from these modules except the `skipped` ones. Each is a
/// step, so that the slowest can be named. Each starts its own cluster, so they have to take turns.
pub(super) fn procedures(
    programs: &Programs,
    modules: &[&str],
    skipped: &[&str],
) -> Result<Vec<Step>> {
    let mut filters = modules.to_vec();
    filters.extend(skipped.iter().flat_map(|module| ["--skip", module]));

    let steps = Step::each_test(programs.test(END_TO_END, "package")?, &filters)?;
    // A restore starts a JVM for each table of each node.
    Ok(steps.into_iter().map(Step::with_extra_time).collect())
}
