//! Remembers logins that old servers have refused. A device with an old password would otherwise
//! try it there each minute, until the server blocks the account or this machine.

use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use cassmail_mail::{AccountId, LruMap, Moment, Secret};
use cassmail_pop3::client::{Failure, FailureKind};
use parking_lot::Mutex;

/// Maximum number of refused logins that are remembered.
const REFUSAL_CACHE_CAPACITY: usize = 10_000;

/// The pause after a refusal that is not about the password.
const MIN_PAUSE: Duration = Duration::from_mins(1);

/// The pause after a wrong password. After refusals without a reason, the pause doubles up to it.
const MAX_PAUSE: Duration = Duration::from_hours(1);

/// An account and a password, as a digest with a key of this process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct LoginDigest(u64);

/// The refused logins of this node.
pub(super) struct RefusedLogins {
    key: RandomState,
    refusals: Mutex<LruMap<LoginDigest, Option<Refusal>>>,
}

struct Refusal {
    failure: Failure,
    at: Moment,
    pause: Duration,
}

impl RefusedLogins {
    pub(super) fn new() -> Self {
        Self {
            key: RandomState::new(),
            refusals: Mutex::new(LruMap::with_capacity(REFUSAL_CACHE_CAPACITY)),
        }
    }

    pub(super) fn digest(&self, account: AccountId, password: &Secret) -> LoginDigest {
        LoginDigest(self.key.hash_one((account, password.expose())))
    }

    /// How the old server has refused this login; none if it may be tried now.
    pub(super) fn recent(&self, login: LoginDigest, now: Moment) -> Option<Failure> {
        let refusals = self.refusals.lock();
        let refusal = refusals.peek(&login)?.as_ref()?;
        (now.since(refusal.at) < refusal.pause).then(|| refusal.failure.clone())
    }

    /// Records how the session of a login has ended.
    pub(super) fn record(&self, login: LoginDigest, failure: Option<&Failure>, now: Moment) {
        let mut refusals = self.refusals.lock();
        let last = refusals.peek_mut(&login).and_then(Option::take);
        let Some(failure) = failure.cloned() else {
            return;
        };
        let pause = match failure.kind {
            FailureKind::WrongLogin => MAX_PAUSE,
            FailureKind::LoginRefused => {
                last.map_or(MIN_PAUSE, |last| MAX_PAUSE.min(last.pause * 2))
            }
            FailureKind::TryLater => MIN_PAUSE,
            FailureKind::Unsuitable | FailureKind::TlsFailed | FailureKind::Broken => return,
        };
        *refusals.entry(&login) = Some(Refusal {
            failure,
            at: now,
            pause,
        });
    }
}
