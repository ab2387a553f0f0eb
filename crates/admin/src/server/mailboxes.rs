//! `/v1/mailboxes`: the messages of an account.

use std::collections::BTreeMap;

use axum::Json;
use axum::body::Body;
use axum::extract::Query;
use cassmail_mail::{Address, FolderName, MessageId, UnixTime};
use cassmail_service::administration::mail::{
    FolderPath, FolderReport, MailboxReport, MessageSummary,
};
use cassmail_store::{BodyReader, Usage};
use cassmail_telemetry::chain;
use futures_util::{StreamExt as _, stream};

use super::{Api, ApiResult, Call, Routes};
use crate::api::mailboxes::{
    FolderInfo, FolderQuery, LIST, LIST_FOLDERS, MailboxInfo, MailboxPage, MessageHeader,
    MessageInfo, MessageOrder, MessageRemoval, REMOVE, REMOVE_MANY, RemovedMessages, SHOW,
    SHOW_HEADER, SHOW_RAW,
};
use crate::api::quota::{QuotaUsageInfo, UsageInfo};
use crate::api::{List, RawMessage, field, optional};
use crate::problem::Problem;

/// Messages on one page. Each page costs a listing of the whole mailbox, so pages are large.
const MAX_PAGE_SIZE: usize = 10_000;

/// Messages on a page with header fields: each one is opened.
const MAX_PAGE_SIZE_WITH_HEADERS: usize = 200;

/// Header fields that one request can name.
const MAX_HEADER_NAMES: usize = 10;

/// Messages that one request can remove.
const MAX_REMOVALS_PER_REQUEST: usize = 10_000;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SHOW, show)
        .serve(LIST_FOLDERS, list_folders)
        .serve(LIST, list)
        .serve(SHOW_HEADER, show_header)
        .serve(SHOW_RAW, show_raw)
        .serve(REMOVE, remove)
        .serve(REMOVE_MANY, remove_many)
}

impl From<MailboxReport> for MailboxInfo {
    fn from(report: MailboxReport) -> Self {
        let all_folders = report.quota_usage.used.filter(|&all| all != report.usage);
        Self {
            all_folders: all_folders
                .map(|Usage { messages, octets }| UsageInfo { messages, octets }),
            address: report.address.to_string(),
            messages: report.usage.messages,
            octets: report.usage.octets,
            oldest: report.oldest.map(UnixTime::as_secs),
            newest: report.newest.map(UnixTime::as_secs),
            quota: QuotaUsageInfo::of(report.quota_usage),
        }
    }
}

impl From<MessageSummary> for MessageInfo {
    fn from(summary: MessageSummary) -> Self {
        Self {
            id: summary.id.to_string(),
            uidl: summary.uidl.to_string(),
            octets: summary.size,
            came_at: summary.came_at.as_secs(),
            origin: summary.origin.map(|id| id.to_string()),
            headers: BTreeMap::new(),
        }
    }
}

impl From<FolderReport> for FolderInfo {
    fn from(report: FolderReport) -> Self {
        Self {
            name: report.name.to_string(),
            messages: report.usage.messages,
            octets: report.usage.octets,
            trash: report.trash.into(),
            deleted: report.is_deleted,
        }
    }
}

/// The folder that a request names.
pub(super) struct NamedFolder {
    address: Address,
    name: Option<FolderName>,
}

impl NamedFolder {
    pub(super) fn of(address: &Address, name: Option<&str>) -> ApiResult<Self> {
        Ok(Self {
            address: address.clone(),
            name: optional("folder", name)?,
        })
    }

    pub(super) fn path(&self) -> FolderPath<'_> {
        FolderPath {
            address: &self.address,
            folder: self.name.as_ref(),
        }
    }
}

async fn show(api: Api, call: Call<Address, Query<FolderQuery>>) -> ApiResult<Json<MailboxInfo>> {
    let folder = NamedFolder::of(&call.at, call.input.folder.as_deref())?;
    Ok(Json(
        api.administration.mailbox(folder.path()).await?.into(),
    ))
}

async fn list_folders(api: Api, call: Call<Address, ()>) -> ApiResult<List<FolderInfo>> {
    let folders = api.administration.folders(&call.at).await?;
    Ok(List(folders.into_iter().map(FolderInfo::from).collect()))
}

async fn list(api: Api, call: Call<Address, Query<MailboxPage>>) -> ApiResult<List<MessageInfo>> {
    let after = optional("after", call.input.after.as_deref())?;
    let (names, limit) = page_size(call.input.headers.as_deref(), call.input.limit)?;
    let folder = NamedFolder::of(&call.at, call.input.folder.as_deref())?;
    let path = folder.path();

    let mailboxes = &api.administration;
    let summaries = match call.input.order {
        Some(MessageOrder::Newest) => mailboxes.newest_messages(path, after, limit).await?,
        Some(MessageOrder::Oldest) | None => mailboxes.messages(path, after, limit).await?,
    };
    let ids: Vec<_> = summaries.iter().map(|summary| summary.id).collect();
    let mut messages: Vec<_> = summaries.into_iter().map(MessageInfo::from).collect();
    if let Some(names) = names {
        let fields = mailboxes.header_fields(path, &ids, &names).await?;
        for (message, headers) in messages.iter_mut().zip(fields) {
            message.headers = headers;
        }
    }
    Ok(List(messages))
}

