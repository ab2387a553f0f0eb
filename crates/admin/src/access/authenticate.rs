//! Authenticates requests over TCP: by passwords and tokens in the header (RFC 7617, RFC 6750).

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse as _, Response};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use cassmail_mail::Secret;
use cassmail_service::Source;
use cassmail_service::administration::administrators::{
    AdminIdentity, AdminLoginAttempt, AdminLoginFailure, AdminLogins, Principal,
};
use cassmail_store::directory::{DomainAccess, Rights};
use cassmail_telemetry::{Label as _, Metrics, chain, event};

use super::caller::{Origin, login_required};
use crate::problem::Problem;

/// The peer that tries to log in.
#[derive(Debug, Clone, Copy)]
pub struct LoginPeer {
    /// The address of the peer.
    pub address: SocketAddr,
    /// The source to which limits count the peer.
    pub source: Source,
}

/// Why a login was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginRefusal {
    /// The name, password or token is wrong.
    Wrong,
    /// Too many failed logins from this source or for this name.
    TooMany,
    /// After wrong codes of the second factor, the next one is checked in this many seconds.
    CodeTooEarly(u64),
    /// The login cannot be checked now.
    Unavailable,
}

/// Whether `/healthz` and `/readyz` need a login.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthAccess {
    /// Everyone who reaches the port can read them.
    Everyone,
    /// They need a login.
    LoggedIn,
}

/// The options for access over TCP.
#[derive(Clone)]
pub struct RemoteAccess {
    /// Checks the login of each request.
    pub logins: Arc<LoginAuthenticator>,
    /// Whether health can be read without a login.
    pub health: HealthAccess,
    /// Maps an address to its source.
    pub source_of: Arc<dyn Fn(IpAddr) -> Source + Send + Sync>,
}

/// Authenticates with the names, passwords and tokens in the store.
pub struct LoginAuthenticator {
    /// Verifies them.
    pub logins: Arc<AdminLogins>,
    /// Counts refused logins.
    pub metrics: Arc<Metrics>,
}

/// Requires a login for all requests to this router.
pub(crate) fn with_login(router: Router, access: RemoteAccess) -> Router {
    router.layer(from_fn_with_state(access, require_login))
}

async fn require_login(
    State(access): State<RemoteAccess>,
    request: Request,
    next: Next,
) -> Response {
    let (parts, body) = request.into_parts();
    let principal = match access.authenticate(&parts).await {
        Ok(principal) => principal,
        Err(problem) => return refuse(&problem.0, problem.1),
    };
    let mut request = Request::from_parts(parts, body);
    let peer = request.extensions().get::<SocketAddr>().copied();
    let origin = peer.map_or_else(String::new, |peer| peer.ip().to_string());
    request.extensions_mut().insert(Origin(origin));
    request.extensions_mut().insert(principal);
    let mut response = next.run(request).await;
    add_security_headers(response.headers_mut());
    response
}

