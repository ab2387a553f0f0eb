//! The minimum time between two logins of one account (RFC 2449 6.5). It holds on this node alone:
//! nodes do not share it, so a login through another one is accepted.

use std::collections::HashMap;
use std::time::Duration;

use cassmail_mail::{AccountId, Moment};
use parking_lot::Mutex;

/// At most this many accounts are remembered. Then those whose delay is over are removed, and all
/// if that does not help, so that no account has to wait.
const MAX_TRACKED_ACCOUNTS: usize = 100_000;

/// The time of the last login of each account.
pub(crate) struct LoginDelay {
    delay: Duration,
    last: Mutex<HashMap<AccountId, Moment>>,
}

impl LoginDelay {
    /// Accounts have to wait this long.
    pub(crate) fn new(delay: Duration) -> Self {
        Self {
            delay,
            last: Mutex::default(),
        }
    }

    /// Whether the account still has to wait.
    pub(crate) fn has_to_wait(&self, account: AccountId, now: Moment) -> bool {
        let last = self.last.lock();
        last.get(&account)
            .is_some_and(|last| !self.is_over(*last, now))
    }

    /// The account has logged in: its delay begins.
    pub(crate) fn begin(&self, account: AccountId, now: Moment) {
        let mut last = self.last.lock();
        if last.len() >= MAX_TRACKED_ACCOUNTS {
            last.retain(|_, last| !self.is_over(*last, now));
        }
        if last.len() >= MAX_TRACKED_ACCOUNTS {
            last.clear();
        }
        last.insert(account, now);
    }

    fn is_over(&self, last: Moment, now: Moment) -> bool {
        now.since(last) >= self.delay
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(generation: u64) -> AccountId {
        AccountId::of(&"alice@example.org".parse().unwrap(), generation)
    }

    fn seconds(count: u64) -> Moment {
        Moment(Duration::from_secs(count))
    }

    #[test]
    fn an_account_has_to_wait_for_the_login_delay() {
        let login_delay = LoginDelay::new(Duration::from_mins(1));
        assert!(!login_delay.has_to_wait(account(1), seconds(0)));
        login_delay.begin(account(1), seconds(0));
        assert!(login_delay.has_to_wait(account(1), seconds(59)));
        assert!(!login_delay.has_to_wait(account(2), seconds(59)));
        assert!(!login_delay.has_to_wait(account(1), seconds(60)));
    }

    #[test]
    fn the_number_of_remembered_accounts_is_limited() {
        let login_delay = LoginDelay::new(Duration::from_mins(1));
        for generation in 0..(MAX_TRACKED_ACCOUNTS as u64 + 10) {
            login_delay.begin(account(generation), seconds(0));
        }
        assert!(login_delay.last.lock().len() <= MAX_TRACKED_ACCOUNTS);
        login_delay.begin(account(1), seconds(70));
        assert!(login_delay.has_to_wait(account(1), seconds(71)));
    }
}
