//! Composes the services of the admin API and of the users' page.

use std::sync::Arc;

use cassmail_directory::LookupCache;

use super::mail::MailServices;
use super::shared::SharedParts;
use super::{ServiceOptions, no_randomness};
use crate::administration::Administration;
use crate::administration::administrators::{AdminAccounts, AdminLogins, AuditLog};
use crate::administration::mail::LiveStatus;
use crate::administration::search::TraceSearch;
use crate::login::password::PasswordError;
use crate::user_page::UserPageService;

/// Creates the administration. It comes before the mail services, whose importer uses it.
pub(super) fn administration(shared: &SharedParts, options: &ServiceOptions) -> Administration {
    Administration {
        store: shared.store.clone(),
        shared_store: shared.store.clone(),
        directory: shared.directory.clone(),
        passwords: shared.passwords.clone(),
        ldap: shared.ldap.clone(),
        quotas: shared.quotas.clone(),
        trash: shared.trash.clone(),
        clock: shared.clock.clone(),
        recorder: shared.recorder.clone(),
        relays: shared.relays.clone(),
        inbound: shared.inbound.clone(),
        old_servers: shared.old_servers.clone(),
        open_logins: shared.open_logins.clone(),
        last_logins: shared.last_logins.clone(),
        figures: Arc::default(),
        rates: options.smtp.rates,
        serves_imap: options.serves_imap,
        import_targets: Arc::new(LookupCache::new(options.directory.cache_ttl)),
        activity: shared.activity.clone(),
        cap_ledger: Arc::default(),
        acting_user: None,
    }
}

/// The services for administrators and users, besides [`Administration`].
pub(super) struct AdminServices {
    pub(super) accounts: AdminAccounts,
    pub(super) logins: Arc<AdminLogins>,
    pub(super) audit: AuditLog,
    pub(super) live_status: LiveStatus,
    pub(super) trace_search: TraceSearch,
    pub(super) user_page: Arc<UserPageService>,
}

impl AdminServices {
    pub(super) fn new(
        shared: &SharedParts,
        administration: Administration,
        mail: &MailServices,
        options: &ServiceOptions,
    ) -> Result<Self, PasswordError> {
        let SharedParts {
            store,
            directory,
            passwords,
            clock,
            ids,
            ..
        } = shared;

        let logins = AdminLogins::new(
            store.clone(),
            passwords.clone(),
            clock.clone(),
            options.admin_throttle,
            options.second_factor,
        )
        .map(Arc::new)
        .map_err(no_randomness)?;
        let live_status = LiveStatus {
            store: store.clone(),
            directory: directory.clone(),
            clock: clock.clone(),
            logins: mail.logins.clone(),
            admin_logins: logins.clone(),
            pop3: mail.pop3.clone(),
            smtp: mail.smtp.clone(),
            imap_sessions: shared.imap_sessions.clone(),
        };

        let trace_ttl = options.trace.as_ref().map(|trace| trace.keep);
        let trace_search =
            TraceSearch::new(store.clone(), directory.clone(), clock.clone(), trace_ttl);
        let user_page = Arc::new(UserPageService::new(
            administration,
            mail.smtp.clone(),
            shared.retention_worker.clone(),
            trace_search.clone(),
        ));

        Ok(Self {
            accounts: AdminAccounts::new(store.clone(), passwords.clone(), clock.clone()),
            logins,
            audit: AuditLog::new(store.clone(), ids.clone(), clock.clone(), options.audit),
            live_status,
            trace_search,
            user_page,
        })
    }
}
