//! Walks over the accounts of a domain. The caller says what to read of each account.

use std::time::Duration;

use cassmail_mail::{AccountId, Address, Domain, LocalPart};
use cassmail_store::Store;
use cassmail_store::directory::{AddressEntry, AddressFilter};
use futures_util::future::try_join_all;

use super::AddressCounts;
use crate::administration::{AdminResult, Administration, MAX_CONCURRENT_READS};

/// Maximum number of addresses in one read of the store.
const PAGE_SIZE: usize = 500;

/// A walk over the accounts of a domain, which can pause after each of its short steps.
pub struct AccountWalk {
    pub(super) domain: Domain,
    /// The addresses that were listed so far.
    pub(super) counts: AddressCounts,
    /// The last address of the previous page.
    after: Option<LocalPart>,
    is_last_page: bool,
    /// Accounts of the current page that are still to be read.
    unread: Vec<(Address, AccountId)>,
}

impl AccountWalk {
    /// Begins a walk.
    pub fn new(domain: &Domain) -> Self {
        Self {
            domain: domain.clone(),
            counts: AddressCounts::default(),
            after: None,
            is_last_page: false,
            unread: Vec::new(),
        }
    }

    /// Whether all accounts were read.
    pub fn is_done(&self) -> bool {
        self.is_last_page && self.unread.is_empty()
    }

    /// Reads the next few accounts concurrently.
    pub(super) async fn step<T, F: Future<Output = AdminResult<T>>>(
        &mut self,
        store: &dyn Store,
        read: impl Fn((Address, AccountId)) -> F,
    ) -> AdminResult<Vec<T>> {
        if self.unread.is_empty() {
            self.list_next_page(store).await?;
        }

        let batch_start = self.unread.len().saturating_sub(MAX_CONCURRENT_READS);
        let batch = self.unread.split_off(batch_start);
        try_join_all(batch.into_iter().map(read)).await
    }

    async fn list_next_page(&mut self, store: &dyn Store) -> AdminResult<()> {
        let page = store
            .addresses(
                self.domain.clone(),
                AddressFilter::InUse,
                self.after.clone(),
                PAGE_SIZE,
            )
            .await?;
        self.is_last_page = page.len() < PAGE_SIZE;
        self.after = page.last().map(|(address, _)| address.local().clone());

        for (address, entry) in page {
            match entry {
                AddressEntry::Account { id, .. } => self.unread.push((address, id)),
                _ => self.counts.aliases += 1,
            }
        }
        self.counts.accounts += self.unread.len() as u64;
        Ok(())
    }

    /// Reads all remaining accounts.
    pub(crate) async fn finish<T, F: Future<Output = AdminResult<T>>>(
        mut self,
        store: &dyn Store,
        read: impl Fn((Address, AccountId)) -> F + Copy,
    ) -> AdminResult<(AddressCounts, Vec<T>)> {
        let mut results = Vec::new();
        while !self.is_done() {
            results.extend(self.step(store, read).await?);
        }
        Ok((self.counts, results))
    }
}

/// Slows down walks in the background of a cluster, so that they leave Cassandra to the mail.
#[derive(Debug, Default)]
pub struct WalkPace {
    accounts: usize,
    /// The time of all pauses so far.
    pub rested: Duration,
}

impl WalkPace {
    /// The pause for each account: at most 500 are read in a second.
    const PAUSE: Duration = Duration::from_millis(2);

    /// The first accounts are read without pauses: they cause little load, and a small walk ends
    /// sooner.
    const UNPACED_ACCOUNTS: usize = 1000;

    /// Pauses after a step that has read this many accounts.
    pub async fn rest(&mut self, administration: &Administration, accounts: usize) {
        self.accounts += accounts;
        if self.accounts <= Self::UNPACED_ACCOUNTS || administration.store.address_ttl().is_none() {
            return tokio::task::yield_now().await;
        }

        let pause = Self::PAUSE * u32::try_from(accounts).unwrap_or(u32::MAX);
        administration.clock.sleep(pause).await;
        self.rested += pause;
    }
}