/// The requested header fields, and the number of messages on a page with them.
pub(super) fn page_size(
    headers: Option<&str>,
    limit: Option<usize>,
) -> ApiResult<(Option<Vec<String>>, usize)> {
    let names = headers.map(header_names).transpose()?;
    let limit = match (&names, limit) {
        (None, limit) => limit.unwrap_or(1000).clamp(1, MAX_PAGE_SIZE),
        (Some(_), Some(limit)) if limit > MAX_PAGE_SIZE_WITH_HEADERS => {
            let text = format!("expected at most {MAX_PAGE_SIZE_WITH_HEADERS} with headers");
            return Err(Problem::invalid("limit", text));
        }
        (Some(_), limit) => limit.unwrap_or(100).max(1),
    };
    Ok((names, limit))
}

/// Reads names of header fields (RFC 5322 2.2), and returns them in lower case.
fn header_names(text: &str) -> ApiResult<Vec<String>> {
    let names = text.split(',').map(|name| name.trim().to_ascii_lowercase());
    let names: Vec<_> = names.collect();
    let is_name = |name: &String| {
        !name.is_empty()
            && name
                .bytes()
                .all(|byte| byte.is_ascii_graphic() && byte != b':')
    };
    if names.len() <= MAX_HEADER_NAMES && names.iter().all(is_name) {
        return Ok(names);
    }
    let text = format!("expected 1 to {MAX_HEADER_NAMES} names, such as from,subject");
    Err(Problem::invalid("headers", text))
}

async fn show_header(
    api: Api,
    call: Call<(Address, MessageId), Query<FolderQuery>>,
) -> ApiResult<Json<MessageHeader>> {
    let (address, id) = call.at;
    let folder = NamedFolder::of(&address, call.input.folder.as_deref())?;
    let found = api.administration.message_header(folder.path(), id).await?;
    Ok(Json(MessageHeader {
        header: String::from_utf8_lossy(&found.octets).into_owned(),
        is_cut: found.is_cut,
    }))
}

/// The octets as their owner is given them, piece by piece. If they cannot be read to the end, the
/// answer breaks off.
async fn show_raw(
    api: Api,
    call: Call<(Address, MessageId), Query<FolderQuery>>,
) -> ApiResult<RawMessage> {
    let (address, id) = call.at;
    let folder = NamedFolder::of(&address, call.input.folder.as_deref())?;
    let mut body = api.administration.message(folder.path(), id).await?;

    // Until the first piece is sent, the status can still name a missing key or damage.
    let first = body.next().await?;
    let rest = stream::unfold(first.is_some().then_some(body), next_piece);
    let pieces = stream::iter(first.map(Ok)).chain(rest);
    Ok(RawMessage(Body::from_stream(pieces)))
}

type BodyPiece = Result<bytes::Bytes, std::io::Error>;

async fn next_piece(
    body: Option<Box<dyn BodyReader>>,
) -> Option<(BodyPiece, Option<Box<dyn BodyReader>>)> {
    let mut body = body?;
    match body.next().await {
        Ok(Some(piece)) => Some((Ok(piece), Some(body))),
        Ok(None) => None,
        Err(error) => {
            tracing::error!(
                event = cassmail_telemetry::event::STORE_OPERATION_FAILED,
                error = %chain(&error)
            );
            Some((Err(std::io::Error::other(error)), None))
        }
    }
}

async fn remove(api: Api, call: Call<(Address, MessageId), Query<FolderQuery>>) -> ApiResult<()> {
    let (address, id) = call.at;
    let folder = NamedFolder::of(&address, call.input.folder.as_deref())?;
    let removed = api.administration.remove_messages(folder.path(), vec![id]);
    removed.await?;
    Ok(())
}

async fn remove_many(
    api: Api,
    call: Call<Address, Json<MessageRemoval>>,
) -> ApiResult<Json<RemovedMessages>> {
    let count = call.input.ids.len();
    if count > MAX_REMOVALS_PER_REQUEST {
        let text = format!("expected at most {MAX_REMOVALS_PER_REQUEST} messages, got {count}");
        return Err(Problem::invalid("ids", text));
    }
    let ids = call.input.ids.iter().map(|text| field("ids", text));
    let ids = ids.collect::<ApiResult<_>>()?;
    let folder = NamedFolder::of(&call.at, call.input.folder.as_deref())?;
    let removed = api
        .administration
        .remove_messages(folder.path(), ids)
        .await?;
    Ok(Json(RemovedMessages { removed }))
}
