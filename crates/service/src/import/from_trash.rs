//! Restores messages from the trash. The originals stay in the trash until they expire.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{Address, FolderName, MessageId, UnixTime};
use cassmail_store::Usage;
use cassmail_store::encryption::KeyId;
use cassmail_store::trash::trash_pages;
use futures_util::TryStreamExt as _;

use super::restore_plan::SavedMail;
use super::{Importer, RestoreOutcome, RestoreRequest};
use crate::administration::{AdminResult, AdministrationError};
use crate::mailbox::FiledMessage;
use crate::policy::quota::Fullness;

/// Which messages of the trash are restored.
#[derive(Debug, Clone, Default)]
pub struct TrashRestore {
    /// The IDs of the messages to restore; empty for all messages.
    pub ids: BTreeSet<MessageId>,
    /// Restores only messages that were removed at this time or later.
    pub since: UnixTime,
    /// Whether to only report what would be restored.
    pub is_dry_run: bool,
}

/// The result of a restore. A message counts once, however often it was restored and removed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrashRestoreReport {
    /// How many messages were restored now, or would be without a dry run.
    pub restored: u64,
    /// How many of them each folder besides the INBOX gets.
    pub folders: BTreeMap<FolderName, u64>,
    /// Bytes that the restored copies take.
    pub octets: u64,
    /// How many messages the mailbox already has from an earlier restore.
    pub present: u64,
    /// Messages whose text is no longer in the trash.
    pub gone: Vec<MessageId>,
    /// Messages that cannot be read.
    pub damaged: Vec<MessageId>,
    /// Messages whose keys are not in the key file.
    pub missing_keys: Vec<(MessageId, KeyId)>,
    /// Whether the mailbox is full with the copies.
    pub fills_mailbox: bool,
}

impl Importer {
    /// Restores messages as new mail of their folders. If one of the IDs is in the trash of no
    /// folder, none is restored.
    pub async fn restore_trash(
        &self,
        address: &Address,
        selection: &TrashRestore,
    ) -> AdminResult<TrashRestoreReport> {
        let (account, ..) = self.administration.account(address).await?;
        let before = self.administration.quota(address).await?.quota_usage;
        let store = &*self.administration.store;

        let folders = self.administration.folder_list(account).await?;
        let mut entries = Vec::new();
        let mut missing_ids = selection.ids.clone();
        for folder in folders.keys() {
            let mut pages = trash_pages(store, folder);
            while let Some(mut page) = pages.try_next().await? {
                page.retain(|entry| selection.ids.is_empty() || missing_ids.remove(&entry.key.id));
                page.retain(|entry| entry.times.removed_at >= selection.since);
                entries.extend(page.into_iter().map(|entry| (folder, entry)));
            }
        }
        if let Some(&id) = missing_ids.first() {
            return Err(AdministrationError::NotInTrash(address.clone(), id));
        }

        entries.sort_by_key(|(_, entry)| entry.key.id);
        let (keys, messages): (Vec<_>, Vec<_>) = entries
            .into_iter()
            .map(|(folder, entry)| (entry.key, FiledMessage::of_trash(folder, entry)))
            .collect();
        let source = SavedMail {
            store,
            folders: &folders,
            messages: &messages,
            others: &[],
        };
        let open = |index: usize| store.open_trashed(messages[index].folder, keys[index]);
        let request = RestoreRequest {
            again: true,
            is_dry_run: selection.is_dry_run,
            ..RestoreRequest::default()
        };
        let outcomes = self.restore_from(address, source, &open, &request).await?;

        let mut report = TrashRestoreReport::default();
        for (message, (outcome, folder)) in messages.iter().map(|filed| &filed.entry).zip(outcomes)
        {
            match outcome {
                RestoreOutcome::Restored => {
                    report.restored += 1;
                    report.octets += message.size;
                    if let Some(name) = folder {
                        *report.folders.entry(name).or_default() += 1;
                    }
                }
                RestoreOutcome::Present => report.present += 1,
                RestoreOutcome::Gone => report.gone.push(message.id),
                RestoreOutcome::Damaged => report.damaged.push(message.id),
                RestoreOutcome::MissingKey(key) => report.missing_keys.push((message.id, key)),
                RestoreOutcome::Repeated | RestoreOutcome::RemovedAgain => {}
            }
        }

        let copies = Usage {
            messages: report.restored,
            octets: report.octets,
        };
        let fullness = before
            .limits
            .fullness(before.used.unwrap_or_default().plus(copies));
        report.fills_mailbox = report.restored > 0 && fullness == Fullness::Full;
        Ok(report)
    }
}
