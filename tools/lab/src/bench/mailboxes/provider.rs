//! The installation of a provider: one Cassandra node, one server, and many accounts.

use std::fs::{self, File};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use cassmail_testbed::usage::cpu_of;
use xtask::command::{output, say};

use super::Workload;
use crate::bench::cassmail::RunningServer;
use crate::bench::certificate::Certificate;
use crate::bench::cluster::{Nodes, Overrides, Ring, Site};
use crate::bench::generator::{Generator, PASSWORD};
use crate::bench::loads::Loads;
use crate::bench::people::{CHEAP_LOGINS, accounts, address, write_passwords};
use crate::bench::place::{Place, free_ports};
use crate::bench::process::with_timer_slack;

/// Time limit for each step of filling, and for the check.
const STEP_TIMEOUT: Duration = Duration::from_hours(2);

/// As the manual's page on sizing recommends for Cassandra.
const TIMER_SLACK: Duration = Duration::from_micros(500);

/// One import alone does not keep Cassandra busy.
const CONCURRENT_IMPORTS: u32 = 5;
const ACCOUNTS_PER_STEP: u32 = 50_000;

/// Cassandra has no compaction left if it needs less processor time than this in a second.
const IDLE_CPU: Duration = Duration::from_millis(100);
const MAX_IDLE_CHECKS: u32 = 600;

/// Dropping it stops the server, and then Cassandra.
pub(super) struct Provider {
    pub(super) workload: Workload,
    pub(super) mailboxes: u32,
    pub(super) admin_port: u16,
    /// The file with all acknowledgements and removals.
    pub(super) ledger: PathBuf,
    /// None once it was stopped.
    server: Option<RunningServer>,
    generator: Generator,
    nodes: Nodes,
    /// The process ID of the Cassandra node.
    cassandra: u32,
    ring: Ring,
    place: Place,
}

impl Provider {
    pub(super) fn start(place: Place, net: u8, mailboxes: u32, workload: Workload) -> Result<Self> {
        let min_mailboxes = workload.sizes[0];
        ensure!(
            mailboxes >= min_mailboxes,
            "--accounts needs at least {min_mailboxes}"
        );

        let ring = with_timer_slack(TIMER_SLACK, || Ring::start(net, "1x1", workload.start))?;
        let site = Site {
            ring: &ring,
            keyspace: "bench",
            centers: &["dc1"],
            users: 0,
            smarthost: None,
        };
        let [admin_port] = free_ports()?;
        let tls = Certificate::create(place.path()).configuration();
        let overrides = Overrides {
            admin_port: Some(admin_port),
            more: &format!("{CHEAP_LOGINS}{tls}"),
            ..Overrides::default()
        };
        let nodes = Nodes::install_with(&place, site, overrides)?;
        nodes.init()?;

        Ok(Self {
            workload,
            mailboxes,
            admin_port,
            ledger: place.path().join("mail.ledger"),
            server: nodes.start_first()?.pop(),
            generator: Generator::new(&place)?,
            nodes,
            cassandra: ring.processes()?.pop().context("Cassandra has ended")?,
            ring,
            place,
        })
    }

    /// The numbers of the mailboxes that keep their mail.
    pub(super) fn keeping(&self) -> RangeInclusive<u32> {
        1..=self.workload.keeping_mailboxes
    }

    /// The numbers of the mailboxes whose mail is removed at once.
    pub(super) fn empty(&self) -> RangeInclusive<u32> {
        self.workload.keeping_mailboxes + 1..=self.mailboxes
    }

