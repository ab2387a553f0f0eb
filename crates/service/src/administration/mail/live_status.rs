//! The live status of this process, which other nodes do not know: throttled logins and open
//! sessions.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::Directory;
use cassmail_mail::{AccountId, Address, Clock};
use cassmail_store::directory::{AdminName, Administrator, DomainAccess, LoginService};
use cassmail_store::{Records as _, Store, StoreResult};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::administration::MAX_CONCURRENT_READS;
use crate::administration::administrators::AdminLogins;
use crate::administration::administrators::admin_login::id_of_administrator;
use crate::login::throttle::{ThrottleKey, Throttled};
use crate::login::{Logins, login_services};
use crate::mailbox::UnreadableReport;
use crate::policy::session_count::SessionCounter;
use crate::pop3::Pop3Service;
use crate::smtp::SmtpService;

/// Shows the live status and unblocks throttled logins.
#[derive(Clone)]
pub struct LiveStatus {
    /// The store with the accounts.
    pub store: Arc<dyn Store>,
    /// Finds the accounts of addresses.
    pub directory: Directory,
    /// The time.
    pub clock: Arc<dyn Clock>,
    /// Logins of users.
    pub logins: Arc<Logins>,
    /// Logins of administrators.
    pub admin_logins: Arc<AdminLogins>,
    /// Sessions that fetch mail by POP3.
    pub pop3: Arc<Pop3Service>,
    /// Sessions that send mail.
    pub smtp: Arc<SmtpService>,
    /// The number of IMAP sessions of each account.
    pub(crate) imap_sessions: Arc<SessionCounter>,
}

/// A source or account with failed logins. At the limit, further logins are refused without a
/// check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ThrottleSummary {
    /// What the failed logins are counted for.
    pub target: ThrottleTarget,
    /// Where the logins failed.
    pub at: LoginKind,
    /// Wrong passwords that count now.
    pub used: u32,
    /// The limit, from which on logins are refused without a check.
    pub limit: u32,
    /// The time until a login is checked again.
    pub blocked_for: Duration,
    /// The time until LDAP is asked again about a login that it has refused.
    pub ldap_pause: Option<Duration>,
}

/// What failed logins are counted for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ThrottleTarget {
    /// All clients of this network.
    Source(IpAddr),
    /// Unknown sources that try this account.
    Account(Address),
    /// Unknown sources that try this administrator.
    Administrator(AdminName),
    /// A known source of this account: a network from which it has logged in before. The failed
    /// logins may be those of another client there.
    KnownSourceOf(IpAddr, Address),
    /// A known source of this administrator: a network from which they have logged in before.
    KnownSourceOfAdministrator(IpAddr, AdminName),
}

/// What wrong passwords were tried for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginKind {
    /// SMTP, POP3 and IMAP.
    Mail,
    /// The HTTP API.
    Administration,
}

/// The sessions of an account on this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionSummary {
    /// The address of the account.
    pub address: Address,
    /// The service that they use.
    pub service: LoginService,
    /// The number of sessions.
    pub open: usize,
}

/// At most this many accounts are looked up for a list: each is a read.
const MAX_LISTED_ACCOUNTS: usize = 1000;

impl LiveStatus {
    /// Failed logins, those for mail first, each in the order of their number. Access to some
    /// domains shows only the accounts in them.
    pub async fn throttled(
        &self,
        domain_access: &DomainAccess,
    ) -> StoreResult<Vec<ThrottleSummary>> {
        let now = self.clock.now();
        let mut summaries = Vec::new();
        for throttled in sorted(self.logins.throttled()) {
            let target = match throttled.key {
                ThrottleKey::Source(network) => Some(ThrottleTarget::Source(network)),
                ThrottleKey::Account(id) => self.address(id).await?.map(ThrottleTarget::Account),
                ThrottleKey::KnownSource(network, id) => {
                    let address = self.address(id).await?;
                    address.map(|address| ThrottleTarget::KnownSourceOf(network, address))
                }
            };
            summaries.extend(target.map(|target| ThrottleSummary {
                ldap_pause: self.logins.ldap_pause(throttled.key),
                ..summary(target, LoginKind::Mail, throttled)
            }));
        }
        let at_administration = sorted(self.admin_logins.throttle().throttled(now));
        let mut administrators = Vec::new();
        if !at_administration.is_empty() {
            administrators = self.store.list_records::<Administrator>().await?;
        }
        let name_of = |id| {
            let mut names = administrators.iter().map(|one| &one.name);
            names.find(|name| id_of_administrator(name) == id).cloned()
        };
        for throttled in at_administration {
            let target = match throttled.key {
                ThrottleKey::Source(network) => Some(ThrottleTarget::Source(network)),
                ThrottleKey::Account(id) => name_of(id).map(ThrottleTarget::Administrator),
                ThrottleKey::KnownSource(network, id) => name_of(id)
                    .map(|name| ThrottleTarget::KnownSourceOfAdministrator(network, name)),
            };
            summaries
                .extend(target.map(|target| summary(target, LoginKind::Administration, throttled)));
        }
        summaries.retain(|summary| is_visible(&summary.target, domain_access));
        Ok(summaries)
    }

