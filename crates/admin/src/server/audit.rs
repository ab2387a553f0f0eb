//! `/v1/audit`: the audit log.

use axum::extract::Query;
use cassmail_mail::UnixTime;
use cassmail_service::administration::administrators::AuditFilter;
use cassmail_store::AuditRecord;
use serde_json::Value;

use super::{Api, ApiResult, Call, Routes};
use crate::api::audit::{AuditEntry, AuditQuery, LIST};
use crate::api::{List, optional, page_size};

pub(super) fn serve(routes: Routes) -> Routes {
    routes.serve(LIST, list)
}

impl From<AuditRecord> for AuditEntry {
    fn from(record: AuditRecord) -> Self {
        let value = |text: Option<String>| {
            text.map(|text| serde_json::from_str(&text).unwrap_or(Value::String(text)))
        };
        let (status, problem) = record
            .outcome
            .map(|outcome| (outcome.status, outcome.problem))
            .unzip();
        let entry = Self {
            id: record.id.to_string(),
            at: record.id.minted_at().as_micros(),
            who: record.who,
            from: record.from,
            action: record.action,
            resource: record.resource,
            domain: record
                .domains
                .first()
                .filter(|_| record.domains.len() == 1)
                .map(ToString::to_string),
            old: value(record.old),
            new: value(record.new),
            status,
            problem: problem.flatten(),
            sentence: String::new(),
            actor: String::new(),
            subject: None,
        };
        super::audit_sentence::described(entry)
    }
}

async fn list(api: Api, call: Call<(), Query<AuditQuery>>) -> ApiResult<List<AuditEntry>> {
    let seconds = |seconds: u64| UnixTime::from_micros(seconds.saturating_mul(1_000_000));
    let query = call.input.0;
    let filter = AuditFilter {
        from: query.from.map(seconds),
        until: query.until.map(seconds),
        behind: optional("after", query.after.as_deref())?,
        who: query.who,
        resource: query.resource,
        domain: optional("domain", query.domain.as_deref())?,
        limit: page_size(query.limit),
    };
    let visible = &call.by.rights.domain_access;
    let records = api.audit.read(&filter, visible).await?;
    Ok(List(records.into_iter().map(AuditEntry::from).collect()))
}
