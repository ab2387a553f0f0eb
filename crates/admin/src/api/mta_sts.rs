//! `/v1/domains/{name}/mta-sts`: the MTA-STS policy of a domain.

use axum::Json;
use cassmail_mail::Domain;
use cassmail_store::directory::{OwnStsMode, Scope};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, domains, schemas};

pub const SET: Endpoint<Domain, Json<NewMtaSts>, ()> =
    Endpoint::put("/v1/domains/{name}/mta-sts", Scope::DomainsWrite)
        .summary("Gives a domain an MTA-STS policy with its present MX records, or withdraws it.")
        .audited("changed the MTA-STS policy of {0}")
        .domain_in_path()
        .changes(&domains::SHOW);

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMtaSts {
    #[schema(schema_with = schemas::mta_sts_mode)]
    pub mode: OwnStsMode,
}

/// The MTA-STS policy that a domain publishes.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = MtaSts)]
pub struct MtaStsInfo {
    #[schema(schema_with = schemas::mta_sts_mode)]
    pub mode: OwnStsMode,
    /// The mail servers that it lists.
    pub mx: Vec<String>,
    /// The ID for the record `_mta-sts`.
    pub id: String,
    /// With the mode `off`: until when `mode: none` is served, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_at: Option<u64>,
}
