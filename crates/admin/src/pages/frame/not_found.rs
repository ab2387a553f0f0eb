//! Answers browsers that request a path without a page. With the answer of the API they would show
//! their own password prompt.

use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;

use super::{PageUser, layout};
use crate::pages::{PageState, with_page_headers};
use crate::problem::Problem;

/// Runs in front of the API. If the API refuses a browser, this shows a page or redirects to the
/// login. Programs, and requests below `/v1/`, get the answer of the API.
pub(in crate::pages) async fn answer_browsers(
    State(state): State<PageState>,
    request: Request,
    next: Next,
) -> Response {
    if !comes_from_a_browser(&request) {
        return next.run(request).await;
    }
    let (parts, body) = request.into_parts();
    let answer = next.run(Request::from_parts(parts.clone(), body)).await;
    match answer.status() {
        StatusCode::UNAUTHORIZED | StatusCode::NOT_FOUND => {
            with_page_headers(no_page(&parts, &state).await)
        }
        _ => answer,
    }
}

/// RFC 9110 12.5.1: browsers accept HTML by name, programs accept anything or JSON.
fn comes_from_a_browser(request: &Request) -> bool {
    let accepted = request.headers().get_all(header::ACCEPT).iter();
    let mut accepted = accepted.filter_map(|value| value.to_str().ok());
    request.method() == Method::GET
        && !request.uri().path().starts_with("/v1/")
        && accepted.any(|value| value.contains("text/html"))
}

async fn no_page(parts: &Parts, state: &PageState) -> Response {
    match PageUser::of(parts, state).await {
        Err(elsewhere) => elsewhere,
        Ok(user) => {
            let text = match parts.uri.path() {
                path @ ("/healthz" | "/readyz" | "/metrics") => {
                    format!("{path} is for monitoring, and is served at admin.metrics_listen")
                }
                path => format!("there is no page {path}"),
            };
            let problem = Problem::new(StatusCode::NOT_FOUND, text);
            layout::problem(&user, &problem).await
        }
    }
}
