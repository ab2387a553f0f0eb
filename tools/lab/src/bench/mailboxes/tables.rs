//! The tables of costs and of commands, with a column for each installation.

use super::commands::Timing;
use super::turn::{PARTS, PartCost, Turn};
use crate::bench::report::Table;
use crate::bench::spread::Spread;

/// The results of one installation.
#[derive(Debug, Default)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) turns: Vec<Turn>,
    /// The mails that were acknowledged, and then fetched whole and once.
    pub(super) verified: u64,
    /// The peak memory of cassmail in bytes.
    pub(super) peak_memory: u64,
    pub(super) commands: Vec<Timing>,
}

impl Column {
    fn median(&self, part: usize, figure: fn(&PartCost) -> f64) -> f64 {
        Spread::of(self.turns.iter().map(|turn| figure(&turn[part]))).median
    }

    /// The processor time of each turn, divided by that of the same turn in another column.
    fn relative_cpu(&self, base: &Self) -> Spread {
        let pairs = self.turns.iter().zip(&base.turns);
        Spread::of(pairs.map(|(own, base)| cpu_ms(own) / cpu_ms(base)))
    }
}

fn cpu_ms(turn: &Turn) -> f64 {
    turn.iter()
        .map(|part| (part.cassmail_ms + part.cassandra_ms) * f64::from(part.operations))
        .sum()
}

pub(super) fn costs(columns: &[Column]) -> Table {
    let mut table = table_of("mailboxes", columns);
    for (part, name) in PARTS.iter().enumerate() {
        table.row(row(&format!("{name}: requests"), columns, |column| {
            format!("{:.2}", column.median(part, |cost| cost.requests))
        }));
        table.row(row("CPU ms, cassmail + Cassandra", columns, |column| {
            let cassmail = column.median(part, |cost| cost.cassmail_ms);
            let cassandra = column.median(part, |cost| cost.cassandra_ms);
            format!("{cassmail:.2} + {cassandra:.2}")
        }));
    }

    table.row(row("CPU of the whole load, times", columns, |column| {
        column.relative_cpu(&columns[0]).cell(2)
    }));
    table.row(row("peak memory of cassmail, MiB", columns, |column| {
        (column.peak_memory >> 20).to_string()
    }));
    table.row(row(
        "mails, all fetched whole and once",
        columns,
        |column| column.verified.to_string(),
    ));
    table
}

pub(super) fn commands(columns: &[Column]) -> Table {
    let mut table = table_of("seconds", columns);
    for (index, (name, _)) in columns[0].commands.iter().enumerate() {
        table.row(row(name, columns, |column| {
            format!("{:.2}", column.commands[index].1.as_secs_f64())
        }));
    }
    table
}

fn table_of(title: &str, columns: &[Column]) -> Table {
    let names = columns.iter().map(|column| column.name.as_str());
    Table::new(&[title].into_iter().chain(names).collect::<Vec<_>>())
}

fn row(name: &str, columns: &[Column], cell: impl Fn(&Column) -> String) -> Vec<String> {
    [name.to_owned()]
        .into_iter()
        .chain(columns.iter().map(cell))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_speed_of_the_machine_in_a_turn_does_not_change_a_comparison() {
        let turn = |cassandra_ms| {
            [PartCost {
                operations: 10,
                cassandra_ms,
                ..PartCost::default()
            }; PARTS.len()]
        };
        let column = |factor: f64| Column {
            turns: [1.0, 3.0, 2.0]
                .map(|slowness| turn(slowness * factor))
                .into(),
            ..Column::default()
        };

        let table = costs(&[column(1.0), column(1.25)]).text();
        assert!(table.contains("| 1.25 (1.25 to 1.25) "), "{table}");
    }
}
