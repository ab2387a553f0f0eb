//! Warns the user of a mailbox that is nearly full. POP3 has no way to show a quota.
//!
//! A delivery only notes the mailbox, from what the quota check knows anyway. A task then counts it
//! and writes the warning. After a fault, the next mail for the mailbox notes it again.

use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::{Destinations, Receiver};
use cassmail_mail::{AccountId, Address, TlsNeed};
use cassmail_store::directory::Quota;
use cassmail_store::sets::ItemSet;
use cassmail_store::{ErrorKind, StoreResult, Usage};
use cassmail_telemetry::{chain, event};
use serde::{Deserialize, Serialize};

use super::{Fullness, QuotaLimits, Quotas};
use crate::smtp::{AutomaticMessage, Letter, SmtpService, system_author};

/// The time between two checks of the mailboxes that may need a warning.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Minimum seconds between two warnings for a mailbox.
const MIN_PAUSE_SECONDS: u64 = 7 * 24 * 3600;

/// The approximate size of a warning, which counts toward the quota like other mail.
const WARNING_BYTES: u64 = 700;

/// The key of the only item in the set of an account.
const KEY: &str = "last";

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
struct LastWarning {
    /// In seconds since 1970.
    at: u64,
    /// The messages in the mailbox, including the warning.
    messages: u64,
}

impl Quotas {
    pub(crate) fn warns_users(&self) -> bool {
        self.options.warns_users
    }

    /// Notes a mailbox for a warning, if this node takes it to be nearly full.
    pub(super) fn note_if_nearly_full(&self, account: AccountId) {
        if !self.warns_users() {
            return;
        }

        let exact = self
            .exact
            .lock()
            .get(&account)
            .map(|mailbox| (mailbox.fullness(), mailbox.limits));
        let known = exact
            .or_else(|| self.known(account, |estimate| (estimate.fullness(), estimate.limits)));
        if let Some((Fullness::Nearly | Fullness::Full, limits)) = known {
            let mut noted = self.nearly_full.lock();
            if noted.len() < self.options.capacity {
                noted.insert(account, limits);
            }
        }
    }
}

impl SmtpService {
    /// Sends the warnings that become due, until it is dropped.
    pub(crate) async fn run_quota_warnings(self: Arc<Self>) {
        loop {
            self.clock.sleep(CHECK_INTERVAL).await;
            self.send_quota_warnings().await;
        }
    }

    /// Warns the nearly full mailboxes that have got or refused mail since the last call.
    pub async fn send_quota_warnings(&self) {
        let noted = std::mem::take(&mut *self.quotas.nearly_full.lock());
        for (account, limits) in noted {
            if let Err(error) = self.warn_if_due(account, limits).await {
                tracing::warn!(
                    event = event::QUOTA_WARNED, %account, error = %chain(&error),
                    "quota warning failed, the user may not know that the mailbox is nearly full"
                );
            }
        }
    }

    async fn warn_if_due(&self, account: AccountId, limits: QuotaLimits) -> StoreResult<()> {
        let store = &*self.store;
        let set = ItemSet::QuotaWarning(account);
        let now = self.clock.wall().as_secs();
        let last: LastWarning = set.get(store, KEY).await?.unwrap_or_default();
        if now.abs_diff(last.at) < MIN_PAUSE_SECONDS {
            return Ok(());
        }

        let used = self.quotas.exact_count(account, limits).await?;
        let takes_last_room =
            limits.fullness(used.plus(Usage::of_one(WARNING_BYTES))) == Fullness::Full;
        let usage = self.quotas.usage_under(account, limits, Some(used)).await?;
        match usage.fullness() {
            Fullness::Ample => return Ok(()),
            // The warning must not defer the next message, so it comes after that message.
            Fullness::Nearly if takes_last_room => return Ok(()),
            Fullness::Nearly | Fullness::Full => {}
        }

        // A full mailbox that nobody empties must not grow by a warning each week.
        if limits.are_as_good_as_reached(used) && used.messages == last.messages {
            return set.put(store, KEY, &LastWarning { at: now, ..last }).await;
        }
        let Some((profile, _)) = store.account(account).await? else {
            return Ok(());
        };

        // The warning is recorded first: a crash can delay it by a week, but cannot repeat it.
        let warning = LastWarning {
            at: now,
            messages: used.messages + 1,
        };
        set.put(store, KEY, &warning).await?;
        let letter = letter(&profile.address, limits, used);
        let sent = self.send_warning(account, &profile.address, &letter).await;
        if sent
            .as_ref()
            .is_err_and(|error| error.kind() != ErrorKind::Indeterminate)
        {
            set.put(store, KEY, &last).await?;
        }
        sent
    }

    /// Only the mailbox itself gets the warning: no forward and no deputy.
    async fn send_warning(
        &self,
        account: AccountId,
        to: &Address,
        letter: &Letter,
    ) -> StoreResult<()> {
        let postmaster = "postmaster"
            .parse()
            .map_or_else(|_| to.clone(), |name| to.with_local(name));
        let id = self.mint();
        let message = AutomaticMessage {
            id,
            text: self.compose(id, &system_author(&postmaster), to, letter),
            to,
            destinations: Destinations {
                accounts: vec![Receiver::new(account, Quota::default())],
                ..Destinations::default()
            },
            signing_domain: to.domain(),
            smarthost_sender: None,
            tls: TlsNeed::Usual,
            is_notice: false,
        };
        self.send_automatic(message).await?;

        tracing::info!(event = event::QUOTA_WARNED, message.id = %id, user = %to);
        Ok(())
    }
}

fn letter(address: &Address, limits: QuotaLimits, used: Usage) -> Letter {
    let percent = limits.used_percent(used).min(100);
    Letter {
        subject: format!("Your mailbox is {percent} % full"),
        body: format!(
            "Your mailbox {address} is {percent} % full.\n\
             A full mailbox gets no new mail.\n\
             \n\
             The usual cause is the setting \"Leave messages on the server\" of a mail\n\
             program. Turn it off, or let the program remove messages from the server\n\
             after some days. Or ask your administrator for more space.\n"
        ),
    }
}
