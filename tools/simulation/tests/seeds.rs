//! Runs the seeds that CI runs.

use std::io::{BufRead as _, BufReader, Write as _, stderr};
use std::process::{Command, Stdio};

/// Tells the watchdog of CI about the progress: on a slow machine, all seeds take longer than one
/// test may. A seed that fails or hangs ends the progress.
fn simulate(arguments: &[&str]) {
    let mut program = Command::new(env!("CARGO_BIN_EXE_cassmail-simulation"));
    let mut program = program
        .args(arguments)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let progress = format!("progress: {}\n", std::thread::current().name().unwrap());
    for line in BufReader::new(program.stdout.take().unwrap()).lines() {
        let line = line.unwrap() + "\n";
        let shown = if line.ends_with(" seeds have passed\n") {
            &progress
        } else {
            &line
        };
        stderr().write_all(shown.as_bytes()).unwrap();
    }
    assert!(program.wait().unwrap().success());
}

#[test]
fn a_few_seeds_pass() {
    simulate(&["--seeds", "200..204"]);
}

#[test]
fn the_kept_and_the_fixed_seeds_pass_repeat_exactly_and_reach_each_rare_event() {
    simulate(&["--check"]);
}
