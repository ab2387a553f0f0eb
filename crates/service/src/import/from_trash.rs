//! Restores messages of the trash. They stay there until they expire.

use std::collections::BTreeSet;

use cassmail_mail::{Address, MessageId, UnixTime};
use cassmail_store::trash::trash_pages;
use futures_util::TryStreamExt as _;

use super::{Importer, RestoreOutcome, RestoreRequest};
use crate::administration::{AdminResult, AdministrationError};

/// Which messages of the trash are restored.
#[derive(Debug, Clone, Default)]
pub struct TrashRestore {
    /// Only those with these IDs; without any, all.
    pub ids: BTreeSet<MessageId>,
    /// Only those that were removed at this time or later.
    pub since: UnixTime,
    /// Whether nothing is changed.
    pub is_dry_run: bool,
}

/// What became of the messages. Each counts once, however often it was restored and removed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrashRestoreReport {
    /// How many were restored now, or would be without a dry run.
    pub restored: u64,
    /// Their size, which the store needs once more.
    pub octets: u64,
    /// How many the mailbox has from an earlier restore.
    pub present: u64,
    /// Those whose text is no longer in the trash.
    pub gone: Vec<MessageId>,
    /// Those that cannot be read.
    pub damaged: Vec<MessageId>,
}

impl Importer {
    /// Restores messages as new mail. If one of the IDs is not in the trash, none is restored.
    pub async fn restore_trash(
        &self,
        address: &Address,
        wanted: &TrashRestore,
    ) -> AdminResult<TrashRestoreReport> {
        let (account, ..) = self.administration.account(address).await?;
        let store = &*self.administration.store;
        let (mut pages, mut entries) = (trash_pages(store, account), Vec::new());
        let mut unknown = wanted.ids.clone();
        while let Some(mut page) = pages.try_next().await? {
            page.retain(|entry| wanted.ids.is_empty() || unknown.remove(&entry.key.id));
            page.retain(|entry| entry.times.removed_at >= wanted.since);
            entries.append(&mut page);
        }
        if let Some(&id) = unknown.first() {
            return Err(AdministrationError::NotInTrash(address.clone(), id));
        }
        entries.sort_by_key(|entry| entry.key.id);
        let (keys, saved): (Vec<_>, Vec<_>) = entries
            .into_iter()
            .map(|one| (one.key, one.message))
            .unzip();
        let open = |place: usize| store.open_trashed(account, keys[place]);
        let request = RestoreRequest {
            again: true,
            is_dry_run: wanted.is_dry_run,
            ..RestoreRequest::default()
        };
        let outcomes = self.restore_from(address, &saved, &open, &request).await?;
        let mut report = TrashRestoreReport::default();
        for (message, outcome) in saved.iter().zip(outcomes) {
            match outcome {
                RestoreOutcome::Restored => {
                    report.restored += 1;
                    report.octets += message.size;
                }
                RestoreOutcome::Present => report.present += 1,
                RestoreOutcome::Gone => report.gone.push(message.id),
                RestoreOutcome::Damaged => report.damaged.push(message.id),
                RestoreOutcome::Repeated | RestoreOutcome::RemovedAgain => {}
            }
        }
        Ok(report)
    }
}
