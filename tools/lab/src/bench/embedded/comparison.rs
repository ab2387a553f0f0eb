//! Collects the same loads of several servers, and compares their CPU time round by round.

use serde_json::{Value, json};

use crate::bench::generator::Load;
use crate::bench::report::{Table, median};
use crate::bench::summary::{Figure, Quantity};

/// A server of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Cassmail,
    /// Another build of cassmail, from `--beside`.
    OtherBuild,
    /// Postfix or Dovecot.
    Peer,
    /// A server that stores nothing.
    Floor,
}

/// One kind of load.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Case {
    what: &'static str,
    /// The counter of the load generator by which the CPU time is divided.
    counter: &'static str,
    /// The operation whose latency is shown.
    operation: &'static str,
}

/// The reports of all rounds so far.
#[derive(Debug, Default)]
pub(super) struct Comparison {
    /// In the order of their first round.
    series: Vec<Series>,
}

/// The reports of one server for one kind of load, one for each round.
#[derive(Debug)]
struct Series {
    case: Case,
    side: Side,
    loads: Vec<Load>,
}

impl Side {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Cassmail => "cassmail",
            Self::OtherBuild => "other-build",
            Self::Peer => "peer",
            Self::Floor => "floor",
        }
    }
}

impl Case {
    /// A load whose figures are for one POP3 session.
    pub(super) const fn of_polls(what: &'static str) -> Self {
        Self {
            what,
            counter: "sessions",
            operation: "session",
        }
    }

    /// A load whose CPU time and rate are for one fetched message.
    pub(super) const fn of_drains(what: &'static str) -> Self {
        Self {
            counter: "messages",
            ..Self::of_polls(what)
        }
    }

    /// A load whose figures are for one mail, with all its recipients.
    pub(super) const fn of_mails(what: &'static str) -> Self {
        Self {
            what,
            counter: "mails",
            operation: "mail",
        }
    }
}

impl Comparison {
    /// Adds the report of the next round.
    pub(super) fn add(&mut self, case: Case, side: Side, load: Load) {
        match self.series.iter_mut().find(|it| it.is(case, side)) {
            Some(series) => series.loads.push(load),
            None => self.series.push(Series {
                case,
                side,
                loads: vec![load],
            }),
        }
    }

    /// The CPU time of one side, as a multiple of that of another.
    pub(super) fn line(&self, quantity: Quantity, case: Case, of: Side, to: Side) -> Figure {
        let measured = self.ratio(case, of, to);
        quantity.of(measured)
    }

    /// The median of the ratios of each round; none if a side was not measured.
    fn ratio(&self, case: Case, of: Side, to: Side) -> Option<f64> {
        let cpu = |side| {
            self.series
                .iter()
                .find(|it| it.is(case, side))
                .map(Series::cpu)
        };
        median(cpu(of)?.zip(cpu(to)?).map(|(of, to)| of / to))
    }

    /// The medians, with the sides of each load next to each other.
    pub(super) fn table(&self) -> Table {
        let mut table = Table::new(&[
            "load",
            "server",
            "CPU ms",
            "least to most",
            "to cassmail",
            "per second",
            "p50 ms",
            "p99 ms",
        ]);
        let mut all: Vec<_> = self.series.iter().collect();
        all.sort_by_key(|series| self.series.iter().position(|it| it.case == series.case));
        for series in all {
            table.row(series.cells(self.ratio(series.case, series.side, Side::Cassmail)));
        }
        table
    }

    pub(super) fn json(&self) -> Value {
        let json = |Series { case, side, loads }: &Series| {
            let rounds: Vec<_> = loads.iter().map(|load| &load.0).collect();
            json!({ "load": case.what, "server": side.name(), "rounds": rounds })
        };
        self.series.iter().map(json).collect()
    }
}

impl Series {
    fn is(&self, case: Case, side: Side) -> bool {
        self.case == case && self.side == side
    }

    /// The CPU time of each round, in milliseconds for one operation.
    fn cpu(&self) -> impl Iterator<Item = f64> {
        self.loads
            .iter()
            .map(|load| load.cpu_per(self.case.counter))
    }

    fn cells(&self, to_cassmail: Option<f64>) -> Vec<String> {
        let cell = |figure: Option<f64>, decimals: usize| {
            figure.map_or_else(|| "-".to_owned(), |figure| format!("{figure:.decimals$}"))
        };
        let [least, most] = [f64::min, f64::max].map(|pick| cell(self.cpu().reduce(pick), 4));
        let (
            Case {
                what,
                counter,
                operation,
            },
            loads,
        ) = (self.case, || self.loads.iter());
        let latency = |which| median(loads().map(|load| load.latency(operation, which)));
        vec![
            what.to_owned(),
            self.side.name().to_owned(),
            cell(median(self.cpu()), 4),
            format!("{least} to {most}"),
            cell(to_cassmail, 2),
            cell(median(loads().map(|load| load.rate(counter))), 0),
            cell(latency("p50"), 2),
            cell(latency("p99"), 2),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const POLL: Case = Case::of_polls("poll");
    const MAIL: Case = Case::of_mails("mail");

    fn load(cpu_seconds: f64) -> Load {
        Load(json!({
            "counts": { "sessions": 1000, "mails": 500 },
            "server": { "user_seconds": cpu_seconds },
        }))
    }

    #[test]
    fn a_ratio_is_the_median_of_those_of_the_rounds() {
        let mut comparison = Comparison::default();
        for (own, peer) in [(1.0, 4.0), (2.0, 8.0), (3.0, 3.0)] {
            comparison.add(POLL, Side::Cassmail, load(own));
            comparison.add(POLL, Side::Peer, load(peer));
        }
        let ratio = |case, side| comparison.ratio(case, side, Side::Cassmail);
        assert_eq!(ratio(POLL, Side::Peer), Some(4.0));
        assert_eq!(ratio(POLL, Side::Floor), None);
        assert_eq!(ratio(MAIL, Side::Peer), None);
    }

    #[test]
    fn the_servers_of_a_load_are_in_adjacent_rows() {
        let mut comparison = Comparison::default();
        for (side, seconds) in [(Side::Cassmail, 1.0), (Side::Peer, 3.0)] {
            comparison.add(POLL, side, load(seconds));
            comparison.add(MAIL, side, load(seconds));
        }
        let text = comparison.table().text().replace(' ', "");
        let rows: Vec<_> = text.lines().skip(2).collect();
        let expected = [
            "|poll|cassmail|1.0000|1.0000to1.0000|1.00|0|0.00|0.00|",
            "|poll|peer|3.0000|3.0000to3.0000|3.00|0|0.00|0.00|",
            "|mail|cassmail|2.0000|2.0000to2.0000|1.00|0|0.00|0.00|",
            "|mail|peer|6.0000|6.0000to6.0000|3.00|0|0.00|0.00|",
        ];
        assert_eq!(rows, expected);
    }
}
