//! Runs the main build and the build given with `--beside` on one Cassandra cluster.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use xtask::command::output;

use super::cassmail::RunningServer;
use super::cluster::{Nodes, Overrides, Site};
use super::generator::{Generator, Load, PASSWORD};
use super::options::Options;
use super::people::write_passwords;
use super::place::Place;
use super::report::real;

/// Time limit for a run of the generator.
pub(super) const RUN_TIMEOUT: Duration = Duration::from_mins(20);

/// A build of cassmail with its own keyspace, and its running servers.
pub(super) struct Contestant {
    /// The name of its keyspace, and of its rows in tables.
    pub(super) name: &'static str,
    pub(super) servers: Vec<RunningServer>,
    pub(super) nodes: Nodes,
    pub(super) generator: Generator,
    place: Place,
}

impl Contestant {
    pub(super) const MAIN: &str = "cassmail";

    /// Starts the main build, and then the build of `--beside`, if any. `extra_config` is called
    /// for each server, and returns text to append to its configuration.
    pub(super) fn start_all(
        options: &Options,
        place: &Place,
        site: Site,
        extra_config: &mut dyn FnMut() -> Result<String>,
    ) -> Result<Vec<Self>> {
        let mut builds = vec![Self::start(
            Self::MAIN,
            place.another()?,
            site,
            extra_config,
        )?];
        if let Some(program) = &options.beside {
            let mut place = place.another()?;
            place.set_cassmail(program);
            builds.push(Self::start("other", place, site, extra_config)?);
        }
        Ok(builds)
    }

    fn start(
        name: &'static str,
        place: Place,
        mut site: Site,
        extra_config: &mut dyn FnMut() -> Result<String>,
    ) -> Result<Self> {
        site.keyspace = name;
        let mut nodes = Nodes::default();
        for centers in site.centers.chunks(1) {
            let overrides = Overrides {
                replicas: None,
                admin_port: None,
                more: &extra_config()?,
            };
            nodes.extend(&place, Site { centers, ..site }, overrides)?;
        }
        nodes.init()?;

        Ok(Self {
            name,
            servers: nodes.start_first()?,
            nodes,
            generator: Generator::new(&place)?,
            place,
        })
    }

    /// Creates accounts; returns the generator's arguments that select them.
    pub(super) fn create_accounts(&self, prefix: &str, count: u32) -> Result<String> {
        let addresses = (1..=count).map(|number| format!("{prefix}{number}@example.org"));
        let file = write_passwords(&self.file("accounts.csv"), addresses, PASSWORD)?;
        output(self.nodes.command(0, &["account", "import", &file])?)?;
        Ok(format!("{prefix}{{n}}@example.org --users {count}"))
    }

    /// Delivers mail through the first server.
    pub(super) fn deliver(&self, arguments: &str) -> Result<Load> {
        let port = self.servers[0].target.smtp;
        self.generator.deliver(&[port], arguments, RUN_TIMEOUT)
    }

    /// Runs POP3 sessions on the first server.
    pub(super) fn visit(&self, arguments: &str) -> Result<Load> {
        let port = self.servers[0].target.pop3;
        self.generator.visit(&[port], arguments, RUN_TIMEOUT)
    }

    /// The peak memory of the first server.
    pub(super) fn peak_mib(&self) -> Result<f64> {
        Ok(real(self.servers[0].process.peak()?) / 1_048_576.0)
    }

    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.place.path().join(name)
    }

    /// Ends the servers and keeps their logs, to investigate a failure.
    pub(super) fn keep_files(self) {
        self.place.keep();
    }
}
