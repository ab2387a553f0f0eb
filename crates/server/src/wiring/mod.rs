//! Where a setting of the configuration becomes an option of a crate. Also opens the store and
//! connects the services. `crates/config/default.toml` defines the settings.
//!
//! Read first: `services`, then the function for the crate that you look for, such as
//! `smtp_options`. The options for sending are in `outbound.rs`, those for Cassandra in
//! `cluster.rs`, those for IMAP in `imap.rs`.

pub(crate) mod acme;
pub mod certificates;
pub mod client_certificates;
mod client_settings;
pub mod cluster;
pub mod copy_store;
mod disk_space;
mod erasure;
mod free_memory;
pub(crate) mod imap;
mod inbound;
pub mod ldap;
pub mod mail_keys;
pub mod outbound;
pub mod pop3_client;
pub mod salt;
mod spare_space;
mod store_check;
pub mod store_maintenance;

use std::num::NonZeroU32;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use cassmail_config::{BareNewline, Listener, Loaded, LocalPartCase, Role, Settings, StoreKind};
use cassmail_directory::{CacheTtl, DirectoryOptions};
use cassmail_mail::{Domain, IdMinter, Network, NodeId};
use cassmail_net::{ProcessClock, ServerOptions, UnixSocket};
use cassmail_outbound::{CpuWork, OutboundSetup};
use cassmail_service::{
    Days, FullForLong, LoginOptions, MaildropLock, OAuthOptions, OAuthTokens, PasswordOptions,
    Pop3Options, Proxies, QuotaLimits, QuotaOptions, RateOptions, RetentionLimits, RetentionMode,
    RetentionOptions, ScramOptions, ServiceOptions, Services, SmtpOptions, ThrottleOptions,
    TraceRecorderOptions,
};
use cassmail_smtp::server::{AuthOffer, StartTlsOffer};
use cassmail_store::folders::MailFolders as _;
use cassmail_store::{MemoryStore, Store};
use cassmail_store_embedded::{Embedded, Options as EmbeddedOptions};
use cassmail_telemetry::Metrics;
use cassmail_wire::sasl::{BearerOffer, Offer, ScramOffer};
use cassmail_wire::{BareLf, ClearTextLogin, Rate, TlsOffer};

use crate::exit::{Failure, Outcome};
pub(crate) use client_settings::client_settings;
use cluster::MissingSchema;
use outbound::{recipient_check, signing};
use spare_space::ClusterDisks;
use store_maintenance::{StoreByKind, StoreMaintenance};

/// The configured store, with its maintenance.
pub struct OpenStore {
    /// The operations that all kinds of store have.
    pub store: Arc<dyn Store>,
    /// What differs between the kinds, such as checks and backups.
    pub maintenance: Arc<StoreMaintenance>,
    /// Creates the IDs of the messages that this process stores.
    pub(crate) ids: Arc<IdMinter>,
}

/// Opens the configured store. This may take long: call it before anything is served.
pub async fn open_store(settings: &Settings, missing_schema: MissingSchema) -> Outcome<OpenStore> {
    let ids = Arc::new(IdMinter::new(NodeId::from_random(random()?)));
    let key_file = Arc::new(mail_keys::KeyFile::open(settings));
    let (store, by_kind): (Arc<dyn Store>, _) = match settings.store.kind {
        StoreKind::Memory => (Arc::new(MemoryStore::default()), StoreByKind::Memory),
        StoreKind::Embedded => {
            // Opening may read a long journal. It runs on a blocking thread, so that the caller can
            // be cancelled.
            let options = EmbeddedOptions {
                keyring: key_file.keyring.clone(),
                ..embedded_options(settings)
            };
            let opening = tokio::task::spawn_blocking(move || Embedded::open(&options));
            let store = opening.await.map_err(Failure::software)?;
            let store = Arc::new(store.map_err(Failure::unavailable)?);
            let by_kind = StoreByKind::Embedded(Arc::clone(&store));
            (store, by_kind)
        }
        StoreKind::Cassandra => {
            let store = cluster::open(settings, &ids, &key_file.keyring, missing_schema).await?;
            (Arc::new(store.clone()), StoreByKind::Cassandra(store))
        }
    };
    let maintenance = StoreMaintenance {
        store: by_kind,
        key_file,
        hostname: crate::settings::hostname(settings).to_string(),
        data_dir: settings.identity.data_dir.clone(),
        low_water: settings.embedded.low_water.0,
        cluster_disks: Arc::new(ClusterDisks::unmeasured()),
    };
    Ok(OpenStore {
        store,
        maintenance: Arc::new(maintenance),
        ids,
    })
}

