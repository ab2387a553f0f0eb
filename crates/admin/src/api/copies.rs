//! `/v1/accounts/{address}/copies`: who gets a copy of all new mail of an account.

use axum::Json;
use cassmail_mail::Address;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, List};

pub const LIST: Endpoint<Address, (), List<CopyInfo>> =
    Endpoint::get("/v1/accounts/{address}/copies", Scope::AccountsRead)
        .summary("Lists the accounts that get a copy of all new mail of an account.")
        .domain_in_path();

pub const ADD: Endpoint<Address, Json<NewCopy>, ()> =
    Endpoint::create("/v1/accounts/{address}/copies", Scope::AccountsWrite)
        .summary("Lets another account get a copy of all new mail, or changes until when it does.")
        .audited("gave a deputy copies of the mail of {0}")
        .domain_in_path()
        .delivers_to("to", "to");

/// The second variable is the account that gets the copies.
pub const REMOVE: Endpoint<(Address, Address), (), ()> = Endpoint::delete(
    "/v1/accounts/{address}/copies/{deputy}",
    Scope::AccountsWrite,
)
.summary("Ends the copies for an account.")
.audited("ended the copies of the mail of {0} for {1}")
.domain_in_path();

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Copy)]
pub struct CopyInfo {
    /// The account that gets the copies.
    pub to: String,
    /// The last day, in UTC. Omitted: copies do not end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewCopy)]
pub struct NewCopy {
    /// An account of this server, or an alias of one.
    pub to: String,
    /// The last day, in UTC, such as 2027-01-10. Omitted: copies do not end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}
