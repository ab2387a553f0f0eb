//! Measures IMAP, in parts that each have their own servers.

mod cassandra;
mod comparison;
mod embedded;
mod erasure;
mod limits;
mod mail;
mod neighbours;
mod operations;
mod phones;
mod server;

use anyhow::Result;
use serde_json::json;
use xtask::command::say;

use super::certificate::Certificate;
use super::generator::Generator;
use super::machine::MachineInfo;
use super::options::Options;
use super::place::Place;
use super::report::{Table, write_json, write_section};
pub(super) use server::{imap_settings, log_in};

/// A part of the benchmark. Its section in the document is its name after `imap-`.
struct Part {
    name: &'static str,
    measure: fn(&Bench, &Place) -> Result<PartReport>,
}

const PARTS: [Part; 7] = [
    Part {
        name: "operations",
        measure: embedded::measure_usual_folder,
    },
    Part {
        name: "large",
        measure: embedded::measure_large_folder,
    },
    Part {
        name: "cassandra",
        measure: cassandra::measure,
    },
    Part {
        name: "neighbours",
        measure: neighbours::measure,
    },
    Part {
        name: "phones",
        measure: phones::measure,
    },
    Part {
        name: "limits",
        measure: limits::measure,
    },
    Part {
        name: "erasure",
        measure: erasure::measure,
    },
];

/// What all parts use.
struct Bench<'o> {
    options: &'o Options,
    generator: Generator,
    certificate: Certificate,
}

/// The results of a part.
struct PartReport {
    tables: Vec<Table>,
    /// A sentence on the conditions.
    note: String,
}

pub(super) fn part_names() -> [&'static str; PARTS.len()] {
    PARTS.map(|part| part.name)
}

/// Measures the parts with these names, or all, and prints their tables. Fails if an answer is
/// wrong, or a client is not served.
pub(super) fn run(options: &Options, names: &[String]) -> Result<()> {
    let place = Place::prepare(options)?;
    let bench = Bench {
        options,
        generator: Generator::new(&place)?,
        certificate: Certificate::create(place.path()),
    };
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();

    let default_file = place.target.join("bench-imap.json");
    let mut json = json!({ "quick": options.quick, "machine": machine.json() });
    let is_chosen = |part: &&Part| names.is_empty() || names.iter().any(|name| name == part.name);
    for part in PARTS.iter().filter(is_chosen) {
        say(&format!("part: {}", part.name));
        let report = place.in_new_folder(|place| (part.measure)(&bench, place))?;

        let tables: Vec<_> = report.tables.iter().map(Table::text).collect();
        let machine = machine.line(options);
        let text = format!("{}\n{machine}{}\n", tables.join("\n"), report.note);
        say(&format!("\n{text}"));

        json[part.name] = json!(report.tables);
        write_json(options.json.as_deref().unwrap_or(&default_file), &json)?;
        if options.write {
            write_section(&format!("imap-{}", part.name), &text)?;
        }
    }
    Ok(())
}

impl Bench<'_> {
    /// An amount of work, of which a quick run does a hundredth.
    fn scaled(&self, amount: u32) -> u32 {
        if self.options.quick {
            amount / 100
        } else {
            amount
        }
    }

    fn rounds(&self) -> u32 {
        let usual = if self.options.quick { 1 } else { 3 };
        self.options.rounds.unwrap_or(usual)
    }
}
