//! Walks over the accounts of a domain. Each count uses it, and says what to read of an account.

use cassmail_mail::{AccountId, Address, Domain, LocalPart};
use cassmail_store::Store;
use cassmail_store::directory::{AddressEntry, AddressFilter};
use futures_util::future::try_join_all;

use super::AddressCounts;
use crate::administration::{AdminResult, MAX_CONCURRENT_READS};

/// Addresses that are listed at once.
const PAGE_SIZE: usize = 500;

/// A walk that can pause after each of its short steps.
pub struct AccountWalk {
    pub(super) domain: Domain,
    /// The addresses that were listed so far.
    pub(super) counts: AddressCounts,
    after: Option<LocalPart>,
    is_listed: bool,
    unread: Vec<(Address, AccountId)>,
}

impl AccountWalk {
    /// Begins a walk.
    pub fn new(domain: &Domain) -> Self {
        Self {
            domain: domain.clone(),
            counts: AddressCounts::default(),
            after: None,
            is_listed: false,
            unread: Vec::new(),
        }
    }

    /// Whether all accounts were read.
    pub fn is_done(&self) -> bool {
        self.is_listed && self.unread.is_empty()
    }

    /// Reads the next few accounts, all at once.
    pub(super) async fn step<T, F: Future<Output = AdminResult<T>>>(
        &mut self,
        store: &dyn Store,
        read: impl Fn((Address, AccountId)) -> F,
    ) -> AdminResult<Vec<T>> {
        if self.unread.is_empty() {
            let (domain, after) = (self.domain.clone(), self.after.clone());
            let page = store.addresses(domain, AddressFilter::InUse, after, PAGE_SIZE);
            let page = page.await?;
            self.is_listed = page.len() < PAGE_SIZE;
            self.after = page.last().map(|(address, _)| address.local().clone());
            for (address, entry) in page {
                match entry {
                    AddressEntry::Account { id, .. } => self.unread.push((address, id)),
                    _ => self.counts.aliases += 1,
                }
            }
            self.counts.accounts += self.unread.len() as u64;
        }
        let rest = self.unread.len().saturating_sub(MAX_CONCURRENT_READS);
        try_join_all(self.unread.split_off(rest).into_iter().map(read)).await
    }

    /// Reads all accounts.
    pub(crate) async fn finish<T, F: Future<Output = AdminResult<T>>>(
        mut self,
        store: &dyn Store,
        read: impl Fn((Address, AccountId)) -> F + Copy,
    ) -> AdminResult<(AddressCounts, Vec<T>)> {
        let mut all = Vec::new();
        while !self.is_done() {
            all.extend(self.step(store, read).await?);
        }
        Ok((self.counts, all))
    }
}
