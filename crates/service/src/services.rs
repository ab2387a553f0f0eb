//! Composes the services over one store.

use std::num::NonZeroU32;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cassmail_directory::{CacheTtl, Directory, DirectoryOptions, LocalPartCase, LookupCache};
use cassmail_mail::{Clock, IdMinter};
use cassmail_outbound::{
    CpuWork, DnsCheck, Forwarder, MailSigner, Outbound, OutboundSetup, SigningOptions,
};
use cassmail_store::Store;
use cassmail_telemetry::{Metrics, Protocol};

use crate::administration::Administration;
use crate::administration::administrators::{
    AdminAccounts, AdminLogins, AuditLog, SecondFactorOptions,
};
use crate::administration::mail::LiveStatus;
use crate::administration::search::TraceSearch;
use crate::events::Events;
use crate::import::Importer;
use crate::inbound::{Inbound, InboundOptions};
use crate::login::last_logins::LastLogins;
use crate::login::ldap::Ldap;
use crate::login::login_delay::LoginDelay;
use crate::login::open_logins::OpenLogins;
use crate::login::password::{PasswordError, PasswordOptions, Passwords, ScramOptions};
use crate::login::salt::SaltSecret;
use crate::login::throttle::ThrottleOptions;
use crate::login::{LoginOptions, Logins};
use crate::old_server::OldMailboxes;
use crate::policy::account_policy::AccountPolicies;
use crate::policy::quota::{FullForLong, QuotaLimits, QuotaOptions, Quotas};
use crate::policy::rate_limits::{RateLimits, RateOptions};
use crate::policy::retention::{
    Days, RetentionLimits, RetentionMode, RetentionOptions, RetentionWorker,
};
use crate::policy::trash::TrashPolicy;
use crate::pop3::{MaildropLock, Pop3Options, Pop3Service};
use crate::relays::{Proxies, Relays};
use crate::smtp::{SmtpOptions, SmtpService};
use crate::trace_recorder::{TraceRecorder, TraceRecorderOptions};
use crate::user_page::UserPageService;

/// The options of all services.
#[derive(Debug, Clone)]
pub struct ServiceOptions {
    /// How addresses are found.
    pub directory: DirectoryOptions,
    /// How passwords are hashed.
    pub passwords: PasswordOptions,
    /// Logins of users.
    pub logins: LoginOptions,
    /// The login throttle of administrators.
    pub admin_throttle: ThrottleOptions,
    /// The second factor of administrators.
    pub second_factor: SecondFactorOptions,
    /// How full mailboxes may be.
    pub quotas: QuotaOptions,
    /// SMTP.
    pub smtp: SmtpOptions,
    /// The checks of incoming mail; none if they are off.
    pub inbound: Option<InboundOptions>,
    /// How mail to other servers is signed; none if it is not.
    pub signing: Option<SigningOptions>,
    /// POP3, with the rules of retention.
    pub pop3: Pop3Options,
    /// The message trace; none if it is off.
    pub trace: Option<TraceRecorderOptions>,
    /// How long the audit log is kept.
    pub audit: Duration,
    /// Sending to other servers, if the store has a queue.
    pub outbound: Option<OutboundSetup>,
}

/// All services that decide about mail, logins and accounts.
pub struct Services {
    /// Receives mail.
    pub smtp: Arc<SmtpService>,
    /// Sends it to other servers; none if the store has no queue.
    pub outbound: Option<Arc<Outbound>>,
    /// Signs what goes to other servers; none if it is sent unsigned.
    pub signer: Option<Arc<MailSigner>>,
    /// Compares the DNS with what mail needs; none if nothing is known of mail to other servers.
    pub dns_check: Option<Arc<DnsCheck>>,
    /// Lets users fetch it.
    pub pop3: Arc<Pop3Service>,
    /// Changes domains, accounts and aliases.
    pub administration: Administration,
    /// Imports mailboxes of other servers.
    pub importer: Importer,
    /// Fetches mailboxes from the old servers of domains.
    pub old_mailboxes: Arc<OldMailboxes>,
    /// Removes old mail.
    pub retention_worker: Arc<RetentionWorker>,
    /// Limits mailboxes.
    pub quotas: Arc<Quotas>,
    /// Changes administrators and API tokens.
    pub admins: AdminAccounts,
    /// Verifies administrators.
    pub admin_logins: Arc<AdminLogins>,
    /// Records changes by administrators.
    pub audit: AuditLog,
    /// Knows throttled logins and open sessions.
    pub live_status: LiveStatus,
    /// Records the message trace; none if it is off.
    pub recorder: Option<Arc<TraceRecorder>>,
    /// Searches the message trace.
    pub trace_search: TraceSearch,
    /// Lets users change their own accounts.
    pub user_page: Arc<UserPageService>,
}