/// Opens the store, changes its UIDVALIDITY, and closes it. Returns false if it has never
/// served IMAP.
pub async fn reset_uids(settings: &Settings) -> Outcome<bool> {
    let opened = open_store(settings, MissingSchema::Refuse).await?;
    let reset = match &opened.maintenance.store {
        StoreByKind::Embedded(store) => store.reset_uids().await,
        StoreByKind::Cassandra(store) => {
            let reset = store.reset_uids().await;
            reset.and(store.has_served_imap().await)
        }
        StoreByKind::Memory => Ok(false),
    };

    let closed = opened.store.close().await;
    let was_reset = reset.map_err(Failure::unavailable)?;
    closed.map_err(Failure::unavailable)?;
    Ok(was_reset)
}

fn embedded_options(settings: &Settings) -> EmbeddedOptions {
    let embedded = &settings.embedded;
    EmbeddedOptions {
        segment_size: embedded.segment_size.0,
        low_water: embedded.low_water.0,
        codec: match embedded.codec {
            cassmail_config::Codec::Lz4 => cassmail_store_embedded::Codec::Lz4,
            cassmail_config::Codec::Zstd => cassmail_store_embedded::Codec::Zstd,
            cassmail_config::Codec::None => cassmail_store_embedded::Codec::Plain,
        },
        listing_cache: embedded.listing_cache.0,
        folder_cache: settings.imap.cache_size.0,
        trace_size: settings.trace.size.0,
        ..EmbeddedOptions::new(&settings.identity.data_dir)
    }
}

/// Creates the services over a store; `tokens` verifies OAuth logins.
pub fn services(
    settings: &Settings,
    opened: &OpenStore,
    clock: &ProcessClock,
    metrics: &Arc<Metrics>,
    tokens: Option<Arc<OAuthTokens>>,
    outbound: OutboundSetup,
) -> Outcome<Services> {
    let days = |days| Duration::from_hours(24 * u64::from(days));
    let options = ServiceOptions {
        serves_imap: settings.imap.enabled,
        directory: directory_options(settings),
        passwords: password_options(settings)?,
        logins: login_options(settings, clock, tokens)?,
        admin_throttle: throttle_options(settings),
        second_factor: cassmail_service::administration::administrators::SecondFactorOptions {
            is_required: settings.admin.second_factor
                == cassmail_config::SecondFactorMode::Required,
            // With sending off, a secret that cannot be read fails only the codes that need it.
            secret: outbound::store_secret(settings)
                .map_err(|_| cassmail_service::administration::administrators::UnreadableSecret),
        },
        quotas: quota_options(settings)?,
        smtp: SmtpOptions {
            remote_recipients: recipient_check(&outbound),
            ..smtp_service_options(settings)?
        },
        pop3: pop3_service_options(settings),
        trace: settings.trace.keep_days.map(|keep| TraceRecorderOptions {
            max_delay: match settings.store.kind {
                StoreKind::Embedded | StoreKind::Memory => Duration::from_secs(1),
                StoreKind::Cassandra => Duration::from_secs(10),
            },
            keep: days(keep),
            node: crate::settings::hostname(settings).to_string(),
        }),
        notice_addresses: settings.notices.to.clone(),
        audit: days(settings.admin.audit_days),
        inbound: inbound::options(settings, clock),
        signing: signing(settings, &outbound)?,
        outbound: Some(outbound),
    };
    let (store, ids) = (Arc::clone(&opened.store), Arc::clone(&opened.ids));
    let clock = Arc::new(clock.clone());
    Services::new(store, ids, clock, metrics, options).map_err(Failure::configuration)
}

