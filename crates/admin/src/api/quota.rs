//! `.../quota`: limits of domains and accounts, and the usage of mailboxes.

use axum::Json;
use cassmail_mail::{Address, Domain};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::bound::RequestedBound;
use super::{Endpoint, accounts, domains, schemas};

pub const SHOW_OF_DOMAIN: Endpoint<Domain, (), Json<DomainQuotaInfo>> =
    Endpoint::get("/v1/domains/{name}/quota", Scope::DomainsRead)
        .summary("Shows the quota for accounts of a domain without a quota of their own.")
        .domain_in_path();

/// Only for administrators of the whole service, since customers buy this quota.
pub const SET_OF_DOMAIN: Endpoint<Domain, Json<RequestedQuota>, ()> =
    Endpoint::put("/v1/domains/{name}/quota", Scope::DomainsWrite)
        .summary("Changes the quota for accounts of a domain without a quota of their own.")
        .audited("changed the quota of {0}")
        .changes(&domains::SHOW);

pub const SHOW_OF_ACCOUNT: Endpoint<Address, (), Json<AccountQuotaInfo>> =
    Endpoint::get("/v1/accounts/{address}/quota", Scope::AccountsRead)
        .summary("Counts the messages of an account, and shows its quota.")
        .domain_in_path();

pub const SET_OF_ACCOUNT: Endpoint<Address, Json<RequestedQuota>, ()> =
    Endpoint::put("/v1/accounts/{address}/quota", Scope::AccountsWrite)
        .summary(
            "Changes the quota of an account; administrators of single domains cannot exceed the \
             quota of the domain.",
        )
        .audited("changed the quota of {0}")
        .domain_in_path()
        .changes(&accounts::SHOW);

pub const RECOUNT: Endpoint<(), (), Json<RecountResult>> =
    Endpoint::post("/v1/quota/recount", Scope::ServiceWrite)
        .summary("Counts all mailboxes that have a quota, and corrects their usage figures.")
        .audited("counted all mailboxes that have a quota");

/// The limits set here. 0: no limit; omitted: inherited.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Quota)]
pub struct QuotaInfo {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub octets: Option<u64>,
}

/// The limits in effect; omitted: no limit.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = QuotaLimits)]
pub struct LimitsInfo {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub octets: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Usage)]
pub struct UsageInfo {
    pub messages: u64,
    pub octets: u64,
}

/// The usage of a mailbox with a quota.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Filled)]
pub struct QuotaUsageInfo {
    pub limits: LimitsInfo,
    /// Omitted if unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub used: Option<UsageInfo>,
    /// `nearly_full` begins at 90 %.
    #[schema(schema_with = schemas::fullness)]
    pub fullness: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = QuotaOfDomain)]
pub struct DomainQuotaInfo {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own: Option<QuotaInfo>,
    pub limits: LimitsInfo,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = QuotaOfAccount)]
pub struct AccountQuotaInfo {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub own: Option<QuotaInfo>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub domain: Option<QuotaInfo>,
    pub limits: LimitsInfo,
    pub used: UsageInfo,
    #[schema(schema_with = schemas::fullness)]
    pub fullness: String,
}

/// Omitted fields are not changed.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = QuotaChange)]
pub struct RequestedQuota {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::bound)]
    pub messages: Option<RequestedBound>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::size_bound)]
    pub octets: Option<RequestedBound>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Recounted)]
pub struct RecountResult {
    pub counted: u64,
    #[serde(rename = "mended")]
    pub corrected: u64,
    pub full: u64,
}
