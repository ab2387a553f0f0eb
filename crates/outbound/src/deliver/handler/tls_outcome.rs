//! Judges how TLS has worked on a connection, for the report to the domain of the recipients.

use cassmail_mail::Domain;
use cassmail_smtp::client::{Session, Stage, TlsUse};
use cassmail_wire::ConnectionEnd;

use super::OutboundHandler;
use crate::Outbound;
use crate::route::router::{Host, HostKind, source_address};
use crate::route::tls_rule::{Distrust, RuleSource, UnenforcedPolicy};
use crate::tls_reports::{PolicyKind, ResultType, SessionFailure};

/// Whether the TLS is what the policy asks for, or what is wrong with it.
type TlsOutcome = Result<(), (ResultType, String)>;

impl OutboundHandler {
    /// Counts a connection that has ended.
    pub(super) fn count_tls(&self, session: &Session, end: &ConnectionEnd) {
        let (Some(domain), Some(host)) = (&self.tls_report_domain, &self.session.host) else {
            return;
        };
        let Some(policy) = policy_of(host) else {
            return;
        };
        let Some(outcome) = self.tls_outcome(host, session, end) else {
            return;
        };
        let failure = outcome.err().map(|(result, reason)| SessionFailure {
            result,
            reason,
            from: source_address(&self.outbound.options.source_addresses, host.address),
            host: host.name.clone(),
            to: Some(host.address.ip()),
        });
        self.outbound.count_session(domain, policy, failure);
    }

    /// None if the connection has ended before it could have TLS, or if none was tried.
    fn tls_outcome(
        &self,
        host: &Host,
        session: &Session,
        end: &ConnectionEnd,
    ) -> Option<TlsOutcome> {
        if let ConnectionEnd::TlsFailed(failure, reason) = end {
            return Some(Err((ResultType::Certificate(*failure), reason.clone())));
        }
        let Some(tls) = session.tls() else {
            let failure = session.failure();
            let is_refused = failure.is_some_and(|failure| failure.stage == Stage::StartTls);
            let is_clear = host.tls.usage == TlsUse::IfOffered && self.session.ready_at.is_some();
            let has_none = is_refused || is_clear;
            return has_none.then(|| Err((ResultType::NoStartTls, String::new())));
        };
        Some(match (host.tls.unenforced_policy, &tls.flaw) {
            (Some(UnenforcedPolicy::Unusable(fault)), _) => {
                Err((ResultType::Policy(fault), String::new()))
            }
            (Some(UnenforcedPolicy::Testing { is_listed: false }), _) => Err(unlisted()),
            (_, Some((failure, reason))) => {
                Err((ResultType::Certificate(*failure), reason.clone()))
            }
            _ => Ok(()),
        })
    }
}

impl Outbound {
    /// Counts an attempt that ended before a connection, since a mail host of the domain cannot be
    /// trusted.
    pub(crate) fn count_distrust(&self, domain: &Domain, host: &Domain, distrust: Distrust) {
        let (policy, (result, reason)) = match distrust {
            Distrust::DnssecFailed(_) => {
                (PolicyKind::Tlsa, (ResultType::DnssecInvalid, String::new()))
            }
            Distrust::Unlisted => (PolicyKind::Sts, unlisted()),
            // The sender wants more than the domain has published.
            Distrust::Unverified | Distrust::Cleartext => return,
        };
        let failure = SessionFailure {
            result,
            reason,
            from: None,
            host: host.to_string(),
            to: None,
        };
        self.count_session(domain, policy, Some(failure));
    }

    fn count_session(&self, domain: &Domain, policy: PolicyKind, failure: Option<SessionFailure>) {
        if self.options.tls_reports {
            self.tls_reports.count(domain, policy, failure);
        }
    }
}

fn unlisted() -> (ResultType, String) {
    let reason = "the MTA-STS policy does not list this mail server";
    (ResultType::Unlisted, reason.to_owned())
}

/// The policy of the domain that applies to a server; none if the configuration names it.
fn policy_of(host: &Host) -> Option<PolicyKind> {
    if host.kind != HostKind::MailHost {
        return None;
    }
    match host.tls.source {
        RuleSource::Dane => Some(PolicyKind::Tlsa),
        RuleSource::MtaSts => Some(PolicyKind::Sts),
        RuleSource::Opportunistic if host.tls.unenforced_policy.is_some() => Some(PolicyKind::Sts),
        RuleSource::Opportunistic => Some(PolicyKind::None),
        RuleSource::Configuration => None,
    }
}
