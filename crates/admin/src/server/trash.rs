//! `/v1/trash` and the trash of each mailbox: messages that their owners have removed.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Query;
use axum::http::StatusCode;
use cassmail_mail::{Address, Domain, UnixTime};
use cassmail_service::administration::mail::TrashOwner;
use cassmail_service::{MAX_TRASH_DAYS, TrashRestore, TrashRestoreReport};
use cassmail_store::trash::{Purge, TrashEntry, TrashKey};

use super::mailboxes::{NamedFolder, page_size};
use super::{Api, ApiResult, Call, Routes};
use crate::api::trash::{
    DomainTrash, EMPTY, EMPTY_ALL, LIST, NewDomainTrash, NewTrashSetting, PREVIEW, RESTORE,
    RestoreQuery, SET, SET_OF_DOMAIN, SHOW, SHOW_OF_DOMAIN, SIZE, SIZE_OF_ALL, TrashFilter,
    TrashPage, TrashRestoreRequest, TrashRestored, TrashSetting, TrashSize, TrashedMessage,
};
use crate::api::{List, field, optional};
use crate::problem::Problem;
use crate::status::survey;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SHOW, show)
        .serve(SET, set)
        .serve(SHOW_OF_DOMAIN, show_of_domain)
        .serve(SET_OF_DOMAIN, set_of_domain)
        .serve(LIST, list)
        .serve(PREVIEW, preview)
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
    let days = checked_days(call.input.days)?;
    Ok(api.administration.set_trash_days(days).await?)
}

async fn show_of_domain(api: Api, call: Call<Domain, ()>) -> ApiResult<Json<DomainTrash>> {
    let domain = api.administration.domain(&call.at).await?;
    let was_on = api.administration.trash_days().await?.is_some();
    let days = api.administration.trash_days_of(&domain.name).await?;
    Ok(Json(DomainTrash { days, was_on }))
}

async fn set_of_domain(api: Api, call: Call<Domain, Json<NewDomainTrash>>) -> ApiResult<()> {
    let days = call.input.days.map(checked_days).transpose()?;
    Ok(api.administration.set_trash_days_of(&call.at, days).await?)
}

fn checked_days(days: u16) -> ApiResult<u16> {
    if days > MAX_TRASH_DAYS {
        let text = format!("expected 0 to {MAX_TRASH_DAYS}, got {days}");
        return Err(Problem::invalid("days", text));
    }
    Ok(days)
}

async fn list(api: Api, call: Call<Address, Query<TrashPage>>) -> ApiResult<List<TrashedMessage>> {
    let after = call.input.after.as_deref().map(read_position).transpose()?;
    let (names, limit) = page_size(call.input.headers.as_deref(), call.input.limit)?;
    let names = names.unwrap_or_default();
    let folder = NamedFolder::of(&call.at, call.input.folder.as_deref())?;

    let page = api
        .administration
        .trashed_messages(folder.path(), after, limit, &names)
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
    let mut options = dry_run(request.ids.iter().map(String::as_str), request.since)?;
    let mut report = api.importer.restore_trash(&call.at, &options).await?;

    if !request.dry_run {
        check_room(&api, report.octets)?;
        options.is_dry_run = false;
        report = api.importer.restore_trash(&call.at, &options).await?;
    }

    Ok(Json(report.into()))
}

async fn preview(
    api: Api,
    call: Call<Address, Query<RestoreQuery>>,
) -> ApiResult<Json<TrashRestored>> {
    let ids = call.input.ids.as_deref().unwrap_or_default();
    let options = dry_run(ids.split_terminator(','), call.input.since)?;
    let report = api.importer.restore_trash(&call.at, &options).await?;
    Ok(Json(report.into()))
}

fn dry_run<'a>(ids: impl Iterator<Item = &'a str>, since: Option<u64>) -> ApiResult<TrashRestore> {
    Ok(TrashRestore {
        ids: ids
            .map(|text| field("ids", text))
            .collect::<ApiResult<_>>()?,
        since: UnixTime::from_secs(since.unwrap_or_default()),
        is_dry_run: true,
    })
}

impl From<TrashRestoreReport> for TrashRestored {
    fn from(report: TrashRestoreReport) -> Self {
        // Older clients treat a restore as complete unless `gone` or `damaged` has an ID.
        let without_key = report.missing_keys.iter().map(|(id, _)| id);
        let unreadable = report.damaged.iter().chain(without_key);

        Self {
            restored: report.restored,
            folders: report
                .folders
                .iter()
                .map(|(name, &count)| (name.to_string(), count))
                .collect(),
            octets: report.octets,
            present: report.present,
            gone: report.gone.iter().map(ToString::to_string).collect(),
            damaged: unreadable.map(ToString::to_string).collect(),
            missing_keys: report
                .missing_keys
                .iter()
                .map(|(id, key)| (id.to_string(), *key))
                .collect(),
            fills_mailbox: report.fills_mailbox,
        }
    }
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
        .empty_trash(read_owner(Some(call.at), &call.input)?, filter)
        .await?;
    Ok(Json(usage.into()))
}

async fn empty_all(api: Api, call: Call<(), Json<TrashFilter>>) -> ApiResult<Json<TrashSize>> {
    let filter = read_filter(&call.input)?;
    let usage = api
        .administration
        .empty_trash(read_owner(None, &call.input)?, filter)
        .await?;
    survey::recount_now(&api);
    Ok(Json(usage.into()))
}

async fn size(api: Api, call: Call<Address, Query<TrashFilter>>) -> ApiResult<Json<TrashSize>> {
    let filter = read_filter(&call.input)?;
    let usage = api
        .administration
        .trash_usage(read_owner(Some(call.at), &call.input)?, filter)
        .await?;
    Ok(Json(usage.into()))
}

async fn size_of_all(api: Api, call: Call<(), Query<TrashFilter>>) -> ApiResult<Json<TrashSize>> {
    let filter = read_filter(&call.input)?;
    let usage = api
        .administration
        .trash_usage(read_owner(None, &call.input)?, filter)
        .await?;
    Ok(Json(usage.into()))
}

fn read_owner(account: Option<Address>, filter: &TrashFilter) -> ApiResult<TrashOwner> {
    match (account, optional("domain", filter.domain.as_deref())?) {
        (Some(address), None) => Ok(TrashOwner::Account(address)),
        (None, Some(domain)) => Ok(TrashOwner::Domain(domain)),
        (None, None) => Ok(TrashOwner::All),
        (Some(_), Some(_)) => Err(Problem::invalid("domain", "expected none for one mailbox")),
    }
}

fn read_filter(filter: &TrashFilter) -> ApiResult<Purge<'static>> {
    match (&filter.id, filter.before) {
        (None, None) => Ok(Purge::All),
        (None, Some(time)) => Ok(Purge::RemovedBefore(UnixTime::from_secs(time))),
        (Some(id), None) => Ok(Purge::Message(field("id", id)?)),
        (Some(_), Some(_)) => Err(Problem::invalid("id", "expected either this or before")),
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{MessageId, UnixTime};
    use cassmail_store::encryption::KeyId;

    use super::*;

    #[test]
    fn a_message_without_its_key_is_a_failure_also_for_older_clients() {
        let id = MessageId::of_origin(UnixTime::from_micros(0), &[]);
        let restored = TrashRestored::from(TrashRestoreReport {
            missing_keys: vec![(id, KeyId([7; 4]))],
            ..TrashRestoreReport::default()
        });

        assert_eq!(restored.damaged, [id.to_string()]);
        assert_eq!(restored.corrupt_ids().count(), 0);
    }
}
