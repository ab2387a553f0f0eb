//! Attacks a server, and measures how a normal client is served meanwhile.
//!
//! The limits are the defaults, and the attackers come from many addresses, so that most of them
//! are accepted; with `--exempt` there are no limits per source.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result};
use cassmail_testbed::Process;
use serde_json::{Value, json};
use xtask::command::say;

use super::cassmail::Cassmail;
use super::certificate::Certificate;
use super::generator::{PASSWORD, USERS};
use super::machine::MachineInfo;
use super::options::Options;
use super::place::{Place, free_ports};
use super::report::{DETAILS, Table, save};
use super::summary::{self, Figure, Quantity};

const HOSTILE_SLOWEST: Quantity = Quantity::new("slowest normal session", "ms", 0);
const HOSTILE_FAILED: Quantity = Quantity::new("failed normal sessions", "", 0).at_most(0.0);
const HOSTILE_IDLE_MEMORY: Quantity =
    Quantity::new("memory, 5000 idle connections, 500 with TLS", "MiB", 1);
const HOSTILE_MEMORY: Quantity =
    Quantity::new("peak memory", "MiB", 1).at_most(summary::MAX_MEMORY_MIB);
const HOSTILE_RETURN: Quantity = Quantity::new("memory, after / before", "times", 2).at_most(1.2);
const HOSTILE_LEFT: Quantity = Quantity::new("leaks of sockets or sessions", "", 0).at_most(0.0);

const ATTACK_TIMEOUT: Duration = Duration::from_mins(20);

/// Runs all attacks, prints the tables, and fails if the neighbour is refused or memory grows.
pub(super) fn run(options: &Options, seconds: Option<u32>, exempt: Exempt) -> Result<()> {
    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    let seconds = seconds.unwrap_or(if options.quick { 2 } else { 20 });
    let report = play(
        &place,
        exempt,
        seconds,
        if options.quick { 10 } else { 100 },
    )?;
    let main_figures = main_figures(&report);
    let text = tables(&main_figures, &report, &machine.line(options));
    say(&format!("\n{text}"));
    let json = json!({
        "quick": options.quick,
        "machine": machine.json(),
        "summary": main_figures.iter().map(Figure::json).collect::<Vec<_>>(),
        "report": report,
    });
    save(&place, options, "hostile", &json, &text)?;
    summary::check(&main_figures)
}

/// Whether limits per source hold for the attackers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exempt {
    /// As by default.
    None,
    /// All attackers are exempt from all limits but those of the process.
    All,
}

fn play(place: &Place, exempt: Exempt, seconds: u32, strength: u32) -> Result<Value> {
    let [readings] = free_ports()?;
    let more = format!(
        "{}[admin]\nmetrics_listen = \"127.0.0.1:{readings}\"\n",
        Certificate::create(place.path()).configuration()
    );
    let cassmail = Cassmail::install(place, "embedded", None, &more)?;
    cassmail.start_first()?.stop()?;
    let none = [("CASSMAIL_LIMITS__EXEMPT", "[]")];
    let environment = match exempt {
        Exempt::None => none.as_slice(),
        Exempt::All => &[],
    };
    let service = cassmail.start_with(environment)?;
    let victims = USERS[1..].join(",");
    let target = &service.target;
    let report = place.path().join("hostile.json");
    let mut command = Command::new(place.program("cassmail-bench"));
    command
        .arg("hostile")
        .args(["--smtp", &format!("127.0.0.1:{}", target.smtp.port)])
        .args(["--pop3", &format!("127.0.0.1:{}", target.pop3.port)])
        .args(["--readings", &format!("127.0.0.1:{readings}")])
        .args(["--neighbour", USERS[0], "--victims", &victims])
        .args(["--password", PASSWORD])
        .args(["--pid", &service.process.id().to_string()])
        .args(["--seconds", &seconds.to_string()])
        .args(["--strength", &strength.to_string(), "--json"])
        .arg(&report);
    // Failures are in the report, and are evaluated there.
    let playing = Process::start(&mut command, &place.path().join("played"))?;
    playing.finish(ATTACK_TIMEOUT)?;
    let said = fs::read_to_string(&report).context("the attackers left no report")?;
    service.stop()?;
    serde_json::from_str(&said).context("the report of the attackers")
}

fn scenes(report: &Value) -> &[Value] {
    report["scenes"].as_array().map_or(&[], Vec::as_slice)
}

fn main_figures(report: &Value) -> Vec<Figure> {
    let max_of = |figure: &dyn Fn(&Value) -> Option<f64>| {
        let figures = scenes(report).iter().map(figure);
        figures
            .collect::<Option<Vec<f64>>>()
            .and_then(|figures| figures.into_iter().max_by(f64::total_cmp))
    };
    let start = report["start"]["memory_mib"].as_f64();
    let is_idle = |scene: &&Value| {
        scene["name"]
            .as_str()
            .is_some_and(|name| name.contains("idle"))
    };
    let idle = scenes(report).iter().find(is_idle);
    vec![
        HOSTILE_SLOWEST.of(max_of(&|scene| scene["neighbour"]["slowest_ms"].as_f64())),
        HOSTILE_FAILED.of(max_of(&|scene| scene["neighbour"]["failures"].as_f64())),
        HOSTILE_IDLE_MEMORY.of(idle.and_then(|scene| scene["peak"]["memory_mib"].as_f64())),
        HOSTILE_MEMORY.of(max_of(&|scene| scene["peak"]["memory_mib"].as_f64())),
        HOSTILE_RETURN.of(report["end"]["memory_mib"]
            .as_f64()
            .zip(start)
            .map(|(end, start)| end / start)),
        HOSTILE_LEFT.of(max_of(&|scene| {
            scene["settled"]
                .as_bool()
                .map(|settled| f64::from(!settled))
        })),
    ]
}

fn tables(main_figures: &[Figure], report: &Value, machine: &str) -> String {
    let held = summary::table(main_figures);
    let mut table = Table::new(&[
        "scene",
        "attackers",
        "connections",
        "sent away",
        "served",
        "slowest, ms",
        "sockets, most",
        "MiB, most",
        "MiB after",
        "settled after",
    ]);
    for scene in scenes(report) {
        let whole = |value: &Value| format!("{:.0}", value.as_f64().unwrap_or(f64::NAN));
        let tenth = |value: &Value| format!("{:.1}", value.as_f64().unwrap_or(f64::NAN));
        let served = &scene["neighbour"];
        let count = |what: &str| served[what].as_u64().unwrap_or_default();
        table.row(vec![
            scene["name"].as_str().unwrap_or_default().to_owned(),
            whole(&scene["attackers"]),
            whole(&scene["connections"]),
            whole(&scene["sent_away"]),
            (count("deliveries") + count("polls")).to_string(),
            whole(&served["slowest_ms"]),
            whole(&scene["peak"]["sockets"]),
            tenth(&scene["peak"]["memory_mib"]),
            tenth(&scene["end"]["memory_mib"]),
            format!("{} s", tenth(&scene["settled_seconds"])),
        ]);
    }
    let memory = |when: &str| report[when]["memory_mib"].as_f64().unwrap_or(f64::NAN);
    format!(
        "{}\n{machine}{DETAILS}Memory at rest: {:.1} MiB before, {:.1} MiB after.\n\n{}",
        held.text(),
        memory("start"),
        memory("end"),
        table.text(),
    )
}
