//! The table of all cases of TLS to other servers. The first row that fits applies:
//!
//! | what is known | TLS | certificate | if a server cannot do that |
//! |---|---|---|---|
//! | the server is a smarthost | as configured | for that name | defer |
//! | the message has `TLS-Required: No` | if offered | any | send in clear |
//! | the server has usable TLSA records (DANE) | always | as they say | next MX, or defer |
//! | it has only unusable TLSA records | always | any | next MX, or defer |
//! | the lookup of its TLSA records has failed | | | next MX, or defer |
//! | an enforced MTA-STS policy lists it | always | for its name | next MX, or defer |
//! | that policy does not list it | | | next MX, or defer |
//! | anything else | if offered | any | send in clear |
//!
//! A policy in testing mode, or one that cannot be fetched, changes nothing but the TLS report to
//! the domain.
//!
//! A message with REQUIRETLS needs a server whose certificate is verified. Without one it is
//! bounced.

use std::fmt;

use cassmail_dns::DnsFailure;
use cassmail_mail::{EnhancedStatus, TlsNeed, TlsaUsage};
use cassmail_smtp::client::TlsUse;
use cassmail_wire::CertificateCheck;

/// What authenticates a server as the right one for a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ServerTrust {
    /// An administrator has configured the server, with this use of TLS.
    Configured(TlsUse),
    /// The MX record is signed with DNSSEC, and TLSA records say how the certificate is verified.
    Dane(CertificateCheck),
    /// The lookup of the TLSA records has failed, so an attacker may be hiding them.
    DnssecFailed(DnsFailure),
    /// The domain has an MTA-STS policy, which may list the server.
    MtaSts { is_enforced: bool, is_listed: bool },
    /// The domain announces an MTA-STS policy that cannot be used. Treated like `Unknown`, except
    /// in the TLS report.
    UnusablePolicy(PolicyFault),
    /// Only unsigned DNS answers name the server, which anyone on the way can forge.
    Unknown,
}

/// The TLS that a server needs to get a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TlsRule {
    pub(crate) usage: TlsUse,
    pub(crate) certificate: CertificateCheck,
    pub(crate) source: RuleSource,
    /// A policy that affects only the TLS report to the domain.
    pub(crate) unenforced_policy: Option<UnenforcedPolicy>,
}

/// Why an MTA-STS policy is not enforced (RFC 8461 6).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum UnenforcedPolicy {
    /// The policy is in testing mode. It may list the server.
    Testing { is_listed: bool },
    /// The policy cannot be fetched, or is malformed.
    Unusable(PolicyFault),
}

/// Why an MTA-STS policy cannot be used, as TLS reports distinguish it (RFC 8460 4.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PolicyFault {
    /// The policy could not be fetched from its web server.
    NotFetched,
    /// The certificate of the web server is not valid.
    BadCertificate,
    /// The policy is malformed.
    Invalid,
}

/// Where a rule comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RuleSource {
    /// From the configuration of this server.
    Configuration,
    /// From the TLSA records of the host.
    Dane,
    /// From the MTA-STS policy of the domain.
    MtaSts,
    /// Nothing requires TLS: TLS is better than cleartext, and cleartext is better than no mail.
    Opportunistic,
}

/// Why a server must not get a message, whatever TLS it has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Distrust {
    /// The lookup of its TLSA records has failed, so an attacker may be hiding them.
    DnssecFailed(DnsFailure),
    /// The MTA-STS policy of the domain does not list the server.
    Unlisted,
    /// The sender requires TLS, and neither DANE nor MTA-STS authenticates the server.
    Unverified,
    /// The sender requires TLS, and the server is configured without TLS.
    Cleartext,
}

impl TlsRule {
    /// TLS if the server offers it, with any certificate (RFC 7435 3).
    pub(crate) const OPPORTUNISTIC: Self = Self {
        usage: TlsUse::IfOffered,
        certificate: CertificateCheck::None,
        source: RuleSource::Opportunistic,
        unenforced_policy: None,
    };

