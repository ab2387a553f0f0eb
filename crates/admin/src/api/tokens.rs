//! `/v1/tokens`: API tokens.

use axum::Json;
use axum::extract::Query;
use cassmail_store::directory::{Scope, TokenId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, List, ListRange, schemas};

pub const LIST: Endpoint<(), Query<ListRange>, List<TokenInfo>> =
    Endpoint::get("/v1/tokens", Scope::AdminsRead)
        .summary("Lists API tokens.")
        .checked_by_handler();

pub const SHOW: Endpoint<TokenId, (), Json<TokenInfo>> =
    Endpoint::get("/v1/tokens/{id}", Scope::AdminsRead)
        .summary("Shows an API token with its permissions.")
        .checked_by_handler();

pub const ADD: Endpoint<(), Json<NewToken>, Json<CreatedToken>> =
    Endpoint::create("/v1/tokens", Scope::AdminsWrite)
        .summary("Creates an API token and returns it; it cannot be shown again.")
        .audited("created an API token")
        .checked_by_handler();

pub const REVOKE: Endpoint<TokenId, (), ()> =
    Endpoint::delete("/v1/tokens/{id}", Scope::AdminsWrite)
        .summary("Revokes an API token.")
        .audited("revoked the API token {0}")
        .checked_by_handler()
        .changes(&SHOW);

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Token)]
pub struct TokenInfo {
    pub id: String,
    pub label: String,
    #[schema(schema_with = schemas::scopes)]
    pub scopes: Vec<String>,
    /// Null: all domains, and the server itself.
    pub domains: Option<Vec<String>>,
    /// The administrator who created it; null if it was created on the command line.
    pub owner: Option<String>,
    /// The ID of the token that has created it, then of those that have created that one. It stays
    /// valid when they are revoked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub created_by: Vec<String>,
    /// In seconds since 1970.
    pub created_at: u64,
    /// In seconds since 1970.
    pub expires_at: Option<u64>,
    /// The name of its role; `custom` if its scopes were chosen one by one.
    #[serde(default)]
    pub role: String,
    /// The names of the extras that it has.
    #[serde(default)]
    pub extras: Vec<String>,
    /// The start of the day (UTC) of its last use, in seconds since 1970; null if none is known.
    pub last_used: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewToken)]
pub struct NewToken {
    pub label: String,
    /// Days until the token expires.
    pub days: u32,
    #[serde(default)]
    #[schema(schema_with = schemas::wanted_scopes)]
    pub scopes: Option<Vec<String>>,
    /// The domains. Omitted or null: all that you administer.
    #[serde(default)]
    pub domains: Option<Vec<String>>,
    /// A role of `/v1/self`, in place of `scopes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Extras of `/v1/self`, in addition to the role or the scopes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extras: Option<Vec<String>>,
}

/// The new token; it cannot be shown again.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = MadeToken)]
pub struct CreatedToken {
    pub id: String,
    pub token: String,
    /// What it may do.
    #[serde(default)]
    #[schema(required = true, schema_with = schemas::scopes)]
    pub scopes: Vec<String>,
    /// Null: all domains, and the server itself.
    pub domains: Option<Vec<String>>,
    /// In seconds since 1970.
    pub expires_at: u64,
}
