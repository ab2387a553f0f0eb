//! Calls the API of the server, and reads its lists page by page.
//!
//! The server may have another version. Commands read the types of this version, and `--json`
//! prints all that the server said.

use std::ops::Deref;

use axum::Json;
use axum::extract::Query;
use cassmail_admin::api::domains::{self, DomainInfo};
use cassmail_admin::api::{DomainPage, Endpoint, Input, List, ListRange, Maybe, PathVariables};
use cassmail_admin::{Client, ClientError};
use cassmail_server::exit::{Failure, Outcome};
use futures_util::FutureExt as _;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// An answer of the API, or an item of a list. It is read as its type, and serialized as the
/// server sent it.
#[derive(Serialize)]
#[serde(transparent, bound = "")]
pub(super) struct ApiAnswer<T> {
    #[serde(skip)]
    pub(super) typed: T,
    pub(super) json: Value,
}

impl<T: DeserializeOwned> ApiAnswer<T> {
    pub(super) fn read(json: Value) -> Outcome<Self> {
        Ok(Self {
            typed: parse(&json)?,
            json,
        })
    }

    /// The items of an answer that consists of a list and some facts about it, such as a page.
    pub(super) fn items<Item: DeserializeOwned>(&self) -> Outcome<Vec<ApiAnswer<Item>>> {
        #[derive(Deserialize)]
        struct Page {
            #[serde(alias = "accounts", alias = "aliases")]
            #[serde(alias = "events", alias = "records")]
            entries: Value,
        }
        List::<Item>::read(parse::<Page>(&self.json)?.entries)
    }

    /// Sets a field of the JSON, for commands that print the answers of several calls as one.
    pub(super) fn set_json(&mut self, field: &str, value: &impl Serialize) {
        self.json[field] = json!(value);
    }
}

impl<T> Deref for ApiAnswer<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.typed
    }
}

/// The output of an endpoint, with the form in which commands get it.
pub(super) trait Readable {
    type Content;

    fn read(json: Value) -> Outcome<Self::Content>;
}

impl Readable for () {
    type Content = ();

    fn read(_: Value) -> Outcome {
        Ok(())
    }
}

impl<T: DeserializeOwned> Readable for Json<T> {
    type Content = ApiAnswer<T>;

    fn read(json: Value) -> Outcome<Self::Content> {
        ApiAnswer::read(json)
    }
}

impl<T: DeserializeOwned> Readable for Maybe<T> {
    type Content = ApiAnswer<Option<T>>;

    fn read(json: Value) -> Outcome<Self::Content> {
        ApiAnswer::read(json)
    }
}

impl<T: DeserializeOwned> Readable for List<T> {
    type Content = Vec<ApiAnswer<T>>;

    fn read(json: Value) -> Outcome<Self::Content> {
        let Value::Array(items) = json else {
            return Err(unexpected("not a list"));
        };
        items.into_iter().map(ApiAnswer::read).collect()
    }
}

pub(super) fn parse<T: DeserializeOwned>(json: &Value) -> Outcome<T> {
    T::deserialize(json).map_err(|error| unexpected(&error.to_string()))
}

/// The failure for an answer that this version cannot use.
pub(super) fn unexpected(reason: &str) -> Failure {
    refused(ClientError::Answer(reason.to_owned()))
}

/// Makes a call.
pub(super) fn call<At: PathVariables, In: Input, Out: Readable>(
    client: &Client,
    endpoint: &Endpoint<At, In, Out>,
    at: At::Texts<'_>,
    input: &In,
) -> impl Future<Output = Outcome<Out::Content>> {
    let answer = client.call(endpoint, at, input);
    answer.map(|json| Out::read(json.map_err(refused)?))
}

pub(super) fn refused(error: ClientError) -> Failure {
    match &error {
        ClientError::Refused(problem) if problem.status != 503 => Failure::failed(error),
        _ => Failure::unavailable(error),
    }
}

/// All items of a list. The next page is requested with the `key` of the last item.
pub(super) async fn read_all<T: DeserializeOwned>(
    client: &Client,
    endpoint: &Endpoint<(), Query<ListRange>, List<T>>,
    key: fn(&T) -> &str,
) -> Outcome<Vec<ApiAnswer<T>>> {
    let page = async |after| {
        let range = Query(ListRange { after, limit: None });
        call(client, endpoint, [], &range).await
    };
    read_pages(page, key, usize::MAX).await
}

/// Reads up to `limit` items of a list. `page` requests the items after the one with a given `key`.
pub(super) async fn read_pages<T>(
    page: impl AsyncFn(Option<String>) -> Outcome<Vec<ApiAnswer<T>>>,
    key: impl Fn(&T) -> &str,
    limit: usize,
) -> Outcome<Vec<ApiAnswer<T>>> {
    let (mut found, mut after) = (Vec::new(), None);
    while found.len() < limit {
        let read = page(after).await?;
        let Some(last) = read.last() else { break };
        after = Some(key(last).to_owned());
        found.extend(read);
    }
    found.truncate(limit);
    Ok(found)
}

/// Calls `show` for every item of a list, of one domain or of all.
pub(super) async fn each<T: DeserializeOwned>(
    client: &Client,
    endpoint: &Endpoint<(), Query<DomainPage>, List<T>>,
    domain: Option<String>,
    address: fn(&T) -> &str,
    mut show: impl FnMut(ApiAnswer<T>),
) -> Outcome {
    for domain in domain_names(client, domain).await? {
        let mut page = Query(DomainPage {
            domain,
            after: None,
            limit: None,
        });
        loop {
            let read = call(client, endpoint, [], &page).await?;
            let Some(last) = read.last() else { break };
            let (local, _) = address(last).rsplit_once('@').unwrap_or_default();
            page.0.after = Some(local.to_owned());
            read.into_iter().for_each(&mut show);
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
    Ok(domains.into_iter().map(|one| one.typed.name).collect())
}

pub(super) async fn all_domains(client: &Client) -> Outcome<Vec<ApiAnswer<DomainInfo>>> {
    read_all(client, &domains::LIST, |domain| &domain.name).await
}