    /// Looks the case up in the table at the top of this file.
    pub(crate) fn of(server: ServerTrust, need: TlsNeed) -> Result<Self, Distrust> {
        match (server, need) {
            (ServerTrust::Configured(TlsUse::Never), TlsNeed::Required) => Err(Distrust::Cleartext),
            (ServerTrust::Configured(usage), _) => Ok(Self {
                usage,
                certificate: CertificateCheck::Authorities,
                source: RuleSource::Configuration,
                unenforced_policy: None,
            }),
            (_, TlsNeed::Optional) | (ServerTrust::Unknown, TlsNeed::Usual) => {
                Ok(Self::OPPORTUNISTIC)
            }
            (
                ServerTrust::MtaSts {
                    is_enforced: false,
                    is_listed,
                },
                TlsNeed::Usual,
            ) => Ok(Self {
                certificate: CertificateCheck::Observed,
                unenforced_policy: Some(UnenforcedPolicy::Testing { is_listed }),
                ..Self::OPPORTUNISTIC
            }),
            (ServerTrust::UnusablePolicy(fault), TlsNeed::Usual) => Ok(Self {
                unenforced_policy: Some(UnenforcedPolicy::Unusable(fault)),
                ..Self::OPPORTUNISTIC
            }),
            (ServerTrust::DnssecFailed(failure), _) => Err(Distrust::DnssecFailed(failure)),
            (
                ServerTrust::MtaSts {
                    is_listed: true, ..
                },
                _,
            ) => Ok(Self {
                usage: TlsUse::Required,
                certificate: CertificateCheck::Authorities,
                source: RuleSource::MtaSts,
                unenforced_policy: None,
            }),
            (ServerTrust::MtaSts { .. }, _) => Err(Distrust::Unlisted),
            (ServerTrust::Unknown | ServerTrust::UnusablePolicy(_), _)
            | (ServerTrust::Dane(CertificateCheck::None), TlsNeed::Required) => {
                Err(Distrust::Unverified)
            }
            (ServerTrust::Dane(certificate), _) => Ok(Self {
                usage: TlsUse::Required,
                certificate,
                source: RuleSource::Dane,
                unenforced_policy: None,
            }),
        }
    }

    /// Whether a server without the right TLS gets nothing.
    pub(crate) fn is_strict(&self) -> bool {
        matches!(self.usage, TlsUse::Required | TlsUse::Immediate)
    }

    /// A key that differs for connections that must not carry the same mail. With a TLSA record
    /// that names an authority, the certificate may be valid for one domain alone.
    pub(crate) fn connection_key(&self) -> String {
        let source = self.source.as_str();
        match &self.certificate {
            CertificateCheck::Records { records, names }
                if records.iter().any(|one| one.usage == TlsaUsage::Authority) =>
            {
                format!("{source} {}", names.join(" "))
            }
            _ => source.to_owned(),
        }
    }

    /// Adds to the text of a TLS failure why the mail is not sent in clear.
    pub(crate) fn explain(&self, failure: &str) -> String {
        match self.source {
            RuleSource::Dane => format!(
                "{failure}; the domain requires TLS with a certificate that it names in the DNS \
                 (DANE, see outbound.dane)"
            ),
            RuleSource::MtaSts => format!(
                "{failure}; the domain requires TLS with a valid certificate (MTA-STS, see \
                 outbound.mta_sts)"
            ),
            RuleSource::Configuration | RuleSource::Opportunistic => failure.to_owned(),
        }
    }
}

impl RuleSource {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Configuration => "configuration",
            Self::Dane => "DANE",
            Self::MtaSts => "MTA-STS",
            Self::Opportunistic => "",
        }
    }
}

impl Distrust {
    /// The status with which mail is deferred or bounced for this reason.
    pub(crate) fn status(self, need: TlsNeed) -> EnhancedStatus {
        match self {
            Self::DnssecFailed(_) => unprotected(TlsNeed::Usual),
            Self::Unlisted | Self::Unverified | Self::Cleartext => unprotected(need),
        }
    }
}

impl fmt::Display for Distrust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::DnssecFailed(failure) => {
                return write!(
                    f,
                    "the DNS does not prove the certificates of its mail servers (DANE, see \
                     outbound.dane): {failure}"
                );
            }
            Self::Unlisted => "its MTA-STS policy lists none of its mail servers",
            Self::Unverified => {
                "the sender requires TLS (REQUIRETLS), but the domain has published nothing by \
                 which its mail servers can be verified (MTA-STS or DANE)"
            }
            Self::Cleartext => {
                "the sender requires TLS (REQUIRETLS), but this server is configured to send \
                 without TLS"
            }
        })
    }
}

