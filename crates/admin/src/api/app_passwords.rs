//! `/v1/accounts/{address}/app-passwords`.

use axum::Json;
use cassmail_mail::Address;
use cassmail_store::directory::{ListedService, Scope, ServiceSet};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, List, schemas};

pub const LIST: Endpoint<Address, (), List<AppPasswordInfo>> =
    Endpoint::get("/v1/accounts/{address}/app-passwords", Scope::AccountsRead)
        .summary("Lists the app passwords of an account, without the passwords.")
        .domain_in_path();

pub const ADD: Endpoint<Address, Json<NewAppPassword>, Json<CreatedAppPassword>> =
    Endpoint::create("/v1/accounts/{address}/app-passwords", Scope::AccountsWrite)
        .summary("Creates an app password and returns it; it cannot be shown again.")
        .audited("created an app password for {0}")
        .domain_in_path();

/// The second variable is the name of the app password.
pub const REMOVE: Endpoint<(Address, String), (), ()> = Endpoint::delete(
    "/v1/accounts/{address}/app-passwords/{name}",
    Scope::AccountsWrite,
)
.summary("Removes an app password.")
.audited("removed the app password {1} of {0}")
.domain_in_path();

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = AppPassword)]
pub struct AppPasswordInfo {
    pub name: String,
    #[schema(schema_with = schemas::listed_services)]
    pub services: Vec<ListedService>,
    /// Whether it opens IMAP. Only one that was created for IMAP does.
    #[serde(default)]
    pub imap: bool,
    /// In seconds since 1970.
    pub created_at: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewAppPassword)]
pub struct NewAppPassword {
    pub name: String,
    #[schema(schema_with = schemas::listed_services)]
    pub services: Vec<ListedService>,
    /// Whether it opens IMAP, which is no value of `services`; by default it does not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub imap: bool,
}

impl AppPasswordInfo {
    /// All services that the app password opens.
    pub fn service_set(&self) -> ServiceSet {
        ServiceSet {
            listed: self.services.clone(),
            imap: self.imap,
        }
    }
}

impl NewAppPassword {
    /// The request for an app password that opens these services.
    pub fn new(name: String, services: ServiceSet) -> Self {
        Self {
            name,
            services: services.listed,
            imap: services.imap,
        }
    }
}

/// The new app password; it cannot be shown again.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = MadeAppPassword)]
pub struct CreatedAppPassword {
    pub password: String,
}
