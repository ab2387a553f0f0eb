//! `.../retention`: limits of domains and accounts, and the messages that would be removed.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, Domain};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::bound::RequestedBound;
use super::{DomainPage, Endpoint, List, accounts, domains, schemas};

pub const SET_OF_DOMAIN: Endpoint<Domain, Json<RequestedRetention>, ()> =
    Endpoint::put("/v1/domains/{name}/retention", Scope::DomainsWrite)
        .summary("Changes the retention of a domain.")
        .audited("changed the automatic deletion of {0}")
        .domain_in_path()
        .changes(&domains::SHOW);

pub const SET_OF_ACCOUNT: Endpoint<Address, Json<RequestedRetention>, ()> =
    Endpoint::put("/v1/accounts/{address}/retention", Scope::AccountsWrite)
        .summary("Changes the retention of an account.")
        .audited("changed the automatic deletion of {0}")
        .domain_in_path()
        .changes(&accounts::SHOW);

pub const LIST_DUE: Endpoint<(), Query<DomainPage>, List<DueInfo>> =
    Endpoint::get("/v1/retention", Scope::AccountsRead)
        .summary("Lists how many messages retention would remove now.")
        .domains_in(|page| page.domains());

pub const SHOW_CLOCK: Endpoint<(), (), Json<ClockInfo>> =
    Endpoint::get("/v1/retention/clock", Scope::ServiceRead)
        .summary("Compares the clock of the server with the latest time in the store.");

pub const CONFIRM_CLOCK: Endpoint<(), (), Json<ClockInfo>> =
    Endpoint::post("/v1/retention/clock", Scope::ServiceWrite)
        .summary("Confirms that the clock is right, so that retention continues.")
        .audited("confirmed that the clock is right");

/// The limits set here. 0: no limit; omitted: inherited.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Retention)]
pub struct RetentionInfo {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub days: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub octets: Option<u64>,
}

/// What retention does on this server (`retention.mode`).
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = RetentionMode)]
pub enum Mode {
    /// Nothing: mail stays until its owner deletes it.
    Off,
    /// It logs what it would delete.
    Observe,
    /// It deletes what is due.
    Remove,
    /// A word of a later version, or an old server that does not tell its mode.
    #[default]
    #[serde(other, skip_serializing)]
    Unknown,
}

/// Omitted fields are not changed.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = RetentionChange)]
pub struct RequestedRetention {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::bound)]
    pub days: Option<RequestedBound>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::bound)]
    pub messages: Option<RequestedBound>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::size_bound)]
    pub octets: Option<RequestedBound>,
}

/// The messages of an account that retention would remove.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Due)]
pub struct DueInfo {
    pub address: String,
    pub messages: usize,
    pub due: usize,
    /// The limit in effect; omitted: no limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub days: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub most_messages: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub most_octets: Option<u64>,
    #[serde(default)]
    #[schema(required = true)]
    pub retention_mode: Mode,
}

/// The clock and the latest time in the store, in seconds since 1970.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = RetentionClock)]
pub struct ClockInfo {
    /// The time of the clock.
    pub clock: u64,
    /// The time that the store expects.
    pub known: u64,
    /// Whether the clock is trusted; if not, retention is paused.
    pub is_believed: bool,
}
