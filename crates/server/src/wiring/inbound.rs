//! Turns `[inbound]` into the options of the checks of incoming mail.

use std::sync::Arc;

use cassmail_config::{InboundMode, Settings, StoreKind};
use cassmail_dns::{AllowedNetworks, DnsLimits, DnsResolver};
use cassmail_net::{BufferFolder, HttpClient, ProcessClock};
use cassmail_service::{InboundOptions, RspamdOptions};

/// None if the checks are off.
pub(super) fn options(settings: &Settings, clock: &ProcessClock) -> Option<InboundOptions> {
    let inbound = &settings.inbound;
    let mode = match inbound.mode {
        InboundMode::Off => return None,
        InboundMode::Observe => cassmail_service::InboundMode::Observe,
        InboundMode::Mark => cassmail_service::InboundMode::Mark,
        InboundMode::Enforce => cassmail_service::InboundMode::Enforce,
    };
    // Not the resolver of outgoing mail: strangers must not fill its cache, and
    // `outbound.allowed_networks` does not concern rspamd.
    let (servers, anywhere) = (
        settings.dns.name_servers.clone(),
        AllowedNetworks::only(|_| true),
    );
    let resolver = Arc::new(DnsResolver::new(servers, anywhere, DnsLimits::default()));
    Some(InboundOptions {
        mode,
        dns: resolver.clone(),
        buffer_files: Arc::new(buffer_folder(settings)),
        block_lists: inbound.block_lists.clone(),
        rspamd: inbound.rspamd.as_ref().map(|url| RspamdOptions {
            host: url.host.clone(),
            port: url.port,
            resolver,
            client: Arc::new(HttpClient::new(clock.clone())),
        }),
    })
}

/// Where the store is elsewhere, a disk that is too small must not refuse what it has room for.
fn buffer_folder(settings: &Settings) -> BufferFolder {
    let (data_dir, largest) = (
        settings.identity.data_dir.clone(),
        settings.smtp.max_message_size.0,
    );
    match settings.store.kind {
        StoreKind::Embedded => BufferFolder::beside_store(data_dir, settings.embedded.low_water.0),
        StoreKind::Cassandra => BufferFolder::alone(data_dir, largest),
        StoreKind::Memory => BufferFolder::alone(std::env::temp_dir(), largest),
    }
}
