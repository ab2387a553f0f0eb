//! Opens the public web port: its addresses, TLS and limits.

use std::net::SocketAddr;
use std::sync::Arc;

use anyhow::Context as _;
use axum::Router;
use cassmail_acme::Acme;
use cassmail_admin::{
    Admission, Challenges, HttpListener, NoTls, PublicSite, Tls, Transport, public_routes,
    serve_http,
};
use cassmail_admin::{Monitoring, UserPageOptions, user_page};
use cassmail_config::Web;
use cassmail_mail::Network;
use cassmail_net::SourceGate;
use tokio::sync::{Semaphore, watch};

use super::app_context::AppContext;
use super::http::{self, ServingTask};
use super::listeners::listen_failure;
use super::optional_port::OptionalPort;
use crate::exit::{Failure, Outcome};
use crate::wiring;

/// Opens the addresses that are configured.
pub(crate) fn listen(
    context: &AppContext<'_>,
    monitoring: &Monitoring,
    stopped: &watch::Receiver<bool>,
) -> Outcome<Vec<ServingTask>> {
    let web = &context.settings.web;
    let router = router(context, monitoring)?;
    let in_clear: Arc<dyn Tls> = Arc::new(NoTls {
        transport: Transport::Clear,
    });
    let mut served = Vec::new();
    for (name, setting, addresses, tls) in [
        ("https", "web.listen", &web.listen, http::tls(context)?),
        (
            "http",
            "web.listen_in_clear",
            &web.listen_in_clear,
            Some(in_clear),
        ),
    ] {
        let Some(tls) = tls else { continue };
        // Each has limits of its own, so that visitors of the page keep no authority out.
        let connections = Arc::new(Semaphore::new(web.max_connections as usize));
        let admission = admission(name, context)?;
        for &address in addresses {
            let bind = |port: &OptionalPort| {
                cassmail_net::bind(port.name, port.address).map_err(|error| listen_failure(&error))
            };
            let port = OptionalPort {
                name,
                setting,
                address,
                bind,
            };
            let (router, tls, connections) = (router.clone(), tls.clone(), connections.clone());
            let admission = Some(Arc::clone(&admission));
            let handshake = context.settings.tls.handshake_timeout.0;
            served.push(port.serve(context, stopped, move |listener, stopped| {
                let port = HttpListener {
                    listener,
                    tls,
                    connections,
                    admission,
                    handshake,
                };
                serve_http(port, router, stopped)
            })?);
        }
    }
    Ok(served)
}

fn router(context: &AppContext<'_>, monitoring: &Monitoring) -> Outcome<Router> {
    let web = &context.settings.web;
    let own_port = web.listen.first().map(SocketAddr::port);
    Ok(public_routes(PublicSite {
        challenges: context.acme.cloned().map(challenges),
        https_port: if web.tls_in_front {
            Some(443)
        } else {
            own_port
        },
        trusted_proxies: trusted_proxies(web)?,
        client_settings: Arc::clone(context.client_settings),
        administration: context.services.administration.clone(),
        user_page: user_page_routes(context, monitoring)?,
    }))
}

fn challenges(acme: Arc<Acme>) -> Challenges {
    Arc::new(move |token| {
        let acme = Arc::clone(&acme);
        Box::pin(async move { acme.answer(&token).await })
    })
}

fn user_page_routes(context: &AppContext<'_>, monitoring: &Monitoring) -> Outcome<Router> {
    let limits = wiring::server_options(context.settings, context.clock)?.limits;
    let options = UserPageOptions {
        hostname: crate::settings::hostname(context.settings).to_string(),
        client_settings: Arc::clone(context.client_settings),
        source_of: Arc::new(move |address| limits.source_of(address)),
    };
    let maintenance = Arc::clone(&context.opened.maintenance);
    Ok(user_page(
        context.administered(),
        maintenance,
        monitoring.clone(),
        options,
    ))
}

fn trusted_proxies(web: &Web) -> Outcome<Vec<Network>> {
    let trusted = web.trusted_proxies.iter().filter(|_| web.tls_in_front);
    let networks: Result<_, _> = trusted.map(|text| text.parse()).collect();
    let networks = networks.context("web.trusted_proxies");
    networks.map_err(Failure::configuration)
}

/// The limits per source. A proxy connects for all of its clients, so it is exempt.
fn admission(name: &'static str, context: &AppContext<'_>) -> Outcome<Admission> {
    let mut limits = wiring::server_options(context.settings, context.clock)?.limits;
    limits
        .exempt
        .extend(trusted_proxies(&context.settings.web)?);
    let gate = SourceGate::new(name, limits, context.clock.clone());
    Ok(Arc::new(move |client| Some(Box::new(gate.admit(client)?))))
}
