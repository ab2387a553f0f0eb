//! The cluster, the servers and the clients of the fault tests.

mod remote;

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cassmail_testbed::{Wait, faketime};
use serde_json::Value;
use xtask::setup;

use super::super::cassmail::RunningServer;
use super::super::certificate::Certificate;
use super::super::clock;
use super::super::cluster::{Nodes, Ring, Site};
use super::super::generator::{Generator, Load, RunningLoad};
use super::super::place::Place;
use super::super::process::complete;
use super::super::receiver::{Manners, Receiver};
use super::super::smarthost::Smarthost;
use super::fault::ClusterFault;
use super::monitor::CenterMonitor;
use super::result::FaultResult;
use crate::cassandra::{Attempt, wait_with};

const KEYSPACE: &str = "faults";

const LOCAL_USER_COUNT: u32 = 5;

/// Includes the users who send to other servers.
const USER_COUNT: u32 = LOCAL_USER_COUNT + 3;

/// Two servers in each data center.
const CENTERS: [&str; 4] = ["dc1", "dc1", "dc2", "dc2"];

/// Clients start this long before the fault and continue this long after its end; in a short run, a
/// third of it.
const LOAD_MARGIN: Duration = Duration::from_secs(15);

/// Time limit for anything that ends by itself.
const RUN_TIMEOUT: Duration = Duration::from_mins(10);

/// Time limit after a fault: until then, all data centers have to acknowledge mail again, and
/// missed data have to be healed.
const HEALING_TIMEOUT: Duration = Duration::from_mins(3);

/// Mails and sessions per second on each side: enough to notice the fault, and few enough for six
/// nodes on two processors.
const MAILS_PER_SECOND: u32 = 8;
const SESSIONS_PER_SECOND: u32 = 2;

pub(super) struct FaultSetup {
    generator: Generator,
    /// None for a server that is down.
    services: Vec<Option<RunningServer>>,
    nodes: Arc<Nodes>,
    ring: Ring,
    /// Gets all mail for other servers.
    receiver: Receiver,
    folder: PathBuf,
    /// A ledger of the mails of earlier faults that were not answered. They may still appear: what
    /// a killed server had accepted, another one lists two minutes later.
    unanswered: PathBuf,
}

/// The files in which the clients of a scene record what they know.
struct Ledgers {
    /// Of the mailboxes, for each side.
    sides: [PathBuf; 2],
    /// Of the senders to other servers, for each side, and of what they have fetched.
    remote: [PathBuf; 3],
}

/// The clients of one data center.
struct CenterClients {
    sending: RunningLoad,
    sending_far: RunningLoad,
    draining: RunningLoad,
    monitor: CenterMonitor,
}

impl FaultSetup {
    pub(super) fn new(place: &Place, ring: Ring) -> Result<Self> {
        let receiver = Receiver::start(Manners::Difficult);
        let certificate = Certificate::create(place.path());
        let site = Site {
            ring: &ring,
            keyspace: KEYSPACE,
            centers: &CENTERS,
            users: USER_COUNT,
            smarthost: Some(Smarthost {
                port: receiver.port(),
                certificate: &certificate,
            }),
        };
        let nodes = Nodes::install(place, site)?;
        nodes.init()?;
        let services = nodes.start_first()?;
        let unanswered = place.path().join("unanswered.ledger");
        fs::write(&unanswered, "")?;
        Ok(Self {
            generator: Generator::new(place)?,
            services: services.into_iter().map(Some).collect(),
            nodes: Arc::new(nodes),
            ring,
            receiver,
            folder: place.path().to_owned(),
            unanswered,
        })
    }

