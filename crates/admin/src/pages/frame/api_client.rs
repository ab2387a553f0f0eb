//! Calls the API in the same process, with the permissions of the administrator.

use axum::Router;
use axum::body::Body;
use axum::http::{Request, StatusCode, header};
use axum::response::Response;
use bytes::Bytes;
use cassmail_service::administration::administrators::Principal;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt as _;
use tower_service::Service as _;

use crate::access::Origin;
use crate::api::{Answer, ClientRequest, escaped};
use crate::problem::Problem;

/// Calls the API, including its access control.
#[derive(Clone)]
pub(crate) struct ApiClient {
    inner: Router,
}

/// An answer with its tag.
pub(in crate::pages) struct Tagged<T> {
    pub(in crate::pages) shown: T,
    /// The tag of this state, for `If-Match`.
    pub(in crate::pages) tag: String,
}

/// The administrator for whom the API is called.
#[derive(Clone)]
pub(in crate::pages) struct ApiCaller {
    pub(in crate::pages) principal: Principal,
    pub(in crate::pages) origin: Origin,
}

impl ApiClient {
    pub(crate) fn new(inner: Router) -> Self {
        Self { inner }
    }

    /// Makes a call and reads the answer. With a tag, a change is only made if that still is the
    /// present state.
    pub(in crate::pages) async fn call<Out: Answer>(
        &self,
        caller: &ApiCaller,
        request: ClientRequest,
        tag: Option<&str>,
    ) -> Result<Tagged<Out>, Problem> {
        let Tagged { shown, tag } = self.fetch(caller, request, tag).await?;
        let shown = Out::read(&shown).map_err(invalid_answer)?;
        Ok(Tagged { shown, tag })
    }

    /// The part of [`Self::call`] that is compiled only once. Its future is boxed, since the
    /// compiler would examine it again for each page that awaits it.
    fn fetch<'a>(
        &'a self,
        caller: &'a ApiCaller,
        request: ClientRequest,
        tag: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Tagged<Bytes>, Problem>> {
        Box::pin(async move {
            let response = self.send(caller, request, tag).await?;
            let tag = response.headers().get(header::ETAG);
            let tag = tag.and_then(|tag| tag.to_str().ok()).unwrap_or_default();
            let tag = tag.to_owned();
            let shown = read(response).await?;
            Ok(Tagged { shown, tag })
        })
    }

    /// Makes a call and returns the answer without reading it.
    pub(in crate::pages) async fn send(
        &self,
        caller: &ApiCaller,
        request: ClientRequest,
        tag: Option<&str>,
    ) -> Result<Response, Problem> {
        let ClientRequest { method, uri, body } = request;
        let mut request = Request::builder()
            .method(method)
            .uri(uri)
            .header(header::CONTENT_TYPE, "application/json")
            .extension(caller.principal.clone())
            .extension(caller.origin.clone());
        if let Some(tag) = tag {
            request = request.header(header::IF_MATCH, tag);
        }
        let request = request.body(Body::from(body)).map_err(invalid_answer)?;
        let answer = self.inner.clone().call(request).await;
        let answer = answer.unwrap_or_else(|never| match never {});
        let status = answer.status();
        crate::lagging::observe(answer.headers());
        if status.is_success() {
            return Ok(answer);
        }
        let told = read(answer).await?;
        Err(serde_json::from_slice(&told).unwrap_or_else(|_| {
            let text = String::from_utf8_lossy(&told).trim().to_owned();
            Problem::new(status, text)
        }))
    }
}

/// The whole body of an answer.
pub(in crate::pages) async fn read(response: Response) -> Result<Bytes, Problem> {
    let body = response.into_body().collect().await;
    body.map(http_body_util::Collected::to_bytes)
        .map_err(invalid_answer)
}

fn invalid_answer(error: impl std::fmt::Display) -> Problem {
    let text = format!("unexpected response from the API: {error}");
    Problem::new(StatusCode::INTERNAL_SERVER_ERROR, text)
}

/// The path of a page with these parts, which are escaped.
pub(in crate::pages) fn path(parts: &[&str]) -> String {
    let parts = parts.iter();
    parts.fold(String::new(), |path, part| path + "/" + &escaped(part))
}

/// The path of a page with a query.
pub(in crate::pages) fn query(path: &str, fields: &[(&str, &str)]) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    for (name, value) in fields.iter().filter(|(_, value)| !value.is_empty()) {
        query.append_pair(name, value);
    }
    match query.finish() {
        query if query.is_empty() => path.to_owned(),
        query => format!("{path}?{query}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_of_paths_are_escaped() {
        assert_eq!(path(&["v1", "a/b?c#d"]), "/v1/a%2Fb%3Fc%23d");
        assert_eq!(query("/x", &[("a", "b&c=d"), ("e", "")]), "/x?a=b%26c%3Dd");
        assert_eq!(query("/x", &[("e", "")]), "/x");
    }
}
