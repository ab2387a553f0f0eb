//! The laboratory of the project: `cargo lab` without arguments lists its commands.

mod bench;
mod cassandra;
mod compare;
mod demo;
mod fuzz;
mod plot;
mod release;
mod simulate;

use std::process::ExitCode;

use clap::Parser;
use xtask::command::{SKIPPED, say};

/// Clusters of Cassandra, benchmarks, comparisons and long fuzzing.
#[derive(Parser)]
#[command(bin_name = "cargo lab")]
enum Command {
    Demo(demo::Options),
    Cassandra(cassandra::Arguments),
    /// Compare the behaviour of cassmail with that of Postfix and Dovecot.
    ///
    /// Prints each difference, and whether docs/engineering/differences.md has a reason for it.
    Compare,
    Fuzz(fuzz::Arguments),
    Simulate(simulate::Arguments),
    Bench(bench::Arguments),
    MeasureRelease(release::Arguments),
}

fn main() -> ExitCode {
    let done = match Command::parse() {
        Command::Demo(options) => demo::run(&options),
        Command::Cassandra(arguments) => cassandra::execute(arguments),
        Command::Compare => compare::run(),
        Command::Fuzz(arguments) => fuzz::run(arguments),
        Command::Simulate(arguments) => simulate::run(arguments),
        Command::Bench(arguments) => bench::run(arguments),
        Command::MeasureRelease(arguments) => release::run(&arguments),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if error.is::<cassandra::MissingProgram>() => {
            say(&format!("skipped: {error}"));
            ExitCode::from(SKIPPED)
        }
        Err(error) => {
            say(&format!("error: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    fn is_accepted(line: &str) -> bool {
        Command::try_parse_from(format!("lab {line}").split(' ')).is_ok()
    }

    #[test]
    fn the_command_line_is_consistent() {
        Command::command().debug_assert();
    }

    #[test]
    fn the_lines_of_ci_and_of_the_documents_are_accepted() {
        for line in [
            "bench faults cut --quick --built --running 247",
            "bench embedded users peak --rounds 5 --release --no-peers --beside /bin/sh",
            "bench scale 3/1 growth --c1 --write",
            "bench soak 300000 --minutes 2",
            "demo --large --net 7 --program x",
            "demo exec 1 cassmail --config x serve",
            "fuzz --replay dots file",
            "fuzz dots --seconds 60",
            "fuzz guided dots --seconds 60",
            "simulate --seeds 0..9 --quick",
            "simulate --planted a b --quick",
            "simulate --nodes 1,3 --cost --rate 20",
        ] {
            assert!(is_accepted(line), "{line}");
        }
    }

    #[test]
    fn a_wrong_line_is_refused_before_anything_is_built() {
        for line in [
            "bench embedded fast",
            "bench moving 3",
            "bench moving --write --quick",
            "bench moving --write --store memory",
            "demo --net 248",
            "simulate --cost --nodes 1,0",
            "simulate --cost --seed 1",
        ] {
            assert!(!is_accepted(line), "{line}");
        }
    }
}