    /// Starts clients on both sides, causes the fault and ends it. Then verifies all acknowledged
    /// mail in both data centers, and removes it.
    pub(super) fn go_through(
        &mut self,
        fault: ClusterFault,
        is_short: bool,
    ) -> Result<FaultResult> {
        let ledgers = Ledgers::new(&self.folder, fault);
        let unconfirmed = self.receiver.unconfirmed();
        let sides = [self.begin(0, &ledgers)?, self.begin(1, &ledgers)?];
        let around = if is_short {
            LOAD_MARGIN / 3
        } else {
            LOAD_MARGIN
        };
        thread::sleep(around);
        let struck = clock::now();
        fault.strike(self)?;
        thread::sleep(fault.holds(is_short));
        fault.end(self)?;
        let ended = clock::now();
        thread::sleep(around);
        let (mut errors, mut gaps) = (0, [Duration::ZERO; 2]);
        for (side, gap) in sides.into_iter().zip(&mut gaps) {
            *gap = side.monitor.max_gap();
            errors += side.sending.finish(RUN_TIMEOUT)?.number("failed");
            errors += side.sending_far.finish(RUN_TIMEOUT)?.number("failed");
            errors += side.draining.finish(RUN_TIMEOUT)?.number("failed");
        }
        self.retry_remote_mail()?;
        self.wait_until_healed()?;
        let healed = clock::now().duration_since(ended);
        if fault.wants_repair() {
            self.repair()?;
        }
        let found = self.verify(&ledgers.sides)?;
        self.scrub()?;
        self.remove_all(&ledgers.sides)?;
        let remote = self.settle_remote_mail(&ledgers.remote, unconfirmed)?;
        self.note_unanswered(&ledgers.sides)?;
        fault.clean_up(self)?;
        Ok(FaultResult {
            fault,
            lasted: ended.duration_since(struck),
            acknowledged: found.number("acknowledged"),
            removed: found.number("removed"),
            errors,
            gaps,
            healed,
            remote,
        })
    }

    /// Delivers mails of all sizes to one or several recipients, while each side empties two of the
    /// five mailboxes. The fifth is never emptied. Another user sends to other servers.
    fn begin(&self, side: usize, ledgers: &Ledgers) -> Result<CenterClients> {
        let first = 2 * side;
        let seed = first + 1;
        let targets = [
            &self.service(first)?.target,
            &self.service(first + 1)?.target,
        ];
        let common = |ledger: &Path| {
            let ledger = ledger.display();
            format!("--duration 30m --timeout 90s --allow-errors --seed {seed} --ledger {ledger}")
        };
        let sending_far = self.send_far(side, &common(&ledgers.remote[side]))?;
        let common = common(&ledgers.sides[side]);
        let words = format!(
            "--to user{{n}}@example.org --users {LOCAL_USER_COUNT} --size spec --recipients \
             spec --connections 24 --rate {MAILS_PER_SECOND} {common}"
        );
        let sending = self
            .generator
            .start_delivery(&targets.map(|target| target.smtp), &words)?;
        let words = format!(
            "--login user{{n}}@example.org --users 2 --first {seed} --mode \
             drain --pipeline --connections 1 --rate {SESSIONS_PER_SECOND} {common}"
        );
        let draining = self
            .generator
            .start_visits(&targets.map(|target| target.pop3), &words)?;
        Ok(CenterClients {
            sending,
            sending_far,
            draining,
            monitor: CenterMonitor::begin(Arc::clone(&self.nodes), first..first + 2),
        })
    }

    /// Runs a command on the cluster.
    pub(super) fn cassandra(&self, words: &[&str]) -> Result<()> {
        self.ring.run(words)
    }

    /// Kills a server while mail for other servers waits there.
    pub(super) fn kill_server_with_queue(&mut self, number: usize) -> Result<()> {
        self.wait_until_deferred(number)?;
        self.take(number)?.process.kill();
        Ok(())
    }

    pub(super) fn start_server(&mut self, number: usize) -> Result<()> {
        self.services[number] = Some(self.nodes.start(number)?);
        Ok(())
    }

    pub(super) fn restart_server(&mut self, number: usize) -> Result<()> {
        self.take(number)?.stop()?;
        self.start_server(number)
    }

    /// The numbers of the servers that run.
    fn running(&self) -> Vec<usize> {
        let numbered = self.services.iter().enumerate();
        let running = numbered.filter(|(_, service)| service.is_some());
        running.map(|(number, _)| number).collect()
    }

    fn service(&self, number: usize) -> Result<&RunningServer> {
        let service = self.services.get(number).and_then(Option::as_ref);
        service.with_context(|| format!("server {number} does not run"))
    }

    fn take(&mut self, number: usize) -> Result<RunningServer> {
        let service = self.services.get_mut(number).and_then(Option::take);
        service.with_context(|| format!("server {number} does not run"))
    }

    /// Restarts a server with a wall clock that is an hour ahead. The clock that measures durations
    /// is right.
    pub(super) fn restart_server_ahead(&mut self, number: usize) -> Result<()> {
        let library = faketime().context("libfaketime is missing")?;
        let library = library.display().to_string();
        self.take(number)?.stop()?;
        let environment = [
            ("LD_PRELOAD", library.as_str()),
            ("FAKETIME", "+3600s"),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("DONT_FAKE_MONOTONIC", "1"),
        ];
        self.services[number] = Some(self.nodes.start_with(number, &environment)?);
        Ok(())
    }

