//! `/v1/queue`: the mail that waits for other servers.

use std::time::Duration;

use axum::Json;
use axum::extract::Query;
use axum::http::StatusCode;
use cassmail_mail::{Address, EntryId, RemoteReply, ReversePath, UnixTime};
use cassmail_outbound::{DestinationState, DestinationSummary, QueueAction, WaitingByAge};
use cassmail_service::administration::mail::{
    MailQueue, QueueEntrySummary, QueueFilter, QueueRange,
};
use cassmail_store::queue::{
    AttemptRecord, DuePosition, EntryState, Notify, QueuedRecipient, RecipientState,
};

use super::{Api, ApiResult, Call, Routes};
use crate::api::queue::{
    ActionWord, AttemptInfo, CHANGE, CHANGE_PROVIDER, DestinationInfo, DestinationWord,
    END_SUPPRESSION, EntryWord, HeldSenderInfo, LIST_ENTRIES, LIST_SENDERS, LIST_SUPPRESSED,
    ProviderChange, ProviderInfo, QueueChangeRequest, QueueChangeResult, QueueEntryInfo, QueueInfo,
    QueuePage, QueueQuery, QueuedRecipientInfo, RELEASE_SENDER, RecipientWord, SHOW, SHOW_ENTRY,
    SuppressedInfo, WaitingInfo,
};
use crate::api::{List, field, optional, page_size};
use crate::problem::Problem;

/// Entries that one request may name.
const MAX_IDS_PER_REQUEST: usize = 1000;

/// The octets of a domain name, at most (RFC 1035 2.3.4).
const MAX_DOMAIN_LENGTH: usize = 255;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SHOW, show)
        .serve(LIST_ENTRIES, list_entries)
        .serve(SHOW_ENTRY, show_entry)
        .serve(CHANGE, change)
        .serve(CHANGE_PROVIDER, change_provider)
        .serve(LIST_SENDERS, list_senders)
        .serve(RELEASE_SENDER, release_sender)
        .serve(LIST_SUPPRESSED, list_suppressed)
        .serve(END_SUPPRESSION, end_suppression)
}

/// Fails if the store has no queue.
fn queue(api: &Api) -> ApiResult<&MailQueue> {
    api.queue.as_ref().ok_or_else(|| {
        let text = "this server sends no mail to other servers, since its store has no queue";
        Problem::new(StatusCode::CONFLICT, text)
    })
}

async fn show(api: Api, _: Call<(), ()>) -> ApiResult<Json<QueueInfo>> {
    let view = queue(&api)?.view().await?;
    let destinations = view.destinations.into_iter().map(DestinationInfo::from);
    Ok(Json(QueueInfo {
        counted_at: view.counted_at.as_secs(),
        destinations: destinations.collect(),
        others: view.others.into(),
        held: view.held.into(),
        missing_nodes: view.missing_nodes,
    }))
}

async fn list_entries(api: Api, call: Call<(), Query<QueueQuery>>) -> ApiResult<Json<QueuePage>> {
    let visible = &call.by.rights.domain_access;
    let (filter, range) = call.input.read()?;
    let page = queue(&api)?.list(&filter, range, visible).await?;
    let entries = page.entries.into_iter().map(QueueEntryInfo::from);
    Ok(Json(QueuePage {
        entries: entries.collect(),
        next: page.more.map(text_of_place),
    }))
}

async fn show_entry(api: Api, call: Call<EntryId, ()>) -> ApiResult<Json<QueueEntryInfo>> {
    let visible = &call.by.rights.domain_access;
    let summary = queue(&api)?.entry(call.at, visible).await?;
    Ok(Json(summary.into()))
}

