//! `/v1/mailboxes/{address}/import`: imports a mailbox of another server.
//!
//! Begin with the unique IDs of the old mailbox, send the messages that are missing, then end. An
//! import that was interrupted is begun again. With folders, list them first, and begin each one.

use std::collections::BTreeMap;

use axum::Json;
use cassmail_mail::{Address, Uidl};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::quota::QuotaUsageInfo;
use super::{Endpoint, List, Upload};

pub const FOLDERS: Endpoint<Address, Json<OldFolderListInfo>, Json<FolderListPlanInfo>> =
    Endpoint::post("/v1/mailboxes/{address}/import/folders", Scope::MailWrite)
        .summary("Gives a mailbox the folders and subscriptions of another server.")
        .audited("began an import of folders into the mailbox of {0}")
        .domain_in_path()
        .lists_mailbox();

pub const CHECK_FOLDERS: Endpoint<Address, Json<OldFolderListInfo>, List<PlannedFolderInfo>> =
    Endpoint::post("/v1/mailboxes/{address}/import/check", Scope::MailWrite)
        .summary("Says what the folders of another server become here, and changes nothing.")
        .domain_in_path()
        .lists_mailbox()
        .changes_nothing();

pub const BEGIN: Endpoint<Address, Json<OldMailboxInfo>, Json<ImportPlanInfo>> =
    Endpoint::post("/v1/mailboxes/{address}/import/begin", Scope::MailWrite)
        .summary("Compares a mailbox with the list of another server.")
        .audited("began an import into the mailbox of {0}")
        .domain_in_path()
        .lists_mailbox();

pub const ADD: Endpoint<(Address, Uidl), Upload<ImportedMessageInfo>, ()> = Endpoint::put(
    "/v1/mailboxes/{address}/import/messages/{uidl}",
    Scope::MailWrite,
)
.summary("Imports a message with its unique ID.")
.domain_in_path()
.streamed();

pub const END: Endpoint<Address, Json<ImportEnd>, Json<ImportReportInfo>> =
    Endpoint::post("/v1/mailboxes/{address}/import/end", Scope::MailWrite)
        .summary("Ends an import, and can open the mailbox.")
        .audited("ended an import into the mailbox of {0}")
        .domain_in_path();

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = OldMailbox)]
pub struct OldMailboxInfo {
    /// The unique IDs of all messages, in the order of the mailbox.
    pub uidls: Vec<String>,
    /// Whether messages that are not listed are removed, as long as the account awaits its import.
    #[serde(default)]
    pub is_whole: bool,
    /// The name of the source, the same in each run. A list removes only what came from its source.
    #[serde(default)]
    pub source: String,
    /// Empty, or an entry for each unique ID. Without them, a message is known by its ID alone.
    #[serde(default)]
    pub details: Vec<OldMessageInfo>,
    /// Whether the answer may ask for digests, in `unverified`.
    #[serde(default)]
    pub offers_digests: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vanished: Option<VanishedInfo>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reused_ids: Option<ReusedIdsInfo>,
    /// The folder, also the INBOX, if flags and UIDs are imported. A list of folders comes first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<OldFolderInfo>,
}

/// A folder of another server.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = OldFolder)]
pub struct OldFolderInfo {
    /// Its name there, with `/` between the levels.
    pub name: String,
    /// Both this and `uid_next`, or neither.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uid_validity: Option<u32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uid_next: Option<u32>,
    /// The number of its messages. Of folders with one special use, the largest gets it.
    #[serde(default)]
    pub messages: usize,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = OldFolderList)]
pub struct OldFolderListInfo {
    /// The name of the source, the same in each run and for all of its folders.
    pub source: String,
    /// All folders, also the INBOX. Others that came from this source are removed, as long as the
    /// account awaits its import.
    pub folders: Vec<OldFolderInfo>,
    #[serde(default)]
    pub subscriptions: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vanished: Option<VanishedInfo>,
    /// Whether the other server is no longer in use. An open mailbox takes its first list only
    /// then.
    #[serde(default)]
    pub is_last: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = FolderListPlan)]
