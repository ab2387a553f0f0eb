//! `/v1/trash` and the trash of each mailbox: messages that their owners have removed.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Query;
use axum::http::StatusCode;
use cassmail_mail::{Address, UnixTime};
use cassmail_service::{MAX_TRASH_DAYS, TrashRestore};
use cassmail_store::trash::{Purge, TrashEntry, TrashKey};

use super::mailboxes::page_size;
use super::{Api, ApiResult, Call, Routes};
use crate::api::trash::{
    EMPTY, EMPTY_ALL, LIST, NewTrashSetting, RESTORE, SET, SHOW, SIZE, SIZE_OF_ALL, TrashFilter,
    TrashPage, TrashRestoreRequest, TrashRestored, TrashSetting, TrashSize, TrashedMessage,
};
use crate::api::{List, field};
use crate::problem::Problem;
use crate::status::survey;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SHOW, show)
        .serve(SET, set)
        .serve(LIST, list)
        .serve(RESTORE, restore)
        .serve(EMPTY, empty)
        .serve(EMPTY_ALL, empty_all)
        .serve(SIZE, size)
        .serve(SIZE_OF_ALL, size_of_all)
}

async fn show(api: Api, _: Call<(), ()>) -> ApiResult<Json<TrashSetting>> {
    let days = api.administration.trash_days().await?.unwrap_or_default();
    Ok(Json(TrashSetting { days }))
}

async fn set(api: Api, call: Call<(), Json<NewTrashSetting>>) -> ApiResult<()> {
    let days = call.input.days;
    if days > MAX_TRASH_DAYS {
        let text = format!("expected 0 to {MAX_TRASH_DAYS}, got {days}");
        return Err(Problem::invalid("days", text));
    }

    Ok(api.administration.set_trash_days(days).await?)
}

async fn list(api: Api, call: Call<Address, Query<TrashPage>>) -> ApiResult<List<TrashedMessage>> {
    let after = call.input.after.as_deref().map(read_position).transpose()?;
    let (names, limit) = page_size(call.input.headers.as_deref(), call.input.limit)?;
    let names = names.unwrap_or_default();

    let page = api
        .administration
        .trashed_messages(&call.at, after, limit, &names)
        .await?;
    let messages = page
        .into_iter()
        .map(|(entry, headers)| trashed_message(&entry, headers))
        .collect();
    Ok(List(messages))
}

fn trashed_message(entry: &TrashEntry, headers: BTreeMap<String, String>) -> TrashedMessage {
    TrashedMessage {
        id: entry.key.id.to_string(),
        octets: entry.message.size,
        came_at: entry.key.id.minted_at().as_secs(),
        removed_at: entry.times.removed_at.as_secs(),
        kept_until: entry.times.kept_until.as_secs(),
        headers,
        position: format!("{}.{}", entry.key.bucket, entry.key.id),
    }
}

fn read_position(text: &str) -> ApiResult<TrashKey> {
    let (bucket, id) = text
        .split_once('.')
        .ok_or_else(|| Problem::invalid("after", "expected the position of a message"))?;
    Ok(TrashKey {
        bucket: field("after", bucket)?,
        id: field("after", id)?,
    })
}

async fn restore(
    api: Api,
    call: Call<Address, Json<TrashRestoreRequest>>,
) -> ApiResult<Json<TrashRestored>> {
    let Json(request) = call.input;
    if request.ids.is_empty() == request.since.is_none() {
        return Err(Problem::invalid("since", "expected either this or ids"));
    }

    // A dry run comes first, to learn how much disk space the copies need.
    let ids = request.ids.iter().map(|text| field("ids", text));
    let mut options = TrashRestore {
        ids: ids.collect::<ApiResult<_>>()?,
        since: UnixTime::from_secs(request.since.unwrap_or_default()),
        is_dry_run: true,
    };
    let mut report = api.importer.restore_trash(&call.at, &options).await?;

    if !request.dry_run {
        check_room(&api, report.octets)?;
        options.is_dry_run = false;
        report = api.importer.restore_trash(&call.at, &options).await?;
    }

    Ok(Json(TrashRestored {
        restored: report.restored,
        octets: report.octets,
        present: report.present,
        gone: report.gone.iter().map(ToString::to_string).collect(),
        damaged: report.damaged.iter().map(ToString::to_string).collect(),
    }))
}

/// A restore for one account must not fill the disk for all.
fn check_room(api: &Api, octets: u64) -> ApiResult<()> {
    let free = api.store_control.machine().free_disk_bytes;
    if api.is_in_cluster() || free.is_none_or(|free| octets <= free / 2) {
        return Ok(());
    }

    let text = "the copies would take more than half of the free disk; restore fewer messages";
    Err(Problem::new(StatusCode::CONFLICT, text))
}

async fn empty(api: Api, call: Call<Address, Json<TrashFilter>>) -> ApiResult<Json<TrashSize>> {
    let filter = read_filter(&call.input)?;
    let usage = api
        .administration
        .empty_trash(Some(&call.at), filter)
        .await?;
    Ok(Json(usage.into()))
}

async fn empty_all(api: Api, call: Call<(), Json<TrashFilter>>) -> ApiResult<Json<TrashSize>> {
    let filter = read_filter(&call.input)?;
    let usage = api.administration.empty_trash(None, filter).await?;
    survey::recount_now(&api);
    Ok(Json(usage.into()))
}

async fn size(api: Api, call: Call<Address, Query<TrashFilter>>) -> ApiResult<Json<TrashSize>> {
    let filter = read_filter(&call.input)?;
    let usage = api
        .administration
        .trash_usage(Some(&call.at), filter)
        .await?;
    Ok(Json(usage.into()))
}

async fn size_of_all(api: Api, call: Call<(), Query<TrashFilter>>) -> ApiResult<Json<TrashSize>> {
    let filter = read_filter(&call.input)?;
    let usage = api.administration.trash_usage(None, filter).await?;
    Ok(Json(usage.into()))
}

fn read_filter(filter: &TrashFilter) -> ApiResult<Purge<'static>> {
    match (&filter.id, filter.before) {
        (None, None) => Ok(Purge::All),
        (None, Some(time)) => Ok(Purge::RemovedBefore(UnixTime::from_secs(time))),
        (Some(id), None) => Ok(Purge::Message(field("id", id)?)),
        (Some(_), Some(_)) => Err(Problem::invalid("id", "expected either this or before")),
    }
}
