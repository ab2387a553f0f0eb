//! The cassmail node of one data center.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use super::cleanup;
use super::options::Options;
use crate::cassandra::{self, Attempt, Node, ROLE, wait};

pub(super) const DOMAIN: &str = "example.org";
pub(super) const USERS: [&str; 2] = ["alice", "bob"];
pub(super) const PASSWORD: &str = "cassmail-demo";

/// Time limit for a start, next to Cassandra nodes that have just started.
const START_TIMEOUT: Duration = Duration::from_mins(3);

/// Time limit for an answer of the monitoring port.
const HTTP_TIMEOUT: Duration = Duration::from_secs(10);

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
    program: PathBuf,
    folder: PathBuf,
    process: Option<Child>,
}

impl Server {
    /// Writes the files of a node into a new folder in `parent`; starts nothing.
    pub(super) fn install(
        options: &Options,
        program: &Path,
        parent: &Path,
        center: u8,
    ) -> Result<Self> {
        let server = Self {
            center,
            addresses: Addresses::of(options.net, center),
            program: program.to_owned(),
            folder: parent.join(format!("cassmail{center}")),
            process: None,
        };
        fs::create_dir(&server.folder)?;
        let password = server.folder.join("cassandra-password");
        fs::write(&password, ROLE)?;
        fs::set_permissions(password, fs::Permissions::from_mode(0o600))?;
        let text = server.configuration(&cassandra::nodes(options.net)?, options.replicas());
        fs::write(server.folder.join("cassmail.toml"), text)?;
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
        self.process = Some(self.command(&["serve"])?.stdin(Stdio::null()).spawn()?);
        wait(&self.name(), START_TIMEOUT, || {
            ensure!(self.is_running(), self.failure("serve"));
            let is_ready = |text: String| {
                ensure!(text.starts_with("ready"), text);
                Ok(())
            };
            Ok(Attempt::of(self.readiness().and_then(is_ready)))
        })
    }

    pub(super) fn is_running(&mut self) -> bool {
        let process = self.process.as_mut();
        process.is_some_and(|process| matches!(process.try_wait(), Ok(None)))
    }

    /// Sends SIGKILL if the node runs, and waits for its end.
    pub(super) fn kill(&mut self) -> Result<()> {
        if let Some(mut process) = self.process.take() {
            process.kill()?;
            process.wait()?;
        }
        Ok(())
    }

    /// Runs a command of cassmail with the configuration of this node, and with this input.
    pub(super) fn run(&self, words: &[&str], input: &str) -> Result<()> {
        let mut process = self.command(words)?.stdin(Stdio::piped()).spawn()?;
        let mut pipe = process.stdin.take().context("there is no input")?;
        // The exit code shows why a command did not read its input.
        drop(pipe.write_all(input.as_bytes()));
        drop(pipe);
        ensure!(process.wait()?.success(), self.failure(&words.join(" ")));
        Ok(())
    }

    /// A command that writes to the log of the node. The user's variables for another cassmail
    /// would override the configuration, so they are removed.
    fn command(&self, words: &[&str]) -> Result<Command> {
        let log = File::options().create(true).append(true).open(self.log())?;
        let mut command = cleanup::command(&self.program);
        command.arg("--config");
        command.arg(self.folder.join("cassmail.toml")).args(words);
        command.current_dir(&self.folder).env_clear();
        command.stdout(log.try_clone()?).stderr(log);
        Ok(command)
    }

    fn log(&self) -> PathBuf {
        self.folder.join("log")
    }

    fn failure(&self, command: &str) -> String {
        let tail = cassandra::tail(&self.log());
        format!("cassmail {command} failed in dc{}:\n{tail}", self.center)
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
        let mut stream = TcpStream::connect(self.addresses.monitoring)?;
        stream.set_read_timeout(Some(HTTP_TIMEOUT))?;
        stream.write_all(format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").as_bytes())?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let (_, body) = response.split_once("\r\n\r\n").context("no response")?;
        Ok(body.to_owned())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // If this fails, the kernel kills the node when the demo ends.
        drop(self.kill());
    }
}
