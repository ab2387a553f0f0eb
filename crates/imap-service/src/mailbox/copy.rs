//! Copies and moves one portion of messages, under the lock of their account.
//!
//! 1. **Choose** the messages from a refreshed view, and check the limits.
//! 2. **Copy** each as a new message with a new ID (`copy_writing.rs`). If any fails, the copies
//!    are taken back.
//! 3. **Refresh** the target, which gives the copies their UIDs.
//! 4. **Remove** the originals of a MOVE that are left. From here on no copy is taken back, so an
//!    interruption can leave a portion twice, but never loses a message.

use std::collections::HashMap;

use cassmail_imap::{CopiedPortion, Refusal, UidPair};
use cassmail_mail::{FolderMessage, FolderView, MessageId, Uid};
use cassmail_service::OwnerRemoval;

use super::opening::OpenedFolder;
use super::room::check_count;
use super::{Mailbox, after_change};
use crate::limits;

/// A portion ends with the message that brings it to this many bytes.
pub(super) const PORTION_SIZE: u64 = 16 * 1024 * 1024;

/// Messages that are taken back in one step.
const MAX_WITHDRAWALS_PER_STEP: usize = 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CopyMode {
    Copy,
    Move,
}

/// A message, and the ID of its copy.
pub(super) struct PlannedCopy {
    pub(super) original: FolderMessage,
    pub(super) id: MessageId,
}

impl Mailbox {
    /// Copies or moves the first of these messages to the target.
    pub(crate) async fn copy(
        &self,
        uids: &[Uid],
        mode: CopyMode,
    ) -> Result<CopiedPortion, Refusal> {
        let _turn = self.account.change.lock().await;
        self.copy_portion(self.target()?, uids, mode).await
    }

    /// The caller has the lock.
    pub(super) async fn copy_portion(
        &self,
        target: &OpenedFolder,
        uids: &[Uid],
        mode: CopyMode,
    ) -> Result<CopiedPortion, Refusal> {
        let source = self.selected()?;
        let (count, mut plan) = self.plan(&*self.refresh_folder(source, uids).await?, uids);
        if mode == CopyMode::Copy || target.key != source.key {
            check_limits(target, &plan)?;
        }
        if mode == CopyMode::Move {
            let originals = plan.iter_mut().map(|copy| &mut copy.original);
            self.announce_removal(originals.collect()).await?;
        }

        let first_new_uid = target.latest().uid_next();
        let copied = self.copy_all(target.key, &plan, mode).await;
        self.show_if_deleted_with_mail(target.key).await;

        let view = self.refresh_after_change(target).await?;
        let validity = view.validity();
        let (pairs, originals): (Vec<_>, _) =
            copies_in(&view, first_new_uid, plan).into_iter().unzip();
        drop(view);
        if let Err(refusal) = copied {
            self.withdraw(target, &pairs).await?;
            return Err(refusal);
        }

        if mode == CopyMode::Move {
            let removed = self.remove(source, originals, OwnerRemoval::Move).await;
            removed.map_err(|_| Refusal::Indeterminate)?;
        }
        Ok(CopiedPortion {
            count,
            validity,
            pairs,
        })
    }

    /// Takes back the copies of a COPY that has failed in a later portion. Those that stay after an
    /// error are only duplicates.
    pub(crate) async fn withdraw_copies(&self, pairs: &[UidPair]) -> Result<(), Refusal> {
        for portion in pairs.chunks(MAX_WITHDRAWALS_PER_STEP) {
            let _turn = self.account.change.lock().await;
            self.withdraw(self.target()?, portion).await?;
        }
        Ok(())
    }

    /// Removes the copies whose originals still exist. Another client may have seen a copy, and
    /// removed the original.
    async fn withdraw(&self, target: &OpenedFolder, pairs: &[UidPair]) -> Result<(), Refusal> {
        let originals: Vec<_> = pairs.iter().map(|pair| pair.original).collect();
        self.refresh_folder(self.selected()?, &originals)
            .await
            .map_err(after_change)?;

        let copy = |uid| target.latest().get(uid).cloned();
        let with_original = |pair: &UidPair| self.message(pair.original).and(copy(pair.copy));
        let copies = pairs.iter().filter_map(with_original).collect();

        let removed = self.remove(target, copies, OwnerRemoval::Withdrawal).await;
        removed.map(drop).map_err(|_| Refusal::Indeterminate)
    }

    /// Returns how many of the UIDs the portion deals with, and those that the folder still has.
    fn plan(&self, view: &FolderView, uids: &[Uid]) -> (usize, Vec<PlannedCopy>) {
        let mut plan = Vec::new();
        let mut count = 0;
        let mut size = 0;
        for &uid in uids {
            count += 1;
            if let Some(original) = view.get(uid) {
                size += original.entry.size;
                plan.push(PlannedCopy {
                    original: original.clone(),
                    id: self.service.access.mint_id(),
                });
            }
            if size >= PORTION_SIZE {
                break;
            }
        }
        (count, plan)
    }
}

/// Checks that the target can take these messages with their keywords.
fn check_limits(target: &OpenedFolder, plan: &[PlannedCopy]) -> Result<(), Refusal> {
    check_count(target, plan.len())?;

    let view = target.latest();
    let flags = plan.iter().map(|copy| &copy.original.attributes.flags);
    limits::check_new_keywords(&view, flags.clone())?;
    limits::check_keywords_size(&view, flags.map(|flags| flags.keyword_text().len()).sum())
}

/// The planned copies that a view has, each with its original.
fn copies_in(
    view: &FolderView,
    first_new_uid: Uid,
    plan: Vec<PlannedCopy>,
) -> Vec<(UidPair, FolderMessage)> {
    let new = view.messages_from(first_new_uid).iter();
    let uids: HashMap<_, _> = new.map(|message| (message.entry.id, message.uid)).collect();

    let with_uids = |PlannedCopy { original, id }| {
        let pair = UidPair {
            original: original.uid,
            copy: *uids.get(&id)?,
        };
        Some((pair, original))
    };
    plan.into_iter().filter_map(with_uids).collect()
}
