//! The tasks of the project: `cargo xtask` without arguments lists them.

mod check;
mod ci;
mod docs;
mod package;
mod programs;
mod rfc;
mod test;

use std::os::unix::process::CommandExt as _;
use std::process::{ExitCode, Stdio};

use anyhow::{Context as _, Result};
use xtask::command::{cargo, say};
use xtask::setup;

const HELP: &str = "\
cargo xtask COMMAND

  ci                 all that CI runs, in its order: setup, check, tests
  check              format, lints, dependency rules, rules on sources, receipts and documents
  check --quick      the same without the lints: nothing is compiled
  test [ARGS]        all tests; ARGS go to cargo test
  test-clusters      all tests on real clusters of Cassandra, also those that are too long for CI
  bless              rewrite the S: lines of the transcripts; read the diff
  docs               write the generated documents again
  docs --check       fail when a generated document is not up to date
  package            build the Debian package in target/package, with the profile dist; with
                     --program FILE from a program that is built already, with --to FOLDER elsewhere
  setup              install the mail clients, libraries and servers that the end-to-end tests use

Clusters of Cassandra, benchmarks, fuzzing and the comparison with other servers have a program of
their own: cargo lab.
";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let done = match words.as_slice() {
        ["ci"] => ci::run(),
        ["check"] => check::run(),
        ["check", "--quick"] => check::sources(),
        ["test", rest @ ..] => test::run(rest),
        ["bless"] => test::bless(),
        ["docs"] => docs::write(),
        ["docs", "--check"] => docs::check(),
        ["package", rest @ ..] => package::run(rest),
        ["setup"] => setup::run(),
        ["test-clusters"] => ci::test_clusters(),
        ["bench" | "cassandra" | "compare" | "fuzz", ..] => hand_over(&words),
        [] | ["help" | "--help"] => {
            say(HELP);
            return ExitCode::SUCCESS;
        }
        _ => {
            say(&format!("unknown command: {}\n\n{HELP}", words.join(" ")));
            return ExitCode::from(2);
        }
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            say(&format!("error: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

/// Continues as `cargo lab` with the same arguments, in the same folder.
fn hand_over(words: &[&str]) -> Result<()> {
    let mut lab = cargo(&[&["lab"], words].concat());
    lab.current_dir(".").stdin(Stdio::inherit());
    Err(lab.exec()).context("failed to start cargo lab")
}
