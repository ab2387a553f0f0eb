//! Reads the outcome of a guided run from libFuzzer's log, and puts it into the table of all runs.

use std::fmt;

use crate::bench::Table;

const HEADINGS: [&str; 6] = ["target", "seconds", "inputs", "edges", "found", "commit"];

/// The outcome of a guided run. A figure that the log lacks is "?".
pub(super) struct Outcome {
    pub(super) target: String,
    pub(super) is_clean: bool,
    seconds: String,
    inputs: String,
    edges: String,
}

impl Outcome {
    pub(super) fn read(target: &str, log: &str, is_clean: bool) -> Self {
        let word_after = |label: &str| {
            let (_, rest) = log.rsplit_once(label)?;
            rest.split_whitespace().next()
        };
        let figure = |label: &str| word_after(label).unwrap_or("?").to_owned();
        Self {
            target: target.to_owned(),
            is_clean,
            seconds: figure(" runs in "),
            inputs: figure("stat::number_of_executed_units:"),
            edges: figure(" cov: "),
        }
    }

    fn found(&self) -> &'static str {
        if self.is_clean { "nothing" } else { "a fault" }
    }

    fn row(&self, commit: &str) -> Vec<String> {
        let cells: [&str; HEADINGS.len()] = [
            &self.target,
            &self.seconds,
            &self.inputs,
            &self.edges,
            self.found(),
            commit,
        ];
        cells.map(str::to_owned).into()
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{}: found {} with {} inputs in {} seconds, which reached {} edges",
            self.target,
            self.found(),
            self.inputs,
            self.seconds,
            self.edges
        )
    }
}

/// The table with a row for each of `targets`: that of `outcome`, or the one in the `earlier` text.
pub(super) fn table(targets: &[&str], earlier: &str, outcome: &Outcome, commit: &str) -> Table {
    let mut table = Table::new(&HEADINGS);
    for &target in targets {
        let row = if target == outcome.target {
            outcome.row(commit)
        } else {
            row_in(earlier, target).unwrap_or_else(|| row_without_run(target))
        };
        table.row(row);
    }
    table
}

fn row_in(text: &str, target: &str) -> Option<Vec<String>> {
    let cells = |row: &str| -> Vec<String> {
        let cells = row.split('|');
        cells.map(|cell| cell.trim().to_owned()).collect()
    };
    text.lines()
        .filter_map(|line| line.strip_prefix('|')?.strip_suffix('|'))
        .map(cells)
        .find(|row| row[0] == target)
}

fn row_without_run(target: &str) -> Vec<String> {
    let cells: [&str; HEADINGS.len()] = [target, "0", "0", "0", "not run", ""];
    cells.map(str::to_owned).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: &str = "#3\tNEW    cov: 10 ft: 12 corp: 2/3b lim: 4 exec/s: 0 rss: 30Mb\n\
        #9\tDONE   cov: 95 ft: 123 corp: 20/31b lim: 4 exec/s: 3 rss: 30Mb\n\
        Done 9000 runs in 3 second(s)\nstat::number_of_executed_units: 9000\n";

    #[test]
    fn a_run_replaces_only_the_row_of_its_target() {
        let targets = ["dots", "lines", "mbox"];
        let runs = [
            (Outcome::read("dots", "", false), "0123abcd"),
            (Outcome::read("mbox", "", false), "0123abcd"),
            (Outcome::read("dots", LOG, true), "4567cdef"),
        ];

        let mut text = "| removed | 1 | 1 | 1 | nothing | 89abcdef |".to_owned();
        for (outcome, commit) in runs {
            text = table(&targets, &text, &outcome, commit).text();
        }

        let expected = "\
| target | seconds | inputs | edges | found   | commit   |
|--------|---------|--------|-------|---------|----------|
| dots   | 3       | 9000   | 95    | nothing | 4567cdef |
| lines  | 0       | 0      | 0     | not run |          |
| mbox   | ?       | ?      | ?     | a fault | 0123abcd |
";
        assert_eq!(text, expected);
    }
}
