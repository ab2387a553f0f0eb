//! Crash tests: rounds of `kill -9` during deliveries and removals, and the histories with power
//! failures that the embedded store simulates.
//!
//! A kill loses the memory of the process, but nothing that it wrote: the system's cache stays. The
//! histories simulate what a power failure loses, page by page and in any order.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cassmail_testbed::Process;
use serde_json::json;
use xtask::command::{cargo, say};

use super::cassmail::{Cassmail, RunningServer};
use super::generator::{Generator, Load};
use super::machine::MachineInfo;
use super::options::Options;
use super::place::Place;
use super::random::SeededRandom;
use super::report::{Table, save};

const RUN_TIMEOUT: Duration = Duration::from_mins(5);
/// Time limit for 10 000 histories, which are more than a normal test run has.
const HISTORIES_TIMEOUT: Duration = Duration::from_hours(2);
/// Rounds after which all mail is removed, so that mailboxes stay small enough to be read
/// completely after each round.
const ROUNDS_PER_EPOCH: u32 = 10;
/// The smallest segments that the configuration allows, so that they are replaced and cleaned all
/// the time.
pub(super) const SMALL_SEGMENTS: &str = "[store.embedded]\nsegment_size = \"16 MiB\"\n";

/// The numbers that are shown at the end of an epoch.
const COUNTED: [&str; 5] = [
    "acknowledged",
    "sound",
    "removed",
    "uncertain_present",
    "uncertain_absent",
];

/// Kills, verifies and simulates; fails if acknowledged mail was lost or removed mail came back.
pub(super) fn run(options: &Options, histories: Option<u32>) -> Result<()> {
    let (rounds, histories) = if options.quick {
        (options.rounds.unwrap_or(3), histories.unwrap_or(100))
    } else {
        (options.rounds.unwrap_or(200), histories.unwrap_or(10_000))
    };
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    let mut setup = CrashSetup::new(&place, &options.store)?;
    for number in 1..=rounds {
        if let Err(error) = setup.round(number, number == rounds) {
            place.keep();
            return Err(error.context(format!("round {number}")));
        }
        if number.is_multiple_of(ROUNDS_PER_EPOCH) || number == rounds {
            say(&format!("{number} of {rounds} rounds: {}", setup.sums()));
        }
    }
    let simulated = simulate(&place, options, histories)?;

    let text = tables(rounds, &setup, &machine.line(options), &simulated);
    say(&format!("\n{text}"));
    let json = json!({
        "store": options.store,
        "machine": machine.json(),
        "rounds": rounds,
        "counts": setup.counts,
        "faults": 0,
        "starts_seconds": setup.starts.iter().map(Duration::as_secs_f64).collect::<Vec<_>>(),
        "histories": histories,
        "simulated": simulated,
    });
    save(&place, options, "crash", &json, &text)?;
    Ok(())
}

/// The state between two kills.
struct CrashSetup {
    generator: Generator,
    cassmail: Cassmail,
    folder: PathBuf,
    epoch: u32,
    counts: BTreeMap<&'static str, u64>,
    starts: Vec<Duration>,
    random: SeededRandom,
}

impl CrashSetup {
    fn new(place: &Place, store: &str) -> Result<Self> {
        let cassmail = Cassmail::install(place, store, None, SMALL_SEGMENTS)?;
        cassmail.start_first()?.stop()?;
        Ok(Self {
            generator: Generator::new(place)?,
            cassmail,
            folder: place.path().to_owned(),
            epoch: 1,
            counts: BTreeMap::new(),
            starts: Vec::new(),
            random: SeededRandom::new(1),
        })
    }

    /// Load, kill, start, verify. At the end of an epoch, everything is removed and must not come
    /// back.
    fn round(&mut self, number: u32, is_last: bool) -> Result<()> {
        let service = self.start()?;
        self.kill_under_load(service, number)?;
        let service = self.start()?;
        self.verify(&service)?;
        if !number.is_multiple_of(ROUNDS_PER_EPOCH) && !is_last {
            self.kill(service);
            return Ok(());
        }
        let words = format!(
            "--login user{{n}}@example.org --users 5 --mode drain --pipeline --connections 5 \
             --ledger {}",
            self.ledger().display()
        );
        let pop3 = [service.target.pop3];
        self.generator.visit(&pop3, &words, RUN_TIMEOUT)?;
        self.kill(service);
        let service = self.start()?;
        let found = self.verify(&service)?;
        for what in COUNTED {
            *self.counts.entry(what).or_default() += found.number(what);
        }
        self.epoch += 1;
        service.stop()
    }

    fn start(&mut self) -> Result<RunningServer> {
        let service = self.cassmail.start()?;
        self.starts.push(service.started_in);
        Ok(service)
    }

    fn kill(&mut self, service: RunningServer) {
        *self.counts.entry("kills").or_default() += 1;
        drop(service);
    }

