//! Adds up how TLS has worked, for each domain and day.

use std::collections::HashMap;
use std::net::IpAddr;

use cassmail_mail::Domain;
use cassmail_store::sets::{TlsDay, TlsFailures, TlsSessions};
use cassmail_wire::TlsFailure;

use crate::route::tls_rule::PolicyFault;

/// Maximum number of domains with unsaved counts. Connections to other domains are not counted.
const MAX_DOMAINS: usize = 10_000;

/// Maximum number of unsaved failures with details, for all domains. Other failures are only
/// counted.
const MAX_FAILURE_DETAILS: usize = 20_000;

/// Maximum bytes of the reason of a failure.
const MAX_REASON_SIZE: usize = 200;

/// The policy that applied to a connection (RFC 8460 4.4).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PolicyKind {
    /// DNS records: DANE.
    Tlsa,
    /// A file on a web server: MTA-STS.
    Sts,
    /// The domain has published none.
    None,
}

/// Why a connection does not have the TLS that the policy asks for (RFC 8460 4.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ResultType {
    NoStartTls,
    Certificate(TlsFailure),
    /// The TLSA records could not be looked up and validated.
    DnssecInvalid,
    /// The policy does not list the server.
    Unlisted,
    /// The policy cannot be used.
    Policy(PolicyFault),
}

/// What has gone wrong on a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SessionFailure {
    pub(crate) result: ResultType,
    /// The failure in words.
    pub(crate) reason: String,
    /// The address of this server, if it is configured.
    pub(crate) from: Option<IpAddr>,
    /// The name of the MX host.
    pub(crate) host: String,
    /// The address of the MX host, if there was a connection.
    pub(crate) to: Option<IpAddr>,
}

/// The numbers that the store does not have yet (RFC 8460 4.2).
#[derive(Debug, Default)]
pub(super) struct NewSessions {
    days: HashMap<(u64, Domain), Vec<TlsSessions>>,
    /// The number of failures.
    failed: usize,
}

impl PolicyKind {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Tlsa => "tlsa",
            Self::Sts => "sts",
            Self::None => "no-policy-found",
        }
    }
}

impl ResultType {
    fn as_str(self) -> &'static str {
        match self {
            Self::NoStartTls => "starttls-not-supported",
            Self::Certificate(TlsFailure::OtherCertificate) => "certificate-host-mismatch",
            Self::Certificate(TlsFailure::Expired) => "certificate-expired",
            Self::Certificate(TlsFailure::Untrusted) => "certificate-not-trusted",
            Self::Certificate(TlsFailure::Handshake | TlsFailure::ClientCertificate)
            | Self::Unlisted => "validation-failure",
            Self::DnssecInvalid => "dnssec-invalid",
            Self::Policy(PolicyFault::NotFetched) => "sts-policy-fetch-error",
            Self::Policy(PolicyFault::BadCertificate) => "sts-webpki-invalid",
            Self::Policy(PolicyFault::Invalid) => "sts-policy-invalid",
        }
    }

    /// Whether the report gives the reason, since the result type alone says too little. The
    /// reasons of other types differ from day to day.
    fn needs_reason(self) -> bool {
        matches!(
            self.as_str(),
            "certificate-not-trusted" | "validation-failure"
        )
    }
}

impl SessionFailure {
    fn counted(self) -> TlsFailures {
        let end = self.reason.floor_char_boundary(MAX_REASON_SIZE);
        let reason = self.reason.get(..end).unwrap_or_default();
        let reason = if self.result.needs_reason() {
            reason
        } else {
            ""
        };
        TlsFailures {
            result: self.result.as_str().to_owned(),
            reason: reason.to_owned(),
            from: self.from,
            host: self.host,
            to: self.to,
            count: 1,
        }
    }
}

impl NewSessions {
    /// Counts a connection.
    pub(super) fn count(
        &mut self,
        day: u64,
        domain: &Domain,
        policy: PolicyKind,
        failure: Option<SessionFailure>,
    ) {
        let key = (day, domain.canonical());
        if self.days.len() >= MAX_DOMAINS && !self.days.contains_key(&key) {
            return;
        }
        let has_failed = failure.is_some();
        self.failed += usize::from(has_failed);
        let explained = failure.filter(|_| self.failed <= MAX_FAILURE_DETAILS);
        let sessions = TlsSessions {
            policy: policy.as_str().to_owned(),
            successful: u64::from(!has_failed),
            failed: u64::from(has_failed),
            failures: explained.map(SessionFailure::counted).into_iter().collect(),
        };
        sessions.add_to(self.days.entry(key).or_default());
    }

    /// The domains that have counts.
    pub(super) fn domains(&self) -> Vec<Domain> {
        let domains = self.days.keys().map(|(_, domain)| domain.clone());
        domains.collect()
    }

    /// Forgets a domain that wants no reports.
    pub(super) fn forget(&mut self, domain: &Domain) {
        self.days.retain(|(_, other), _| other != domain);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.days.is_empty()
    }

    /// Adds what could not be stored.
    pub(super) fn put_back(&mut self, other: Self) {
        self.failed += other.failed;
        for (key, sessions) in other.days {
            let own = self.days.entry(key).or_default();
            for one in sessions {
                one.add_to(own);
            }
        }
    }

    /// Fills in the source address of failures that have none, from the addresses of this server.
    pub(super) fn set_sender(&mut self, addresses: &[IpAddr]) {
        let sessions = self.days.values_mut().flatten();
        for failure in sessions.flat_map(|sessions| &mut sessions.failures) {
            let Some(to) = failure.to.filter(|_| failure.from.is_none()) else {
                continue;
            };
            let is_same = |own: &&IpAddr| own.is_ipv4() == to.is_ipv4();
            failure.from = addresses.iter().find(is_same).copied();
        }
    }

    /// The counts, as the store takes them.
    pub(super) fn days(&self) -> Vec<TlsDay> {
        let days = self.days.iter().map(|((day, domain), policies)| TlsDay {
            day: *day,
            domain: domain.clone(),
            is_reported: false,
            policies: policies.clone(),
        });
        days.collect()
    }
}
