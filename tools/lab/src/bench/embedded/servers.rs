//! Installs and starts cassmail for a part of the benchmark, and the build from `--beside`.

use anyhow::Result;

use super::Bench;
use super::comparison::Side;
use crate::bench::cassmail::{Cassmail, Installation, Ports, RunningServer};
use crate::bench::certificate::Certificate;
use crate::bench::generator::{PASSWORD, Target};
use crate::bench::people::{address, write_passwords};
use crate::bench::place::{Place, free_ports};

/// Accounts in one import, which has to end within the time limit of a command.
const ACCOUNTS_PER_IMPORT: usize = 2000;

/// A running build of cassmail.
#[derive(Debug)]
pub(super) struct Instance {
    pub(super) side: Side,
    server: RunningServer,
    cassmail: Cassmail,
    /// The port of POP3 with TLS.
    pop3s: u16,
}

/// Accounts with consecutive numbers.
#[derive(Debug, Clone, Copy)]
pub(super) struct Accounts {
    first: u32,
    pub(super) count: u32,
}

impl Instance {
    /// Starts cassmail and the other build, if there is one, with a domain and no accounts.
    pub(super) fn start_all(
        bench: &Bench,
        place: &Place,
        certificate: &Certificate,
    ) -> Result<Vec<Self>> {
        let other = bench.options.beside.as_ref().map(|_| Side::OtherBuild);
        let sides = [Side::Cassmail].into_iter().chain(other);
        sides
            .map(|side| Self::start(bench, place, side, certificate))
            .collect()
    }

    pub(super) fn start(
        bench: &Bench,
        place: &Place,
        side: Side,
        certificate: &Certificate,
    ) -> Result<Self> {
        let [smtp, pop3, pop3s] = free_ports()?;
        let installation = Installation {
            name: side.name(),
            store: &bench.options.store,
            accounts: Vec::new(),
            ports: Ports { smtp, pop3 },
            more: &tls_settings(certificate, pop3s),
        };
        let mut cassmail = Cassmail::install_as(place, installation)?;
        if let (Side::OtherBuild, Some(program)) = (side, &bench.options.beside) {
            cassmail.set_program(program);
        }
        Ok(Self {
            side,
            server: cassmail.start_first()?,
            cassmail,
            pop3s,
        })
    }

    /// Creates accounts, whose passwords the server hashes as configured.
    pub(super) fn create(&self, place: &Place, accounts: Accounts) -> Result<()> {
        for batch in accounts.addresses().chunks(ACCOUNTS_PER_IMPORT) {
            let file = place.path().join("accounts.csv");
            let file = write_passwords(&file, batch.iter().cloned(), PASSWORD)?;
            self.cassmail.run(&["account", "import", &file])?;
        }
        Ok(())
    }

    pub(super) fn restart(self) -> Result<Self> {
        self.server.stop()?;
        Ok(Self {
            server: self.cassmail.start()?,
            ..self
        })
    }

    pub(super) fn target(&self) -> Target {
        let mut target = self.server.target.clone();
        target.pop3.port = self.pop3s;
        target
    }
}

impl Accounts {
    /// The accounts from the first number on.
    pub(super) const fn first(count: u32) -> Self {
        Self { first: 1, count }
    }

    /// The accounts that follow these.
    pub(super) const fn next(self, count: u32) -> Self {
        let first = self.first + self.count;
        Self { first, count }
    }

    pub(super) fn addresses(self) -> Vec<String> {
        (self.first..self.first + self.count).map(address).collect()
    }

    /// The value of `--to` or `--login` for the load generator, with the options for its numbers.
    pub(super) fn words(self) -> String {
        let Self { first, count } = self;
        format!("user{{n}}@example.org --first {first} --users {count}")
    }
}

fn tls_settings(certificate: &Certificate, port: u16) -> String {
    let tls = certificate.configuration();
    format!(
        r#"[[listener]]
name = "pop3s"
role = "pop3s"
addresses = ["127.0.0.1:{port}"]
max_connections = 5000
bare_newline = ""

{tls}"#
    )
}
