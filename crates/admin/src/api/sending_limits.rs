//! `.../sending-limits`: how much the accounts of a domain, or one account, may send.

use axum::Json;
use cassmail_mail::{Address, Domain};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::bound::RequestedBound;
use super::{Endpoint, accounts, domains, schemas};

pub const SHOW_OF_DOMAIN: Endpoint<Domain, (), Json<SendingLimitsReportInfo>> =
    Endpoint::get("/v1/domains/{name}/sending-limits", Scope::DomainsRead)
        .summary("Shows the sending limits for each account of a domain.")
        .domain_in_path();

/// Only for administrators of the whole server, since all customers share its reputation.
pub const SET_OF_DOMAIN: Endpoint<Domain, Json<RequestedSendingLimits>, ()> =
    Endpoint::put("/v1/domains/{name}/sending-limits", Scope::DomainsWrite)
        .summary("Changes the sending limits for each account of a domain.")
        .audited("changed the sending limits of {0}")
        .changes(&domains::SHOW);

pub const SHOW_OF_ACCOUNT: Endpoint<Address, (), Json<SendingLimitsReportInfo>> =
    Endpoint::get("/v1/accounts/{address}/sending-limits", Scope::AccountsRead)
        .summary("Shows the sending limits of an account.")
        .domain_in_path();

/// Only for administrators of the whole server, since all customers share its reputation.
pub const SET_OF_ACCOUNT: Endpoint<Address, Json<RequestedSendingLimits>, ()> = Endpoint::put(
    "/v1/accounts/{address}/sending-limits",
    Scope::AccountsWrite,
)
.summary("Changes the sending limits of an account.")
.audited("changed the sending limits of {0}")
.changes(&accounts::SHOW);

/// 0: no limit; omitted: inherited.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = SendingLimits)]
pub struct SendingLimitsInfo {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub messages_per_hour: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipients_per_hour: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remote_recipients_per_day: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = SendingLimitsReport)]
pub struct SendingLimitsReportInfo {
    /// What is set here.
    pub own: SendingLimitsInfo,
    /// What applies.
    pub limits: SendingLimitsInfo,
}

/// Omitted fields are not changed.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = SendingLimitsChange)]
pub struct RequestedSendingLimits {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::bound)]
    pub messages_per_hour: Option<RequestedBound>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::bound)]
    pub recipients_per_hour: Option<RequestedBound>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::bound)]
    pub remote_recipients_per_day: Option<RequestedBound>,
}
