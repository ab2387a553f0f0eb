//! `/v1/mailboxes`: the messages of an account.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, MessageId};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::quota::QuotaUsageInfo;
use super::{Endpoint, List, RawMessage};

pub const SHOW: Endpoint<Address, (), Json<MailboxInfo>> =
    Endpoint::get("/v1/mailboxes/{address}", Scope::MailRead)
        .summary("Shows number and size of the messages in a mailbox.")
        .domain_in_path();

pub const LIST: Endpoint<Address, Query<MailboxPage>, List<MessageInfo>> =
    Endpoint::get("/v1/mailboxes/{address}/messages", Scope::MailRead)
        .summary("Lists the messages of a mailbox.")
        .audited("read header fields of the messages of {0}")
        .domain_in_path()
        .records_reader_with("headers");

pub const SHOW_HEADER: Endpoint<(Address, MessageId), (), Json<MessageHeader>> = Endpoint::get(
    "/v1/mailboxes/{address}/messages/{id}/headers",
    Scope::MailRead,
)
.summary("Shows the header of a message.")
.audited("read the header of message {1} of {0}")
.domain_in_path()
.records_reader();

pub const SHOW_RAW: Endpoint<(Address, MessageId), (), RawMessage> =
    Endpoint::get("/v1/mailboxes/{address}/messages/{id}/raw", Scope::MailRead)
        .summary("Returns a message exactly as POP3 delivers it.")
        .audited("read message {1} of {0}")
        .domain_in_path()
        .records_reader();

pub const REMOVE: Endpoint<(Address, MessageId), (), ()> =
    Endpoint::delete("/v1/mailboxes/{address}/messages/{id}", Scope::MailWrite)
        .summary("Removes a message permanently.")
        .audited("removed message {1} of {0}")
        .domain_in_path();

pub const REMOVE_MANY: Endpoint<Address, Json<MessageRemoval>, Json<RemovedMessages>> =
    Endpoint::post("/v1/mailboxes/{address}/remove", Scope::MailWrite)
        .summary("Removes messages permanently; if one does not exist, none is removed.")
        .audited("removed messages of {0}")
        .domain_in_path();

/// Which page of a mailbox.
#[derive(Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct MailboxPage {
    /// The ID of the last message on the previous page.
    pub after: Option<String>,
    /// Default: 1000; with `headers` 100.
    pub limit: Option<usize>,
    /// Default: `oldest`.
    #[param(inline)]
    pub order: Option<MessageOrder>,
    /// Names of header fields to show, separated by commas, such as `from,subject`. The audit log
    /// gets the reader, and a page has at most 200 messages.
    pub headers: Option<String>,
}

/// Which messages come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MessageOrder {
    Oldest,
    Newest,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = MessageRemoval)]
pub struct MessageRemoval {
    pub ids: Vec<String>,
}

/// Times are in seconds since 1970.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Mailbox)]
pub struct MailboxInfo {
    pub address: String,
    pub messages: u64,
    pub octets: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oldest: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub newest: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota: Option<QuotaUsageInfo>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Message)]
pub struct MessageInfo {
    pub id: String,
    pub uidl: String,
    pub octets: u64,
    pub came_at: u64,
    /// The requested header fields that it has, by their names in lower case: decoded, in one line,
    /// and cut after 500 characters.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = MessageHeader)]
pub struct MessageHeader {
    /// Bytes that are not UTF-8 are replaced by U+FFFD; the raw message has them.
    pub header: String,
    pub is_cut: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = MessagesRemoved)]
pub struct RemovedMessages {
    pub removed: usize,
}
