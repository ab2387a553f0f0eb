//! The options for IMAP: of its sessions, of its service, and of its connections.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use cassmail_config::{Listener, Settings, StoreKind};
use cassmail_imap::{ClearTextLogin, Limits, Options, TlsOffer};
use cassmail_imap_service::{ImapOptions, SpareSpace};
use cassmail_net::PoolLimits;

use super::disk_space::DiskSpace;
use super::{TlsAvailability, sasl_offer};

/// The options for the sessions of an IMAP listener.
pub(crate) fn session_options(
    settings: &Settings,
    listener: &Listener,
    tls: TlsAvailability,
) -> Options {
    Options {
        tls: match tls.offered_by(listener) {
            TlsAvailability::Yes => TlsOffer::Offered,
            TlsAvailability::No => TlsOffer::Absent,
        },
        // A client shows its certificate only under TLS.
        clear_text_login: if settings.imap.clear_text_login && listener.client_ca.is_none() {
            ClearTextLogin::Allowed
        } else {
            ClearTextLogin::Refused
        },
        sasl: sasl_offer(settings),
        max_message_size: settings.smtp.max_message_size.0,
        limits: Limits {
            login_under_load: settings.limits.patience_under_load.0,
            ..Limits::default()
        },
    }
}

/// The options of the service that all IMAP listeners share.
pub(crate) fn service_options(settings: &Settings) -> ImapOptions {
    let disk = EmbeddedDisk {
        data_dir: settings.identity.data_dir.clone(),
        low_water: settings.embedded.low_water.0,
    };
    let spare_space: Option<Arc<dyn SpareSpace>> = match settings.store.kind {
        StoreKind::Embedded => Some(Arc::new(disk)),
        StoreKind::Memory | StoreKind::Cassandra => None,
    };

    ImapOptions {
        sessions_per_account: settings.imap.sessions_per_account as usize,
        reply_timeout: Duration::from_mins(1),
        spare_space,
    }
}

/// The disk of the embedded store.
#[derive(Debug)]
struct EmbeddedDisk {
    data_dir: PathBuf,
    low_water: u64,
}

impl SpareSpace for EmbeddedDisk {
    /// Deliveries stop at `low_water`. Copies leave them as much again.
    fn bytes(&self) -> Option<u64> {
        let disk = DiskSpace::of(&self.data_dir)?;
        Some(disk.free.saturating_sub(self.low_water.saturating_mul(2)))
    }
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
