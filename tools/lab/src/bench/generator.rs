//! Runs `cassmail-bench` and reads its reports.

use std::cell::Cell;
use std::fs;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cassmail_testbed::Process;
use rustix::process::Signal;
use serde_json::Value;

use super::place::Place;
use super::process::start_in_sight;

/// The mailboxes that every server has; all have the same password.
pub(super) const USERS: [&str; 5] = [
    "user1@example.org",
    "user2@example.org",
    "user3@example.org",
    "user4@example.org",
    "user5@example.org",
];
pub(super) const PASSWORD: &str = "of-the-benchmark";

/// A server for the load generator.
#[derive(Debug, Clone)]
pub(super) struct Target {
    pub(super) smtp: MeasuredPort,
    pub(super) pop3: MeasuredPort,
}

/// A port, and the process whose CPU time is measured with it.
#[derive(Debug, Clone, Copy)]
pub(super) struct MeasuredPort {
    pub(super) port: u16,
    pub(super) process: u32,
}

/// The load generator.
#[derive(Debug)]
pub(super) struct Generator {
    program: PathBuf,
    folder: PathBuf,
    runs: Cell<u32>,
}

/// The report of a run.
#[derive(Debug, Clone)]
pub(super) struct Load(pub(super) Value);

/// The columns of [`Load::delivery_cells`].
pub(super) const DELIVERY: [&str; 4] = ["mails/s", "p50", "p99", "CPU per mail"];

/// The results of `cassmail-bench verify` that mean lost or wrong mail. Mails of an earlier epoch,
/// which were removed, are foreign to the next one, so they must not come back either.
pub(super) const BROKEN: [&str; 9] = [
    "lost",
    "duplicated",
    "corrupt",
    "unreadable",
    "resurrected",
    "misdelivered",
    "refused_present",
    "phantom",
    "foreign",
];

/// A run that has not ended.
#[derive(Debug)]
pub(super) struct RunningLoad {
    process: Process,
    report: PathBuf,
}

impl Generator {
    pub(super) fn new(place: &Place) -> Result<Self> {
        Ok(Self {
            program: place.program("cassmail-bench"),
            folder: place.folder("reports")?,
            runs: Cell::new(0),
        })
    }

    /// Delivers pipelined mails over connections that stay open, to several ports in turn.
    pub(super) fn deliver(
        &self,
        measured_ports: &[MeasuredPort],
        words: &str,
        timeout: Duration,
    ) -> Result<Load> {
        self.start_delivery(measured_ports, words)?.load(timeout)
    }

    pub(super) fn start_delivery(
        &self,
        measured_ports: &[MeasuredPort],
        words: &str,
    ) -> Result<RunningLoad> {
        let mut command = self.command("smtp", measured_ports);
        command.arg("--pipeline").args(words.split_whitespace());
        watch(&mut command, measured_ports);
        self.start(command)
    }

    /// Runs POP3 sessions, on several ports in turn.
    pub(super) fn visit(
        &self,
        measured_ports: &[MeasuredPort],
        words: &str,
        timeout: Duration,
    ) -> Result<Load> {
        self.start_visits(measured_ports, words)?.load(timeout)
    }

    pub(super) fn start_visits(
        &self,
        measured_ports: &[MeasuredPort],
        words: &str,
    ) -> Result<RunningLoad> {
        let mut command = self.command("pop3", measured_ports);
        command.args(["--password", PASSWORD]);
        command.args(words.split_whitespace());
        watch(&mut command, measured_ports);
        self.start(command)
    }

    /// Opens one mailbox repeatedly.
    pub(super) fn open(
        &self,
        measured_port: MeasuredPort,
        words: &str,
        timeout: Duration,
    ) -> Result<Load> {
        let mut command = self.command("mailbox", &[measured_port]);
        command.args(["--password", PASSWORD]);
        command.args(words.split_whitespace());
        self.start(command)?.load(timeout)
    }

    /// Compares the mailboxes with a ledger. Lost or wrong mail is in the report, not an error.
    pub(super) fn verify(
        &self,
        measured_ports: &[MeasuredPort],
        ledger: &Path,
        timeout: Duration,
    ) -> Result<Load> {
        let mut command = self.command("verify", measured_ports);
        command.args(["--password", PASSWORD, "--pipeline", "--ledger"]);
        command.arg(ledger);
        self.start(command)?.report(timeout)
    }

    /// Compares the mailboxes with several ledgers; waits for mail that may still arrive.
    pub(super) fn verify_all(
        &self,
        measured_port: MeasuredPort,
        ledgers: &[PathBuf],
        timeout: Duration,
    ) -> Result<Load> {
        let mut command = self.command("verify", &[measured_port]);
        command.args(["--password", PASSWORD, "--pipeline", "--wait", "90s"]);
        for ledger in ledgers {
            command.arg("--ledger").arg(ledger);
        }
        self.start(command)?.report(timeout)
    }

    fn command(&self, what: &str, measured_ports: &[MeasuredPort]) -> Command {
        let mut command = Command::new(&self.program);
        command.arg(what);
        for measured_port in measured_ports {
            command.args(["--target", &format!("127.0.0.1:{}", measured_port.port)]);
        }
        command
    }

