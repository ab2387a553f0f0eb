//! `/v1/mailboxes`: the messages of an account.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, MessageId};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::quota::{QuotaUsageInfo, UsageInfo};
use super::trash::TrashSize;
use super::{Endpoint, List, RawMessage};

pub const SHOW: Endpoint<Address, Query<FolderQuery>, Json<MailboxInfo>> =
    Endpoint::get("/v1/mailboxes/{address}", Scope::MailRead)
        .summary("Shows number and size of the messages in a mailbox.")
        .audited("looked at a folder of {0}")
        .domain_in_path()
        .records_reader_with(&["folder"]);

pub const LIST_FOLDERS: Endpoint<Address, (), List<FolderInfo>> =
    Endpoint::get("/v1/mailboxes/{address}/folders", Scope::MailRead)
        .summary("Lists the folders of a mailbox with their sizes.")
        .audited("listed the folders of {0}")
        .domain_in_path()
        .records_reader();

pub const LIST: Endpoint<Address, Query<MailboxPage>, List<MessageInfo>> =
    Endpoint::get("/v1/mailboxes/{address}/messages", Scope::MailRead)
        .summary("Lists the messages of a mailbox.")
        .audited("read header fields of the messages of {0}")
        .domain_in_path()
        .records_reader_with(&["headers", "folder"]);

pub const SHOW_HEADER: Endpoint<(Address, MessageId), Query<FolderQuery>, Json<MessageHeader>> =
    Endpoint::get(
        "/v1/mailboxes/{address}/messages/{id}/headers",
        Scope::MailRead,
    )
    .summary("Shows the header of a message.")
    .audited("read the header of message {1} of {0}")
    .domain_in_path()
    .records_reader();

pub const SHOW_RAW: Endpoint<(Address, MessageId), Query<FolderQuery>, RawMessage> =
    Endpoint::get("/v1/mailboxes/{address}/messages/{id}/raw", Scope::MailRead)
        .summary("Returns a message exactly as POP3 delivers it.")
        .audited("read message {1} of {0}")
        .domain_in_path()
        .records_reader();

pub const REMOVE: Endpoint<(Address, MessageId), Query<FolderQuery>, ()> =
    Endpoint::delete("/v1/mailboxes/{address}/messages/{id}", Scope::MailWrite)
        .summary("Removes a message permanently.")
        .audited("removed message {1} of {0}")
        .domain_in_path();

pub const REMOVE_MANY: Endpoint<Address, Json<MessageRemoval>, Json<RemovedMessages>> =
    Endpoint::post("/v1/mailboxes/{address}/remove", Scope::MailWrite)
        .summary("Removes messages permanently; if one does not exist, none is removed.")
        .audited("removed messages of {0}")
        .domain_in_path();

/// Which folder of a mailbox. Other parameters are ignored.
#[derive(Default, Serialize, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct FolderQuery {
    /// The name of a folder, with `/` between its levels. Default: `INBOX`.
    pub folder: Option<String>,
}

impl FolderQuery {
    /// The query for the INBOX.
    pub fn inbox() -> Query<Self> {
        Query(Self::default())
    }
}

/// Which page of a mailbox.
#[derive(Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct MailboxPage {
    /// The name of a folder, with `/` between its levels; the audit log gets the reader. Default:
    /// `INBOX`.
    pub folder: Option<String>,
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
    /// The name of the folder that has them. Default: `INBOX`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Folder)]
pub struct FolderInfo {
    /// With `/` between its levels.
    pub name: String,
    pub messages: u64,
    pub octets: u64,
    /// The messages that were removed from it, and are still kept.
    pub trash: TrashSize,
    /// Whether its user has deleted it, so that only its trash is left.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub deleted: bool,
}

/// One folder of a mailbox. Times are in seconds since 1970.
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
    /// The mail of all folders, which is what counts for the quota; omitted if this one has it all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub all_folders: Option<UsageInfo>,
}

impl MailboxInfo {
    /// The mail of all folders.
    pub fn usage(&self) -> UsageInfo {
        let (messages, octets) = match &self.all_folders {
            Some(all) => (all.messages, all.octets),
            None => (self.messages, self.octets),
        };
        UsageInfo { messages, octets }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Message)]
pub struct MessageInfo {
    pub id: String,
    pub uidl: String,
    pub octets: u64,
    pub came_at: u64,
    /// For a message that was copied, moved or restored: its first ID, which the trace has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub origin: Option<String>,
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
