//! Grows and shrinks a cluster under load, and compares its mailboxes with the ledger all the time.

use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use serde::{Deserialize, Serialize};
use xtask::command::{output, say};

use super::Experiment;
use super::cluster::{Cluster, Plan, RUN_TIMEOUT};
use super::ledger::{Check, Ledger, Timeline, failures, mean_rate};
use super::procedures::{STEPS, Step};
use crate::bench::clock;
use crate::bench::evaluation::Section;
use crate::bench::place::Place;
use crate::bench::report::{DETAILS, Table};
use crate::cassandra::RING_DELAY;

const MAILBOXES: u32 = 100;

/// The pause between two checks, which leaves the processors to the step.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The result of the experiment.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Growth {
    timeline: Timeline,
    steps: Vec<StepResult>,
    /// After all steps: as read in the first data center, and in the new one.
    checks: [Check; 2],
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct StepResult {
    name: String,
    /// In seconds since 1970.
    begin: f64,
    end: f64,
    /// The checks during the step; none for one that a temporary error ended.
    checks: Vec<Option<Check>>,
}

pub(super) fn measure(experiment: &Experiment, place: &Place) -> Result<Growth> {
    let workload = &experiment.workload;
    let ring_delay = format!("{RING_DELAY}{}", workload.ring_delay_ms);
    let plan = Plan {
        net: experiment.net,
        nodes: 3,
        replicas: 3,
        accounts: MAILBOXES,
        start: &["--jvm", &ring_delay],
    };
    let mut cluster = Cluster::start(place, plan)?;
    let ledger = Ledger::new(place, 1..=MAILBOXES);
    let words = format!("--rate {} --connections 50", workload.growth_rate);
    let load = ledger.start_delivery(&cluster, &cluster.smtp(), &(words + " --duration 3h"))?;
    thread::sleep(Duration::from_secs(workload.lead_in_seconds.into()));
    let mut steps = Vec::new();
    for (name, step) in STEPS {
        steps.push(watch(&cluster, &ledger, name, step).context(name)?);
        ledger.drain_some(&cluster)?;
    }
    use_new_center(&mut cluster, place, &ledger)?;
    let timeline = Timeline::of(&load.finish(RUN_TIMEOUT)?)?;
    say("comparing the mailboxes with the ledger, in each data center");
    let ports = cluster.pop3();
    let (old, new) = ports.split_at(ports.len() - 1);
    Ok(Growth {
        timeline,
        steps,
        checks: [ledger.check(&cluster, old)?, ledger.check(&cluster, new)?],
    })
}

/// Runs a step, and checks the mailboxes again and again until it has ended.
fn watch(cluster: &Cluster, ledger: &Ledger, name: &str, step: Step) -> Result<StepResult> {
    say(&format!("step: {name}"));
    let (begin, ring) = (clock::unix_seconds(), &cluster.ring);
    thread::scope(|scope| {
        let running = scope.spawn(|| step.run(ring).map(|()| clock::unix_seconds()));
        let mut checks = Vec::new();
        while checks.is_empty() || !running.is_finished() {
            let check = ledger.check_under_load(cluster);
            let warn = |error: &anyhow::Error| say(&format!("a check was cut short: {error:#}"));
            checks.push(check.inspect_err(warn).ok());
            thread::sleep(CHECK_INTERVAL);
        }
        Ok(StepResult {
            name: name.to_owned(),
            begin,
            end: running.join().map_err(|_| anyhow!("the step panicked"))??,
            checks,
        })
    })
}

/// The last steps of the manual: starts cassmail in the new data center, and sends mail to it.
fn use_new_center(cluster: &mut Cluster, place: &Place, ledger: &Ledger) -> Result<()> {
    output(cluster.nodes.command(0, &["store", "confirm-replicas"])?)?;
    cluster.add_server(place, "dc2")?;
    let ports = cluster.smtp();
    let words = format!("--count {MAILBOXES} --connections 4");
    let load = ledger.start_delivery(cluster, &ports[ports.len() - 1..], &words)?;
    let load = load.load(RUN_TIMEOUT)?;
    let errors = &load.0["errors"];
    ensure!(load.number("failed") == 0, "dc2 refuses mail: {errors}");
    Ok(())
}

impl StepResult {
    /// The broken messages of the worst check.
    fn broken(&self) -> u64 {
        let checks = self.checks.iter().flatten();
        checks.map(|check| check.broken).max().unwrap_or(0)
    }
}

impl Growth {
    /// The broken messages of the worst check, during the steps or after them.
    pub(super) fn broken(&self) -> u64 {
        let during = self.steps.iter().map(StepResult::broken);
        let after = self.checks.iter().map(|check| check.broken);
        during.chain(after).max().unwrap_or(0)
    }

    pub(super) fn section(&self, conditions: &str) -> Section {
        let [old, new] = &self.checks;
        let text = format!(
            "{} mails were acknowledged and {} removed; {} attempts were repeated. The worst \
             check found\n{} errors; the last ones {} in dc1 and {} in dc2.\n\n\
             {conditions}{DETAILS}{}",
            old.acknowledged,
            old.removed,
            self.timeline.retries,
            self.broken(),
            old.broken,
            new.broken,
            self.table().text(),
        );
        Section {
            name: "growth",
            plots: Vec::new(),
            text,
            is_complete: true,
        }
    }

    fn table(&self) -> Table {
        let mut table = Table::new(&[
            "step",
            "seconds",
            "mails/s",
            "failed mails",
            "complete checks",
            "lost or unlisted",
        ]);
        for step in &self.steps {
            let seconds = self.timeline.between(step.begin, step.end);
            let complete = step.checks.iter().flatten().count();
            table.row(vec![
                step.name.clone(),
                format!("{:.0}", step.end - step.begin),
                format!("{:.0}", mean_rate(&seconds)),
                failures(&seconds).to_string(),
                format!("{complete} of {}", step.checks.len()),
                step.broken().to_string(),
            ]);
        }
        table
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mail_that_was_unlisted_only_for_a_while_is_an_error() {
        let check = |broken| Check {
            broken,
            ..Check::default()
        };
        let growth = Growth {
            steps: vec![StepResult {
                name: "rebuild".into(),
                begin: 10.0,
                end: 25.0,
                checks: vec![Some(check(0)), None, Some(check(2)), Some(check(0))],
            }],
            ..Growth::default()
        };
        assert_eq!(growth.broken(), 2);
        let table = growth.table().text().replace(' ', "");
        assert!(table.contains("|rebuild|15|0|0|3of4|2|"), "{table}");
    }
}
