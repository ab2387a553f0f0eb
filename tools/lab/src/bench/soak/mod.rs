//! Full load on a large index for any length of time, to find what grows without limit.
//!
//! Fills mailboxes, and measures what a check and a backup cost at half load. Then delivers mail to
//! all mailboxes while some are emptied. During the first half, the store is checked and backed up
//! again. Then the process is killed and started again, the load continues, and an orderly stop
//! ends it.

mod results;
mod watch;

use std::fs;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use serde_json::json;
use xtask::command::say;

use super::cassmail::{Cassmail, Installation, Ports, RunningServer};
use super::clock;
use super::generator::{Generator, Load};
use super::machine::MachineInfo;
use super::options::Options;
use super::place::{Place, free_ports};
use super::process::complete;
use super::report::save;
use super::summary::{self, Figure};
use results::{SoakPart, SoakResults, lines, text};
use watch::watch;

/// Time limit for anything that ends by itself; millions of messages take long.
const RUN_TIMEOUT: Duration = Duration::from_hours(6);

const USER_COUNT: u32 = 200;

/// Accounts that fetch their mail repeatedly.
const FETCHING_USER_COUNT: u32 = 20;

/// Connections that deliver mail.
const SENDER_COUNT: u32 = 64;

/// The amount of work.
#[derive(Debug, Clone, Copy)]
struct SoakWorkload {
    messages: u32,
    /// Duration of the load before the kill, and again after it.
    half: Duration,
}

/// Measures, prints the table, and fails if something grew too large or took too long.
pub(super) fn run(options: &Options, count: Option<u32>) -> Result<()> {
    let (messages, half) = if options.quick {
        (20_000, Duration::from_secs(10))
    } else {
        (5_000_000, Duration::from_mins(10))
    };
    let minutes = options
        .minutes
        .map(|minutes| Duration::from_mins(minutes.into()));
    let workload = SoakWorkload {
        messages: count.unwrap_or(messages),
        half: minutes.map_or(half, |minutes| minutes / 2),
    };
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    let [smtp, pop3] = free_ports()?;
    let accounts = (1..=USER_COUNT).map(|n| format!("user{n}@example.org"));
    let installation = Installation {
        name: "cassmail",
        store: &options.store,
        accounts: accounts.collect(),
        ports: Ports { smtp, pop3 },
        // A line for each mail would need more space than the mail.
        more: "[log]\nlevel = \"warn\"\n",
    };
    let setup = SoakSetup {
        generator: Generator::new(&place)?,
        cassmail: Cassmail::install_as(&place, installation)?,
        folder: place.path().to_owned(),
    };
    let figures = setup.soak(&workload)?;

    let lines = lines(&figures);
    let text = text(&lines, &figures, (&machine, options, &workload));
    say(&format!("\n{text}"));
    let json = json!({
        "store": options.store,
        "quick": options.quick,
        "machine": machine.json(),
        "messages": workload.messages,
        "summary": lines.iter().map(Figure::json).collect::<Vec<_>>(),
        "parts": figures.parts().map(SoakPart::json),
        "verified": figures.verified.0,
    });
    save(&place, options, "soak", &json, &text)?;
    summary::check(&lines)
}

struct SoakSetup {
    generator: Generator,
    cassmail: Cassmail,
    folder: PathBuf,
}

/// How the load ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LoadEnd {
    /// Clients finish their current work.
    InOrder,
    /// The server is killed under load.
    Killed,
}

impl SoakSetup {
    fn soak(&self, workload: &SoakWorkload) -> Result<SoakResults> {
        say(&format!("{} messages", workload.messages));
        let mut service = self.cassmail.start_first()?;
        let words = format!("--count {} {}", workload.messages, self.deliveries(1));
        let filled = self.part("filling", service.process.id(), || {
            let smtp = [service.target.smtp];
            self.generator.deliver(&smtp, &words, RUN_TIMEOUT)
        })?;

        say("half load, alone and with a check and a backup beside it");
        let (process, rate) = (service.process.id(), filled.load.rate("mails") / 2.0);
        let half_load = self.part("half load", process, || {
            self.steady_load(&service, (4, rate), || {
                thread::sleep(workload.half / 3);
                Ok(())
            })
        })?;
        let half_load_upkeep = self.part("half load, check, backup", process, || {
            self.steady_load(&service, (5, rate), || self.check_and_back_up())
        })?;

        say("load, with a check and a backup beside it; then kill -9");
        let beside = self.part("load, check, backup", service.process.id(), || {
            let upkeep = || self.check_and_back_up();
            self.load(&mut service, workload.half, (2, LoadEnd::Killed), upkeep)
        })?;
        let mut service = self.cassmail.start()?;
        let started_in = service.started_in;

        say("load after the kill; then an orderly stop");
        let after = self.part("load after the kill", service.process.id(), || {
            self.load(
                &mut service,
                workload.half,
                (3, LoadEnd::InOrder),
                || Ok(()),
            )
        })?;
        let begin = clock::now();
        service.stop()?;
        let stopped_in = clock::now().duration_since(begin);

        say("every mailbox against the ledger");
        let service = self.cassmail.start()?;
        let pop3 = service.target.pop3;
        let verified = self
            .generator
            .verify_all(pop3, &[self.ledger()], RUN_TIMEOUT)?;
        if let Err(broken) = verified.judge() {
            say(&format!("broken: {broken:#}"));
        }
        service.stop()?;
        Ok(SoakResults {
            filled,
            half_load,
            half_load_upkeep,
            before_kill: beside,
            after_kill: after,
            started_in,
            stopped_in,
            verified,
        })
    }

