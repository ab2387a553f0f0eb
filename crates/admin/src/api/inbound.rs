//! `.../inbound`: the checks of mail from other servers, and the rules of the server, a domain or
//! an account.

use axum::Json;
use axum::extract::Query;
use cassmail_mail::{Address, Domain};
use cassmail_store::directory::Scope;
use cassmail_store::sets::SenderPattern;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::{Endpoint, List, PathVariable};

pub const STATUS: Endpoint<(), (), Json<InboundStatusInfo>> =
    Endpoint::get("/v1/inbound", Scope::DomainsRead)
        .summary("Shows what is checked, and what became of the mail of the last days.");

pub const LIST_OF_SERVER: Endpoint<(), Query<EntriesQuery>, List<EntryInfo>> =
    Endpoint::get("/v1/inbound/entries", Scope::AccountsRead)
        .summary("Lists the entries of the server, of all domains and of all accounts.");

pub const SET_OF_SERVER: Endpoint<SenderPattern, Json<EntryRequest>, ()> =
    Endpoint::put("/v1/inbound/entries/{sender}", Scope::DomainsWrite)
        .summary("Allows or blocks an address, a domain or a network for the server.")
        .audited("set an allow or block entry for {1} at the server");

pub const REMOVE_OF_SERVER: Endpoint<SenderPattern, (), ()> =
    Endpoint::delete("/v1/inbound/entries/{sender}", Scope::DomainsWrite)
        .summary("Removes an allow or block entry of the server.")
        .audited("removed the allow or block entry for {1} at the server");

pub const SHOW_MARKED_OF_SERVER: Endpoint<(), (), Json<MarkedInfo>> =
    Endpoint::get("/v1/inbound/marked", Scope::DomainsRead)
        .summary("Shows how the marked mail of the server looks.");

pub const SET_MARKED_OF_SERVER: Endpoint<(), Json<MarkedRequest>, ()> =
    Endpoint::put("/v1/inbound/marked", Scope::DomainsWrite)
        .summary("Changes how the marked mail of the server looks.")
        .audited("changed the marking of mail for the server")
        .changes(&SHOW_MARKED_OF_SERVER);

pub const LIST_OF_DOMAIN: Endpoint<Domain, Query<EntriesQuery>, List<EntryInfo>> =
    Endpoint::get("/v1/domains/{name}/inbound/entries", Scope::AccountsRead)
        .summary("Lists the entries of a domain and of its accounts.")
        .domain_in_path();

pub const SET_OF_DOMAIN: Endpoint<(Domain, SenderPattern), Json<EntryRequest>, ()> = Endpoint::put(
    "/v1/domains/{name}/inbound/entries/{sender}",
    Scope::DomainsWrite,
)
.summary("Allows or blocks an address, a domain or a network for a domain.")
.audited("set an allow or block entry for {1} at {0}")
.domain_in_path();

pub const REMOVE_OF_DOMAIN: Endpoint<(Domain, SenderPattern), (), ()> = Endpoint::delete(
    "/v1/domains/{name}/inbound/entries/{sender}",
    Scope::DomainsWrite,
)
.summary("Removes an allow or block entry of a domain.")
.audited("removed the allow or block entry for {1} at {0}")
.domain_in_path();

pub const SHOW_MARKED_OF_DOMAIN: Endpoint<Domain, (), Json<MarkedInfo>> =
    Endpoint::get("/v1/domains/{name}/inbound/marked", Scope::DomainsRead)
        .summary("Shows how the marked mail of a domain looks.")
        .domain_in_path();

pub const SET_MARKED_OF_DOMAIN: Endpoint<Domain, Json<MarkedRequest>, ()> =
    Endpoint::put("/v1/domains/{name}/inbound/marked", Scope::DomainsWrite)
        .summary("Changes how the marked mail of a domain looks.")
        .audited("changed the marking of mail for {0}")
        .domain_in_path()
        .changes(&SHOW_MARKED_OF_DOMAIN);

