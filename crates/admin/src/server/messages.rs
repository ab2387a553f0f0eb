//! `/v1/messages`: searches the message trace.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use axum::extract::Query;
use axum::http::StatusCode;
use cassmail_mail::{AccountId, Address, Domain, MessageId, RejectReason, UnixTime};
use cassmail_service::administration::administrators::Principal;
use cassmail_service::administration::search::{MessageLocation, TraceCriteria, TraceSearch};
use cassmail_store::directory::DomainAccess;
use cassmail_store::traces::{
    AcceptedMessage, EventKind, RefusedCommand, RemoteAttempt, RemovedBy, ResolvedRecipient,
    TraceEvent,
};

use super::{Api, ApiResult, Call, Routes, message_rows};
use crate::api::messages::{
    EVENTS, LIST_OUTCOMES, MessageMailbox, MessagePage, MessageTrace, SEARCH, SHOW, TraceEventInfo,
    TracePage, TraceQuery, TraceRecipient,
};
use crate::api::{optional, page_size};
use crate::problem::Problem;

pub(super) fn serve(routes: Routes) -> Routes {
    routes
        .serve(SEARCH, search)
        .serve(LIST_OUTCOMES, list_outcomes)
        .serve(SHOW, show)
}

async fn search(api: Api, call: Call<(), Query<TraceQuery>>) -> ApiResult<Json<TracePage>> {
    let criteria = read(&call.input, &call.by)?;
    let found = if call.input.wide == Some(true) {
        api.trace_search.find(&criteria).await?
    } else {
        api.trace_search.find_of_customer(&criteria).await?
    };
    if found.events.is_empty() {
        is_on(&api)?;
    }
    let shown = AccountAddresses::of(&api, &found.events).await?;
    let events = found.events.iter().map(|event| shown.event(event));
    Ok(Json(TracePage {
        events: events.collect(),
        next: found.more.map(|id| id.to_string()),
    }))
}

async fn list_outcomes(
    api: Api,
    call: Call<(), Query<TraceQuery>>,
) -> ApiResult<Json<MessagePage>> {
    let found = api
        .trace_search
        .find_messages(&read(&call.input, &call.by)?)
        .await?;
    if found.messages.is_empty() {
        is_on(&api)?;
    }
    let rows = found
        .messages
        .iter()
        .map(|(event, history)| message_rows::row(event.transferred(), history));
    Ok(Json(MessagePage {
        messages: rows.collect(),
        next: found.more.map(|id| id.to_string()),
    }))
}

async fn show(api: Api, call: Call<MessageId, ()>) -> ApiResult<Json<MessageTrace>> {
    let id = call.at;
    let trace = match own_domains(&call.by) {
        Some(domains) => api.trace_search.message_in(id, domains).await?,
        None => api.trace_search.message(id).await?,
    };
    if trace.events.is_empty() {
        is_on(&api)?;
        let text = format!(
            "no events found for message {id}: it never existed, or it is older than the trace \
             (trace.keep_days)"
        );
        return Err(Problem::new(StatusCode::NOT_FOUND, text));
    }
    let shown = AccountAddresses::of(&api, &trace.events).await?;
    let events = trace.events.iter().map(|event| shown.event(event));
    let places = trace.locations.into_iter().map(MessageMailbox::from);
    Ok(Json(MessageTrace {
        id: id.to_string(),
        events: events.collect(),
        places: places.collect(),
    }))
}

/// The domains of an administrator of single domains.
fn own_domains(login: &Principal) -> Option<BTreeSet<Domain>> {
    match &login.rights.domain_access {
        DomainAccess::All => None,
        DomainAccess::Domains(domains) => Some(domains.clone()),
    }
}

