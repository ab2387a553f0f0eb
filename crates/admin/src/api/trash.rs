//! `/v1/trash` and the trash of each mailbox: messages that their owners have removed.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, Domain};
use cassmail_store::Usage;
use cassmail_store::directory::Scope;
use cassmail_store::encryption::KeyId;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{Endpoint, List, domains};

pub const SHOW: Endpoint<(), (), Json<TrashSetting>> =
    Endpoint::get("/v1/trash", Scope::ServiceRead)
        .summary("Shows for how long messages are kept after their owners have removed them.");

pub const SET: Endpoint<(), Json<NewTrashSetting>, ()> =
    Endpoint::put("/v1/trash", Scope::ServiceWrite)
        .summary("Sets for how long messages are kept that are removed from now on.")
        .audited("set the days of the trash")
        .changes(&SHOW);

pub const SHOW_OF_DOMAIN: Endpoint<Domain, (), Json<DomainTrash>> =
    Endpoint::get("/v1/domains/{name}/trash", Scope::DomainsRead)
        .summary("Shows for how long the removed messages of a domain are kept.")
        .domain_in_path();

/// Not for the administrators of the domain: the trash counts for no quota.
pub const SET_OF_DOMAIN: Endpoint<Domain, Json<NewDomainTrash>, ()> =
    Endpoint::put("/v1/domains/{name}/trash", Scope::DomainsWrite)
        .summary(
            "Sets for how long the messages of a domain are kept that are removed from now on.",
        )
        .audited("set the days of the trash of {0}")
        .changes(&domains::SHOW);

pub const LIST: Endpoint<Address, Query<TrashPage>, List<TrashedMessage>> =
    Endpoint::get("/v1/mailboxes/{address}/trash", Scope::MailRead)
        .summary("Lists the trash of one folder of a mailbox, the newest messages first.")
        .audited("listed the trash of {0}")
        .domain_in_path()
        .records_reader();

pub const RESTORE: Endpoint<Address, Json<TrashRestoreRequest>, Json<TrashRestored>> =
    Endpoint::post("/v1/mailboxes/{address}/trash/restore", Scope::MailWrite)
        .summary("Restores messages of the trash as new mail, unless the mailbox has them.")
        .audited("restored messages of the trash of {0}")
        .domain_in_path();

pub const PREVIEW: Endpoint<Address, Query<RestoreQuery>, Json<TrashRestored>> =
    Endpoint::get("/v1/mailboxes/{address}/trash/restore", Scope::MailRead)
        .summary("Shows what a restore would do.")
        .domain_in_path();

pub const EMPTY: Endpoint<Address, Json<TrashFilter>, Json<TrashSize>> =
    Endpoint::post("/v1/mailboxes/{address}/trash/empty", Scope::MailWrite)
        .summary("Deletes messages of the trash of a mailbox permanently.")
        .audited("emptied the trash of {0}")
        .domain_in_path();

pub const EMPTY_ALL: Endpoint<(), Json<TrashFilter>, Json<TrashSize>> =
    Endpoint::post("/v1/trash/empty", Scope::MailWrite)
        .summary("Deletes messages of the trash of all mailboxes permanently.")
        .audited("emptied the trash of all mailboxes");

pub const SIZE: Endpoint<Address, Query<TrashFilter>, Json<TrashSize>> =
    Endpoint::get("/v1/mailboxes/{address}/trash/size", Scope::MailRead)
        .summary("Counts the trash of a mailbox.")
        .domain_in_path();

pub const SIZE_OF_ALL: Endpoint<(), Query<TrashFilter>, Json<TrashSize>> =
    Endpoint::get("/v1/trash/size", Scope::MailRead)
        .summary("Counts the trash of all mailboxes now, however long that takes.");

