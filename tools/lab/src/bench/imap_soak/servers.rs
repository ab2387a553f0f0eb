//! The servers of a soak, and their faults: one on the embedded store, or one in each of two data
//! centers.

use std::time::Duration;

use anyhow::Result;

use crate::bench::cassmail::{Cassmail, Installation, Ports, RunningServer};
use crate::bench::certificate::Certificate;
use crate::bench::cluster::{Nodes, Overrides, Ring, Site};
use crate::bench::crash::SMALL_SEGMENTS;
use crate::bench::imap::imap_settings;
use crate::bench::place::{Place, free_ports};

pub(super) const ACCOUNT_COUNT: usize = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Store {
    Embedded,
    Cassandra,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct ServerPorts {
    pub(super) smtp: u16,
    pub(super) pop3: u16,
    pub(super) imaps: u16,
}

pub(super) struct Servers {
    running: Vec<RunningServer>,
    imaps_ports: Vec<u16>,
    last_killed: usize,
    installed: Installed,
}

enum Installed {
    Embedded(Cassmail),
    Cassandra(Nodes, Ring),
}

/// The address of the account with this number, from 1.
pub(super) fn address(account: usize) -> String {
    format!("user{account}@example.org")
}

impl Store {
    pub(super) const ALL: [Self; 2] = [Self::Embedded, Self::Cassandra];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Embedded => "embedded",
            Self::Cassandra => "cassandra",
        }
    }

    /// Long enough for two processors to keep up.
    pub(super) fn pause_of_clients(self) -> Duration {
        match self {
            Self::Embedded => Duration::from_millis(200),
            Self::Cassandra => Duration::from_millis(600),
        }
    }

    pub(super) fn time_between_kills(self) -> Duration {
        match self {
            Self::Embedded => Duration::from_secs(3),
            Self::Cassandra => Duration::from_secs(15),
        }
    }

    /// The time after the last change within which all servers must show the same mail.
    pub(super) fn settling_time(self) -> Duration {
        match self {
            Self::Embedded => Duration::ZERO,
            Self::Cassandra => Duration::from_mins(10),
        }
    }
}

impl Servers {
    /// Starts the servers, and creates the accounts. Cassandra gets the addresses of `net`.
    pub(super) fn start(place: &Place, store: Store, net: u8) -> Result<Self> {
        let certificate = Certificate::create(place.path());
        match store {
            Store::Embedded => Self::start_embedded(place, &certificate),
            Store::Cassandra => Self::start_on_cassandra(place, &certificate, net),
        }
    }

    fn start_embedded(place: &Place, certificate: &Certificate) -> Result<Self> {
        let [smtp, pop3, imaps] = free_ports()?;
        let installation = Installation {
            name: "cassmail",
            store: "embedded",
            accounts: (1..=ACCOUNT_COUNT).map(address).collect(),
            ports: Ports { smtp, pop3 },
            more: &format!("{SMALL_SEGMENTS}{}", imap_settings(certificate, imaps)),
        };
        let cassmail = Cassmail::install_as(place, installation)?;

        Ok(Self {
            running: vec![cassmail.start_first()?],
            imaps_ports: vec![imaps],
            last_killed: 0,
            installed: Installed::Embedded(cassmail),
        })
    }

    fn start_on_cassandra(place: &Place, certificate: &Certificate, net: u8) -> Result<Self> {
        let ring = Ring::start(net, "2x1", &[])?;
        let imaps_ports: [u16; 2] = free_ports()?;

        let mut nodes = Nodes::default();
        for (center, imaps) in ["dc1", "dc2"].into_iter().zip(imaps_ports) {
            let site = Site {
                ring: &ring,
                keyspace: "cassmail",
                centers: &[center],
                users: ACCOUNT_COUNT.try_into()?,
                smarthost: None,
            };
            let overrides = Overrides {
                more: &imap_settings(certificate, imaps),
                ..Overrides::default()
            };
            nodes.extend(place, site, overrides)?;
        }
        nodes.init()?;

        Ok(Self {
            running: nodes.start_first()?,
            imaps_ports: imaps_ports.into(),
            last_killed: 0,
            installed: Installed::Cassandra(nodes, ring),
        })
    }

    pub(super) fn ports(&self) -> Vec<ServerPorts> {
        let ports_of = |(server, &imaps): (&RunningServer, &u16)| ServerPorts {
            smtp: server.target.smtp.port,
            pop3: server.target.pop3.port,
            imaps,
        };
        self.running
            .iter()
            .zip(&self.imaps_ports)
            .map(ports_of)
            .collect()
    }

    pub(super) fn kill_next(&mut self) {
        self.last_killed = (self.last_killed + 1) % self.running.len();
        self.running[self.last_killed].process.kill();
    }

    pub(super) fn start_killed(&mut self) -> Result<()> {
        self.running[self.last_killed] = match &self.installed {
            Installed::Embedded(cassmail) => cassmail.start()?,
            Installed::Cassandra(nodes, _) => nodes.start(self.last_killed)?,
        };
        Ok(())
    }

    /// Cuts the link between the data centers, if there are two.
    pub(super) fn cut(&self) -> Result<()> {
        self.change_cluster(&["cut", "dc2"])
    }

    pub(super) fn heal(&self) -> Result<()> {
        self.change_cluster(&["heal"])
    }

    /// The most memory that a server has had during `work`, in bytes. Fails if a server has ended.
    pub(super) fn peak_memory_during(&self, work: impl FnOnce(&Self) -> Result<()>) -> Result<u64> {
        for server in &self.running {
            server.process.forget_peak()?;
        }

        work(self)?;

        let mut peak = 0;
        for server in &self.running {
            peak = server.process.peak()?.max(peak);
        }
        Ok(peak)
    }

    fn change_cluster(&self, words: &[&str]) -> Result<()> {
        match &self.installed {
            Installed::Embedded(_) => Ok(()),
            Installed::Cassandra(_, ring) => ring.run(words),
        }
    }
}
