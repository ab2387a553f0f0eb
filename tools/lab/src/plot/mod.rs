//! Draws line plots as SVG for the documents.
//!
//! The same figures always give the same bytes. A plot has its own background, which follows the
//! reader's color scheme, so it is readable on light and dark pages. Series differ in the shape of
//! their markers as well as in color.

mod axis;
mod svg;

use std::fs;

use anyhow::{Context as _, Result};
use xtask::command::{root, say};

pub(crate) use axis::Axis;

/// The folder of all pictures of the documents.
const FOLDER: &str = "docs/img";

/// A line plot.
#[derive(Debug, Clone)]
pub(crate) struct Plot {
    pub(crate) title: String,
    pub(crate) x: Axis,
    pub(crate) y: Axis,
    pub(crate) series: Vec<Series>,
    pub(crate) events: Vec<Event>,
}

/// One line, with its name in the legend.
#[derive(Debug, Clone)]
pub(crate) struct Series {
    pub(crate) name: String,
    pub(crate) style: Style,
    /// In the order in which they are connected. A point that is not finite is left out.
    pub(crate) points: Vec<Point>,
}

/// How a series is drawn.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Style {
    /// A line with a marker at each point, for a few measurements.
    Markers,
    /// A line alone, for a time series.
    Line,
    /// A dashed gray line, for a limit or an ideal.
    Reference,
}

/// A figure of a series.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Point {
    pub(crate) x: f64,
    pub(crate) y: f64,
    /// The ends of its spread bar. There is no bar if they are equal.
    pub(crate) low: f64,
    pub(crate) high: f64,
}

/// A labeled vertical line, such as the moment of a failure.
#[derive(Debug, Clone)]
pub(crate) struct Event {
    pub(crate) x: f64,
    pub(crate) label: String,
}

impl Point {
    /// A point without a spread bar.
    pub(crate) fn new(x: f64, y: f64) -> Self {
        Self {
            x,
            y,
            low: y,
            high: y,
        }
    }
}

impl Plot {
    /// The plot as an SVG document.
    pub(crate) fn svg(&self) -> String {
        svg::draw(self)
    }

    /// Writes `docs/img/NAME.svg`; returns the Markdown that shows it in docs/engineering.
    pub(crate) fn write(&self, name: &str) -> Result<String> {
        let file = format!("{FOLDER}/{name}.svg");
        fs::write(root().join(&file), self.svg())
            .with_context(|| format!("cannot write {file}"))?;
        say(&format!("wrote {file}"));
        Ok(format!("![{}](../img/{name}.svg)\n", self.title))
    }
}
