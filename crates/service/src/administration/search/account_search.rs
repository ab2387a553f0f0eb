//! Finds accounts by a part of their address and by their state, and sorts those of a domain.

use std::collections::HashSet;
use std::fmt;
use std::str::FromStr;

use cassmail_mail::Address;
use cassmail_store::directory::AccountState;
use cassmail_store::sets::{HeldSender, LoginDay};
use futures_util::future::try_join_all;

use super::name_scan::{NAMES_PER_READ, NameBatch, SEARCH_TIMEOUT};
use super::{AddressSelection, ListPage, ListPosition, ListPositionError};
use crate::administration::accounts::AccountStatus;
use crate::administration::accounts::account_status::StatusParts;
use crate::administration::{
    AdminResult, Administration, AdministrationError, MAX_CONCURRENT_READS,
};
use crate::policy::quota::Fullness;

/// Maximum number of accounts that one call reads. Sorting has to read all that it sorts.
pub const MAX_ACCOUNT_READS: usize = 10_000;

/// What accounts have to be like; the default lets all pass.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent conditions")]
pub struct AccountFilter {
    /// Only those in this state.
    pub state: Option<AccountState>,
    /// Only those whose mailbox is full.
    pub is_full: bool,
    /// Only those that may not send.
    pub is_held: bool,
    /// Only those whose mailbox awaits its import.
    pub awaits_import: bool,
    /// Only those with a password hash of another server.
    pub has_old_hash: bool,
    /// Only those that are known to have had no login for this many days.
    pub unused_days: Option<u32>,
}

/// An order of accounts other than that of their names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccountOrder {
    /// The largest mailbox first.
    Usage,
    /// The oldest login first, after the accounts without one.
    LastLogin,
}

/// The place of an account in a sorted list; as text `RANK:ADDRESS`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SortPosition {
    rank: u64,
    address: Address,
}

impl FromStr for SortPosition {
    type Err = ListPositionError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (rank, address) = text.split_once(':').ok_or(ListPositionError)?;
        Ok(Self {
            rank: rank.parse().map_err(|_| ListPositionError)?,
            address: address.parse().map_err(|_| ListPositionError)?,
        })
    }
}

impl fmt::Display for SortPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.rank, self.address)
    }
}

impl AccountOrder {
    fn position(self, status: &AccountStatus) -> SortPosition {
        let used = status.summary.quota_usage.and_then(|usage| usage.used);
        let rank = match self {
            Self::Usage => u64::MAX - used.unwrap_or_default().octets,
            Self::LastLogin => status.last_login.unwrap_or_default().0,
        };
        let address = status.summary.address.clone();
        SortPosition { rank, address }
    }
}

/// A filter with what it needs from the store.
struct PreparedFilter {
    filter: AccountFilter,
    held: Vec<HeldSender>,
    /// The present addresses of the held accounts, if only these pass.
    only: Option<HashSet<Address>>,
    today: LoginDay,
    recorded_since: LoginDay,
}

impl PreparedFilter {
    fn parts(&self) -> StatusParts {
        StatusParts {
            usage: self.filter.is_full,
            last_login: self.filter.unused_days.is_some(),
        }
    }

    /// The addresses whose accounts have to be read.
    fn candidates(&self, batch: &NameBatch) -> Vec<Address> {
        let accounts = batch.names.iter().filter(|name| name.is_account);
        let addresses = accounts.map(|name| batch.address(name));
        let only = self.only.as_ref();
        addresses
            .filter(|address| only.is_none_or(|only| only.contains(address)))
            .collect()
    }

    fn passes(&self, status: &AccountStatus) -> bool {
        let (filter, account) = (self.filter, &status.summary);
        let fullness = account.quota_usage.map(|usage| usage.fullness());
        // Without a recorded login, an account may have been used until recording began.
        let unknown_until = status.created_on.max(self.recorded_since);
        let used_on = status.last_login.unwrap_or(unknown_until);
        let unused_days = self.today.0.saturating_sub(used_on.0);
        filter.state.is_none_or(|state| state == account.state)
            && (!filter.is_full || fullness == Some(Fullness::Full))
            && (!filter.awaits_import || account.awaits_import)
            && (!filter.has_old_hash || account.old_hash.is_some())
            && unused_days >= filter.unused_days.map_or(0, u64::from)
    }
}

impl Administration {
    /// A page of the selected accounts that pass a filter, in the order of their names. It searches
    /// for less than a second, and reads about [`MAX_ACCOUNT_READS`] accounts at most.
    pub async fn find_accounts(
        &self,
        selection: &AddressSelection,
        filter: AccountFilter,
        from: Option<ListPosition>,
        limit: usize,
    ) -> AdminResult<ListPage<AccountStatus>> {
        let filter = self.prepare(filter).await?;
        let ListPage { entries, next } = self.filtered(selection, &filter, from, limit).await?;
        let entries = self.all_completed(entries, &filter.held).await?;
        Ok(ListPage { entries, next })
    }

