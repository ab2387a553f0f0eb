//! The polls just after a start, when no password is cached: none of them may be refused.

use std::time::Duration;

use anyhow::Result;
use xtask::command::say;

use super::comparison::Side;
use super::servers::{Accounts, Instance};
use super::{Bench, PartReport};
use crate::bench::certificate::Certificate;
use crate::bench::generator::Load;
use crate::bench::measure::RUN_TIMEOUT;
use crate::bench::summary::{Figure, Quantity};

const RESTART_REFUSED: Quantity = Quantity::new("polls not served", "", 0).at_most(0.0);
const RESTART_CPU: Quantity = Quantity::new("CPU per poll", "ms", 2);
const RESTART_LATENCY: Quantity = Quantity::new("time of a poll, p99", "ms", 0);

/// Polls per second: those of 10,000 clients that poll once a minute.
const RATE: u32 = 167;

/// Maximum number of clients that wait at once. With few, the load generator would hold polls back
/// that a slow server has to refuse; the listener takes 5000.
const MAX_WAITING_CLIENTS: u32 = 4500;

pub(super) fn measure(bench: &Bench) -> Result<PartReport> {
    let usual = if bench.options.quick { 100 } else { 10_000 };
    let accounts = Accounts::first(bench.options.accounts.unwrap_or(usual));
    let place = bench.place.another()?;
    let certificate = Certificate::create(place.path());
    let instance = Instance::start(bench, &place, Side::Cassmail, &certificate)?;
    say(&format!("hashing {} passwords", accounts.count));
    instance.create(&place, accounts)?;
    let instance = instance.restart()?;
    let words = format!(
        "--login {} --tls implicit --mode poll --rate {RATE} --connections {}",
        accounts.words(),
        accounts.count.min(MAX_WAITING_CLIENTS),
    );
    let polls = bench
        .generator
        .start_visits(&[instance.target().pop3], &words)?;
    // Long enough for a server that checks ten passwords a second.
    let timeout = Duration::from_millis(100) * accounts.count;
    let load = polls.report(RUN_TIMEOUT + timeout)?;
    for (kind, error) in load.0["errors"].as_object().into_iter().flatten() {
        say(&format!("{kind}: {error}"));
    }
    Ok(PartReport {
        lines: lines(&load, accounts.count),
        table: None,
        loads: load.0,
        peers: None,
    })
}

fn lines(load: &Load, accounts: u32) -> Vec<Figure> {
    let served = u32::try_from(load.number("succeeded")).unwrap_or(u32::MAX);
    vec![
        RESTART_REFUSED.of(f64::from(accounts.saturating_sub(served))),
        RESTART_CPU.of(load.cpu_per("sessions")),
        RESTART_LATENCY.of(load.latency("session", "p99")),
    ]
}

#[cfg(test)]
mod tests {
    use crate::bench::summary;
    use serde_json::json;

    use super::*;

    #[test]
    fn one_poll_that_is_not_served_fails_the_benchmark() {
        let load = Load(json!({ "succeeded": 2999, "latency_ms": { "session": { "p99": 20.0 } } }));
        assert!(summary::check(&lines(&load, 2999)).is_ok());
        assert!(summary::check(&lines(&load, 3000)).is_err());
    }
}
