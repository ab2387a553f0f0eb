//! `domain`, `account`, `alias`, and the lists that they share.

mod account;
mod alias;
mod app_password;
mod domain;
mod forward;
mod sending_limits;
mod warnings;

use axum::extract::Query;
use cassmail_admin::Client;
use cassmail_admin::api::domains;
use cassmail_admin::api::{DomainPage, Endpoint};
use serde_json::Value;

use super::api::{self, call, text};
use crate::exit::Outcome;

pub(crate) use account::{account, check};
pub(crate) use alias::alias;
pub(crate) use domain::domain;

/// A target, with a remark if it gets no mail.
fn with_doubt(address: &str, listed: &Value) -> String {
    let mut remarks = DEAD_ENDS.iter();
    match remarks.find(|(field, _)| is_among(address, &listed[field])) {
        Some((_, remark)) => format!("{address} ({remark})"),
        None => address.to_owned(),
    }
}

/// The fields that list targets without mail, each with its remark.
const DEAD_ENDS: [(&str, &str); 2] = [("missing", "no such account"), ("disabled", "disabled")];

fn is_among(address: &str, list: &Value) -> bool {
    list.as_array()
        .is_some_and(|list| list.iter().any(|one| one == address))
}

/// Shows every item of a list, page by page, of one domain or of all.
pub(super) async fn each<Out>(
    client: &Client,
    endpoint: &Endpoint<(), Query<DomainPage>, Out>,
    domain: Option<String>,
    mut show: impl FnMut(&Value),
) -> Outcome {
    for domain in domain_names(client, domain).await? {
        let mut page = Query(DomainPage {
            domain,
            after: None,
            limit: None,
        });
        loop {
            let read = api::items(call(client, endpoint, [], &page).await?);
            read.iter().for_each(&mut show);
            let Some(last) = read.last() else { break };
            let (local, _) = text(&last["address"]).rsplit_once('@').unwrap_or_default();
            page.0.after = Some(local.to_owned());
        }
    }
    Ok(())
}

/// This domain, or all.
pub(super) async fn domain_names(client: &Client, domain: Option<String>) -> Outcome<Vec<String>> {
    if let Some(domain) = domain {
        return Ok(vec![domain]);
    }
    let domains = all_domains(client).await?;
    let names = domains.iter().map(|found| text(&found["name"]));
    Ok(names.map(str::to_owned).collect())
}

async fn all_domains(client: &Client) -> Outcome<Vec<Value>> {
    api::all(client, &domains::LIST, "name").await
}