    pub(super) fn restart_each_node(&self) -> Result<()> {
        for node in ["1", "2", "3", "4", "5", "6"] {
            self.cassandra(&["nodetool", node, "drain"])?;
            self.cassandra(&["kill", node])?;
            self.cassandra(&["up", node])?;
        }
        Ok(())
    }

    /// Waits until every server reports that no data center misses data.
    fn wait_until_healed(&self) -> Result<()> {
        let wait = Wait::up_to(HEALING_TIMEOUT).every(Duration::from_millis(500));
        wait_with("healing", wait, || {
            let mut waiting = 0.0;
            for number in self.running() {
                waiting += self.nodes.metric(number, "cassmail_store_degraded")?;
                waiting += self
                    .nodes
                    .metric(number, "cassmail_store_waiting_for_healing")?;
            }
            Ok(Attempt::done_if(
                waiting < 0.5,
                format!("{waiting} partitions wait"),
            ))
        })
    }

    fn repair(&self) -> Result<()> {
        for node in ["1", "2", "3", "4", "5", "6"] {
            self.cassandra(&["nodetool", node, "repair", "-full", "-pr", KEYSPACE])?;
        }
        Ok(())
    }

    /// Verifies that both data centers have all acknowledged mail once, and no removed mail.
    fn verify(&self, ledgers: &[PathBuf]) -> Result<Load> {
        let ledgers = [ledgers, std::slice::from_ref(&self.unanswered)].concat();
        let mut last = None;
        for number in [0, 2] {
            let measured_port = self.service(number)?.target.pop3;
            let found = self
                .generator
                .verify_all(measured_port, &ledgers, RUN_TIMEOUT)?;
            found
                .judge()
                .with_context(|| format!("seen from {}", CENTERS[number]))?;
            last = Some(found);
        }
        last.context("no data center was looked at")
    }

    /// Verifies that every listed message has its body, and that there is no error that a scrub
    /// cannot fix.
    fn scrub(&self) -> Result<()> {
        let command = self
            .nodes
            .command(0, &["scrub", "--verify", "--rate", "100000"])?;
        complete(
            "cassmail scrub",
            command,
            &self.folder.join("scrub"),
            RUN_TIMEOUT,
        )
    }

    /// Empties all mailboxes, so that mail that comes back later is noticed.
    fn remove_all(&self, ledgers: &[PathBuf]) -> Result<()> {
        let ledger = ledgers[0].display();
        let words = format!(
            "--login user{{n}}@example.org --users {LOCAL_USER_COUNT} --mode drain --pipeline \
             --connections 5 --timeout 90s --ledger {ledger}"
        );
        let measured_port = self.service(0)?.target.pop3;
        self.generator
            .visit(&[measured_port], &words, RUN_TIMEOUT)?;
        self.verify(ledgers).map(drop)
    }

    fn note_unanswered(&self, ledgers: &[PathBuf]) -> Result<()> {
        let mut noted = OpenOptions::new().append(true).open(&self.unanswered)?;
        for ledger in ledgers {
            noted.write_all(unanswered(&fs::read_to_string(ledger)?).as_bytes())?;
        }
        Ok(())
    }
}

/// The lines of a ledger about mails that were not answered, and about the run that sent them.
fn unanswered(ledger: &str) -> String {
    let is_wanted = |line: &&str| {
        let entry: Value = serde_json::from_str(line).unwrap_or_default();
        entry["kind"] == "run" || entry["kind"] == "uncertain"
    };
    ledger.split_inclusive('\n').filter(is_wanted).collect()
}

impl Ledgers {
    fn new(folder: &Path, fault: ClusterFault) -> Self {
        let path = |name: &str| folder.join(format!("{}-{name}.ledger", fault.name()));
        Self {
            sides: ["1", "2"].map(path),
            remote: ["remote-1", "remote-2", "fetched"].map(path),
        }
    }
}

/// Installs libfaketime if it is missing.
pub(super) fn install_faketime() -> Result<()> {
    if faketime().is_some() {
        return Ok(());
    }
    setup::run_apt(&["libfaketime"]).context("libfaketime could not be installed")
}

#[cfg(test)]
mod tests {
    use super::unanswered;

    #[test]
    fn only_mails_without_an_answer_are_noted_for_the_next_faults() {
        let run = "{\"kind\":\"run\",\"run\":\"1f\"}\n";
        let lost = "{\"kind\":\"uncertain\",\"token\":\"1f-2\"}\n";
        let acked = "{\"kind\":\"acked\",\"token\":\"1f-1\"}\n";
        assert_eq!(
            unanswered(&[run, acked, lost].concat()),
            [run, lost].concat()
        );
    }
}
