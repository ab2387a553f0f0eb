//! The cassmail node of one data center.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use cassmail_testbed::{Cassmail, Process, Readiness, monitoring_page};

use super::cleanup;
use super::options::Options;
use crate::cassandra::{self, Node, ROLE};

pub(super) const DOMAIN: &str = "example.org";
pub(super) const USERS: [&str; 2] = ["alice", "bob"];
pub(super) const PASSWORD: &str = "cassmail-demo";

/// The addresses on which a cassmail node listens.
#[derive(Clone, Copy, Debug)]
pub(super) struct Addresses {
    pub(super) smtp: SocketAddr,
    pub(super) pop3: SocketAddr,
    monitoring: SocketAddr,
}

impl Addresses {
    /// The addresses in data center 1 or 2.
    pub(super) fn of(net: u8, center: u8) -> Self {
        let host = Ipv4Addr::new(127, 0, net, 100 + center);
        Self {
            smtp: (host, 2525).into(),
            pop3: (host, 2110).into(),
            monitoring: (host, 2080).into(),
        }
    }
}

/// Fails if another program listens on an address that a cassmail node needs.
pub(super) fn check_ports(net: u8) -> Result<()> {
    for node in [1, 2].map(|center| Addresses::of(net, center)) {
        for address in [node.smtp, node.pop3, node.monitoring] {
            TcpListener::bind(address).with_context(|| {
                format!("{address} is taken; end the program there, or take another --net")
            })?;
        }
    }
    Ok(())
}

/// A cassmail node, running or not. Dropping it kills it.
pub(super) struct Server {
    /// The number of its data center.
    pub(super) center: u8,
    pub(super) addresses: Addresses,
    cassmail: Cassmail,
    process: Option<Process>,
}

impl Server {
    /// Writes the files of a node into a new folder in `parent`; starts nothing.
    pub(super) fn install(
        options: &Options,
        program: &Path,
        parent: &Path,
        center: u8,
    ) -> Result<Self> {
        let folder = parent.join(format!("cassmail{center}"));
        let mut server = Self {
            center,
            addresses: Addresses::of(options.net, center),
            cassmail: Cassmail::new(program.to_owned(), &folder, launcher),
            process: None,
        };
        fs::create_dir(&folder)?;
        let password = folder.join("cassandra-password");
        fs::write(&password, ROLE)?;
        fs::set_permissions(password, fs::Permissions::from_mode(0o600))?;
        let text = server.configuration(&cassandra::nodes(options.net)?, options.replicas());
        server.cassmail.configure(&text)?;
        Ok(server)
    }

    fn configuration(&self, nodes: &[Node], replicas: usize) -> String {
        let center = format!("dc{}", self.center);
        let near = nodes.iter().filter(|node| node.center == center);
        let contact_points: Vec<String> = near.map(|node| node.address.to_string()).collect();
        let Addresses {
            smtp,
            pop3,
            monitoring,
        } = self.addresses;
        format!(
            r#"hostname = "{center}.{DOMAIN}"
default_domain = "{DOMAIN}"
postmaster = "{postmaster}@{DOMAIN}"

[[listener]]
name = "mx"
role = "mx"
addresses = ["{smtp}"]

[[listener]]
name = "pop3"
role = "pop3"
addresses = ["{pop3}"]

[pop3]
clear_text_login = true

# No mail leaves this machine, and the DNS is not asked.
[outbound]
mode = "off"

[admin]
metrics_listen = "{monitoring}"

[store]
kind = "cassandra"

[store.cassandra]
contact_points = {contact_points:?}
local_datacenter = "{center}"
replication = {{ dc1 = {replicas}, dc2 = {replicas} }}
user = "{ROLE}"
password_file = "cassandra-password"
"#,
            postmaster = USERS[0]
        )
    }

    pub(super) fn name(&self) -> String {
        format!("cassmail{}", self.center)
    }

    /// Starts the node, and waits until it is ready.
    pub(super) fn start(&mut self) -> Result<()> {
        let mut command = self.cassmail.command(&["serve"]);
        let readiness = Readiness::Monitoring(self.addresses.monitoring);
        let process = self.cassmail.serve(&mut command, readiness);
        self.process = Some(process.with_context(|| format!("{} did not start", self.name()))?);
        Ok(())
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.as_ref().is_some_and(|it| !it.has_ended())
    }

    /// Sends SIGKILL if the node runs, and waits for its end.
    pub(super) fn kill(&mut self) {
        self.process = None;
    }

    /// Runs a command of cassmail with the configuration of this node, and with this input.
    pub(super) fn run(&self, words: &[&str], input: &str) -> Result<()> {
        self.cassmail.administer(words, input)
    }

    /// What the node tells a load balancer, such as `ready`.
    pub(super) fn readiness(&self) -> Result<String> {
        Ok(self.get("/readyz")?.trim().to_owned())
    }

    /// Fails unless the node reaches both data centers, and both have all that it has accepted.
    pub(super) fn check_healed(&self) -> Result<()> {
        let (name, readiness) = (self.name(), self.readiness()?);
        ensure!(readiness == "ready", "{name}: {readiness}");
        let metrics = self.get("/metrics")?;
        let is_healed = metrics.contains("\ncassmail_store_waiting_for_healing 0\n");
        ensure!(is_healed, "{name} has mail that the other side lacks");
        Ok(())
    }

    /// The body of a page of the monitoring port, whatever its status.
    fn get(&self, path: &str) -> Result<String> {
        Ok(monitoring_page(self.addresses.monitoring, path)?.1)
    }
}

/// The user's variables for another cassmail would override the configuration, so they are removed.
fn launcher(cassmail: &Cassmail) -> Command {
    let mut command = cleanup::command(&cassmail.program);
    command.current_dir(&cassmail.folder).env_clear();
    command
}