impl Services {
    /// Composes the services; `ids` is the minter of the process.
    ///
    /// # Errors
    /// The options for passwords are out of range, or the system has no random numbers or threads.
    pub fn new(
        store: Arc<dyn Store>,
        ids: Arc<IdMinter>,
        clock: Arc<dyn Clock>,
        metrics: &Arc<Metrics>,
        options: ServiceOptions,
    ) -> Result<Self, PasswordError> {
        let no_randomness = |error: getrandom::Error| PasswordError::Hash(error.to_string());
        let can_forward = store.queue().is_some() && options.smtp.remote_recipients.is_some();
        let import_targets = Arc::new(LookupCache::new(options.directory.cache_ttl));
        let (proxies, cache_ttl) = (options.smtp.proxies.clone(), options.directory.cache_ttl);
        let directory = Directory::new(store.clone(), clock.clone(), options.directory);
        let directory = directory.forwarding(can_forward);
        let relays = Relays::new(
            store.clone(),
            directory.clone(),
            clock.clone(),
            proxies,
            cache_ttl,
        );
        let relays = Arc::new(relays);
        let passwords = Arc::new(Passwords::new(&options.passwords)?);
        let quotas = Quotas::new(
            store.clone(),
            clock.clone(),
            metrics.clone(),
            options.quotas,
        );
        let quotas = Arc::new(quotas);
        let keep = options.trace.as_ref().map(|trace| trace.keep);
        let recorder = options.trace.map(|options| {
            let (clock, metrics) = (clock.clone(), metrics.clone());
            TraceRecorder::new(store.clone(), clock, metrics, ids.clone(), options)
        });
        let recorder = recorder.map(Arc::new);
        let retention_worker = Arc::new(RetentionWorker::new(
            store.clone(),
            quotas.clone(),
            clock.clone(),
            metrics.clone(),
            recorder.clone(),
            options.pop3.retention.clone(),
            getrandom::u64().map_err(no_randomness)?,
        ));
        let mut inbound = None;
        if let Some(own) = options.inbound {
            let node = (
                &*options.smtp.hostname,
                getrandom::u64().map_err(no_randomness)?,
            );
            let data = (store.clone(), directory.clone());
            inbound = Some(Arc::new(Inbound::new(
                data,
                clock.clone(),
                metrics,
                node,
                own,
            )));
        }
        let trusted_clock = retention_worker.trusted_clock().clone();
        let trash = Arc::new(TrashPolicy::new(
            store.clone(),
            clock.clone(),
            trusted_clock,
        ));
        let ldap = Ldap::new(&options.logins, clock.clone(), metrics).map_err(no_randomness)?;
        let administration = Administration {
            ldap: Arc::new(ldap),
            trash: trash.clone(),
            acting_user: None,
            inbound: inbound.clone(),
            store: store.clone(),
            shared_store: store.clone(),
            directory: directory.clone(),
            passwords: passwords.clone(),
            quotas: quotas.clone(),
            clock: clock.clone(),
            recorder: recorder.clone(),
            relays: relays.clone(),
            old_servers: Arc::default(),
            last_logins: Arc::new(LastLogins::new(store.clone(), clock.clone())),
            figures: Arc::default(),
            rates: options.smtp.rates,
            open_logins: Arc::new(OpenLogins::new(store.clone(), directory.clone())),
            import_targets,
            activity: Arc::default(),
            cap_ledger: Arc::default(),
        };
        let importer = Importer::new(administration.clone(), retention_worker.clone());
        let old_mailboxes = OldMailboxes::new(
            store.clone(),
            importer.clone(),
            clock.clone(),
            administration.old_servers.clone(),
        );
        let old_mailboxes = Arc::new(old_mailboxes);
        let logins = Logins::new(
            store.clone(),
            directory.clone(),
            passwords.clone(),
            (old_mailboxes.clone(), administration.ldap.clone()),
            (
                administration.open_logins.clone(),
                administration.last_logins.clone(),
            ),
            clock.clone(),
            options.logins,
        );
        let logins = Arc::new(logins.map_err(no_randomness)?);
        let events = |protocol| Events {
            protocol,
            clock: clock.clone(),
            metrics: metrics.clone(),
            recorder: recorder.clone(),
            activity: administration.activity.clone(),
            rejections: parking_lot::Mutex::default(),
        };
        let signer = options
            .signing
            .map(|options| MailSigner::new(store.clone(), clock.clone(), metrics.clone(), options))
            .map(Arc::new);
        let smtp = Arc::new(SmtpService {
            events: events(Protocol::Smtp),
            store: store.clone(),
            directory: directory.clone(),
            logins: logins.clone(),
            quotas: quotas.clone(),
            relays,
            minter: ids.clone(),
            clock: clock.clone(),
            trusted_clock: retention_worker.trusted_clock().clone(),
            rates: RateLimits::new(options.smtp.rates),
            session_counter: Arc::default(),
            outbound: OnceLock::new(),
            signer: signer.clone(),
            forwarder: Arc::new(Forwarder::new(
                store.clone(),
                directory.clone(),
                clock.clone(),
            )),
            inbound,
            options: options.smtp,
        });
        let outbound = match &options.outbound {
            Some(setup) if store.queue().is_some() => {
                let random = getrandom::u64().map_err(no_randomness)?;
                Some(smtp.create_outbound(setup.clone(), random))
            }
            _ => None,
        };
        let dns_check = options
            .outbound
            .map(|setup| DnsCheck::new(smtp.outbound_context(), setup, outbound.as_deref()));
        let pop3 = Arc::new(Pop3Service {
            events: events(Protocol::Pop3),
            store: store.clone(),
            logins: logins.clone(),
            quotas: quotas.clone(),
            clock: clock.clone(),
            login_delay: options.pop3.login_delay.map(LoginDelay::new),
            policies: AccountPolicies::new(options.pop3.retention.clone(), directory.clone()),
            old_mailboxes: old_mailboxes.clone(),
            session_counter: Arc::default(),
            options: options.pop3,
            trash,
        });
        let admin_logins = AdminLogins::new(
            store.clone(),
            passwords.clone(),
            clock.clone(),
            options.admin_throttle,
            options.second_factor,
        );
        let admin_logins = Arc::new(admin_logins.map_err(no_randomness)?);
        let trace_search = TraceSearch::new(store.clone(), directory.clone(), clock.clone(), keep);
        let user_page = UserPageService::new(
            administration.clone(),
            smtp.clone(),
            retention_worker.clone(),
            trace_search.clone(),
        );
        Ok(Self {
            user_page: Arc::new(user_page),
            importer,
            old_mailboxes,
            trace_search,
            admins: AdminAccounts::new(store.clone(), passwords.clone(), clock.clone()),
            audit: AuditLog::new(store.clone(), ids, clock.clone(), options.audit),
            live_status: LiveStatus {
                store,
                directory,
                clock,
                logins,
                admin_logins: admin_logins.clone(),
                pop3: pop3.clone(),
                smtp: smtp.clone(),
            },
            administration,
            smtp,
            outbound,
            signer,
            dns_check: dns_check.map(Arc::new),
            pop3,
            retention_worker,
            quotas,
            admin_logins,
            recorder,
        })
    }
}

