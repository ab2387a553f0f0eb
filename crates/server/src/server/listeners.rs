//! Opens the listeners for mail: addresses, sockets of systemd, TLS and protocol.

use std::sync::Arc;

use arc_swap::ArcSwap;
use cassmail_admin::ClientSettings;
use cassmail_config::{Listener, Settings};
use cassmail_imap_service::ImapService;
use cassmail_net::{
    ConnectionPool, Inherited, ListenError, ListenerSpec, Server, TlsService, TlsUse,
};
use cassmail_service::Services;
use cassmail_telemetry::{Metrics, Protocol, chain, event};

use super::acceptors::{ImapAcceptor, MetricsObserver, Pop3Acceptor, SmtpAcceptor};
use super::reload::{Reloadable, RunningListener};
use crate::exit::{Failure, Outcome};
use crate::settings;
use crate::wiring::{self, SessionOptions, TlsAvailability};

/// What happens if the port of an IMAP listener is in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TakenImapPort {
    /// The server does not start.
    Fails,
    /// The listener is left out. Development mode has these ports without being asked for them.
    Warns,
}

/// Opens every listener that is enabled. Without a certificate, those that start with TLS or
/// require client certificates are left out.
pub(crate) fn listen(
    server: &mut Server,
    settings: &Settings,
    mut inherited: Vec<Inherited>,
    services: &Services,
    imap_service: Option<&Arc<ImapService>>,
    reloadable: &mut Reloadable,
    taken_imap_port: TakenImapPort,
) -> Outcome {
    report_unclaimed(&inherited, settings);
    let hostname = settings::hostname(settings);
    let tls_availability = if reloadable.certificates.is_some() {
        TlsAvailability::Yes
    } else {
        TlsAvailability::No
    };
    let imap = imap_service.map(|service| ImapParts::new(server, settings, service));

    for listener in settings.enabled_listeners() {
        let options = wiring::session_options(settings, listener, &hostname, tls_availability);
        let protocol = match options {
            SessionOptions::Smtp(_) => Protocol::Smtp,
            SessionOptions::Pop3(_) => Protocol::Pop3,
            SessionOptions::Imap(_) => Protocol::Imap,
        };
        let Some(tls) = tls_use(listener, protocol, reloadable)? else {
            report_left_out(
                listener,
                "it needs a certificate; set tls.certificate and tls.key",
            );
            continue;
        };

        let spec = listener_spec(listener, protocol, tls, &mut inherited, &reloadable.metrics)?;
        let opened = match options {
            SessionOptions::Smtp(options) => {
                let acceptor = Arc::new(SmtpAcceptor {
                    smtp: Arc::clone(&services.smtp),
                    options: ArcSwap::from_pointee(options),
                });
                let opened = server.listen(spec, &acceptor);
                opened.map(|()| RunningListener::Smtp(acceptor))
            }
            SessionOptions::Pop3(options) => {
                let acceptor = Arc::new(Pop3Acceptor {
                    pop3: Arc::clone(&services.pop3),
                    options: ArcSwap::from_pointee(options),
                });
                let opened = server.listen(spec, &acceptor);
                opened.map(|()| RunningListener::Pop3(acceptor))
            }
            SessionOptions::Imap(options) => {
                let imap = imap
                    .as_ref()
                    .expect("IMAP listeners are enabled with the service");
                imap.listen(server, spec, options)
            }
        };

        match opened {
            Ok(running) => reloadable.listeners.push((listener.name.clone(), running)),
            Err(ListenError::InUse { address, .. })
                if listener.role.is_imap() && taken_imap_port == TakenImapPort::Warns =>
            {
                let reason = format!("{address} is in use; choose other ports with --port-offset");
                report_left_out(listener, &reason);
            }
            Err(error) => return Err(listen_failure(&error)),
        }
    }
    Ok(())
}

/// What all IMAP listeners share.
struct ImapParts {
    service: Arc<ImapService>,
    pool: ConnectionPool,
}

impl ImapParts {
    fn new(server: &Server, settings: &Settings, service: &Arc<ImapService>) -> Self {
        Self {
            service: Arc::clone(service),
            pool: server.pool(&wiring::imap::pool_limits(settings)),
        }
    }

