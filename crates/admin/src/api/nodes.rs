//! `/v1/nodes`, `/v1/traffic`, `/v1/certificates`, `/v1/version`: the running servers.

use axum::Json;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::traffic::TrafficHistory;
use super::{Endpoint, List, Verb};

pub const LIST: Endpoint<(), (), List<NodeInfo>> =
    Endpoint::get("/v1/nodes", Scope::ServiceRead).summary("Lists the nodes.");

pub const DRAIN: Endpoint<(), Json<DrainRequest>, ()> =
    Endpoint::put("/v1/nodes/this/drain", Scope::ServiceWrite)
        .summary("Drains this node, or ends draining.")
        .audited("changed the draining of a node");

pub const LIST_CERTIFICATES: Endpoint<(), (), List<CertificateInfo>> =
    Endpoint::get("/v1/certificates", Scope::ServiceRead).summary("Lists the certificates in use.");

pub const RENEW_CERTIFICATE: Endpoint<(), Json<RenewRequest>, ()> =
    Endpoint::begin("/v1/certificates/renew", Scope::ServiceWrite)
        .summary("Lets this node order a certificate now; the list shows the result.")
        .audited("let this node order a certificate now");

pub const RELOAD: Endpoint<(), (), Json<ReloadResult>> =
    Endpoint::post("/v1/certificates/reload", Scope::ServiceWrite)
        .summary("Reloads configuration and certificates.")
        .audited("reloaded configuration and certificates");

pub const SHOW_VERSION: Endpoint<(), (), Json<VersionInfo>> =
    Endpoint::for_every_login(Verb::Get, "/v1/version")
        .summary("Shows the version of the program on this node.");

/// A node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Node)]
pub struct NodeInfo {
    /// Its ID, new at each start; without a cluster, its hostname.
    pub id: String,
    /// Its data center; null without a cluster.
    pub data_center: Option<String>,
    /// Its last heartbeat, in seconds since 1970 by its own clock.
    pub seen_at: Option<u64>,
    /// `alive` or `silent`.
    pub state: NodeState,
    /// Whether this node sent the response.
    pub is_this: bool,
}

/// Whether a node sends heartbeats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = NodeState)]
pub enum NodeState {
    /// It has sent one lately.
    Alive,
    /// It has not, or has ended.
    Silent,
    /// A word of a later version.
    #[serde(other, skip_serializing)]
    Unknown,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Drain)]
pub struct DrainRequest {
    pub drained: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Traffic)]
pub struct TrafficInfo {
    /// Of this node: at most one hour, oldest first.
    pub minutes: Vec<Minute>,
    /// Of all nodes; omitted without a period.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub history: Option<TrafficHistory>,
}

/// The traffic of one minute.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Minute {
    /// Messages that were stored.
    pub accepted: u64,
    /// Replies of SMTP, POP3 and IMAP that refused something.
    pub refused: u64,
    /// Messages that were completely sent by POP3.
    pub retrieved: u64,
}

/// A certificate, or a name for which one is ordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Certificate)]
pub struct CertificateInfo {
    /// The host names in the certificate.
    pub names: Vec<String>,
    /// The expiry, in seconds since 1970; null if it cannot be read, or if there is none yet.
    pub not_after: Option<u64>,
    /// Whole days until the expiry.
    pub days_left: Option<u64>,
    /// Omitted unless the server orders it itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderInfo>,
    /// For a client certificate, its authority or a revocation list: the setting with its file,
    /// such as `listener.pop3s.client_crl`. `names` then has the common name. Otherwise omitted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setting: Option<String>,
}

impl CertificateInfo {
    /// Whether this is a revocation list, which still applies after its end.
    pub fn is_revocation_list(&self) -> bool {
        let setting = self.setting.as_ref();
        setting.is_some_and(|setting| setting.ends_with("client_crl"))
    }
}

/// The orders for a name at the certificate authority.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = CertificateOrder)]
pub struct OrderInfo {
    /// When the next one is placed, in seconds since 1970; null while the problem prevents it.
    pub next_at: Option<u64>,
    /// Why the last one has failed, or why none is placed.
    pub problem: Option<String>,
    /// Whether the name needs a new certificate and does not get one, so that somebody has to act.
    pub is_failing: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = CertificateRenewal)]
pub struct RenewRequest {
    /// A name that has an `order` in the list of certificates.
    pub name: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Version)]
pub struct VersionInfo {
    pub version: String,
    /// The commit of its source, if `CASSMAIL_COMMIT` named it when the program was built.
    pub commit: Option<String>,
}

/// What a reload changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Reload)]
pub struct ReloadResult {
    /// Settings that have taken effect.
    pub changed: Vec<String>,
    /// Settings that need a restart.
    pub needs_restart: Vec<String>,
}