/// The one of `all` that has this name; an error lists the names.
fn choose<T: Copy>(
    field: &str,
    text: Option<&str>,
    all: &[T],
    name: fn(T) -> &'static str,
) -> ApiResult<Option<T>> {
    let Some(text) = text else { return Ok(None) };
    let found = all.iter().copied().find(|one| name(*one) == text);
    found.map(Some).ok_or_else(|| {
        let names: Vec<_> = all.iter().copied().map(name).collect();
        Problem::invalid(
            field,
            format!("expected one of {}, got {text:?}", names.join(", ")),
        )
    })
}

/// Fails if traces are off, so that an empty result is not misunderstood.
fn is_on(api: &Api) -> ApiResult<()> {
    if api.trace_search.keep().is_some() {
        return Ok(());
    }
    let text = "the message trace is off; set trace.keep_days, such as 14";
    Err(Problem::new(StatusCode::CONFLICT, text))
}

fn read(query: &TraceQuery, by: &Principal) -> ApiResult<TraceCriteria> {
    let seconds = |seconds: u64| UnixTime::from_micros(seconds.saturating_mul(1_000_000));
    let event = choose("event", query.event.as_deref(), &EVENTS, |name| name)?;
    let rule_name = |rule: RejectReason| rule.as_str();
    Ok(TraceCriteria {
        domain: optional("domain", query.domain.as_deref())?,
        visible: own_domains(by),
        event: event.map(str::to_owned),
        rule: choose("rule", query.rule.as_deref(), RejectReason::ALL, rule_name)?,
        is_marked: query.marked,
        address: optional("address", query.address.as_deref())?,
        header_id: query.message_id.clone(),
        source: optional("source", query.source.as_deref())?,
        from: query.from.map(seconds),
        until: query.until.map(seconds),
        before: optional("after", query.after.as_deref())?,
        limit: page_size(query.limit),
    })
}

impl From<MessageLocation> for MessageMailbox {
    fn from(location: MessageLocation) -> Self {
        Self {
            account: location.account.to_string(),
            address: location.address.map(|address| address.to_string()),
            is_there: location.is_listed,
            in_trash: location.is_in_trash,
            filed: location.is_filed,
        }
    }
}

/// The addresses of accounts, to show in events.
struct AccountAddresses {
    addresses: BTreeMap<AccountId, Address>,
}

impl AccountAddresses {
    async fn of(api: &Api, events: &[TraceEvent]) -> ApiResult<Self> {
        let addresses = api.trace_search.addresses(events).await?;
        Ok(Self { addresses })
    }

    fn event(&self, event: &TraceEvent) -> TraceEventInfo {
        let shown = match &event.kind {
            EventKind::Accepted(accepted_message) => self.accepted_message(accepted_message),
            EventKind::Refused(refusal) => of_refusal(refusal),
            EventKind::Retrieved { of, octets } => TraceEventInfo {
                messages: vec![of.message.to_string()],
                user: Some(of.user.to_string()),
                size: Some(*octets),
                ..TraceEventInfo::default()
            },
            EventKind::Removed {
                messages, user, by, ..
            } => TraceEventInfo {
                messages: messages.iter().map(ToString::to_string).collect(),
                user: Some(user.to_string()),
                by: Some(remover(*by).to_owned()),
                ..TraceEventInfo::default()
            },
            EventKind::Moved { messages, user, .. } => TraceEventInfo {
                messages: messages.iter().map(ToString::to_string).collect(),
                user: Some(user.to_string()),
                ..TraceEventInfo::default()
            },
            EventKind::Imported { messages, user, .. } => TraceEventInfo {
                count: Some(*messages),
                user: Some(user.to_string()),
                ..TraceEventInfo::default()
            },
            EventKind::Sent(of) | EventKind::Deferred(of) | EventKind::Failed(of) => of_attempt(of),
            EventKind::Notified(notice) => TraceEventInfo {
                messages: vec![notice.message.to_string(), notice.report.to_string()],
                vacation: notice.is_vacation,
                from: Some(bare(&notice.reverse_path.to_string())),
                recipients: notice.recipients.iter().map(TraceRecipient::of).collect(),
                ..TraceEventInfo::default()
            },
        };
        TraceEventInfo {
            id: event.id.to_string(),
            at: event.at().as_micros(),
            what: TraceSearch::name_of(&event.kind).to_owned(),
            marked: TraceSearch::is_marked(&event.kind),
            author: event
                .details()
                .and_then(|details| details.author.as_ref())
                .map(Address::to_string),
            node: event.node.clone(),
            session: event.session.map(|session| format!("{session:08x}")),
            source: event.source.map(|source| source.to_string()),
            ..shown
        }
    }

