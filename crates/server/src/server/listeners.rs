//! Opens the listeners for mail: addresses, sockets of systemd, TLS and protocol.

use std::sync::Arc;

use arc_swap::ArcSwap;
use cassmail_admin::ClientSettings;
use cassmail_config::{Listener, Settings};
use cassmail_net::{Inherited, ListenError, ListenerSpec, Server, TlsService, TlsUse};
use cassmail_service::Services;
use cassmail_telemetry::{Metrics, Protocol, chain, event};

use super::acceptors::{MetricsObserver, Pop3Acceptor, SmtpAcceptor};
use super::reload::{Reloadable, RunningListener};
use crate::exit::{Failure, Outcome};
use crate::settings;
use crate::wiring::{self, SessionOptions, TlsAvailability};

/// Opens every listener. Without a certificate, those that start with TLS or require client
/// certificates are left out.
pub(crate) fn listen(
    server: &mut Server,
    settings: &Settings,
    mut inherited: Vec<Inherited>,
    services: &Services,
    reloadable: &mut Reloadable,
) -> Outcome {
    report_unclaimed(&inherited, settings);
    let hostname = settings::hostname(settings);
    let tls_availability = if reloadable.certificates.is_some() {
        TlsAvailability::Yes
    } else {
        TlsAvailability::No
    };

    for listener in &settings.listeners {
        let options = wiring::session_options(settings, listener, &hostname, tls_availability);
        let protocol = match options {
            SessionOptions::Smtp(_) => Protocol::Smtp,
            SessionOptions::Pop3(_) => Protocol::Pop3,
        };
        let Some(tls) = tls_use(listener, protocol, reloadable)? else {
            let text =
                "listener not started: it needs a certificate; set tls.certificate and tls.key";
            tracing::warn!(
                event = event::SERVICE_ADVICE,
                listener = listener.name,
                "{text}"
            );
            continue;
        };

        let spec = listener_spec(listener, protocol, tls, &mut inherited, &reloadable.metrics)?;
        let (result, running_listener) = match options {
            SessionOptions::Smtp(options) => {
                let acceptor = Arc::new(SmtpAcceptor {
                    smtp: Arc::clone(&services.smtp),
                    options: ArcSwap::from_pointee(options),
                });
                (
                    server.listen(spec, &acceptor),
                    RunningListener::Smtp(acceptor),
                )
            }
            SessionOptions::Pop3(options) => {
                let acceptor = Arc::new(Pop3Acceptor {
                    pop3: Arc::clone(&services.pop3),
                    options: ArcSwap::from_pointee(options),
                });
                (
                    server.listen(spec, &acceptor),
                    RunningListener::Pop3(acceptor),
                )
            }
        };
        result.map_err(|error| listen_failure(&error))?;

        reloadable
            .listeners
            .push((listener.name.clone(), running_listener));
    }
    Ok(())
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
    let names: Vec<_> = settings.listeners.iter().map(|one| &*one.name).collect();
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
    Ok(Some(if from_the_start {
        TlsUse::FromTheStart(service)
    } else {
        TlsUse::OnRequest(service)
    }))
}
