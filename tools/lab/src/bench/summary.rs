//! The main figures of a benchmark.
//!
//! Speed is reported and never judged, since it depends on the machine. Only what is wrong on any
//! machine has a limit: lost mail, refused clients, and unbounded growth.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::report::Table;

/// Maximum memory of a process under any load. More means that a buffer grows with the load.
pub(super) const MAX_MEMORY_MIB: f64 = 150.0;

/// Something that is measured.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Quantity {
    what: &'static str,
    unit: &'static str,
    decimals: usize,
    limit: f64,
}

/// A quantity with its value; `None` if it was not measured.
#[derive(Debug, Clone, Copy)]
pub(super) struct Figure {
    quantity: Quantity,
    measured: Option<f64>,
}

impl Quantity {
    pub(super) const fn new(what: &'static str, unit: &'static str, decimals: usize) -> Self {
        Self {
            what,
            unit,
            decimals,
            limit: f64::INFINITY,
        }
    }

    /// Makes a value above the limit a failure of the benchmark.
    pub(super) const fn at_most(self, limit: f64) -> Self {
        Self { limit, ..self }
    }

    pub(super) fn of(self, measured: impl Into<Option<f64>>) -> Figure {
        Figure {
            quantity: self,
            measured: measured.into(),
        }
    }

    fn show(&self, value: f64) -> String {
        let text = format!("{value:.*} {}", self.decimals, self.unit);
        text.trim_end().to_owned()
    }
}

impl Figure {
    fn cell(&self) -> String {
        match self.measured {
            Some(value) => self.quantity.show(value),
            None => "not measured".to_owned(),
        }
    }

    fn failure(&self) -> Option<String> {
        let Quantity { what, limit, .. } = self.quantity;
        let actual = self.cell();
        let expected = self.quantity.show(limit);
        (self.measured? > limit).then(|| format!("{what}: {actual}, expected at most {expected}"))
    }

    pub(super) fn json(&self) -> Value {
        json!({ "what": self.quantity.what, "unit": self.quantity.unit, "measured": self.measured })
    }
}

pub(super) fn table(figures: &[Figure]) -> Table {
    let mut table = Table::new(&["what", "measured"]);
    for figure in figures {
        table.row(vec![figure.quantity.what.to_owned(), figure.cell()]);
    }
    table
}

/// Fails if a figure is above its limit.
pub(super) fn check(figures: &[Figure]) -> Result<()> {
    let failures: Vec<String> = figures.iter().filter_map(Figure::failure).collect();
    ensure!(failures.is_empty(), "{}", failures.join("; "));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIME: Quantity = Quantity::new("time", "ms", 1);
    const LOST: Quantity = Quantity::new("lost", "", 0).at_most(0.0);

    #[test]
    fn only_a_figure_above_a_limit_is_a_failure() {
        assert!(check(&[TIME.of(1e9), LOST.of(0.0)]).is_ok());
        let error = check(&[LOST.of(2.0)]).unwrap_err();
        assert_eq!(error.to_string(), "lost: 2, expected at most 0");
    }

    #[test]
    fn a_missing_figure_is_shown_as_not_measured() {
        assert_eq!(TIME.of(None).cell(), "not measured");
        assert_eq!(TIME.of(2.04).cell(), "2.0 ms");
    }
}
