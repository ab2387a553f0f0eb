//! The administrator who uses a page.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use cassmail_mail::Secret;
use cassmail_service::administration::administrators::AdminLoginAttempt;

use super::api_client::{ApiCaller, Tagged, query};
use super::{Typed, layout};
use crate::access::{LoginPeer, LoginRefusal, Origin, is_cross_site};
use crate::api::{Answer, Endpoint, Input, PathVariables};
use crate::listen::Transport;
use crate::pages::PageState;
use crate::pages::parts::duration;
use crate::pages::sessions::ResumedSession;
use crate::problem::Problem;

/// A request with a valid session.
#[derive(Clone)]
pub(in crate::pages) struct PageUser {
    pub(in crate::pages) state: PageState,
    pub(in crate::pages) transport: Transport,
    /// The path and query of the page that is shown, or on which the form that is sent stands.
    pub(in crate::pages) here: String,
    /// The form that was refused, if the page is shown again for that.
    pub(in crate::pages) refusal: Option<Arc<Refusal>>,
    pub(super) caller: ApiCaller,
    peer: LoginPeer,
    resumed: Arc<ResumedSession>,
}

/// A form that was refused.
pub(in crate::pages) struct Refusal {
    pub(in crate::pages) action: String,
    pub(in crate::pages) typed: Arc<Typed>,
    pub(in crate::pages) problem: Problem,
    is_shown: AtomicBool,
}

impl Refusal {
    pub(in crate::pages) fn new(action: String, typed: Arc<Typed>, problem: Problem) -> Self {
        Self {
            action,
            typed,
            problem,
            is_shown: AtomicBool::new(false),
        }
    }

    /// Notes that the problem stands at a field, so that the page need not show it.
    pub(in crate::pages) fn note_shown(&self) {
        self.is_shown.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_shown(&self) -> bool {
        self.is_shown.load(Ordering::Relaxed)
    }
}

/// How the browser is connected.
#[derive(Clone, Copy)]
pub(in crate::pages) struct BrowserConnection {
    pub(in crate::pages) peer: LoginPeer,
    pub(in crate::pages) transport: Transport,
}

impl BrowserConnection {
    pub(in crate::pages) fn of(parts: &Parts, state: &PageState) -> Result<Self, Problem> {
        let peer = client_address(parts)?;
        let transport = parts.extensions.get::<Transport>().copied();
        Ok(Self {
            peer: LoginPeer {
                address: peer,
                source: (state.source_of)(peer.ip()),
            },
            transport: transport.unwrap_or(Transport::Secured),
        })
    }
}

/// The address of the browser, which was set when its connection was accepted.
pub(in crate::pages) fn client_address(parts: &Parts) -> Result<SocketAddr, Problem> {
    parts.extensions.get().copied().ok_or_else(|| {
        let text = "the IP address of the client is unknown";
        Problem::new(StatusCode::INTERNAL_SERVER_ERROR, text)
    })
}

/// The problem that a page shows for a refused login.
pub(in crate::pages) fn login_problem(refused: LoginRefusal) -> Problem {
    let (status, text) = match refused {
        LoginRefusal::Wrong => (StatusCode::UNAUTHORIZED, "wrong name or password"),
        LoginRefusal::TooMany => (
            StatusCode::TOO_MANY_REQUESTS,
            "too many failed logins from your address or for this name; try again in a few minutes",
        ),
        LoginRefusal::CodeTooEarly(seconds) => {
            let wait = duration(seconds.max(1).next_multiple_of(60));
            let text = format!(
                "too many wrong codes; wait about {wait}, or enter a recovery code. If they were \
                 not yours, somebody knows your password. A new password ends the wait"
            );
            return Problem::new(StatusCode::TOO_MANY_REQUESTS, text);
        }
        LoginRefusal::Unavailable => (
            StatusCode::SERVICE_UNAVAILABLE,
            "login is temporarily unavailable; try again later",
        ),
    };
    Problem::new(status, text)
}

/// Refuses forms from pages of other sites before anything is done.
pub(in crate::pages) fn check_origin(parts: &Parts) -> Result<(), Problem> {
    if is_cross_site(&parts.headers) {
        let text = "this form was sent by a page of another site; nothing was changed";
        return Err(Problem::new(StatusCode::FORBIDDEN, text));
    }
    Ok(())
}

/// In the query of a page that loads itself again: see `page.js`.
const LOADED_AGAIN: &str = "again";

impl PageUser {
    /// The administrator of a request, or the response that leads elsewhere.
    pub(super) async fn of(parts: &Parts, state: &PageState) -> Result<Self, Response> {
        let refused = |problem: Problem| layout::problem_without_session(&state.hostname, &problem);
        let connection = BrowserConnection::of(parts, state).map_err(refused)?;
        // Pages that reload themselves must not keep a session open.
        let mut fields = parts.uri.query().unwrap_or_default().split(['&', '=']);
        let is_at_work = !fields.any(|name| name == LOADED_AGAIN);
        let resumed = state
            .sessions
            .resume(&parts.headers, connection.transport, is_at_work);
        let resumed = match resumed.await {
            Some(Ok(resumed)) => resumed,
            Some(Err(LoginRefusal::Unavailable)) => {
                let text = "the storage cannot be read, so no page can be shown; the command \
                            cassmail status says more";
                return Err(refused(Problem::new(StatusCode::SERVICE_UNAVAILABLE, text)));
            }
            Some(Err(why)) => return Err(refused(login_problem(why))),
            None => return Err(to_login(parts)),
        };
        if let Some(path) = resumed.detour(parts.uri.path()) {
            return Err(see_other(path));
        }
        let caller = ApiCaller {
            principal: resumed.principal.clone(),
            origin: Origin(connection.peer.address.ip().to_string()),
        };
        let here = parts.uri.path_and_query().map_or("/", |path| path.as_str());
        Ok(Self {
            state: state.clone(),
            transport: connection.transport,
            here: here.to_owned(),
            refusal: None,
            caller,
            peer: connection.peer,
            resumed: Arc::new(resumed),
        })
    }