fn directory_options(settings: &Settings) -> DirectoryOptions {
    DirectoryOptions {
        local_part_case: match settings.directory.local_part_case {
            LocalPartCase::Insensitive => cassmail_directory::LocalPartCase::Insensitive,
            LocalPartCase::Sensitive => cassmail_directory::LocalPartCase::Sensitive,
        },
        tag_separator: settings.directory.tag_separator,
        postmaster: settings.identity.postmaster.clone(),
        cache_ttl: match settings.store.kind {
            StoreKind::Cassandra => CLUSTER_CACHE_TTL,
            StoreKind::Embedded => EMBEDDED_CACHE_TTL,
            StoreKind::Memory => CacheTtl::NONE,
        },
    }
}

/// How long directory look-ups are cached on Cassandra, where each one is a request. Changes by
/// another node take effect with the same delay. For addresses, the store sets a shorter time.
const CLUSTER_CACHE_TTL: CacheTtl = CacheTtl {
    found: Duration::from_secs(30),
    unknown: Duration::from_secs(5),
    domain: Duration::from_secs(5),
    capacity: 100_000,
};

/// How long directory look-ups are cached with the embedded store, where one takes a tenth of the
/// processor time for a message. Only this process changes that store, and a change clears the
/// cache, so it takes effect at once. Unknown addresses are not cached: they are looked up quickly,
/// and clients that guess them must not displace the others.
const EMBEDDED_CACHE_TTL: CacheTtl = CacheTtl {
    found: Duration::from_secs(30),
    unknown: Duration::ZERO,
    domain: Duration::from_secs(30),
    capacity: 10_000,
};

fn password_options(settings: &Settings) -> Outcome<PasswordOptions> {
    let login = &settings.login;
    let scram = if login.scram {
        Some(ScramOptions {
            iterations: login.scram_iterations,
            salt_secret: salt::secret(settings)?,
            is_announced: matches!(
                scram_offer(settings),
                ScramOffer::Offered | ScramOffer::WithBinding
            ),
        })
    } else {
        None
    };
    Ok(PasswordOptions {
        memory_kib: u32::try_from(login.memory.0 / 1024).unwrap_or(u32::MAX),
        iterations: login.iterations,
        parallelism: login.parallelism,
        workers: login.workers as usize,
        cpu_work: CpuWork::OffThread,
        free_memory: free_memory::free_memory,
        queue: login.queue as usize,
        min_length: login.min_password_length.unwrap_or_default() as usize,
        scram,
    })
}

fn login_options(
    settings: &Settings,
    clock: &ProcessClock,
    tokens: Option<Arc<OAuthTokens>>,
) -> Outcome<LoginOptions> {
    Ok(LoginOptions {
        default_domain: settings.identity.default_domain.clone(),
        throttle: throttle_options(settings),
        password_cache_capacity: settings.login.remembered as usize,
        tokens,
        ldap: ldap::directories(settings, clock)?,
    })
}

fn throttle_options(settings: &Settings) -> ThrottleOptions {
    let login = &settings.login;
    ThrottleOptions {
        per_source: Rate::per_hour(login.guesses_per_source_and_hour),
        per_account: Rate::per_hour(login.guesses_per_account_and_hour),
        first_delay: login.failure_delay.0,
        max_delay: login.longest_delay.0,
        ttl: login.remembered_for.0,
        capacity: settings.limits.remembered as usize,
        ..ThrottleOptions::default()
    }
}

fn rate_options(settings: &Settings) -> RateOptions {
    let limits = &settings.limits;
    RateOptions {
        messages_per_source: Rate::per_minute(limits.messages_per_source_and_minute),
        recipients_per_source: Rate::per_minute(limits.recipients_per_source_and_minute),
        messages_per_account: Rate::per_hour(limits.messages_per_account_and_hour),
        recipients_per_account: Rate::per_hour(limits.recipients_per_account_and_hour),
        remote_recipients_per_account: Rate::per_day(limits.remote_recipients_per_account_and_day),
        forwards_per_source: Rate::per_day(limits.forwards_per_source_and_day),
        capacity: limits.remembered as usize,
    }
}

