//! `/v1/accounts`.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, Domain};
use cassmail_store::directory::{AccountState, Scope};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::addresses::SourcesInfo;
use super::quota::{LimitsInfo, QuotaInfo, RequestedQuota, UsageInfo};
use super::retention::{Mode, RetentionInfo};
use super::sending_limits::SendingLimitsInfo;
use super::{DomainPage, Endpoint, List, ListRange, Maybe, domains_of, schemas};

pub const LIST: Endpoint<(), Query<DomainPage>, List<AccountInfo>> =
    Endpoint::get("/v1/accounts", Scope::AccountsRead)
        .summary("Lists accounts.")
        .domains_in(|page| page.domains());

pub const SHOW: Endpoint<Address, (), Json<AccountInfo>> =
    Endpoint::get("/v1/accounts/{address}", Scope::AccountsRead)
        .summary("Shows an account.")
        .domain_in_path();

pub const LIST_PASSWORDS: Endpoint<Domain, Query<ListRange>, List<StoredPasswordInfo>> =
    Endpoint::get("/v1/domains/{name}/password-hashes", Scope::AccountsWrite)
        .summary("Lists the accounts of a domain with their password hashes.")
        .audited("read the password hashes of {0}")
        .records_reader();

/// Versions before 0.5.0 answer without a body.
pub const ADD: Endpoint<(), Json<NewAccount>, Maybe<SourcesInfo>> =
    Endpoint::create("/v1/accounts", Scope::AccountsWrite)
        .summary("Creates an account, and names what already leads to its address.")
        .audited("created the account {0}")
        .domains_in(|new| domains_of([&new.address]));

pub const IMPORT: Endpoint<(), List<NewAccount>, List<ImportResult>> =
    Endpoint::post("/v1/accounts/import", Scope::AccountsWrite)
        .summary("Creates many accounts, each with its own result.")
        .audited("imported accounts")
        .records_only("address")
        .domains_in(|List(all)| domains_of(all.iter().map(|new| &new.address)));

pub const REMOVE: Endpoint<Address, (), ()> =
    Endpoint::delete("/v1/accounts/{address}", Scope::AccountsWrite)
        .summary("Removes an account with its mail.")
        .audited("removed the account {0} with its mail")
        .domain_in_path()
        .changes(&SHOW);

pub const RENAME: Endpoint<Address, Json<Renaming>, Json<AccountInfo>> =
    Endpoint::post("/v1/accounts/{address}/rename", Scope::AccountsWrite)
        .summary("Gives an account another address; the old one becomes an alias.")
        .audited("renamed the account {0}")
        .domain_in_path()
        .changes(&SHOW)
        .domains_in(|new| domains_of([&new.to]));

pub const SET_PASSWORD: Endpoint<Address, Json<PasswordChange>, ()> =
    Endpoint::put("/v1/accounts/{address}/password", Scope::PasswordsWrite)
        .summary("Changes the password of an account.")
        .audited("changed the password of {0}")
        .domain_in_path()
        .changes(&SHOW);

pub const SET_STATE: Endpoint<Address, Json<NewState>, ()> =
    Endpoint::put("/v1/accounts/{address}/state", Scope::AccountsWrite)
        .summary("Disables or enables an account.")
        .audited("changed the state of {0}")
        .domain_in_path()
        .changes(&SHOW);

pub const SET_LOGINS: Endpoint<Address, Json<LoginsChange>, ()> =
    Endpoint::put("/v1/accounts/{address}/logins", Scope::AccountsWrite)
        .summary("Refuses or allows the logins of an account; it receives mail in both cases.")
        .audited("changed the logins of {0}")
        .domain_in_path()
        .changes(&SHOW);

pub const SET_FORWARD: Endpoint<Address, Json<ForwardChange>, ()> =
    Endpoint::put("/v1/accounts/{address}/forward", Scope::AccountsWrite)
        .summary("Changes where an account forwards its new mail.")
        .audited("changed the forward of {0}")
        .domain_in_path()
        .changes(&SHOW)
        .delivers_to("targets", "forward_to");

