//! `/v1/domains/{name}/caps`: how much a customer may create in a domain.

use axum::Json;
use cassmail_mail::Domain;
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, RequestedBound, domains, schemas};

pub const SHOW: Endpoint<Domain, (), Json<DomainCapsInfo>> =
    Endpoint::get("/v1/domains/{name}/caps", Scope::DomainsRead)
        .summary("Shows the caps of a domain, and counts what is in use.")
        .domain_in_path();

/// Only for administrators of the whole server, since customers buy these caps.
pub const SET: Endpoint<Domain, Json<RequestedCaps>, ()> =
    Endpoint::put("/v1/domains/{name}/caps", Scope::DomainsWrite)
        .summary("Changes the caps of a domain; omitted fields are not changed.")
        .audited("changed the caps of {0}")
        .changes(&domains::SHOW);

/// Omitted: no cap.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Caps)]
pub struct CapsInfo {
    /// Disabled accounts count, too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accounts: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aliases: Option<u64>,
    /// The total size: the sum of the quotas of all accounts, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub octets: Option<u64>,
}

/// What counts against the caps.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = CapsInUse)]
pub struct InUseInfo {
    pub accounts: u64,
    pub aliases: u64,
    /// The sum of the quotas of all accounts. Omitted if the domain has no total size, or if an
    /// account has no size limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub octets: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = CapsOfDomain)]
pub struct DomainCapsInfo {
    pub caps: CapsInfo,
    pub in_use: InUseInfo,
}

/// Omitted fields are not changed. 0, `none` or `default`: no cap.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = CapsChange)]
pub struct RequestedCaps {
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::bound)]
    pub accounts: Option<RequestedBound>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::bound)]
    pub aliases: Option<RequestedBound>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::size_bound)]
    pub octets: Option<RequestedBound>,
}