#[derive(Serialize, Deserialize, ToSchema)]
pub struct TrashSetting {
    /// 0 if the trash is off.
    pub days: u16,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewTrashSetting {
    /// Up to 365; 0 turns the trash off.
    pub days: u16,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct DomainTrash {
    /// Its own days, or those of the server; 0 if it has no trash.
    pub days: u16,
    /// Whether a trash was ever on here. If not, all are empty.
    pub was_on: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewDomainTrash {
    /// Up to 365; 0 turns its trash off. Omitted or null: the days of the server.
    pub days: Option<u16>,
}

/// Which messages would be restored; by default all.
#[derive(Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RestoreQuery {
    /// The IDs of the messages, separated by commas.
    pub ids: Option<String>,
    /// Only messages that were removed at this time or later, in seconds since 1970.
    pub since: Option<u64>,
}

/// Which page of a trash.
#[derive(Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TrashPage {
    /// The name of the folder from which the messages were removed. Default: `INBOX`.
    pub folder: Option<String>,
    /// The `position` of the last message on the previous page.
    pub after: Option<String>,
    /// Default: 1000; with `headers` 100.
    pub limit: Option<usize>,
    /// Names of header fields to show, separated by commas, such as `from,subject`. A page then has
    /// at most 200 messages.
    pub headers: Option<String>,
}

/// Times are in seconds since 1970.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct TrashedMessage {
    pub id: String,
    pub octets: u64,
    pub came_at: u64,
    pub removed_at: u64,
    pub kept_until: u64,
    /// The requested header fields that the message has, as in the list of a mailbox.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    /// Pass this as `after` to get the next page.
    pub position: String,
}

/// Which messages to restore. Set either `ids` or `since`.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TrashRestoreRequest {
    /// The IDs of the messages. If any message is not in the trash, none is restored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ids: Vec<String>,
    /// All messages that were removed at this time or later, in seconds since 1970.
    pub since: Option<u64>,
    /// Changes nothing, and reports what would be restored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// Each message counts once, however often it was restored and removed.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct TrashRestored {
    /// How many messages were restored now, or would be without a dry run.
    pub restored: u64,
    /// How many of them each folder besides the INBOX gets.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub folders: BTreeMap<String, u64>,
    /// Bytes that the restored copies take.
    pub octets: u64,
    /// How many messages the mailbox already has from an earlier restore.
    pub present: u64,
    /// The IDs of messages whose text is no longer in the trash.
    pub gone: Vec<String>,
    /// The IDs of messages that cannot be read, including those in `missing_keys`.
    pub damaged: Vec<String>,
    /// The IDs of messages whose keys are not in the key file, each with the ID of its key.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, String>)]
    pub missing_keys: BTreeMap<String, KeyId>,
    /// Whether the mailbox is full with the copies, so that it takes no new mail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fills_mailbox: bool,
}

impl TrashRestored {
    /// The IDs of messages that cannot be read although no key is missing.
    pub fn corrupt_ids(&self) -> impl Iterator<Item = &String> {
        let ids = self.damaged.iter();
        ids.filter(|id| !self.missing_keys.contains_key(*id))
    }
}

/// Which messages of a trash.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TrashFilter {
    /// Only messages that were removed before this time, in seconds since 1970.
    pub before: Option<u64>,
    /// Only the message with this ID.
    pub id: Option<String>,
    /// Only the mailboxes of this domain. Not for the trash of one mailbox.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
}

/// The size of a trash. A message in several mailboxes counts once for each mailbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TrashSize {
    pub messages: u64,
    pub octets: u64,
}

impl From<Usage> for TrashSize {
    fn from(Usage { messages, octets }: Usage) -> Self {
        Self { messages, octets }
    }
}

impl TrashedMessage {
    /// Whether the daily pass should have deleted it by `now`, in seconds since 1970. Downtime
    /// delays that, since it does not age the trash.
    pub fn is_overdue(&self, now: u64) -> bool {
        const SECONDS_PER_DAY: u64 = 24 * 60 * 60;
        now.saturating_sub(self.kept_until) > SECONDS_PER_DAY
    }
}
