//! `/v1/domains`.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::Domain;
use cassmail_store::directory::{Scope, SelfService};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::accounts::NewState;
use super::caps::CapsInfo;
use super::mta_sts::MtaStsInfo;
use super::quota::{QuotaInfo, UsageInfo};
use super::retention::{Mode, RetentionInfo};
use super::sending_limits::SendingLimitsInfo;
use super::trash::TrashSize;
use super::{Endpoint, List, ListRange, schemas};

pub const LIST: Endpoint<(), Query<ListRange>, List<DomainInfo>> =
    Endpoint::get("/v1/domains", Scope::DomainsRead)
        .summary("Lists domains.")
        .checked_by_handler();

pub const SHOW: Endpoint<Domain, (), Json<DomainInfo>> =
    Endpoint::get("/v1/domains/{name}", Scope::DomainsRead)
        .summary("Shows a domain.")
        .domain_in_path();

pub const ADD: Endpoint<(), Json<NewDomain>, ()> =
    Endpoint::create("/v1/domains", Scope::DomainsWrite)
        .summary("Adds a domain.")
        .audited("added the domain {0}");

pub const SET_POSTMASTER: Endpoint<Domain, Json<Postmaster>, ()> =
    Endpoint::put("/v1/domains/{name}", Scope::DomainsWrite)
        .summary("Changes the postmaster of a domain.")
        .audited("changed the postmaster of {0}")
        .domain_in_path()
        .changes(&SHOW)
        .delivers_to("postmaster", "postmaster");

pub const SET_CATCH_ALL: Endpoint<Domain, Json<CatchAll>, ()> =
    Endpoint::put("/v1/domains/{name}/catch-all", Scope::DomainsWrite)
        .summary("Changes the catch-all of a domain.")
        .audited("changed the catch-all of {0}")
        .domain_in_path()
        .changes(&SHOW)
        .delivers_to("target", "catch_all");

pub const RENAME: Endpoint<Domain, Json<Renaming>, Json<RenamedDomain>> =
    Endpoint::post("/v1/domains/{name}/rename", Scope::DomainsWrite)
        .summary("Moves all addresses of a domain to another one, and makes it an alias of that.")
        .audited("renamed the domain {0}")
        .changes(&SHOW);

pub const SET_OLD_SERVER: Endpoint<Domain, Json<OldServer>, ()> =
    Endpoint::put("/v1/domains/{name}/old-server", Scope::DomainsWrite)
        .summary("Changes the server from which the accounts of a domain move here.")
        .audited("changed the old server of {0}")
        .changes(&SHOW);

pub const SET_SELF_SERVICE: Endpoint<Domain, Json<NewSelfService>, ()> =
    Endpoint::put("/v1/domains/{name}/self-service", Scope::DomainsWrite)
        .summary("Changes what users may do themselves; with-forwarding also needs forwards:write.")
        .audited("changed the self-service of {0}")
        .domain_in_path()
        .changes(&SHOW);

pub const REMOVE: Endpoint<Domain, (), ()> =
    Endpoint::delete("/v1/domains/{name}", Scope::DomainsWrite)
        .summary("Removes a domain without accounts.")
        .audited("removed the domain {0}")
        .changes(&SHOW);

pub const PURGE: Endpoint<Domain, (), Json<AddressCountsInfo>> =
    Endpoint::post("/v1/domains/{name}/purge", Scope::DomainsWrite)
        .summary("Removes a domain with all its addresses and mail; also needs accounts:write.")
        .audited("removed the domain {0} with its addresses and mail")
        .changes(&SHOW);

pub const SET_STATE: Endpoint<Domain, Json<NewState>, ()> =
    Endpoint::put("/v1/domains/{name}/state", Scope::DomainsWrite)
        .summary("Disables or enables a domain: its mail, and the logins of its accounts.")
        .audited("changed the state of {0}")
        .changes(&SHOW);

pub const SHOW_USAGE: Endpoint<Domain, (), Json<DomainUsageInfo>> =
    Endpoint::get("/v1/domains/{name}/usage", Scope::DomainsRead)
        .summary("Counts the accounts, aliases and messages of a domain.")
        .domain_in_path();

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Domain)]
pub struct DomainInfo {
    pub name: String,
    /// The domain whose alias it is: each address here means the same one there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias_of: Option<String>,
    pub postmaster: Option<String>,
    pub catch_all: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retention: Option<RetentionInfo>,
    #[serde(default)]
    #[schema(required = true)]
    pub retention_mode: Mode,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota: Option<QuotaInfo>,
    /// The POP3 server from which its accounts move here.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_server: Option<String>,
    /// Postmaster and catch-all, if these addresses do not exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// Postmaster and catch-all, if these addresses are disabled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disabled: Vec<String>,
    /// Whether its mail and the logins of its accounts are refused.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_disabled: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sending_limits: Option<SendingLimitsInfo>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caps: Option<CapsInfo>,
    /// For how many days the trash keeps its mail. Omitted: as long as that of the server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trash_days: Option<u16>,
    /// What its users may do on the users' page. Omitted: `on`.
    #[serde(default, skip_serializing_if = "is_on")]
    #[schema(schema_with = schemas::self_service)]
    pub self_service: SelfService,
    /// Omitted: it publishes no policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mta_sts: Option<MtaStsInfo>,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_on(level: &SelfService) -> bool {
    *level == SelfService::On
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewSelfService {
    #[schema(schema_with = schemas::self_service)]
    pub self_service: SelfService,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = AddressCounts)]
pub struct AddressCountsInfo {
    pub accounts: u64,
    pub aliases: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = DomainUsage)]
pub struct DomainUsageInfo {
    pub accounts: u64,
    pub aliases: u64,
    /// The messages in all its mailboxes.
    pub used: UsageInfo,
    /// The messages in the trash; omitted if no trash was ever on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trash: Option<TrashSize>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewDomain)]
pub struct NewDomain {
    pub name: String,
    pub postmaster: Option<String>,
    /// Makes it an alias of this domain. An alias has no postmaster of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alias_of: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = DomainRenaming)]
pub struct Renaming {
    /// The new name. The domain may exist already.
    pub to: String,
}

/// The addresses that have moved.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = RenamedDomain)]
pub struct RenamedDomain {
    pub accounts: u64,
    pub aliases: u64,
    /// The settings in which the new domain differs from the old one, since it existed before.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conflicts: Vec<String>,
    /// Whether its users need their new addresses in LDAP.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ldap: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = CatchAll)]
pub struct CatchAll {
    pub target: Option<String>,
}

/// The first login of an account without a password is checked there, and imports its mailbox.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = OldServer)]
pub struct OldServer {
    /// Such as `pop3s://pop.example.net`. Omitted or null: none.
    pub url: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = Postmaster)]
pub struct Postmaster {
    pub postmaster: Option<String>,
}
