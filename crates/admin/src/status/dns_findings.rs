//! Remembers which domains have DNS records that are missing or different, and checks daily.

use std::collections::BTreeMap;

use cassmail_mail::Domain;
use cassmail_outbound::{DnsRecord, RecordState};
use cassmail_store::StatusSet;
use serde::{Deserialize, Serialize};

use super::{counted, jobs};
use crate::api::jobs::{JobOutcome, JobRun};
use crate::server::{Api, ApiResult};

/// Seconds from one check of all domains to the next.
const CHECK_INTERVAL_SECONDS: u64 = 24 * 3600;

/// Seconds after which a check is repeated for which the DNS did not answer.
const RETRY_SECONDS: u64 = 3600;

/// Why the records of a domain are not known to be right.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Finding {
    Wrong,
    /// The DNS did not answer.
    Unknown,
}

fn finding(records: &[DnsRecord]) -> Option<Finding> {
    let has = |state| records.iter().any(|record| record.state == state);
    if has(RecordState::Missing) || has(RecordState::Different) {
        return Some(Finding::Wrong);
    }
    has(RecordState::Unknown).then_some(Finding::Unknown)
}

/// Stores what a check of a domain has found, if that is new.
pub(crate) async fn note(api: &Api, domain: &Domain, records: &[DnsRecord]) -> ApiResult<()> {
    let (set, store, key) = (
        StatusSet::DnsFindings,
        &*api.monitoring.store,
        domain.to_string(),
    );
    match (finding(records), set.get(store, &key).await?) {
        (now, before) if now == before => {}
        (Some(now), _) => set.put(store, &key, &now).await?,
        (None, _) => set.remove(store, vec![key]).await?,
    }
    Ok(())
}

/// The findings by the names of their domains; these may have been removed since.
pub(super) async fn all(api: &Api) -> ApiResult<BTreeMap<String, Finding>> {
    Ok(StatusSet::DnsFindings.read(&*api.monitoring.store).await?)
}

/// When the check after this one is due.
pub(super) fn next_at(last: &JobRun) -> u64 {
    last.at.saturating_add(match last.outcome {
        JobOutcome::Ok => CHECK_INTERVAL_SECONDS,
        JobOutcome::Unfinished | JobOutcome::Failed => RETRY_SECONDS,
    })
}

/// Two nodes may both find the check due; then it is made twice, which does no harm.
pub(super) async fn check_if_due(api: &Api) -> ApiResult<()> {
    let (Some(check), store) = (&api.dns_check, &*api.monitoring.store) else {
        return Ok(());
    };
    let last: Option<JobRun> = StatusSet::Jobs.get(store, jobs::DNS).await?;
    if last.is_some_and(|last| (last.at..next_at(&last)).contains(&api.now())) {
        return Ok(());
    }
    jobs::record(
        api,
        jobs::DNS,
        JobOutcome::Unfinished,
        "has begun".to_owned(),
    )
    .await;
    let mut removed = all(api).await?;
    let (mut checked, mut unanswered) = (0, 0);
    for domain in api.administration.domains().await? {
        let records = check.domain(&domain.name).await;
        note(api, &domain.name, &records).await?;
        removed.remove(&domain.name.to_string());
        checked += 1;
        unanswered += u64::from(finding(&records) == Some(Finding::Unknown));
    }
    StatusSet::DnsFindings
        .remove(store, removed.into_keys().collect())
        .await?;
    let checked = counted(checked, "domain", "domains");
    let (outcome, result) = match unanswered {
        0 => (JobOutcome::Ok, format!("{checked} checked")),
        _ => (
            JobOutcome::Failed,
            format!("no answer for {unanswered} of {checked}"),
        ),
    };
    jobs::record(api, jobs::DNS, outcome, result).await;
    Ok(())
}
