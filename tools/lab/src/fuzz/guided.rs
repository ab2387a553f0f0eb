//! Builds the targets for libFuzzer, and runs them.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use xtask::command::{output, root, run as run_command, say};

use super::driver;
use super::outcome::{Outcome, table};
use crate::bench::{current_commit, read_section, write_section};

/// The flags of cargo-fuzz: coverage of edges and comparisons, and the address sanitizer; and debug
/// assertions and overflow checks as in a test build.
const FLAGS: &str = "-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
    -Cllvm-args=-sanitizer-coverage-inline-8bit-counters \
    -Cllvm-args=-sanitizer-coverage-pc-table -Cllvm-args=-sanitizer-coverage-trace-compares \
    -Cdebug-assertions -Coverflow-checks -Zsanitizer=address";

/// The platform for which the sanitizer and libFuzzer are built.
const PLATFORM: &str = "x86_64-unknown-linux-gnu";

/// The options of a guided run.
#[derive(Args)]
pub(super) struct Arguments {
    /// By default all.
    targets: Vec<String>,
    /// The time for each target.
    #[arg(long, default_value_t = 120)]
    seconds: u32,
    /// The targets whose parsers are new or changed: they get five times as long.
    #[arg(long, value_delimiter = ',', value_name = "TARGETS")]
    changed: Vec<String>,
    /// Targets that run at the same time.
    #[arg(long = "at-once", default_value_t = 1)]
    concurrency: usize,
    /// Write the result of each target to its row in docs/engineering, as soon as it has ended.
    #[arg(long)]
    write: bool,
}

impl Arguments {
    fn seconds_for(&self, target: &str) -> u32 {
        let is_changed = self.changed.iter().any(|name| name == target);
        self.seconds.saturating_mul(if is_changed { 5 } else { 1 })
    }
}

/// Runs the targets in their order. A fault in one does not stop the others.
pub(super) fn run(arguments: &Arguments) -> Result<()> {
    let list = output(driver(&["--list"])?)?;
    let known: Vec<&str> = list
        .lines()
        .filter_map(|line| line.split(' ').next())
        .collect();
    let mut targets: Vec<&str> = arguments.targets.iter().map(String::as_str).collect();
    if targets.is_empty() {
        targets.clone_from(&known);
    }
    for name in &targets {
        ensure!(known.contains(name), "there is no target {name}");
    }
    for name in &arguments.changed {
        ensure!(
            targets.contains(&name.as_str()),
            "--changed: {name} is no target of this run"
        );
    }

    let commit = current_commit()?;
    run_command(build())?;

    let mut faulty = Vec::new();
    guide_all(arguments, &targets, |outcome| {
        say(&outcome.to_string());
        if arguments.write {
            let updated = table(&known, &read_section("fuzz")?, &outcome, &commit);
            write_section("fuzz", &updated.text())?;
        }
        if !outcome.is_clean {
            faulty.push(outcome.target);
        }
        Ok(())
    })?;
    ensure!(
        faulty.is_empty(),
        "something was found with {}",
        faulty.join(", ")
    );
    Ok(())
}

fn place() -> PathBuf {
    root().join("target/fuzz")
}

fn build() -> Command {
    let mut command = Command::new("cargo");
    command
        .args(["build", "--release", "--target", PLATFORM])
        .args(["--manifest-path", "fuzz/Cargo.toml", "--target-dir"])
        .arg(place().join("build"))
        .current_dir(root())
        // The sanitizer is unstable. This enables it in the toolchain of the project.
        .env("RUSTC_BOOTSTRAP", "1")
        .env("RUSTFLAGS", FLAGS);
    for (name, _) in std::env::vars_os() {
        let name_text = name.to_string_lossy();
        if name_text.starts_with("CARGO") && name_text != "CARGO_HOME" {
            command.env_remove(&name);
        }
    }
    command
}

/// Runs the targets side by side, and reports each outcome as soon as it is known.
fn guide_all(
    arguments: &Arguments,
    targets: &[&str],
    mut report: impl FnMut(Outcome) -> Result<()>,
) -> Result<()> {
    let next = &AtomicUsize::new(0);
    thread::scope(|scope| {
        let (sender, outcomes) = mpsc::sync_channel(targets.len());
        for _ in 0..arguments.concurrency.max(1) {
            let sender = sender.clone();
            scope.spawn(move || {
                while let Some(name) = targets.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let outcome = guide(name, arguments.seconds_for(name));
                    if sender.send(outcome).is_err() {
                        break;
                    }
                }
            });
        }
        drop(sender);

        outcomes
            .into_iter()
            .try_for_each(|outcome| report(outcome?))
    })
}

fn guide(name: &str, seconds: u32) -> Result<Outcome> {
    let folder = place().join(name);
    let shown = folder.display().to_string();
    run_command(driver(&["--prepare", name, &shown])?)?;
    let binary = place()
        .join("build")
        .join(PLATFORM)
        .join("release/cassmail-fuzz-guided");
    let mut command = Command::new(binary);
    command
        .arg(folder.join("corpus"))
        .arg(format!("-max_total_time={seconds}"))
        .arg(format!("-dict={shown}/words"))
        .arg(format!("-artifact_prefix={shown}/"))
        .args([
            "-max_len=4096",
            "-timeout=20",
            "-rss_limit_mb=2048",
            "-print_final_stats=1",
        ])
        .current_dir(root())
        .env("CASSMAIL_FUZZ_TARGET", name)
        .stdin(Stdio::null());
    let output = command.output().context("failed to start libFuzzer")?;
    let log = String::from_utf8_lossy(&output.stderr);
    std::fs::write(folder.join("log"), log.as_bytes())?;

    let outcome = Outcome::read(name, &log, output.status.success());
    if !outcome.is_clean {
        say(&tail(&log, &folder.join("log")));
    }
    Ok(outcome)
}

fn tail(log: &str, file: &Path) -> String {
    let at = log.find("panicked at").unwrap_or_default();
    let lines: Vec<&str> = log[at..].lines().take(12).collect();
    format!("{}\nall of it is in {}", lines.join("\n"), file.display())
}