    /// Runs some work, and measures the server meanwhile.
    fn part(
        &self,
        what: &'static str,
        process: u32,
        work: impl FnOnce() -> Result<Load>,
    ) -> Result<SoakPart> {
        let index = self.folder.join("cassmail/data/index");
        let is_over = AtomicBool::new(false);
        let begin = clock::now();
        let (load, seen) = thread::scope(|scope| {
            let watcher = scope.spawn(|| watch(process, &index, &is_over));
            let load = work();
            is_over.store(true, Ordering::Relaxed);
            (load, watcher.join())
        });
        let Ok(seen) = seen else {
            bail!("the watcher of the service has panicked");
        };
        Ok(SoakPart {
            what,
            load: load?,
            lasted: clock::now().duration_since(begin),
            seen,
        })
    }

    /// Delivers this many mails each second until `beside` is done.
    fn steady_load(
        &self,
        service: &RunningServer,
        (seed, rate): (u32, f64),
        beside: impl FnOnce() -> Result<()>,
    ) -> Result<Load> {
        let words = format!(
            "{} --rate {rate:.0} {}",
            until_stopped(),
            self.deliveries(seed)
        );
        let smtp = [service.target.smtp];
        let sending = self.generator.start_delivery(&smtp, &words)?;
        beside()?;
        sending.finish(RUN_TIMEOUT)
    }

    /// Delivers to all mailboxes and empties some, at full load, until the time is over and
    /// `beside` is done.
    fn load(
        &self,
        service: &mut RunningServer,
        min_duration: Duration,
        (seed, how): (u32, LoadEnd),
        beside: impl FnOnce() -> Result<()>,
    ) -> Result<Load> {
        let over = clock::now() + min_duration;
        let common = format!("{} --allow-errors", until_stopped());
        let words = format!("{common} {}", self.deliveries(seed));
        let smtp = [service.target.smtp];
        let sending = self.generator.start_delivery(&smtp, &words)?;
        let words = format!(
            "{common} --login user{{n}}@example.org --users {FETCHING_USER_COUNT} --mode drain \
             --pipeline --connections 2 --seed {seed} --ledger {}",
            self.ledger().display()
        );
        let pop3 = [service.target.pop3];
        let fetching = self.generator.start_visits(&pop3, &words)?;
        beside()?;
        thread::sleep(over.saturating_duration_since(clock::now()));
        if how == LoadEnd::Killed {
            service.process.kill();
        }
        let sent = sending.finish(RUN_TIMEOUT)?;
        fetching.finish(RUN_TIMEOUT)?;
        Ok(sent)
    }

    fn deliveries(&self, seed: u32) -> String {
        format!(
            "--to user{{n}}@example.org --users {USER_COUNT} --pick random --size 600 \
             --connections {SENDER_COUNT} --seed {seed} --ledger {}",
            self.ledger().display()
        )
    }

    fn check_and_back_up(&self) -> Result<()> {
        let copy = self.folder.join("copy");
        let to = copy.display().to_string();
        for words in [&["store", "check"][..], &["store", "backup", &to]] {
            let output = self.folder.join("upkeep");
            let command = self.cassmail.command(words);
            complete(&words.join(" "), command, &output, RUN_TIMEOUT)?;
        }
        fs::remove_dir_all(&copy).context("cannot remove the backup")
    }

    fn ledger(&self) -> PathBuf {
        self.folder.join("ledger")
    }
}

/// The argument for a load that does not end by itself.
fn until_stopped() -> String {
    format!("--duration {}h", RUN_TIMEOUT.as_secs() / 3600)
}
