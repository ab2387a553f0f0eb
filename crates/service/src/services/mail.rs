//! Composes the services that receive, send and serve mail.

use std::sync::{Arc, OnceLock};

use cassmail_outbound::{DnsCheck, Forwarder, MailSigner, Outbound};
use cassmail_store::directory::LoginService;
use cassmail_telemetry::Protocol;

use super::shared::SharedParts;
use super::{ServiceOptions, no_randomness, random_seed};
use crate::events::Events;
use crate::import::Importer;
use crate::login::login_delay::LoginDelay;
use crate::login::password::PasswordError;
use crate::login::{LoginParts, Logins};
use crate::mailbox::{MailboxAccess, MailboxParts, Mailboxes, UnreadableMail};
use crate::old_server::OldMailboxes;
use crate::policy::account_policy::AccountPolicies;
use crate::policy::rate_limits::RateLimits;
use crate::pop3::{Pop3Options, Pop3Service};
use crate::smtp::SmtpService;

/// SMTP, POP3, IMAP and their logins, and sending to other servers.
pub(super) struct MailServices {
    pub(super) old_mailboxes: Arc<OldMailboxes>,
    pub(super) logins: Arc<Logins>,
    pub(super) signer: Option<Arc<MailSigner>>,
    pub(super) smtp: Arc<SmtpService>,
    pub(super) outbound: Option<Arc<Outbound>>,
    pub(super) dns_check: Option<Arc<DnsCheck>>,
    pub(super) pop3: Arc<Pop3Service>,
    pub(super) imap: Arc<MailboxAccess>,
}

impl MailServices {
    /// Logins need the `importer` to fetch a mailbox from the old server of its domain.
    pub(super) fn new(
        shared: &SharedParts,
        importer: Importer,
        options: &ServiceOptions,
    ) -> Result<Self, PasswordError> {
        let old_mailboxes = Arc::new(OldMailboxes::new(
            shared.store.clone(),
            importer,
            shared.clock.clone(),
            shared.old_servers.clone(),
        ));
        let parts = LoginParts {
            store: shared.store.clone(),
            directory: shared.directory.clone(),
            passwords: shared.passwords.clone(),
            old_mailboxes: old_mailboxes.clone(),
            ldap: shared.ldap.clone(),
            open_logins: shared.open_logins.clone(),
            last_logins: shared.last_logins.clone(),
            clock: shared.clock.clone(),
        };
        let logins = Arc::new(Logins::new(parts, options.logins.clone()).map_err(no_randomness)?);

        let signer = options.signing.clone().map(|signing| {
            Arc::new(MailSigner::new(
                shared.store.clone(),
                shared.clock.clone(),
                shared.metrics.clone(),
                signing,
            ))
        });
        let smtp = smtp_service(shared, logins.clone(), signer.clone(), options);

        let outbound = match &options.outbound {
            Some(setup) if shared.store.queue().is_some() => {
                Some(smtp.create_outbound(setup.clone(), random_seed()?))
            }
            _ => None,
        };
        let dns_check = options
            .outbound
            .clone()
            .map(|setup| DnsCheck::new(smtp.outbound_context(), setup, outbound.as_deref()))
            .map(Arc::new);

        let policies = Arc::new(AccountPolicies::new(
            options.pop3.retention.clone(),
            shared.directory.clone(),
        ));
        let unreadable = Arc::new(UnreadableMail::new(
            shared.store.clone(),
            shared.clock.clone(),
        ));
        let mailbox_parts = |protocol| {
            Arc::new(MailboxParts {
                mailboxes: Mailboxes::new(shared.store.clone(), shared.quotas.clone()),
                trash: shared.trash.clone(),
                policies: policies.clone(),
                old_mailboxes: old_mailboxes.clone(),
                unreadable: unreadable.clone(),
                clock: shared.clock.clone(),
                events: events(shared, protocol),
            })
        };
        let pop3 = pop3_service(mailbox_parts(Protocol::Pop3), logins.clone(), &options.pop3);
        let imap = Arc::new(MailboxAccess {
            service: LoginService::Imap,
            logins: logins.clone(),
            parts: mailbox_parts(Protocol::Imap),
            session_counter: shared.imap_sessions.clone(),
            minter: shared.ids.clone(),
        });

        Ok(Self {
            old_mailboxes,
            logins,
            signer,
            smtp,
            outbound,
            dns_check,
            pop3,
            imap,
        })
    }
}

fn smtp_service(
    shared: &SharedParts,
    logins: Arc<Logins>,
    signer: Option<Arc<MailSigner>>,
    options: &ServiceOptions,
) -> Arc<SmtpService> {
    Arc::new(SmtpService {
        events: events(shared, Protocol::Smtp),
        store: shared.store.clone(),
        directory: shared.directory.clone(),
        logins,
        quotas: shared.quotas.clone(),
        relays: shared.relays.clone(),
        minter: shared.ids.clone(),
        clock: shared.clock.clone(),
        trusted_clock: shared.retention_worker.trusted_clock().clone(),
        rates: RateLimits::new(options.smtp.rates),
        session_counter: Arc::default(),
        outbound: OnceLock::new(),
        signer,
        forwarder: Arc::new(Forwarder::new(
            shared.store.clone(),
            shared.directory.clone(),
            shared.clock.clone(),
        )),
        inbound: shared.inbound.clone(),
        serves_imap: options.serves_imap,
        options: options.smtp.clone(),
    })
}

fn pop3_service(
    parts: Arc<MailboxParts>,
    logins: Arc<Logins>,
    options: &Pop3Options,
) -> Arc<Pop3Service> {
    Arc::new(Pop3Service {
        events: parts.events.clone(),
        logins,
        clock: parts.clock.clone(),
        login_delay: options.login_delay.map(LoginDelay::new),
        policies: parts.policies.clone(),
        old_mailboxes: parts.old_mailboxes.clone(),
        session_counter: Arc::default(),
        options: options.clone(),
        unreadable: parts.unreadable.clone(),
        mailbox_parts: parts,
    })
}

fn events(shared: &SharedParts, protocol: Protocol) -> Arc<Events> {
    Arc::new(Events {
        protocol,
        clock: shared.clock.clone(),
        metrics: shared.metrics.clone(),
        recorder: shared.recorder.clone(),
        activity: shared.activity.clone(),
        rejections: parking_lot::Mutex::default(),
    })
}