pub const END_SESSIONS: Endpoint<Address, (), ()> =
    Endpoint::delete("/v1/accounts/{address}/sessions", Scope::AccountsWrite)
        .summary("Ends the open sessions of an account, on all nodes.")
        .audited("ended the sessions of {0}")
        .domain_in_path();

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Account)]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct AccountInfo {
    pub address: String,
    #[schema(schema_with = schemas::account_state)]
    pub state: AccountState,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retention: Option<RetentionInfo>,
    #[serde(default)]
    #[schema(required = true)]
    pub retention_mode: Mode,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota: Option<QuotaInfo>,
    /// Omitted if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub limits: Option<LimitsInfo>,
    /// Omitted if unknown, or if there are no limits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub used: Option<UsageInfo>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::fullness)]
    pub fullness: Option<String>,
    /// Whether its mailbox is still imported from another server: mail is accepted, but cannot be
    /// fetched yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_import: bool,
    /// Its address on the old server, if it was renamed during its move.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_login: Option<String>,
    /// The scheme of a password hash from another server, until the next login replaces it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old_hash: Option<String>,
    /// Whether its password is in LDAP.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ldap: bool,
    /// Whether its logins are refused, although it receives mail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub logins_disabled: bool,
    /// The addresses to which it forwards its new mail.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forward_to: Vec<String>,
    /// Whether its own mailbox gets the mail that it forwards.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keep_copy: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sending_limits: Option<SendingLimitsInfo>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = LoginsChange)]
pub struct LoginsChange {
    pub enabled: bool,
}

/// Omitted fields are not changed.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ForwardChange)]
pub struct ForwardChange {
    /// Addresses here or at other servers. An empty list ends the forward.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub targets: Option<Vec<String>>,
    /// Whether its own mailbox gets the mail, too. For a new forward it does not by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_copy: Option<bool>,
}

/// An account with its password hash.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = StoredPassword)]
pub struct StoredPasswordInfo {
    pub address: String,
    #[schema(schema_with = schemas::account_state)]
    pub state: AccountState,
    /// Whether its logins are refused, although it receives mail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub logins_disabled: bool,
    /// With its scheme, such as `{ARGON2ID}$argon2id$...`; omitted without a password.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_hash: Option<String>,
}

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewAccount)]
pub struct NewAccount {
    pub address: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    /// Also of another server, such as `$6$...` or `{SSHA}...`; `*` for no password, `{LDAP}` for
    /// that in LDAP.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_hash: Option<String>,
    /// Omitted: enabled.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(schema_with = schemas::account_state)]
    pub state: Option<AccountState>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quota: Option<RequestedQuota>,
    /// Whether its logins are refused, although it receives mail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub logins_disabled: bool,
    /// Whether mail can be fetched only after its mailbox was imported from another server.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_import: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = AccountRenaming)]
pub struct Renaming {
    /// The new address. It may be an alias that delivers only to this account.
    pub to: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewPassword)]
pub struct PasswordChange {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password_hash: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = NewState)]
pub struct NewState {
    #[schema(schema_with = schemas::account_state)]
    pub state: AccountState,
}

/// The result for one account of an import.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Imported)]
pub struct ImportResult {
    pub address: String,
    /// The form in which all spellings of the address are equal.
    #[serde(default)]
    #[schema(required = true)]
    pub canonical_address: String,
    pub problem: Option<String>,
    /// Whether clients that choose SCRAM are refused until a login with the password.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_scram_keys: bool,
    /// The memory that its password hash needs, if that is much for the machine of the server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub large_hash_bytes: Option<u64>,
    #[serde(flatten)]
    pub sources: SourcesInfo,
}

/// The problem of an account whose address an earlier one of the same import has.
pub const DUPLICATE: &str = "duplicate address in this import; nothing was changed";
