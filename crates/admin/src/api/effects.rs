//! `.../effects`: previews of the irreversible effects of a change. These calls change nothing.

use axum::Json;
use cassmail_mail::{Address, Domain};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Endpoint;
use super::domains::Renaming;
use super::retention::RequestedRetention;

pub const OF_RENAMING: Endpoint<Domain, Json<Renaming>, Json<Effects>> =
    Endpoint::post("/v1/domains/{name}/rename/effects", Scope::DomainsWrite)
        .summary("Says whether a renaming would merge two domains, and who would gain access.")
        .changes_nothing();

pub const OF_DOMAIN_RETENTION: Endpoint<Domain, Json<RequestedRetention>, Json<Effects>> =
    Endpoint::post("/v1/domains/{name}/retention/effects", Scope::DomainsWrite)
        .summary("Says how much mail a change of a domain's retention would delete.")
        .domain_in_path()
        .changes_nothing();

pub const OF_ACCOUNT_RETENTION: Endpoint<Address, Json<RequestedRetention>, Json<Effects>> =
    Endpoint::post(
        "/v1/accounts/{address}/retention/effects",
        Scope::AccountsWrite,
    )
    .summary("Says how much mail a change of an account's retention would delete.")
    .domain_in_path()
    .changes_nothing();

#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct Effects {
    /// Sentences that a person should confirm first; empty if the change can be undone.
    pub warnings: Vec<String>,
}
