//! The optional records of a domain: the names of the public port (CNAME), and the ports for mail
//! programs (SRV). Mail arrives without them, so they are never missing, only recommended.

use cassmail_dns::{LookupError, RecordData, RecordKind};
use cassmail_mail::Domain;
use futures_util::future::join_all;

use super::{DnsCheck, DnsRecord, RecordState};
use crate::OwnStsPolicy;

/// The ports with TLS from the first byte; none if there is no such listener.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SrvPorts {
    /// The port for IMAP (RFC 6186 3.2).
    pub imaps: Option<u16>,
    /// The port for POP3 (RFC 6186 3.3).
    pub pop3s: Option<u16>,
    /// The port for submission (RFC 8314 5.1).
    pub submissions: Option<u16>,
}

impl DnsCheck {
    /// The optional records of a domain on a server with a public port. They are read without the
    /// cache.
    pub async fn optional_records(&self, domain: &Domain, ports: SrvPorts) -> Vec<DnsRecord> {
        let domain = domain.canonical();
        // Mail programs prefer the protocol with the lower number (RFC 6186 3.4).
        let pop3_priority = if ports.imaps.is_some() { 10 } else { 0 };
        let services = [
            ("_imaps", ports.imaps, 0),
            ("_pop3s", ports.pop3s, pop3_priority),
            ("_submissions", ports.submissions, 0),
        ];
        let services = services
            .into_iter()
            .filter_map(|(service, port, priority)| {
                Some(self.service(format!("{service}._tcp.{domain}"), port?, priority))
            });
        let (autoconfig, policy_host, services) = tokio::join!(
            self.web_name(
                format!("autoconfig.{domain}"),
                "lets mail programs find their settings"
            ),
            self.web_name(OwnStsPolicy::host(&domain), "needed for MTA-STS"),
            join_all(services)
        );
        [vec![autoconfig, policy_host], services].concat()
    }

    /// A name that should lead to the public port: as an alias of the hostname, or by its
    /// addresses.
    async fn web_name(&self, name: String, purpose: &str) -> DnsRecord {
        let hostname = self.options.hostname.canonical();
        let (alias, addresses, own) = tokio::join!(
            self.resolver().records(&name, RecordKind::Alias),
            self.address_records(&name),
            self.address_records(hostname.as_str())
        );
        let is_alias = alias.result.is_ok();
        let value = format!("{hostname}.");
        let record = match alias.result {
            Ok(found) => optional("CNAME", &name, &found, purpose),
            Err(error) => without_records("CNAME", &name, error, purpose),
        };
        let has_own_addresses =
            !addresses.is_empty() && addresses.iter().all(|one| own.contains(one));
        if has_own_addresses && !is_alias {
            let note = format!("not needed: the name has the addresses of {hostname}");
            return DnsRecord::new("CNAME", &name, RecordState::Present).with_note(&note);
        }
        let is_present = has_own_addresses || record.found.contains(&value);
        record.present_if(is_present).with_value(value)
    }

    /// The A and AAAA records of a name; none after a failure.
    async fn address_records(&self, name: &str) -> Vec<RecordData> {
        let kinds = [RecordKind::Ipv4, RecordKind::Ipv6];
        let answers = join_all(kinds.map(|kind| self.resolver().records(name, kind))).await;
        let sets = answers
            .iter()
            .filter_map(|answer| answer.result.as_deref().ok());
        sets.flatten().cloned().collect()
    }

    /// The SRV record for a port of this server. Priority and weight are up to the administrator.
    async fn service(&self, name: String, port: u16, priority: u16) -> DnsRecord {
        let purpose = "lets mail programs find this port";
        let answer = self.resolver().records(&name, RecordKind::Service).await;
        let record = match answer.result {
            Ok(found) => optional("SRV", &name, &found, purpose),
            Err(error) => without_records("SRV", &name, error, purpose),
        };
        let end = format!(" {port} {}.", self.options.hostname.canonical());
        let is_present = record.found.iter().any(|value| value.ends_with(&end));
        record
            .present_if(is_present)
            .with_value(format!("{priority} 1{end}"))
    }
}

impl DnsRecord {
    fn present_if(self, is_present: bool) -> Self {
        if !is_present {
            return self;
        }
        Self {
            state: RecordState::Present,
            note: None,
            ..self
        }
    }
}

/// A recommended record at a name that has these.
fn optional(kind: &'static str, name: &str, found: &[RecordData], purpose: &str) -> DnsRecord {
    let found: Vec<_> = found.iter().filter_map(zone_value).collect();
    let note = format!("{purpose}; found: {}", found.join(", "));
    let record = DnsRecord::new(kind, &name, RecordState::Recommended);
    record.with_found(found).with_note(&note)
}

fn without_records(kind: &'static str, name: &str, error: LookupError, purpose: &str) -> DnsRecord {
    match error {
        LookupError::Failed(_) => DnsRecord::not_found(kind, &name, error),
        _ => DnsRecord::new(kind, &name, RecordState::Recommended).with_note(&purpose),
    }
}

/// A CNAME or SRV record as a zone file has it.
fn zone_value(data: &RecordData) -> Option<String> {
    match data {
        RecordData::Alias(target) => Some(format!("{target}.")),
        RecordData::Service {
            priority,
            weight,
            port,
            target,
        } => Some(format!("{priority} {weight} {port} {target}.")),
        _ => None,
    }
}
