//! Login and logout.

use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Query, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::Response;
use axum::routing::{get, post};
use cassmail_mail::Secret;
use cassmail_service::AdminLoginAttempt;
use maud::{Markup, html};
use serde::Deserialize;

use super::PageState;
use super::layout::{document, problem_markup};
use super::sessions::cookie;
use super::user::{BrowserConnection, Form, SubmittedForm, check_origin, login_problem, see_other};
use crate::access::LoginRefusal;
use crate::listen::Transport;
use crate::problem::Problem;

pub(super) fn routes() -> Router<PageState> {
    Router::new()
        .route("/login", get(login_form).post(log_in))
        .route("/logout", post(log_out))
}

#[derive(Deserialize)]
struct LoginQuery {
    #[serde(default)]
    to: String,
}

async fn login_form(query: Result<Query<LoginQuery>, QueryRejection>) -> Response {
    let to = query.map_or_else(|_| String::new(), |Query(query)| query.to);
    document("Log in", StatusCode::OK, None, &shown(&to, None))
}

async fn log_in(State(state): State<PageState>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let opened = async {
        check_origin(&parts)?;
        let connection = BrowserConnection::of(&parts, &state)?;
        let form = Form::read(body, &state).await?;
        Ok((connection, form))
    };
    let (connection, form) = match opened.await {
        Ok(opened) => opened,
        Err(problem) => return refused("", &problem),
    };
    let to = form.text("to");
    let step = match form.optional(PENDING) {
        None => check_password(&state, connection, &form).await,
        Some(pending) => check_code(&state, connection, pending, &form).await,
    };
    match step {
        Err(why_not) => refused(to, &login_problem(why_not)),
        Ok(Step::Expired) => {
            let text = "the time for the code is over; log in again";
            refused(to, &Problem::new(StatusCode::UNAUTHORIZED, text))
        }
        Ok(Step::Code { pending, problem }) => {
            let status = problem.as_ref().map_or(StatusCode::OK, status_of);
            let body = code_shown(to, &pending, problem.as_ref());
            document("Log in", status, None, &body)
        }
        Ok(Step::Session(secret)) => {
            // Ends the previous session of this browser.
            state.sessions.end(&parts.headers, connection.transport);
            with_cookie(see_other(own_path(to)), connection.transport, Some(&secret))
        }
    }
}

/// The form field with the secret of a login that waits for its code.
const PENDING: &str = "pending";

/// How far a login has come.
enum Step {
    /// The code is needed; after a refused one, with the reason.
    Code {
        pending: String,
        problem: Option<Problem>,
    },
    /// The code came too late.
    Expired,
    /// It is complete; this is the value for the cookie.
    Session(String),
}

async fn check_password(
    state: &PageState,
    connection: BrowserConnection,
    form: &Form,
) -> Result<Step, LoginRefusal> {
    let name = form.text("name").trim().to_owned();
    let admin_state = state.sessions.admin_state(&name).await?;
    let login = AdminLoginAttempt::FirstFactor {
        name,
        password: Secret::new(form.text("password").to_owned()),
    };
    state.logins.check(&login, connection.peer).await?;
    let admin_state = admin_state.ok_or(LoginRefusal::Wrong)?;
    if !admin_state.has_second_factor {
        return state.sessions.open(&admin_state).map(Step::Session);
    }
    Ok(Step::Code {
        pending: state.sessions.await_code(&admin_state)?,
        problem: None,
    })
}

async fn check_code(
    state: &PageState,
    connection: BrowserConnection,
    pending: &str,
    form: &Form,
) -> Result<Step, LoginRefusal> {
    let Some(admin_state) = state.sessions.pending(pending).await? else {
        return Ok(Step::Expired);
    };
    let login = AdminLoginAttempt::SecondFactor {
        name: admin_state.principal.identity.to_string(),
        code: Secret::new(form.text("code").trim().to_owned()),
    };
    let problem = match state.logins.check(&login, connection.peer).await {
        Ok(_) => {
            state.sessions.end_pending(pending);
            return state.sessions.open(&admin_state).map(Step::Session);
        }
        Err(LoginRefusal::Wrong) => {
            let text = "the code is wrong or was used before; enter the next one";
            Problem::new(StatusCode::UNAUTHORIZED, text).about("code")
        }
        Err(why_not) => login_problem(why_not),
    };
    Ok(Step::Code {
        pending: pending.to_owned(),
        problem: Some(problem),
    })
}

fn status_of(problem: &Problem) -> StatusCode {
    match StatusCode::from_u16(problem.status) {
        // With 401 a browser would show its own password prompt.
        Ok(StatusCode::UNAUTHORIZED) | Err(_) => StatusCode::FORBIDDEN,
        Ok(status) => status,
    }
}

fn refused(to: &str, problem: &Problem) -> Response {
    document(
        "Log in",
        status_of(problem),
        None,
        &shown(to, Some(problem)),
    )
}

async fn log_out(
    State(state): State<PageState>,
    headers: HeaderMap,
    submitted: SubmittedForm,
) -> Response {
    let transport = submitted.user.transport;
    state.sessions.end(&headers, transport);
    with_cookie(see_other("/login"), transport, None)
}

fn with_cookie(mut response: Response, transport: Transport, secret: Option<&str>) -> Response {
    if let Ok(value) = HeaderValue::from_str(&cookie(transport, secret)) {
        response.headers_mut().append(header::SET_COOKIE, value);
    }
    response
}

/// The path to open after a login: never one of another site.
fn own_path(to: &str) -> &str {
    let is_own = to.starts_with('/')
        && !to.starts_with("//")
        && to
            .bytes()
            .all(|octet| octet.is_ascii_graphic() && octet != b'\\');
    if is_own { to } else { "/" }
}

fn shown(to: &str, problem: Option<&Problem>) -> Markup {
    html! {
        main #main tabindex="-1" {
            h1 { "Log in" }
            @if let Some(problem) = problem {
                (problem_markup(problem))
            }
            form method="post" action="/login" {
                input type="hidden" name="to" value=(own_path(to));
                fieldset {
                    legend { "cassmail administrator" }
                    label {
                        "Name"
                        input type="text" name="name" required autocomplete="username"
                            autocapitalize="none" spellcheck="false";
                    }
                    label {
                        "Password"
                        input type="password" name="password" required
                            autocomplete="current-password";
                    }
                    button { "Log in" }
                }
            }
            p.hint {
                "To create an administrator, run " code { "cassmail admin add" } " on the server."
            }
        }
    }
}

fn code_shown(to: &str, pending: &str, problem: Option<&Problem>) -> Markup {
    html! {
        main #main tabindex="-1" {
            h1 { "Log in" }
            @if let Some(problem) = problem {
                (problem_markup(problem))
            }
            form method="post" action="/login" {
                input type="hidden" name="to" value=(own_path(to));
                input type="hidden" name=(PENDING) value=(pending);
                label {
                    "Code of your authenticator app, or a recovery code"
                    input type="text" name="code" required autofocus autocomplete="one-time-code"
                        autocapitalize="none" spellcheck="false";
                }
                button { "Log in" }
            }
        }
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
