//! Walks over the accounts of a domain. The caller says what to read of each account.

use cassmail_mail::{AccountId, Address, Domain, LocalPart};
use cassmail_store::Store;
use cassmail_store::directory::{AddressEntry, AddressFilter};
use futures_util::future::try_join_all;

use super::AddressCounts;
use crate::administration::{AdminResult, MAX_CONCURRENT_READS};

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
