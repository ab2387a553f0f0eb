//! `/v1/audit`: the audit log.

use axum::extract::Query;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::{IntoParams, ToSchema};

use super::{Endpoint, List};

pub const LIST: Endpoint<(), Query<AuditQuery>, List<AuditEntry>> =
    Endpoint::get("/v1/audit", Scope::AuditRead)
        .summary("Lists changes from the audit log, the newest first.")
        .checked_by_handler();

/// Which records of the audit log; all that is left out is not asked for.
#[derive(Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AuditQuery {
    /// Only changes since this time, in seconds since 1970.
    pub from: Option<u64>,
    /// Only changes before this time, in seconds since 1970.
    pub until: Option<u64>,
    /// A part of the name of the administrator or token.
    pub who: Option<String>,
    /// A part of the path of the changed object.
    pub resource: Option<String>,
    /// The domain.
    pub domain: Option<String>,
    /// The ID of the last change on the previous page.
    pub after: Option<String>,
    pub limit: Option<usize>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Change)]
pub struct AuditEntry {
    pub id: String,
    /// In microseconds since 1970.
    pub at: u64,
    pub who: String,
    pub from: String,
    pub action: String,
    pub resource: String,
    pub domain: Option<String>,
    /// The values before the change.
    pub old: Option<Value>,
    /// The requested values, without secrets.
    pub new: Option<Value>,
    /// The HTTP status of the response; null: the result is unknown.
    pub status: Option<u16>,
    /// The error, if the change or a part of it failed.
    pub problem: Option<String>,
    /// The record for people, such as `alice changed the quota of ann@example.org: 12 to 33
    /// messages`. Its words may change between versions.
    #[serde(default)]
    pub sentence: String,
    /// Who made the change, as the sentence begins, such as `root, on the command line`.
    #[serde(default)]
    pub actor: String,
    /// What the change is about; its name is in the sentence. It may no longer exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<AuditSubject>,
}

/// What a change is about.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AuditSubject {
    pub kind: SubjectKind,
    /// The address or the name; the ID of a token.
    pub name: String,
}

/// The kinds of things that changes are about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = AuditSubjectKind)]
pub enum SubjectKind {
    Domain,
    Account,
    Alias,
    Mailbox,
    Administrator,
    Token,
    /// A word of a later version.
    #[serde(other, skip_serializing)]
    Unknown,
}