fn smtp_service_options(settings: &Settings) -> Outcome<SmtpOptions> {
    let networks: Outcome<Vec<_>> = settings.listeners.iter().map(proxies).collect();
    let networks = networks?.concat();
    Ok(SmtpOptions {
        hostname: crate::settings::hostname(settings).to_string(),
        max_hops: settings.smtp.max_hops as usize,
        rates: rate_options(settings),
        sessions_per_account: settings.limits.sessions_per_account as usize,
        // Senders wait for 10 minutes (RFC 5321 4.5.3.2.6), impatient ones for one minute.
        reply_timeout: Duration::from_mins(1),
        remote_recipients: None,
        proxies: Proxies::new(move |address| networks.iter().any(|one| one.contains(address))),
    })
}

fn pop3_service_options(settings: &Settings) -> Pop3Options {
    let lock = if settings.pop3.exclusive {
        MaildropLock::Exclusive
    } else {
        MaildropLock::Shared
    };
    Pop3Options {
        lock,
        sessions_per_account: settings.limits.sessions_per_account as usize,
        login_delay: login_delay(settings),
        retention: retention_options(settings),
        reply_timeout: Duration::from_mins(1),
    }
}

fn login_delay(settings: &Settings) -> Option<Duration> {
    let delay = settings.pop3.login_delay.0;
    (!delay.is_zero()).then_some(delay)
}

fn retention_options(settings: &Settings) -> RetentionOptions {
    let retention = &settings.retention;
    let days = |days| Days(NonZeroU32::new(days).unwrap_or(NonZeroU32::MIN));
    RetentionOptions {
        mode: match retention.mode {
            cassmail_config::RetentionMode::Off => RetentionMode::Off,
            cassmail_config::RetentionMode::Observe => RetentionMode::Observe,
            cassmail_config::RetentionMode::Remove => RetentionMode::Remove,
        },
        min_age: days(retention.shortest_days),
        standard: RetentionLimits {
            age: retention.days.map(days),
            messages: retention.messages.map(u64::from),
            octets: retention.size.map(|size| size.0),
        },
        pass_interval: retention.every.0,
        accounts_per_second: retention.accounts_per_second,
    }
}

fn quota_options(settings: &Settings) -> Outcome<QuotaOptions> {
    let quota = &settings.quota;
    Ok(QuotaOptions {
        standard: default_quota(settings),
        reject_permanently: match quota.refused_for_good_after {
            Some(days) => FullForLong::After(Duration::from_secs(u64::from(days) * 24 * 60 * 60)),
            None => FullForLong::Never,
        },
        warns_users: settings.notices.quota_warning,
        user_page_url: client_settings::user_page_url(settings),
        write_interval: quota.noted_every.0,
        seed: random()?,
        capacity: settings.limits.remembered as usize,
    })
}

/// The default quota, for accounts that have none of their own or of their domain.
pub fn default_quota(settings: &Settings) -> QuotaLimits {
    QuotaLimits {
        messages: settings.quota.messages.map(u64::from),
        octets: settings.quota.size.map(|size| size.0),
    }
}

/// The options of `cassmail-net` for all listeners.
pub fn server_options(settings: &Settings, clock: &ProcessClock) -> Outcome<ServerOptions> {
    let limits = &settings.limits;
    let prefix = |bits: u32| u8::try_from(bits).unwrap_or(u8::MAX);
    let exempt = limits.exempt.iter().map(|network| network.parse());
    let exempt = exempt.collect::<Result<Vec<_>, _>>();
    let exempt = exempt
        .context("limits.exempt")
        .map_err(Failure::configuration)?;
    Ok(ServerOptions {
        clock: clock.clone(),
        limits: cassmail_net::Limits {
            connections: limits.connections as usize,
            octets_in_flight: usize::try_from(limits.octets_in_flight.0).unwrap_or(usize::MAX),
            ipv4_prefix: prefix(limits.ipv4_prefix),
            ipv6_prefix: prefix(limits.ipv6_prefix),
            per_source: limits.per_source as usize,
            per_source_and_minute: limits.per_source_and_minute,
            capacity: limits.remembered as usize,
            exempt,
        },
        timeouts: cassmail_net::Timeouts {
            handshake: settings.tls.handshake_timeout.0,
            write: limits.write_timeout.0,
            write_under_load: limits.patience_under_load.0,
            ..cassmail_net::Timeouts::default()
        },
        stop_within: settings.shutdown.deadline.0,
        ..ServerOptions::default()
    })
}

