//! Turns clusters into machines: one Cassandra node and one cassmail node share a control group,
//! which has a quarter of a processor while it is measured.

use std::cell::Cell;
use std::ops::RangeInclusive;
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};
use xtask::command::say;

use super::cluster::{Cluster, Plan, RUN_TIMEOUT};
use super::control_group::{ControlGroup, Hierarchy};
use super::usage::{MachineUsage, Usage};
use super::{Experiment, Shape, Topology};
use crate::bench::generator::{Load, RunningLoad};
use crate::bench::people::accounts;
use crate::bench::place::Place;
use crate::bench::process::set_timer_slack;

/// Connections for each machine: enough to keep it busy although it waits for the others.
pub(super) const CONNECTIONS: usize = 32;

/// The warm-up is over when the JIT compilers take less than this share of Cassandra's time.
const WARM_COMPILER_SHARE: f64 = 0.05;

/// A machine counts as idle if it uses less than this share of a processor.
const IDLE_PROCESSORS: f64 = 0.08;
const IDLE_INTERVAL: Duration = Duration::from_secs(2);

/// The timer slack of Cassandra's threads; the default is 0.05 ms. Its idle workers look for work
/// after sleeps of some microseconds, which a machine with a quota pays for even at full load.
const TIMER_SLACK: Duration = Duration::from_millis(2);

/// What a load consists of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Work {
    Mails,
    Polls,
}

/// One cluster, or several separate ones, in control groups.
#[derive(Debug)]
pub(super) struct Machines {
    /// Declared first, so that their processes have ended when groups and folders are removed.
    pub(super) clusters: Vec<Cluster>,
    groups: Vec<ControlGroup>,
    /// The folders of all clusters but the first.
    _places: Vec<Place>,
    /// The process IDs of the Cassandra nodes.
    ring: Vec<u32>,
    /// Each load gets its own seed, or it would find the mailboxes of the last one in the caches.
    loads: Cell<u32>,
}

impl Machines {
    /// Starts the machines, without a limit.
    pub(super) fn start(
        experiment: &Experiment,
        hierarchy: &Hierarchy,
        place: &Place,
        shape: Shape,
        accounts: u32,
    ) -> Result<Self> {
        // A control runs next to its cluster.
        let is_control = shape.topology == Topology::Separate;
        let first_net = experiment.net + u8::from(is_control);
        let first_group = 1 + usize::from(u8::from(is_control) * shape.machines);

        let places = (1..shape.clusters()).map(|_| place.another());
        let places: Vec<Place> = places.collect::<Result<_>>()?;
        let (mut clusters, mut ring) = (Vec::new(), Vec::new());
        for (place, net) in [place].into_iter().chain(&places).zip(first_net..) {
            let plan = Plan {
                net,
                nodes: (shape.machines / shape.clusters()).into(),
                replicas: shape.replicas(),
                accounts,
                start: &["--jit", experiment.jit],
            };
            let cluster = Cluster::start(place, plan)?;
            ring.extend(cluster.ring.processes()?);
            clusters.push(cluster);
        }
        for process in &ring {
            set_timer_slack(*process, TIMER_SLACK)?;
        }
        let groups = (first_group..first_group + ring.len()).map(|number| hierarchy.create(number));
        Ok(Self {
            groups: groups.collect::<Result<_>>()?,
            clusters,
            _places: places,
            ring,
            loads: Cell::new(0),
        })
    }

    /// Moves the processes into their groups, and limits these.
    pub(super) fn limit(&self) -> Result<()> {
        for (group, cassandra, cassmail) in self.each() {
            group.add(cassandra)?;
            group.add(cassmail)?;
            group.limit()?;
        }
        Ok(())
    }

    pub(super) fn lift_limits(&self) -> Result<()> {
        self.groups.iter().try_for_each(ControlGroup::lift_limit)
    }

    /// The group of each machine, and the process IDs of Cassandra and cassmail.
    fn each(&self) -> impl Iterator<Item = (&ControlGroup, u32, u32)> {
        let servers = self.clusters.iter().flat_map(|it| &it.servers);
        let processes = self.ring.iter().zip(servers);
        let machines = self.groups.iter().zip(processes);
        machines.map(|(group, (cassandra, server))| (group, *cassandra, server.process.id()))
    }

