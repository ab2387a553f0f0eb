//! The web pages for administrators, next to `/v1` on TCP: HTML from the server, one style and one
//! small script.
//!
//! A page is a client of the API in the same process. [`ApiClient`] calls the router behind
//! the login with the permissions of the administrator, so access control, tags and the audit log
//! apply, and pages can do nothing else. [`frame`] has what stands around every page, [`parts`]
//! what pages are made of; the other modules are the pages. [`users`] makes the page of the public
//! port from the same parts.
//!
//! Everything works without the script. Texts from outside (names, subjects, addresses) are only
//! put into a page through `maud`, which escapes them.

mod accounts;
mod administrators;
mod aliases;
mod domains;
mod downloads;
mod folders;
mod frame;
mod imports;
mod login;
mod mailboxes;
mod message_text;
mod messages;
mod overview;
mod parts;
mod queue;
mod rules;
mod search;
mod sessions;
mod system;
mod trash;
mod trash_days;
pub(crate) mod users;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderValue, header};
use axum::middleware::{Next, from_fn, from_fn_with_state};
use axum::response::Response;
use cassmail_mail::Clock;
use cassmail_service::Source;

pub(crate) use frame::ApiClient;
pub use overview::FirstSteps;

use crate::access::{LoginAuthenticator, add_security_headers};
use frame::{assets, dispatch, not_found};
use sessions::Sessions;

/// What the pages need besides the API.
#[derive(Clone)]
pub struct Pages {
    /// Verifies names and passwords.
    pub logins: Arc<LoginAuthenticator>,
    /// The name of this server.
    pub hostname: String,
    /// What the overview proposes in development mode; none on other servers.
    pub first_steps: Option<FirstSteps>,
}

/// The shared state of the pages.
#[derive(Clone)]
pub(crate) struct PageState {
    logins: Arc<LoginAuthenticator>,
    hostname: Arc<str>,
    first_steps: Option<Arc<FirstSteps>>,
    sessions: Arc<Sessions>,
    /// Whether an administrator was seen, so that the login page need not look again.
    has_administrators: Arc<AtomicBool>,
    api_client: ApiClient,
    clock: Arc<dyn Clock>,
    source_of: Arc<dyn Fn(IpAddr) -> Source + Send + Sync>,
}

impl PageState {
    pub(crate) fn new(
        pages: Pages,
        api_client: ApiClient,
        clock: Arc<dyn Clock>,
        source_of: Arc<dyn Fn(IpAddr) -> Source + Send + Sync>,
    ) -> Self {
        let sessions = Sessions::new(Arc::clone(&pages.logins.logins), Arc::clone(&clock));
        Self {
            logins: pages.logins,
            hostname: pages.hostname.into(),
            first_steps: pages.first_steps.map(Arc::new),
            sessions: Arc::new(sessions),
            has_administrators: Arc::default(),
            api_client,
            clock,
            source_of,
        }
    }
}

/// Serves the pages; all other paths go to the API.
pub(crate) fn with_pages(api: Router, state: PageState) -> Router {
    let api = api.layer(from_fn_with_state(
        state.clone(),
        not_found::answer_browsers,
    ));
    let with_sessions = Router::new()
        .merge(overview::routes())
        .merge(search::routes())
        .merge(domains::routes())
        .merge(accounts::routes())
        .merge(downloads::routes())
        .merge(aliases::routes())
        .merge(rules::routes())
        .merge(imports::routes())
        .merge(mailboxes::routes())
        .merge(folders::routes())
        .merge(trash::routes())
        .merge(trash_days::routes())
        .merge(messages::routes())
        .merge(queue::routes())
        .merge(system::routes())
        .merge(administrators::routes())
        .merge(login::logout_route());
    let pages = dispatch::with_sessions(with_sessions, &state)
        .merge(assets::routes())
        .merge(login::routes().with_state(state))
        .layer(from_fn(add_page_headers));
    pages.fallback_service(api)
}

/// Pages load nothing from other sites, run no inline scripts, and cannot be framed.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

async fn add_page_headers(request: Request, next: Next) -> Response {
    with_page_headers(next.run(request).await)
}

/// Adds the headers of pages to an answer that replaces one of the API.
fn with_page_headers(mut response: Response) -> Response {
    let headers = response.headers_mut();
    let fields = [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        // With `no-referrer` browsers would send forms with the origin `null`.
        (header::REFERRER_POLICY, "same-origin"),
    ];
    for (name, value) in fields {
        headers.insert(name, HeaderValue::from_static(value));
    }
    add_security_headers(headers);
    response
}
