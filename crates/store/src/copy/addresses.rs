//! Copies the records of addresses, with the profiles and credentials of their accounts.

use cassmail_mail::{AccountId, Address};
use parking_lot::Mutex;

use super::{Copier, CopyError, CopyFault, PAGE_SIZE};
use crate::directory::{AddressEntry, Adoption};
use crate::sets::{ItemSet, SetOwner};
use crate::{ErrorKind, MailboxView, Store, StoreError, StoreResult, count_usage};

impl Copier<'_> {
    /// Returns the accounts whose mail has to be copied.
    pub(super) async fn copy_addresses(&self) -> Result<Vec<(Address, AccountId)>, CopyError> {
        if self.mirror.is_some() {
            // Remove first, while each account of the target still has its address.
            let remove = |address, entry| self.remove_if_gone(address, entry);
            self.for_each_record(&**self.target, CopyError::Target, remove)
                .await?;
        }

        let accounts = &Mutex::new(Vec::new());
        let copy = |address, entry| async move {
            self.report.lock().addresses += 1;
            let is_copied = self.copy_record(&address, &entry).await?;
            if is_copied && let AddressEntry::Account { id, .. } = entry {
                self.report.lock().accounts += 1;
                self.progress.account_is_known();
                accounts.lock().push((address, id));
            }
            Ok(())
        };
        self.for_each_record(&**self.source, CopyError::Source, copy)
            .await?;

        Ok(std::mem::take(&mut accounts.lock()))
    }

    /// Compares all address records with the target, except those that have a fault already.
    pub(super) async fn verify_addresses(&self) -> Result<(), CopyError> {
        let verify = |address, entry| async move {
            let is_reported = self.report.lock().faults.iter().any(|fault| {
                matches!(fault, CopyFault::Address(known) | CopyFault::NoAccount(known)
                    if *known == address)
            });
            if !is_reported && !self.is_same(&address, &entry).await? {
                self.add_fault(CopyFault::Address(address));
            }
            Ok(())
        };
        self.for_each_record(&**self.source, CopyError::Source, verify)
            .await
    }

    async fn for_each_record<F: Future<Output = Result<(), CopyError>>>(
        &self,
        store: &dyn Store,
        wrap_error: fn(StoreError) -> CopyError,
        step: impl Fn(Address, AddressEntry) -> F,
    ) -> Result<(), CopyError> {
        let mut after = None;
        loop {
            let page = store.records(after, PAGE_SIZE).await.map_err(wrap_error)?;
            let Some((last, _)) = page.last() else {
                return Ok(());
            };
            after = Some(last.clone());
            self.for_each(page, |(address, entry)| step(address, entry))
                .await?;
        }
    }

    /// Removes an account of the target that the source has under no address. Aliases need no such
    /// step: the source keeps a record for each address that it has ever had.
    async fn remove_if_gone(&self, address: Address, entry: AddressEntry) -> Result<(), CopyError> {
        let AddressEntry::Account { id, .. } = entry else {
            return Ok(());
        };

        let account = self.source.account(id).await.map_err(CopyError::Source)?;
        if account.is_none() && self.may_replace().await? {
            let usage = count_usage(&**self.target, id, MailboxView::default()).await;
            self.report.lock().removed += usage.map_err(CopyError::Target)?.messages;

            // The removal finds the folders in their list, so that goes last.
            let folder_list = ItemSet::MailFolders(id);
            for set in SetOwner::Account(id).sets() {
                if set != folder_list {
                    set.clear(&**self.target).await.map_err(CopyError::Target)?;
                }
            }
            let removed = self.target.remove_account(address).await;
            removed.map_err(CopyError::Target)?;
            let cleared = folder_list.clear(&**self.target).await;
            cleared.map_err(CopyError::Target)?;
        }
        Ok(())
    }

    /// Copies an address record; returns whether it is now the same in the target.
    async fn copy_record(
        &self,
        address: &Address,
        entry: &AddressEntry,
    ) -> Result<bool, CopyError> {
        let adoption = self.adoption(entry).await.map_err(CopyError::Source)?;
        let Some(adoption) = adoption else {
            self.add_fault(CopyFault::NoAccount(address.clone()));
            return Ok(false);
        };
        if self.mirror.is_some() && self.is_same(address, entry).await? {
            return Ok(true);
        }

        let write = if self.may_replace().await? {
            self.target.overwrite(address.clone(), adoption)
        } else {
            self.target.adopt(address.clone(), adoption)
        };
        match write.await {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == ErrorKind::Conflict => {
                self.add_fault(CopyFault::Address(address.clone()));
                Ok(false)
            }
            Err(error) => Err(CopyError::Target(error)),
        }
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

    /// Whether the target has this address, and its account if any, as the source has them.
    async fn is_same(&self, address: &Address, entry: &AddressEntry) -> Result<bool, CopyError> {
        let adoption = self.adoption(entry).await.map_err(CopyError::Source)?;
        let target_entry = self
            .target
            .resolve(address.clone())
            .await
            .map_err(CopyError::Target)?;
        let Some(adoption) = adoption else {
            return Ok(false);
        };

        let is_covered = match self.mirror {
            Some(_) => target_entry.as_ref() == Some(entry),
            None => adoption.over(target_entry.as_ref()) == Ok(None),
        };
        if !is_covered {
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
        let target_account = self.target.account(id).await.map_err(CopyError::Target)?;
        Ok(target_account == Some((profile, credentials)))
    }
}
