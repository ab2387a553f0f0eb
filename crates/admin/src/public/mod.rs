//! The public web port: what anybody on the internet may ask.
//!
//! It has a router of its own, so no mistake in a permission can open the administration here.
//! [`proxies`] finds out who asks and whether by TLS, and [`redirect`] sends requests without TLS
//! to the port that has it.

mod apple_profile;
mod autoconfig;
mod challenges;
mod client_settings;
mod proxies;
mod redirect;
mod sts_policy;

use std::sync::Arc;

use axum::Router;
use axum::http::StatusCode;
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::Response;
use cassmail_mail::Network;
use cassmail_service::Administration;

pub(crate) use apple_profile::APPLE_PROFILE_TYPE;
pub use challenges::Challenges;
pub use client_settings::{ClientPort, ClientSettings, PortSecurity, PublicPort};

use crate::access::add_security_headers;

/// What the public port serves.
#[derive(Clone)]
pub struct PublicSite {
    /// None if the server orders no certificates.
    pub challenges: Option<Challenges>,
    /// The port at which browsers reach it by TLS; none if there is none.
    pub https_port: Option<u16>,
    /// The networks of proxies in front that have TLS.
    pub trusted_proxies: Vec<Network>,
    /// What users enter in their mail programs.
    pub client_settings: Arc<ClientSettings>,
    /// Knows the MTA-STS policies of the domains.
    pub administration: Administration,
    /// The routes of [`user_page`](crate::user_page).
    pub user_page: Router,
}

/// The routes of the public port, for its addresses with TLS and without.
pub fn public_routes(site: PublicSite) -> Router {
    let over_tls = Router::new()
        .merge(autoconfig::routes(&site.client_settings))
        .merge(site.user_page)
        .fallback(async || (StatusCode::NOT_FOUND, "Not found.\n"))
        .layer(from_fn_with_state(site.https_port, redirect::to_tls));
    let proxies: Arc<[Network]> = site.trusted_proxies.into();
    over_tls
        .merge(sts_policy::routes(site.administration))
        .merge(challenges::routes(site.challenges))
        .layer(from_fn_with_state(proxies, proxies::find_client))
        .layer(map_response(with_security_headers))
}

async fn with_security_headers(mut response: Response) -> Response {
    add_security_headers(response.headers_mut());
    response
}
