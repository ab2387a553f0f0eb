//! Copies one store into another, using only the store traits.
//!
//! The order is: administrators and tokens; domains; address records with their accounts, each
//! adopted as it was; then the mail of one account after the other, read back as soon as it is
//! written; at the end all records once more. Each step can be repeated, so a copy that was
//! interrupted is started again from the beginning: existing data is verified and not written
//! again.
//!
//! These are copied: domains, addresses in use and removed ones, generations, states, credentials,
//! further senders, relays, signing keys, the records of imports; of each message the bytes that
//! its owner gets, their number, the unique id, the order.
//!
//! The id stays too, except for a message of several owners in a store that has one body for an id:
//! one of them keeps it, the others get a body and an id of their own, with the time and the unique
//! id of the first. The `Delivered-To` line becomes a part of the body.
//!
//! Other data in the target stays as it is. If the two stores disagree about an address, the
//! target's record stays, the mail of the address is not copied, and it is reported: see
//! [`CopyReport::faults`].
//!
//! The audit log is not copied: it tells what was done on the old store. The queue for other
//! servers stays there, too, and the report has its length: the old server has to send it.
//!
//! The source must not change meanwhile. Read first: [`copy`], then `maildrop.rs`.

mod maildrop;
mod progress;
mod transfer;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

use cassmail_mail::{AccountId, Address, Domain, Uidl, UnixTime};

pub use self::progress::{Progress, ProgressSnapshot};
pub use self::transfer::return_path;
use crate::{
    AddressEntry, AdminName, Administrator, Adoption, DomainEntry, ErrorKind, ItemSet, LoginNote,
    ReadScope, Record, Records as _, SetOwner, Store, StoreError, StoreResult, Timeout, Token,
    TokenId, further_senders, put_further_senders, put_sending_stops, sending_stops,
};

/// Address records that are read at once.
const PAGE_SIZE: usize = 500;

/// The options of a copy.
#[derive(Debug, Clone, Copy)]
pub struct CopyOptions {
    /// Messages that are copied or verified at the same time.
    pub max_concurrent: usize,
    /// The time that the target may take to accept one message.
    pub timeout: Timeout,
}

/// The result of a copy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CopyReport {
    /// Domains in the source.
    pub domains: u64,
    /// Address records in the source.
    pub addresses: u64,
    /// Accounts that were copied or are the same in the target.
    pub accounts: u64,
    /// Messages that were written.
    pub messages: u64,
    /// Messages that the target already had.
    pub present: u64,
    /// Messages, written or not, that have another id in the target.
    pub renamed: u64,
    /// Size of all messages in bytes, as their owners get them.
    pub octets: u64,
    /// Entries in the queue of the source, which stay there.
    pub queued: u64,
    /// Everything that differs in the target.
    pub faults: Vec<CopyFault>,
}

/// A difference between source and target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CopyFault {
    /// The target has another administrator with this name, who stays.
    Administrator(AdminName),
    /// The target has another token with this id, which stays.
    Token(TokenId),
    /// The target has other settings for this domain, which stay.
    Domain(Domain),
    /// The target has another record for this address, which stays.
    Address(Address),
    /// The source has no account record for an account's address.
    NoAccount(Address),
    /// A message could not be copied correctly.
    Message {
        /// The address of its owner.
        address: Address,
        /// The message's unique id.
        uidl: Uidl,
        /// The error.
        what: MessageFault,
    },
}

/// The reason why a message was not copied correctly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MessageFault {
    /// The source cannot read it, since it is damaged there.
    DamagedAtSource,
    /// The target does not list it, though it was written.
    NotListed,
    /// The target returns other bytes.
    DifferentBytes,
}

impl fmt::Display for CopyFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Administrator(name) => write!(
                f,
                "administrator {name}: skipped, the target has a different one with this name"
            ),
            Self::Token(id) => write!(
                f,
                "token {id}: skipped, the target has a different one with this ID"
            ),
            Self::Domain(name) => write!(
                f,
                "domain {name}: postmaster and catch-all skipped, the target has different ones"
            ),
            Self::Address(address) => write!(
                f,
                "{address}: skipped with its mail, the target has this address with a different \
                 account, password or alias targets"
            ),
            Self::NoAccount(address) => {
                write!(
                    f,
                    "{address}: skipped, the source has no account for this address"
                )
            }
            Self::Message {
                address,
                uidl,
                what,
            } => {
                let what = match what {
                    MessageFault::DamagedAtSource => "skipped, it is damaged in the source",
                    MessageFault::NotListed => "written, but missing in the target",
                    MessageFault::DifferentBytes => {
                        "the copy in the target differs from the source"
                    }
                };
                write!(f, "{address}: message {uidl}: {what}")
            }
        }
    }
}

