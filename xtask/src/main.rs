//! The tasks of the project: `cargo xtask` without arguments lists them.

mod bless;
mod check;
mod ci;
mod docs;
mod package;
mod rfc;

use std::os::unix::process::CommandExt as _;
use std::process::{ExitCode, Stdio};

use anyhow::{Context as _, Result};
use xtask::command::{cargo, say};
use xtask::setup::{self, Extent};

use ci::parts::Part;

const HELP: &str = "\
cargo xtask COMMAND

  ci                 all that CI runs: cargo test, the checks, the simulation, one node of
                     Cassandra, real mail clients
  ci PART...         some of the long tests; CONTRIBUTING.md lists the parts
  ci --full          all parts, one after the other
  check              format, lints, dependency rules, rules on sources, receipts and documents
  check --quick      the same without the lints: nothing is compiled
  bless              rewrite the S: lines of the transcripts; read the diff
  docs               write the generated documents again
  docs --quick       write only rfc-coverage.md: the product is not compiled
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
        ["ci"] => ci::run(&[Part::Ordinary]),
        ["ci", "--full"] => ci::run(&Part::ALL),
        ["ci", names @ ..] => run_parts(names),
        ["check"] => check::run(),
        ["check", "--quick"] => check::sources(),
        ["bless"] => bless::run(),
        ["docs"] => docs::write(),
        ["docs", "--quick"] => docs::write_coverage(),
        ["docs", "--check"] => docs::check(),
        ["package", rest @ ..] => package::run(rest),
        ["setup"] => setup::run(Extent::Full),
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

fn run_parts(names: &[&str]) -> Result<()> {
    let parts: Result<Vec<_>> = names.iter().map(|name| Part::named(name)).collect();
    ci::run(&parts?)
}

/// Continues as `cargo lab` with the same arguments, in the same folder.
fn hand_over(words: &[&str]) -> Result<()> {
    let mut lab = cargo(&[&["lab"], words].concat());
    lab.current_dir(".").stdin(Stdio::inherit());
    Err(lab.exec()).context("failed to start cargo lab")
}
