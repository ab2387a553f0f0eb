//! Sessions of the pages, from login until logout or a timeout.
//!
//! A session is 256 random bits in a cookie. The process keeps only their digest, so they cannot be
//! read from its memory, and loses all sessions when it ends. Permissions are read again for each
//! request. If an administrator is removed or gets a new password or second factor, their
//! sessions end at once, on all nodes.
//!
//! Between the password and the code of a second factor there is no session, only a pending login
//! whose secret is in the form for the code.
//!
//! Sessions are only for pages, and no login of the API: browsers send cookies by themselves, so
//! changes have to come from a form of a page.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use axum::http::HeaderMap;
use cassmail_mail::{Clock, Moment};
use cassmail_service::administration::administrators::{
    AdminIdentity, AdminLogins, AdminState, PasswordVersion, Principal, draw_secret,
};
use cassmail_store::directory::AdminName;
use cassmail_telemetry::{chain, event};
use parking_lot::{Mutex, MutexGuard};
use sha2::{Digest as _, Sha256};
use subtle::ConstantTimeEq as _;

use super::frame::Cookie;
use crate::access::LoginRefusal;
use crate::listen::Transport;

/// A session ends after this time without a request.
const IDLE_TIMEOUT: Duration = Duration::from_mins(30);

/// A session ends after this time in any case.
const MAX_SESSION_AGE: Duration = Duration::from_hours(12);

/// Open sessions of this process. Above that the least recently used one ends.
const MAX_SESSIONS: usize = 1000;

/// Open sessions of one administrator. Above that the least recently used one ends.
const MAX_SESSIONS_PER_ADMIN: usize = 20;

/// The time to enter the code after the password.
const CODE_TIMEOUT: Duration = Duration::from_mins(5);

/// The page where administrators set up their second factor.
const SET_UP_PATH: &str = "/self/second-factor";

type Digest = [u8; 32];

/// All sessions of this process.
pub(super) struct Sessions {
    logins: Arc<AdminLogins>,
    clock: Arc<dyn Clock>,
    open: Mutex<HashMap<Digest, Session>>,
    /// Logins that wait for their code.
    pending: Mutex<HashMap<Digest, Session>>,
}

#[derive(Clone)]
struct Session {
    name: AdminName,
    password: PasswordVersion,
    begun: Moment,
    used_at: Moment,
    /// The value that all forms of its pages contain.
    form_token: String,
    /// The message for the next page.
    notice: Option<String>,
}

/// A session that is still valid.
pub(super) struct ResumedSession {
    pub(super) principal: Principal,
    pub(super) form_token: String,
    /// Whether a second factor is required and not set up.
    lacks_second_factor: bool,
    /// The key of the session.
    key: Digest,
}

impl Sessions {
    pub(super) fn new(logins: Arc<AdminLogins>, clock: Arc<dyn Clock>) -> Self {
        Self {
            logins,
            clock,
            open: Mutex::default(),
            pending: Mutex::default(),
        }
    }

    /// Reads an administrator before the password is verified: if the password is changed
    /// meanwhile, the session is not valid.
    pub(super) async fn admin_state(&self, name: &str) -> Result<Option<AdminState>, LoginRefusal> {
        let Ok(name) = name.parse() else {
            return Ok(None);
        };
        self.read(&name).await
    }

    /// Opens a session and returns the value for its cookie.
    pub(super) fn open(&self, admin_state: &AdminState) -> Result<String, LoginRefusal> {
        self.insert(&self.open, admin_state)
    }

    /// Remembers a correct password, and returns the value for the form that asks for the code.
    pub(super) fn await_code(&self, admin_state: &AdminState) -> Result<String, LoginRefusal> {
        self.insert(&self.pending, admin_state)
    }

    /// The administrator of a pending login; none if it has expired, or the password was changed.
    pub(super) async fn pending(&self, secret: &str) -> Result<Option<AdminState>, LoginRefusal> {
        let found = self.pending.lock().get(&digest(secret)).cloned();
        let now = self.clock.now();
        let Some(login) = found.filter(|one| now.since(one.begun) < CODE_TIMEOUT) else {
            return Ok(None);
        };
        let admin_state = self.read(&login.name).await?;
        Ok(admin_state.filter(|now| now.password == login.password))
    }

    /// Ends a pending login.
    pub(super) fn end_pending(&self, secret: &str) {
        self.pending.lock().remove(&digest(secret));
    }

    fn insert(
        &self,
        table: &Mutex<HashMap<Digest, Session>>,
        admin_state: &AdminState,
    ) -> Result<String, LoginRefusal> {
        let AdminIdentity::Administrator(name) = &admin_state.principal.identity else {
            return Err(LoginRefusal::Wrong);
        };
        let (secret, form_token) = (draw()?, draw()?);
        let now = self.clock.now();
        let session = Session {
            name: name.clone(),
            password: admin_state.password,
            begun: now,
            used_at: now,
            form_token,
            notice: None,
        };
        let mut open = table.lock();
        open.retain(|_, one| one.is_valid(now));
        make_room(&mut open, |one| one.name == *name, MAX_SESSIONS_PER_ADMIN);
        make_room(&mut open, |_| true, MAX_SESSIONS);
        open.insert(digest(&secret), session);
        Ok(secret)
    }

    /// Ends the session that the cookie names.
    pub(super) fn end(&self, headers: &HeaderMap, transport: Transport) {
        for secret in cookie(transport).values(headers) {
            self.lock().remove(&digest(secret));
        }
    }

