//! The TLS rule of each MX host of a domain, and which connections can carry the same mail.

use std::collections::BTreeMap;

use cassmail_dns::{LookupError, MailHost};
use cassmail_mail::{Domain, TlsNeed};
use cassmail_wire::CertificateCheck;
use futures_util::future::join_all;

use super::router::Router;
use super::tls_rule::{Distrust, ServerTrust, TlsRule};
use crate::options::OutboundOptions;

/// The TLS rules for the MX hosts of a domain.
#[derive(Debug)]
pub(crate) struct HostRules {
    rules: BTreeMap<Domain, Result<TlsRule, Distrust>>,
    need: TlsNeed,
}

impl HostRules {
    /// The rule for a host; none if it must not get the message.
    pub(crate) fn of(&self, host: &MailHost) -> Option<TlsRule> {
        self.rules.get(&host.name)?.as_ref().ok().cloned()
    }

    /// The first of these hosts that must not get the message, and why.
    pub(crate) fn distrust(&self, hosts: &[MailHost]) -> Option<(Domain, Distrust)> {
        hosts.iter().find_map(|host| {
            let rule = self.rules.get(&host.name)?;
            Some((host.name.clone(), *rule.as_ref().err()?))
        })
    }

    /// The keys that two connections must share to carry the same mail: the hosts, and the rule for
    /// each of them.
    pub(crate) fn connection_keys(&self) -> Vec<String> {
        let rules = self.rules.iter().map(|(host, rule)| match rule {
            Ok(rule) => format!("{host} {}", rule.connection_key()),
            Err(_) => format!("{host} none"),
        });
        rules.chain([need_key(self.need).to_owned()]).collect()
    }
}

/// The connection key for a TLS need. Only some servers accept mail with REQUIRETLS, so it has
/// connections of its own.
pub(crate) fn need_key(need: TlsNeed) -> &'static str {
    match need {
        TlsNeed::Required => "REQUIRETLS",
        TlsNeed::Usual | TlsNeed::Optional => "",
    }
}

impl Router {
    /// Finds the TLS rules of these hosts for a message with this need.
    pub(crate) async fn rules(
        &self,
        domain: &Domain,
        hosts: &[MailHost],
        need: TlsNeed,
        options: &OutboundOptions,
    ) -> HostRules {
        let trusts = match need {
            TlsNeed::Optional => vec![ServerTrust::Unknown; hosts.len()],
            TlsNeed::Usual | TlsNeed::Required => self.trusts(domain, hosts, options).await,
        };
        let rules = hosts.iter().zip(trusts);
        let rules = rules.map(|(host, trust)| (host.name.clone(), TlsRule::of(trust, need)));
        HostRules {
            rules: rules.collect(),
            need,
        }
    }

    /// What authenticates each of these hosts as a server of the domain. DANE takes precedence over
    /// MTA-STS (RFC 8461 2).
    async fn trusts(
        &self,
        domain: &Domain,
        hosts: &[MailHost],
        options: &OutboundOptions,
    ) -> Vec<ServerTrust> {
        let policy = async {
            if !options.mta_sts {
                return Err(None);
            }
            match self.policies.of(domain).await {
                Some(policy) => Ok(policy),
                None => Err(self.policies.fault(domain).await),
            }
        };
        let dane = hosts.iter().map(|host| async move {
            if options.dane {
                self.dane_trust(domain, &host.name).await
            } else {
                None
            }
        });
        let (policy, dane) = tokio::join!(policy, join_all(dane));
        let by_policy = |host: &MailHost| match &policy {
            Ok(policy) => policy.trust(&host.name),
            Err(Some(fault)) => ServerTrust::UnusablePolicy(*fault),
            Err(None) => ServerTrust::Unknown,
        };
        let trusts = hosts.iter().zip(dane);
        trusts
            .map(|(host, dane)| dane.unwrap_or_else(|| by_policy(host)))
            .collect()
    }

    /// What the TLSA records of a host say; none if DANE does not apply to it.
    async fn dane_trust(&self, domain: &Domain, host: &Domain) -> Option<ServerTrust> {
        let found = self.resolver.certificates(domain, host).await;
        match found.result {
            Ok(found) if found.records.is_empty() => {
                Some(ServerTrust::Dane(CertificateCheck::None))
            }
            Ok(found) => Some(ServerTrust::Dane(CertificateCheck::Records {
                records: found.records.into(),
                names: found.names.into(),
            })),
            Err(LookupError::Failed(failure)) => Some(ServerTrust::DnssecFailed(failure)),
            Err(_) => None,
        }
    }
}