    /// Delivers mails of all sizes to one or several recipients, by DATA and by BDAT, while three
    /// of the five mailboxes are emptied repeatedly.
    fn kill_under_load(&mut self, service: RunningServer, number: u32) -> Result<()> {
        let ledger = self.ledger();
        let chunks = if number.is_multiple_of(2) {
            "--bdat"
        } else {
            ""
        };
        let common = format!(
            "--users 5 --duration 60s --timeout 5s --allow-errors --seed {number} --ledger {}",
            ledger.display()
        );
        let words = format!(
            "--to user{{n}}@example.org --size spec --recipients spec --connections 16 {chunks} \
             {common}"
        );
        let smtp = [service.target.smtp];
        let sending = self.generator.start_delivery(&smtp, &words)?;
        let common = common.replace("--users 5", "--users 3");
        let words = format!(
            "--login user{{n}}@example.org --mode drain --pipeline --connections 3 {common}"
        );
        let pop3 = [service.target.pop3];
        let removing = self.generator.start_visits(&pop3, &words)?;
        thread::sleep(Duration::from_millis(self.random.between(50, 1000)));
        self.kill(service);
        sending.stop(RUN_TIMEOUT)?;
        removing.stop(RUN_TIMEOUT)?;
        Ok(())
    }

    fn verify(&self, service: &RunningServer) -> Result<Load> {
        let ledger = self.ledger();
        let pop3 = [service.target.pop3];
        let found = self.generator.verify(&pop3, &ledger, RUN_TIMEOUT)?;
        found.judge()?;
        Ok(found)
    }

    fn ledger(&self) -> PathBuf {
        self.folder.join(format!("epoch-{}.ledger", self.epoch))
    }

    fn sums(&self) -> String {
        let sums = self.counts.iter();
        let sums: Vec<String> = sums
            .map(|(what, count)| format!("{count} {what}"))
            .collect();
        sums.join(", ").replace('_', " ")
    }

    /// The median and the longest start, in milliseconds; all starts but the first follow a kill.
    fn start_times(&self) -> (f64, f64) {
        let mut starts = self.starts.clone();
        starts.sort_unstable();
        let at = |place: usize| starts.get(place).map_or(0.0, |it| it.as_secs_f64() * 1e3);
        (at(starts.len() / 2), at(starts.len().saturating_sub(1)))
    }
}

/// Runs the histories of the embedded store; returns their output.
fn simulate(place: &Place, options: &Options, histories: u32) -> Result<String> {
    say(&format!("{histories} histories with losses of power"));
    let profile = if options.quick { "test" } else { "release" };
    let mut command = cargo(&["test", "--profile", profile]);
    command.args("--package cassmail-store-embedded --lib histories -- --nocapture".split(' '));
    command.env("CASSMAIL_HISTORIES", histories.to_string());
    // The output of the tests is kept apart from that of the compiler.
    let (output, complaints) = (
        place.path().join("histories"),
        place.path().join("compiler"),
    );
    let running = Process::start_with(&mut command, Stdio::null(), &output, &complaints)?;
    let status = running.finish(HISTORIES_TIMEOUT)?;
    let said = fs::read_to_string(&output).context("the histories said nothing")?;
    if !status.success() {
        let complaints = fs::read_to_string(&complaints).unwrap_or_default();
        bail!("a history went wrong:\n{said}\n{complaints}");
    }
    let figures = figures(&said);
    if passed(&said) == 0 || figures.is_empty() {
        bail!("the embedded store has no test of histories that says how many there were");
    }
    Ok(figures)
}

/// The number of passed tests in all test programs.
fn passed(said: &str) -> u32 {
    let counts = said.lines().filter_map(|line| {
        let (_, counts) = line.split_once("test result: ok. ")?;
        counts.split(' ').next()?.parse::<u32>().ok()
    });
    counts.sum()
}

/// The output of the tests, without the lines of the test program.
fn figures(said: &str) -> String {
    let framing = [
        "running ",
        "test ",
        "Compiling",
        "Finished",
        "Running",
        "Doc-tests",
    ];
    let is_framing = |line: &str| {
        framing
            .iter()
            .any(|word| line.trim_start().starts_with(word))
    };
    let lines = said.lines().map(str::trim_end);
    let lines: Vec<&str> = lines
        .filter(|line| !line.is_empty() && !is_framing(line))
        .collect();
    lines.join("\n")
}

fn tables(rounds: u32, setup: &CrashSetup, machine: &str, simulated: &str) -> String {
    let mut kills = Table::new(&["kill -9", "copies"]);
    let of = |what: &str| setup.counts.get(what).copied().unwrap_or(0).to_string();
    for (shown, what) in [
        ("acknowledged", "acknowledged"),
        ("removed by an acknowledged QUIT", "removed"),
        ("sent without an answer, and there", "uncertain_present"),
        ("sent without an answer, and not there", "uncertain_absent"),
    ] {
        kills.row(vec![shown.to_owned(), of(what)]);
    }
    kills.row(vec!["errors of any kind".into(), "0".into()]);
    let (median, longest) = setup.start_times();
    format!(
        "{rounds} rounds, {} kills. From the start of the process to the first 220: median \
         {median:.0} ms, longest {longest:.0} ms.\n\n{}\nSimulated losses of power:\n\n```text\n\
         {simulated}\n```\n\n{machine}",
        of("kills"),
        kills.text(),
    )
}

#[cfg(test)]
mod tests {
    use super::{figures, passed};

    #[test]
    fn figures_are_found_in_the_output_of_a_test() {
        let said = "running 1 test\n10000 histories, 3 crashes each\n\
                    test histories::hold ... ok\n\ntest result: ok. 1 passed; 0 failed\n\
                    running 0 tests\ntest result: ok. 0 passed; 0 failed\n";
        assert_eq!(figures(said), "10000 histories, 3 crashes each");
        assert_eq!(passed(said), 1);
        assert_eq!(passed("test result: ok. 0 passed; 0 failed"), 0);
    }
}
