//! `/v1/status`, `/v1/attention`, `/v1/jobs`: whether mail flows, and what needs an administrator.

use axum::Json;
use cassmail_store::directory::Scope;

use super::{Api, ApiResult, Call, Routes};
use crate::api::List;
use crate::api::jobs::{self, JobInfo};
use crate::api::status::{AttentionItem, LIST_ATTENTION, SHOW, StatusInfo};
use crate::status::jobs::{BACKUP, CHECK, SCRUB, all as all_jobs};
use crate::status::{attention, encryption, mail_flow, node_reports, survey};

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SHOW, show)
        .serve(LIST_ATTENTION, list_attention)
        .serve(jobs::LIST, list_jobs)
}

/// Answers also while the store is away, without the figures that it has.
async fn show(api: Api, _: Call<(), ()>) -> ApiResult<Json<StatusInfo>> {
    let (mut jobs, mut view, mut reports) = (Vec::new(), None, Vec::new());
    let mut trash_days = None;
    let mut encryption = None;
    if !api.is_store_away() {
        survey::refresh(&api).await;
        reports = node_reports::of_other_nodes(&api).await.unwrap_or_default();
        trash_days = api.administration.trash_days().await.unwrap_or_default();
        encryption = encryption::new_mail(&api).await.ok();
        jobs = all_jobs(&api).await.unwrap_or_default();
        if let Some(queue) = &api.queue {
            view = queue.recent_view().await.ok();
        }
    }

    let flow = mail_flow::of_nodes(&api, &reports);
    let items = attention::of_scopes(&api, &[Scope::ServiceRead, Scope::QueueRead])
        .await
        .items;
    let (sentence, urgency) = mail_flow::headline(&api, &reports, &items);

    let last_run = |name| jobs.iter().find(|job| job.name == name)?.last_run.clone();
    let condition = api.monitoring.status.cassandra.lock().clone();
    let machine = api.store_control.machine();
    Ok(Json(StatusInfo {
        sentence,
        urgency,
        flow: Some(flow),
        name: machine.hostname,
        version: env!("CARGO_PKG_VERSION").to_owned(),
        serves_imap: api.administration.serves_imap(),
        started_at: api.monitoring.status.started_at.get().copied(),
        counts: survey::counts(&api),
        free_disk_bytes: machine.free_disk_bytes,
        trash_days,
        domains_with_trash: domains_with_trash(&api, trash_days).await,
        encryption,
        fullest_disk: condition.fullest_disk(),
        keyspace_bytes: condition
            .keyspace_bytes
            .into_values()
            .reduce(u64::saturating_add),
        link_wait_ms: api.store_control.topology().and_then(|it| it.link_wait_ms),
        queued: view
            .map(|view| attention::waiting_entries(&view, 0) + view.held.iter().sum::<u64>()),
        needs_restart: api
            .server
            .iter()
            .flat_map(|server| server.needs_restart())
            .collect(),
        last_check: last_run(CHECK).or_else(|| last_run(SCRUB)),
        last_backup: last_run(BACKUP),
    }))
}

/// The number of domains that fill the trash although it is off for the server; none if no domain
/// does.
async fn domains_with_trash(api: &Api, trash_days: Option<u16>) -> Option<u64> {
    if trash_days != Some(0) {
        return None;
    }

    let domains = api.administration.domains().await.ok()?;
    let with_trash = domains.iter().filter(|domain| domain.trash_days > Some(0));
    Some(with_trash.count() as u64).filter(|count| *count > 0)
}

async fn list_attention(api: Api, call: Call<(), ()>) -> ApiResult<List<AttentionItem>> {
    Ok(List(attention::items(&api, &call.by).await))
}

async fn list_jobs(api: Api, _: Call<(), ()>) -> ApiResult<List<JobInfo>> {
    all_jobs(&api).await.map(List)
}