    /// Runs a load on randomly chosen mailboxes, as fast as the machines answer. Returns a report
    /// for each cluster.
    pub(super) fn run(
        &self,
        work: Work,
        mailboxes: &RangeInclusive<u32>,
        seconds: u32,
    ) -> Result<Vec<Load>> {
        self.run_on(&self.clusters, work, mailboxes, seconds)
    }

    /// Like [`Self::run`], while only these of the clusters get a load.
    pub(super) fn run_on(
        &self,
        clusters: &[Cluster],
        work: Work,
        mailboxes: &RangeInclusive<u32>,
        seconds: u32,
    ) -> Result<Vec<Load>> {
        self.loads.set(self.loads.get() + 1);
        let words = format!(
            "{} --pick random --seed {} --duration {seconds}s --connections {} --allow-errors",
            accounts(mailboxes),
            self.loads.get(),
            CONNECTIONS * self.groups.len() / self.clusters.len()
        );
        let start = |cluster: &Cluster| match work {
            Work::Mails => {
                let words = format!("--size 10KiB --to {words}");
                cluster.generator.start_delivery(&cluster.smtp(), &words)
            }
            Work::Polls => {
                let words = format!("--mode poll --login {words}");
                cluster.generator.start_visits(&cluster.pop3(), &words)
            }
        };
        let finish = |running: RunningLoad| {
            let load = running.load(RUN_TIMEOUT)?;
            let errors = &load.0["errors"];
            ensure!(load.number("succeeded") > 0, "nothing succeeded: {errors}");
            Ok(load)
        };
        let running: Vec<_> = clusters.iter().map(start).collect::<Result<_>>()?;
        running.into_iter().map(finish).collect()
    }

    /// Repeats these loads until the JVMs have compiled what they need, or the time is over.
    pub(super) fn warm_up(
        &self,
        experiment: &Experiment,
        loads: &[(Work, &RangeInclusive<u32>)],
    ) -> Result<()> {
        let workload = &experiment.workload;
        let seconds = workload.warm_up_seconds / u32::try_from(loads.len())?;
        for _ in 0..workload.warm_ups * self.groups.len() {
            let before = self.usage()?;
            for (work, mailboxes) in loads {
                self.run(*work, mailboxes, seconds)?;
            }
            let used = self.usage()?.since(&before);
            let share = used.sum(|it| it.compilers) / used.sum(|it| it.cassandra);
            say(&format!("warming up: {:.0} % for compilers", share * 100.0));
            if share < WARM_COMPILER_SHARE {
                break;
            }
        }
        Ok(())
    }

    /// Writes the memtables to SSTables.
    pub(super) fn flush(&self) -> Result<()> {
        for Cluster { ring, .. } in &self.clusters {
            for node in ring.nodes()? {
                ring.run(&["nodetool", &node.number.to_string(), "flush"])?;
            }
        }
        Ok(())
    }

    /// Flushes and waits for the compactions, so that no work of the warm-up is left for the
    /// measurement.
    pub(super) fn settle(&self, experiment: &Experiment) -> Result<()> {
        self.flush()?;
        let limit = IDLE_PROCESSORS * IDLE_INTERVAL.as_secs_f64();
        for _ in 0..experiment.workload.idle_checks {
            let used = self.idle(IDLE_INTERVAL)?;
            if used.machines.iter().all(|it| it.cassandra < limit) {
                break;
            }
        }
        Ok(())
    }

    /// What the machines use in this time without a load.
    pub(super) fn idle(&self, time: Duration) -> Result<Usage> {
        let before = self.usage()?;
        thread::sleep(time);
        Ok(self.usage()?.since(&before))
    }

    /// What the machines have used since their start.
    pub(super) fn usage(&self) -> Result<Usage> {
        let read = |(group, cassandra, cassmail)| MachineUsage::read(group, cassandra, cassmail);
        Ok(Usage::now(self.each().map(read).collect::<Result<_>>()?))
    }
}
