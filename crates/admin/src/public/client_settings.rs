//! What users enter in their mail programs: the name of the server, its ports and their TLS.

use std::sync::Arc;

use cassmail_mail::Domain;
use cassmail_outbound::SrvPorts;

/// What the administration knows of an open public port, to propose DNS records for it.
#[derive(Debug, Clone)]
pub struct PublicPort {
    /// The settings that it serves.
    pub client_settings: Arc<ClientSettings>,
    /// Whether a proxy has its certificates, so that they cannot be checked here.
    pub has_tls_in_front: bool,
}

/// Where mail programs fetch and send mail. The user name is always the whole address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientSettings {
    /// The name of the server, which its certificate has.
    pub hostname: Domain,
    /// The ports for IMAP, the best one first. Ports without TLS are never offered.
    pub imap: Vec<ClientPort>,
    /// The ports for POP3, the best one first.
    pub pop3: Vec<ClientPort>,
    /// The ports for submission, the best one first.
    pub submission: Vec<ClientPort>,
}

/// A port for mail programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClientPort {
    /// The number of the port.
    pub number: u16,
    /// When TLS begins.
    pub security: PortSecurity,
}

/// When TLS begins. The better one sorts first (RFC 8314 3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PortSecurity {
    /// With the first byte.
    ImplicitTls,
    /// After STARTTLS, or STLS in POP3.
    StartTls,
}

impl ClientSettings {
    /// The ports for SRV records.
    pub(crate) fn srv_ports(&self) -> SrvPorts {
        let implicit = |ports: &[ClientPort]| {
            let found = ports
                .iter()
                .find(|port| port.security == PortSecurity::ImplicitTls);
            found.map(|port| port.number)
        };
        SrvPorts {
            imaps: implicit(&self.imap),
            pop3s: implicit(&self.pop3),
            submissions: implicit(&self.submission),
        }
    }
}

impl PortSecurity {
    /// What mail programs call it in their settings.
    pub fn label(self) -> &'static str {
        match self {
            Self::ImplicitTls => "SSL/TLS",
            Self::StartTls => "STARTTLS",
        }
    }
}

#[cfg(test)]
impl ClientSettings {
    /// The standard ports of `mx.here.example`.
    pub(super) fn for_tests() -> Self {
        let ports = |implicit, upgraded| {
            let port = |number, security| ClientPort { number, security };
            vec![
                port(implicit, PortSecurity::ImplicitTls),
                port(upgraded, PortSecurity::StartTls),
            ]
        };
        Self {
            hostname: "mx.here.example".parse().unwrap(),
            imap: ports(993, 143),
            pop3: ports(995, 110),
            submission: ports(465, 587),
        }
    }
}
