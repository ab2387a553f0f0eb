//! `/v1/accounts/{address}/vacation`: the automatic reply of an absent account.

use axum::Json;
use cassmail_mail::Address;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Endpoint;

pub const SHOW: Endpoint<Address, (), Json<VacationInfo>> =
    Endpoint::get("/v1/accounts/{address}/vacation", Scope::AccountsRead)
        .summary("Shows the vacation reply of an account.")
        .domain_in_path();

pub const SET: Endpoint<Address, Json<VacationRequest>, ()> =
    Endpoint::put("/v1/accounts/{address}/vacation", Scope::AccountsWrite)
        .summary("Lets an account reply to new mail, once in seven days to each sender.")
        .audited("set the vacation reply of {0}")
        .domain_in_path()
        .changes(&SHOW);

pub const REMOVE: Endpoint<Address, (), ()> =
    Endpoint::delete("/v1/accounts/{address}/vacation", Scope::AccountsWrite)
        .summary("Ends the vacation replies of an account.")
        .audited("ended the vacation reply of {0}")
        .domain_in_path()
        .changes(&SHOW);

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Vacation)]
pub struct VacationInfo {
    /// Omitted: the account does not reply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
    /// The first day, in UTC. Omitted: replies have begun when they were set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The last day, in UTC. Omitted: replies do not end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = VacationRequest)]
pub struct VacationRequest {
    /// The body of the reply; at most 10,000 bytes.
    pub text: String,
    /// The first day, in UTC, such as 2027-01-03. Omitted: replies begin at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The last day, in UTC, such as 2027-01-10. Omitted: replies do not end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<String>,
}
