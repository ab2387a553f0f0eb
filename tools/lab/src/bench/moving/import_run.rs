//! Runs `cassmail mailbox import`, and measures what the command and the server need for it.

use std::fs;
use std::time::Duration;

use anyhow::{Result, bail};
use serde_json::{Value, json};

use crate::bench::cassmail::{Cassmail, RunningServer};
use crate::bench::place::Place;
use crate::bench::process::{ProgramCost, complete_measured};

const IMPORT_TIMEOUT: Duration = Duration::from_mins(30);

/// An import of several mailboxes.
#[derive(Debug, Clone)]
pub(super) struct ImportRun {
    pub(super) what: &'static str,
    mailboxes: u32,
    /// Messages that were new.
    messages: u32,
    command: ProgramCost,
    /// The CPU time of the server.
    server: Duration,
}

/// What an import has to find.
#[derive(Debug, Clone, Copy)]
pub(super) struct ExpectedMail {
    pub(super) mailboxes: u32,
    /// Messages that are new.
    pub(super) messages: u32,
}

/// The columns of [`ImportRun::cells`].
pub(super) const COLUMNS: [&str; 7] = [
    "import",
    "mailboxes",
    "messages",
    "time",
    "messages/s",
    "CPU of command and server",
    "memory of the command",
];

impl ImportRun {
    /// Runs an import with these arguments. Fails if it finds something else.
    pub(super) fn measure(
        what: &'static str,
        place: &Place,
        (cassmail, server): (&Cassmail, &RunningServer),
        source: &[&str],
        expected: ExpectedMail,
    ) -> Result<Self> {
        let output = place.path().join("import.log");
        let _ = fs::remove_file(&output);
        let before = server.process.cpu()?;
        let command = cassmail.command(&[&["mailbox", "import"], source].concat());
        let command = complete_measured(what, command, &output, IMPORT_TIMEOUT)?;
        let server = server.process.cpu()?.saturating_sub(before);
        let ExpectedMail {
            mailboxes,
            messages,
        } = expected;
        let said = fs::read_to_string(&output)?;
        let summary = format!("{messages} messages imported into {mailboxes} mailboxes");
        if !said.contains(&summary) {
            bail!("{what}: expected {summary:?}, got: {}", said.trim());
        }
        Ok(Self {
            what,
            mailboxes,
            messages,
            command,
            server,
        })
    }

    pub(super) fn messages_per_second(&self) -> f64 {
        f64::from(self.messages) / self.seconds()
    }

    pub(super) fn mailboxes_per_minute(&self) -> f64 {
        f64::from(self.mailboxes) / self.seconds() * 60.0
    }

    /// The peak memory of the command, in MiB.
    #[expect(clippy::cast_precision_loss, reason = "memory in MiB has few digits")]
    pub(super) fn memory(&self) -> f64 {
        self.command.peak as f64 / 1_048_576.0
    }

    fn seconds(&self) -> f64 {
        self.command.took.as_secs_f64().max(1e-3)
    }

    pub(super) fn cells(&self) -> Vec<String> {
        // Without new messages, the work is that for the mailboxes.
        let number = f64::from(match self.messages {
            0 => self.mailboxes,
            messages => messages,
        });
        let each = |cpu: Duration| cpu.as_secs_f64() * 1e3 / number;
        vec![
            self.what.to_owned(),
            self.mailboxes.to_string(),
            self.messages.to_string(),
            format!("{:.1} s", self.seconds()),
            format!("{:.0}", self.messages_per_second()),
            format!(
                "{:.3} + {:.3} ms",
                each(self.command.cpu),
                each(self.server)
            ),
            format!("{:.1} MiB", self.memory()),
        ]
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "what": self.what,
            "mailboxes": self.mailboxes,
            "messages": self.messages,
            "seconds": self.seconds(),
            "command_cpu_seconds": self.command.cpu.as_secs_f64(),
            "server_cpu_seconds": self.server.as_secs_f64(),
            "command_memory": self.command.peak,
        })
    }
}
