//! Starts the two data centers, and cuts, kills and heals them. Each command returns its answer.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use xtask::command::say;

use super::command::Target;
use super::options::Options;
use super::server::{DOMAIN, PASSWORD, Server, USERS};
use crate::cassandra::{self, Attempt, Node, Shape, wait};

/// Time limit until the cassmail nodes have found both data centers again and have healed them.
const HEALING_TIMEOUT: Duration = Duration::from_mins(5);

/// A cluster of Cassandra, with one cassmail node in each data center.
pub(super) struct Cluster {
    net: u8,
    servers: [Server; 2],
    is_cut: bool,
    shape: Shape,
    /// A server was restarted, and has forgotten what it had to heal.
    needs_scrub: bool,
}

impl Cluster {
    /// Starts all processes, and creates the accounts. cassmail has its files in `folder`.
    pub(super) fn start(options: &Options, program: &Path, folder: &Path) -> Result<Self> {
        say("Starting Cassandra.");
        start_cassandra(options, folder)?;
        say("Creating the tables, and starting cassmail.");
        let install = |center| Server::install(options, program, folder, center);
        let mut servers = [install(1)?, install(2)?];
        servers[0].run(&["store", "init"], "")?;
        servers[0].start()?;
        create_accounts(&servers[0])?;
        servers[1].start()?;
        Ok(Self {
            net: options.net,
            servers,
            is_cut: false,
            shape: Shape::default(),
            needs_scrub: false,
        })
    }

    pub(super) fn cut(&mut self) -> Result<String> {
        run_cassandra(self.net, &["cut", "dc2"])?;
        self.is_cut = true;
        let answer = "The link is cut. The next message takes some seconds, until cassmail \
                      continues without\nthe other data center. There it is missing until \
                      you heal.";
        Ok(answer.to_owned())
    }

    pub(super) fn slow(&mut self, shape: Shape) -> Result<String> {
        cassandra::slow(self.net, shape)?;
        self.shape = shape;
        Ok(format!("Until you heal, the link has {shape}."))
    }

    pub(super) fn kill(&mut self, target: Target) -> Result<String> {
        let mut killed = Vec::new();
        for server in &mut self.servers {
            let center = usize::from(server.center);
            let is_hit = [Target::Center(center), Target::Cassmail(center)].contains(&target);
            if is_hit && server.is_running() {
                server.kill();
                killed.push(server.name());
            }
        }
        for (number, node) in self.cassandra_nodes()? {
            if is_hit(target, number, &node) && node.process.is_some() {
                run_cassandra(self.net, &["kill", &number.to_string()])?;
                killed.push(format!("cassandra{number}"));
            }
        }
        ensure!(
            !killed.is_empty(),
            "nothing with this name is running; see: status"
        );
        Ok(format!("Killed {}.", killed.join(", ")))
    }

    pub(super) fn heal(&mut self) -> Result<String> {
        say("Healing.");
        run_cassandra(self.net, &["heal"])?;
        self.is_cut = false;
        self.slow(Shape::default())?;
        self.restart_cassandra()?;
        self.restart_servers()?;
        wait("healing", HEALING_TIMEOUT, || {
            let healed = self.servers.iter().try_for_each(Server::check_healed);
            Ok(Attempt::of(healed))
        })?;
        if self.needs_scrub {
            self.servers[0].run(&["scrub", "--heal"], "")?;
            self.needs_scrub = false;
        }
        Ok("Both data centers have all mail.".to_owned())
    }

    fn restart_cassandra(&self) -> Result<()> {
        let nodes = self.cassandra_nodes()?;
        let down = nodes.filter(|(_, node)| node.process.is_none());
        let down: Vec<String> = down.map(|(number, _)| number.to_string()).collect();
        if down.is_empty() {
            return Ok(());
        }
        run_cassandra(self.net, &["up", &down.join(",")])
    }

    fn restart_servers(&mut self) -> Result<()> {
        for server in &mut self.servers {
            if !server.is_running() {
                self.needs_scrub = true;
                server.start()?;
            }
        }
        Ok(())
    }

    pub(super) fn status(&mut self) -> Result<String> {
        let mut lines = Vec::new();
        for server in &mut self.servers {
            let state = if server.is_running() {
                let readiness = server.readiness();
                readiness.unwrap_or_else(|error| format!("no answer: {error}"))
            } else {
                "down".to_owned()
            };
            lines.push(format!("dc{}  {}   {state}", server.center, server.name()));
        }
        for (number, node) in self.cassandra_nodes()? {
            let state = node.process.map_or("down", |_| "running");
            lines.push(format!("{}  cassandra{number}  {state}", node.center));
        }
        lines.sort();
        let link = if self.is_cut {
            "cut"
        } else if self.shape == Shape::default() {
            "up"
        } else {
            &format!("slow: {}", self.shape)
        };
        Ok(format!("{}\nThe link is {link}.", lines.join("\n")))
    }

    /// The Cassandra nodes with their numbers.
    fn cassandra_nodes(&self) -> Result<impl Iterator<Item = (usize, Node)> + use<>> {
        Ok((1..).zip(cassandra::nodes(self.net)?))
    }
}

/// Whether a target includes the Cassandra node with this number.
fn is_hit(target: Target, number: usize, node: &Node) -> bool {
    match target {
        Target::Center(center) => node.center == format!("dc{center}"),
        Target::Cassandra(wanted) => wanted == number,
        Target::Cassmail(_) => false,
    }
}

fn start_cassandra(options: &Options, folder: &Path) -> Result<()> {
    let layout = format!("2x{}", options.replicas());
    let owner = std::process::id().to_string();
    let no_dns = write_hosts(folder)?;
    let words = ["start", &layout, "--for", &owner, "--jvm", &no_dns];
    run_cassandra(options.net, &words)
}

/// Java looks up the name of the machine. Writes a hosts file with it, and returns the option with
/// which Java reads that file and never asks the DNS.
fn write_hosts(folder: &Path) -> Result<String> {
    let name = fs::read_to_string("/proc/sys/kernel/hostname")?;
    let file = folder.join("hosts");
    fs::write(&file, format!("127.0.0.1 localhost {name}"))?;
    Ok(format!("-Djdk.net.hosts.file={}", file.display()))
}

/// Runs a command of `cargo lab cassandra`.
fn run_cassandra(net: u8, words: &[&str]) -> Result<()> {
    cassandra::run(&[words, &["--net", &net.to_string()]].concat())
}

fn create_accounts(server: &Server) -> Result<()> {
    server.run(&["domain", "add", DOMAIN], "")?;
    for user in USERS {
        let address = format!("{user}@{DOMAIN}");
        server.run(&["account", "add", &address, "--password-stdin"], PASSWORD)?;
    }
    Ok(())
}
