//! `/v1/administrators` and `/v1/self`: administrators and their permissions.

use axum::Json;
use axum::extract::Query;
use cassmail_store::directory::{AdminName, Scope};
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, List, ListRange, Verb, schemas};

pub const LIST: Endpoint<(), Query<ListRange>, List<AdministratorInfo>> =
    Endpoint::get("/v1/administrators", Scope::AdminsRead)
        .summary("Lists administrators.")
        .checked_by_handler();

pub const SHOW: Endpoint<AdminName, (), Json<AdministratorInfo>> =
    Endpoint::get("/v1/administrators/{name}", Scope::AdminsRead)
        .summary("Shows an administrator.")
        .checked_by_handler();

pub const ADD: Endpoint<(), Json<NewAdministrator>, ()> =
    Endpoint::create("/v1/administrators", Scope::AdminsWrite)
        .summary("Creates an administrator.")
        .audited("created the administrator {0}")
        .checked_by_handler();

pub const SET_RIGHTS: Endpoint<AdminName, Json<RightsChange>, ()> =
    Endpoint::put("/v1/administrators/{name}", Scope::AdminsWrite)
        .summary("Changes the permissions of an administrator; omitted fields are not changed.")
        .audited("changed the permissions of the administrator {0}")
        .checked_by_handler()
        .changes(&SHOW);

pub const SET_PASSWORD: Endpoint<AdminName, Json<NewAdminPassword>, ()> =
    Endpoint::put("/v1/administrators/{name}/password", Scope::AdminsWrite)
        .summary("Changes the password of an administrator.")
        .audited("changed the password of {0}")
        .checked_by_handler()
        .changes(&SHOW);

pub const REMOVE: Endpoint<AdminName, (), ()> =
    Endpoint::delete("/v1/administrators/{name}", Scope::AdminsWrite)
        .summary("Removes an administrator and all API tokens that they created.")
        .audited("removed the administrator {0}")
        .checked_by_handler()
        .changes(&SHOW);

pub const SHOW_SELF: Endpoint<(), (), Json<CallerInfo>> =
    Endpoint::for_every_login(Verb::Get, "/v1/self")
        .summary("Shows your own login and its permissions.");

pub const SET_OWN_PASSWORD: Endpoint<(), Json<OwnPasswordChange>, ()> =
    Endpoint::for_every_login(Verb::Put, "/v1/self/password")
        .summary("Changes your own password.")
        .audited("changed their own password");

/// The permissions to grant. None: all that the caller has.
#[derive(Default)]
pub struct RequestedRights {
    pub role: Option<String>,
    pub extras: Option<Vec<String>>,
    pub scopes: Option<Vec<String>>,
    pub domains: Option<Vec<String>>,
}

/// Omitted fields are not changed.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Rights)]
pub struct RightsChange {
    #[serde(default, deserialize_with = "given")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::changed_scopes)]
    pub scopes: Option<Grant>,
    /// The domains. Null: all that you administer. Omitted: they are not changed.
    #[serde(default, deserialize_with = "given")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<String>>)]
    pub domains: Option<Grant>,
    /// A role of `/v1/self`, in place of `scopes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// Extras of `/v1/self`, in addition to the role or the scopes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub extras: Option<Vec<String>>,
}

/// Names of scopes or domains. None, which is null in JSON: all that the caller has.
pub type Grant = Option<Vec<String>>;

/// Reads a field that is there, so that null differs from an omitted field.
fn given<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Grant>, D::Error> {
    Grant::deserialize(deserializer).map(Some)
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Administrator)]
pub struct AdministratorInfo {
    pub name: String,
    #[schema(schema_with = schemas::scopes)]
    pub scopes: Vec<String>,
    /// Null: all domains, and the server itself.
    pub domains: Option<Vec<String>>,
    /// In seconds since 1970.
    pub created_at: u64,
    /// The name of its role; `custom` if its scopes were chosen one by one.
    #[serde(default)]
    pub role: String,
    /// The names of the extras that it has.
    #[serde(default)]
    pub extras: Vec<String>,
    #[serde(default)]
    pub has_second_factor: bool,
    /// The start of the day (UTC) of the last login, in seconds since 1970; null if none is known.
    pub last_login: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewAdministrator)]
pub struct NewAdministrator {
    pub name: String,
    pub password: String,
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

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewAdminPassword)]
pub struct NewAdminPassword {
    pub password: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = OwnPasswordChange)]
pub struct OwnPasswordChange {
    pub password: String,
    /// If it is given and wrong, nothing is changed, and that counts as a failed login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_password: Option<String>,
}

/// Your own login.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Self)]
pub struct CallerInfo {
    pub who: String,
    /// The name of the administrator; null for other logins.
    pub name: Option<String>,
    #[schema(schema_with = schemas::scopes)]
    pub scopes: Vec<String>,
    /// Null: all domains, and the server itself.
    pub domains: Option<Vec<String>>,
    /// All existing scopes, with their meaning.
    pub all_scopes: Vec<ScopeInfo>,
    /// The minimum number of characters of a new password of an account. Null: none is configured;
    /// then passwords should have 8, and shorter ones are accepted with a warning in the log.
    pub min_password_length: Option<usize>,
    /// The name of its role; `custom` if its scopes were chosen one by one.
    #[serde(default)]
    pub role: String,
    /// The names of the extras that it has.
    #[serde(default)]
    pub extras: Vec<String>,
    /// All roles.
    #[serde(default)]
    pub roles: Vec<RoleInfo>,
    /// All extras: permissions that only the role `full` includes.
    #[serde(default)]
    pub all_extras: Vec<ExtraInfo>,
    /// Null for logins that are no administrators.
    pub second_factor: Option<SecondFactorInfo>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Scope)]
pub struct ScopeInfo {
    #[schema(schema_with = schemas::scope)]
    pub scope: String,
    pub meaning: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Role)]
pub struct RoleInfo {
    /// Such as `help-desk`.
    pub name: String,
    /// Such as `Help desk`.
    pub title: String,
    pub meaning: String,
    /// Whether it is only for single domains.
    pub needs_domains: bool,
    /// Whether it can be limited to single domains.
    pub allows_domains: bool,
    /// Whether you have all of its permissions.
    pub may_grant: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Extra)]
pub struct ExtraInfo {
    /// `mail`, `forwards` or `senders`.
    pub name: String,
    pub meaning: String,
    /// Whether you have it yourself.
    pub may_grant: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = SecondFactor)]
pub struct SecondFactorInfo {
    pub is_set_up: bool,
    /// Whether `admin.second_factor` is `required`.
    pub is_required: bool,
    pub recovery_codes_left: usize,
}
