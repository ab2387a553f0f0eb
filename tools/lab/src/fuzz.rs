//! Fuzzing of every parser and session: with random input on stable Rust, and guided by coverage on
//! nightly Rust.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, Subcommand};
use xtask::command::{binary, cargo, output, root, run as run_command, say};

use crate::bench::{Table, write_section};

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
    /// Fuzz guided by coverage: libFuzzer on nightly Rust, with the address sanitizer.
    Guided(GuidedRun),
}

pub(crate) fn run(arguments: Arguments) -> Result<()> {
    build_driver()?;
    if let Some(Mode::Guided(wanted)) = arguments.mode {
        return guided(wanted);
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
struct GuidedRun {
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
    /// Write the result to its page in docs/engineering.
    #[arg(long, conflicts_with = "targets")]
    write: bool,
}

impl GuidedRun {
    fn seconds_for(&self, target: &str) -> u32 {
        let is_changed = self.changed.iter().any(|name| name == target);
        self.seconds.saturating_mul(if is_changed { 5 } else { 1 })
    }
}

/// Runs targets with libFuzzer, in their order.
fn guided(mut wanted: GuidedRun) -> Result<()> {
    let listed = output(driver(&["--list"])?)?;
    if wanted.targets.is_empty() {
        let names = listed.lines().filter_map(|line| line.split(' ').next());
        wanted.targets = names.map(str::to_owned).collect();
    }
    for name in &wanted.changed {
        ensure!(
            wanted.targets.contains(name),
            "--changed: {name} is no target of this run"
        );
    }

    run_command(build())?;
    let mut rows = String::from(HEAD);
    let mut summary = Table::new(&["target", "seconds", "inputs"]);
    let mut found = Vec::new();
    for (name, outcome) in wanted.targets.iter().zip(guide_all(&wanted)?) {
        rows += &outcome.row(name);
        summary.row(vec![name.clone(), outcome.seconds, outcome.executions]);
        if !outcome.is_clean {
            found.push(name.as_str());
        }
    }
    say(&rows);
    if !found.is_empty() {
        bail!("something was found with {}", found.join(", "));
    }
    if wanted.write {
        let text = format!("No run found a fault.\n\n{}", summary.text());
        write_section("fuzz", &text)?;
    }
    Ok(())
}

fn place() -> PathBuf {
    root().join("target/fuzz")
}

fn build() -> Command {
    let mut command = Command::new("rustup");
    command
        .args([
            "run",
            "nightly",
            "cargo",
            "build",
            "--release",
            "--target",
            PLATFORM,
        ])
        .args(["--manifest-path", "fuzz/Cargo.toml", "--target-dir"])
        .arg(place().join("build"))
        .current_dir(root())
        .env("RUSTFLAGS", FLAGS);
    for (name, _) in std::env::vars_os() {
        let name_text = name.to_string_lossy();
        if name_text.starts_with("CARGO") && name_text != "CARGO_HOME" {
            command.env_remove(&name);
        }
    }
    command
}

/// The result of a guided run, in the words of libFuzzer.
#[derive(Clone)]
struct GuidedRunResult {
    is_clean: bool,
    executions: String,
    seconds: String,
    edges: String,
    features: String,
    corpus: String,
}

const HEAD: &str = "\
| target             | executions | seconds | edges | features | corpus | found   |
|--------------------|------------|---------|-------|----------|--------|---------|
";

/// Runs all targets; returns their results in the same order.
fn guide_all(wanted: &GuidedRun) -> Result<Vec<GuidedRunResult>> {
    let next = AtomicUsize::new(0);
    let guide_some = || {
        let mut outcomes = Vec::new();
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some(name) = wanted.targets.get(number) else {
                return Ok(outcomes);
            };
            outcomes.push((number, guide(name, wanted.seconds_for(name))?));
        }
    };
    let mut outcomes = thread::scope(|scope| {
        let crew: Vec<_> = (0..wanted.concurrency.max(1))
            .map(|_| scope.spawn(guide_some))
            .collect();
        let done = crew
            .into_iter()
            .map(|one| one.join().expect("it does not panic"));
        done.collect::<Result<Vec<_>>>()
    })?
    .concat();
    outcomes.sort_by_key(|(number, _)| *number);
    Ok(outcomes.into_iter().map(|(_, outcome)| outcome).collect())
}

fn guide(name: &str, seconds: u32) -> Result<GuidedRunResult> {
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
    let told = String::from_utf8_lossy(&output.stderr);
    std::fs::write(folder.join("log"), told.as_bytes())?;
    let outcome = GuidedRunResult::read(&told, output.status.success());
    say(&outcome.row(name));
    if !outcome.is_clean {
        say(&tail(&told, &folder.join("log")));
    }
    Ok(outcome)
}

fn tail(told: &str, log: &Path) -> String {
    let at = told.find("panicked at").unwrap_or_default();
    let lines: Vec<&str> = told[at..].lines().take(12).collect();
    format!("{}\nall of it is in {}", lines.join("\n"), log.display())
}

impl GuidedRunResult {
    fn read(told: &str, is_clean: bool) -> Self {
        let statistic = |name: &str| {
            let line = told.lines().find_map(|line| line.strip_prefix(name));
            line.map_or_else(|| "?".to_owned(), |value| value.trim().to_owned())
        };
        let last = told
            .lines()
            .rfind(|line| line.contains(" cov: "))
            .unwrap_or_default();
        let after = |name: &str| {
            let mut words = last.split_whitespace().skip_while(|word| *word != name);
            words.nth(1).unwrap_or("?").to_owned()
        };
        let done = told.lines().find(|line| line.starts_with("Done "));
        let seconds = done.and_then(|line| line.split(' ').nth(4)).unwrap_or("?");
        Self {
            is_clean,
            executions: statistic("stat::number_of_executed_units:"),
            seconds: seconds.to_owned(),
            edges: after("cov:"),
            features: after("ft:"),
            corpus: after("corp:"),
        }
    }

    fn row(&self, name: &str) -> String {
        let found = if self.is_clean { "nothing" } else { "a fault" };
        format!(
            "| {name:<18} | {:>10} | {:>7} | {:>5} | {:>8} | {:>6} | {found:<7} |\n",
            self.executions,
            self.seconds,
            self.edges,
            self.features,
            self.corpus.split('/').next().unwrap_or("?"),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_words_of_libfuzzer_become_a_row() {
        let told = "#3\tNEW    cov: 10 ft: 12 corp: 2/3b lim: 4 exec/s: 0 rss: 30Mb\n\
            #9\tDONE   cov: 95 ft: 123 corp: 20/31b lim: 4 exec/s: 3 rss: 30Mb\n\
            Done 9000 runs in 3 second(s)\nstat::number_of_executed_units: 9000\n";
        assert_eq!(
            GuidedRunResult::read(told, true).row("dots"),
            "| dots               |       9000 |       3 |    95 |      123 |     20 | nothing |\n"
        );
    }
}
