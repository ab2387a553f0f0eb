//! The options of sending mail to other servers.

use std::net::IpAddr;
use std::time::Duration;

use cassmail_mail::Domain;

use crate::route::smarthost_login::SmarthostLogin;

/// How mail is sent to other servers.
#[derive(Debug, Clone)]
pub struct OutboundOptions {
    /// Whether it is sent.
    pub mode: OutboundMode,
    /// The name of this server in EHLO. Mail servers with this name are this server.
    pub hostname: Domain,
    /// The addresses of this server. Mail servers with one of them are this server, too.
    pub own_addresses: Vec<IpAddr>,
    /// The addresses to connect from, at most one of each family. A family without one is not used;
    /// without any, the system chooses.
    pub source_addresses: Vec<IpAddr>,
    /// How long a message is tried before its sender is told that it failed.
    pub lifetime: Duration,
    /// After this time, the sender of a message that still waits is told so, once.
    pub delay_notice: Option<Duration>,
    /// Connections to other servers, at most.
    pub connections: usize,
    /// The same to all servers of one provider.
    pub per_provider: usize,
    /// Maximum time for each wait for another server, where RFC 5321 allows more.
    pub smtp_timeout: Duration,
    /// Servers for some domains; the first route that fits is used.
    pub routes: Vec<DomainRoute>,
    /// The server for all other domains. Without one, their own servers get the mail.
    pub smarthost: Option<Smarthost>,
    /// Whether domains can require TLS and name their servers with a policy (MTA-STS).
    pub mta_sts: bool,
    /// Whether they can do so in the DNS (DANE), as far as that can be verified here.
    pub dane: bool,
    /// Whether domains that ask for it get reports about TLS with their servers (TLSRPT).
    pub tls_reports: bool,
}

/// Whether mail is sent to other servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum OutboundMode {
    /// It is.
    On,
    /// It is accepted, and waits.
    Hold,
    /// It is refused. What is in the queue waits.
    Off,
}

/// The server for some domains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DomainRoute {
    /// The domains. One that begins with a dot stands for all domains below it.
    pub domains: Vec<String>,
    /// Their server.
    pub server: Smarthost,
}

/// A server that takes mail for other domains and delivers it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Smarthost {
    /// Its name or address.
    pub host: String,
    /// Its port. Without one, 465 and then 587 are tried; with implicit TLS 465, without TLS 25.
    pub port: Option<u16>,
    /// How the connection is protected.
    pub tls: SmarthostTls,
    /// The login, if it wants one.
    pub login: Option<SmarthostLogin>,
    /// Whether it gets messages with their DKIM signature. Some servers change signed fields, and
    /// sign the messages themselves.
    pub dkim: bool,
}

/// How the connection to a smarthost is protected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SmarthostTls {
    /// With TLS, and a certificate for the name of the host. From the first byte at port 465, after
    /// STARTTLS at others.
    Required,
    /// With TLS from the first byte at every port, and a certificate for the name of the host.
    Implicit,
    /// Not at all: for a server on the same machine.
    Off,
}

impl OutboundOptions {
    /// The documented defaults: direct delivery.
    pub fn new(hostname: Domain) -> Self {
        Self {
            mode: OutboundMode::On,
            hostname,
            own_addresses: Vec::new(),
            source_addresses: Vec::new(),
            lifetime: Duration::from_hours(120),
            delay_notice: Some(Duration::from_hours(4)),
            connections: 100,
            per_provider: 10,
            smtp_timeout: Duration::from_mins(10),
            routes: Vec::new(),
            smarthost: None,
            mta_sts: true,
            dane: true,
            tls_reports: true,
        }
    }

    /// Whether the own servers of a domain get its mail, and no configured one.
    pub fn is_direct(&self, domain: &Domain) -> bool {
        self.server_for(domain).is_none()
    }

    /// Whether any mail leaves with a DKIM signature.
    pub(crate) fn uses_dkim(&self) -> bool {
        let mut routes = self.routes.iter();
        routes.any(|route| route.server.dkim) || self.smarthost.as_ref().is_none_or(|all| all.dkim)
    }

    /// The configured server for a domain; none if its own servers get the mail.
    pub(crate) fn server_for(&self, domain: &Domain) -> Option<&Smarthost> {
        let domain = domain.canonical();
        let is_meant = |pattern: &String| match pattern.strip_prefix('.') {
            Some(parent) => {
                let above = domain.as_str().strip_suffix(&canonical(parent));
                above.is_some_and(|front| front.ends_with('.'))
            }
            None => domain.as_str() == canonical(pattern),
        };
        let mut routes = self.routes.iter();
        let route = routes.find(|route| route.domains.iter().any(is_meant));
        route.map(|route| &route.server).or(self.smarthost.as_ref())
    }
}

/// The name of a host in ASCII, as in the DNS.
pub(crate) fn canonical(name: &str) -> String {
    let domain = name.parse::<Domain>();
    domain.map_or_else(
        |_| name.to_lowercase(),
        |domain| domain.canonical().to_string(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_route_that_fits_goes_before_the_smarthost() {
        let server = |host: &str| Smarthost {
            host: host.to_owned(),
            port: None,
            tls: SmarthostTls::Required,
            login: None,
            dkim: true,
        };
        let route = |domain: &str, host| DomainRoute {
            domains: vec![domain.to_owned()],
            server: server(host),
        };
        let mut options = OutboundOptions::new("mx.here.example".parse().unwrap());
        options.routes = vec![
            route("x.far.example", "one"),
            route(".far.example", "all"),
            route("B\u{fc}cher.example", "books"),
        ];
        let found = |options: &OutboundOptions, domain: &str| {
            let server = options.server_for(&domain.parse().unwrap());
            server.map(|server| server.host.clone()).unwrap_or_default()
        };
        for (domain, host) in [
            ("x.far.example", "one"),
            ("y.far.example", "all"),
            ("z.y.far.example", "all"),
            ("far.example", ""),
            ("notfar.example", ""),
            ("xn--bcher-kva.example", "books"),
        ] {
            assert_eq!(found(&options, domain), host, "{domain}");
        }
        options.smarthost = Some(server("smart"));
        assert_eq!(found(&options, "far.example"), "smart");
        assert_eq!(found(&options, "x.far.example"), "one");
    }
}
