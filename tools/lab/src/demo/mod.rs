//! `cargo lab demo`: two data centers on the loopback, to send mail through and to break.
//!
//! `cluster.rs` starts and changes the processes, and `cleanup.rs` removes them however the demo
//! ends. The test in `tests/e2e/tests/demo` types what the demo prints.

mod cleanup;
mod cluster;
mod command;
mod instructions;
mod options;
mod server;

use std::io::{BufRead as _, Write as _, stdin, stdout};
use std::path::PathBuf;

use anyhow::{Result, anyhow, ensure};
use xtask::command::{binary, cargo, run as run_command, say};

use crate::cassandra;
use cleanup::Cleaner;
use cluster::Cluster;
use command::Command;
use options::ChildCommand;
pub(crate) use options::Options;

const PROMPT: &str = "demo> ";

/// Runs the demo until its user ends it, or one of its helper processes.
pub(crate) fn run(options: &Options) -> Result<()> {
    match &options.child {
        Some(ChildCommand::Clean { net, folder }) => cleanup::clean(*net, folder),
        Some(ChildCommand::Exec {
            parent,
            program,
            arguments,
        }) => cleanup::exec(*parent, program, arguments),
        None => demonstrate(options),
    }
}

/// Checks what can be checked before the build, which takes minutes.
fn demonstrate(options: &Options) -> Result<()> {
    let cleaner = Cleaner::start(options.net)?;
    server::check_ports(options.net)?;
    install_cassandra()?;
    let program = options.program.clone().map_or_else(build, Ok)?;
    ensure!(program.is_file(), "{} does not exist", program.display());
    let mut cluster = Cluster::start(options, &program, cleaner.folder())?;
    say(&instructions::text(options, cleaner.folder()));
    converse(&mut cluster, options, &cleaner)?;
    drop(cluster);
    cleaner.finish()?;
    say("The cluster is stopped, and its data are removed.");
    Ok(())
}

fn install_cassandra() -> Result<()> {
    say("Preparing Cassandra; the first time, Maven downloads it.");
    // Without its type, a missing program is an error and not a skipped test.
    cassandra::run(&["install"]).map_err(|error| anyhow!("{error:#}"))
}

/// Builds cassmail as `cargo test` does, so that nothing is compiled twice.
fn build() -> Result<PathBuf> {
    run_command(cargo(&["build", "--workspace", "--bin", "cassmail"]))?;
    Ok(binary("cassmail")?.get_program().into())
}

/// Obeys commands until `quit` or the end of the input. A command that fails does not end the demo.
fn converse(cluster: &mut Cluster, options: &Options, cleaner: &Cleaner) -> Result<()> {
    while let Some(line) = read_line()? {
        let answer = match Command::parse(&line) {
            Ok(None) => continue,
            Ok(Some(Command::Quit)) => break,
            Ok(Some(Command::Help)) => Ok(instructions::text(options, cleaner.folder())),
            Ok(Some(Command::Status)) => cluster.status(),
            Ok(Some(Command::Cut)) => cluster.cut(),
            Ok(Some(Command::Slow(shape))) => cluster.slow(shape),
            Ok(Some(Command::Kill(target))) => cluster.kill(target),
            Ok(Some(Command::Heal)) => cluster.heal(),
            Err(error) => Err(error),
        };
        say(&answer.unwrap_or_else(|error| format!("error: {error:#}")));
    }
    Ok(())
}

/// Shows the prompt and reads a line; none at the end of the input.
fn read_line() -> Result<Option<String>> {
    write!(stdout(), "{PROMPT}")?;
    stdout().flush()?;
    let mut line = Vec::new();
    if stdin().lock().read_until(b'\n', &mut line)? == 0 {
        say("");
        return Ok(None);
    }
    Ok(Some(String::from_utf8_lossy(&line).into_owned()))
}
