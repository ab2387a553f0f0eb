//! The cluster of an experiment: Cassandra, one cassmail node for each of its nodes, and accounts.

use std::time::Duration;

use anyhow::Result;
use xtask::command::{output, say};

use crate::bench::cassmail::RunningServer;
use crate::bench::cluster::{Nodes, Overrides, Ring, Site};
use crate::bench::generator::{Generator, MeasuredPort, PASSWORD};
use crate::bench::people::{CHEAP_LOGINS, address, write_passwords};
use crate::bench::place::Place;

/// As in the manual, so that its commands apply word for word.
pub(super) const KEYSPACE: &str = "cassmail";

/// Time limit for a single load or check.
pub(super) const RUN_TIMEOUT: Duration = Duration::from_mins(30);

/// What a cluster consists of.
#[derive(Debug, Clone, Copy)]
pub(super) struct Plan<'a> {
    pub(super) net: u8,
    /// The number of Cassandra nodes, and of cassmail nodes.
    pub(super) nodes: u32,
    pub(super) replicas: u32,
    pub(super) accounts: u32,
    /// Options of `cargo lab cassandra start`.
    pub(super) start: &'a [&'a str],
}

/// A running cluster. Dropping it ends all processes.
#[derive(Debug)]
pub(super) struct Cluster {
    pub(super) servers: Vec<RunningServer>,
    pub(super) nodes: Nodes,
    pub(super) ring: Ring,
    pub(super) generator: Generator,
}

impl Cluster {
    /// Starts all nodes in one data center, and creates the accounts.
    pub(super) fn start(place: &Place, plan: Plan) -> Result<Self> {
        let mut start = plan.start.to_vec();
        if plan.replicas < 3 {
            start.extend(["--yaml", "minimum_replication_factor_fail_threshold: -1"]);
        }
        let mut ring = Ring::start(plan.net, &format!("1x{}", plan.nodes), &start)?;
        ring.keep_logs_in(place.path());
        let centers: Vec<&str> = (0..plan.nodes).map(|_| "dc1").collect();
        let overrides = Overrides {
            replicas: Some(plan.replicas),
            admin_port: None,
            more: CHEAP_LOGINS,
        };
        let nodes = Nodes::install_with(place, site(&ring, &centers), overrides)?;
        nodes.init()?;
        let servers = nodes.start_first()?;
        say(&format!("{} accounts", plan.accounts));
        let file = place.path().join("accounts.csv");
        let file = write_passwords(&file, (2..=plan.accounts).map(address), PASSWORD)?;
        output(nodes.command(0, &["account", "import", &file])?)?;
        Ok(Self {
            servers,
            nodes,
            ring,
            generator: Generator::new(place)?,
        })
    }

    /// Starts one more cassmail node, in this data center.
    pub(super) fn add_server(&mut self, place: &Place, center: &str) -> Result<()> {
        let overrides = Overrides {
            replicas: None,
            admin_port: None,
            more: CHEAP_LOGINS,
        };
        self.nodes
            .extend(place, site(&self.ring, &[center]), overrides)?;
        self.servers.push(self.nodes.start(self.servers.len())?);
        Ok(())
    }

    /// Kills the last cassmail node and the Cassandra node with its number.
    pub(super) fn kill_last(&mut self) -> Result<()> {
        let number = self.servers.len().to_string();
        // Dropping a server kills it.
        self.servers.pop();
        self.ring.run(&["kill", &number])
    }

    pub(super) fn smtp(&self) -> Vec<MeasuredPort> {
        self.servers.iter().map(|it| it.target.smtp).collect()
    }

    pub(super) fn pop3(&self) -> Vec<MeasuredPort> {
        self.servers.iter().map(|it| it.target.pop3).collect()
    }
}

fn site<'a>(ring: &'a Ring, centers: &'a [&'a str]) -> Site<'a> {
    Site {
        ring,
        keyspace: KEYSPACE,
        centers,
        users: 1,
        smarthost: None,
    }
}
