//! Creates the parts that several services use.

use std::sync::Arc;

use cassmail_directory::Directory;
use cassmail_mail::{Clock, IdMinter};
use cassmail_store::Store;
use cassmail_telemetry::Metrics;

use super::{ServiceOptions, no_randomness, random_seed};
use crate::activity::Activity;
use crate::inbound::Inbound;
use crate::login::last_logins::LastLogins;
use crate::login::ldap::Ldap;
use crate::login::open_logins::OpenLogins;
use crate::login::password::{PasswordError, Passwords};
use crate::old_server::OldServerTable;
use crate::policy::quota::Quotas;
use crate::policy::retention::RetentionWorker;
use crate::policy::session_count::SessionCounter;
use crate::policy::trash::TrashPolicy;
use crate::relays::Relays;
use crate::trace_recorder::TraceRecorder;

/// The parts from which the mail services and the administration are composed.
pub(super) struct SharedParts {
    pub(super) store: Arc<dyn Store>,
    pub(super) ids: Arc<IdMinter>,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) metrics: Arc<Metrics>,
    pub(super) directory: Directory,
    pub(super) relays: Arc<Relays>,
    pub(super) passwords: Arc<Passwords>,
    pub(super) quotas: Arc<Quotas>,
    pub(super) recorder: Option<Arc<TraceRecorder>>,
    pub(super) retention_worker: Arc<RetentionWorker>,
    pub(super) trash: Arc<TrashPolicy>,
    pub(super) inbound: Option<Arc<Inbound>>,
    pub(super) ldap: Arc<Ldap>,
    pub(super) open_logins: Arc<OpenLogins>,
    pub(super) last_logins: Arc<LastLogins>,
    pub(super) imap_sessions: Arc<SessionCounter>,
    pub(super) old_servers: Arc<OldServerTable>,
    pub(super) activity: Arc<Activity>,
}

impl SharedParts {
    pub(super) fn new(
        store: Arc<dyn Store>,
        ids: Arc<IdMinter>,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
        options: &ServiceOptions,
    ) -> Result<Self, PasswordError> {
        let can_forward = store.queue().is_some() && options.smtp.remote_recipients.is_some();
        let directory = Directory::new(store.clone(), clock.clone(), options.directory.clone())
            .forwarding(can_forward);
        let relays = Arc::new(Relays::new(
            store.clone(),
            directory.clone(),
            clock.clone(),
            options.smtp.proxies.clone(),
            options.directory.cache_ttl,
        ));
        let passwords = Arc::new(Passwords::new(&options.passwords)?);

        let recorder = options.trace.clone().map(|trace| {
            Arc::new(TraceRecorder::new(
                store.clone(),
                clock.clone(),
                metrics.clone(),
                ids.clone(),
                trace,
            ))
        });

        let quotas = Arc::new(Quotas::new(
            store.clone(),
            clock.clone(),
            metrics.clone(),
            options.quotas.clone(),
        ));
        let retention_worker = Arc::new(RetentionWorker::new(
            store.clone(),
            quotas.clone(),
            clock.clone(),
            metrics.clone(),
            recorder.clone(),
            options.pop3.retention.clone(),
            random_seed()?,
        ));
        let trash = Arc::new(TrashPolicy::new(
            store.clone(),
            directory.clone(),
            clock.clone(),
            retention_worker.trusted_clock().clone(),
        ));

        let inbound = match options.inbound.clone() {
            Some(inbound_options) => Some(Arc::new(Inbound::new(
                (store.clone(), directory.clone()),
                clock.clone(),
                &metrics,
                (&options.smtp.hostname, random_seed()?),
                inbound_options,
            ))),
            None => None,
        };

        let ldap = Ldap::new(&options.logins, clock.clone(), &metrics).map_err(no_randomness)?;
        let open_logins = Arc::new(OpenLogins::new(
            store.clone(),
            directory.clone(),
            clock.clone(),
        ));
        let last_logins = Arc::new(LastLogins::new(store.clone(), clock.clone()));

        Ok(Self {
            store,
            ids,
            clock,
            metrics,
            directory,
            relays,
            passwords,
            quotas,
            recorder,
            retention_worker,
            trash,
            inbound,
            ldap: Arc::new(ldap),
            open_logins,
            last_logins,
            imap_sessions: Arc::default(),
            old_servers: Arc::default(),
            activity: Arc::default(),
        })
    }
}
