//! Measures how much a scrub reads from the Cassandra nodes for each message.

use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use serde_json::{Value, json};
use xtask::command::say;

use super::budgets::{self, BudgetLine};
use super::cluster::Ring;
use super::machine::MachineInfo;
use super::options::Options;
use super::place::{Build, Place};
use super::process::Process;
use super::report::{write_json, write_section};

const RUN_TIMEOUT: Duration = Duration::from_hours(2);

/// The program creates a keyspace of its own, with one replica, and writes messages of past and
/// coming days: Cassandra would refuse both.
const WITHOUT_GUARDRAILS: &[&str] = &[
    "--yaml",
    "minimum_replication_factor_fail_threshold: -1",
    "--yaml",
    "maximum_timestamp_fail_threshold:",
];

/// Fills a store, scrubs it, prints the tables, and fails if the budget is missed.
pub(super) fn run(options: &Options) -> Result<()> {
    let messages = options.number(0, if options.quick { 2_000 } else { 100_000 });
    // Octets are counted and not time, so the debug build of the tests will do.
    let words = ["--workspace", "--example", "scrubbed"];
    let place = Place::prepare_for(&options.folder, Build::Debug, &words)?;
    let machine = MachineInfo::look(place.path())?;
    machine.say_doubts();
    let ring = Ring::start(
        options.net,
        "1x3",
        &[&["--jit", "full"], WITHOUT_GUARDRAILS].concat(),
    )?;
    let (filled, scrubbed) = live(&place, &ring, messages)?;

    let read = BudgetLine {
        budget: budgets::SCRUB_READ,
        measured: read_for_each(&filled, &scrubbed),
    };
    let text = tables(read, &filled, &scrubbed, &machine);
    say(&format!("\n{text}"));
    let json = json!({
        "quick": options.quick,
        "machine": machine.json(),
        "budgets": [read.json()],
        "filled": filled,
        "scrubbed": scrubbed,
    });
    let beside = place.target.join("bench-scrub.json");
    write_json(options.json.as_deref().unwrap_or(&beside), &json)?;
    if options.write {
        write_section("scrub", &text)?;
    }
    budgets::judge(&[read])
}

/// The reports of the program about the store and about the scrub.
fn live(place: &Place, ring: &Ring, messages: u32) -> Result<(Value, Value)> {
    let nodes = ring.nodes()?;
    let node = nodes.first().context("there is no node")?;
    say(&format!("a scrub of {messages} messages"));
    let mut command = Command::new(place.program("examples/scrubbed"));
    command.args([&node.address.to_string(), "bench", &messages.to_string()]);
    let (output, complaints) = (place.path().join("scrub"), place.path().join("complaints"));
    let mut running = Process::start_apart("scrubbed", command, &output, &complaints)?;
    let status = running.wait(RUN_TIMEOUT)?;
    if !status.success() {
        let said = fs::read_to_string(&complaints).unwrap_or_default();
        bail!("the scrub ended with {status}: {said}");
    }
    let said = fs::read_to_string(&output)?;
    let mut lines = said.lines().map(serde_json::from_str);
    let mut line = || {
        lines
            .next()
            .context("nothing was measured")?
            .context("no JSON")
    };
    Ok((line()?, line()?))
}

/// In KiB. Three nodes each have a third of the data; the node that is asked reads its own part
/// without sending it.
fn read_for_each(filled: &Value, scrubbed: &Value) -> Option<f64> {
    let sent = scrubbed["sent"].as_f64()?;
    Some(sent * 1.5 / filled["messages"].as_f64()? / 1024.0)
}

fn tables(read: BudgetLine, filled: &Value, scrubbed: &Value, machine: &MachineInfo) -> String {
    let figure = |of: &Value, what: &str| of[what].as_f64().unwrap_or_default();
    format!(
        "{}\n{:.0} messages of {:.0} MiB in all; the scrub found {:.0} listing rows and {:.0} \
         chunks.\n\n{}",
        budgets::table(&[read]).text(),
        figure(filled, "messages"),
        figure(filled, "mebibytes"),
        figure(scrubbed, "rows"),
        figure(scrubbed, "chunks"),
        machine.table().text()
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::read_for_each;

    #[test]
    fn reads_of_the_coordinator_are_counted() {
        let (filled, scrubbed) = (json!({ "messages": 100 }), json!({ "sent": 204_800 }));
        assert_eq!(read_for_each(&filled, &scrubbed), Some(3.0));
        assert_eq!(read_for_each(&filled, &json!({})), None);
    }
}
