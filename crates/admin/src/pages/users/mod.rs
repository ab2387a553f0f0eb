//! The users' page on the public port, where the owner of a mailbox changes their own account.
//!
//! As the pages of administrators, it calls the API in the same process, so the same checks and the
//! audit log apply. [`User`] makes these calls, and alone fills in the account: it takes that from
//! the session, and no path or form of this page names one.

mod app_passwords;
mod dispatch;
mod filtered_mail;
mod folders;
mod forwarding;
mod home;
mod login;
mod mail_programs;
mod password;
mod senders;
mod user;
mod vacation;

use std::net::IpAddr;
use std::sync::Arc;

use axum::Router;
use axum::middleware::from_fn;
use axum::routing::{get, post};
use cassmail_service::Source;

use super::add_page_headers;
use super::frame::{ApiClient, Page, Tab, assets, see_other};
use crate::public::ClientSettings;
use crate::server::AdminServices;
use dispatch::{form, page};
use user::{SentForm, User};

/// What the users' page needs besides the API.
#[derive(Clone)]
pub struct UserPageOptions {
    /// The name of this server.
    pub hostname: String,
    /// What users enter in their mail programs.
    pub client_settings: Arc<ClientSettings>,
    /// The source of an IP address, by which logins are throttled.
    pub source_of: Arc<dyn Fn(IpAddr) -> Source + Send + Sync>,
}

/// The shared state of the page.
struct Site {
    options: UserPageOptions,
    services: AdminServices,
    api_client: ApiClient,
}

/// All paths of the page. Each form names the page that shows its refusal.
pub(crate) fn routes(
    options: UserPageOptions,
    services: AdminServices,
    api_client: ApiClient,
) -> Router {
    let site = Site {
        options,
        services,
        api_client,
    };
    Router::new()
        .route("/login", get(login::show).post(login::log_in))
        .route("/logout", post(login::log_out))
        .route("/", page(home::show))
        .route("/folders", page(folders::show))
        .route("/mail-programs", page(mail_programs::show))
        .route("/mail.mobileconfig", get(mail_programs::apple_profile))
        .route("/password", page(password::show))
        .route("/password", form(password::change, password::show))
        .route("/app-passwords", page(app_passwords::show))
        .route(
            "/app-passwords",
            form(app_passwords::create, app_passwords::show),
        )
        .route(
            "/app-passwords/remove",
            form(app_passwords::remove, app_passwords::show),
        )
        .route("/vacation", page(vacation::show))
        .route("/vacation", form(vacation::set, vacation::show))
        .route("/vacation/end", form(vacation::end, vacation::show))
        .route("/forwarding", page(forwarding::show))
        .route("/forwarding", form(forwarding::send_code, forwarding::show))
        .route(
            "/forwarding/confirm",
            form(forwarding::confirm, forwarding::show),
        )
        .route("/forwarding/end", form(forwarding::end, forwarding::show))
        .route("/senders", page(senders::show))
        .route("/senders", form(senders::add, senders::show))
        .route("/senders/remove", form(senders::remove, senders::show))
        .route("/marks", page(senders::show_marks))
        .route("/marks", form(senders::set_marks, senders::show_marks))
        .route("/filtered", page(filtered_mail::show))
        // The address of a form, loaded after that was refused.
        .method_not_allowed_fallback(async || see_other("/"))
        .with_state(Arc::new(site))
        .merge(assets::routes())
        .layer(from_fn(add_page_headers))
}

/// A page below the first one.
fn page_below_home(title: &str) -> Page {
    Page::new(Tab::None, title).below("/", "Your mailbox")
}
