//! The user of a request, and the calls that the page makes for them.

use std::sync::{Arc, OnceLock};

use axum::extract::{FromRequest, FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::Response;
use cassmail_mail::Address;
use cassmail_service::administration::administrators::Principal;
use cassmail_service::{UserPageError, UserPageService, UserSession, WebClient};
use cassmail_store::directory::{DomainAccess, Rights, Scope};
use percent_encoding::percent_decode_str;
use subtle::ConstantTimeEq as _;

use super::Site;
use super::dispatch::{NOTICE_COOKIE, SESSION_COOKIE};
use crate::access::Origin;
use crate::api::{Answer, ClientRequest, Endpoint, Input, PathVariable};
use crate::pages::frame::{
    ApiCaller, FORM_TOKEN, Refusal, Typed, check_origin, client_address, foreign_form, see_other,
};
use crate::pages::parts::{Field, Form};
use crate::problem::Problem;

/// Maximum size of a form in bytes: the longest vacation reply, with each of its bytes escaped.
const MAX_FORM_SIZE: usize = 64 * 1024;

/// The field in which the user repeats their password.
const CURRENT_PASSWORD: &str = "current_password";

/// A request with a valid session.
#[derive(Clone)]
pub(super) struct User {
    pub(super) site: Arc<Site>,
    pub(super) session: Arc<UserSession>,
    pub(super) client: WebClient,
    /// The result of the last change, if this is the page after it.
    pub(super) notice: Option<String>,
    /// The form that was refused, if the page is shown again for that.
    pub(super) refusal: Option<Arc<Refusal>>,
    /// The target of a forward that its owner has confirmed in this request.
    pub(super) confirmed_target: Option<Address>,
    /// The token of a session that replaces this one with the response.
    pub(super) next_token: Arc<OnceLock<String>>,
}

/// A form from a page of the session.
#[derive(Clone)]
pub(super) struct SentForm {
    pub(super) user: User,
    pub(super) typed: Arc<Typed>,
}

impl Site {
    pub(super) fn client(&self, request: &Parts) -> Result<WebClient, Problem> {
        let address = client_address(request)?.ip();
        let source = (self.options.source_of)(address);
        Ok(WebClient { address, source })
    }

    /// The session that the cookie of a request names, if that is valid.
    pub(super) async fn session(&self, request: &Parts) -> Result<Option<UserSession>, Problem> {
        let token = SESSION_COOKIE.values(&request.headers).next();
        Ok(self
            .services
            .user_page
            .resume(token.unwrap_or_default())
            .await?)
    }
}

impl FromRequestParts<Arc<Site>> for User {
    type Rejection = Response;

    async fn from_request_parts(request: &mut Parts, site: &Arc<Site>) -> Result<Self, Response> {
        let refused = |problem| site.problem_page(problem);
        let is_form = request.method == Method::POST;
        if is_form {
            check_origin(request).map_err(refused)?;
        }
        let Some(session) = site.session(request).await.map_err(refused)? else {
            let is_lost = is_form && request.uri.path() != "/logout";
            return Err(see_other(if is_lost { "/login?unsaved" } else { "/login" }));
        };
        let notice = NOTICE_COOKIE.values(&request.headers).next();
        let notice = notice.filter(|text| !text.is_empty());
        Ok(Self {
            site: Arc::clone(site),
            session: Arc::new(session),
            client: site.client(request).map_err(refused)?,
            notice: notice.map(|text| percent_decode_str(text).decode_utf8_lossy().into_owned()),
            refusal: None,
            confirmed_target: None,
            next_token: Arc::default(),
        })
    }
}

impl FromRequest<Arc<Site>> for SentForm {
    type Rejection = Response;

    async fn from_request(request: Request, site: &Arc<Site>) -> Result<Self, Response> {
        let (mut parts, body) = request.into_parts();
        // The body first: a client can hold it back until its session has ended.
        let typed = Typed::read_fields(body, MAX_FORM_SIZE, &*site.services.clock).await;
        let user = User::from_request_parts(&mut parts, site).await?;
        let typed = typed.map_err(|problem| site.problem_page(problem))?;
        let (sent, own) = (typed.text(FORM_TOKEN), &user.session.form_token);
        if !bool::from(sent.as_bytes().ct_eq(own.as_bytes())) {
            return Err(site.problem_page(foreign_form()));
        }
        let typed = Arc::new(typed);
        Ok(Self { user, typed })
    }
}

impl User {
    pub(super) fn service(&self) -> &UserPageService {
        &self.site.services.user_page
    }

    pub(super) fn address(&self) -> String {
        self.session.address.to_string()
    }

    /// Makes a call about the user's account.
    pub(super) async fn call<In: Input, Out: Answer>(
        &self,
        endpoint: &Endpoint<Address, In, Out>,
        input: &In,
    ) -> Result<Out, Problem> {
        self.send(endpoint.request([&self.address()], input)).await
    }

    /// Makes a call about a part of the user's account, such as an app password.
    pub(super) async fn call_for<Part: PathVariable, In: Input, Out: Answer>(
        &self,
        endpoint: &Endpoint<(Address, Part), In, Out>,
        part: &str,
        input: &In,
    ) -> Result<Out, Problem> {
        self.send(endpoint.request([&self.address(), part], input))
            .await
    }

    async fn send<Out: Answer>(&self, request: ClientRequest) -> Result<Out, Problem> {
        let caller = ApiCaller {
            principal: Principal {
                identity: self.session.identity(),
                rights: self.rights(),
                password_epoch: None,
            },
            origin: Origin(self.client.address.to_string()),
        };
        Ok(self
            .site
            .api_client
            .call(&caller, request, None)
            .await?
            .shown)
    }

    /// The least with which the gate lets the calls pass.
    fn rights(&self) -> Rights {
        let target = self.confirmed_target.as_ref();
        let addresses = target.into_iter().chain([&self.session.address]);
        let domains = addresses.map(|address| address.domain().clone()).collect();
        let scopes = [Scope::AccountsRead, Scope::AccountsWrite].into_iter();
        let scopes = scopes.chain(target.map(|_| Scope::ForwardsWrite));
        Rights::of_scopes(scopes, DomainAccess::Domains(domains))
    }

    pub(super) fn form(&self, action: &str) -> Form<'_> {
        Form::new(
            action.to_owned(),
            &self.session.form_token,
            self.refusal.as_deref(),
        )
    }
}

