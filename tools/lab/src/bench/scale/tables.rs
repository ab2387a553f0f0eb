//! The tables and plots of throughput and cost against the number of machines.

use super::Shape;
use super::control_group::PROCESSORS;
use super::machines::Work;
use super::throughput::{Round, Throughput, Turn};
use super::usage::{MachineUsage, Usage};
use crate::bench::evaluation::Section;
use crate::bench::report::{DETAILS, Table};
use crate::bench::spread::Spread;
use crate::plot::{Axis, Plot, Point, Series, Style};

/// The clusters that were measured, each kind of replication from its fewest machines on.
pub(super) struct Clusters(pub(super) Vec<(Shape, Throughput)>);

/// Maximum share by which a separate machine may be faster or slower than the single one. Beyond
/// it, the machines disturb each other too much to stand for real ones.
const MAX_CONTROL_DEVIATION: f64 = 0.1;

const FAILED_CONTROL: &str = "\
**The control has failed:** the throughput of separate machines is not in proportion to their
number. So there is no plot against the number of machines.

";

/// A row of the table of costs: its name, its decimals, and its figure in one round.
type CostRow = (&'static str, usize, fn(&Round) -> f64);

/// The document has this many rows of [`COSTS`].
const MAIN_COSTS: usize = 3;

const COSTS: [CostRow; 10] = [
    ("CPU ms, cassmail", 2, |it| cpu_ms(it, |it| it.cassmail)),
    ("CPU ms, Cassandra", 2, |it| cpu_ms(it, |it| it.cassandra)),
    ("requests of cassmail", 2, |it| {
        it.traffic.requested / it.succeeded
    }),
    ("CPU ms, JIT compilers", 2, |it| {
        cpu_ms(it, |it| it.compilers)
    }),
    ("requests that Cassandra got", 2, |it| {
        it.traffic.received / it.succeeded
    }),
    ("messages between Cassandra nodes", 2, |it| {
        it.traffic.internode / it.succeeded
    }),
    ("quota used, %", 0, |it| quota_used(&it.usage)),
    ("periods throttled, least busy machine, %", 0, |it| {
        throttled(it).fold(100.0, f64::min)
    }),
    ("periods throttled, busiest machine, %", 0, |it| {
        throttled(it).fold(0.0, f64::max)
    }),
    ("processors busy in the whole computer", 2, |it| {
        it.usage.host / it.usage.seconds
    }),
];

/// Milliseconds of all machines together for each operation.
fn cpu_ms(round: &Round, seconds: fn(&MachineUsage) -> f64) -> f64 {
    round.usage.sum(seconds) * 1e3 / round.succeeded
}

/// The percentage of all quotas that was used.
fn quota_used(usage: &Usage) -> f64 {
    100.0 * usage.sum(MachineUsage::total) / usage.sum(|_| PROCESSORS * usage.seconds)
}

/// The percentage of throttled periods of each machine.
fn throttled(round: &Round) -> impl Iterator<Item = f64> {
    let counters = round.usage.machines.iter().map(|it| it.throttling);
    counters.map(|it| 100.0 * f64::from(it.throttled) / f64::from(it.periods.max(1)))
}

fn spread(result: &Throughput, work: Work, figure: fn(&Round) -> f64) -> Spread {
    Spread::of(result.turns(work).iter().map(|turn| figure(&turn.cluster)))
}

/// Chooses one of the loads of a turn.
type Side = fn(&Turn) -> &Round;

const CLUSTER: Side = |turn| &turn.cluster;
const CONTROL: Side = |turn| &turn.control;
const SINGLE: Side = |turn| &turn.single;

/// The throughput of one side, divided by that of another in the same turn.
fn ratio(result: &Throughput, work: Work, side: Side, base: Side) -> Spread {
    Spread::of(
        result
            .turns(work)
            .iter()
            .map(|turn| side(turn).rate() / base(turn).rate()),
    )
}

impl Clusters {
    pub(super) fn sections(&self, conditions: &str, is_complete: bool) -> [Section; 2] {
        let mut throughput = Section {
            name: "machines",
            plots: vec![
                ("scale-mails", self.throughput_plot(Work::Mails, "Mails")),
                ("scale-polls", self.throughput_plot(Work::Polls, "Polls")),
            ],
            text: format!("{}\n{conditions}", self.throughput().text()),
            is_complete,
        };
        let [mails, polls] = [Work::Mails, Work::Polls].map(|it| self.costs(it, &COSTS).text());
        let main = self.costs(Work::Mails, &COSTS[..MAIN_COSTS]).text();
        let costs = Section {
            name: "nodes",
            plots: Vec::new(),
            text: format!(
                "{main}\n{conditions}{DETAILS}For each mail:\n\n{mails}\nFor each poll:\n\n{polls}"
            ),
            is_complete,
        };

        if self.has_failed_control() {
            throughput.text.insert_str(0, FAILED_CONTROL);
            throughput.plots.clear();
        }
        [throughput, costs]
    }

    /// Whether the throughput of separate machines is out of proportion to that of a single one.
    fn has_failed_control(&self) -> bool {
        self.0.iter().any(|(shape, result)| {
            [Work::Mails, Work::Polls].into_iter().any(|work| {
                let machines = ratio(result, work, CONTROL, SINGLE).median;
                (machines / f64::from(shape.machines) - 1.0).abs() > MAX_CONTROL_DEVIATION
            })
        })
    }

    fn throughput(&self) -> Table {
        let mut table = Table::new(&[
            "machines/replicas",
            "load",
            "per second",
            "cluster / control",
            "control / single",
            "failed",
        ]);
        for (shape, result) in &self.0 {
            for (work, name) in [(Work::Mails, "mails"), (Work::Polls, "polls")] {
                let failed: f64 = result
                    .turns(work)
                    .iter()
                    .map(|turn| turn.cluster.failed)
                    .sum();
                table.row(vec![
                    shape.name(),
                    name.to_owned(),
                    format!("{:.0}", spread(result, work, Round::rate).median),
                    ratio(result, work, CLUSTER, CONTROL).cell(2),
                    ratio(result, work, CONTROL, SINGLE).cell(2),
                    failed.to_string(),
                ]);
            }
        }
        table
    }

    fn costs(&self, work: Work, rows: &[CostRow]) -> Table {
        let names: Vec<String> = self.0.iter().map(|(shape, _)| shape.name()).collect();
        let head = ["machines/replicas"].into_iter();
        let head: Vec<&str> = head.chain(names.iter().map(String::as_str)).collect();
        let mut table = Table::new(&head);
        for &(name, decimals, figure) in rows {
            let medians = self.0.iter().map(|it| spread(&it.1, work, figure).median);
            let cells = medians.map(|median| format!("{median:.decimals$}"));
            table.row([name.to_owned()].into_iter().chain(cells).collect());
        }
        table
    }

    fn throughput_plot(&self, work: Work, what: &str) -> Plot {
        let series = |(name, replicas, side): (&str, u32, Side)| Series {
            name: name.to_owned(),
            style: Style::Markers,
            points: self
                .0
                .iter()
                .filter(|(shape, _)| shape.replicas() == replicas)
                .map(|(shape, result)| ratio(result, work, side, SINGLE).at(shape.machines.into()))
                .collect(),
        };
        let mut series: Vec<_> = [
            ("one replica", 1, CLUSTER),
            ("three replicas", 3, CLUSTER),
            ("separate machines, as a control", 1, CONTROL),
        ]
        .map(series)
        .into();

        let largest = self
            .0
            .iter()
            .map(|(shape, _)| f64::from(shape.machines))
            .fold(0.0, f64::max);
        series.push(Series {
            name: "in proportion to the machines".into(),
            style: Style::Reference,
            points: vec![Point::new(0.0, 0.0), Point::new(largest, largest)],
        });

        Plot {
            title: format!("{what} per second against machines"),
            x: Axis::linear("machines, each with a quarter of a processor"),
            y: Axis::linear("times those of a single machine"),
            series,
            events: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::control_group::Throttling;
    use super::*;

    /// A cluster whose machines use their whole quota for ten seconds. A single machine takes 100
    /// mails a second, and the speed of the computer changes with each turn.
    fn cluster(shape: Shape, rate: f64, control_rate: f64) -> (Shape, Throughput) {
        let machine = |number| MachineUsage {
            cassmail: 0.5,
            cassandra: 2.0,
            compilers: 0.0,
            throttling: Throttling {
                periods: 500,
                throttled: 500 - 50 * number,
            },
        };
        let round = |rate: f64| Round {
            seconds: 10.0,
            succeeded: 10.0 * rate,
            usage: Usage {
                seconds: 10.0,
                host: 0.0,
                machines: (0..u32::from(shape.machines)).map(machine).collect(),
            },
            ..Round::default()
        };
        let turns = [0.5, 1.0, 2.0].map(|speed| Turn {
            cluster: round(speed * rate),
            control: round(speed * control_rate),
            single: round(speed * 100.0),
        });
        let result = Throughput {
            polls: turns.to_vec(),
            mails: turns.to_vec(),
        };
        (shape, result)
    }

    fn clusters() -> Clusters {
        Clusters(vec![
            cluster(Shape::new(6, 1), 500.0, 550.0),
            cluster(Shape::new(3, 3), 100.0, 300.0),
        ])
    }

    #[test]
    fn a_cluster_is_compared_with_its_control_in_the_same_turn() {
        let table = clusters().throughput().text().replace(' ', "");
        let row = "|6/1|mails|500|0.91(0.91to0.91)|5.50(5.50to5.50)|0|";
        assert!(table.contains(row), "{table}");
    }

    #[test]
    fn a_failed_control_leaves_out_the_plots() {
        let mut clusters = clusters();
        assert_eq!(clusters.sections("", true)[0].plots.len(), 2);

        clusters.0.push(cluster(Shape::new(3, 1), 300.0, 400.0));
        let [throughput, _] = clusters.sections("", true);
        assert!(throughput.plots.is_empty() && throughput.text.starts_with(FAILED_CONTROL));
    }

    #[test]
    fn costs_are_those_of_all_machines_for_one_mail() {
        let table = clusters()
            .costs(Work::Mails, &COSTS)
            .text()
            .replace(' ', "");
        for row in [
            "|CPUms,Cassandra|2.40|6.00|",
            "|quotaused,%|100|100|",
            "leastbusymachine,%|50|80|",
        ] {
            assert!(table.contains(row), "{table}");
        }
    }

    #[test]
    fn the_reference_line_continues_a_single_machine() {
        let plot = clusters().throughput_plot(Work::Mails, "Mails");
        assert_eq!(plot.series[3].points[1], Point::new(6.0, 6.0));
    }
}
