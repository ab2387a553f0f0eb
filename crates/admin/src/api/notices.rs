//! `/v1/notices`: the messages that tell administrators of problems.

use std::collections::BTreeMap;

use axum::Json;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Endpoint;

pub const SHOW: Endpoint<(), (), Json<NoticeSetting>> =
    Endpoint::get("/v1/notices", Scope::ServiceRead)
        .summary("Shows whom this node tells of problems.");

pub const TEST: Endpoint<(), (), Json<NoticeTest>> =
    Endpoint::post("/v1/notices/test", Scope::ServiceWrite)
        .summary("Sends a test notice, and waits up to 20 seconds for other servers.")
        .audited("sent a test notice");

/// The addresses of `notices.to`. Without any, notices are off.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NoticeSetting {
    /// The addresses that get notices.
    pub to: Vec<String>,
    /// The addresses that get none, each with the reason.
    pub unusable: BTreeMap<String, String>,
}

/// What became of a test notice.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NoticeTest {
    /// The addresses of `notices.to`, and their targets at other servers; none without that
    /// setting.
    pub recipients: Vec<NoticeRecipient>,
}

/// What became of a test notice for one address.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct NoticeRecipient {
    pub address: String,
    pub outcome: NoticeOutcome,
    /// The reply of the other server, or the reason.
    pub detail: Option<String>,
}

/// `delivered`: into a mailbox here. `sent`: to another server. `waiting`: in the queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum NoticeOutcome {
    Delivered,
    Sent,
    Waiting,
    Failed,
    /// A word of a later version.
    #[serde(other, skip_serializing)]
    Unknown,
}
