//! The calls of the API with the types that they exchange. The server, the pages and the command
//! line share them.
//!
//! Commands also read the answers of servers of other versions. So a new field of an answer is
//! optional or has `serde(default)`, with `schema(required = true)` if this version always sends
//! it. An enum of an answer has a `serde(other)` case, which `skip_serializing` keeps out of the
//! API description.

pub mod account_changes;
pub mod accounts;
pub mod addresses;
pub mod administrators;
pub mod aliases;
pub mod app_passwords;
pub mod audit;
pub mod caps;
pub mod cluster;
pub mod copies;
pub mod description;
pub mod dns;
pub mod domains;
pub mod effects;
pub mod encryption;
pub mod exports;
pub mod file_imports;
pub mod import_checks;
pub mod imports;
pub mod inbound;
pub mod jobs;
pub mod ldap;
pub mod limits;
pub mod mailboxes;
pub mod messages;
pub mod monitoring;
pub mod mta_sts;
pub mod nodes;
pub mod notices;
pub mod overviews;
pub mod queue;
pub mod quota;
pub mod relays;
pub mod restores;
pub mod retention;
pub mod search;
pub mod second_factor;
pub mod senders;
pub mod sending_limits;
pub mod status;
pub mod store;
pub mod tokens;
pub mod traffic;
pub mod trash;
pub mod vacation;

pub(crate) mod bound;
mod content;
mod endpoint;
mod lists;
mod path;
mod request;
mod schemas;
mod size;
mod unreadable;
mod upload;

use std::fmt::Display;
use std::str::FromStr;

use cassmail_mail::{Address, Domain};

pub use bound::RequestedBound;
pub use content::{Answer, Input, List, Maybe, Output, RawMessage, Schemas};
pub use endpoint::Endpoint;
pub use lists::{DomainPage, ListRange};
pub use path::{PathValues, PathVariable, PathVariables};
pub use request::ClientRequest;
pub use size::{Size, SizeError};
pub use upload::Upload;

pub(crate) use content::is_json;
pub(crate) use endpoint::{About, Definition, Recorded, TargetFields, Verb};
pub(crate) use lists::page_size;
pub(crate) use request::escaped;
pub(crate) use upload::UploadedBody;

use crate::problem::Problem;

/// Parses a field; an error names the field and what was expected.
pub(crate) fn field<T>(name: &str, text: &str) -> Result<T, Problem>
where
    T: FromStr,
    T::Err: Display,
{
    text.parse()
        .map_err(|error| Problem::invalid(name, format!("{text:?}: {error}")))
}

/// Parses a field that may be missing; an error names the field and what was expected.
pub(crate) fn optional<T>(name: &str, text: Option<&str>) -> Result<Option<T>, Problem>
where
    T: FromStr,
    T::Err: Display,
{
    text.map(|text| field(name, text)).transpose()
}

/// The domains of these addresses; none if one of them cannot be read.
fn domains_of<'a>(addresses: impl IntoIterator<Item = &'a String>) -> Vec<Domain> {
    let domains = addresses
        .into_iter()
        .map(|text| match text.parse::<Address>() {
            Ok(address) => Some(address.domain().clone()),
            // The handler says what is wrong with the name.
            Err(_) => text.rsplit_once('@')?.1.parse().ok(),
        });
    domains.collect::<Option<_>>().unwrap_or_default()
}
