//! Puts load on a cluster that is started for each measurement. Servers and nodes share this
//! machine.

use std::path::Path;

use anyhow::Result;
use serde_json::{Value, json};
use xtask::command::output;

use super::variant::{RECOMMENDED, TABLES, Variant};
use crate::bench::cluster::{Nodes, Ring, Site};
use crate::bench::generator::Generator;
use crate::bench::loads::{Cost, DRAIN, Loads};
use crate::bench::people::write_import;
use crate::bench::place::Place;

const KEYSPACE: &str = "bench";

/// The accounts that receive mail, and others for polls.
const USERS: &str = "user{n}@example.org --users 5";
const POLLED: &str = "user{n}@example.org --users 5 --first 6";
const USER_COUNT: u32 = 10;

/// The data centers of servers, in their order.
const CENTERS: [&str; 4] = ["dc1", "dc2", "dc1", "dc2"];

/// The duration of each load, in seconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct LoadTimes {
    /// Before measuring, for each Cassandra node: its JVM compiles code that runs often, and all of
    /// them share the processors.
    pub(super) warm_up: usize,
    pub(super) load: u32,
}

/// The options of all measurements.
#[derive(Debug, Clone, Copy)]
pub(super) struct MeasurementOptions<'a> {
    /// The folder for the servers' files.
    pub(super) folder: &'a Path,
    pub(super) net: u8,
    pub(super) times: LoadTimes,
}

impl MeasurementOptions<'_> {
    /// Measures deliveries, a drain and polls on a cluster with one changed setting.
    pub(super) fn vary(self, variant: &Variant) -> Result<Value> {
        self.run(variant, 1, |loads, _| {
            let accept = loads.deliver(USERS, &self.duration())?;
            let drain = loads.visit(USERS, DRAIN)?;
            drain.expect("removed", accept.load.count("mails"))?;
            let poll = loads.poll(POLLED, self.times.load)?;
            Ok(json!({
                "accept": figures(&accept, "mails", "mail"),
                "drain": figures(&drain, "messages", "session"),
                "poll": figures(&poll, "sessions", "session"),
            }))
        })
    }

    /// Measures deliveries by each of these numbers of servers, on one cluster. Each is measured
    /// twice, the second time in reverse order, since a JVM still gets faster meanwhile.
    pub(super) fn spread(self, layout: &'static str, servers: &[usize]) -> Result<Value> {
        let variant = Variant {
            layout,
            ..RECOMMENDED
        };
        self.run(&variant, CENTERS.len(), |loads, _| {
            let deliver = |&count: &usize| {
                let services = &loads.services[..count];
                let accept = Loads { services, ..loads }.deliver(USERS, &self.duration())?;
                Ok(figures(&accept, "mails", "mail"))
            };
            let first: Vec<Value> = servers.iter().map(deliver).collect::<Result<_>>()?;
            let second: Vec<Value> = servers.iter().rev().map(deliver).collect::<Result<_>>()?;
            Ok(first.iter().zip(second.iter().rev()).map(mean).collect())
        })
    }

    /// Measures deliveries to this many mailboxes, all equally likely.
    pub(super) fn fill(self, mailboxes: u32) -> Result<Value> {
        self.run(&RECOMMENDED, 1, |loads, place| {
            if mailboxes > USER_COUNT {
                let file = write_import(place.path(), USER_COUNT + 1..=mailboxes)?;
                output(loads.nodes.command(0, &["account", "import", &file])?)?;
            }
            let users = format!("user{{n}}@example.org --users {mailboxes} --pick random --seed 1");
            let accept = loads.deliver(&users, &self.duration())?;
            Ok(figures(&accept, "mails", "mail"))
        })
    }

    fn run(
        self,
        variant: &Variant,
        servers: usize,
        measure: impl FnOnce(Loads, &Place) -> Result<Value>,
    ) -> Result<Value> {
        let place = Place::prepare(self.folder)?;
        let start = [&["--jit", "full"], variant.start].concat();
        let ring = Ring::start(self.net, variant.layout, &start)?;
        let centers = match variant.layout {
            "2x3" => CENTERS,
            _ => [CENTERS[0]; CENTERS.len()],
        };
        let site = Site {
            ring: &ring,
            keyspace: KEYSPACE,
            centers: &centers[..servers],
            users: USER_COUNT,
            smarthost: None,
        };
        let nodes = Nodes::install(&place, site)?;
        nodes.init()?;
        if !variant.tables.is_empty() {
            let alter = |table| format!("ALTER TABLE {KEYSPACE}.{table} WITH {};", variant.tables);
            ring.run(&["cql", "1", &TABLES.map(alter).concat()])?;
        }
        let services = nodes.start_first()?;
        let loads = Loads {
            generator: &Generator::new(&place)?,
            nodes: &nodes,
            services: &services,
            ring: &ring.processes()?,
        };
        let warm_up = self.times.warm_up * loads.ring.len();
        loads.deliver(USERS, &format!("--duration {warm_up}s"))?;
        loads.visit(USERS, DRAIN)?;
        let measured = measure(loads, &place)?;
        for service in services {
            service.stop()?;
        }
        Ok(measured)
    }

    fn duration(self) -> String {
        format!("--duration {}s", self.times.load)
    }
}

/// The mean of each figure of two loads.
fn mean((one, other): (&Value, &Value)) -> Value {
    let figures = one.as_object().into_iter().flatten();
    let means = figures
        .filter_map(|(name, value)| Some((name, value.as_f64()?.midpoint(other[name].as_f64()?))));
    means.collect()
}

/// The figures of a load for a table.
fn figures(cost: &Cost, of: &str, latency: &str) -> Value {
    json!({
        "per_second": cost.load.rate(of),
        "p99_ms": cost.load.latency(latency, "p99"),
        "cassmail_cpu_ms": cost.own_cpu(of),
        "cassandra_cpu_ms": cost.store_cpu(of),
        "requests": cost.requests(of),
        "written_kib": cost.written(of),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::mean;

    #[test]
    fn the_mean_has_the_figures_of_both_loads() {
        let (one, other) = (json!({ "a": 1.0, "b": 5.0 }), json!({ "a": 2.0 }));
        assert_eq!(mean((&one, &other)), json!({ "a": 1.5 }));
    }
}
