//! Measures the embedded store, in parts that each have their own servers.

mod comparison;
mod peak;
mod restart;
mod servers;
mod users;

use anyhow::Result;
use serde_json::{Value, json};
use xtask::command::say;

use super::generator::Generator;
use super::machine::MachineInfo;
use super::options::Options;
use super::place::Place;
use super::report::{Table, write_json, write_section};
use super::summary::{self, Figure};

/// A part of the benchmark.
struct Part {
    /// Its name on the command line and in the JSON file.
    name: &'static str,
    /// Its section in the document.
    section: &'static str,
    measure: fn(&Bench) -> Result<PartReport>,
}

const PARTS: [Part; 3] = [
    Part {
        name: "peak",
        section: "embedded",
        measure: peak::measure,
    },
    Part {
        name: "users",
        section: "embedded-users",
        measure: users::measure,
    },
    Part {
        name: "restart",
        section: "embedded-restart",
        measure: restart::measure,
    },
];

/// What all parts use.
struct Bench<'o> {
    options: &'o Options,
    generator: Generator,
    place: Place,
    /// How often each load is measured; the median counts.
    rounds: u32,
}

/// The results of a part.
struct PartReport {
    lines: Vec<Figure>,
    /// The table that stands before `lines`.
    table: Option<Table>,
    /// The reports of the load generator.
    loads: Value,
    /// The names and versions of the servers that ran next to cassmail.
    peers: Option<String>,
}

pub(super) fn part_names() -> [&'static str; PARTS.len()] {
    PARTS.map(|part| part.name)
}

/// Measures the parts with these names, or all; prints their tables, and fails if polls are refused
/// or memory is not bounded.
pub(super) fn run(options: &Options, names: &[String]) -> Result<()> {
    let bench = Bench::prepare(options)?;
    let machine = MachineInfo::look(bench.place.path())?;
    machine.say_doubts();
    let default_file = bench.place.target.join("bench-embedded.json");
    let mut json = json!({
        "store": options.store,
        "quick": options.quick,
        "machine": machine.json(),
    });
    let mut lines = Vec::new();
    let is_chosen = |part: &&Part| names.is_empty() || names.iter().any(|name| name == part.name);
    for part in PARTS.iter().filter(is_chosen) {
        say(&format!("part: {}", part.name));
        let report = (part.measure)(&bench)?;
        let text = report.text(&machine, &bench);
        say(&format!("\n{text}"));
        json[part.name] = report.json();
        write_json(options.json.as_deref().unwrap_or(&default_file), &json)?;
        if options.write {
            write_section(part.section, &text)?;
        }
        lines.extend(report.lines);
    }
    summary::check(&lines)
}

impl<'o> Bench<'o> {
    fn prepare(options: &'o Options) -> Result<Self> {
        let place = Place::prepare(options)?;
        Ok(Self {
            options,
            generator: Generator::new(&place)?,
            place,
            rounds: options.rounds.unwrap_or(if options.quick { 1 } else { 3 }),
        })
    }

    /// The duration of a load.
    fn seconds(&self) -> u32 {
        if self.options.quick { 2 } else { 10 }
    }
}

impl PartReport {
    fn text(&self, machine: &MachineInfo, bench: &Bench) -> String {
        let lines = (!self.lines.is_empty()).then(|| summary::table(&self.lines));
        let tables: Vec<_> = self.table.iter().chain(&lines).map(Table::text).collect();
        let options = bench.options;
        let peers = self.peers.as_ref().map(|peers| format!(" Peers: {peers}."));
        // The rows name the amounts of a whole run.
        let note = if options.quick {
            " A quick run, which proves nothing."
        } else {
            ""
        };
        format!(
            "{}\n{}Store {}.{}{note}\n",
            tables.join("\n"),
            machine.line(options),
            options.store,
            peers.unwrap_or_default()
        )
    }

    fn json(&self) -> Value {
        json!({
            "peers": self.peers,
            "summary": self.lines.iter().map(Figure::json).collect::<Vec<_>>(),
            "loads": self.loads,
        })
    }
}