    /// Returns the session of a request; none if it does not exist or has ended. The request only
    /// keeps the session open if `is_at_work`.
    pub(super) async fn resume(
        &self,
        headers: &HeaderMap,
        transport: Transport,
        is_at_work: bool,
    ) -> Option<Result<ResumedSession, LoginRefusal>> {
        let found = cookie(transport).values(headers).find_map(|secret| {
            let key = digest(secret);
            Some((key, self.find(&key, is_at_work)?))
        });
        let (key, session) = found?;
        let admin_state = match self.read(&session.name).await {
            Ok(admin_state) => admin_state,
            Err(refused) => return Some(Err(refused)),
        };
        let Some(admin_state) = admin_state.filter(|now| now.password == session.password) else {
            self.lock().remove(&key);
            return None;
        };
        Some(Ok(ResumedSession {
            lacks_second_factor: !admin_state.has_second_factor
                && self.logins.second_factors().is_required(),
            principal: admin_state.principal,
            form_token: session.form_token,
            key,
        }))
    }

    /// Stores a message for the next page.
    pub(super) fn set_notice(&self, resumed: &ResumedSession, text: String) {
        if let Some(session) = self.lock().get_mut(&resumed.key) {
            session.notice = Some(text);
        }
    }

    /// Takes the message for this page.
    pub(super) fn take_notice(&self, resumed: &ResumedSession) -> Option<String> {
        self.lock().get_mut(&resumed.key)?.notice.take()
    }

    /// Finds a valid session, and notes when it was used.
    fn find(&self, key: &Digest, is_used: bool) -> Option<Session> {
        let now = self.clock.now();
        let mut open = self.lock();
        let session = open.get_mut(key)?;
        if !session.is_valid(now) {
            open.remove(key);
            return None;
        }
        if is_used {
            session.used_at = now;
        }
        Some(session.clone())
    }

    async fn read(&self, name: &AdminName) -> Result<Option<AdminState>, LoginRefusal> {
        self.logins.admin_state(name).await.map_err(|error| {
            tracing::error!(
                event = event::STORE_OPERATION_FAILED,
                error = %chain(&error)
            );
            LoginRefusal::Unavailable
        })
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Digest, Session>> {
        self.open.lock()
    }
}

impl ResumedSession {
    /// The page to show in place of `path`: without a required second factor, only its set-up and
    /// the logout are open.
    pub(super) fn detour(&self, path: &str) -> Option<&'static str> {
        let rest = path.strip_prefix(SET_UP_PATH);
        let is_set_up = rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        (self.lacks_second_factor && !is_set_up && path != "/logout").then_some(SET_UP_PATH)
    }

    /// Whether a form came from a page of this session.
    pub(super) fn owns_form(&self, form_token: &str) -> bool {
        bool::from(self.form_token.as_bytes().ct_eq(form_token.as_bytes()))
    }
}

impl Session {
    fn is_valid(&self, now: Moment) -> bool {
        now.since(self.used_at) < IDLE_TIMEOUT && now.since(self.begun) < MAX_SESSION_AGE
    }
}

/// Ends the least recently used sessions until there is room for one more.
fn make_room(open: &mut HashMap<Digest, Session>, counts: impl Fn(&Session) -> bool, max: usize) {
    let mut counted: Vec<_> = open
        .iter()
        .filter(|(_, one)| counts(one))
        .map(|(key, one)| (one.used_at, *key))
        .collect();
    counted.sort_unstable();
    let too_many = (counted.len() + 1).saturating_sub(max);
    for (_, key) in counted.into_iter().take(too_many) {
        open.remove(&key);
    }
}

/// The cookie of a session. Without TLS, other hosts of the domain can set it, too.
pub(super) fn cookie(transport: Transport) -> Cookie {
    match transport {
        Transport::Secured => Cookie("__Host-cassmail"),
        Transport::Clear => Cookie("cassmail"),
    }
}

fn digest(secret: &str) -> Digest {
    Sha256::digest(secret.as_bytes()).into()
}

fn draw() -> Result<String, LoginRefusal> {
    draw_secret().map_err(|_| LoginRefusal::Unavailable)
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderValue, header};
    use axum::response::Response;

    use super::*;

    #[test]
    fn session_cookies_are_found_among_other_cookies() {
        let mut headers = HeaderMap::new();
        let field =
            HeaderValue::from_static("a=1; __Host-cassmail=x; cassmail=y;__Host-cassmail=z");
        headers.append(header::COOKIE, field);
        let of = |transport| cookie(transport).values(&headers).collect::<Vec<_>>();
        assert_eq!(of(Transport::Secured), ["x", "z"]);
        assert_eq!(of(Transport::Clear), ["y"]);
    }

    #[test]
    fn cookies_are_restricted_to_this_host() {
        let field = |transport, value| {
            let mut response = Response::default();
            cookie(transport).set(&mut response, value);
            response.headers()[header::SET_COOKIE].clone()
        };
        assert_eq!(
            field(Transport::Secured, Some("x")),
            "__Host-cassmail=x; Path=/; HttpOnly; SameSite=Strict; Secure"
        );
        assert_eq!(
            field(Transport::Clear, None),
            "cassmail=; Path=/; HttpOnly; SameSite=Strict; Max-Age=0"
        );
    }
}
