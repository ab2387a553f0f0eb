//! The scaling experiment on real Cassandra: throughput against the number of machines, a machine
//! that is killed under load, and a cluster that grows and shrinks under load.

mod cluster;
mod control_group;
mod failure;
mod growth;
mod ledger;
mod machines;
mod procedures;
mod tables;
mod throughput;
mod usage;

use anyhow::{Result, ensure};

use super::options::Options;
use super::place::Place;
use super::results::Results;
use control_group::Hierarchy;
use failure::Failure;
use growth::Growth;
use tables::Clusters;

/// A number of machines, and what they share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Shape {
    machines: u8,
    topology: Topology,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Topology {
    /// All machines form one cluster.
    Cluster { replicas: u32 },
    /// Each machine is a cluster of its own. This control shows what machines lose because they
    /// share a computer.
    Separate,
}

const SHAPES: [Shape; 4] = [
    Shape::new(3, 1),
    Shape::new(6, 1),
    Shape::new(3, 3),
    Shape::new(6, 3),
];

/// A measurement with a cluster and a result of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    Throughput(Shape),
    Failure,
    Growth,
}

/// The amount of work.
#[derive(Debug, Clone, Copy)]
struct ScaleWorkload {
    /// The number of measured mailboxes: enough that nearly every look-up misses the cache.
    mailboxes: u32,
    /// Mailboxes for the mail of the warm-up, and for that of the failure.
    spare_mailboxes: u32,
    /// Maximum number of warm-ups for each machine: all JVMs compile on the same processors.
    warm_ups: usize,
    /// The duration of a warm-up, which its loads share.
    warm_up_seconds: u32,
    /// Maximum number of checks whether the compactions after the warm-up have ended.
    idle_checks: u32,
    /// Load that is not measured, right before the load that is.
    lead_in_seconds: u32,
    /// The turns of a cluster and its control, and the length of each load in a turn.
    turns: u32,
    turn_seconds: u32,
    /// The time before the kill; twice as much follows it.
    failure_seconds: u32,
    /// Mails per second while the cluster grows.
    growth_rate: u32,
    /// How long Cassandra waits until all nodes know of a change of the ring.
    ring_delay_ms: u32,
}

const WHOLE: ScaleWorkload = ScaleWorkload {
    mailboxes: 1_000,
    spare_mailboxes: 200,
    warm_ups: 2,
    warm_up_seconds: 30,
    idle_checks: 45,
    lead_in_seconds: 10,
    turns: 8,
    turn_seconds: 5,
    failure_seconds: 60,
    growth_rate: 20,
    // Cassandra's default.
    ring_delay_ms: 30_000,
};

const QUICK: ScaleWorkload = ScaleWorkload {
    mailboxes: 200,
    spare_mailboxes: 50,
    warm_ups: 1,
    warm_up_seconds: 2,
    idle_checks: 1,
    lead_in_seconds: 2,
    turns: 1,
    turn_seconds: 3,
    failure_seconds: 8,
    growth_rate: 3,
    ring_delay_ms: 10_000,
};

/// The options of all parts.
#[derive(Debug)]
struct Experiment {
    net: u8,
    /// The value of `--jit` for the machines.
    jit: &'static str,
    workload: ScaleWorkload,
}

impl Shape {
    const fn new(machines: u8, replicas: u32) -> Self {
        let topology = Topology::Cluster { replicas };
        Self { machines, topology }
    }

    const fn separate(machines: u8) -> Self {
        let topology = Topology::Separate;
        Self { machines, topology }
    }

    fn clusters(self) -> u8 {
        match self.topology {
            Topology::Cluster { .. } => 1,
            Topology::Separate => self.machines,
        }
    }

    fn replicas(self) -> u32 {
        match self.topology {
            Topology::Cluster { replicas } => replicas,
            Topology::Separate => 1,
        }
    }

    fn name(self) -> String {
        format!("{}/{}", self.machines, self.replicas())
    }
}

impl Part {
    fn all() -> impl Iterator<Item = Self> {
        let throughput = SHAPES.into_iter().map(Self::Throughput);
        throughput.chain([Self::Failure, Self::Growth])
    }

    pub(super) fn parse(word: &str) -> Option<Self> {
        Self::all().find(|part| part.name() == word)
    }

    fn name(self) -> String {
        match self {
            Self::Throughput(shape) => shape.name(),
            Self::Failure => "failure".to_owned(),
            Self::Growth => "growth".to_owned(),
        }
    }
}

/// Measures the named parts, or else all that have no result yet, and prints all results. Fails if
/// mail was lost. With `is_c1`, the JVMs use only their first compiler, and are warm much sooner.
pub(super) fn run(options: &Options, named: &[Part], is_c1: bool) -> Result<()> {
    let place = Place::prepare(options)?;
    let is_c1 = is_c1 || options.quick;
    let experiment = Experiment {
        net: options.net,
        jit: if is_c1 { "c1" } else { "full" },
        workload: if options.quick { QUICK } else { WHOLE },
    };
    let remark = if is_c1 { ", first-tier JIT only" } else { "" };
    let mut results = Results::of("scale", options, &place, remark)?;
    let parts: Vec<Part> = match named {
        [] => Part::all().filter(|it| !results.has(&it.name())).collect(),
        named => named.to_vec(),
    };
    for part in parts {
        experiment.measure(part, &place, &mut results)?;
    }
    publish(&results, options, &place)?;
    results.judge()
}

impl Experiment {
    fn measure(&self, part: Part, place: &Place, results: &mut Results) -> Result<()> {
        let hierarchy = || Hierarchy::find(place.target.join("bench-scale.groups"));
        let name = &part.name();
        match part {
            Part::Throughput(shape) => results.measure(name, || {
                let hierarchy = hierarchy()?;
                place.in_new_folder(|place| throughput::measure(self, &hierarchy, place, shape))
            }),
            Part::Failure => results.measure(name, || {
                let hierarchy = hierarchy()?;
                place.in_new_folder(|place| failure::measure(self, &hierarchy, place))
            }),
            Part::Growth => results.measure(name, || {
                place.in_new_folder(|place| growth::measure(self, place))
            }),
        }
    }
}

fn publish(results: &Results, options: &Options, place: &Place) -> Result<()> {
    let conditions = results.conditions();
    let result_of = |shape: Shape| Some((shape, results.get(&shape.name())?));
    let clusters = Clusters(SHAPES.into_iter().filter_map(result_of).collect());
    let failure: Option<Failure> = results.get(&Part::Failure.name());
    let growth: Option<Growth> = results.get(&Part::Growth.name());
    let mut sections = Vec::new();
    if !clusters.0.is_empty() {
        sections.extend(clusters.sections(&conditions, clusters.0.len() == SHAPES.len()));
    }
    sections.extend(failure.iter().map(|it| it.section(&conditions)));
    sections.extend(growth.iter().map(|it| it.section(&conditions)));
    for section in sections {
        section.publish(options, place)?;
    }
    let broken = failure.map_or(0, |it| it.check.broken) + growth.map_or(0, |it| it.broken());
    ensure!(
        broken == 0,
        "{broken} mails were lost or wrong; the file of results has examples"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{Part, Shape};

    #[test]
    fn a_part_is_named_by_its_machines_and_replicas() {
        assert_eq!(Part::parse("6/3"), Some(Part::Throughput(Shape::new(6, 3))));
        assert_eq!(Part::parse("growth"), Some(Part::Growth));
        assert_eq!(Part::parse("1/3"), None);
    }
}
