//! Measures how many mails and polls a number of machines take, and what each costs.

use std::ops::RangeInclusive;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use xtask::command::say;

use super::cluster::{Cluster, RUN_TIMEOUT};
use super::control_group::Hierarchy;
use super::machines::{Machines, Work};
use super::usage::{Traffic, Usage};
use super::{Experiment, Shape};
use crate::bench::people::accounts;
use crate::bench::place::Place;

/// The results of one shape.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Throughput {
    pub(super) idle: Usage,
    pub(super) polls: Vec<Round>,
    pub(super) mails: Vec<Round>,
}

/// One load under the limit.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Round {
    pub(super) seconds: f64,
    pub(super) succeeded: f64,
    pub(super) failed: f64,
    /// The generator's latencies and errors in each cluster, for those who investigate.
    pub(super) latency_ms: Value,
    pub(super) errors: Value,
    pub(super) usage: Usage,
    pub(super) traffic: Traffic,
}

impl Throughput {
    pub(super) fn rounds(&self, work: Work) -> &[Round] {
        match work {
            Work::Mails => &self.mails,
            Work::Polls => &self.polls,
        }
    }
}

impl Round {
    pub(super) fn rate(&self) -> f64 {
        self.succeeded / self.seconds
    }
}

/// Starts machines, warms them up without the limit, and measures them with the limit.
pub(super) fn measure(
    experiment: &Experiment,
    hierarchy: &Hierarchy,
    place: &Place,
    shape: Shape,
) -> Result<Throughput> {
    let workload = &experiment.workload;
    // The mail of the warm-up, of which each cluster takes another amount, has its own mailboxes.
    let measured = 1..=workload.mailboxes;
    let spare = workload.mailboxes + 1..=workload.mailboxes + workload.spare_mailboxes;
    let machines = Machines::start(experiment, hierarchy, place, shape, *spare.end())?;
    for cluster in &machines.clusters {
        fill(cluster, &measured)?;
    }
    machines.flush()?;
    machines.warm_up(
        experiment,
        &[(Work::Mails, &spare), (Work::Polls, &measured)],
    )?;
    machines.settle(experiment)?;
    let idle = machines.idle(Duration::from_secs(workload.lead_in_seconds.into()))?;
    // Polls come first, while every mailbox has exactly one message.
    Ok(Throughput {
        idle,
        polls: rounds(experiment, &machines, Work::Polls, &measured)?,
        mails: rounds(experiment, &machines, Work::Mails, &measured)?,
    })
}

/// Delivers one message to each mailbox: the first one costs more than all later ones.
fn fill(cluster: &Cluster, mailboxes: &RangeInclusive<u32>) -> Result<()> {
    let count = mailboxes.clone().count();
    say(&format!("a message for each of {count} mailboxes"));
    let to = accounts(mailboxes);
    let words = format!("--to {to} --count {count} --size 1KiB --connections 32 --retry 10");
    let filled = cluster
        .generator
        .deliver(&cluster.smtp(), &words, RUN_TIMEOUT);
    filled.map(drop)
}

/// Measures under the limit.
fn rounds(
    experiment: &Experiment,
    machines: &Machines,
    work: Work,
    mailboxes: &RangeInclusive<u32>,
) -> Result<Vec<Round>> {
    let workload = &experiment.workload;
    machines.limit()?;
    machines.run(work, mailboxes, workload.lead_in_seconds)?;
    let round = |_| round(machines, work, mailboxes, workload.round_seconds);
    let rounds = (0..workload.rounds).map(round).collect();
    machines.lift_limits()?;
    rounds
}

fn round(
    machines: &Machines,
    work: Work,
    mailboxes: &RangeInclusive<u32>,
    seconds: u32,
) -> Result<Round> {
    let (traffic, usage) = (Traffic::read(&machines.clusters)?, machines.usage()?);
    let loads = machines.run(work, mailboxes, seconds)?;
    let each = |name: &'static str| loads.iter().map(move |load| &load.0[name]);
    let figures = |name| each(name).filter_map(Value::as_f64);
    let round = Round {
        usage: machines.usage()?.since(&usage),
        traffic: Traffic::read(&machines.clusters)?.since(traffic),
        seconds: figures("seconds").fold(0.0, f64::max),
        succeeded: figures("succeeded").sum(),
        failed: figures("failed").sum(),
        latency_ms: each("latency_ms").cloned().collect(),
        errors: each("errors").cloned().collect(),
    };
    let periods = round.usage.sum(|it| it.throttling.periods.into());
    ensure!(periods > 0.0, "the control groups limit nothing");
    let (rate, failed) = (round.rate(), round.failed);
    say(&format!("{work:?}: {rate:.0} a second, {failed} failed"));
    Ok(round)
}