async fn change(
    api: Api,
    call: Call<(), Json<QueueChangeRequest>>,
) -> ApiResult<Json<QueueChangeResult>> {
    let (queue, visible) = (queue(&api)?, &call.by.rights.domain_access);
    let Json(wanted) = &call.input;
    let action = wanted.action();
    let change = match (&wanted.ids, &wanted.matching) {
        (Some(ids), None) => queue.change(action, &entry_ids(ids)?, visible).await?,
        (None, Some(matching)) => {
            let (filter, range) = matching.read()?;
            let changed = queue.change_matching(action, &filter, range, visible);
            changed.await?
        }
        _ => {
            let text = "expected either the IDs of entries or what has to match";
            return Err(Problem::invalid("ids", text));
        }
    };
    Ok(Json(QueueChangeResult {
        changed: change.changed,
        unchanged: change.unchanged,
        missing: change.missing.iter().map(ToString::to_string).collect(),
        next: change.more.map(text_of_place),
    }))
}

async fn change_provider(
    api: Api,
    call: Call<String, Json<ProviderChange>>,
) -> ApiResult<Json<ProviderInfo>> {
    let is_name = |c: char| c.is_alphanumeric() || matches!(c, '.' | '-' | '_' | ':');
    if call.at.is_empty() || call.at.len() > MAX_DOMAIN_LENGTH || !call.at.chars().all(is_name) {
        let text = "expected the name of a provider, as the queue shows it, or of a domain";
        return Err(Problem::invalid("name", text));
    }
    let paused = call.input.paused;
    let name = queue(&api)?.set_paused(&call.at, paused).await?;
    Ok(Json(ProviderInfo { name, paused }))
}

async fn list_senders(api: Api, call: Call<(), ()>) -> ApiResult<List<HeldSenderInfo>> {
    let visible = &call.by.rights.domain_access;
    let held = queue(&api)?.held_senders(visible).await?;
    let held = held.into_iter().map(|held| HeldSenderInfo {
        address: held.address.to_string(),
        since: held.since.as_secs(),
        reason: held.reason,
    });
    Ok(List(held.collect()))
}

async fn release_sender(api: Api, call: Call<Address, ()>) -> ApiResult<()> {
    Ok(queue(&api)?.release_sender(&call.at).await?)
}

async fn list_suppressed(api: Api, _: Call<(), ()>) -> ApiResult<List<SuppressedInfo>> {
    let suppressed = queue(&api)?.suppressed().await?;
    let suppressed = suppressed.into_iter().map(|one| SuppressedInfo {
        address: one.address.to_string(),
        until: one.until.as_secs(),
        reply: one.reply,
    });
    Ok(List(suppressed.collect()))
}

async fn end_suppression(api: Api, call: Call<Address, ()>) -> ApiResult<()> {
    Ok(queue(&api)?.end_suppression(&call.at).await?)
}

fn entry_ids(texts: &[String]) -> ApiResult<Vec<EntryId>> {
    if texts.len() > MAX_IDS_PER_REQUEST {
        let text = format!(
            "expected at most {MAX_IDS_PER_REQUEST} entries, got {}",
            texts.len()
        );
        return Err(Problem::invalid("ids", text));
    }
    texts.iter().map(|text| field("ids", text)).collect()
}

impl QueueChangeRequest {
    fn action(&self) -> QueueAction {
        match self.action {
            ActionWord::Hold => QueueAction::Hold,
            ActionWord::Release => QueueAction::Release,
            ActionWord::Retry => QueueAction::Retry,
            ActionWord::Cancel if self.report == Some(false) => QueueAction::Cancel(Notify::None),
            ActionWord::Cancel => QueueAction::Cancel(Notify::Sender),
        }
    }
}

impl QueueQuery {
    fn read(&self) -> ApiResult<(QueueFilter, QueueRange)> {
        let filter = QueueFilter {
            to: optional("to", self.to.as_deref())?,
            provider: self.provider.clone(),
            from: optional("from", self.from.as_deref())?,
            older_than: self.older_than.map(Duration::from_secs),
            is_held: self.held.unwrap_or_default(),
            message: optional("message", self.message.as_deref())?,
        };
        let range = QueueRange {
            after: self.after.as_deref().map(place).transpose()?,
            limit: page_size(self.limit),
        };
        Ok((filter, range))
    }
}

