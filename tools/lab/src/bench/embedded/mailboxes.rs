//! Polls, drains and mails in clear, with few mailboxes and with 100,000, next to the floor: a
//! server that stores nothing.

use anyhow::Result;
use xtask::command::say;

use super::comparison::{Case, Comparison, Side};
use super::servers::{Accounts, Instance, Setup};
use super::{Bench, PartReport};
use crate::bench::generator::{Floor, Load, MeasuredPort};
use crate::bench::measure::{RUN_TIMEOUT, expect};
use crate::bench::place::Place;

/// Default hashes would take an hour to create and to check. After the first login of an account,
/// its hash makes no difference.
const CHEAP_HASHES: &str =
    "[login]\nmemory = \"8 KiB\"\niterations = 1\nscram = false\nremembered = 200000\n";

const FEW: Accounts = Accounts::first(80);
const MESSAGES_OF_FEW: u32 = 100;
const MESSAGES_OF_MANY: u32 = 10;

/// Mails in a load, for each second of other loads.
const MAILS_PER_SECOND: u32 = 2000;

/// Sessions in a drain of the floor, for each of cassmail: CPU time is counted in steps of 10 ms.
const FLOOR_DRAIN_FACTOR: u32 = 5;

const POLL_FEW: Case = Case::of_polls("poll, 80 mailboxes of 100 messages");
const DRAIN: Case = Case::of_drains("drain, mailboxes of 100 messages, pipelined");
const MAIL_FEW: Case = Case::of_mails("mail, 80 mailboxes");
const POLL_MANY: Case = Case::of_polls("poll, 100 000 mailboxes of 10 messages");
const MAIL_MANY: Case = Case::of_mails("mail, 100 000 mailboxes");

/// The running builds of cassmail. They are stopped before their folder is removed.
struct Run<'b> {
    bench: &'b Bench<'b>,
    instances: Vec<Instance>,
    place: Place,
}

pub(super) fn measure(bench: &Bench) -> Result<PartReport> {
    let place = bench.place.another()?;
    let run = Run {
        bench,
        instances: Instance::start_all(bench, &place, Setup::Clear(CHEAP_HASHES))?,
        place,
    };
    let (drained, many) = if bench.options.quick {
        (FEW.count, 1000)
    } else {
        (400, 100_000)
    };
    let drained = Accounts::first(drained);
    let mut comparison = Comparison::default();
    run.with_few(drained, &mut comparison)?;
    run.with_many(drained.next(many), &mut comparison)?;
    Ok(PartReport {
        lines: Vec::new(),
        table: Some(comparison.table()),
        loads: comparison.json(),
        peers: None,
    })
}

impl Run<'_> {
    /// The first of the `drained` accounts are also those that are polled and get mail.
    fn with_few(&self, drained: Accounts, comparison: &mut Comparison) -> Result<()> {
        let floor = self.bench.generator.start_floor(MESSAGES_OF_FEW)?;
        self.create(drained)?;
        let polls = format!("--duration {}s", self.bench.seconds());
        for round in 1..=self.bench.rounds {
            say(&format!(
                "round {round} of {}: few mailboxes",
                self.bench.rounds
            ));
            let fill = format!("--size 10KiB --count {}", drained.count * MESSAGES_OF_FEW);
            for instance in &self.instances {
                self.deliver(instance, drained, &fill)?;
                self.poll(instance.target().pop3, drained, MESSAGES_OF_FEW, "")?;
            }
            for (side, port) in self.pop3_ports(&floor) {
                comparison.add(
                    POLL_FEW,
                    side,
                    self.poll(port, FEW, MESSAGES_OF_FEW, &polls)?,
                );
            }
            for (side, port) in self.pop3_ports(&floor) {
                let times = if side == Side::Floor {
                    FLOOR_DRAIN_FACTOR
                } else {
                    1
                };
                comparison.add(DRAIN, side, self.drain(port, drained, times)?);
            }
            for instance in &self.instances {
                comparison.add(MAIL_FEW, instance.side, self.mail(instance, FEW)?);
                self.visit(instance.target().pop3, FEW, "--mode remove --pipeline")?;
            }
        }
        Ok(())
    }

    /// All polls come before the mails, which make the mailboxes larger.
    fn with_many(&self, many: Accounts, comparison: &mut Comparison) -> Result<()> {
        say(&format!("filling {} mailboxes", many.count));
        let floor = self.bench.generator.start_floor(MESSAGES_OF_MANY)?;
        self.create(many)?;
        let fill = format!(
            "--size 1KiB --recipients {MESSAGES_OF_MANY} --count {}",
            many.count
        );
        for instance in &self.instances {
            self.deliver(instance, many, &fill)?;
            self.poll(instance.target().pop3, many, MESSAGES_OF_MANY, "")?;
        }
        for round in 1..=self.bench.rounds {
            say(&format!(
                "round {round} of {}: many mailboxes",
                self.bench.rounds
            ));
            for (side, port) in self.pop3_ports(&floor) {
                comparison.add(
                    POLL_MANY,
                    side,
                    self.poll(port, many, MESSAGES_OF_MANY, "")?,
                );
            }
        }
        for _ in 0..self.bench.rounds {
            for instance in &self.instances {
                comparison.add(MAIL_MANY, instance.side, self.mail(instance, many)?);
            }
        }
        Ok(())
    }

    fn create(&self, accounts: Accounts) -> Result<()> {
        let mut instances = self.instances.iter();
        instances.try_for_each(|instance| instance.create(&self.place, accounts))
    }

    fn pop3_ports(&self, floor: &Floor) -> impl Iterator<Item = (Side, MeasuredPort)> {
        let instances = self.instances.iter().map(|it| (it.side, it.target().pop3));
        instances.chain([(Side::Floor, floor.measured_port())])
    }

    /// Polls each mailbox once, unless `words` say otherwise. They have `messages` on average.
    fn poll(
        &self,
        port: MeasuredPort,
        accounts: Accounts,
        messages: u32,
        words: &str,
    ) -> Result<Load> {
        let poll = self.visit(
            port,
            accounts,
            &format!("--mode poll --connections 16 {words}"),
        )?;
        let all = poll.count("sessions") * u64::from(messages);
        expect("listed", poll.count("listed"), all)?;
        Ok(poll)
    }

    fn drain(&self, port: MeasuredPort, accounts: Accounts, times: u32) -> Result<Load> {
        let sessions = times * accounts.count;
        let words = format!("--mode drain --pipeline --connections 5 --count {sessions}");
        let drain = self.visit(port, accounts, &words)?;
        let all = sessions * MESSAGES_OF_FEW;
        expect("drained", drain.count("messages"), all.into())?;
        Ok(drain)
    }

    fn mail(&self, instance: &Instance, accounts: Accounts) -> Result<Load> {
        let count = MAILS_PER_SECOND * self.bench.seconds();
        let words = format!("--size 10KiB --pick random --count {count}");
        self.deliver(instance, accounts, &words)
    }

    fn deliver(&self, instance: &Instance, accounts: Accounts, words: &str) -> Result<Load> {
        let words = format!(
            "--to {} --connections 32 --idle-wait 60 {words}",
            accounts.words()
        );
        let generator = &self.bench.generator;
        generator.deliver(&[instance.target().smtp], &words, RUN_TIMEOUT)
    }

    fn visit(&self, port: MeasuredPort, accounts: Accounts, words: &str) -> Result<Load> {
        let words = format!("--login {} {words}", accounts.words());
        self.bench.generator.visit(&[port], &words, RUN_TIMEOUT)
    }
}
