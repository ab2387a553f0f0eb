//! Summarizes the repetitions of a measurement: their median, and how far they are apart.

use super::report::median;
use crate::plot::Point;

/// The median, the lowest and the highest of some figures.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Spread {
    pub(super) median: f64,
    low: f64,
    high: f64,
}

impl Spread {
    /// Without figures, all three are zero.
    pub(super) fn of(figures: impl Iterator<Item = f64>) -> Self {
        let figures: Vec<f64> = figures.collect();
        let all = || figures.iter().copied();
        Self {
            median: median(all()).unwrap_or_default(),
            low: all().reduce(f64::min).unwrap_or_default(),
            high: all().reduce(f64::max).unwrap_or_default(),
        }
    }

    /// The cell of a table: `12 (10 to 15)`.
    pub(super) fn cell(self, decimals: usize) -> String {
        let Self { median, low, high } = self;
        format!("{median:.decimals$} ({low:.decimals$} to {high:.decimals$})")
    }

    /// A point of a plot, with its spread bar.
    pub(super) fn at(self, x: f64) -> Point {
        Point {
            low: self.low,
            high: self.high,
            ..Point::new(x, self.median)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Spread;

    fn spread(figures: [f64; 3]) -> Spread {
        Spread::of(figures.into_iter())
    }

    #[test]
    fn a_cell_has_the_median_and_both_extremes() {
        assert_eq!(spread([15.0, 10.04, 12.0]).cell(1), "12.0 (10.0 to 15.0)");
    }
}
