//! One address of a scripted server, and its script.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// What a usual server offers.
const USUAL_EXTENSIONS: [&str; 7] = [
    "PIPELINING",
    "SIZE",
    "STARTTLS",
    "ENHANCEDSTATUSCODES",
    "8BITMIME",
    "DSN",
    "SMTPUTF8",
];

/// One address of a server. Hosts of a case with the same name are the same server.
#[derive(Debug, Clone)]
pub struct Host {
    /// Unique among all cases. The network depends on `reach`, see [`Reach`].
    pub address: IpAddr,
    /// 25, or 587 for a smarthost.
    pub port: u16,
    /// What happens to a connection.
    pub reach: Reach,
    /// Whether the certificate of the servers has its name.
    pub is_certified: bool,
    /// The first label of its name.
    pub(crate) name: String,
    pub(crate) preference: u16,
    pub(crate) extensions: Vec<&'static str>,
    pub(crate) needs_login: bool,
    pub(crate) limit: Option<Limit>,
    pub(crate) faults: Vec<Fault>,
}

/// What happens to a connection to a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// The connection is accepted. The host is in 198.18.0.0/16 or 2001:db8::/48.
    Listens,
    /// The connection is refused. The host is in the same networks as one that listens.
    Refuses,
    /// The packets of the connection are lost. The host is in 198.19.0.0/17 or 2001:db8:1::/48.
    Silent,
    /// There is no route. The host is in 198.19.128.0/17 or 2001:db8:2::/48.
    NoRoute,
    /// There is none, since the name of the host does not exist.
    NoAddress,
    /// There is none, since the name server fails for the name of the host.
    LookupFails,
}

/// A limit of a server for one transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Limit {
    /// Maximum size of the message in bytes.
    Size(usize),
    /// Maximum number of recipients, and the reply to the others.
    Recipients(usize, &'static str),
    /// All recipients have to be in the same domain, as at Google.
    OneDomain,
}

/// A step of the dialogue that does not go as usual.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fault {
    pub(crate) step: Step,
    pub(crate) outcome: Outcome,
    pub(crate) condition: Condition,
}

/// A step of the dialogue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    Greeting,
    /// EHLO in clear.
    Ehlo,
    Helo,
    StartTls,
    Handshake,
    /// EHLO after the handshake.
    SecondEhlo,
    Auth,
    Mail,
    Rcpt,
    Data,
    /// The end of the text.
    Dot,
    Quit,
}

/// What a server does in place of its usual reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The host sends this reply. After 421 it closes the connection.
    Reply(&'static str),
    /// The host closes the connection.
    Closed,
    /// The host never sends anything again.
    Silent,
    /// The host sends a line that is no reply, and closes the connection.
    Malformed,
    /// The host sends a line that is no reply, and then the usual reply.
    Noise,
    /// The host sends the usual reply, and then an empty line.
    EmptyLine,
}

/// When a fault occurs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Condition {
    Always,
    FirstConnection,
    InClear,
    UnderTls,
    /// At RCPT for this local part.
    Recipient(&'static str),
}

impl Host {
    /// A first mail host that accepts everything, on IPv4 and with the usual extensions.
    pub(crate) fn working() -> Self {
        Self {
            address: Ipv4Addr::UNSPECIFIED.into(),
            port: 25,
            reach: Reach::Listens,
            is_certified: false,
            name: "mx1".to_owned(),
            preference: 10,
            extensions: USUAL_EXTENSIONS.to_vec(),
            needs_login: false,
            limit: None,
            faults: Vec::new(),
        }
    }

    /// This host as the first, second or a later one of its domain.
    pub(crate) fn mx(&self, rank: u16) -> Self {
        Self {
            name: format!("mx{rank}"),
            preference: 10 * rank,
            ..self.clone()
        }
    }

    /// This host as a smarthost, which needs a login and has a valid certificate.
    pub(crate) fn smarthost(mut self) -> Self {
        self.extensions.push("AUTH");
        Self {
            name: "relay".to_owned(),
            port: 587,
            is_certified: true,
            needs_login: true,
            ..self
        }
    }

    pub(crate) fn ipv6(self) -> Self {
        let address = Ipv6Addr::UNSPECIFIED.into();
        Self { address, ..self }
    }

    pub(crate) fn reach(self, reach: Reach) -> Self {
        Self { reach, ..self }
    }

    pub(crate) fn limit(self, limit: Limit) -> Self {
        let limit = Some(limit);
        Self { limit, ..self }
    }

    pub(crate) fn without(mut self, extension: &str) -> Self {
        self.extensions.retain(|other| *other != extension);
        self
    }

    pub(crate) fn without_extensions(mut self) -> Self {
        self.extensions.clear();
        self
    }

    /// Adds a fault that always occurs.
    pub(crate) fn fails(self, step: Step, outcome: Outcome) -> Self {
        self.fails_if(Condition::Always, step, outcome)
    }

    pub(crate) fn fails_if(mut self, condition: Condition, step: Step, outcome: Outcome) -> Self {
        self.faults.push(Fault {
            step,
            outcome,
            condition,
        });
        self
    }

    /// This host with its faults in the first connection only.
    pub(crate) fn recovering(mut self) -> Self {
        for fault in &mut self.faults {
            fault.condition = Condition::FirstConnection;
        }
        self
    }

    /// Gives the host the address with this number in the network for its family and its reach.
    /// These networks are reserved for benchmarks and for documentation.
    pub(crate) fn assign_address(&mut self, number: u16) {
        let (ipv4, ipv6) = match self.reach {
            Reach::Silent => (Ipv4Addr::new(198, 19, 0, 0), 1),
            Reach::NoRoute => (Ipv4Addr::new(198, 19, 128, 0), 2),
            _ => (Ipv4Addr::new(198, 18, 0, 0), 0),
        };
        self.address = match self.address {
            IpAddr::V4(_) => Ipv4Addr::from_bits(ipv4.to_bits() + u32::from(number)).into(),
            IpAddr::V6(_) => Ipv6Addr::new(0x2001, 0xdb8, ipv6, 0, 0, 0, 0, number).into(),
        };
    }

    /// The name of the host in verdicts.
    pub(crate) fn label(&self) -> String {
        let family = if self.address.is_ipv6() { "/v6" } else { "" };
        format!("{}{family}", self.name)
    }
}
