//! Copies the mail of one folder: writes the missing messages, then reads them back.
//!
//! A message keeps its id, unless the target has a body with this id for another owner: then it
//! gets an id of its own, the same in every repetition, with the same time.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::Arc;

use cassmail_mail::{AccountId, Address, Attributes, FolderKey, MaildropEntry, MessageId};
use tokio::task::JoinSet;

use super::transfer::{Checksum, Transfer, TransferOutcome, checksum_of, missing_key, transfer};
use super::uids::CopiedFolder;
use super::{Copier, CopyError, CopyFault, MessageFault};
use crate::folders::UidList;
use crate::{ErrorKind, Reason, Store, StoreError, StoreResult};

/// Messages that are removed within one timeout.
const MAX_REMOVALS: usize = 1000;

/// The messages that the target lists in one mail folder of an account.
struct TargetListing {
    account: AccountId,
    folder: FolderKey,
    entries: BTreeMap<MessageId, MaildropEntry>,
}

impl TargetListing {
    /// The id of a message of the source in the target, if it is there.
    fn id_of(&self, wanted: &MaildropEntry) -> Option<MessageId> {
        let is_it = |id: &MessageId| {
            self.entries
                .get(id)
                .is_some_and(|there| there.uidl() == wanted.uidl() && there.size == wanted.size)
        };
        [wanted.id, wanted.id.separate_copy_id(self.account)]
            .into_iter()
            .find(is_it)
    }
}

/// How far a message of the source is copied.
#[derive(Clone, Copy)]
enum CopyState {
    /// This run has written it.
    Written(Checksum),
    /// The target has it already, or may have it.
    Unread,
    /// The source cannot read it.
    Unreadable(MessageFault),
}

/// A message whose body has to be compared between source and target.
struct BodyCheck {
    /// The message's index in the listing of the source.
    index: usize,
    source_id: MessageId,
    target_id: MessageId,
    state: CopyState,
}

impl BodyCheck {
    /// Reads the body back from the target; `None` if it equals the source's.
    async fn find_fault(
        &self,
        source: &dyn Store,
        target: &dyn Store,
        folder: FolderKey,
    ) -> Result<Option<MessageFault>, CopyError> {
        let source_checksum = match self.state {
            CopyState::Written(checksum) => Some(checksum),
            CopyState::Unread | CopyState::Unreadable(_) => {
                checksum_of(source.open(folder, self.source_id))
                    .await
                    .map_err(CopyError::Source)?
            }
        };
        let target_checksum = checksum_of(target.open(folder, self.target_id))
            .await
            .map_err(CopyError::Target)?;

        Ok(match source_checksum {
            None => Some(MessageFault::DamagedAtSource),
            Some(_) if target_checksum == source_checksum => None,
            Some(_) => Some(MessageFault::DifferentBytes),
        })
    }
}

