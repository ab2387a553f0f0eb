//! The calls for passwords that are in LDAP or Active Directory.

use axum::Json;
use cassmail_mail::{Address, Domain};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, List, accounts, domains_of};

pub const CHECK: Endpoint<(), Json<LdapQuestion>, List<LdapServerAnswer>> =
    Endpoint::post("/v1/ldap/check", Scope::AccountsWrite)
        .summary("Searches each LDAP server of a domain for an address.")
        .audited("searched LDAP")
        .domains_in(|question| domains_of([&question.address]));

pub const IMPORT: Endpoint<Domain, Json<LdapImport>, Json<LdapImportReport>> =
    Endpoint::post("/v1/domains/{name}/ldap/import", Scope::AccountsWrite)
        .summary("Creates accounts for the users in LDAP. It removes and disables nothing.")
        .audited("imported the users of {0} from LDAP")
        .makes_calls()
        .domain_in_path();

pub const SET_SOURCE: Endpoint<Address, Json<PasswordSourceChange>, ()> = Endpoint::put(
    "/v1/accounts/{address}/password-source",
    Scope::AccountsWrite,
)
.summary("Switches an account between a local password and that in LDAP.")
.audited("changed the source of the password of {0}")
.domain_in_path()
.changes(&accounts::SHOW);

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LdapQuestion {
    pub address: String,
    /// A password to try on each LDAP server, until one refuses it. Only for administrators of the
    /// whole server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
}

/// The answer of one LDAP server. Exactly one of `found`, `refused` and `failed` is set.
#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct LdapServerAnswer {
    pub url: String,
    /// The DN of the user.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub found: Option<String>,
    /// The ID of that entry, as it follows `{LDAP}` in the `password_hash` of a new account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entry_id: Option<String>,
    /// Why a login would be refused.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// Why the server has given no answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed: Option<String>,
    /// Why a login with this address would not ask LDAP at all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remark: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "switches of a command")]
pub struct LdapImport {
    /// Whether existing accounts of LDAP users lose their local passwords.
    #[serde(default)]
    pub convert: bool,
    /// Changes nothing, and reports what the import would do.
    #[serde(default)]
    pub check: bool,
    /// Whether the users have moved to another directory: their accounts accept their new entries.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub new_directory: bool,
    /// Whether the mail of new accounts can be fetched only after their mailboxes were imported.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_import: bool,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct LdapImportReport {
    pub created: Vec<String>,
    pub converted: Vec<String>,
    /// Accounts of users in LDAP that keep their local password.
    pub local: Vec<String>,
    /// The number of users whose accounts had their password in LDAP already.
    pub unchanged: u64,
    /// Accounts that use LDAP, but whose LDAP user is gone or disabled.
    pub missing: Vec<String>,
    /// Addresses that get no account on purpose, such as aliases.
    pub skipped: Vec<LdapImportNote>,
    pub failed: Vec<LdapImportNote>,
    /// With `convert`: accounts that keep their local password, since no user has their address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub not_in_ldap: Vec<String>,
    /// New accounts to which other addresses lead.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<LdapImportNote>,
    /// Accounts that get the ID of the entry with their address, and keep their app passwords.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bound: Vec<String>,
    /// The number of accounts that any entry with their address can still open.
    #[serde(default)]
    pub unbound: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct LdapImportNote {
    pub address: String,
    pub reason: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PasswordSourceChange {
    pub ldap: bool,
    /// The new local password; needed unless `ldap` is true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<String>,
}
