//! The administrator who uses a page, and the forms they send.

use std::net::SocketAddr;

use axum::Json;
use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http_body_util::{BodyExt as _, Limited};
use maud::Markup;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::PageState;
use super::api_client::{ApiCaller, Tagged, query};
use super::layout::{self, Tab};
use super::sessions::ResumedSession;
use crate::access::{LoginPeer, LoginRefusal, Origin, is_cross_site};
use crate::api::{Answer, Definition, Endpoint, Input, PathVariables, addresses};
use crate::listen::Transport;
use crate::problem::Problem;

/// A request with a valid session.
pub(super) struct PageUser {
    pub(super) state: PageState,
    pub(super) caller: ApiCaller,
    pub(super) transport: Transport,
    resumed: ResumedSession,
}

/// A form from a page of this session.
pub(super) struct SubmittedForm {
    pub(super) user: PageUser,
    pub(super) form: Form,
}

/// The pages after a removal.
pub(super) struct NextPages {
    /// The page of what is removed, which is shown again if that fails.
    pub(super) own: String,
    /// The page that is shown after the removal.
    pub(super) list: String,
    /// The message after the removal.
    pub(super) notice: String,
}

/// The fields of a form.
pub(super) struct Form(Vec<(String, String)>);

/// How the browser is connected.
#[derive(Clone, Copy)]
pub(super) struct BrowserConnection {
    pub(super) peer: LoginPeer,
    pub(super) transport: Transport,
}

/// The largest form, in octets.
const MAX_FORM_SIZE: usize = 256 * 1024;

/// The form field that proves that the form is from a page of this session.
pub(super) const FORM_TOKEN: &str = "form_token";

/// The form field with the tag of the state that the page showed.
pub(super) const TAG: &str = "if_match";

/// The form field of the checkbox that confirms a removal.
pub(super) const CONFIRMED: &str = "confirmed";