    fn listen(
        &self,
        server: &mut Server,
        mut spec: ListenerSpec,
        options: cassmail_imap::Options,
    ) -> Result<RunningListener, ListenError> {
        let acceptor = Arc::new(ImapAcceptor {
            imap: Arc::clone(&self.service),
            options: ArcSwap::from_pointee(options),
        });
        spec.pool = Some(self.pool.clone());

        server.listen(spec, &acceptor)?;
        Ok(RunningListener::Imap(acceptor))
    }
}

fn report_left_out(listener: &Listener, reason: &str) {
    tracing::warn!(
        event = event::SERVICE_ADVICE,
        listener = listener.name,
        "listener not started: {reason}"
    );
}

/// The sockets and limits of a listener. Takes the listener's sockets out of `inherited`; if there
/// are any, they replace the configured addresses.
fn listener_spec(
    listener: &Listener,
    protocol: Protocol,
    tls: TlsUse,
    inherited: &mut Vec<Inherited>,
    metrics: &Arc<Metrics>,
) -> Outcome<ListenerSpec> {
    let sockets: Vec<_> = inherited
        .extract_if(.., |socket| socket.name == listener.name)
        .map(|socket| socket.listener)
        .collect();
    let (addresses, socket) = if sockets.is_empty() {
        (listener.addresses.as_slice(), wiring::socket(listener))
    } else {
        (&[][..], None)
    };

    Ok(ListenerSpec {
        socket,
        inherited: sockets,
        proxies: wiring::proxies(listener)?,
        tls,
        max_connections: listener.max_connections as usize,
        max_connections_per_minute: listener.max_connections_per_minute,
        observer: Arc::new(MetricsObserver {
            protocol,
            metrics: Arc::clone(metrics),
        }),
        ..ListenerSpec::new(&listener.name, addresses)
    })
}

/// The settings for mail programs, from the listeners that are open and have TLS.
pub(crate) fn client_settings(
    server: &Server,
    settings: &Settings,
    reloadable: &Reloadable,
) -> Arc<ClientSettings> {
    Arc::new(wiring::client_settings(
        settings,
        |listener| match reloadable.certificates {
            Some(_) => server.addresses(&listener.name),
            None => Vec::new(),
        },
    ))
}

/// Warns of sockets from systemd that belong to no listener. systemd keeps them open, so clients
/// connect there and wait for a greeting that never comes.
fn report_unclaimed(inherited: &[Inherited], settings: &Settings) {
    let names: Vec<_> = settings.enabled_listeners().map(|one| &*one.name).collect();
    for socket in inherited {
        if !names.contains(&&*socket.name) {
            let text = "socket from systemd matches no listener, so its clients get no answer; set \
                        FileDescriptorName= in its unit to the name of a listener";
            tracing::warn!(
                event = event::SERVICE_ADVICE,
                socket = socket.name,
                listeners = names.join(" "),
                "{text}"
            );
        }
    }
}

pub(crate) fn listen_failure(error: &ListenError) -> Failure {
    let text = format!("failed to {}", chain(error));
    match error {
        ListenError::NotAllowed { .. } => Failure::no_permission(text),
        _ => Failure::unavailable(anyhow::Error::msg(text)),
    }
}

/// When a listener starts TLS; none if it needs a certificate and there is none.
fn tls_use(
    listener: &Listener,
    protocol: Protocol,
    reloadable: &Reloadable,
) -> Outcome<Option<TlsUse>> {
    let from_the_start = listener.role.starts_with_tls();
    let Some(certificates) = &reloadable.certificates else {
        let works_in_clear = !from_the_start && listener.client_ca.is_none();
        return Ok(works_in_clear.then_some(TlsUse::Never));
    };
    // The protocol IDs in the ALPN registry (RFC 7301 6).
    let alpn = match protocol {
        Protocol::Smtp => "smtp",
        Protocol::Pop3 => "pop3",
        Protocol::Imap => "imap",
    };
    let mut service = TlsService::new(certificates, &[alpn]).map_err(Failure::configuration)?;
    if let Some(authorities) = reloadable.client_certificates.of_listener(&listener.name) {
        service.require_client_certificates(authorities);
    }
    // offlineimap reads and writes one OpenSSL connection from two threads. After STARTTLS it
    // speaks first, and can hang if a ticket arrives while it sends that command.
    if protocol == Protocol::Imap && !from_the_start {
        service.send_no_tls13_tickets();
    }

    Ok(Some(if from_the_start {
        TlsUse::FromTheStart(service)
    } else {
        TlsUse::OnRequest(service)
    }))
}
