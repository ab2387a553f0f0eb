//! Composes the services over one store.

mod admin;
mod mail;
mod shared;

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::{CacheTtl, DirectoryOptions, LocalPartCase};
use cassmail_mail::{Address, Clock, IdMinter};
use cassmail_outbound::{CpuWork, DnsCheck, MailSigner, Outbound, OutboundSetup, SigningOptions};
use cassmail_store::Store;
use cassmail_telemetry::Metrics;

use self::admin::AdminServices;
use self::mail::MailServices;
use self::shared::SharedParts;
use crate::administration::Administration;
use crate::administration::administrators::{
    AdminAccounts, AdminLogins, AuditLog, SecondFactorOptions,
};
use crate::administration::mail::LiveStatus;
use crate::administration::search::TraceSearch;
use crate::import::Importer;
use crate::inbound::InboundOptions;
use crate::login::LoginOptions;
use crate::login::password::{PasswordError, PasswordOptions, ScramOptions};
use crate::login::salt::SaltSecret;
use crate::login::throttle::ThrottleOptions;
use crate::mailbox::MailboxAccess;
use crate::notices::NoticeMailer;
use crate::old_server::OldMailboxes;
use crate::policy::quota::{FullForLong, QuotaLimits, QuotaOptions, Quotas};
use crate::policy::rate_limits::RateOptions;
use crate::policy::retention::{
    Days, RetentionLimits, RetentionMode, RetentionOptions, RetentionWorker,
};
use crate::pop3::{MaildropLock, Pop3Options, Pop3Service};
use crate::relays::Proxies;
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
    /// Whether IMAP is served, so that users can see folders.
    pub serves_imap: bool,
    /// The message trace; none if it is off.
    pub trace: Option<TraceRecorderOptions>,
    /// Who gets notices about problems of the server.
    pub notice_addresses: Vec<Address>,
    /// How long the audit log is kept.
    pub audit: Duration,
    /// Sending to other servers, if the store has a queue.
    pub outbound: Option<OutboundSetup>,
}

/// All services that decide about mail, logins and accounts.
pub struct Services {
    /// Receives mail.
    pub smtp: Arc<SmtpService>,
    /// Sends mail to other servers; none if the store has no queue.
    pub outbound: Option<Arc<Outbound>>,
    /// Signs what goes to other servers; none if it is sent unsigned.
    pub signer: Option<Arc<MailSigner>>,
    /// Compares the DNS with what mail needs; none if nothing is known of mail to other servers.
    pub dns_check: Option<Arc<DnsCheck>>,
    /// Tells the administrators of problems.
    pub notices: NoticeMailer,
    /// Lets users fetch mail.
    pub pop3: Arc<Pop3Service>,
    /// Lets the handlers of IMAP reach mailboxes.
    pub imap: Arc<MailboxAccess>,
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
    #[expect(
        clippy::needless_pass_by_value,
        reason = "the services own their options, although several need a copy"
    )]
    pub fn new(
        store: Arc<dyn Store>,
        ids: Arc<IdMinter>,
        clock: Arc<dyn Clock>,
        metrics: &Arc<Metrics>,
        options: ServiceOptions,
    ) -> Result<Self, PasswordError> {
        let shared = SharedParts::new(store, ids, clock, metrics.clone(), &options)?;
        let administration = admin::administration(&shared, &options);
        let importer = Importer::new(administration.clone(), shared.retention_worker.clone());
        let mail = MailServices::new(&shared, importer.clone(), &options)?;
        let admin = AdminServices::new(&shared, administration.clone(), &mail, &options)?;

        Ok(Self {
            notices: NoticeMailer::new(mail.smtp.clone(), &options.notice_addresses),
            smtp: mail.smtp,
            outbound: mail.outbound,
            signer: mail.signer,
            dns_check: mail.dns_check,
            pop3: mail.pop3,
            imap: mail.imap,
            administration,
            importer,
            old_mailboxes: mail.old_mailboxes,
            retention_worker: shared.retention_worker,
            quotas: shared.quotas,
            admins: admin.accounts,
            admin_logins: admin.logins,
            audit: admin.audit,
            live_status: admin.live_status,
            recorder: shared.recorder,
            trace_search: admin.trace_search,
            user_page: admin.user_page,
        })
    }
}

fn random_seed() -> Result<u64, PasswordError> {
    getrandom::u64().map_err(no_randomness)
}

fn no_randomness(error: getrandom::Error) -> PasswordError {
    PasswordError::Hash(error.to_string())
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
                free_memory: || None,
                memory_kib: 8,
                iterations: 1,
                parallelism: 1,
                workers: 1,
                cpu_work: CpuWork::OffThread,
                queue: 10,
                min_length: 1,
                scram: Some(ScramOptions {
                    is_announced: true,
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
                warns_users: false,
                user_page_url: None,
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
            serves_imap: true,
            trace: Some(TraceRecorderOptions {
                keep: 14 * DAY,
                node: hostname,
                max_delay: Duration::from_secs(10),
            }),
            notice_addresses: Vec::new(),
            audit: 400 * DAY,
            second_factor: SecondFactorOptions::default(),
            outbound: None,
        }
    }
}
