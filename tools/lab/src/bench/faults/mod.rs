//! Tests a cluster under faults, and verifies afterwards that no acknowledged mail is lost: 2x3
//! Cassandra nodes, two cassmail servers in each data center, clients that deliver, fetch and
//! remove on both sides, users who send to another server, and ledgers of everything that was
//! acknowledged.

mod fault;
mod monitor;
mod remote_ledger;
mod result;
mod setup;

use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use serde_json::json;
use xtask::command::say;

use super::cluster::Ring;
use super::machine::MachineInfo;
use super::options::Options;
use super::place::Place;
use super::report::{DETAILS, Table, save};
use fault::ClusterFault;
use result::FaultResult;
use setup::FaultSetup;

/// Separate addresses, so that no other cluster is disturbed.
const NET: u8 = 246;

/// Runs all faults, or the named ones; fails if acknowledged mail was lost or removed mail came
/// back.
pub(super) fn run(options: &Options, names: &[String]) -> Result<()> {
    let faults = chosen(names)?;
    if faults.contains(&ClusterFault::ClockAhead) {
        // Without the library, fail now: the faults before that one take a long time.
        setup::install_faketime()?;
    }

    let place = Place::prepare(options)?;
    let machine = MachineInfo::look(place.path())?;
    let mut outcomes = Vec::new();
    let mut setup = FaultSetup::new(&place, ring(options)?)?;
    for fault in faults {
        say(&format!("fault: {}", fault.title()));
        match setup.go_through(fault, options.quick) {
            Ok(outcome) => {
                say(&format!("{}: {}", fault.name(), outcome.line()));
                outcomes.push(outcome);
            }
            Err(error) => {
                drop(setup);
                place.keep();
                return Err(error.context(fault.name()));
            }
        }
    }
    drop(setup);
    let text = table(&outcomes, &machine.line(options));
    say(&format!("\n{text}"));
    let json = json!({
        "machine": machine.json(),
        "faults": outcomes.iter().map(FaultResult::json).collect::<Vec<_>>(),
    });
    save(&place, options, "faults", &json, &text)?;
    Ok(())
}

/// A new cluster of two data centers, or the running one that was named.
fn ring(options: &Options) -> Result<Ring> {
    let Some(net) = options.running else {
        return Ring::start(NET, "2x3", &[]);
    };
    let ring = Ring::running(net)?;
    if ring.processes()?.len() != 6 {
        bail!("no six nodes run there: cargo lab cassandra start 2x3 --net {net}");
    }
    Ok(ring)
}

fn chosen(names: &[String]) -> Result<Vec<ClusterFault>> {
    if names.is_empty() {
        return Ok(fault::ALL.into());
    }
    let found = names.iter().map(|name| {
        let all: Vec<&str> = fault::ALL.iter().map(|fault| fault.name()).collect();
        ClusterFault::named(name)
            .with_context(|| format!("no fault is called {name}: {}", all.join(", ")))
    });
    found.collect()
}

fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}

fn table(outcomes: &[FaultResult], machine: &str) -> String {
    let mut faults = Table::new(&[
        "fault",
        "acknowledged",
        "removed",
        "errors",
        "longest gap dc1 / dc2",
        "healed after",
        "lost, back, corrupt",
        "to other servers",
        "reported",
        "arrived twice",
    ]);
    for outcome in outcomes {
        faults.row(outcome.cells());
    }
    let main = faults.without(&["removed", "to other servers", "reported"]);
    format!("{}\n{machine}{DETAILS}{}", main.text(), faults.text())
}