/// The status of mail that is not sent because of its TLS rule: a message with REQUIRETLS is
/// bounced (RFC 8689 4.2.1), others are deferred.
pub(crate) fn unprotected(need: TlsNeed) -> EnhancedStatus {
    match need {
        TlsNeed::Required => EnhancedStatus::new(5, 7, 30),
        TlsNeed::Usual | TlsNeed::Optional => EnhancedStatus::new(4, 7, 5),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn policy(is_enforced: bool, is_listed: bool) -> ServerTrust {
        ServerTrust::MtaSts {
            is_enforced,
            is_listed,
        }
    }

    /// RFC 7672 2.2, RFC 8461 2, RFC 8461 5, RFC 8689 3, RFC 8689 4.2.
    #[test]
    fn the_table_has_a_row_for_every_case() {
        use Distrust::{Cleartext, DnssecFailed, Unlisted, Unverified};
        use RuleSource::{Configuration, Dane, MtaSts, Opportunistic};
        let certificate = CertificateCheck::Records {
            records: Vec::new().into(),
            names: Vec::new().into(),
        };
        let failure = DnsFailure::ServerFailure;
        let configured = ServerTrust::Configured;
        for (server, usual, required, optional) in [
            (
                configured(TlsUse::Immediate),
                Ok(Configuration),
                Ok(Configuration),
                Ok(Configuration),
            ),
            (
                configured(TlsUse::Never),
                Ok(Configuration),
                Err(Cleartext),
                Ok(Configuration),
            ),
            (
                ServerTrust::Dane(certificate),
                Ok(Dane),
                Ok(Dane),
                Ok(Opportunistic),
            ),
            (
                ServerTrust::Dane(CertificateCheck::None),
                Ok(Dane),
                Err(Unverified),
                Ok(Opportunistic),
            ),
            (
                ServerTrust::DnssecFailed(failure),
                Err(DnssecFailed(failure)),
                Err(DnssecFailed(failure)),
                Ok(Opportunistic),
            ),
            (
                policy(true, true),
                Ok(MtaSts),
                Ok(MtaSts),
                Ok(Opportunistic),
            ),
            (
                policy(true, false),
                Err(Unlisted),
                Err(Unlisted),
                Ok(Opportunistic),
            ),
            (
                policy(false, true),
                Ok(Opportunistic),
                Ok(MtaSts),
                Ok(Opportunistic),
            ),
            (
                policy(false, false),
                Ok(Opportunistic),
                Err(Unlisted),
                Ok(Opportunistic),
            ),
            (
                ServerTrust::Unknown,
                Ok(Opportunistic),
                Err(Unverified),
                Ok(Opportunistic),
            ),
            (
                ServerTrust::UnusablePolicy(PolicyFault::NotFetched),
                Ok(Opportunistic),
                Err(Unverified),
                Ok(Opportunistic),
            ),
        ] {
            for (need, expected) in [
                (TlsNeed::Usual, usual),
                (TlsNeed::Required, required),
                (TlsNeed::Optional, optional),
            ] {
                let rule = TlsRule::of(server.clone(), need);
                let found = rule
                    .as_ref()
                    .map(|rule| rule.source)
                    .map_err(|error| *error);
                assert_eq!(found, expected, "{server:?} {need:?}");
                let is_strict = rule.is_ok_and(|rule| rule.is_strict());
                let is_clear = server == configured(TlsUse::Never);
                let expected = matches!(expected, Ok(Configuration | Dane | MtaSts)) && !is_clear;
                assert_eq!(is_strict, expected, "{server:?} {need:?}");
            }
        }
    }

    /// RFC 8461 5, RFC 8461 6.
    #[test]
    fn a_policy_that_is_tried_out_is_only_observed() {
        let rule = TlsRule::of(policy(false, true), TlsNeed::Usual).unwrap();
        assert_eq!(rule.usage, TlsUse::IfOffered);
        assert_eq!(rule.certificate, CertificateCheck::Observed);
        let tested = UnenforcedPolicy::Testing { is_listed: true };
        assert_eq!(rule.unenforced_policy, Some(tested));
        assert_eq!(
            rule.connection_key(),
            TlsRule::OPPORTUNISTIC.connection_key()
        );
    }

    #[test]
    fn a_strict_rule_asks_for_a_certificate_and_says_why() {
        let rule = TlsRule::of(policy(true, true), TlsNeed::Usual).unwrap();
        assert_eq!(rule.usage, TlsUse::Required);
        assert_eq!(rule.certificate, CertificateCheck::Authorities);
        assert!(
            rule.explain("expired")
                .starts_with("expired; the domain requires TLS")
        );
        assert_eq!(TlsRule::OPPORTUNISTIC.explain("expired"), "expired");
    }
}