/// A place in the queue: a time in microseconds since 1970, and an entry.
fn text_of_place(DuePosition { at, id }: DuePosition) -> String {
    format!("{}.{id}", at.as_micros())
}

fn place(text: &str) -> ApiResult<DuePosition> {
    let read = || {
        let (at, id) = text.split_once('.')?;
        Some(DuePosition {
            at: UnixTime::from_micros(at.parse().ok()?),
            id: id.parse().ok()?,
        })
    };
    read().ok_or_else(|| Problem::invalid("after", "expected the value of next"))
}

impl From<WaitingByAge> for WaitingInfo {
    fn from([hour, four_hours, day, older]: WaitingByAge) -> Self {
        Self {
            hour,
            four_hours,
            day,
            older,
        }
    }
}

impl From<DestinationSummary> for DestinationInfo {
    fn from(summary: DestinationSummary) -> Self {
        let (state, connections, next_at, reason) = match summary.state {
            DestinationState::Sending(connections) => {
                (DestinationWord::Sending, connections, None, None)
            }
            DestinationState::Paused { until, reason } => {
                (DestinationWord::Paused, 0, until, Some(reason))
            }
            DestinationState::Waiting { next_at, reason } => {
                (DestinationWord::Waiting, 0, Some(next_at), reason)
            }
        };
        Self {
            to: summary.to,
            waiting: summary.waiting.into(),
            state,
            connections,
            next_at: next_at.map(UnixTime::as_secs),
            reason: reason.map(|reply| reply.to_string()),
        }
    }
}

impl From<QueueEntrySummary> for QueueEntryInfo {
    fn from(summary: QueueEntrySummary) -> Self {
        let entry = summary.entry;
        Self {
            id: entry.id.to_string(),
            message: entry.id.message.to_string(),
            from: match &entry.reverse_path {
                ReversePath::Mailbox(sender) => sender.to_string(),
                ReversePath::Null => String::new(),
            },
            recipients: entry.recipients.iter().map(Into::into).collect(),
            forwarded_by: entry.forward().map(|forward| forward.alias.to_string()),
            original_sender: cassmail_outbound::original_sender(&entry)
                .map(|sender| sender.to_string()),
            size: entry.size,
            accepted_at: entry.received_at.as_secs(),
            state: match entry.state {
                EntryState::Active => EntryWord::Waiting,
                EntryState::Held => EntryWord::Held,
                EntryState::Cancelled(_) => EntryWord::Cancelled,
            },
            next_at: summary.next_attempt.map(UnixTime::as_secs),
            waits_for: summary.waits_for,
            expires_at: summary.expires_at.as_secs(),
            attempts: entry.attempts,
            history: entry.history.iter().map(Into::into).collect(),
        }
    }
}

impl From<&QueuedRecipient> for QueuedRecipientInfo {
    fn from(recipient: &QueuedRecipient) -> Self {
        let (state, reply) = match &recipient.state {
            RecipientState::Waiting(reply) => (RecipientWord::Waiting, reply.as_ref()),
            RecipientState::Sent(reply) => (RecipientWord::Sent, Some(reply)),
            RecipientState::Failed(reply) => (RecipientWord::Failed, Some(reply)),
        };
        Self {
            address: recipient.address.to_string(),
            state,
            reply: reply.map(RemoteReply::to_string),
        }
    }
}

impl From<&AttemptRecord> for AttemptInfo {
    fn from(attempt: &AttemptRecord) -> Self {
        Self {
            at: attempt.at.as_secs(),
            server: Some(attempt.server.clone()).filter(|server| !server.is_empty()),
            reply: attempt.reply.to_string(),
        }
    }
}