pub struct FolderListPlanInfo {
    /// Messages that were removed, since their folders are not listed.
    pub removed: usize,
    /// Messages whose folders are not listed either, but stay.
    pub doubtful: usize,
}

/// What a folder becomes, in the order of the request.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = PlannedFolder)]
pub struct PlannedFolderInfo {
    /// The standard folder whose use it has, such as `Sent`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub special_use: Option<String>,
    /// Whether it has given UIDs here, so that it cannot get the old ones.
    pub has_own_uids: bool,
}

/// What tells a message from others with the same unique ID.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = OldMessage)]
pub struct OldMessageInfo {
    /// The name of its file in a Maildir, without flags.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_name: Option<String>,
    /// The digest of its text that `cassmail mailbox import` computes: 16 hexadecimal digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<String>,
    /// The unique ID that an import by an older version has given to it, if that differs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_uidl: Option<String>,
    /// Its UID, if its folder has a UIDVALIDITY.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uid: Option<u32>,
    /// Its flags, separated by spaces, if the list names its folder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flags: Option<String>,
}

/// What happens to imported messages that a whole list does not have, also to doubtful ones.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = Vanished)]
pub enum VanishedInfo {
    Keep,
    Remove,
}

/// What happens to messages that a plan would call uncertain.
#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = ReusedIds)]
pub enum ReusedIdsInfo {
    Import,
    Skip,
}

/// The messages in the order of the request.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ImportPlan)]
pub struct ImportPlanInfo {
    pub messages: Vec<ImportStateInfo>,
    /// Messages that were removed, since they are not listed.
    pub removed: usize,
    /// Messages that are not listed either, but stay: they are many, or came from another source.
    pub doubtful: usize,
    /// Missing messages that were here with another unique ID until now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced: Option<usize>,
    /// The unique IDs with which to send missing messages whose own belongs to another message, by
    /// their places in the list, from 0.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub renamed: BTreeMap<usize, String>,
    /// The places of messages whose unique ID may belong to another one here. If there are any,
    /// nothing was changed: begin again with their digests.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unverified: Vec<usize>,
    /// The places of messages that count as removed, but may be others with the same short unique
    /// ID: begin again with `reused_ids`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uncertain: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = ImportState)]
pub enum ImportStateInfo {
    /// Send it.
    Missing,
    /// It was imported before, and its owner has removed it.
    Removed,
    /// It is here, with this time of receipt in microseconds since 1970.
    Listed(u64),
}

/// A message to import.
#[derive(Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ImportedMessageInfo {
    /// When the other server received it, in microseconds since 1970. Messages are listed by it.
    pub received_at: u64,
    /// The name of its folder on the other server, if the import has listed folders.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
    /// With `folder`: its flags, separated by spaces.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub flags: Option<String>,
    /// With `folder`: its INTERNALDATE, in seconds since 1970; by default the time of receipt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date: Option<i64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ImportEnd)]
pub struct ImportEnd {
    /// Whether the owner can fetch mail from now on.
    #[serde(default)]
    pub opens: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = ImportReport)]
pub struct ImportReportInfo {
    /// Messages that are new since the last report.
    pub imported: u64,
    pub messages: u64,
    pub octets: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota: Option<QuotaUsageInfo>,
    /// Messages that retention would remove now if it were not off for this account.
    pub spared: usize,
    /// Whether the owner can fetch mail.
    pub is_open: bool,
    /// The usage of all folders, if others than the INBOX have mail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub all_folders: Option<AllFoldersInfo>,
    /// The folders that could not get their old UIDs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub renumbered: Vec<String>,
}

#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[schema(as = AllFolders)]
pub struct AllFoldersInfo {
    pub messages: u64,
    pub octets: u64,
}
