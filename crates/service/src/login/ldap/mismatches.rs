//! Reports in the status the accounts whose address has gone to another LDAP entry.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Address, Moment};
use cassmail_telemetry::Metrics;
use parking_lot::Mutex;

/// Why a login fails if its account belongs to another entry.
pub const OTHER_ENTRY: &str = "another LDAP entry has this address now";

/// How long an account is reported after its last login. Another node may have solved it.
const REPORT_TTL: Duration = Duration::from_mins(30);

/// Maximum number of reported accounts: after a move to a new directory, all would be.
const MAX_REPORTS: usize = 5;

/// The time of the last failed login of each reported account.
pub(crate) struct Mismatches {
    accounts: Mutex<BTreeMap<Address, Moment>>,
    metrics: Arc<Metrics>,
}

impl Mismatches {
    pub(super) fn new(metrics: Arc<Metrics>) -> Self {
        Self {
            accounts: Mutex::default(),
            metrics,
        }
    }

    pub(super) fn report(&self, account: &Address, now: Moment) {
        let mut accounts = self.accounts.lock();
        if accounts.len() < MAX_REPORTS || accounts.contains_key(account) {
            accounts.insert(account.clone(), now);
            let failure = format!(
                "{OTHER_ENTRY}; {}; to check all accounts: cassmail ldap import {} --check",
                advice(account),
                account.domain()
            );
            self.set_status(account, Some(failure));
        }
    }

    pub(crate) fn forget(&self, account: &Address) {
        if self.accounts.lock().remove(account).is_some() {
            self.set_status(account, None);
        }
    }

    pub(super) fn expire(&self, now: Moment) {
        let mut accounts = self.accounts.lock();
        for (account, _) in accounts.extract_if(.., |_, at| now.since(*at) >= REPORT_TTL) {
            self.set_status(&account, None);
        }
    }

    fn set_status(&self, account: &Address, failure: Option<String>) {
        self.metrics
            .failing_parts
            .set_for_account(&format!("The login of {account}"), failure);
    }
}

/// Only an administrator can tell whether the entry is a successor, or the same user.
pub(crate) fn advice(account: &Address) -> String {
    format!(
        "rename or remove the account, or give it to that entry with all its mail: cassmail \
         account password {account} --ldap"
    )
}