impl BrowserConnection {
    pub(super) fn of(parts: &Parts, state: &PageState) -> Result<Self, Problem> {
        // Set when the connection was accepted.
        let peer = parts.extensions.get::<SocketAddr>().copied();
        let peer = peer.ok_or_else(|| {
            let text = "the IP address of the client is unknown";
            Problem::new(StatusCode::INTERNAL_SERVER_ERROR, text)
        })?;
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

/// The problem that a page shows for a refused login.
pub(super) fn login_problem(refused: LoginRefusal) -> Problem {
    let (status, text) = match refused {
        LoginRefusal::Wrong => (StatusCode::UNAUTHORIZED, "wrong name or password"),
        LoginRefusal::TooMany => (
            StatusCode::TOO_MANY_REQUESTS,
            "too many failed logins from your address or for this name; try again in a few minutes",
        ),
        LoginRefusal::Unavailable => (
            StatusCode::SERVICE_UNAVAILABLE,
            "login is temporarily unavailable; try again later",
        ),
    };
    Problem::new(status, text)
}

/// Refuses forms from pages of other sites before anything is done.
pub(super) fn check_origin(parts: &Parts) -> Result<(), Problem> {
    if is_cross_site(&parts.headers) {
        let text = "this form was sent by a page of another site; nothing was changed";
        return Err(Problem::new(StatusCode::FORBIDDEN, text));
    }
    Ok(())
}

/// The query of a page that loads itself again: see `page.js`.
const LOADED_AGAIN: &str = "again";

impl PageUser {
    pub(super) async fn from_parts(parts: &Parts, state: &PageState) -> Result<Self, Response> {
        let page_without_session =
            |problem: Problem| layout::page_without_session("Page not available", &problem);
        let connection = BrowserConnection::of(parts, state).map_err(page_without_session)?;
        // Pages that reload themselves must not keep a session open.
        let is_at_work = parts.uri.query() != Some(LOADED_AGAIN);
        let resumed = state
            .sessions
            .resume(&parts.headers, connection.transport, is_at_work);
        let resumed = match resumed.await {
            Some(Ok(resumed)) => resumed,
            Some(Err(refused)) => return Err(page_without_session(login_problem(refused))),
            None => return Err(to_login(parts)),
        };
        if let Some(path) = resumed.detour(parts.uri.path()) {
            return Err(see_other(path));
        }
        let caller = ApiCaller {
            principal: resumed.principal.clone(),
            origin: Origin(connection.peer.address.ip().to_string()),
        };
        Ok(Self {
            state: state.clone(),
            caller,
            transport: connection.transport,
            resumed,
        })
    }

    /// Makes a call of the API that shows something; returns it with its tag.
    pub(super) async fn get_tagged<At: PathVariables, In: Input, Out: Answer>(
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
    pub(super) async fn get<At: PathVariables, In: Input, Out: Answer>(
        &self,
        endpoint: &Endpoint<At, In, Out>,
        at: At::Texts<'_>,
        input: &In,
    ) -> Result<Out, Problem> {
        Ok(self.get_tagged(endpoint, at, input).await?.shown)
    }

    /// Makes a call of the API that shows something; returns the response with its body unread.
    pub(super) async fn get_raw<At: PathVariables, Out>(
        &self,
        endpoint: &Endpoint<At, (), Out>,
        at: At::Texts<'_>,
    ) -> Result<Response, Problem> {
        let request = endpoint.request(at, &());
        let api = &self.state.api_client;
        api.send(&self.caller, request, None).await
    }

    /// Whether the user may make this call of the API.
    pub(super) fn may(&self, call: &Definition) -> bool {
        call.check_login(&self.caller.principal).is_ok()
    }

    /// The value that all forms contain.
    pub(super) fn form_token(&self) -> &str {
        &self.resumed.form_token
    }

    pub(super) fn name(&self) -> String {
        self.caller.principal.identity.to_string()
    }

    /// A page with this body, or with the problem.
    pub(super) fn show(&self, title: &str, tab: Tab, body: Result<Markup, Problem>) -> Response {
        let notice = self.state.sessions.take_notice(&self.resumed);
        layout::page(self, title, tab, notice.as_deref(), body)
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
    see_other(&query("/login", &[("to", to)]))
}

/// RFC 9110 15.4.4.
pub(super) fn see_other(path: &str) -> Response {
    (StatusCode::SEE_OTHER, [(header::LOCATION, path)]).into_response()
}

impl FromRequestParts<PageState> for PageUser {
    type Rejection = Response;

    async fn from_request_parts(parts: &mut Parts, state: &PageState) -> Result<Self, Response> {
        Self::from_parts(parts, state).await
    }
}

impl FromRequest<PageState> for SubmittedForm {
    type Rejection = Response;

    async fn from_request(request: Request, state: &PageState) -> Result<Self, Response> {
        let (parts, body) = request.into_parts();
        check_origin(&parts)
            .map_err(|problem| layout::page_without_session("Change failed", &problem))?;
        let user = PageUser::from_parts(&parts, state).await?;
        let form = match Form::read(body, state).await {
            Ok(form) => form,
            Err(problem) => return Err(user.show("Change failed", Tab::None, Err(problem))),
        };
        if !user.resumed.owns_form(form.text(FORM_TOKEN)) {
            let text = "this form is not from your current session; nothing was changed: \
                reload the page and send the form again";
            let problem = Problem::new(StatusCode::FORBIDDEN, text);
            return Err(user.show("Change failed", Tab::None, Err(problem)));
        }
        Ok(Self { user, form })
    }
}

impl SubmittedForm {
    /// Changes something if it still is what the page showed.
    pub(super) async fn change<At: PathVariables, In: Input, Out: Answer>(
        &self,
        endpoint: &Endpoint<At, In, Out>,
        at: At::Texts<'_>,
        input: &In,
    ) -> Result<Out, Problem> {
        let request = endpoint.request(at, input);
        let (api, tag) = (&self.user.state.api_client, self.form.optional(TAG));
        Ok(api.call(&self.user.caller, request, tag).await?.shown)
    }

    /// A notice, followed by warnings if mail for `address` does not arrive. `name` is what these
    /// call the entry.
    pub(super) async fn with_warnings(&self, notice: String, address: &str, name: &str) -> String {
        // The change is made, also if its effect cannot be read.
        let Ok(Json(delivery)) = self.user.get(&addresses::SHOW, [address], &()).await else {
            return notice;
        };
        let warnings = delivery.warnings(name).into_iter();
        warnings.fold(notice, |notice, warning| format!("{notice} {warning}."))
    }

    /// Checks that the box for actions that cannot be undone is ticked.
    pub(super) fn check_confirmed(&self) -> Result<(), Problem> {
        if self.form.is_set(CONFIRMED) {
            return Ok(());
        }
        let text = "this cannot be undone: tick the box to confirm; nothing was changed";
        Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, text))
    }

    /// Removes something if the removal is confirmed, and goes on to the next page.
    pub(super) async fn remove<At: PathVariables>(
        &self,
        endpoint: &Endpoint<At, (), ()>,
        at: At::Texts<'_>,
        next: NextPages,
    ) -> Response {
        let NextPages { own, list, notice } = next;
        if let Err(problem) = self.check_confirmed() {
            return self.show_failure(&problem, &own);
        }
        let done = self.change(endpoint, at, &()).await;
        let to = if done.is_ok() { &list } else { &own };
        self.redirect(done, to, notice)
    }

    /// Redirects to a page with a message; or shows why the change failed.
    pub(super) fn redirect<T>(
        &self,
        outcome: Result<T, Problem>,
        to: &str,
        notice: String,
    ) -> Response {
        match outcome {
            Ok(_) => {
                let sessions = &self.user.state.sessions;
                sessions.set_notice(&self.user.resumed, notice);
                see_other(to)
            }
            Err(problem) => self.show_failure(&problem, to),
        }
    }

    pub(super) fn show_failure(&self, problem: &Problem, back: &str) -> Response {
        layout::show_failure(&self.user, problem, back)
    }
}

impl Form {
    /// Reads a form, if it is complete within 30 seconds.
    pub(super) async fn read(body: axum::body::Body, state: &PageState) -> Result<Self, Problem> {
        let whole = Limited::new(body, MAX_FORM_SIZE).collect();
        let timeout = std::time::Duration::from_secs(30);
        // Both branches are cancel safe: a late form is refused.
        let read = tokio::select! {
            biased;
            read = whole => read,
            () = state.clock.sleep(timeout) => {
                let text = "the form was not received within 30 seconds; nothing was changed";
                return Err(Problem::new(StatusCode::REQUEST_TIMEOUT, text));
            }
        };
        let whole = read.map_err(|_| {
            let text = format!("expected a form of at most {MAX_FORM_SIZE} bytes");
            Problem::new(StatusCode::PAYLOAD_TOO_LARGE, text)
        })?;
        Ok(Self::of(&whole.to_bytes()))
    }

    fn of(octets: &Bytes) -> Self {
        Self(form_urlencoded::parse(octets).into_owned().collect())
    }

    /// A field as it was sent; empty if it is missing.
    pub(super) fn text(&self, name: &str) -> &str {
        let mut named = self.0.iter().filter(|(own, _)| own == name);
        named.next().map_or("", |(_, value)| value)
    }

    /// A field without surrounding spaces; none if it is empty.
    pub(super) fn optional(&self, name: &str) -> Option<&str> {
        let text = self.text(name).trim();
        (!text.is_empty()).then_some(text)
    }

    /// All values of a field.
    pub(super) fn all(&self, name: &str) -> Vec<&str> {
        let named = self.0.iter().filter(|(own, _)| own == name);
        named.map(|(_, value)| value.as_str()).collect()
    }

    /// A field with a word of the API, such as `enabled`.
    pub(super) fn value<T: DeserializeOwned>(&self, name: &str) -> Result<T, Problem> {
        read_word(name, self.text(name))
    }

    /// All values of a field with words of the API.
    pub(super) fn values<T: DeserializeOwned>(&self, name: &str) -> Result<Vec<T>, Problem> {
        let texts = self.all(name).into_iter();
        texts.map(|text| read_word(name, text)).collect()
    }

    /// The words of a field, separated by spaces, commas or line ends.
    pub(super) fn words(&self, name: &str) -> Vec<String> {
        let words = self.text(name).split([' ', ',', '\t', '\r', '\n']);
        let words = words.filter(|word| !word.is_empty());
        words.map(str::to_owned).collect()
    }

    pub(super) fn is_set(&self, name: &str) -> bool {
        self.0.iter().any(|(own, _)| own == name)
    }
}

/// Reads a word of the API.
pub(super) fn read_word<T: DeserializeOwned>(field: &str, text: &str) -> Result<T, Problem> {
    let read = serde_json::from_value(Value::from(text));
    read.map_err(|error| Problem::invalid(field, error))
}
