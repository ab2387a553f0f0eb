//! The tables and plots of throughput and cost against the number of machines.

use super::control_group::PROCESSORS;
use super::machines::Work;
use super::throughput::{Round, Throughput};
use super::usage::{MachineUsage, Usage};
use super::{Shape, Topology};
use crate::bench::evaluation::Section;
use crate::bench::report::{DETAILS, Table};
use crate::bench::spread::Spread;
use crate::plot::{Axis, Plot, Point, Series, Style};

/// The clusters that were measured, each kind of replication from its fewest machines on.
pub(super) struct Clusters(pub(super) Vec<(Shape, Throughput)>);

const SERIES: [(Topology, &str); 3] = [
    (Topology::Cluster { replicas: 1 }, "one replica"),
    (Topology::Cluster { replicas: 3 }, "three replicas"),
    (Topology::Separate, "separate machines, as a control"),
];

/// Maximum share by which a separate machine may be faster or slower than the single one. Beyond
/// it, the drift of the computer hides what a cluster loses.
const MAX_CONTROL_DEVIATION: f64 = 0.1;

const FAILED_CONTROL: &str = "\
**The control has failed:** the throughput of separate machines is not in proportion to their
number. These figures do not show how a cluster scales, so its factors and plots are left out.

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
    Spread::of(result.rounds(work).iter().map(figure))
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
        let mut costs = Section {
            name: "nodes",
            plots: vec![("scale-cost", self.cost_plot())],
            text: format!(
                "{main}\n{conditions}{DETAILS}For each mail:\n\n{mails}\nFor each poll:\n\n{polls}"
            ),
            is_complete,
        };

        if self.has_failed_control() {
            throughput.text.insert_str(0, FAILED_CONTROL);
            throughput.plots.clear();
            costs.plots.clear();
        }
        [throughput, costs]
    }

    /// Whether the throughput of separate machines is out of proportion to that of a single one.
    fn has_failed_control(&self) -> bool {
        let Some((_, single)) = self.0.iter().find(|(shape, _)| shape.machines == 1) else {
            return false;
        };

        let mut controls = self
            .0
            .iter()
            .filter(|(shape, _)| shape.topology == Topology::Separate);
        controls.any(|(shape, result)| {
            [Work::Mails, Work::Polls].into_iter().any(|work| {
                let expected = spread(single, work, Round::rate).median * f64::from(shape.machines);
                let measured = spread(result, work, Round::rate).median;
                (measured / expected - 1.0).abs() > MAX_CONTROL_DEVIATION
            })
        })
    }

    fn throughput(&self) -> Table {
        let mut table = Table::new(&[
            "machines",
            "replicas",
            "mails/s",
            "times",
            "polls/s",
            "times",
            "failed",
            "quota used when idle, %",
        ]);
        for (shape, result) in &self.0 {
            let mut row = vec![shape.machines.to_string(), shape.topology.name()];
            let smallest = self.0.iter().find(|it| it.0.replicas() == shape.replicas());
            for work in [Work::Mails, Work::Polls] {
                let rate = spread(result, work, Round::rate);
                let base = smallest.map_or(rate, |it| spread(&it.1, work, Round::rate));
                let times = if shape.topology != Topology::Separate && self.has_failed_control() {
                    String::new()
                } else {
                    format!("{:.2}", rate.median / base.median)
                };
                row.extend([rate.cell(0), times]);
            }
            let rounds = result.mails.iter().chain(&result.polls);
            row.push(rounds.map(|it| it.failed).sum::<f64>().to_string());
            row.push(format!("{:.0}", quota_used(&result.idle)));
            table.row(row);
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

    /// A series for each topology.
    fn series(&self, work: Work, figure: fn(&Round) -> f64) -> Vec<Series> {
        let point = |it: &(Shape, Throughput)| spread(&it.1, work, figure).at(it.0.machines.into());
        let series = |(topology, name): (Topology, &str)| {
            let clusters = self.0.iter().filter(|it| it.0.topology == topology);
            Series {
                name: name.to_owned(),
                style: Style::Markers,
                points: clusters.map(point).collect(),
            }
        };
        SERIES.map(series).into()
    }

    fn throughput_plot(&self, work: Work, what: &str) -> Plot {
        let mut series = self.series(work, Round::rate);
        if let [first, .., last] = series[0].points[..] {
            series.push(Series {
                name: "one replica, in proportion to the machines".into(),
                style: Style::Reference,
                points: vec![
                    Point::new(0.0, 0.0),
                    Point::new(last.x, first.y / first.x * last.x),
                ],
            });
        }
        Plot {
            title: format!("{what} per second against machines"),
            x: Axis::linear("machines, each with a quarter of a processor"),
            y: Axis::linear(&format!("{} per second", what.to_lowercase())),
            series,
            events: Vec::new(),
        }
    }

    fn cost_plot(&self) -> Plot {
        Plot {
            title: "Processor time for a mail against machines".into(),
            x: Axis::linear("machines"),
            y: Axis::linear("CPU ms per mail, cassmail and Cassandra"),
            series: self.series(Work::Mails, |it| cpu_ms(it, MachineUsage::total)),
            events: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::control_group::Throttling;
    use super::*;

    /// A cluster whose machines use their whole quota for ten seconds.
    fn cluster(shape: Shape, rates: [f64; 3]) -> (Shape, Throughput) {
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
        let result = Throughput {
            idle: round(0.0).usage,
            polls: rates.map(|rate| round(2.0 * rate)).into(),
            mails: rates.map(round).into(),
        };
        (shape, result)
    }

    fn clusters() -> Clusters {
        Clusters(vec![
            cluster(Shape::new(1, 1), [90.0, 100.0, 105.0]),
            cluster(Shape::new(6, 1), [500.0; 3]),
            cluster(Shape::new(3, 3), [100.0; 3]),
            cluster(Shape::new(6, 3), [180.0; 3]),
            cluster(Shape::separate(6), [550.0; 3]),
        ])
    }

    #[test]
    fn a_cluster_is_compared_with_the_smallest_that_has_its_replicas() {
        let table = clusters().throughput().text().replace(' ', "");
        for row in [
            "|1|1|100(90to105)|1.00|200(180to210)|1.00|0|100|",
            "|6|1|500(500to500)|5.00|",
            "|6|3|180(180to180)|1.80|",
            "|6|separate|550(550to550)|5.50|",
        ] {
            assert!(table.contains(row), "{table}");
        }
    }

    #[test]
    fn a_failed_control_leaves_out_the_plots_and_the_factors_of_clusters() {
        let mut clusters = clusters();
        let sections = clusters.sections("", true);
        assert_eq!(sections.map(|section| section.plots.len()), [2, 1]);

        clusters.0.push(cluster(Shape::separate(3), [400.0; 3]));
        let [throughput, costs] = clusters.sections("", true);
        assert!(throughput.plots.is_empty() && costs.plots.is_empty());
        assert!(throughput.text.starts_with(FAILED_CONTROL));
        let table = throughput.text.replace(' ', "");
        for row in ["|6|3|180(180to180)||", "|3|separate|400(400to400)|4.00|"] {
            assert!(table.contains(row), "{table}");
        }
    }

    #[test]
    fn costs_are_those_of_all_machines_for_one_mail() {
        let table = clusters()
            .costs(Work::Mails, &COSTS)
            .text()
            .replace(' ', "");
        for row in [
            "|CPUms,Cassandra|2.00|2.40|6.00|6.67|",
            "|quotaused,%|100|100|100|100|",
            "leastbusymachine,%|100|50|80|50|",
        ] {
            assert!(table.contains(row), "{table}");
        }
    }

    #[test]
    fn the_reference_line_continues_the_smallest_cluster() {
        let plot = clusters().throughput_plot(Work::Mails, "Mails");
        assert_eq!(plot.series[3].points[1], Point::new(6.0, 600.0));
    }
}
