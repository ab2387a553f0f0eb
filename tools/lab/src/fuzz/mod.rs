//! Fuzzing of every parser and session: with random input, or guided by coverage.

mod guided;
mod outcome;

use std::process::Command;

use anyhow::Result;
use clap::{Args, Subcommand};
use xtask::command::{binary, cargo, root, run as run_command};

/// Send random bytes to every parser and session, ten seconds each.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    mode: Option<Mode>,
    /// For cassmail-fuzz: targets, --seconds N, --seed S, --at-once N; --list; --replay TARGET FILE
    #[arg(allow_hyphen_values = true)]
    words: Vec<String>,
}

#[derive(Subcommand)]
enum Mode {
    /// Fuzz guided by coverage: libFuzzer with the address sanitizer.
    Guided(guided::Arguments),
}

pub(crate) fn run(arguments: Arguments) -> Result<()> {
    build_driver()?;
    if let Some(Mode::Guided(arguments)) = &arguments.mode {
        return guided::run(arguments);
    }
    let mut command = driver(&[])?;
    command.args(arguments.words);
    run_command(command)
}

/// Builds the whole workspace, so that nothing is built twice.
fn build_driver() -> Result<()> {
    run_command(cargo(&["build", "--workspace"]))
}

fn driver(arguments: &[&str]) -> Result<Command> {
    let mut command = binary("cassmail-fuzz")?;
    command.args(arguments).current_dir(root());
    Ok(command)
}
