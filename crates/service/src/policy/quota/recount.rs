//! Counts all mailboxes that have a limit, and corrects their stored usage: for `scrub`, and for
//! operators who doubt the figures.

use std::collections::HashMap;
use std::ops::ControlFlow;

use cassmail_mail::{Address, Domain, UnixTime};
use cassmail_store::directory::{AccountState, AddressEntry, DomainEntry, Quota};
use cassmail_store::{
    MailboxCount, MailboxView, Records as _, Store, StoreError, Usage, count_usage,
};

use super::rule::{Fullness, QuotaLimits};

/// Address records per page.
const PAGE_SIZE: usize = 100;

/// What a recount found.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RecountReport {
    /// Accounts with a limit, which were counted.
    pub counted: u64,
    /// Of those, how many had no stored usage, or one that was too far off; none if the store knows
    /// it exactly.
    pub corrected: u64,
    /// Of those that were counted, how many are full.
    pub full: u64,
}

/// Whether a recount may write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecountMode {
    /// The recount corrects the figures.
    Correct,
    /// The recount only reports the figures.
    Report,
}

/// Counts the mailboxes of all accounts that have a limit; `go_on` is asked before each page.
///
/// # Errors
/// The store failed; figures that were corrected before stay so.
pub async fn recount(
    store: &dyn Store,
    (standard, how): (QuotaLimits, RecountMode),
    at: UnixTime,
    mut go_on: impl FnMut(RecountReport) -> ControlFlow<()>,
) -> Result<RecountReport, StoreError> {
    let domains = store.list_records::<DomainEntry>().await?;
    let domains: HashMap<Domain, Quota> = domains
        .into_iter()
        .map(|entry| (entry.name, entry.quota))
        .collect();
    let mut found = RecountReport::default();
    let mut after: Option<Address> = None;
    loop {
        if go_on(found).is_break() {
            return Ok(found);
        }
        let page = store.records(after, PAGE_SIZE).await?;
        let Some((last, _)) = page.last() else {
            return Ok(found);
        };
        after = Some(last.clone());
        for (address, entry) in page {
            let AddressEntry::Account { id, .. } = entry else {
                continue;
            };
            let Some((profile, _)) = store.account(id).await? else {
                continue;
            };
            let of_domain = domains.get(address.domain()).copied().unwrap_or_default();
            let limits = standard.under(profile.quota.over(of_domain));
            if limits.are_none() || profile.state == AccountState::Disabled {
                continue;
            }
            let is_full = |usage| u64::from(limits.fullness(usage) == Fullness::Full);
            found.counted += 1;
            if let Some(exact) = store.exact_usage(id) {
                found.full += is_full(exact.await?);
                continue;
            }
            let stored = store.usage(id).await?;
            let usage = count_usage(store, id, MailboxView::default()).await?;
            found.full += is_full(usage);
            if stored.is_some_and(|stored| !limits.is_outdated(stored.usage, usage)) {
                continue;
            }
            found.corrected += 1;
            if how == RecountMode::Correct {
                let counted = count(limits, stored, usage, at);
                store.put_counted(id, counted).await?;
            }
        }
    }
}

/// The count that replaces a stored one.
fn count(
    limits: QuotaLimits,
    stored: Option<MailboxCount>,
    usage: Usage,
    at: UnixTime,
) -> MailboxCount {
    let at = at.as_micros();
    let before = stored.and_then(|before| before.full_since);
    let is_full = limits.are_as_good_as_reached(usage);
    MailboxCount {
        usage,
        at,
        full_since: before.filter(|_| is_full),
    }
}