/// The networks whose connections to a listener begin with a PROXY header.
pub fn proxies(listener: &Listener) -> Outcome<Vec<Network>> {
    let networks = listener.proxy_protocol_from.iter().map(|text| text.parse());
    let networks = networks.collect::<Result<_, _>>();
    let networks = networks.context("listener.proxy_protocol_from");
    networks.map_err(Failure::configuration)
}

/// The Unix socket of a listener, if it has one.
pub(crate) fn socket(listener: &Listener) -> Option<UnixSocket> {
    listener.socket.as_ref().map(|path| UnixSocket {
        path: path.clone(),
        mode: listener.socket_mode.0,
    })
}

/// Loads the keys that verify OAuth tokens, if these are configured; an error names the setting.
pub fn tokens(loaded: &Loaded) -> Outcome<Option<Arc<OAuthTokens>>> {
    let key = "login.oauth.jwks_file";
    token_verifier(&loaded.settings)
        .map_err(|failure| failure.about(&format!("{}: {key}:", loaded.place(key))))
}

/// Creates the verifier of OAuth tokens; none if they are not configured.
fn token_verifier(settings: &Settings) -> Outcome<Option<Arc<OAuthTokens>>> {
    let oauth = &settings.oauth;
    let (Some(file), Some(issuer), Some(audience)) =
        (&oauth.jwks_file, &oauth.issuer, &oauth.audience)
    else {
        return Ok(None);
    };
    let options = OAuthOptions {
        issuer: issuer.clone(),
        audience: audience.clone(),
        account_claim: oauth.account_claim.clone(),
        scope: oauth.scope.clone(),
        leeway: oauth.leeway.0,
    };
    let tokens = OAuthTokens::new(options, &jwks(file)?);
    let tokens = tokens.with_context(|| format!("failed to use {}", file.display()));
    let tokens = tokens.map_err(Failure::configuration)?;
    Ok(Some(Arc::new(tokens)))
}

/// Reads the file with the public keys of the token issuer.
pub(crate) fn jwks(file: &Path) -> Outcome<Vec<u8>> {
    let read = std::fs::read(file);
    read.with_context(|| format!("failed to read {}", file.display()))
        .map_err(Failure::configuration)
}

/// The login mechanisms that are offered besides passwords.
fn sasl_offer(settings: &Settings) -> Offer {
    let scram = scram_offer(settings);
    let bearer = settings.oauth.jwks_file.as_ref().map(|_| BearerOffer {
        scope: settings.oauth.scope.clone(),
    });
    Offer { scram, bearer }
}

fn scram_offer(settings: &Settings) -> ScramOffer {
    let login = &settings.login;
    // Mechanisms are listed before the user is known, and LDAP needs the password itself.
    if !login.scram || settings.has_ldap() {
        ScramOffer::Absent
    } else if !login.announce_scram {
        ScramOffer::Hidden
    } else if login.scram_plus {
        ScramOffer::WithBinding
    } else {
        ScramOffer::Offered
    }
}

/// Whether there is a certificate to offer TLS with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TlsAvailability {
    Yes,
    No,
}

impl TlsAvailability {
    /// Whether a listener offers STARTTLS or STLS: only with a certificate, and if `starttls` is
    /// on.
    fn offered_by(self, listener: &Listener) -> Self {
        if listener.starttls { self } else { Self::No }
    }
}

/// The protocol of a listener, with the options of its sessions.
pub(crate) enum SessionOptions {
    Smtp(cassmail_smtp::server::Options),
    Pop3(cassmail_pop3::Options),
    Imap(cassmail_imap::Options),
}

/// The options for the sessions of a listener.
pub(crate) fn session_options(
    settings: &Settings,
    listener: &Listener,
    hostname: &Domain,
    tls: TlsAvailability,
) -> SessionOptions {
    let smtp = |base| SessionOptions::Smtp(smtp_options(settings, listener, tls, base));
    match listener.role {
        Role::Mx => smtp(mx_options(settings, listener, hostname, tls)),
        Role::Submission | Role::Submissions => {
            smtp(cassmail_smtp::server::Options::submission(hostname.clone()))
        }
        Role::Lmtp => smtp(cassmail_smtp::server::Options::lmtp(hostname.clone())),
        Role::Pop3 | Role::Pop3s => SessionOptions::Pop3(pop3_options(settings, listener, tls)),
        Role::Imap | Role::Imaps => {
            SessionOptions::Imap(imap::session_options(settings, listener, tls))
        }
    }
}

