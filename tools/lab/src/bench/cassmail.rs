//! Runs cassmail as in production, except for loopback ports and passwords in clear.

use std::fs::DirBuilder;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use cassmail_testbed::{self as testbed, Process, Readiness};

use super::clock;
use super::generator::{MeasuredPort, PASSWORD, Target, USERS};
use super::place::{Place, free_ports};

/// An installation of cassmail, which can be started and stopped repeatedly on the same data.
#[derive(Debug)]
pub(super) struct Cassmail {
    binary: testbed::Cassmail,
    store: String,
    accounts: Vec<String>,
    ports: Ports,
}

/// The ports of a server.
#[derive(Debug, Clone, Copy)]
pub(super) struct Ports {
    pub(super) smtp: u16,
    pub(super) pop3: u16,
}

/// The options of one of several installations.
#[derive(Debug)]
pub(super) struct Installation<'a> {
    /// The name of its folder.
    pub(super) name: &'a str,
    pub(super) store: &'a str,
    /// The accounts that it creates at its first start.
    pub(super) accounts: Vec<String>,
    pub(super) ports: Ports,
    /// Lines for the end of its configuration.
    pub(super) more: &'a str,
}

/// A running server.
#[derive(Debug)]
pub(super) struct RunningServer {
    pub(super) process: Process,
    pub(super) target: Target,
    /// The time from before the start of the process until the first octets of the first 220.
    pub(super) started_in: Duration,
}

impl Cassmail {
    /// Writes a configuration. `more` are lines for its end, `large` is an additional account.
    pub(super) fn install(
        place: &Place,
        store: &str,
        large: Option<&'static str>,
        more: &str,
    ) -> Result<Self> {
        let [smtp, pop3] = free_ports()?;
        let accounts = USERS.into_iter().chain(large).map(str::to_owned);
        let installation = Installation {
            name: "cassmail",
            store,
            accounts: accounts.collect(),
            ports: Ports { smtp, pop3 },
            more,
        };
        Self::install_as(place, installation)
    }

    /// Installs cassmail as one of several installations.
    pub(super) fn install_as(place: &Place, installation: Installation) -> Result<Self> {
        let Installation {
            name,
            store,
            accounts,
            ports,
            more,
        } = installation;
        let folder = place.folder(name)?;
        let data = folder.join("data");
        // The embedded store would create the folder; a store in memory does not, but the admin
        // socket needs it.
        DirBuilder::new().mode(0o700).create(&data)?;
        let program = place.program("cassmail");
        let mut binary = testbed::Cassmail::new(program, &folder, |it| Command::new(&it.program));
        // The default log level, as in production: one line for each mail and session.
        binary.configure(&configured(&data, ports, more))?;
        Ok(Self {
            binary,
            store: store.to_owned(),
            accounts,
            ports,
        })
    }

    /// Uses another build of cassmail from now on.
    pub(super) fn set_program(&mut self, program: &Path) {
        program.clone_into(&mut self.binary.program);
    }

    /// Starts the server for the first time, and creates the accounts.
    pub(super) fn start_first(&self) -> Result<RunningServer> {
        let service = self.launch()?;
        self.make_accounts()?;
        Ok(service)
    }

    /// Starts the server and waits for its first 220.
    pub(super) fn start(&self) -> Result<RunningServer> {
        match self.store.as_str() {
            // This store remembers nothing.
            "memory" => self.start_first(),
            _ => self.launch(),
        }
    }

    fn launch(&self) -> Result<RunningServer> {
        self.start_with(&[])
    }

    /// Starts the server with additional environment variables.
    pub(super) fn start_with(&self, environment: &[(&str, &str)]) -> Result<RunningServer> {
        let begin = clock::now();
        let mut command = self.command(&["serve", "--store", &self.store]);
        command.envs(environment.iter().copied());
        let readiness = Readiness::Greeting(self.ports.smtp);
        let process = self.binary.serve(&mut command, readiness)?;
        let started_in = clock::now().duration_since(begin);
        let measured_port = |port| MeasuredPort {
            port,
            process: process.id(),
        };
        let (smtp, pop3) = (
            measured_port(self.ports.smtp),
            measured_port(self.ports.pop3),
        );
        Ok(RunningServer {
            process,
            target: Target { smtp, pop3 },
            started_in,
        })
    }

    /// Creates the domain and the accounts on the command line, while the server runs.
    fn make_accounts(&self) -> Result<()> {
        self.run(&["domain", "add", "example.org"])?;
        for address in &self.accounts {
            let words = ["account", "add", address, "--password-stdin"];
            self.binary.administer(&words, &format!("{PASSWORD}\n"))?;
        }
        Ok(())
    }

    /// Runs another command of cassmail with this configuration.
    pub(super) fn run(&self, words: &[&str]) -> Result<()> {
        self.binary.administer(words, "")
    }

    pub(super) fn command(&self, words: &[&str]) -> Command {
        self.binary.command(words)
    }
}

impl RunningServer {
    /// Stops the server in an orderly way.
    pub(super) fn stop(self) -> Result<()> {
        self.process.terminate();
        self.process.succeed(testbed::Cassmail::TIMEOUT)
    }
}

fn configured(data: &Path, ports: Ports, more: &str) -> String {
    let Ports { smtp, pop3 } = ports;
    format!(
        r#"hostname = "bench.example.org"
data_dir = "{data}"

[[listener]]
name = "mx"
role = "mx"
addresses = ["127.0.0.1:{smtp}"]
max_connections = 5000
bare_newline = ""

[[listener]]
name = "pop3"
role = "pop3"
addresses = ["127.0.0.1:{pop3}"]
max_connections = 5000
bare_newline = ""

[pop3]
clear_text_login = true

[limits]
exempt = ["127.0.0.0/16"]

{more}"#,
        data = data.display(),
    )
}
