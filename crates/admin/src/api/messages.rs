//! `/v1/messages`: searches the message trace.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::MessageId;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{Endpoint, schemas};

pub const SEARCH: Endpoint<(), Query<TraceQuery>, Json<TracePage>> =
    Endpoint::get("/v1/messages", Scope::TraceRead)
        .summary("Searches the message trace; administrators of single domains get their part.")
        .checked_by_handler();

pub const LIST_OUTCOMES: Endpoint<(), Query<TraceQuery>, Json<MessagePage>> =
    Endpoint::get("/v1/search/messages", Scope::TraceRead)
        .summary("Finds messages that were accepted, refused or sent, each with what became of it.")
        .checked_by_handler();

pub const SHOW: Endpoint<MessageId, (), Json<MessageTrace>> =
    Endpoint::get("/v1/messages/{id}", Scope::TraceRead)
        .summary("Shows the history of a message, and which mailboxes contain it.")
        .checked_by_handler();

/// The types of events.
pub(crate) const EVENTS: [&str; 10] = [
    "accepted",
    "refused",
    "retrieved",
    "removed",
    "sent",
    "deferred",
    "failed",
    "notified",
    "imported",
    "moved",
];

/// Filters of the message trace. An event must match all given filters.
#[derive(Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TraceQuery {
    /// The address of a sender, author, recipient, forward or mailbox.
    pub address: Option<String>,
    /// The `Message-ID` header, with or without angle brackets.
    pub message_id: Option<String>,
    /// An IP address, or a network of at most /24 (IPv4) or /64 (IPv6).
    pub source: Option<String>,
    /// The domain of a recipient, of a mailbox, or of the account that sent the message.
    /// See also `wide`.
    pub domain: Option<String>,
    /// Let `domain` match any sender, author or recipient in the domain, its subdomains and its
    /// aliases, also in the mail of other customers. Always on for a domain that is not hosted, and
    /// for `/v1/search/messages`.
    pub wide: Option<bool>,
    /// The type of the events, such as `refused`.
    pub event: Option<String>,
    /// Only refusals for this reason, such as `unknown-recipient`.
    pub rule: Option<String>,
    /// Only messages that were accepted and marked as spam or as unverified.
    pub marked: Option<bool>,
    /// In seconds since 1970.
    pub from: Option<u64>,
    /// In seconds since 1970.
    pub until: Option<u64>,
    /// The value of `next` from the previous page.
    pub after: Option<String>,
    pub limit: Option<usize>,
}

/// A page of events.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = TracePage)]
pub struct TracePage {
    /// Newest first.
    pub events: Vec<TraceEventInfo>,
    /// The value of `after` for the next page; omitted on the last page. A search reads a limited
    /// number of events, so a page can be short or empty although more follow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A page of messages.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct MessagePage {
    /// Newest first.
    pub messages: Vec<MessageRow>,
    /// The value of `after` for the next page; omitted on the last page. A page can be short or
    /// empty although more follow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A message, and what became of it.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct MessageRow {
    /// Null if its sender was refused.
    pub id: Option<String>,
    /// Its first event, in microseconds since 1970.
    pub at: u64,
    /// The sender in the envelope; empty for delivery reports (`<>`).
    pub from: String,
    /// The address in `From`; null unless the sender was checked.
    pub author: Option<String>,
    /// The recipients, as the sender has named them.
    pub to: Vec<String>,
    /// Whether it was marked as spam or as unverified.
    pub marked: bool,
    /// Whether it is a vacation reply of its author.
    pub vacation: bool,
    /// The worst first.
    pub outcomes: Vec<RecipientsOutcome>,
}

/// What became of a message for some recipients, or for the targets of their forwards.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct RecipientsOutcome {
    pub outcome: MessageOutcome,
    pub recipients: Vec<String>,
    /// The reply for the first of them, unless all went well.
    pub reply: Option<String>,
}

/// `failed`, `waiting` and `sent` are about other servers, `rejected` and `deferred` about this
/// one. `accepted`: no more is known yet. `fetched` and `removed` mean with and without a fetch by
/// POP3; fetches by IMAP are not recorded.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MessageOutcome {
    Failed,
    Rejected,
    Deferred,
    Waiting,
    Removed,
    Accepted,
    Delivered,
    Fetched,
    Sent,
}

/// One message.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = MessageTrace)]
pub struct MessageTrace {
    pub id: String,
    /// Oldest first.
    pub events: Vec<TraceEventInfo>,
    /// The first mailboxes that received it, and whether it is still there.
    pub places: Vec<MessageMailbox>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = MessagePlace)]
pub struct MessageMailbox {
    pub account: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    #[serde(rename = "listed")]
    pub is_there: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub in_trash: bool,
    /// Whether a folder besides the INBOX has the message.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub filed: bool,
}

/// An event of the message trace; `event` is its type.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[schema(as = TraceEvent)]
pub struct TraceEventInfo {
    pub id: String,
    /// In microseconds since 1970.
    pub at: u64,
    #[serde(rename = "event")]
    #[schema(schema_with = schemas::trace_event)]
    pub what: String,
    pub node: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The IDs of its messages.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub messages: Vec<String>,
    /// The number of messages that were imported.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub count: Option<u64>,
    /// The account that was logged in, or the account of the mailbox.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// Empty for delivery reports (`<>`).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The address in `From`, if the sender was checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// The address here that has forwarded the message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub forwarded_by: Option<String>,
    /// The sender for whom `from` stands, if that is an SRS address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub original_sender: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<TraceRecipient>,
    /// The recipient that was refused; `recipients` has those that were accepted before.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused_recipient: Option<String>,
    /// Whether an accepted message was marked as spam or as unverified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub marked: bool,
    /// Whether the sender was notified by a vacation reply, and not by a delivery report.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub vacation: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub helo: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub with: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub about: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply: Option<String>,
    /// The results of the checks of an incoming message, and what was decided.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checks: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::trace_rule)]
    pub rule: Option<String>,
    /// The server to which it was sent, with its address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// When it is sent again, in microseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_at: Option<u64>,
    /// By whom it was removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::remover)]
    pub by: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = TraceRecipient)]
pub struct TraceRecipient {
    /// The address in RCPT.
    pub address: String,
    /// The accounts that got the message; removed accounts are shown with their ID.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accounts: Vec<String>,
    /// Further accounts, which get copies of all mail of these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<String>,
}