    /// Makes a call of the API that shows something; returns it with its tag.
    pub(in crate::pages) async fn get_tagged<At: PathVariables, In: Input, Out: Answer>(
        &self,
        endpoint: &Endpoint<At, In, Out>,
        at: At::Texts<'_>,
        input: &In,
    ) -> Result<Tagged<Out>, Problem> {
        let request = endpoint.request(at, input);
        let api = &self.state.api_client;
        api.call(&self.caller, request, None).await
    }

    /// Makes a call of the API that shows something; returns it without its tag.
    pub(in crate::pages) async fn get<At: PathVariables, In: Input, Out: Answer>(
        &self,
        endpoint: &Endpoint<At, In, Out>,
        at: At::Texts<'_>,
        input: &In,
    ) -> Result<Out, Problem> {
        Ok(self.get_tagged(endpoint, at, input).await?.shown)
    }

    /// Makes a call of the API that shows something; returns the response with its body unread.
    pub(in crate::pages) async fn get_raw<At: PathVariables, In: Input, Out>(
        &self,
        endpoint: &Endpoint<At, In, Out>,
        at: At::Texts<'_>,
        input: &In,
    ) -> Result<Response, Problem> {
        let request = endpoint.request(at, input);
        let api = &self.state.api_client;
        api.send(&self.caller, request, None).await
    }

    /// Checks that the user knows their password, and has not only found a session. A wrong one
    /// counts as a failed login.
    pub(in crate::pages) async fn check_password(
        &self,
        field: &str,
        password: &str,
    ) -> Result<(), Problem> {
        let login = AdminLoginAttempt::FirstFactor {
            name: self.name(),
            password: Secret::new(password.to_owned()),
        };
        match self.state.logins.check(&login, self.peer).await {
            Ok(_) => Ok(()),
            Err(LoginRefusal::Wrong) => Err(Problem::invalid(field, "wrong password")),
            Err(refused) => Err(login_problem(refused)),
        }
    }

    /// The value that all forms contain.
    pub(in crate::pages) fn form_token(&self) -> &str {
        &self.resumed.form_token
    }

    pub(super) fn owns_form(&self, token: &str) -> bool {
        self.resumed.owns_form(token)
    }

    pub(in crate::pages) fn name(&self) -> String {
        self.caller.principal.identity.to_string()
    }

    /// In seconds since 1970.
    pub(in crate::pages) fn now(&self) -> u64 {
        self.state.clock.wall().as_secs()
    }

    /// Whether only the set-up of a second factor is open to them.
    pub(in crate::pages) fn lacks_second_factor(&self) -> bool {
        self.resumed.detour("/").is_some()
    }

    pub(super) fn set_notice(&self, sentence: String) {
        if !sentence.is_empty() {
            self.state.sessions.set_notice(&self.resumed, sentence);
        }
    }

    pub(super) fn take_notice(&self) -> Option<String> {
        self.state.sessions.take_notice(&self.resumed)
    }
}

/// Redirects to the login, and back after it. A form that was sent is not sent again.
fn to_login(parts: &Parts) -> Response {
    let path = parts.uri.path_and_query().map_or("/", |path| path.as_str());
    let to = if parts.method == Method::GET && path != "/" {
        path
    } else {
        ""
    };
    let is_lost = parts.method == Method::POST && path != "/logout";
    see_other(&query(
        "/login",
        &[("to", to), ("unsaved", if is_lost { "yes" } else { "" })],
    ))
}

/// RFC 9110 15.4.4.
pub(in crate::pages) fn see_other(path: &str) -> Response {
    (StatusCode::SEE_OTHER, [(header::LOCATION, path)]).into_response()
}

/// A path that a request has named, unless it may be of another site.
pub(in crate::pages) fn own_path(to: &str) -> &str {
    let is_own = to.starts_with('/')
        && !to.starts_with("//")
        && to
            .bytes()
            .all(|octet| octet.is_ascii_graphic() && octet != b'\\');
    if is_own { to } else { "/" }
}

impl FromRequestParts<PageState> for PageUser {
    type Rejection = StatusCode;

    /// The dispatcher has found the session.
    async fn from_request_parts(parts: &mut Parts, _: &PageState) -> Result<Self, StatusCode> {
        parts.extensions.remove().ok_or(StatusCode::FORBIDDEN)
    }
}

#[cfg(test)]
mod tests {
    use super::own_path;

    #[test]
    fn logins_never_redirect_to_another_site() {
        for own in ["/", "/domains?after=x", "/accounts/a%40b"] {
            assert_eq!(own_path(own), own);
        }
        let others = [
            "",
            "x",
            "//x",
            "https://x",
            "/\\x",
            "/\tx",
            "/a b",
            "\\/x",
            "/x\r\nSet-Cookie: a=b",
            "javascript:x",
        ];
        for other in others {
            assert_eq!(own_path(other), "/", "{other:?}");
        }
    }
}
