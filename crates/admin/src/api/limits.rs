//! `/v1/limits` and `/v1/sessions`: throttled logins on all nodes, and open sessions on this node.

use std::net::IpAddr;

use axum::extract::Query;
use cassmail_mail::Address;
use cassmail_store::directory::{AdminName, LoginService, Scope};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, List, ListRange, schemas};

pub const LIST: Endpoint<(), Query<ListRange>, List<ThrottledInfo>> =
    Endpoint::get("/v1/limits", Scope::LimitsRead)
        .summary("Lists clients and accounts with failed logins on all nodes.")
        .checked_by_handler();

pub const UNBLOCK_SOURCE: Endpoint<IpAddr, (), ()> =
    Endpoint::delete("/v1/limits/sources/{source}", Scope::LimitsWrite)
        .summary("Unblocks an IP address.")
        .audited("unblocked {1}");

pub const UNBLOCK_ACCOUNT: Endpoint<Address, (), ()> =
    Endpoint::delete("/v1/limits/accounts/{address}", Scope::LimitsWrite)
        .summary("Unblocks an account.")
        .audited("unblocked {0}")
        .domain_in_path();

pub const UNBLOCK_ADMINISTRATOR: Endpoint<AdminName, (), ()> =
    Endpoint::delete("/v1/limits/administrators/{name}", Scope::LimitsWrite)
        .summary("Unblocks an administrator.")
        .audited("unblocked the administrator {0}");

pub const LIST_SESSIONS: Endpoint<(), Query<ListRange>, List<SessionInfo>> =
    Endpoint::get("/v1/sessions", Scope::LimitsRead)
        .summary("Lists open sessions on this node.")
        .checked_by_handler();

/// A client or account with failed logins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Slowed)]
pub struct ThrottledInfo {
    /// A friend is a known source: a network from which `of` has logged in before. It has its own
    /// limit.
    #[schema(schema_with = schemas::throttled_kind)]
    pub kind: String,
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub of: Option<String>,
    #[schema(schema_with = schemas::tried_at)]
    pub at: String,
    /// Failed logins that still count; each expires after a while.
    pub used: u32,
    pub most: u32,
    /// Whether further logins are refused without a check.
    pub blocked: bool,
    /// When the next login is checked again, in seconds since 1970; omitted unless it is blocked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<u64>,
    /// Until when LDAP is not asked again about a login that it has refused, in seconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ldap_paused_until: Option<u64>,
    /// The hostname of the node that has counted them; omitted for this node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
}

/// The sessions of an account on this node.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Sessions)]
pub struct SessionInfo {
    pub address: String,
    #[schema(schema_with = schemas::service)]
    pub service: LoginService,
    pub open: usize,
}
