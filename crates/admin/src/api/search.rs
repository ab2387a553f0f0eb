//! `/v1/search`: finds accounts, aliases and domains by a part of their names or by their state.
//!
//! These calls read for a limited time, so a page may be short although more follows. Each answer
//! says where to continue, which the plain arrays of `/v1/accounts` and `/v1/aliases` cannot.

use axum::Json;
use axum::extract::Query;
use cassmail_store::directory::{AccountState, Scope};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::aliases::AliasInfo;
use super::domains::DomainInfo;
use super::overviews::{AccountRow, DomainFiguresInfo};
use super::{Endpoint, schemas};

pub const SEARCH: Endpoint<(), Query<SearchQuery>, Json<SearchResult>> =
    Endpoint::get("/v1/search", Scope::AccountsRead)
        .summary("Finds accounts, aliases and domains by a part of their names.")
        .checked_by_handler();

pub const ACCOUNTS: Endpoint<(), Query<AccountQuery>, Json<AccountPage>> =
    Endpoint::get("/v1/search/accounts", Scope::AccountsRead)
        .summary("Finds accounts by name and state, with their usage and last login.")
        .checked_by_handler();

pub const ALIASES: Endpoint<(), Query<AliasQuery>, Json<AliasPage>> =
    Endpoint::get("/v1/search/aliases", Scope::AccountsRead)
        .summary("Finds aliases by name.")
        .checked_by_handler();

pub const DOMAINS: Endpoint<(), Query<DomainQuery>, Json<DomainRows>> =
    Endpoint::get("/v1/search/domains", Scope::DomainsRead)
        .summary("Finds domains by name, with their figures.")
        .checked_by_handler();

pub const DOMAIN_NAMES: Endpoint<(), Query<DomainQuery>, Json<DomainNames>> =
    Endpoint::get("/v1/search/domain-names", Scope::AccountsRead)
        .summary("Finds the names of domains that can have accounts and aliases.")
        .checked_by_handler();

#[derive(Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct SearchQuery {
    /// A part of an address or a domain, in upper or lower case.
    pub q: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SearchResult {
    /// What has the text as its whole name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exact: Option<ExactMatch>,
    pub accounts: Matches,
    pub aliases: Matches,
    pub domains: Matches,
    /// The domain in which the time ran out; omitted if all addresses were searched.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stopped_in: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ExactMatch {
    pub kind: NameKind,
    /// In its stored spelling.
    pub name: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum NameKind {
    Account,
    Alias,
    Domain,
    /// A word of a later version.
    #[serde(other, skip_serializing)]
    Unknown,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Matches {
    /// The first ten.
    pub names: Vec<String>,
    /// The number of all that were found.
    pub count: u64,
}

/// An account has to pass all filters that are given.
#[derive(Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AccountQuery {
    /// Omitted: all domains of the caller.
    pub domain: Option<String>,
    /// A part of the address, in upper or lower case.
    pub q: Option<String>,
    #[param(schema_with = schemas::account_state)]
    pub state: Option<AccountState>,
    /// Only those whose mailbox is full.
    pub full: Option<bool>,
    /// Only those that may not send to other servers.
    pub may_not_send: Option<bool>,
    /// Only those whose mailbox awaits its import.
    pub awaits_import: Option<bool>,
    /// Only those with a password hash of another server.
    pub old_hash: Option<bool>,
    /// Only those that are known to have had no login for this many days.
    pub unused_days: Option<u32>,
    /// Omitted: by name. The other orders need a domain with at most 10,000 accounts.
    #[param(inline)]
    pub sort: Option<AccountSort>,
    /// The `next` of the previous page.
    pub after: Option<String>,
    /// From 1 to 1,000; omitted: 50.
    pub limit: Option<usize>,
}

/// `name`: by domain, then by address. `used`: the largest mailbox first. `last_login`: the oldest
/// first, after those without one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AccountSort {
    #[default]
    Name,
    Used,
    LastLogin,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AccountPage {
    pub accounts: Vec<AccountRow>,
    /// The `after` of the next page; omitted on the last one. A page that is short or empty and has
    /// it ended at the limit of one call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

#[derive(Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AliasQuery {
    /// Omitted: all domains of the caller.
    pub domain: Option<String>,
    /// A part of the address, in upper or lower case.
    pub q: Option<String>,
    /// The `next` of the previous page.
    pub after: Option<String>,
    /// From 1 to 1,000; omitted: 50.
    pub limit: Option<usize>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AliasPage {
    pub aliases: Vec<AliasRow>,
    /// The `after` of the next page; omitted on the last one. A page that is short or empty and has
    /// it ended at the limit of one call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AliasRow {
    #[serde(flatten)]
    pub alias: AliasInfo,
    /// Targets at other servers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub remote: Vec<String>,
}

#[derive(Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct DomainQuery {
    /// A part of the name, in upper or lower case.
    pub q: Option<String>,
    /// The `next` of the previous page.
    pub after: Option<String>,
    /// From 1 to 1,000; omitted: 50.
    pub limit: Option<usize>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct DomainRows {
    pub domains: Vec<DomainRow>,
    /// The number of those that match, on all pages.
    pub count: u64,
    /// The `after` of the next page; omitted on the last one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct DomainRow {
    #[serde(flatten)]
    pub domain: DomainInfo,
    /// Omitted while the domain is counted for the first time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub figures: Option<DomainFiguresInfo>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct DomainNames {
    pub names: Vec<String>,
    /// The number of those that match, on all pages.
    pub count: u64,
    /// The `after` of the next page; omitted on the last one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}
