//! Measures for the design of cassmail: which settings of Cassandra matter under a load that mostly
//! writes, how cost grows, and how much code a scalable store saves the mail server.

mod measure;
mod parts;
mod results;
mod variant;

use std::time::Duration;

use anyhow::Result;
use serde_json::Value;
use xtask::command::say;

use super::clock;
use super::machine::MachineInfo;
use super::options::Options;
use super::place::Place;
use super::report::{Table, write_section_of};
use measure::{LoadTimes, MeasurementOptions};
use results::Results;
use variant::ALL;

const DOCUMENT: &str = "docs/engineering/evaluation.md";

/// Cassandra layouts, with the number of nodes.
const LAYOUTS: [(&str, &str); 3] = [("1x1", "1"), ("1x3", "3"), ("2x3", "6")];
const SERVER_COUNTS: [usize; 3] = [1, 2, 4];
const MAILBOX_COUNTS: [u32; 3] = [10, 1_000, 100_000];

const WHOLE: LoadTimes = LoadTimes {
    warm_up: 30,
    load: 10,
};
const QUICK: LoadTimes = LoadTimes {
    warm_up: 2,
    load: 2,
};

/// Measures what has no result yet, as long as there is time, and prints the tables.
pub(super) fn run(options: &Options) -> Result<()> {
    let times = if options.quick { QUICK } else { WHOLE };
    let (machine, target) = {
        let place = Place::prepare(&options.folder)?;
        (MachineInfo::look(place.path())?, place.target.clone())
    };
    machine.say_doubts();
    let name = if options.quick {
        "bench-tuning-quick.json"
    } else {
        "bench-tuning.json"
    };
    let minutes = options
        .minutes
        .map(|minutes| Duration::from_mins(minutes.into()));
    let until = minutes.map(|minutes| clock::now() + minutes);
    let file = options.json.clone().unwrap_or_else(|| target.join(name));
    let mut results = Results::open(file, until)?;
    let bench = MeasurementOptions {
        folder: &options.folder,
        net: options.net,
        times,
    };
    let sections = [
        ("parts", parts::table()?.text()),
        ("settings", settings(&mut results, bench)?.text()),
        ("nodes", nodes(&mut results, bench)?.text()),
        ("mailboxes", mailboxes(&mut results, bench)?.text()),
        ("machine", machine.table().text()),
    ];
    for (name, text) in &sections {
        say(&format!("\n{name}\n\n{text}"));
        if options.write {
            write_section_of(DOCUMENT, name, text)?;
        }
    }
    Ok(())
}

/// Compares each setting with the recommendation.
fn settings(results: &mut Results, bench: MeasurementOptions) -> Result<Table> {
    let mut table = Table::new(&[
        "setting",
        "value",
        "mails/s",
        "p99 ms",
        "CPU ms per mail",
        "KiB written per mail",
        "CPU ms per poll",
        "CPU ms per removed message",
    ]);
    for variant in &ALL {
        let Some(found) = results.get(&variant.name(), || bench.vary(variant))? else {
            continue;
        };
        let accept = &found["accept"];
        table.row(vec![
            variant.setting.to_owned(),
            variant.value.to_owned(),
            cell(&accept["per_second"], 0),
            cell(&accept["p99_ms"], 1),
            format!("{:.3}", cpu(accept)),
            cell(&accept["written_kib"], 1),
            format!("{:.3}", cpu(&found["poll"])),
            format!("{:.3}", cpu(&found["drain"])),
        ]);
    }
    Ok(table)
}

/// The cost of a mail with more Cassandra nodes and more servers. All share the processors, so the
/// cost of a mail is compared, not the mails per second.
fn nodes(results: &mut Results, bench: MeasurementOptions) -> Result<Table> {
    let mut table = Table::new(&[
        "Cassandra nodes",
        "cassmail nodes",
        "CPU ms per mail, cassmail",
        "CPU ms per mail, Cassandra",
        "requests per mail",
    ]);
    for (layout, number) in LAYOUTS {
        let name = format!("{layout}, all numbers of servers");
        let Some(found) = results.get(&name, || bench.spread(layout, &SERVER_COUNTS))? else {
            continue;
        };
        for (place, servers) in SERVER_COUNTS.iter().enumerate() {
            let mut row = vec![number.to_owned(), servers.to_string()];
            row.extend(costs(&found[place]));
            table.row(row);
        }
    }
    Ok(table)
}

fn mailboxes(results: &mut Results, bench: MeasurementOptions) -> Result<Table> {
    let mut table = Table::new(&[
        "mailboxes",
        "CPU ms per mail, cassmail",
        "CPU ms per mail, Cassandra",
        "requests per mail",
    ]);
    for mailboxes in MAILBOX_COUNTS {
        let name = format!("{mailboxes} mailboxes");
        let Some(found) = results.get(&name, || bench.fill(mailboxes))? else {
            continue;
        };
        let mut row = vec![mailboxes.to_string()];
        row.extend(costs(&found));
        table.row(row);
    }
    Ok(table)
}

fn costs(found: &Value) -> [String; 3] {
    [
        cell(&found["cassmail_cpu_ms"], 3),
        cell(&found["cassandra_cpu_ms"], 3),
        cell(&found["requests"], 2),
    ]
}

/// The CPU time of servers and Cassandra together.
fn cpu(found: &Value) -> f64 {
    let part = |name: &str| found[name].as_f64().unwrap_or_default();
    part("cassmail_cpu_ms") + part("cassandra_cpu_ms")
}

fn cell(value: &Value, decimals: usize) -> String {
    format!("{:.decimals$}", value.as_f64().unwrap_or_default())
}