/// The options of an SMTP listener; `base` has those of its role.
fn smtp_options(
    settings: &Settings,
    listener: &Listener,
    tls: TlsAvailability,
    base: cassmail_smtp::server::Options,
) -> cassmail_smtp::server::Options {
    cassmail_smtp::server::Options {
        starttls: match tls.offered_by(listener) {
            _ if listener.client_ca.is_some() => StartTlsOffer::Required,
            TlsAvailability::Yes => StartTlsOffer::Offered,
            TlsAvailability::No => StartTlsOffer::NotOffered,
        },
        sasl: sasl_offer(settings),
        bare_lf: match listener.bare_newline {
            Some(BareNewline::Refuse) => BareLf::Refuse,
            Some(BareNewline::Convert) => BareLf::Convert,
            None => base.bare_lf,
        },
        limits: cassmail_smtp::server::Limits {
            message_octets: settings.smtp.max_message_size.0,
            recipients: settings.smtp.max_recipients as usize,
            errors: settings.smtp.max_errors,
            idle: settings.smtp.idle_timeout.0,
            stall: settings.smtp.stall_timeout.0,
            idle_under_load: settings.limits.patience_under_load.0,
            stall_under_load: settings.limits.patience_under_load.0.saturating_mul(4),
            ..base.limits.clone()
        },
        ..base
    }
}

/// The options of the role `mx`: it accepts logins, or names the ports that do.
fn mx_options(
    settings: &Settings,
    listener: &Listener,
    hostname: &Domain,
    tls: TlsAvailability,
) -> cassmail_smtp::server::Options {
    let mut options = cassmail_smtp::server::Options::mx(hostname.clone());
    if settings.smtp.login_on_mx && tls.offered_by(listener) == TlsAvailability::Yes {
        options.auth = AuthOffer::UnderTls;
        options.converts_after_login = listener.bare_newline.is_none();
    }

    if tls == TlsAvailability::Yes {
        let ports = client_settings(settings, |listener| listener.addresses.clone()).submission;
        let numbers = ports.iter().map(|port| port.number);
        // Port 0 stands for any free one.
        options.submission_ports = numbers.filter(|number| *number != 0).collect();
    }
    options
}

/// The options of a POP3 listener.
pub(crate) fn pop3_options(
    settings: &Settings,
    listener: &Listener,
    tls: TlsAvailability,
) -> cassmail_pop3::Options {
    let limits = cassmail_pop3::Limits {
        errors_after_login: settings.pop3.max_errors,
        idle: settings.pop3.idle_timeout.0,
        idle_before_login_under_load: settings.limits.patience_under_load.0,
        ..cassmail_pop3::Limits::default()
    };
    cassmail_pop3::Options {
        tls: tls_offer(tls, listener),
        clear_text_login: clear_text_login(settings.pop3.clear_text_login, listener),
        sasl: sasl_offer(settings),
        implementation: Some(&settings.pop3.implementation)
            .filter(|name| !name.is_empty())
            .cloned(),
        expire: retention_options(settings).min_expire_days(),
        login_delay: login_delay(settings),
        language: match settings.pop3.language {
            cassmail_config::Language::English => cassmail_pop3::Language::English,
            cassmail_config::Language::German => cassmail_pop3::Language::German,
        },
        limits,
    }
}

fn tls_offer(tls: TlsAvailability, listener: &Listener) -> TlsOffer {
    match tls.offered_by(listener) {
        TlsAvailability::Yes => TlsOffer::Offered,
        TlsAvailability::No => TlsOffer::Absent,
    }
}

fn clear_text_login(is_enabled: bool, listener: &Listener) -> ClearTextLogin {
    // A client shows its certificate only under TLS.
    if is_enabled && listener.client_ca.is_none() {
        ClearTextLogin::Allowed
    } else {
        ClearTextLogin::Refused
    }
}

fn random() -> Outcome<u64> {
    getrandom::u64().map_err(no_randomness)
}

fn no_randomness(error: getrandom::Error) -> Failure {
    Failure::software(
        anyhow::Error::new(error).context("failed to get a random number from the system"),
    )
}
