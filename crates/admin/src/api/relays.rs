//! `/v1/relays`: the accounts as which networks and local users send without a login.

use axum::Json;
use cassmail_service::{LocalUser, RelayNetwork};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, List, PathVariable};

pub const LIST: Endpoint<(), (), List<RelayInfo>> =
    Endpoint::get("/v1/relays", Scope::AccountsRead)
        .summary("Lists the networks and local users that send as an account without a login.");

pub const SET_NETWORK: Endpoint<RelayNetwork, Json<RelayRequest>, ()> =
    Endpoint::put("/v1/relays/networks/{network}", Scope::AccountsWrite)
        .summary("Lets an IP address or a network (192.0.2.0%2F24) send as an account.")
        .audited("let the network {1} send without a login");

pub const REMOVE_NETWORK: Endpoint<RelayNetwork, (), ()> =
    Endpoint::delete("/v1/relays/networks/{network}", Scope::AccountsWrite)
        .summary("Removes the relay of an IP address or a network.")
        .audited("removed the relay of an IP address or a network ({1})");

pub const SET_USER: Endpoint<LocalUser, Json<RelayRequest>, ()> =
    Endpoint::put("/v1/relays/users/{user}", Scope::AccountsWrite)
        .summary("Lets a local user send as an account, with sendmail.")
        .audited("let the local user {1} send as an account");

pub const REMOVE_USER: Endpoint<LocalUser, (), ()> =
    Endpoint::delete("/v1/relays/users/{user}", Scope::AccountsWrite)
        .summary("Removes the relay of a local user.")
        .audited("removed the relay of a local user ({1})");

impl PathVariable for RelayNetwork {}

impl PathVariable for LocalUser {}

/// A network or a local user, with the account as which it sends.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Relay)]
pub struct RelayInfo {
    /// Omitted for a local user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<String>,
    /// Omitted for a network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    pub account: String,
    /// False while the account or its domain is disabled.
    pub may_send: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = RelayRequest)]
pub struct RelayRequest {
    /// The address of an account.
    pub account: String,
}
