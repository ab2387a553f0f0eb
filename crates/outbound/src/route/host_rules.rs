//! The TLS rule of each MX host of a domain, and which connections can carry the same mail.

use std::collections::BTreeMap;

use cassmail_dns::MailHost;
use cassmail_mail::{Domain, TlsNeed};

use super::tls_rule::{Distrust, TlsRule};

/// The TLS rules for the MX hosts of a domain.
#[derive(Debug)]
pub(crate) struct HostRules {
    pub(super) rules: BTreeMap<Domain, Result<TlsRule, Distrust>>,
    pub(super) need: TlsNeed,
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
