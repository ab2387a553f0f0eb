//! Decides about the users' page: who may open it, and where their mail may be forwarded.
//!
//! Its changes are those of [`Administration`]. Here is what administrators do not need: `sessions`
//! in the store, the codes of `forwarding`, and the `filtered_mail` of one mailbox.

mod filtered_mail;
mod forwarding;
mod sessions;

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Address, LruMap, hex};
use cassmail_store::{Store, StoreError};
use cassmail_wire::{Rate, TokenBucket};
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use tokio::sync::Semaphore;

pub use filtered_mail::FilteredMail;
pub use forwarding::{MAX_CODES_PER_DAY, PendingForward};
pub use sessions::{UserSession, WebClient};

use crate::administration::search::TraceSearch;
use crate::administration::{Administration, AdministrationError};
use crate::inbound::InboundMode;
use crate::policy::retention::RetentionWorker;
use crate::smtp::SmtpService;

/// Logins, changes and searches of one account on one node. Each costs a write, a record in the
/// audit log, or many reads.
const REQUEST_RATE: Rate = Rate::per_hour(120);

/// Maximum number of accounts whose requests are counted.
const MAX_COUNTED_ACCOUNTS: usize = 10_000;

/// Anybody can send cookies, so only this many are looked up at once: the store is for mail.
const MAX_SESSION_READS: usize = 8;

/// What all requests to the users' page share.
pub struct UserPageService {
    administration: Administration,
    /// Has the logins of users, and sends codes and notices.
    smtp: Arc<SmtpService>,
    retention: Arc<RetentionWorker>,
    trace_search: TraceSearch,
    /// By account and session epoch, so that what a thief has used up ends with their sessions.
    /// Changes of the password begin a new epoch, so they count without one.
    requests: Mutex<LruMap<(AccountId, Option<u64>), TokenBucket>>,
    session_reads: Semaphore,
}

/// Why a request to the users' page is refused. The texts are for users.
#[derive(Debug, thiserror::Error)]
pub enum UserPageError {
    /// The name or the password is wrong, or the account may not log in. Only the log says which.
    #[error("wrong address or password")]
    WrongLogin,
    /// The login throttle has refused the attempt.
    #[error("too many wrong passwords; try again in a few minutes")]
    TooManyLogins,
    /// The password could not be checked.
    #[error("the password cannot be checked now")]
    LoginUnavailable,
    /// The domain has no self-service.
    #[error("this page is closed for your domain; ask your administrator for changes")]
    Closed,
    /// The account has used up its requests.
    #[error("too many requests for this account; try again in a few minutes")]
    TooManyRequests,
    /// The old server would refuse a new password.
    #[error(
        "your mail is still fetched from your old provider with this password; change it later"
    )]
    Moving,
    /// The password is in LDAP.
    #[error("this is the password of your organization; change it there")]
    LdapPassword,
    /// The users of the domain may not forward.
    #[error("only an administrator can change the forwarding in your domain")]
    ForwardingOff,
    /// The account has used up its codes.
    #[error("{MAX_CODES_PER_DAY} codes were sent within a day, the maximum; try again tomorrow")]
    TooManyCodes,
    /// The target gets no mail from this account.
    #[error("no code can be sent to {0}; check the address")]
    UnreachableTarget(Address),
    /// The target is at another server, and this one sends no mail there.
    #[error("this server sends no mail to other servers, so it cannot forward to {0}")]
    ForeignTarget(Address),
    /// No such code waits for its confirmation.
    #[error("this code is wrong, or no longer valid")]
    WrongCode,
    /// The change would be refused, or the server has failed.
    #[error(transparent)]
    Administration(#[from] AdministrationError),
}

type UserPageResult<T> = Result<T, UserPageError>;

impl From<StoreError> for UserPageError {
    fn from(error: StoreError) -> Self {
        Self::Administration(error.into())
    }
}

impl From<getrandom::Error> for UserPageError {
    fn from(error: getrandom::Error) -> Self {
        Self::Administration(error.into())
    }
}

impl UserPageService {
    pub(crate) fn new(
        administration: Administration,
        smtp: Arc<SmtpService>,
        retention: Arc<RetentionWorker>,
        trace_search: TraceSearch,
    ) -> Self {
        Self {
            administration,
            smtp,
            retention,
            trace_search,
            requests: Mutex::new(LruMap::with_capacity(MAX_COUNTED_ACCOUNTS)),
            session_reads: Semaphore::new(MAX_SESSION_READS),
        }
    }

    /// Counts a request that changes something or reads much, unless the account has made too many.
    pub fn count_request(&self, session: &UserSession) -> UserPageResult<()> {
        self.count(session.account, Some(session.epoch))
    }

    /// Counts a change of the password, unless the account has made too many, or must make none.
    pub fn admit_password_change(&self, session: &UserSession) -> UserPageResult<()> {
        if session.uses_ldap {
            return Err(UserPageError::LdapPassword);
        }
        if session.is_moving {
            return Err(UserPageError::Moving);
        }
        self.count(session.account, None)
    }

    fn count(&self, account: AccountId, epoch: Option<u64>) -> UserPageResult<()> {
        let (mut requests, now) = (self.requests.lock(), self.smtp.clock.now());
        let is_allowed = requests.entry(&(account, epoch)).spend(&REQUEST_RATE, now);
        is_allowed
            .then_some(())
            .ok_or(UserPageError::TooManyRequests)
    }

    /// Whether allow and block entries have an effect on this node.
    pub fn are_entries_applied(&self) -> bool {
        let inbound = self.smtp.inbound.as_ref();
        inbound.is_some_and(|on| on.mode != InboundMode::Observe)
    }

    fn store(&self) -> &dyn Store {
        &*self.smtp.store
    }

    /// The time in microseconds since 1970.
    fn now(&self) -> u64 {
        self.smtp.clock.wall().as_micros()
    }

    /// Whether a time in microseconds is less than `ttl` ago. One that is as far ahead is from a
    /// wrong clock.
    fn is_within(&self, ttl: Duration, time: u64) -> bool {
        u128::from(self.now().abs_diff(time)) < ttl.as_micros()
    }
}

/// The digest of a secret for one purpose; it does not lead to the digest for another.
fn digest(purpose: &str, secret: &str) -> String {
    hex(&Sha256::digest(format!("{purpose} {secret}")))
}