impl ServiceOptions {
    /// For tests: cheap hashes, a cache as on a cluster, no quotas and no retention. `node` tells
    /// services over the same store apart.
    pub fn for_tests(node: u64) -> Self {
        const DAY: Duration = Duration::from_hours(24);
        let hostname = "mx.here.example".to_owned();
        Self {
            directory: DirectoryOptions {
                local_part_case: LocalPartCase::Insensitive,
                tag_separator: Some('+'),
                postmaster: None,
                cache_ttl: CacheTtl {
                    found: Duration::from_secs(30),
                    unknown: Duration::from_secs(5),
                    domain: Duration::from_secs(5),
                    capacity: 100,
                },
            },
            passwords: PasswordOptions {
                memory_kib: 8,
                iterations: 1,
                parallelism: 1,
                workers: 1,
                cpu_work: CpuWork::OffThread,
                queue: 10,
                min_length: 1,
                scram: Some(ScramOptions {
                    iterations: 16,
                    salt_secret: SaltSecret::of(b"of all nodes"),
                }),
            },
            logins: LoginOptions {
                default_domain: "here.example".parse().ok(),
                throttle: ThrottleOptions::default(),
                password_cache_capacity: 2,
                tokens: None,
                ldap: Vec::new(),
            },
            admin_throttle: ThrottleOptions::default(),
            quotas: QuotaOptions {
                standard: QuotaLimits::default(),
                reject_permanently: FullForLong::After(DAY),
                write_interval: Duration::from_secs(10),
                seed: node,
                capacity: 100,
            },
            smtp: SmtpOptions {
                hostname: hostname.clone(),
                max_hops: 100,
                rates: RateOptions::default(),
                sessions_per_account: 3,
                reply_timeout: Duration::from_mins(1),
                remote_recipients: None,
                proxies: Proxies::new(|_| false),
            },
            inbound: None,
            signing: None,
            pop3: Pop3Options {
                lock: MaildropLock::Shared,
                sessions_per_account: 3,
                login_delay: None,
                retention: RetentionOptions {
                    mode: RetentionMode::Off,
                    min_age: Days(NonZeroU32::MIN),
                    standard: RetentionLimits::default(),
                    pass_interval: Duration::from_hours(1),
                    accounts_per_second: 10,
                },
                reply_timeout: Duration::from_mins(1),
            },
            trace: Some(TraceRecorderOptions {
                keep: 14 * DAY,
                node: hostname,
                max_delay: Duration::from_secs(10),
            }),
            audit: 400 * DAY,
            second_factor: SecondFactorOptions::default(),
            outbound: None,
        }
    }
}
