//! Serves the admin API over TCP: ports, TLS and authentication.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use anyhow::Context as _;
use axum::Router;
use cassmail_admin::{
    ByteStream, Handshake, HealthAccess, HttpListener, LoginAuthenticator, Monitoring, NoTls,
    Pages, RemoteAccess, Tls, Transport, remote_administration, serve_http,
};
use cassmail_net::TlsService;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, watch};

use super::app_context::AppContext;
use super::optional_port::OptionalPort;
use crate::exit::{Failure, Outcome};
use crate::wiring;

/// A future that serves one port until shutdown.
pub(crate) type ServingTask = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Opens the ports that are configured.
pub(crate) fn listen(
    context: &AppContext<'_>,
    monitoring: &Monitoring,
    stopped: &watch::Receiver<bool>,
) -> Outcome<Vec<ServingTask>> {
    let admin = &context.settings.admin;
    let connections = Arc::new(Semaphore::new(admin.max_connections as usize));
    let router = router(context, monitoring)?;
    let secured = tls(context)?;
    let with_tls = admin.listen.iter().filter_map(|address| {
        let tls = secured.clone()?;
        Some(("admin.listen", *address, tls))
    });
    let transport = if admin.tls_in_front {
        Transport::Secured
    } else {
        Transport::Clear
    };
    let in_clear: Arc<dyn Tls> = Arc::new(NoTls { transport });
    let without_tls = admin
        .listen_in_clear
        .iter()
        .map(|address| ("admin.listen_in_clear", *address, Arc::clone(&in_clear)));
    let mut served = Vec::new();
    for (setting, address, tls) in with_tls.chain(without_tls) {
        let port = OptionalPort {
            name: "admin",
            setting,
            address,
            bind: bind_tcp,
        };
        let (router, connections) = (router.clone(), Arc::clone(&connections));
        let handshake = context.settings.tls.handshake_timeout.0;
        served.push(port.serve(context, stopped, move |listener, stopped| {
            let port = HttpListener {
                listener,
                tls,
                connections,
                admission: None,
                handshake,
            };
            serve_http(port, router, stopped)
        })?);
    }
    Ok(served)
}

fn router(context: &AppContext<'_>, monitoring: &Monitoring) -> Outcome<Router> {
    let limits = wiring::server_options(context.settings, context.clock)?.limits;
    let logins = Arc::new(LoginAuthenticator {
        logins: Arc::clone(&context.services.admin_logins),
        metrics: Arc::clone(context.metrics),
    });
    let pages = Pages {
        logins: Arc::clone(&logins),
        hostname: crate::settings::hostname(context.settings).to_string(),
        first_steps: context.first_steps.cloned(),
    };
    let access = RemoteAccess {
        logins,
        health: if context.settings.admin.health_without_login {
            HealthAccess::Everyone
        } else {
            HealthAccess::LoggedIn
        },
        source_of: Arc::new(move |address| limits.source_of(address)),
    };
    let maintenance = Arc::clone(&context.opened.maintenance);
    let administered = context.administered();
    Ok(remote_administration(
        administered,
        maintenance,
        monitoring.clone(),
        access,
        pages,
    ))
}

/// TLS for HTTP; none if there is no certificate.
pub(crate) fn tls(context: &AppContext<'_>) -> Outcome<Option<Arc<dyn Tls>>> {
    let Some(certificates) = context.certificates else {
        return Ok(None);
    };
    let service = TlsService::new(certificates, &["http/1.1"]).map_err(Failure::configuration)?;
    Ok(Some(Arc::new(ServerTls(service))))
}

/// TLS with the certificates of the server, which a reload replaces.
struct ServerTls(TlsService);

impl Tls for ServerTls {
    fn expects_handshake(&self) -> bool {
        true
    }

    fn accept(&self, stream: TcpStream) -> Handshake<'_> {
        Box::pin(async move {
            let (stream, _) = self.0.accept(stream).await?;
            Ok(Box::new(stream) as Box<dyn ByteStream>)
        })
    }
}

pub(super) fn bind_tcp(port: &OptionalPort) -> Outcome<tokio::net::TcpListener> {
    let (setting, address) = (port.setting, port.address);
    let bound = std::net::TcpListener::bind(address).and_then(|listener| {
        listener.set_nonblocking(true)?;
        tokio::net::TcpListener::from_std(listener)
    });
    bound
        .with_context(|| format!("failed to listen on {address}; set {setting} to another address"))
        .map_err(Failure::unavailable)
}
