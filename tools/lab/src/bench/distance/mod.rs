//! Measures mail between two data centers whose link has a delay and a rate.

mod burst;
mod centers;
mod latency;
mod overload;
mod stream;
mod watch;

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use serde_json::json;
use xtask::command::say;

use super::contestant::Contestant;
use super::machine::MachineInfo;
use super::options::Options;
use super::place::Place;
use super::report::{DETAILS, Table, write_json, write_section};
use crate::cassandra::Shape;
use crate::plot::Plot;
use centers::Centers;

/// The link of the burst and of the overload.
const THIN_LINK: Shape = Shape::new(30, THIN_MEGABITS);
const THIN_MEGABITS: u32 = 20;

/// The size of a mail with an attachment, in bytes.
const ATTACHMENT_SIZE: u32 = 5_000_000;

#[derive(Args)]
pub(super) struct Selection {
    #[arg(default_values = ["latency", "burst", "overload"])]
    parts: Vec<Part>,
    /// The cluster of Cassandra.
    #[arg(long, default_value = "2x1", value_parser = ["2x1", "2x3"])]
    layout: String,
    /// The cases of the burst.
    #[arg(long, value_delimiter = ',', default_value = "one,two,checked,memory")]
    cases: Vec<burst::Case>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Part {
    /// The time to 250 against distance, and round trips.
    Latency,
    /// Sixteen attachments at once on 20 Mbit/s.
    Burst,
    /// A cut; then twice the mail that the link carries, for 10 --minutes (0: only the cut).
    Overload,
}

/// The columns that are shown only in the details.
const DETAIL_COLUMNS: [&str; 7] = [
    "build",
    "ms without distance",
    "MB later",
    "longest wait, s",
    "deferred",
    "degraded",
    "not whole in dc2",
];

/// The results of a part.
#[derive(Default)]
struct PartReport {
    tables: Vec<Table>,
    plot: Option<Plot>,
    failures: Vec<String>,
}

impl PartReport {
    /// The text of all tables, without these columns.
    fn tables_without(&self, columns: &[&str]) -> String {
        self.tables
            .iter()
            .map(|table| table.without(columns).text())
            .collect::<Vec<_>>()
            .join("\n")
    }

    /// Records a failure of the main build. The other build is only reported.
    fn fail_if(&mut self, has_failed: bool, build: &str, failure: String) {
        if has_failed && build == Contestant::MAIN {
            self.failures.push(failure);
        }
    }
}

/// Measures each part on a new cluster, and prints its tables.
pub(super) fn run(options: &Options, selection: &Selection) -> Result<()> {
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    let conditions = format!("{}Layout {}.\n", machine.line(options), selection.layout);

    let mut json = json!({ "machine": machine.json() });
    let default_file = place.target.join("bench-distance.json");
    let mut failures = Vec::new();
    for part in &selection.parts {
        let (section, report) = measure(*part, options, selection, &place)?;
        let summary = report.tables_without(&DETAIL_COLUMNS);
        let details = report.tables_without(&[]);
        let mut text = format!("{summary}\n{conditions}{DETAILS}{details}");
        say(&format!("\n{text}"));

        json[section] = json!(report.tables);
        write_json(options.json.as_deref().unwrap_or(&default_file), &json)?;
        if options.write {
            if let Some(plot) = &report.plot {
                text = format!("{}\n{text}", plot.write("distance")?);
            }
            write_section(section, &text)?;
        } else if let Some(plot) = &report.plot {
            let file = place.target.join("distance.svg");
            std::fs::write(&file, plot.svg())?;
            say(&format!("a plot is in {}", file.display()));
        }
        failures.extend(report.failures);
    }

    ensure!(failures.is_empty(), "{}", failures.join("; "));
    Ok(())
}

/// Returns the name of the part's section in the document, and its results.
fn measure(
    part: Part,
    options: &Options,
    selection: &Selection,
    place: &Place,
) -> Result<(&'static str, PartReport)> {
    let rounds = options.rounds.unwrap_or(if options.quick { 1 } else { 3 });
    let minutes = options
        .minutes
        .unwrap_or(if options.quick { 1 } else { 10 });

    let centers = Centers::start(options, place, &selection.layout)?;
    let (section, report) = match part {
        Part::Latency => ("distance-latency", latency::measure(&centers, rounds)),
        Part::Burst => ("distance-burst", burst::measure(&centers, &selection.cases)),
        Part::Overload => ("distance-overload", overload::measure(&centers, minutes)),
    };

    if !report
        .as_ref()
        .is_ok_and(|report| report.failures.is_empty())
    {
        centers.keep_files();
    }
    Ok((section, report?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_main_build_can_fail() {
        let mut report = PartReport::default();
        report.fail_if(true, "other", "a".into());
        report.fail_if(false, Contestant::MAIN, "b".into());
        report.fail_if(true, Contestant::MAIN, "c".into());
        assert_eq!(report.failures, ["c"]);
    }
}