pub const LIST_OF_ACCOUNT: Endpoint<Address, Query<EntriesQuery>, List<EntryInfo>> = Endpoint::get(
    "/v1/accounts/{address}/inbound/entries",
    Scope::AccountsRead,
)
.summary("Lists the entries of an account.")
.domain_in_path();

pub const SET_OF_ACCOUNT: Endpoint<(Address, SenderPattern), Json<EntryRequest>, ()> =
    Endpoint::put(
        "/v1/accounts/{address}/inbound/entries/{sender}",
        Scope::AccountsWrite,
    )
    .summary("Allows or blocks an address, a domain or a network for an account.")
    .audited("set an allow or block entry for {1} at {0}")
    .domain_in_path();

pub const REMOVE_OF_ACCOUNT: Endpoint<(Address, SenderPattern), (), ()> = Endpoint::delete(
    "/v1/accounts/{address}/inbound/entries/{sender}",
    Scope::AccountsWrite,
)
.summary("Removes an allow or block entry of an account.")
.audited("removed the allow or block entry for {1} at {0}")
.domain_in_path();

pub const SHOW_MARKED_OF_ACCOUNT: Endpoint<Address, (), Json<MarkedInfo>> =
    Endpoint::get("/v1/accounts/{address}/inbound/marked", Scope::AccountsRead)
        .summary("Shows how the marked mail of an account looks.")
        .domain_in_path();

pub const SET_MARKED_OF_ACCOUNT: Endpoint<Address, Json<MarkedRequest>, ()> = Endpoint::put(
    "/v1/accounts/{address}/inbound/marked",
    Scope::AccountsWrite,
)
.summary("Changes how the marked mail of an account looks.")
.audited("changed the marking of mail for {0}")
.domain_in_path()
.changes(&SHOW_MARKED_OF_ACCOUNT);

impl PathVariable for SenderPattern {}

#[derive(Default, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct EntriesQuery {
    /// Leave out the entries of the domains and accounts in it, which take a read of each account.
    pub own: Option<bool>,
}

/// The settings and warnings are those of this node, the counts those of all.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = InboundStatus)]
pub struct InboundStatusInfo {
    /// off, observe, mark or enforce.
    pub mode: String,
    /// The last two labels of each block list.
    pub block_lists: Vec<String>,
    pub has_rspamd: bool,
    /// The style of marks of the server: subject, header or junk.
    pub marked: String,
    pub counts: InboundCountsInfo,
    /// What keeps mail from being checked.
    pub warnings: Vec<String>,
}

/// Numbers of messages.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = InboundCounts)]
pub struct InboundCountsInfo {
    /// The days that are counted, with today, in UTC.
    pub days: u64,
    /// With or without a mark.
    pub accepted: u64,
    /// With observe: those that would be marked.
    pub marked: u64,
    pub deferred: u64,
    /// At the end of the message; refusals of single recipients are not counted.
    pub refused: u64,
    /// Accepted, but enforce would have refused them.
    pub would_refuse: u64,
    /// Accepted, but enforce would have greylisted them at their first contact.
    pub would_greylist: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = InboundEntry)]
pub struct EntryInfo {
    /// An address, a domain with its subdomains, or a network.
    pub sender: String,
    pub access: EntryAccess,
    /// The account or the domain whose mail is meant. Omitted: all mail.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
    /// Whether the user of the account has made it. Such an entry undoes no administrator's block.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub by_user: bool,
    /// Whether the entry also blocks logins, relays or local users of a domain of this server.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub blocks_local_senders: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = InboundEntryRequest)]
pub struct EntryRequest {
    pub access: EntryAccess,
}

#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = InboundAccess)]
pub enum EntryAccess {
    Allow,
    Block,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Marked)]
pub struct MarkedInfo {
    /// What applies: subject, header, junk, or the address of the account that gets marked mail.
    pub marked: String,
    /// Whether that is set on a level above.
    pub is_inherited: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = MarkedRequest)]
pub struct MarkedRequest {
    /// subject, header, junk, the address of an account in the same domain, or default.
    pub marked: String,
}