    fn accepted_message(&self, accepted_message: &AcceptedMessage) -> TraceEventInfo {
        let recipients = accepted_message.recipients.iter();
        TraceEventInfo {
            messages: vec![accepted_message.message.to_string()],
            user: accepted_message.user.as_ref().map(ToString::to_string),
            from: Some(bare(&accepted_message.reverse_path.to_string())),
            recipients: recipients.map(|reached| self.recipient(reached)).collect(),
            size: Some(accepted_message.size),
            message_id: accepted_message.header_id.clone(),
            helo: Some(accepted_message.smtp_details.helo.clone()).filter(|helo| !helo.is_empty()),
            with: Some(accepted_message.smtp_details.with.clone()),
            tls: accepted_message.smtp_details.tls.clone(),
            checks: accepted_message.checks.clone(),
            ..TraceEventInfo::default()
        }
    }

    fn recipient(&self, reached: &ResolvedRecipient) -> TraceRecipient {
        let account = |id: &AccountId| match self.addresses.get(id) {
            Some(address) => address.to_string(),
            None => id.to_string(),
        };
        let named = reached.named.as_ref().map(ToString::to_string);
        TraceRecipient {
            address: named.unwrap_or_else(|| "postmaster".to_owned()),
            accounts: reached.accounts.iter().map(account).collect(),
            copies: reached.copies.iter().map(account).collect(),
        }
    }
}

impl TraceRecipient {
    /// A recipient without accounts.
    fn of(address: &Address) -> Self {
        Self {
            address: address.to_string(),
            accounts: Vec::new(),
            copies: Vec::new(),
        }
    }
}

fn of_attempt(of: &RemoteAttempt) -> TraceEventInfo {
    TraceEventInfo {
        messages: vec![of.message.to_string()],
        from: Some(bare(&of.reverse_path.to_string())),
        recipients: of.recipients.iter().map(TraceRecipient::of).collect(),
        server: Some(of.server.clone()).filter(|server| !server.is_empty()),
        reply: Some(of.reply.clone()),
        forwarded_by: of.alias.as_ref().map(Address::to_string),
        original_sender: of.original_sender.as_ref().map(Address::to_string),
        next_at: of.next_at.map(UnixTime::as_micros),
        ..TraceEventInfo::default()
    }
}

fn remover(by: RemovedBy) -> &'static str {
    match by {
        RemovedBy::Owner => "owner",
        RemovedBy::Retention => "retention",
        RemovedBy::Administrator => "administrator",
    }
}

fn of_refusal(refusal: &RefusedCommand) -> TraceEventInfo {
    let path = refusal.reverse_path.as_ref();
    TraceEventInfo {
        messages: refusal.message.iter().map(ToString::to_string).collect(),
        user: refusal.user.as_ref().map(ToString::to_string),
        from: path.map(|path| bare(&path.to_string())),
        recipients: refusal.recipients.iter().map(TraceRecipient::of).collect(),
        refused_recipient: refusal.recipient.as_ref().map(ToString::to_string),
        command: Some(refusal.command.clone()),
        about: refusal.about.clone(),
        reply: Some(refusal.reply.clone()),
        rule: Some(refusal.reason.as_str().to_owned()),
        checks: refusal.checks.clone(),
        ..TraceEventInfo::default()
    }
}

/// A path without its angle brackets.
pub(super) fn bare(path: &str) -> String {
    let inner = path
        .strip_prefix('<')
        .and_then(|range| range.strip_suffix('>'));
    inner.unwrap_or(path).to_owned()
}
