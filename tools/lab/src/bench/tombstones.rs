//! Ten days of a mailbox that is fetched and emptied every hour, in minutes. That is a queue, the
//! worst case for Cassandra.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use cassmail_testbed::Process;
use serde_json::{Value, json};
use xtask::command::say;

use super::cluster::Ring;
use super::machine::MachineInfo;
use super::options::Options;
use super::place::{Build, Place};
use super::report::{DETAILS, Table, save};
use super::summary::{self, Figure, Quantity};

const TOMBSTONES_READ: Quantity =
    Quantity::new("most tombstones in a listing", "", 0).at_most(1000.0);
const TOMBSTONES_TIME: Quantity = Quantity::new("time of a listing, old / new mailbox", "times", 2);

const RUN_TIMEOUT: Duration = Duration::from_hours(1);

/// Runs the days, prints the tables, and fails if tombstones pile up.
pub(super) fn run(options: &Options, days: Option<u32>, mails: Option<u32>) -> Result<()> {
    let (days, mails) = if options.quick {
        (days.unwrap_or(1), mails.unwrap_or(2_000))
    } else {
        (days.unwrap_or(10), mails.unwrap_or(10_000))
    };
    let words = "--package cassmail-store-cassandra --example tombstones";
    let words: Vec<&str> = words.split(' ').collect();
    let place = Place::prepare_for(&options.folder, Build::Dist, &words)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    let ring = Ring::start(options.net, "1x1", &["--jit", "full"])?;
    let lines = live(&place, &ring, days, mails)?;
    let (end, of_days) = lines.split_last().context("nothing was measured")?;

    let main_figures = main_figures(end, of_days);
    let text = tables(&main_figures, end, of_days, &machine.line(options));
    say(&format!("\n{text}"));
    let json = json!({
        "quick": options.quick,
        "machine": machine.json(),
        "mails_a_day": mails,
        "summary": main_figures.iter().map(Figure::json).collect::<Vec<_>>(),
        "days": of_days,
        "end": end,
    });
    save(&place, options, "tombstones", &json, &text)?;
    summary::check(&main_figures)
}

/// The reports of the program after each day and at the end.
fn live(place: &Place, ring: &Ring, days: u32, mails: u32) -> Result<Vec<Value>> {
    let nodes = ring.nodes()?;
    let node = nodes.first().context("there is no node")?;
    say(&format!("{days} days of {mails} mails"));
    let mut command = Command::new(place.program("examples/tombstones"));
    command
        .arg(node.address.to_string())
        .arg("bench")
        .args([days.to_string(), mails.to_string()]);
    let (output, complaints) = (place.path().join("days"), place.path().join("complaints"));
    let running = Process::start_with(&mut command, Stdio::null(), &output, &complaints)?;
    let status = running.finish(RUN_TIMEOUT)?;
    if !status.success() {
        let said = fs::read_to_string(&complaints).unwrap_or_default();
        bail!("the days ended with {status}: {said}");
    }
    let said = fs::read_to_string(&output)?;
    let lines = said
        .lines()
        .map(|line| serde_json::from_str(line).context("no JSON"));
    lines.collect()
}

fn main_figures(end: &Value, days: &[Value]) -> Vec<Figure> {
    let read = days
        .iter()
        .filter_map(|day| day["tombstones_most"].as_f64());
    let (used, fresh) = (end["used_ms"].as_f64(), end["fresh_ms"].as_f64());
    vec![
        TOMBSTONES_READ.of(read.max_by(f64::total_cmp)),
        TOMBSTONES_TIME.of(used.zip(fresh).map(|(used, fresh)| used / fresh)),
    ]
}

fn tables(main_figures: &[Figure], end: &Value, days: &[Value], machine: &str) -> String {
    let held = summary::table(main_figures);
    let mut table = Table::new(&[
        "day",
        "read, most",
        "read, mean",
        "buckets, most",
        "emptied: ms",
        "one partition: read",
        "emptied: ms",
    ]);
    for day in days {
        let whole = |what: &str| match day[what].as_f64() {
            Some(figure) => format!("{figure:.0}"),
            None => "fails".to_owned(),
        };
        let time = |what: &str| match day[what].as_f64() {
            Some(figure) => format!("{figure:.1}"),
            None => "fails".to_owned(),
        };
        table.row(vec![
            whole("day"),
            whole("read_most"),
            whole("read_mean"),
            whole("buckets_most"),
            time("listing_ms"),
            whole("one_partition_read"),
            time("one_partition_ms"),
        ]);
    }
    let figure = |what: &str| end[what].as_f64().unwrap_or_default();
    format!(
        "{}\n{machine}{DETAILS}Listing {:.0} mails takes {:.1} ms at the end, and {:.1} ms in a \
         new mailbox.\n\n{}",
        held.text(),
        figure("mails"),
        figure("used_ms"),
        figure("fresh_ms"),
        table.text(),
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{main_figures, summary};

    #[test]
    fn a_slow_listing_passes_but_tombstones_that_pile_up_fail() {
        let end = json!({ "used_ms": 50, "fresh_ms": 1 });
        let check =
            |read| summary::check(&main_figures(&end, &[json!({ "tombstones_most": read })]));
        assert!(check(900).is_ok());
        assert!(check(1001).is_err());
    }
}
