//! Two data centers with the servers of all builds, and the link between them.

use std::fs;
use std::time::Duration;

use anyhow::{Result, ensure};
use cassmail_testbed::serve_names;

use super::watch::DEGRADED;
use crate::bench::certificate::Certificate;
use crate::bench::clock;
use crate::bench::cluster::{Ring, Site};
use crate::bench::contestant::Contestant;
use crate::bench::options::Options;
use crate::bench::place::{Place, free_ports};
use crate::bench::receiver::{Manners, Receiver};
use crate::bench::report::real;
use crate::bench::smarthost::Smarthost;
use crate::cassandra::{self, Attempt, Shape, wait};

/// The data center of each server of a build.
const SERVERS: [&str; 3] = ["dc1", "dc1", "dc2"];

/// The number of the server in dc2.
pub(super) const FAR_SERVER: usize = 2;

/// Longer than the ten seconds after which the store's window has its initial size again, and
/// after which Cassandra sends hints.
pub(super) const IDLE_TIME: Duration = Duration::from_secs(12);

/// More megabytes than gossip and heartbeats send in [`IDLE_TIME`].
const MAX_IDLE_MEGABYTES: f64 = 2.0;

/// Time limit for healing and for hints, which may be gigabytes.
const HEALING_TIMEOUT: Duration = Duration::from_mins(30);

pub(super) struct Centers {
    pub(super) builds: Vec<Contestant>,
    /// For each build, a port of its first server that expects the PROXY protocol. Only there can a
    /// client on the loopback be a stranger, whose mail is checked.
    pub(super) proxy_ports: Vec<u16>,
    ring: Ring,
    net: u8,
}

impl Centers {
    pub(super) fn start(options: &Options, place: &Place, layout: &str) -> Result<Self> {
        let mut ring = Ring::start(options.net, layout, &[])?;
        let smarthost = Smarthost {
            port: Receiver::start(Manners::Obliging).port(),
            certificate: &Certificate::create(place.path()),
        };
        let site = Site {
            ring: &ring,
            keyspace: Contestant::MAIN,
            centers: &SERVERS,
            users: 1,
            smarthost: Some(smarthost),
        };

        // A name server without records keeps the DNS queries of sender checks on this machine.
        let name_server = serve_names(Vec::new());
        let mut ports = Vec::new();
        let builds = Contestant::start_all(options, place, site, &mut || {
            let [port] = free_ports()?;
            ports.push(port);
            Ok(format!(
                "[[listener]]\nname = \"proxied\"\nrole = \"mx\"\n\
                 addresses = [\"127.0.0.1:{port}\"]\nproxy_protocol_from = [\"127.0.0.1\"]\n\
                 [dns]\nname_servers = [\"127.0.0.1:{name_server}\"]\n"
            ))
        })?;
        ring.keep_logs_in(&builds[0].file(""));

        for build in &builds {
            // Warms up the JIT compiler for Cassandra's write path.
            build.deliver("--to user1@example.org --size 60kB --count 300 --connections 4")?;
        }

        Ok(Self {
            builds,
            proxy_ports: ports.into_iter().step_by(SERVERS.len()).collect(),
            ring,
            net: options.net,
        })
    }

    pub(super) fn slow(&self, shape: Shape) -> Result<()> {
        cassandra::slow(self.net, shape)
    }

    pub(super) fn cut(&self) -> Result<()> {
        self.ring.run(&["cut", "dc2"])
    }

    /// The megabytes that have crossed the link so far, in both directions.
    pub(super) fn megabytes(&self) -> Result<f64> {
        Ok(real(cassandra::link_bytes(self.net)?) / 1e6)
    }

    /// Removes cut, delay and rate, and waits until no server is degraded.
    pub(super) fn heal(&self) -> Result<()> {
        self.slow(Shape::default())?;
        self.ring.run(&["heal"])?;
        wait("healing", HEALING_TIMEOUT, || {
            Ok(Attempt::of(self.check_healed()))
        })
    }

    /// Heals, and waits until the link is idle: no measurement gets the hints of an earlier one.
    pub(super) fn settle(&self) -> Result<()> {
        self.heal()?;

        let mut idle_since = clock::now();
        let mut megabytes_before = self.megabytes()?;
        wait("an idle link", HEALING_TIMEOUT, || {
            let megabytes = self.megabytes()?;
            if megabytes - megabytes_before > MAX_IDLE_MEGABYTES {
                idle_since = clock::now();
                megabytes_before = megabytes;
            }
            Ok(if idle_since.elapsed() < IDLE_TIME {
                Attempt::NotYet("it is busy".to_owned())
            } else {
                Attempt::of(self.check_healed())
            })
        })
    }

    fn check_healed(&self) -> Result<()> {
        for build in &self.builds {
            for server in 0..SERVERS.len() {
                let is_healed = build.nodes.metric(server, DEGRADED)? == 0.0;
                ensure!(is_healed, "server {server} of {} is degraded", build.name);
            }
        }
        Ok(())
    }

    /// The size of a build's tables on the disk of one node, which has all of its mail.
    pub(super) fn stored_bytes(&self, build: &Contestant) -> Result<f64> {
        // A running compaction would have its input and its output on the disk.
        self.ring
            .run(&["nodetool", "1", "disableautocompaction", build.name])?;
        self.ring.run(&["nodetool", "1", "flush", build.name])?;

        let node = &self.ring.nodes()?[0];
        let mut bytes = 0;
        for table in fs::read_dir(node.log.with_file_name("data").join(build.name))? {
            for file in fs::read_dir(table?.path())? {
                // An earlier compaction may have removed the file.
                bytes += file?.metadata().map_or(0, |metadata| metadata.len());
            }
        }
        Ok(real(bytes))
    }

    pub(super) fn keep_files(self) {
        self.builds.into_iter().for_each(Contestant::keep_files);
    }
}
