//! `/v1/store/restore`: restores messages of a backup into a mailbox.

use std::path::PathBuf;

use axum::Json;
use cassmail_store::directory::Scope;
use cassmail_store::encryption::KeyId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::mailboxes::MessageInfo;
use super::{Endpoint, List};

pub const RESTORE: Endpoint<(), Json<RestoreRequestInfo>, List<BackupMessageInfo>> =
    Endpoint::post("/v1/store/restore", Scope::MailWrite)
        .summary("Restores messages of a backup into a mailbox, with new unique IDs.")
        .audited("restored messages of a backup into a mailbox");

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Restore)]
#[expect(clippy::struct_excessive_bools, reason = "switches of a command")]
pub struct RestoreRequestInfo {
    pub address: String,
    /// The absolute path of the backup, on the machine of the server.
    #[schema(value_type = String)]
    pub folder: PathBuf,
    /// Whether `folder` is instead a configuration whose keyspace has a snapshot. Only on the
    /// socket of the server.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_keyspace: bool,
    /// The IDs of the messages; without any, all that the mailbox does not have.
    #[serde(default)]
    pub ids: Vec<String>,
    /// Whether messages are restored that were restored before, and removed since then.
    #[serde(default)]
    pub again: bool,
    /// Whether the mail of a removed account with the same address is wanted.
    #[serde(default)]
    pub from_removed_account: bool,
    /// Whether the messages in the trash of the backup count, too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub with_trash: bool,
    /// Whether nothing is changed.
    #[serde(default)]
    pub dry_run: bool,
}

/// A message of the backup, and what became of it.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = BackupMessage)]
pub struct BackupMessageInfo {
    pub message: MessageInfo,
    pub outcome: RestoreOutcomeInfo,
    /// The folder into which it is restored, unless that is the INBOX.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub folder: Option<String>,
    /// With the outcome `damaged`: the ID of a key that the message needs and the key file lacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub missing_key: Option<KeyId>,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = RestoreOutcome)]
pub enum RestoreOutcomeInfo {
    /// It was restored now, or would be without a dry run.
    Restored,
    /// The mailbox has it.
    Present,
    /// It was restored before, and removed since then.
    RemovedAgain,
    /// The backup cannot read it.
    Damaged,
}