/// A problem, and the header that goes with it.
type RefusalAnswer = (Problem, Option<(header::HeaderName, &'static str)>);

fn refuse(problem: &Problem, header: Option<(header::HeaderName, &'static str)>) -> Response {
    let mut response = problem.clone().into_response();
    if let Some((name, value)) = header {
        let value = HeaderValue::from_static(value);
        response.headers_mut().insert(name, value);
    }
    add_security_headers(response.headers_mut());
    response
}

impl RemoteAccess {
    async fn authenticate(&self, request: &Parts) -> Result<Principal, RefusalAnswer> {
        let headers = &request.headers;
        if !request.method.is_safe() && is_cross_site(headers) {
            let text = "request refused: it comes from a page of another website";
            return Err((Problem::new(StatusCode::FORBIDDEN, text), None));
        }
        let is_health = matches!(request.uri.path(), "/healthz" | "/readyz");
        if is_health && self.health == HealthAccess::Everyone {
            return Ok(health_reader());
        }
        // Set when the connection was accepted.
        let peer = request.extensions.get::<SocketAddr>().copied();
        let peer = peer.ok_or_else(|| (login_required(), None))?;
        let peer = LoginPeer {
            address: peer,
            source: (self.source_of)(peer.ip()),
        };
        let field = headers.get(header::AUTHORIZATION);
        let login = field.and_then(|field| read_login(field.to_str().ok()?));
        let login = login.ok_or_else(|| login_problem(LoginRefusal::Wrong))?;
        self.logins.check(&login, peer).await.map_err(login_problem)
    }
}

fn login_problem(refused: LoginRefusal) -> RefusalAnswer {
    match refused {
        LoginRefusal::Wrong => {
            let methods = "Basic realm=\"cassmail\", charset=\"UTF-8\", Bearer realm=\"cassmail\"";
            (login_required(), Some((header::WWW_AUTHENTICATE, methods)))
        }
        LoginRefusal::TooMany | LoginRefusal::CodeTooEarly(_) => {
            let text = "too many failed logins from your address; try again in a few minutes";
            let problem = Problem::new(StatusCode::TOO_MANY_REQUESTS, text);
            (problem, Some((header::RETRY_AFTER, "300")))
        }
        LoginRefusal::Unavailable => {
            let text = "login is temporarily unavailable; try again later";
            let problem = Problem::new(StatusCode::SERVICE_UNAVAILABLE, text);
            (problem, Some((header::RETRY_AFTER, "5")))
        }
    }
}

/// Without a login: may only read the health.
fn health_reader() -> Principal {
    Principal {
        identity: AdminIdentity::Anonymous,
        password_epoch: None,
        rights: Rights::of_scopes([], DomainAccess::Domains(std::collections::BTreeSet::new())),
    }
}

/// Whether a request comes from a page of another site. Browsers tell, programs do not. A browser
/// adds a stored password by itself, so other sites must not be able to send requests.
pub(crate) fn is_cross_site(headers: &HeaderMap) -> bool {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    if let Some(site) = text("sec-fetch-site") {
        return !matches!(site, "same-origin" | "none");
    }
    match (text("origin"), text("host")) {
        (None, _) => false,
        (Some(origin), Some(host)) => {
            let own = origin.split_once("://").map(|(_, own)| own);
            own != Some(host)
        }
        (Some(_), None) => true,
    }
}

/// Headers against caching, and against other uses of an answer by web pages.
pub(crate) fn add_security_headers(headers: &mut HeaderMap) {
    let fields = [
        (header::CACHE_CONTROL, "no-store"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::X_FRAME_OPTIONS, "DENY"),
        (header::REFERRER_POLICY, "no-referrer"),
        (
            header::CONTENT_SECURITY_POLICY,
            "default-src 'none'; frame-ancestors 'none'",
        ),
    ];
    for (name, value) in fields {
        // Headers of the handler have priority.
        headers
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
}

impl LoginAuthenticator {
    pub(crate) async fn check(
        &self,
        login: &AdminLoginAttempt,
        peer: LoginPeer,
    ) -> Result<Principal, LoginRefusal> {
        let failure = match self.logins.check(login, peer.source).await {
            Ok(principal) => return Ok(principal),
            Err(failure) => failure,
        };
        let client = peer.address.ip();
        let reason = match &failure {
            AdminLoginFailure::Wrong(reason) => (*reason).to_owned(),
            AdminLoginFailure::TooMany(limit) => {
                self.metrics.limit_refusals_total.of(*limit).inc();
                limit.text().to_owned()
            }
            AdminLoginFailure::CodeTooEarly(_) => "too many wrong codes".to_owned(),
            AdminLoginFailure::Store(error) => chain(error).to_string(),
            AdminLoginFailure::Password(error) => chain(error).to_string(),
            AdminLoginFailure::SecondFactor(error) => error.to_string(),
        };
        tracing::info!(
            event = event::ADMIN_LOGIN_REFUSED,
            client.address = %client,
            name = login.name(),
            reason,
        );
        Err(match failure {
            AdminLoginFailure::Wrong(_) => LoginRefusal::Wrong,
            AdminLoginFailure::TooMany(_) => LoginRefusal::TooMany,
            AdminLoginFailure::CodeTooEarly(wait) => LoginRefusal::CodeTooEarly(wait.as_secs()),
            AdminLoginFailure::Store(_)
            | AdminLoginFailure::Password(_)
            | AdminLoginFailure::SecondFactor(_) => LoginRefusal::Unavailable,
        })
    }
}

/// RFC 7617 2, RFC 6750 2.1.
fn read_login(field: &str) -> Option<AdminLoginAttempt> {
    let (scheme, rest) = field.split_once(' ')?;
    let rest = rest.trim();
    if scheme.eq_ignore_ascii_case("bearer") {
        return Some(AdminLoginAttempt::Token(Secret::new(rest.to_owned())));
    }
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    let both = BASE64_STANDARD.decode(rest).ok()?;
    let both = Secret::new(String::from_utf8(both).ok()?);
    let (name, password) = both.expose().split_once(':')?;
    Some(AdminLoginAttempt::Password {
        name: name.to_owned(),
        password: Secret::new(password.to_owned()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(fields: &[(&'static str, &'static str)]) -> HeaderMap {
        let field = |&(name, value): &(&'static str, &'static str)| {
            (
                header::HeaderName::from_static(name),
                HeaderValue::from_static(value),
            )
        };
        fields.iter().map(field).collect()
    }

    #[test]
    fn cross_site_changes_are_detected() {
        let elsewhere = |fields: &[_]| is_cross_site(&headers(fields));
        assert!(!elsewhere(&[]));
        assert!(!elsewhere(&[
            ("sec-fetch-site", "same-origin"),
            ("origin", "https://x")
        ]));
        assert!(!elsewhere(&[("sec-fetch-site", "none")]));
        assert!(elsewhere(&[("sec-fetch-site", "cross-site")]));
        assert!(elsewhere(&[("sec-fetch-site", "same-site")]));
        assert!(!elsewhere(&[
            ("origin", "https://mx.example:2443"),
            ("host", "mx.example:2443")
        ]));
        assert!(elsewhere(&[
            ("origin", "https://evil.example"),
            ("host", "mx.example")
        ]));
        assert!(elsewhere(&[("origin", "null"), ("host", "mx.example")]));
        assert!(elsewhere(&[("origin", "https://mx.example")]));
    }

    #[test]
    fn credentials_are_read_from_the_header() {
        let token = read_login("bearer abc");
        assert!(matches!(token, Some(AdminLoginAttempt::Token(t)) if t.expose() == "abc"));
        let basic = read_login("Basic YWxpY2U6YTpi");
        assert!(
            matches!(basic, Some(AdminLoginAttempt::Password { name, password })
            if name == "alice" && password.expose() == "a:b")
        );
        for wrong in [
            "",
            "Basic",
            "Basic !",
            "Basic YWxpY2U=",
            "Digest x",
            "Basic /w==",
        ] {
            assert!(read_login(wrong).is_none(), "{wrong}");
        }
    }
}
