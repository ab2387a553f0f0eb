//! Mail of one kind, with mailboxes and a ledger of its own.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use xtask::command::say;

use super::ATTACHMENT_SIZE;
use super::centers::FAR_SERVER;
use crate::bench::contestant::{Contestant, RUN_TIMEOUT};
use crate::bench::generator::{BROKEN, Load, MeasuredPort, RunningLoad};

const MAILBOXES: u32 = 8;

/// Five small mails a second, until the load is stopped.
pub(super) const SMALL_MAIL: &str = "--size 10kB --rate 5 --duration 24h --connections 50";

/// The generator's options for mails with an attachment, followed by `arguments`.
pub(super) fn attachments(arguments: &str) -> String {
    format!("--size {ATTACHMENT_SIZE} --content random {arguments}")
}

/// The number of mails that got no 250. Prints the reasons.
pub(super) fn deferrals(loads: [&Load; 2]) -> u64 {
    for load in loads.iter().filter(|load| load.number("failed") > 0) {
        say(&format!("not accepted: {}", load.0["errors"]));
    }
    loads.iter().map(|load| load.number("failed")).sum()
}

pub(super) struct Stream<'a> {
    build: &'a Contestant,
    accounts: String,
    ledger: PathBuf,
}

impl<'a> Stream<'a> {
    pub(super) fn create(build: &'a Contestant, name: &str) -> Result<Self> {
        Ok(Self {
            build,
            accounts: build.create_accounts(name, MAILBOXES)?,
            ledger: build.file(&format!("{name}.ledger")),
        })
    }

    /// Each mail has its own connection, and waits ten minutes for a reply. RFC 5321 4.5.3.2.6.
    pub(super) fn start(&self, ports: &[MeasuredPort], arguments: &str) -> Result<RunningLoad> {
        let accounts = &self.accounts;
        let ledger = self.ledger.display();
        let arguments = format!(
            "--to {accounts} --ledger {ledger} --per-connection 1 --timeout 10m {arguments}"
        );
        self.build.generator.start_delivery(ports, &arguments)
    }

    /// Fetches all mail in dc2; returns the number of messages that are missing or wrong there.
    pub(super) fn count_broken(&self) -> Result<u64> {
        let port = self.build.servers[FAR_SERVER].target.pop3;
        let report = self
            .build
            .generator
            .verify(&[port], &self.ledger, RUN_TIMEOUT)?;

        let sound = report.number("sound");
        let acknowledged = report.number("acknowledged");
        say(&format!("whole in dc2: {sound} of {acknowledged}"));
        match report.judge() {
            Ok(()) => ensure!(sound == acknowledged, "not all mail was read: {}", report.0),
            Err(error) => say(&error.to_string()),
        }

        Ok(BROKEN.iter().map(|defect| report.number(defect)).sum())
    }
}
