//! `/v1/domains/{name}/records`, `/v1/outbound`: what the DNS has, and what mail needs there.

use axum::Json;
use cassmail_mail::{Address, Domain};
use cassmail_store::directory::Scope;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Endpoint, List};

pub const LIST_OF_DOMAIN: Endpoint<Domain, (), List<RecordInfo>> =
    Endpoint::get("/v1/domains/{name}/records", Scope::DomainsRead)
        .summary("Compares the DNS records of a domain with those that it needs.")
        .domain_in_path();

pub const SHOW_ZONE: Endpoint<Domain, (), Json<ZoneFile>> =
    Endpoint::get("/v1/domains/{name}/records/zone", Scope::DomainsRead)
        .summary("Shows the DNS records that a domain needs as lines of a zone file.")
        .domain_in_path();

pub const CHECK: Endpoint<(), (), Json<OutboundCheck>> =
    Endpoint::get("/v1/outbound/check", Scope::ServiceRead)
        .summary("Compares the DNS records of the server with those that it needs to send mail.");

pub const SHOW_ROUTE: Endpoint<Address, (), Json<RouteInfo>> =
    Endpoint::get("/v1/outbound/routes/{address}", Scope::ServiceRead)
        .summary("Shows the servers to which mail for an address is sent.");

/// DNS records in the format of RFC 1035 5.1.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct ZoneFile {
    /// Lines to add to the zone of the domain. Names are absolute.
    pub text: String,
}

/// A DNS record, as it should be and as it is.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = DnsRecord)]
pub struct RecordInfo {
    /// The type, such as `TXT`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The name; for reverse DNS, the address.
    pub name: String,
    /// What to publish; null if only others know, or if nothing is to be published.
    pub value: Option<String>,
    pub state: RecordState,
    /// The records of this type that are there now.
    pub found: Vec<String>,
    /// What an administrator should know.
    pub note: Option<String>,
}

/// Whether a record is in the DNS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = DnsRecordState)]
pub enum RecordState {
    /// It is, in these or in other words.
    Present,
    /// There is none.
    Missing,
    /// There is another one.
    Different,
    /// There is none or another one, but most mail arrives without it.
    Recommended,
    /// It is, but it is no longer needed.
    Obsolete,
    /// The DNS or the store does not answer.
    #[serde(other)]
    Unknown,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct OutboundCheck {
    /// The records by which other servers judge this one; none with a smarthost.
    pub records: Vec<RecordInfo>,
    /// The server that gets all mail to other servers; null if their own servers get it.
    pub smarthost: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Route)]
pub struct RouteInfo {
    /// Whether the mail stays on this server.
    pub is_local: bool,
    /// The servers, in the order in which they are tried.
    pub hosts: Vec<RouteHostInfo>,
    /// Why there is none; null if there is one.
    pub problem: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = RouteHost)]
pub struct RouteHostInfo {
    pub name: String,
    /// The IP address and the port.
    pub address: String,
    /// `always`, `if offered` or `never`.
    pub tls: String,
    /// What the domain has published to require TLS: `DANE` or `MTA-STS`; null if nothing.
    pub policy: Option<String>,
    /// The result of a test connection: `accepted`, `not requested`, or `failed: ` and the reason.
    /// Omitted unless the host gets a client certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_certificate: Option<String>,
}
