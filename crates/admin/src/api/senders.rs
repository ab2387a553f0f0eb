//! `/v1/accounts/{address}/senders`: addresses in other domains that an account may write in
//! `From`.

use axum::Json;
use cassmail_mail::Address;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Endpoint;

pub const SHOW: Endpoint<Address, (), Json<SendersInfo>> =
    Endpoint::get("/v1/accounts/{address}/senders", Scope::AccountsRead)
        .summary("Shows the addresses in other domains that an account may write in From.")
        .domain_in_path();

pub const CHANGE: Endpoint<Address, Json<SendersChange>, Json<SendersInfo>> =
    Endpoint::post("/v1/accounts/{address}/senders", Scope::AccountsWrite)
        .summary("Adds and removes addresses in other domains that an account may write in From.")
        .audited("changed the sender addresses of {0}")
        .domain_in_path()
        .changes(&SHOW);

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Senders)]
pub struct SendersInfo {
    /// Beside the addresses that deliver to the account, which it may always use.
    pub senders: Vec<String>,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = SendersChange)]
pub struct SendersChange {
    #[serde(default)]
    pub add: Vec<String>,
    #[serde(default)]
    pub remove: Vec<String>,
}
