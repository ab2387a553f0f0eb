//! The audit log: who changed what, and the result. Old records are removed.

use std::time::Duration;

use cassmail_mail::{Domain, MessageId, UnixTime};
use serde::{Deserialize, Serialize};

use crate::StoreFuture;
use crate::directory::record::{RecordError, decode, encode, parse};

/// One requested change. It is written before the change is made, and again with the outcome;
/// without an outcome, the process ended in between, or the change is still running.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuditRecord {
    /// The record's id, of the same kind as message ids, so it contains the time.
    pub id: MessageId,
    /// The login that requested the change.
    pub who: String,
    /// Where the request came from.
    pub from: String,
    /// The HTTP method.
    pub action: String,
    /// The path in the API.
    pub resource: String,
    /// The domains that it belongs to; none if it is about the server.
    pub domains: Vec<Domain>,
    /// The value before, as JSON without secrets.
    pub old: Option<String>,
    /// The requested value, as JSON without secrets.
    pub new: Option<String>,
    /// The result of the change.
    pub outcome: Option<AuditOutcome>,
}

/// The result of a change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditOutcome {
    /// The HTTP status.
    pub status: u16,
    /// The error, if the change failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// Selects records of the audit log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AuditSpan {
    /// Only records from this time on.
    pub from: UnixTime,
    /// Only records before this time.
    pub until: UnixTime,
    /// Only records after this one, the last of the previous page.
    pub behind: Option<MessageId>,
    /// At most this many records.
    pub limit: usize,
}

/// The audit log.
pub trait Audit: Send + Sync {
    /// Adds a record, or adds the outcome to an existing one.
    ///
    /// *Promise*: durable with the answer. A record with an outcome is never replaced by one
    /// without. It may be removed when others are added that are more than `retention` younger, and
    /// is removed in the end. *Retry*: harmless. *Crash*: before the answer, it is there or not.
    /// *Cancel*: it may have happened.
    fn put_audit(&self, record: AuditRecord, retention: Duration) -> StoreFuture<'_, ()>;

    /// Lists the records of a time span, the latest first.
    ///
    /// *Promise*: every record that was acknowledged before the call is seen; consecutive pages
    /// have each record once.
    fn audit(&self, span: AuditSpan) -> StoreFuture<'_, Vec<AuditRecord>>;
}

impl AuditSpan {
    /// Whether the span includes a record with this id.
    pub fn has(&self, id: MessageId) -> bool {
        let made_at = id.minted_at();
        let is_behind = self.behind.is_none_or(|last| id < last);
        is_behind && self.from <= made_at && made_at < self.until
    }
}

mod json {
    use super::{AuditOutcome, Deserialize, Serialize};

    #[derive(Serialize, Deserialize)]
    pub(super) struct AuditRecord {
        pub(super) id: String,
        pub(super) who: String,
        pub(super) from: String,
        pub(super) action: String,
        pub(super) resource: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) domain: Option<String>,
        /// In place of `domain`, if there are several.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub(super) domains: Vec<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) old: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) new: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub(super) outcome: Option<AuditOutcome>,
    }
}

impl AuditRecord {
    /// Encodes the record.
    pub fn encode(&self) -> Vec<u8> {
        let this = self.clone();
        let mut domains: Vec<_> = this.domains.iter().map(Domain::to_string).collect();
        encode(&json::AuditRecord {
            id: this.id.to_string(),
            who: this.who,
            from: this.from,
            action: this.action,
            resource: this.resource,
            domain: domains.pop_if(|_| this.domains.len() == 1),
            domains,
            old: this.old,
            new: this.new,
            outcome: this.outcome,
        })
    }

    /// Decodes a record.
    pub fn decode(record: &[u8]) -> Result<Self, RecordError> {
        const WHAT: &str = "a change in the audit log";
        let json: json::AuditRecord = decode(WHAT, record)?;
        let domains = json
            .domain
            .iter()
            .chain(&json.domains)
            .map(|name| parse(WHAT, name));
        Ok(Self {
            id: parse(WHAT, &json.id)?,
            who: json.who,
            from: json.from,
            action: json.action,
            resource: json.resource,
            domains: domains.collect::<Result<_, _>>()?,
            old: json.old,
            new: json.new,
            outcome: json.outcome,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_decoded_as_they_were_encoded() {
        let begun = AuditRecord {
            id: MessageId::from_key([1; 16]),
            who: "alice".to_owned(),
            from: "192.0.2.1".to_owned(),
            action: "PUT".to_owned(),
            resource: "/v1/domains/x.example".to_owned(),
            domains: "x.example".parse().into_iter().collect(),
            old: Some("{}".to_owned()),
            new: None,
            outcome: None,
        };
        let ended = AuditRecord {
            outcome: Some(AuditOutcome {
                status: 409,
                problem: Some("it was changed at the same time".to_owned()),
            }),
            ..begun.clone()
        };
        for record in [begun, ended] {
            assert_eq!(AuditRecord::decode(&record.encode()).unwrap(), record);
        }
    }
}