/// The copy ended early; start it again to continue.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The source failed.
    #[error("the source store failed")]
    Source(#[source] StoreError),
    /// The target failed.
    #[error("the target store failed")]
    Target(#[source] StoreError),
}

/// The state of a running copy.
struct Copier<'c> {
    source: &'c Arc<dyn Store>,
    target: &'c Arc<dyn Store>,
    options: CopyOptions,
    progress: &'c Progress,
    copied: CopyReport,
}

/// Copies all data of `source` into `target`, and verifies it there.
///
/// The future is boxed, so that it is compiled here, and not in the unoptimized command line.
pub fn copy<'a>(
    source: &'a Arc<dyn Store>,
    target: &'a Arc<dyn Store>,
    options: CopyOptions,
    progress: &'a Progress,
) -> Pin<Box<dyn Future<Output = Result<CopyReport, CopyError>> + Send + 'a>> {
    Box::pin(copy_all(source, target, options, progress))
}

async fn copy_all(
    source: &Arc<dyn Store>,
    target: &Arc<dyn Store>,
    options: CopyOptions,
    progress: &Progress,
) -> Result<CopyReport, CopyError> {
    let mut copier = Copier {
        source,
        target,
        options,
        progress,
        copied: CopyReport::default(),
    };
    copier.copy_administration().await?;
    copier.copy_held_senders().await?;
    copier.copy_domains().await?;
    let accounts = copier.copy_records().await?;
    copier.copy_sets(SetOwner::Server).await?;
    for (address, id) in accounts {
        copier.copy_maildrop(&address, id).await?;
        progress.account_is_done();
    }
    copier.verify_records().await?;
    copier.count_queue().await.map_err(CopyError::Source)?;
    Ok(copier.copied)
}