    /// The accounts whose logins from unknown sources are refused without a check.
    pub async fn blocked_accounts(&self) -> StoreResult<Vec<Address>> {
        let mut throttled = self.logins.throttled();
        throttled.retain(|one| one.used >= one.limit && matches!(one.key, ThrottleKey::Account(_)));
        let mut ids = Vec::new();
        for one in sorted(throttled) {
            if let ThrottleKey::Account(id) = one.key {
                ids.push(id);
            }
        }
        let reads = stream::iter(ids).map(|id| self.address(id));
        let blocked: Vec<_> = reads.buffered(MAX_CONCURRENT_READS).try_collect().await?;
        Ok(blocked.into_iter().flatten().collect())
    }

    /// The mailboxes with messages that POP3 leaves out, since this node cannot read them.
    pub async fn unreadable_mail(&self) -> StoreResult<UnreadableReport> {
        self.pop3.unreadable.report().await
    }

    /// The refusals of SMTP since the start by their reasons, except for those of logins.
    pub fn rejections(&self) -> BTreeMap<&'static str, u64> {
        self.smtp.events.rejections.lock().clone()
    }

    /// Unblocks a network; returns whether it had failed logins.
    pub fn unblock_source(&self, network: IpAddr) -> bool {
        let now = self.clock.now();
        let key = ThrottleKey::Source(network);
        let mail = self.logins.unblock(key);
        self.admin_logins.throttle().unblock(key, now) || mail
    }

    /// Unblocks an account; returns whether it had failed logins.
    pub async fn unblock_account(&self, address: &Address) -> StoreResult<bool> {
        let id = self.directory.account_at(address).await?;
        Ok(id.is_some_and(|id| {
            let key = ThrottleKey::Account(id);
            self.logins.unblock(key)
        }))
    }

    /// Unblocks an administrator; returns whether there were failed logins.
    pub fn unblock_administrator(&self, name: &AdminName) -> bool {
        let key = ThrottleKey::Account(id_of_administrator(name));
        self.admin_logins.throttle().unblock(key, self.clock.now())
    }

    /// The sessions of accounts in these domains, in the order of their addresses.
    pub async fn sessions(&self, domain_access: &DomainAccess) -> StoreResult<Vec<SessionSummary>> {
        let sessions = login_services().flat_map(|service| {
            let sessions = match service {
                LoginService::Pop3 => self.pop3.sessions(),
                LoginService::Imap => self.imap_sessions.all(),
                LoginService::Submission => self.smtp.sessions(),
            };
            // For each service, since idle IMAP sessions would crowd out all others.
            sessions
                .into_iter()
                .take(MAX_LISTED_ACCOUNTS)
                .map(move |(id, open)| (id, service, open))
        });
        let sessions: Vec<_> = sessions.collect();

        let mut summaries = Vec::new();
        for (id, service, open) in sessions {
            let address = self.address(id).await?;
            summaries.extend(address.map(|address| SessionSummary {
                address,
                service,
                open,
            }));
        }

        summaries.retain(|summary| domain_access.has(summary.address.domain()));
        summaries.sort_by(|one, other| one.address.cmp(&other.address));
        Ok(summaries)
    }

    async fn address(&self, id: AccountId) -> StoreResult<Option<Address>> {
        let account = self.store.account(id).await?;
        Ok(account.map(|(profile, _)| profile.address))
    }
}

fn sorted(mut throttled: Vec<Throttled>) -> Vec<Throttled> {
    throttled.sort_by_key(|one| std::cmp::Reverse(one.used));
    throttled.truncate(MAX_LISTED_ACCOUNTS);
    throttled
}

fn summary(target: ThrottleTarget, at: LoginKind, throttled: Throttled) -> ThrottleSummary {
    ThrottleSummary {
        target,
        at,
        used: throttled.used,
        limit: throttled.limit,
        blocked_for: throttled.blocked_for,
        ldap_pause: None,
    }
}

fn is_visible(target: &ThrottleTarget, domain_access: &DomainAccess) -> bool {
    match (target, domain_access) {
        (_, DomainAccess::All) => true,
        (
            ThrottleTarget::Account(address) | ThrottleTarget::KnownSourceOf(_, address),
            domain_access,
        ) => domain_access.has(address.domain()),
        (
            ThrottleTarget::Source(_)
            | ThrottleTarget::Administrator(_)
            | ThrottleTarget::KnownSourceOfAdministrator(..),
            DomainAccess::Domains(_),
        ) => false,
    }
}
