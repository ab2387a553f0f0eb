//! Measures how many mails and polls a number of machines take, and what each costs.
//!
//! The speed of a computer drifts by more than a cluster loses. So the cluster takes turns of
//! seconds with its control, as many separate machines, and with a single one of those.

use std::ops::RangeInclusive;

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
    pub(super) polls: Vec<Turn>,
    pub(super) mails: Vec<Turn>,
}

/// Three loads that follow each other.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Turn {
    pub(super) cluster: Round,
    pub(super) control: Round,
    pub(super) single: Round,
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
    pub(super) fn turns(&self, work: Work) -> &[Turn] {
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
    let prepare = |place, shape| -> Result<Machines> {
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
        machines.limit()?;
        Ok(machines)
    };

    let place_of_control = place.another()?;
    let cluster = prepare(place, shape)?;
    let control = prepare(&place_of_control, Shape::separate(shape.machines))?;

    // Polls come first, while every mailbox has exactly one message.
    let polls = take_turns(experiment, &cluster, &control, Work::Polls, &measured)?;
    let mails = take_turns(experiment, &cluster, &control, Work::Mails, &measured)?;

    cluster.lift_limits()?;
    control.lift_limits()?;
    Ok(Throughput { polls, mails })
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

fn take_turns(
    experiment: &Experiment,
    cluster: &Machines,
    control: &Machines,
    work: Work,
    mailboxes: &RangeInclusive<u32>,
) -> Result<Vec<Turn>> {
    let workload = &experiment.workload;
    for machines in [cluster, control] {
        machines.run(work, mailboxes, workload.lead_in_seconds)?;
    }

    let mut turns = Vec::new();
    for (number, single) in (0..workload.turns).zip(control.clusters.chunks(1).cycle()) {
        let mut turn = Turn::default();
        let mut loads = [
            (&mut turn.cluster, cluster, &cluster.clusters[..]),
            (&mut turn.control, control, &control.clusters[..]),
            (&mut turn.single, control, single),
        ];
        // A steady drift then favors none of them.
        if number % 2 == 1 {
            loads.reverse();
        }

        for (result, machines, clusters) in loads {
            *result = round(machines, clusters, work, mailboxes, workload.turn_seconds)?;
        }
        turns.push(turn);
    }
    Ok(turns)
}

fn round(
    machines: &Machines,
    clusters: &[Cluster],
    work: Work,
    mailboxes: &RangeInclusive<u32>,
    seconds: u32,
) -> Result<Round> {
    let (traffic, usage) = (Traffic::read(&machines.clusters)?, machines.usage()?);
    let loads = machines.run_on(clusters, work, mailboxes, seconds)?;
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