    /// Creates the accounts, lets each one log in, and delivers the mail that is kept.
    pub(super) fn fill(&self) -> Result<()> {
        for first in (1..=self.mailboxes).step_by(ACCOUNTS_PER_STEP as usize) {
            let last = self.mailboxes.min(first + ACCOUNTS_PER_STEP - 1);
            say(&format!("accounts {first} to {last}"));
            self.import(&(first..=last))?;
        }

        // They sort after all accounts, which is the worst case for their list.
        for number in 1..=self.workload.aliases {
            self.run(&[
                "alias",
                "add",
                &format!("work{number}@example.org"),
                &address(number),
            ])?;
        }

        let target = &self.server()?.target;
        let polls = self.mailboxes.max(self.workload.warm_up_polls);
        say(&format!("{polls} polls"));
        let all = accounts(&(1..=self.mailboxes));
        let words = format!("--login {all} --count {polls} --connections 64 --pipeline");
        self.generator.visit(&[target.pop3], &words, STEP_TIMEOUT)?;

        // Polls read no bodies, so all have about the median size.
        let mails = self.workload.keeping_mailboxes * self.workload.kept_messages;
        say(&format!("{mails} mails that are kept"));
        let words = format!(
            "--to {} --count {mails} --size 3KiB --connections 64 --ledger {}",
            accounts(&self.keeping()),
            self.ledger.display()
        );
        self.generator
            .deliver(&[target.smtp], &words, STEP_TIMEOUT)
            .map(drop)
    }

    fn import(&self, numbers: &RangeInclusive<u32>) -> Result<()> {
        thread::scope(|scope| {
            let mut imports = Vec::new();
            for part in 0..CONCURRENT_IMPORTS {
                let share = numbers
                    .clone()
                    .filter(|number| number % CONCURRENT_IMPORTS == part);
                let file = self.place.path().join(format!("accounts-{part}.csv"));
                let file = write_passwords(&file, share.map(address), PASSWORD)?;
                let command = self.nodes.command(0, &["account", "import", &file])?;
                imports.push(scope.spawn(|| output(command)));
            }

            imports
                .into_iter()
                .try_for_each(|import| import.join().expect("an import does not panic").map(drop))
        })
    }

    /// Writes the memtables to disk, and waits for the compactions.
    pub(super) fn flush(&self) -> Result<()> {
        self.ring.run(&["nodetool", "1", "flush"])?;
        for _ in 0..MAX_IDLE_CHECKS {
            let before = cpu_of(self.cassandra)?;
            thread::sleep(Duration::from_secs(1));
            if cpu_of(self.cassandra)?.saturating_sub(before) < IDLE_CPU {
                break;
            }
        }
        Ok(())
    }

    pub(super) fn loads(&self) -> Loads<'_> {
        Loads {
            generator: &self.generator,
            nodes: &self.nodes,
            services: self.server.as_slice(),
            ring: std::slice::from_ref(&self.cassandra),
        }
    }

    /// Runs a command of cassmail; returns its output.
    pub(super) fn run(&self, words: &[&str]) -> Result<String> {
        output(self.nodes.command(0, words)?)
    }

    /// Runs a command of cassmail with the password of all accounts as its input.
    pub(super) fn run_with_password(&self, words: &[&str]) -> Result<String> {
        let file = self.place.path().join("password");
        fs::write(&file, PASSWORD)?;
        let mut command = self.nodes.command(0, words)?;
        command.stdin(File::open(file)?);
        output(command)
    }

    /// Fetches the mail that is left. Returns the number of acknowledged mails, or fails unless
    /// each one was fetched whole and once.
    pub(super) fn verify(&self) -> Result<u64> {
        say("fetching all mail");
        let report =
            self.generator
                .verify(&[self.server()?.target.pop3], &self.ledger, STEP_TIMEOUT)?;
        report.judge()?;
        Ok(report.number("acknowledged"))
    }

    /// Stops the server; returns its peak memory in bytes.
    pub(super) fn stop(&mut self) -> Result<u64> {
        let peak = self.server()?.process.peak()?;
        self.server.take().map_or(Ok(()), RunningServer::stop)?;
        Ok(peak)
    }

    fn server(&self) -> Result<&RunningServer> {
        self.server.as_ref().context("the server was stopped")
    }
}
