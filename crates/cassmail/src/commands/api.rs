//! Calls the API of the server, and reads its lists page by page.
//!
//! Answers stay JSON: the server may have another version, and `--json` prints all that it said.

use axum::extract::Query;
use cassmail_admin::api::{DomainPage, Endpoint, Input, ListRange, PathVariables, domains};
use cassmail_admin::{Client, ClientError};
use cassmail_server::exit::{Failure, Outcome};
use cassmail_server::print;
use futures_util::TryFutureExt as _;
use serde_json::Value;

/// Makes a call; null if the answer is empty.
pub(super) fn call<At: PathVariables, In: Input, Out>(
    client: &Client,
    endpoint: &Endpoint<At, In, Out>,
    at: At::Texts<'_>,
    input: &In,
) -> impl Future<Output = Outcome<Value>> {
    client.call(endpoint, at, input).map_err(refused)
}

pub(super) fn refused(error: ClientError) -> Failure {
    match &error {
        ClientError::Refused(problem) if problem.status != 503 => Failure::failed(error),
        _ => Failure::unavailable(error),
    }
}

/// All items of a list. The next page is requested with the `key` of the last item.
pub(super) async fn all<Out>(
    client: &Client,
    endpoint: &Endpoint<(), Query<ListRange>, Out>,
    key: &str,
) -> Outcome<Vec<Value>> {
    let page = async |after| {
        let range = Query(ListRange { after, limit: None });
        call(client, endpoint, [], &range).await
    };
    read_pages(key, usize::MAX, page).await
}

/// Reads up to `limit` items of a list. `page` requests the items after the one with a given `key`.
pub(super) async fn read_pages(
    key: &str,
    limit: usize,
    page: impl AsyncFn(Option<String>) -> Outcome<Value>,
) -> Outcome<Vec<Value>> {
    let mut found: Vec<Value> = Vec::new();
    let mut after = None;
    while found.len() < limit {
        let read = items(page(after).await?);
        let Some(last) = read.last() else { break };
        after = Some(text(&last[key]).to_owned());
        found.extend(read);
    }
    found.truncate(limit);
    Ok(found)
}

/// Prints a list as JSON.
pub(super) fn print_json(list: Vec<Value>) {
    print::data(format!("{:#}", Value::Array(list)));
}

/// The items of a list.
pub(super) fn items(list: Value) -> Vec<Value> {
    match list {
        Value::Array(items) => items,
        _ => Vec::new(),
    }
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Calls `show` for every item of a list, of one domain or of all.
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
            let read = items(call(client, endpoint, [], &page).await?);
            read.iter().for_each(&mut show);
            let Some(last) = read.last() else { break };
            let (local, _) = text(&last["address"]).rsplit_once('@').unwrap_or_default();
            page.0.after = Some(local.to_owned());
        }
    }
    Ok(())
}

/// The given domain, or else the names of all domains.
pub(super) async fn domain_names(client: &Client, domain: Option<String>) -> Outcome<Vec<String>> {
    if let Some(domain) = domain {
        return Ok(vec![domain]);
    }
    let domains = all_domains(client).await?;
    let names = domains.iter().map(|found| text(&found["name"]));
    Ok(names.map(str::to_owned).collect())
}

pub(super) async fn all_domains(client: &Client) -> Outcome<Vec<Value>> {
    all(client, &domains::LIST, "name").await
}