    fn start(&self, mut command: Command) -> Result<RunningLoad> {
        let number = self.runs.get();
        self.runs.set(number + 1);
        let report = self.folder.join(format!("{number}.json"));
        command.arg("--json").arg(&report);
        let process = start_in_sight(command)?;
        Ok(RunningLoad { process, report })
    }
}

/// Counts the CPU time of all these processes as that of the server.
fn watch(command: &mut Command, measured_ports: &[MeasuredPort]) {
    for measured_port in measured_ports {
        command.args(["--pid", &measured_port.process.to_string()]);
    }
}

impl RunningLoad {
    pub(super) fn has_ended(&self) -> bool {
        self.process.has_ended()
    }

    /// Waits for the report of a run that has to succeed.
    pub(super) fn load(self, timeout: Duration) -> Result<Load> {
        let status = self.process.finish(timeout)?;
        let load = self.read();
        if !status.success() {
            let errors = load.map(|load| load.0["errors"].to_string());
            bail!("cassmail-bench failed: {}", errors.unwrap_or_default());
        }
        load
    }

    /// Waits for a report, also of a failed run.
    pub(super) fn report(self, timeout: Duration) -> Result<Load> {
        let status = self.process.finish(timeout)?;
        self.read()
            .with_context(|| format!("it ended with {status}"))
    }

    /// Stops the run after its current work, and returns its report, also if it failed.
    pub(super) fn finish(self, timeout: Duration) -> Result<Load> {
        self.process.terminate();
        self.report(timeout)
    }

    /// Stops the run after its current work, and ignores its result. On a busy machine the signal
    /// may arrive before the program handles signals; then it has not begun.
    pub(super) fn stop(self, timeout: Duration) -> Result<()> {
        self.process.terminate();
        let status = self.process.finish(timeout)?;
        if status.signal() == Some(Signal::TERM.as_raw()) {
            return Ok(());
        }
        self.read()
            .with_context(|| format!("it ended with {status}"))
            .map(drop)
    }

    fn read(&self) -> Result<Load> {
        let text = fs::read_to_string(&self.report).context("cassmail-bench reported nothing")?;
        Ok(Load(serde_json::from_str(&text)?))
    }
}

impl Load {
    /// The duration of the run.
    pub(super) fn seconds(&self) -> f64 {
        real(&self.0["seconds"])
    }

    /// How often something happened per second.
    pub(super) fn rate(&self, what: &str) -> f64 {
        real(&self.0["per_second"][what])
    }

    /// Mails per second, measured until the server was idle again.
    pub(super) fn rate_to_idle(&self) -> Option<f64> {
        self.0["succeeded_per_second_to_idle"].as_f64()
    }

    /// The server's CPU time for each of these, in milliseconds.
    pub(super) fn cpu_per(&self, what: &str) -> f64 {
        let server = &self.0["server"];
        let seconds = real(&server["user_seconds"]) + real(&server["system_seconds"]);
        seconds * 1e3 / real(&self.0["counts"][what]).max(1.0)
    }

    /// The cells of a delivery in a table.
    pub(super) fn delivery_cells(&self) -> [String; DELIVERY.len()] {
        [
            format!("{:.0}", self.rate("mails")),
            format!("{:.1} ms", self.latency("mail", "p50")),
            format!("{:.1} ms", self.latency("mail", "p99")),
            format!("{:.3} ms", self.cpu_per("mails")),
        ]
    }

    /// A latency in milliseconds, such as `("mail", "p50")`.
    pub(super) fn latency(&self, what: &str, which: &str) -> f64 {
        real(&self.0["latency_ms"][what][which])
    }

    /// How often something happened.
    pub(super) fn count(&self, what: &str) -> u64 {
        self.0["counts"][what].as_u64().unwrap_or(0)
    }

    /// Fails if a verification found lost or wrong mail.
    pub(super) fn judge(&self) -> Result<()> {
        let broken = BROKEN.iter().filter(|what| self.number(what) > 0);
        let broken: Vec<String> = broken
            .map(|what| format!("{} {what}", self.number(what)))
            .collect();
        if !broken.is_empty() {
            bail!("{}: {}", broken.join(", "), self.0["examples"]);
        }
        Ok(())
    }

    /// A number at the top level of the report.
    pub(super) fn number(&self, what: &str) -> u64 {
        self.0[what].as_u64().unwrap_or(0)
    }
}

fn real(value: &Value) -> f64 {
    value.as_f64().unwrap_or(0.0)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Load;

    #[test]
    fn figures_are_read_from_the_report() {
        let load = Load(json!({
            "per_second": { "mails": 20.5 },
            "counts": { "mails": 1000 },
            "server": { "user_seconds": 1.5, "system_seconds": 0.5 },
            "latency_ms": { "mail": { "p50": 3.25 } },
            "succeeded": 7,
        }));
        let close = |found: f64, expected: f64| (found - expected).abs() < 1e-9;
        assert!(close(load.rate("mails"), 20.5));
        assert!(close(load.cpu_per("mails"), 2.0));
        assert!(close(load.latency("mail", "p50"), 3.25));
        assert_eq!(load.number("succeeded"), 7);
        assert_eq!(load.rate_to_idle(), None);
    }
}
