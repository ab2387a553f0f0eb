//! Lets users send to other servers during a fault, and waits afterwards until no mail waits.

use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use anyhow::{Result, bail};
use cassmail_testbed::Wait;
use xtask::command::output;

use super::super::super::clock;
use super::super::super::generator::{MeasuredPort, RunningLoad};
use super::super::super::people;
use super::super::super::process::complete;
use super::super::super::smarthost;
use super::super::remote_ledger::{self, RemoteLedger, RemoteMail};
use super::{FaultSetup, LOCAL_USER_COUNT, RUN_TIMEOUT, USER_COUNT};
use crate::cassandra::{Attempt, wait_with};

/// One user of each side sends to other servers. The last user gets some of that mail.
const SENDERS: [u32; 2] = [LOCAL_USER_COUNT + 1, LOCAL_USER_COUNT + 2];

/// Mails per second on each side.
const MAILS_PER_SECOND: u32 = 1;

/// Time limit after everything else was verified. A node takes the queue of a dead one over within
/// three minutes.
const DELIVERY_TIMEOUT: Duration = Duration::from_mins(4);

/// The time between two looks at the queue.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// The time between two looks at the queue before a server is killed.
const KILL_POLL_INTERVAL: Duration = Duration::from_millis(500);

impl FaultSetup {
    /// Begins to send from one side. `common` are further arguments of the generator.
    pub(super) fn send_far(&self, side: usize, common: &str) -> Result<RunningLoad> {
        let port = |number: usize| -> Result<MeasuredPort> {
            let process = self.service(number)?.target.smtp.process;
            let port = self.nodes.submissions(number)?;
            Ok(MeasuredPort { port, process })
        };
        let words = format!(
            "--to {} --recipients 2 --size spec --connections 4 --rate {MAILS_PER_SECOND} \
             {} {common}",
            remote_ledger::RECIPIENTS,
            smarthost::login(&people::address(SENDERS[side])),
        );
        let ports = [port(2 * side)?, port(2 * side + 1)?];
        self.generator.start_delivery(&ports, &words)
    }

    /// Waits until a server has mail that another server wants later.
    pub(super) fn wait_until_deferred(&self, number: usize) -> Result<()> {
        let wait = Wait::up_to(DELIVERY_TIMEOUT).every(KILL_POLL_INTERVAL);
        wait_with("mail for other servers", wait, || {
            let entries = output(self.nodes.command(number, &["queue", "list", "--json"])?)?;
            let has_deferred = remote_ledger::has_deferred(&entries);
            Ok(Attempt::done_if(has_deferred, "none was deferred"))
        })
    }

    /// Lets each server send now what other servers have wanted later.
    pub(super) fn retry_remote_mail(&self) -> Result<()> {
        for number in self.running() {
            let words = ["queue", "retry", "--all", "--yes"];
            let command = self.nodes.command(number, &words)?;
            let output = self.folder.join("retry");
            complete("cassmail queue retry", command, &output, RUN_TIMEOUT)?;
        }
        Ok(())
    }

    /// Waits until no mail for other servers waits, and verifies that each acknowledged message has
    /// arrived or was reported. Only connections that have broken since there were `unconfirmed`
    /// may have caused duplicates.
    pub(super) fn settle_remote_mail(
        &self,
        ledgers: &[PathBuf; 3],
        unconfirmed: u64,
    ) -> Result<RemoteMail> {
        let end = clock::now() + DELIVERY_TIMEOUT;
        loop {
            let settled = self.remote_mail(ledgers, unconfirmed);
            if settled.is_ok() || clock::now() > end {
                return settled;
            }
            thread::sleep(POLL_INTERVAL);
            self.retry_remote_mail()?;
        }
    }

    fn remote_mail(&self, ledgers: &[PathBuf; 3], unconfirmed: u64) -> Result<RemoteMail> {
        let queue = output(self.nodes.command(0, &["queue", "--json"])?)?;
        if !remote_ledger::is_empty(&serde_json::from_str(&queue)?) {
            bail!("mail for other servers still waits: {queue}");
        }
        let [.., fetched] = ledgers;
        // The header of a message in a report is not the whole message, which counts as an error.
        let words = format!(
            "--login user{{n}}@example.org --first {} --users {} --mode drain --pipeline \
             --timeout 90s --allow-errors --ledger {}",
            SENDERS[0],
            USER_COUNT - LOCAL_USER_COUNT,
            fetched.display()
        );
        let measured_port = self.service(0)?.target.pop3;
        self.generator
            .visit(&[measured_port], &words, RUN_TIMEOUT)?;
        let may_repeat = self.receiver.unconfirmed() - unconfirmed;
        RemoteLedger::read(ledgers)?.judge(&self.receiver.arrivals(), may_repeat)
    }
}