/// The field that [`SentForm::check_password`] reads.
pub(super) fn password_field(label: &str) -> Field<'_> {
    Field::of_kind("password", CURRENT_PASSWORD, label).autocomplete("current-password")
}

impl SentForm {
    /// Checks that the user knows the password, and has not only found a session.
    pub(super) async fn check_password(&self) -> Result<(), Problem> {
        let (user, password) = (&self.user, self.typed.text(CURRENT_PASSWORD));
        match user
            .service()
            .check_password(&user.session, password, user.client)
            .await
        {
            Err(UserPageError::WrongLogin) => {
                Err(Problem::invalid(CURRENT_PASSWORD, "wrong password"))
            }
            other => Ok(other?),
        }
    }
}

impl From<UserPageError> for Problem {
    fn from(error: UserPageError) -> Self {
        use UserPageError as E;
        let status = match error {
            E::Administration(error) => return error.into(),
            E::UnreachableTarget(_) | E::ForeignTarget(_) => {
                return Self::invalid("targets", error);
            }
            E::WrongCode => return Self::invalid("code", error),
            E::WrongLogin | E::Closed | E::ForwardingOff | E::Moving | E::LdapPassword => {
                StatusCode::FORBIDDEN
            }
            E::TooManyLogins | E::TooManyRequests | E::TooManyCodes => {
                StatusCode::TOO_MANY_REQUESTS
            }
            E::LoginUnavailable => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, error.to_string())
    }
}
