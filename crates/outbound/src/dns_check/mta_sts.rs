//! The TXT record that announces the MTA-STS policy of a hosted domain (RFC 8461 3.1), and the MX
//! records that the policy has to list.

use cassmail_dns::{LookupError, MailHost, RecordData, RecordKind};
use cassmail_mail::Domain;
use cassmail_store::directory::{OwnStsMode, StsSetting};

use super::{DnsCheck, DnsRecord, RecordState};
use crate::OwnStsPolicy;
use crate::route::mta_sts::policy::policy_id;

/// A host in the MX records of a domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MxHost {
    /// Its name, in ASCII.
    pub name: Domain,
    /// Whether it has the name or an address of this server.
    pub is_this_server: bool,
}

/// Whether other servers can fetch a policy from this one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PolicyHosting {
    /// They can.
    Ready,
    /// The policy host has no valid certificate.
    NoCertificate,
    /// No public port with TLS is open.
    NoPort,
}

impl DnsCheck {
    /// The hosts that receive the mail of a domain, in the order of the alphabet. The MX records
    /// are read without the cache.
    pub async fn mx_hosts(&self, domain: &Domain) -> Result<Vec<MxHost>, LookupError> {
        let (domain, resolver) = (domain.canonical(), self.resolver());
        resolver.renew(&domain).await;
        let (own, hosts) = tokio::join!(
            resolver.addresses(&self.options.hostname),
            resolver.mail_hosts(&domain, 0)
        );
        let own = own.result.unwrap_or_default();
        let described = |host: &MailHost| MxHost {
            name: host.name.canonical(),
            is_this_server: self.is_this_server(host, &own),
        };
        let mut hosts: Vec<_> = hosts.result?.iter().map(described).collect();
        hosts.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(hosts)
    }

    /// The record `_mta-sts` of a domain; none if its policy is withdrawn and the record is gone.
    pub async fn mta_sts(
        &self,
        domain: &Domain,
        setting: &StsSetting,
        hosting: PolicyHosting,
        has_valid_certificate: impl Fn(&Domain) -> bool,
    ) -> Option<DnsRecord> {
        let name = format!("_mta-sts.{}", domain.canonical());
        let found = self.sts_records(&name).await;
        let Some(policy) = OwnStsPolicy::of(setting, self.clock.wall()) else {
            let found = found.ok().filter(|found| !found.is_empty())?;
            let record = DnsRecord::new("TXT", &name, RecordState::Obsolete).with_found(found);
            return Some(record.with_note(&"this server no longer has a policy for the domain"));
        };
        let found = match found {
            Ok(found) => found,
            Err(error) => return Some(DnsRecord::not_found("TXT", &name, error)),
        };
        let (id, is_off) = (policy.id(), setting.mode == OwnStsMode::Off);
        let state = match policy_id(&found) {
            Some(published) if published == id => RecordState::Present,
            _ if !found.is_empty() => RecordState::Different,
            _ if is_off => RecordState::Recommended,
            _ => RecordState::Missing,
        };
        let record = DnsRecord::new("TXT", &name, state).with_found(found);
        let record = match hosting.obstacle(domain) {
            Some(obstacle) if record.found.is_empty() => {
                let waiting = DnsRecord::new("TXT", &name, RecordState::Recommended);
                return Some(waiting.with_note(&format!("not yet: {obstacle}")));
            }
            Some(obstacle) => {
                record.with_note(&format!("the policy cannot be fetched: {obstacle}"))
            }
            None => record,
        };
        let record = record.with_value(format!("v=STSv1; id={id}"));
        let difference = if is_off {
            None
        } else {
            self.mx_problem(domain, setting, has_valid_certificate)
                .await
        };
        Some(match difference {
            Some(note) => DnsRecord {
                state: RecordState::Different,
                ..record.with_note(&note)
            },
            None => record,
        })
    }

    /// The MTA-STS records at a name. An error only if the DNS does not answer.
    async fn sts_records(&self, name: &str) -> Result<Vec<String>, LookupError> {
        let records = match self.resolver().records(name, RecordKind::Text).await.result {
            Err(error @ LookupError::Failed(_)) => return Err(error),
            records => records.unwrap_or_default(),
        };
        let texts = records.iter().filter_map(|record| match record {
            RecordData::Text(text) if text.starts_with(b"v=STSv1") => {
                Some(String::from_utf8_lossy(text).replace(char::is_control, " "))
            }
            _ => None,
        });
        Ok(texts.collect())
    }

    /// What to do if this server cannot keep an enforced policy, or if the MX records are no longer
    /// those of the policy. If they cannot be read, the MX record of the check says so.
    async fn mx_problem(
        &self,
        domain: &Domain,
        setting: &StsSetting,
        has_valid_certificate: impl Fn(&Domain) -> bool,
    ) -> Option<String> {
        let hosts = self.mx_hosts(domain).await.ok()?;
        let is_refused = |host: &&MxHost| {
            let is_listed = host.is_this_server && setting.mx.contains(&host.name);
            is_listed && !has_valid_certificate(&host.name)
        };
        if setting.mode == OwnStsMode::Enforce
            && let Some(MxHost { name, .. }) = hosts.iter().find(is_refused)
        {
            return Some(format!(
                "other servers keep their mail back, since this one has no valid certificate for \
                 {name} from an authority that it trusts; see: cassmail certificate list"
            ));
        }
        let hosts: Vec<_> = hosts.into_iter().map(|host| host.name).collect();
        let list = |names: &[Domain]| {
            names
                .iter()
                .map(Domain::as_str)
                .collect::<Vec<_>>()
                .join(", ")
        };
        (hosts != setting.mx).then(|| {
            format!(
                "the policy lists {}, but the MX records name {}; to update it: cassmail domain \
                 set {domain} --mta-sts {}",
                list(&setting.mx),
                list(&hosts),
                setting.mode.as_str()
            )
        })
    }
}

impl PolicyHosting {
    /// Why other servers cannot fetch the policy of a domain.
    fn obstacle(self, domain: &Domain) -> Option<String> {
        match self {
            Self::Ready => None,
            Self::NoCertificate => Some(format!(
                "{} has no valid certificate",
                OwnStsPolicy::host(domain)
            )),
            Self::NoPort => Some("no public port with TLS is open (web.listen)".to_owned()),
        }
    }
}
