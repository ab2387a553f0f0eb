//! A Cassandra cluster with the settings of one variant, its cassmail server, and their loads.

use anyhow::Result;

use super::figures::Figures;
use super::variant::Variant;
use crate::bench::cassmail::RunningServer;
use crate::bench::cluster::{Nodes, Ring, Site};
use crate::bench::generator::Generator;
use crate::bench::loads::Loads;
use crate::bench::place::Place;

/// The accounts that receive mail, and others that are polled.
const RECIPIENTS: &str = "user{n}@example.org --users 5";
const READERS: &str = "user{n}@example.org --users 5 --first 6";
const USER_COUNT: u32 = 10;

/// The messages in each mailbox that is polled.
const LISTED: u64 = 100;

/// Dropping it stops the server, and then Cassandra.
pub(super) struct VariantCluster {
    generator: Generator,
    services: Vec<RunningServer>,
    nodes: Nodes,
    /// The process IDs of the Cassandra nodes.
    processes: Vec<u32>,
    _ring: Ring,
}

impl VariantCluster {
    /// Starts an empty cluster, and fills the mailboxes that are polled.
    pub(super) fn start(place: &Place, net: u8, variant: &Variant) -> Result<Self> {
        let start = [&["--jit", "full"], variant.start].concat();
        let mut ring = Ring::start(net, &format!("1x{}", variant.nodes), &start)?;
        ring.keep_logs_in(place.path());
        let site = Site {
            ring: &ring,
            keyspace: "bench",
            centers: &["dc1"],
            users: USER_COUNT,
            smarthost: None,
        };
        let nodes = Nodes::install(place, site)?;
        nodes.init()?;
        let cluster = Self {
            generator: Generator::new(place)?,
            services: nodes.start_first()?,
            nodes,
            processes: ring.processes()?,
            _ring: ring,
        };
        let loads = cluster.loads();
        loads.deliver(READERS, &format!("--count {}", 5 * LISTED))?;
        // Only the first login of an account computes a hash.
        loads.visit(READERS, "--mode poll --connections 5 --count 100")?;
        Ok(cluster)
    }

    /// Delivers to five mailboxes. `extent` are options of the generator: `--duration 2s`.
    pub(super) fn deliver(&self, extent: &str) -> Result<Figures> {
        let cost = self.loads().deliver(RECIPIENTS, extent)?;
        Ok(Figures::of(&cost, "mails", "mail"))
    }

    pub(super) fn poll(&self, extent: &str) -> Result<Figures> {
        let words = format!("--mode poll --connections 16 {extent}");
        let cost = self.loads().visit(READERS, &words)?;
        cost.expect("listed", cost.load.count("sessions") * LISTED)?;
        Ok(Figures::of(&cost, "sessions", "session"))
    }

    fn loads(&self) -> Loads<'_> {
        Loads {
            generator: &self.generator,
            nodes: &self.nodes,
            services: &self.services,
            ring: &self.processes,
        }
    }
}
