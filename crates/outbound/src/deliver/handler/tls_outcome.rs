//! Judges how TLS has worked on a connection, for the TLS report to the domain of the recipients.

use cassmail_mail::Domain;
use cassmail_smtp::client::{Session, Stage, TlsUse};
use cassmail_wire::ConnectionEnd;

use super::OutboundHandler;
use crate::Outbound;
use crate::route::host::{Host, HostKind, source_address};
use crate::route::tls_rule::{Distrust, RuleSource, UnenforcedPolicy};
use crate::tls_reports::{PolicyKind, ResultType, SessionFailure};

/// Whether the TLS is what the policy asks for, or what is wrong with it.
type TlsOutcome = Result<(), (ResultType, String)>;

impl OutboundHandler {
    /// Counts a connection that has ended for the TLS report.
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

    /// The outcome of TLS; none if the connection has ended before it could have TLS, or if TLS was
    /// not tried.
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
    /// Counts for the TLS report an attempt that ended without a connection, because TLS policy
    /// forbids the MX hosts of the domain.
    pub(crate) fn count_distrust(&self, domain: &Domain, host: &Domain, distrust: Distrust) {
        let (policy, (result, reason)) = match distrust {
            Distrust::DnssecFailed(_) => {
                (PolicyKind::Tlsa, (ResultType::DnssecInvalid, String::new()))
            }
            Distrust::Unlisted => (PolicyKind::Sts, unlisted()),
            // The sender requires more than the domain has published, which is no fault of the
            // domain.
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

/// The kind of policy that applies to an MX host; none for other hosts.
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
