//! `/v1/encryption`: which keys encrypt stored mail. Only their IDs pass through the API.

use axum::Json;
use cassmail_store::directory::Scope;
use cassmail_store::encryption::KeyId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Endpoint;

pub const SHOW: Endpoint<(), (), Json<EncryptionInfo>> =
    Endpoint::get("/v1/encryption", Scope::ServiceRead)
        .summary("Shows whether new mail is encrypted, and the IDs of the keys.");

pub const USE: Endpoint<(), Json<UseKeyRequest>, Json<UseKeyResult>> =
    Endpoint::post("/v1/encryption/use", Scope::ServiceWrite)
        .summary("Encrypts new mail with a key that all nodes have, or stores it in clear.")
        .audited("set the encryption of new mail")
        .takes_key_id();

pub const RETIRE: Endpoint<(), Json<RetireKeyRequest>, ()> =
    Endpoint::post("/v1/encryption/retire", Scope::ServiceWrite)
        .summary("Lets the server run without a key that it has used. No mail is deleted.")
        .audited("retired a key for mail")
        .takes_key_id();

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Encryption)]
pub struct EncryptionInfo {
    pub new_mail: NewMailInfo,
    /// The keys that a node has, that are required, or that had mail at the last count.
    pub keys: Vec<MailKeyInfo>,
    /// The number of running nodes, this one included.
    pub nodes: usize,
    /// When the last count of messages began, in seconds since 1970; null if there was none.
    pub counted_at: Option<u64>,
}

impl EncryptionInfo {
    /// The keys without which no node starts.
    pub fn required_keys(&self) -> impl Iterator<Item = &MailKeyInfo> {
        self.keys
            .iter()
            .filter(|key| matches!(key.state, MailKeyState::Current | MailKeyState::Required))
    }
}

/// How new mail is stored.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[schema(as = NewMail)]
pub struct NewMailInfo {
    /// The ID of the current key; null if there is none.
    #[schema(value_type = Option<String>)]
    pub key: Option<KeyId>,
    /// Whether new mail is deferred until a key is chosen, as after a salvage.
    pub deferred: bool,
}

impl NewMailInfo {
    /// The state for people, in lower case.
    pub fn sentence(self) -> String {
        match self.key {
            Some(id) => format!("new mail is encrypted with {id}"),
            None if self.deferred => "new mail is deferred until a key is chosen".to_owned(),
            None => "new mail is stored in clear".to_owned(),
        }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = MailKey)]
pub struct MailKeyInfo {
    #[schema(value_type = String)]
    pub id: KeyId,
    pub state: MailKeyState,
    /// The number of running nodes that have the key.
    pub nodes: usize,
    /// The key's line in the file of this node, from 1; null if it is not there.
    pub line: Option<usize>,
    /// The key's messages in mailboxes, the trash and the queue; null if they were not counted
    /// since it became or ceased to be current. Zero needs a count from a day after that.
    pub messages: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum MailKeyState {
    /// The key has never encrypted mail in this store.
    Unused,
    /// The key encrypts new mail.
    Current,
    /// The key was current, and every node needs it.
    Required,
    /// The key was current, and may be removed from the file.
    Retired,
    /// A word of a later version.
    #[serde(other, skip_serializing)]
    Unknown,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = UseKey)]
pub struct UseKeyRequest {
    /// The ID of the key; null stores new mail in clear.
    // With this attribute, a request without the field is refused instead of being taken for null.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(value_type = Option<String>, required)]
    pub id: Option<KeyId>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct UseKeyResult {
    pub new_mail: NewMailInfo,
    /// What stays in clear, for people.
    pub warnings: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = RetireKey)]
pub struct RetireKeyRequest {
    /// The ID of the key.
    #[schema(value_type = String)]
    pub id: KeyId,
}