impl Copier<'_> {
    pub(super) async fn copy_maildrop(
        &self,
        address: &Address,
        account: AccountId,
        folder: FolderKey,
    ) -> Result<(), CopyError> {
        let wanted = self.source.list(folder).await;
        let wanted = wanted.map_err(CopyError::Source)?;
        let Some(stores) = self.imap else {
            if !wanted.is_empty() || self.mirror.is_some() {
                self.copy_messages(address, account, folder, &wanted, None)
                    .await?;
            }
            return Ok(());
        };

        let uid_list = match stores.source_list(folder).await {
            // A crash has left only the entry of the folder.
            Err(CopyError::Source(error))
                if error.kind() == ErrorKind::Missing
                    && !folder.is_inbox()
                    && wanted.is_empty() =>
            {
                return Ok(());
            }
            uid_list => uid_list?,
        };
        let copied = self.copy_messages(address, account, folder, &wanted, Some(&uid_list));
        let mut copied = copied.await?;

        // While replicas may lack data, a store reads more of them for IMAP.
        let is_listed = |id: &MessageId| wanted.binary_search_by_key(id, |entry| entry.id).is_ok();
        if !uid_list.messages.keys().all(is_listed) {
            copied.is_complete = false;
            self.add_fault(CopyFault::UidList(address.clone()));
        }
        self.copy_uid_list(stores, address, account, &copied, uid_list)
            .await
    }

    /// Writes and verifies the messages. New ones get their flags and dates from `uid_list`.
    pub(super) async fn copy_messages(
        &self,
        address: &Address,
        account: AccountId,
        folder: FolderKey,
        wanted: &[MaildropEntry],
        uid_list: Option<&UidList>,
    ) -> Result<CopiedFolder, CopyError> {
        let mut states = vec![CopyState::Unread; wanted.len()];
        let mut listed = self.listed(account, folder).await?;
        self.remove_others(wanted, &listed).await?;

        let own = |entry: &MaildropEntry| Transfer {
            folder,
            from: entry.id,
            to: entry.id,
            uidl: entry.imported_uidl.as_deref().cloned(),
            surrogate_size: entry.surrogate_size,
            attributes: uid_list
                .and_then(|list| list.messages.get(&entry.id))
                .map_or_else(Attributes::of_new_mail, |found| found.attributes.clone()),
        };
        self.write_missing(wanted, &mut states, &mut listed, own)
            .await?;
        let apart = |entry: &MaildropEntry| Transfer {
            to: entry.id.separate_copy_id(account),
            uidl: Some(entry.uidl()),
            ..own(entry)
        };
        self.write_missing(wanted, &mut states, &mut listed, apart)
            .await?;

        let is_complete = self.verify(address, wanted, &states, &listed).await?;
        let target_id = |entry: &MaildropEntry| Some((entry.id, listed.id_of(entry)?));
        Ok(CopiedFolder {
            key: folder,
            target_ids: wanted.iter().filter_map(target_id).collect(),
            is_complete,
        })
    }

    /// In a pass, removes the messages that the source no longer has.
    async fn remove_others(
        &self,
        wanted: &[MaildropEntry],
        listed: &TargetListing,
    ) -> Result<(), CopyError> {
        let kept = wanted.iter().filter_map(|it| listed.id_of(it));
        let kept: BTreeSet<_> = kept.collect();
        let others = listed.entries.keys().filter(|id| !kept.contains(id));
        let others: Vec<_> = others.copied().collect();
        if others.is_empty() || !self.may_replace().await? {
            return Ok(());
        }
        for ids in others.chunks(MAX_REMOVALS) {
            let removed = self
                .target
                .remove(listed.folder, ids.to_vec(), self.options.timeout);
            let _receipt = removed.await.map_err(CopyError::Target)?;
        }
        self.report.lock().removed += others.len() as u64;
        Ok(())
    }

    async fn listed(
        &self,
        account: AccountId,
        folder: FolderKey,
    ) -> Result<TargetListing, CopyError> {
        let listed = self.target.list(folder).await;
        let listed = listed.map_err(CopyError::Target)?;
        let by_id = listed.into_iter().map(|entry| (entry.id, entry));
        Ok(TargetListing {
            account,
            folder,
            entries: by_id.collect(),
        })
    }

    /// Writes the messages that the target does not list, and then lists them again.
    async fn write_missing(
        &self,
        wanted: &[MaildropEntry],
        states: &mut [CopyState],
        listed: &mut TargetListing,
        how: impl Fn(&MaildropEntry) -> Transfer,
    ) -> Result<(), CopyError> {
        let mut missing = Vec::new();
        for (at, entry) in wanted.iter().enumerate() {
            let what = how(entry);
            let is_readable = !matches!(states[at], CopyState::Unreadable(_));
            if is_readable && listed.id_of(entry).is_none() {
                missing.push((at, what));
            }
        }
        if missing.is_empty() {
            return Ok(());
        }
        let (source, target, options) = (self.source, self.target, self.options);
        let futures = missing.into_iter().map(|(at, what)| {
            let (source, target) = (Arc::clone(source), Arc::clone(target));
            async move {
                let outcome = transfer(source, target, what, options).await?;
                Ok((at, outcome))
            }
        });
        let progress = self.progress;
        run_each(options.max_concurrent, futures, |(at, outcome)| {
            states[at] = match outcome {
                TransferOutcome::Copied(checksum) => {
                    progress.message_is_written(checksum.octets);
                    CopyState::Written(checksum)
                }
                TransferOutcome::Refused => CopyState::Unread,
                TransferOutcome::Unreadable(fault) => CopyState::Unreadable(fault),
            };
        })
        .await?;
        *listed = self.listed(listed.account, listed.folder).await?;
        Ok(())
    }

    /// Verifies all messages in the target: first the listing, then each body. Returns whether
    /// none has a fault.
    async fn verify(
        &self,
        address: &Address,
        wanted: &[MaildropEntry],
        states: &[CopyState],
        listed: &TargetListing,
    ) -> Result<bool, CopyError> {
        let mut faults = BTreeMap::new();
        let checks = self.verify_listing(wanted, states, listed, &mut faults);
        self.verify_bodies(listed.folder, checks, &mut faults)
            .await?;

        let is_complete = faults.is_empty();
        let faults = faults.into_iter().map(|(index, what)| CopyFault::Message {
            address: address.clone(),
            uidl: wanted[index].uidl(),
            what,
        });
        self.report.lock().faults.extend(faults);
        Ok(is_complete)
    }

    /// Counts the messages for the report, and adds a fault for each that the target does not list.
    /// Returns the bodies that still have to be compared.
    fn verify_listing(
        &self,
        wanted: &[MaildropEntry],
        states: &[CopyState],
        listed: &TargetListing,
        faults: &mut BTreeMap<usize, MessageFault>,
    ) -> Vec<BodyCheck> {
        let mut checks = Vec::new();
        for (index, entry) in wanted.iter().enumerate() {
            let state = states[index];
            let mut report = self.report.lock();
            report.octets = report.octets.saturating_add(entry.size);

            let Some(target_id) = listed.id_of(entry) else {
                let fault = match state {
                    CopyState::Unreadable(fault) => fault,
                    CopyState::Written(_) | CopyState::Unread => MessageFault::NotListed,
                };
                faults.insert(index, fault);
                continue;
            };

            match state {
                CopyState::Written(_) => report.messages += 1,
                CopyState::Unread | CopyState::Unreadable(_) => report.present += 1,
            }
            report.renamed += u64::from(target_id != entry.id);

            let was_verified = self
                .mirror
                .is_some_and(|mirror| mirror.is_verified(target_id));
            if matches!(state, CopyState::Written(_)) || !was_verified {
                checks.push(BodyCheck {
                    index,
                    source_id: entry.id,
                    target_id,
                    state,
                });
            }
        }
        checks
    }

    /// Compares bodies concurrently, and adds a fault for each that is damaged or differs.
    async fn verify_bodies(
        &self,
        folder: FolderKey,
        checks: Vec<BodyCheck>,
        faults: &mut BTreeMap<usize, MessageFault>,
    ) -> Result<(), CopyError> {
        let comparisons = checks.into_iter().map(|check| {
            let source = Arc::clone(self.source);
            let target = Arc::clone(self.target);
            async move {
                let fault =
                    check
                        .find_fault(&*source, &*target, folder)
                        .await
                        .or_else(|error| {
                            missing_key(error).map(|key| Some(MessageFault::MissingKey(key)))
                        })?;
                Ok((check.index, fault))
            }
        });

        run_each(
            self.options.max_concurrent,
            comparisons,
            |(index, fault)| {
                self.progress.message_is_verified();
                if let Some(fault) = fault {
                    faults.insert(index, fault);
                }
            },
        )
        .await
    }
}

/// Runs futures, at most `max_concurrent` at once; the first error ends it and cancels the others.
async fn run_each<T, F>(
    max_concurrent: usize,
    futures: impl Iterator<Item = F>,
    mut done: impl FnMut(T),
) -> Result<(), CopyError>
where
    T: Send + 'static,
    F: Future<Output = Result<T, CopyError>> + Send + 'static,
{
    let mut running = JoinSet::new();
    for work in futures {
        if running.len() >= max_concurrent.max(1) {
            settle(&mut running, &mut done).await?;
        }
        running.spawn(work);
    }
    while !running.is_empty() {
        settle(&mut running, &mut done).await?;
    }
    Ok(())
}

async fn settle<T: 'static>(
    running: &mut JoinSet<Result<T, CopyError>>,
    done: &mut impl FnMut(T),
) -> Result<(), CopyError> {
    match running.join_next().await {
        None => Ok(()),
        Some(Ok(result)) => {
            done(result?);
            Ok(())
        }
        Some(Err(error)) => {
            let engine = ErrorKind::Unavailable(Reason::Engine);
            let failed: StoreResult<()> = Err(StoreError::caused(engine, "copy a message", error));
            failed.map_err(CopyError::Target)
        }
    }
}
