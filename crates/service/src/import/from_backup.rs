//! Finds the messages of an account in a backup, and restores them (`restore.rs`).

use std::collections::{HashMap, HashSet};

use cassmail_mail::{AccountId, Address, FolderName, MessageId};
use cassmail_store::directory::AddressEntry;
use cassmail_store::folders::FolderList;
use cassmail_store::trash::trash_pages;
use cassmail_store::{ReadScope, Store};
use futures_util::TryStreamExt as _;

use super::Importer;
use super::restore::{RestoreOutcome, RestoreRequest};
use super::restore_plan::SavedMail;
use crate::administration::mail::MessageSummary;
use crate::administration::{AdminResult, AdministrationError};
use crate::mailbox::{FiledMessage, list_backup, with_attributes};

/// A message of a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupMessage {
    /// The message as the backup lists it.
    pub summary: MessageSummary,
    /// What became of it.
    pub outcome: RestoreOutcome,
    /// The folder into which it is restored; none for the INBOX.
    pub folder: Option<FolderName>,
}

impl Importer {
    /// Restores the messages of a backup that a mailbox no longer has, and says what became of
    /// each. If one of the requested messages is not in the backup, none is restored.
    pub async fn restore(
        &self,
        address: &Address,
        backup: &dyn Store,
        request: &RestoreRequest,
    ) -> AdminResult<Vec<BackupMessage>> {
        let account = self.account_in(backup, address, request).await?;
        let folders = FolderList::read(backup, account, ReadScope::Local).await?;

        let mut saved = Vec::new();
        let mut trashed = HashMap::new();
        for folder in folders.keys() {
            let entries = list_backup(backup, account, folder).await?;
            saved.extend(with_attributes(backup, folder, entries).await?);
            if request.with_trash {
                for entry in trash_pages(backup, folder).try_concat().await? {
                    trashed.insert((folder, entry.key.id), entry.key);
                    saved.push(FiledMessage::of_trash(folder, entry));
                }
            }
        }
        saved.sort_by_key(|message| message.entry.id);

        let (saved, others) = selected(saved, &request.ids)?;
        let open = |place: usize| {
            let FiledMessage { folder, entry, .. } = &saved[place];
            match trashed.get(&(*folder, entry.id)) {
                Some(&key) => backup.open_trashed(*folder, key),
                None => backup.open(*folder, entry.id),
            }
        };
        let source = SavedMail {
            store: backup,
            folders: &folders,
            messages: &saved,
            others: &others,
        };
        let outcomes = self.restore_from(address, source, &open, request).await?;

        let message = |(message, (outcome, folder)): (&FiledMessage, _)| BackupMessage {
            summary: MessageSummary::of(message),
            outcome,
            folder,
        };
        Ok(saved.iter().zip(outcomes).map(message).collect())
    }

    /// The account in the backup: the same one under any address, or else, on request, a
    /// removed one that had its address. That may have been another person.
    async fn account_in(
        &self,
        backup: &dyn Store,
        address: &Address,
        request: &RestoreRequest,
    ) -> AdminResult<AccountId> {
        let (account, profile, _) = self.administration.account(address).await?;
        if backup.account(account).await?.is_some() {
            return Ok(account);
        }
        let Some(AddressEntry::Account { id, .. }) = backup.resolve(profile.address).await? else {
            let what = format!("account {address}");
            return Err(AdministrationError::NotInBackup(what));
        };
        let address = address.clone();
        match self.administration.store.account(id).await? {
            Some((now, _)) => Err(AdministrationError::RenamedSinceBackup(
                address,
                now.address,
            )),
            None if request.from_removed_account => Ok(id),
            None => Err(AdministrationError::RemovedSinceBackup(address)),
        }
    }
}

/// The messages with these IDs, or without any all; and the others.
fn selected(
    saved: Vec<FiledMessage>,
    ids: &[MessageId],
) -> AdminResult<(Vec<FiledMessage>, Vec<FiledMessage>)> {
    let known: HashSet<_> = saved.iter().map(|message| message.entry.id).collect();
    if let Some(id) = ids.iter().find(|id| !known.contains(id)) {
        return Err(AdministrationError::NotInBackup(format!("message {id}")));
    }
    let wanted: HashSet<_> = ids.iter().collect();
    let is_wanted =
        |message: &FiledMessage| wanted.is_empty() || wanted.contains(&message.entry.id);
    Ok(saved.into_iter().partition(is_wanted))
}