impl Copier<'_> {
    async fn copy_administration(&mut self) -> Result<(), CopyError> {
        for one in self.listed_records::<Administrator>().await? {
            self.copy_used_recovery_codes(&one).await?;
            self.copy_listed(one, CopyFault::Administrator).await?;
        }
        for token in self.listed_records::<Token>().await? {
            self.copy_listed(token, CopyFault::Token).await?;
        }
        Ok(())
    }

    /// A used recovery code must not work again at the target.
    async fn copy_used_recovery_codes(&self, one: &Administrator) -> Result<(), CopyError> {
        let note = LoginNote::UsedRecoveryCodes(one.name.clone());
        let used = note.get(&**self.source).await;
        let Some(used) = used.map_err(CopyError::Source)? else {
            return Ok(());
        };
        let copy = async {
            let there = self.target.get_record::<Administrator>(&one.name).await?;
            if there.is_some_and(|there| there.second_factor != one.second_factor) {
                return Ok(());
            }
            let used_there = note.get(&**self.target).await?.unwrap_or(0);
            note.put(&**self.target, used | used_there).await
        };
        copy.await.map_err(CopyError::Target)
    }

    /// An account that may not send here must not begin to send from the target. The other server
    /// finds out by itself which providers take its mail.
    async fn copy_held_senders(&self) -> Result<(), CopyError> {
        let stops = sending_stops(&**self.source).await;
        let mut held = stops.map_err(CopyError::Source)?.held_senders;
        let there = sending_stops(&**self.target).await;
        let mut all = there.map_err(CopyError::Target)?;
        held.retain(|one| !all.holds(one.account));
        if held.is_empty() {
            return Ok(());
        }
        all.held_senders.append(&mut held);
        let put = put_sending_stops(&**self.target, &all).await;
        put.map_err(CopyError::Target)
    }

    /// Adds the items that the target does not have. Most sets are empty, and the target is not
    /// asked.
    async fn copy_items(&self, from: ItemSet, set: ItemSet) -> Result<(), CopyError> {
        let items = self.source.items(from, ReadScope::Local).await;
        let mut items = items.map_err(CopyError::Source)?;
        if items.is_empty() {
            return Ok(());
        }
        let there = self.target.items(set.clone(), ReadScope::Local).await;
        let there = there.map_err(CopyError::Target)?;
        items.retain(|key, _| !there.contains_key(key));
        let put = set.write(&**self.target, items).await;
        put.map_err(CopyError::Target)
    }

    async fn copy_sets(&self, owner: SetOwner) -> Result<(), CopyError> {
        self.copy_sets_to(&owner, &owner).await
    }

    async fn copy_sets_to(&self, from: &SetOwner, to: &SetOwner) -> Result<(), CopyError> {
        for (from, to) in from.sets().into_iter().zip(to.sets()) {
            if from.kind().is_copied {
                self.copy_items(from, to).await?;
            }
        }
        Ok(())
    }

    async fn copy_domains(&mut self) -> Result<(), CopyError> {
        for mut entry in self.listed_records::<DomainEntry>().await? {
            self.copied.domains += 1;
            let in_source = SetOwner::from(&entry);
            // A generation has a meaning only in its own store.
            let there = self.target.get_record::<DomainEntry>(&entry.name).await;
            entry.generation = there
                .map_err(CopyError::Target)?
                .map_or(0, |it| it.generation);
            self.copy_sets_to(&in_source, &SetOwner::from(&entry))
                .await?;
            self.copy_listed(entry, CopyFault::Domain).await?;
        }
        Ok(())
    }

    async fn listed_records<R: Record>(&self) -> Result<Vec<R>, CopyError> {
        let records = self.source.list_records().await;
        records.map_err(CopyError::Source)
    }

    /// Copies a record unless the target has one with its name.
    async fn copy_listed<R: Record<Name: Clone> + PartialEq>(
        &mut self,
        record: R,
        fault: impl FnOnce(R::Name) -> CopyFault,
    ) -> Result<(), CopyError> {
        let there = self.target.get_record::<R>(record.name()).await;
        match there.map_err(CopyError::Target)? {
            Some(there) if there == record => Ok(()),
            Some(_) => {
                self.copied.faults.push(fault(record.name().clone()));
                Ok(())
            }
            None => {
                let put = self.target.put_record(&record).await;
                put.map_err(CopyError::Target)
            }
        }
    }

    /// Copies all address records; returns the accounts whose mail has to be copied.
    async fn copy_records(&mut self) -> Result<Vec<(Address, AccountId)>, CopyError> {
        let mut accounts = Vec::new();
        let mut after = None;
        loop {
            let page = self.records(after).await?;
            let Some((last, _)) = page.last() else {
                return Ok(accounts);
            };
            after = Some(last.clone());
            for (address, entry) in page {
                self.copied.addresses += 1;
                let is_there = self.copy_record(&address, &entry).await?;
                if let (true, AddressEntry::Account { id, .. }) = (is_there, entry) {
                    self.copy_senders(id).await?;
                    self.copy_sets(SetOwner::Account(id)).await?;
                    self.copied.accounts += 1;
                    self.progress.account_is_known();
                    accounts.push((address, id));
                }
            }
        }
    }

    async fn records(
        &self,
        after: Option<Address>,
    ) -> Result<Vec<(Address, AddressEntry)>, CopyError> {
        let page = self.source.records(after, PAGE_SIZE).await;
        page.map_err(CopyError::Source)
    }

    /// Copies an address record; returns whether it is now the same in the target.
    async fn copy_record(
        &mut self,
        address: &Address,
        entry: &AddressEntry,
    ) -> Result<bool, CopyError> {
        let adoption = self.adoption(entry).await.map_err(CopyError::Source)?;
        let Some(adoption) = adoption else {
            let fault = CopyFault::NoAccount(address.clone());
            self.copied.faults.push(fault);
            return Ok(false);
        };
        match self.target.adopt(address.clone(), adoption).await {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == ErrorKind::Conflict => {
                let fault = CopyFault::Address(address.clone());
                self.copied.faults.push(fault);
                Ok(false)
            }
            Err(error) => Err(CopyError::Target(error)),
        }
    }

    /// Most accounts have no further senders, and the target is not asked.
    async fn copy_senders(&self, id: AccountId) -> Result<(), CopyError> {
        let senders = further_senders(&**self.source, id).await;
        let senders = senders.map_err(CopyError::Source)?;
        if senders.is_empty() {
            return Ok(());
        }
        let put = put_further_senders(&**self.target, id, &senders).await;
        put.map_err(CopyError::Target)
    }

    /// The state of an address in the source; none if the account's record is missing.
    async fn adoption(&self, entry: &AddressEntry) -> StoreResult<Option<Adoption>> {
        Ok(Some(match entry.clone() {
            AddressEntry::Account { id, generation } => {
                let Some((profile, credentials)) = self.source.account(id).await? else {
                    return Ok(None);
                };
                Adoption::Account {
                    id,
                    generation,
                    profile,
                    credentials,
                }
            }
            AddressEntry::Alias {
                targets,
                senders,
                generation,
            } => Adoption::Alias {
                targets,
                senders,
                generation,
            },
            AddressEntry::Removed { generation } => Adoption::Removed { generation },
        }))
    }

    async fn count_queue(&mut self) -> StoreResult<()> {
        let Some(queue) = self.source.queue() else {
            return Ok(());
        };
        let mut after = None;
        loop {
            let page = queue.due(after, UnixTime::from_micros(u64::MAX), PAGE_SIZE);
            let page = page.await?;
            let Some(last) = page.last() else {
                return Ok(());
            };
            after = Some(last.position);
            self.copied.queued += page.len() as u64;
        }
    }

    /// Reads all records once more; skips those that are reported already.
    async fn verify_records(&mut self) -> Result<(), CopyError> {
        let mut after = None;
        loop {
            let page = self.records(after).await?;
            let Some((last, _)) = page.last() else {
                return Ok(());
            };
            after = Some(last.clone());
            for (address, entry) in page {
                let is_known = |fault: &CopyFault| {
                    matches!(fault, CopyFault::Address(known) | CopyFault::NoAccount(known)
                        if *known == address)
                };
                if !self.copied.faults.iter().any(is_known)
                    && !self.is_same(&address, &entry).await?
                {
                    self.copied.faults.push(CopyFault::Address(address));
                }
            }
        }
    }

    async fn is_same(&self, address: &Address, entry: &AddressEntry) -> Result<bool, CopyError> {
        let adoption = self.adoption(entry).await.map_err(CopyError::Source)?;
        let there = self.target.resolve(address.clone()).await;
        let there = there.map_err(CopyError::Target)?;
        let Some(adoption) = adoption else {
            return Ok(false);
        };
        if adoption.over(there.as_ref()) != Ok(None) {
            return Ok(false);
        }
        let Adoption::Account {
            profile,
            credentials,
            ..
        } = adoption
        else {
            return Ok(true);
        };
        let AddressEntry::Account { id, .. } = *entry else {
            return Ok(false);
        };
        let there = self.target.account(id).await.map_err(CopyError::Target)?;
        Ok(there == Some((profile, credentials)))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cassmail_mail::{
        Delivery, MessageId, Needs, QueueHint, QueuePart, RemoteDelivery, ReversePath,
        SenderOptions,
    };

    use super::*;
    use crate::{Maildrops as _, MemoryStore};

    #[tokio::test]
    async fn the_queue_stays_in_the_source_and_is_counted() {
        let part = QueuePart {
            recipients: vec!["ann@far.example".parse().unwrap()],
            hint: QueueHint::default(),
        };
        let remote = RemoteDelivery {
            account: None,
            skipped: 0,
            prepended: Box::default(),
            needs: Needs::default(),
            options: SenderOptions::default(),
            parts: vec![part; 2 * PAGE_SIZE + 1],
        };
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: UnixTime::from_micros(1),
            surrogate_size: None,
            owners: Vec::new(),
            remote: Some(Box::new(remote)),
        };
        let source = MemoryStore::new();
        let writer = source.begin(MessageId::from_key([1; 16])).await.unwrap();
        let timeout = Timeout(Duration::from_secs(1));
        let _stored = writer.commit(delivery, timeout).await.unwrap();

        let source: Arc<dyn Store> = Arc::new(source);
        let target: Arc<dyn Store> = Arc::new(MemoryStore::new());
        let options = CopyOptions {
            max_concurrent: 1,
            timeout,
        };
        let copied = copy(&source, &target, options, &Progress::default()).await;
        assert_eq!(copied.unwrap().queued, 2 * PAGE_SIZE as u64 + 1);
        for (store, left) in [(source, 1), (target, 0)] {
            let queue = store.queue().unwrap();
            let ever = UnixTime::from_micros(u64::MAX);
            assert_eq!(queue.due(None, ever, 1).await.unwrap().len(), left);
        }
    }
}