    async fn filtered(
        &self,
        selection: &AddressSelection,
        filter: &PreparedFilter,
        from: Option<ListPosition>,
        limit: usize,
    ) -> AdminResult<ListPage<AccountStatus>> {
        let deadline = self.clock.now().after(SEARCH_TIMEOUT);
        let takes_all = selection.pattern.is_empty() && filter.filter == AccountFilter::default();
        let names_per_read = if takes_all { limit + 1 } else { NAMES_PER_READ };
        let mut scan = self.scan(selection, from).await?;
        let (mut entries, mut reads) = (Vec::new(), 0);
        while let Some(batch) = scan.read(self, names_per_read).await? {
            for addresses in filter.candidates(&batch).chunks(MAX_CONCURRENT_READS) {
                let read = self.read_statuses(addresses, batch.domain.quota, filter.parts());
                entries.extend(read.await?.into_iter().filter(|one| filter.passes(one)));
                reads += addresses.len();
                let last = if entries.len() > limit {
                    entries.truncate(limit);
                    entries.last().map(|last| &last.summary.address)
                } else if reads >= MAX_ACCOUNT_READS || self.is_past(deadline) {
                    addresses.last()
                } else {
                    continue;
                };
                let next = last.map(ListPosition::from);
                return Ok(ListPage { entries, next });
            }
            if self.is_past(deadline) {
                break;
            }
        }
        let next = scan.position();
        Ok(ListPage { entries, next })
    }

    /// A page of the selected accounts that pass a filter, in another order than that of their
    /// names. More than [`MAX_ACCOUNT_READS`] selected accounts are refused.
    pub async fn sort_accounts(
        &self,
        selection: &AddressSelection,
        filter: AccountFilter,
        order: AccountOrder,
        after: Option<SortPosition>,
        limit: usize,
    ) -> AdminResult<ListPage<AccountStatus, SortPosition>> {
        let filter = self.prepare(filter).await?;
        let mut parts = filter.parts();
        parts.usage |= order == AccountOrder::Usage;
        parts.last_login |= order == AccountOrder::LastLogin;
        let mut scan = self.scan(selection, None).await?;
        let (mut batches, mut count) = (Vec::new(), 0);
        while let Some(batch) = scan.read(self, NAMES_PER_READ).await? {
            let addresses = filter.candidates(&batch);
            count += addresses.len();
            if count > MAX_ACCOUNT_READS {
                return Err(AdministrationError::TooManyToSort(MAX_ACCOUNT_READS));
            }
            batches.push((batch.domain.quota, addresses));
        }
        let mut all = Vec::new();
        for (of_domain, addresses) in batches {
            for addresses in addresses.chunks(MAX_CONCURRENT_READS) {
                let read = self.read_statuses(addresses, of_domain, parts).await?;
                all.extend(read.into_iter().filter(|one| filter.passes(one)));
                tokio::task::yield_now().await;
            }
        }
        all.retain(|one| after.as_ref().is_none_or(|at| order.position(one) > *at));
        all.sort_by_cached_key(|one| order.position(one));
        let has_more = all.len() > limit;
        all.truncate(limit);
        let next = all.last().filter(|_| has_more);
        let next = next.map(|last| order.position(last));
        let entries = self.all_completed(all, &filter.held).await?;
        Ok(ListPage { entries, next })
    }

    async fn prepare(&self, filter: AccountFilter) -> AdminResult<PreparedFilter> {
        let held = self.held_senders().await?;
        let today = LoginDay::of(self.clock.wall());
        let mut only = filter.is_held.then(HashSet::new);
        if let Some(only) = &mut only {
            // A held account may have been renamed since.
            for held in held.chunks(MAX_CONCURRENT_READS) {
                let reads = held.iter().map(|one| self.store.account(one.account));
                let accounts = try_join_all(reads).await?.into_iter().flatten();
                only.extend(accounts.map(|(profile, _)| profile.address));
            }
        }
        let recorded_since = match filter.unused_days {
            Some(_) => self.last_logins.recorded_since().await?,
            None => today,
        };
        Ok(PreparedFilter {
            filter,
            held,
            only,
            today,
            recorded_since,
        })
    }

    async fn all_completed(
        &self,
        statuses: Vec<AccountStatus>,
        held: &[HeldSender],
    ) -> AdminResult<Vec<AccountStatus>> {
        let mut all = Vec::with_capacity(statuses.len());
        for some in statuses.chunks(MAX_CONCURRENT_READS) {
            let reads = some.iter().map(|one| self.completed(one.clone(), held));
            all.extend(try_join_all(reads).await?);
        }
        Ok(all)
    }
}
