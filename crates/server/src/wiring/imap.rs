//! The options for IMAP: of its sessions, of its service, and of its connections.

use std::sync::Arc;
use std::time::Duration;

use cassmail_config::{Listener, Settings};
use cassmail_imap::{Limits, Options};
use cassmail_imap_service::{ImapOptions, ImapService};
use cassmail_net::PoolLimits;
use cassmail_service::Services;

use super::{OpenStore, TlsAvailability, clear_text_login, sasl_offer, tls_offer};

/// The options for the sessions of an IMAP listener.
pub(crate) fn session_options(
    settings: &Settings,
    listener: &Listener,
    tls: TlsAvailability,
) -> Options {
    Options {
        tls: tls_offer(tls, listener),
        clear_text_login: clear_text_login(settings.imap.clear_text_login, listener),
        sasl: sasl_offer(settings),
        max_message_size: settings.smtp.max_message_size.0,
        limits: Limits {
            login_under_load: settings.limits.patience_under_load.0,
            ..Limits::default()
        },
    }
}

/// The service that all IMAP listeners share; `None` if IMAP is off.
pub(crate) fn service(
    settings: &Settings,
    opened: &OpenStore,
    services: &Services,
) -> Option<Arc<ImapService>> {
    if !settings.imap.enabled {
        return None;
    }

    let options = ImapOptions {
        sessions_per_account: settings.imap.sessions_per_account as usize,
        reply_timeout: Duration::from_mins(1),
        spare_space: opened.maintenance.spare_space(),
    };
    Some(ImapService::new(services, options))
}

/// The limits of all IMAP listeners together. Their clients stay connected all day, and must leave
/// room for SMTP and POP3.
pub(crate) fn pool_limits(settings: &Settings) -> PoolLimits {
    let limits = &settings.limits;
    PoolLimits {
        name: "imap",
        connections: limits.connections as usize / 2,
        octets_in_flight: usize::try_from(limits.octets_in_flight.0 / 2).unwrap_or(usize::MAX),
        per_source: settings.imap.per_source as usize,
        // After a restart, all clients of an office connect again at once.
        per_source_and_minute: limits.per_source_and_minute.max(settings.imap.per_source),
    }
}
