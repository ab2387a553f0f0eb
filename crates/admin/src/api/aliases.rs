//! `/v1/aliases`.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::Address;
use cassmail_store::directory::{AliasSenders, Scope};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{DomainPage, Endpoint, List, domains_of, schemas};

pub const LIST: Endpoint<(), Query<DomainPage>, List<AliasInfo>> =
    Endpoint::get("/v1/aliases", Scope::AccountsRead)
        .summary("Lists aliases.")
        .domains_in(|page| page.domains());

pub const SHOW: Endpoint<Address, (), Json<AliasInfo>> =
    Endpoint::get("/v1/aliases/{address}", Scope::AccountsRead)
        .summary("Shows an alias.")
        .domain_in_path();

pub const ADD: Endpoint<(), Json<NewAlias>, ()> =
    Endpoint::create("/v1/aliases", Scope::AccountsWrite)
        .summary("Creates an alias.")
        .audited("created the alias {0}")
        .delivers_to("targets", "targets")
        .domains_in(|new| domains_of([&new.address]));

pub const PUT: Endpoint<Address, Json<AliasTargets>, ()> =
    Endpoint::put("/v1/aliases/{address}", Scope::AccountsWrite)
        .summary("Creates an alias, or changes its targets.")
        .audited("set the alias {0}")
        .domain_in_path()
        .changes(&SHOW)
        .delivers_to("targets", "targets");

pub const CHANGE: Endpoint<Address, Json<AliasChange>, ()> =
    Endpoint::post("/v1/aliases/{address}/changes", Scope::AccountsWrite)
        .summary("Adds and removes targets of an alias, and leaves the others as they are.")
        .audited("changed the alias {0}")
        .domain_in_path()
        .changes(&SHOW)
        .delivers_to("add", "targets");

pub const REMOVE: Endpoint<Address, (), ()> =
    Endpoint::delete("/v1/aliases/{address}", Scope::AccountsWrite)
        .summary("Removes an alias.")
        .audited("removed the alias {0}")
        .domain_in_path()
        .changes(&SHOW);

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Alias)]
pub struct AliasInfo {
    pub address: String,
    pub targets: Vec<String>,
    /// Targets that do not exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// Targets that are disabled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disabled: Vec<String>,
    /// Who may write to it; omitted if anyone may.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::alias_senders)]
    pub senders: Option<AliasSenders>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewAlias)]
pub struct NewAlias {
    pub address: String,
    pub targets: Vec<String>,
    /// Who may write to it. Omitted: anyone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::alias_senders)]
    pub senders: Option<AliasSenders>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Targets)]
pub struct AliasTargets {
    pub targets: Vec<String>,
    /// Who may write to it. Omitted: no change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::alias_senders)]
    pub senders: Option<AliasSenders>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = AliasChange)]
pub struct AliasChange {
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub add: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remove: Vec<String>,
    /// Who may write to it. Omitted: no change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::alias_senders)]
    pub senders: Option<AliasSenders>,
}
