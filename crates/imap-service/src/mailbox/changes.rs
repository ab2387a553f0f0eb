//! Changes flags and removes messages. Each change has three steps, under the lock of its account:
//!
//! 1. **Refresh** the view: another session may have changed the flags.
//! 2. **Change** the store, which returns when that is durable.
//! 3. **Refresh** again, so that the session announces its own change.

use std::collections::HashSet;

use cassmail_imap::{FolderLimit, Refusal};
use cassmail_mail::{
    FlagChange, FolderMessage, FolderView, MAX_KEYWORDS, MaildropEntry, Removed, Uid,
};
use cassmail_service::OwnerRemoval;

use super::opening::OpenedFolder;
use super::undelete::{is_deleted, is_undelete};
use super::{Mailbox, after_change, messages_of, refusal_for};
use crate::limits;

impl Mailbox {
    /// Returns the messages that the folder still has afterwards, as they were before the change.
    pub(crate) async fn change_flags(
        &self,
        uids: &[Uid],
        change: FlagChange,
    ) -> Result<Vec<FolderMessage>, Refusal> {
        let folder = self.selected()?;
        let _turn = self.account.change.lock().await;
        let view = self.refresh_folder(folder, uids).await?;
        let mut messages = messages_of(&view, uids);
        check_limits(&view, &messages, &change)?;
        drop(view);
        if messages.is_empty() {
            return Ok(messages);
        }

        let undeletes = is_undelete(&change);
        if undeletes {
            let deleted = messages.iter().filter(|message| is_deleted(message));
            let entries: Vec<_> = deleted.map(|message| message.entry.clone()).collect();
            let kept = self.session.keep_known(&entries).await;
            kept.map_err(|error| self.refusal(&error))?;
        }

        // Also for messages that have these flags already: they may come from an attempt that has
        // failed, and has reached only this node's replicas.
        let ids = messages.iter().map(|message| message.entry.id).collect();
        let folders = self.service.folders();
        let stored = folders.change_flags(folder.key, ids, change, self.service.timeout());
        stored.await.map_err(|error| self.refusal(&error))?;

        let view = if undeletes {
            Box::pin(self.rescue(&messages)).await?;
            // A removal may have won, whose stamp is still to come.
            self.refresh_folder(folder, uids)
                .await
                .map_err(after_change)?
        } else {
            self.refresh_after_change(folder).await?
        };
        messages.retain(|message| view.get(message.uid).is_some());
        Ok(messages)
    }

    /// Removes those of the messages that have the flag `\Deleted`.
    pub(crate) async fn expunge(&self, uids: &[Uid]) -> Result<Option<Removed>, Refusal> {
        let folder = self.selected()?;
        let _turn = self.account.change.lock().await;
        let mut messages = messages_of(&*self.refresh_folder(folder, uids).await?, uids);
        self.announce_removal(messages.iter_mut().collect()).await?;
        messages.retain(is_deleted);

        self.remove(folder, messages, OwnerRemoval::Deletion).await
    }

    /// Takes the last two steps of a removal. There is no receipt if there are no messages.
    pub(super) async fn remove(
        &self,
        folder: &OpenedFolder,
        messages: Vec<FolderMessage>,
        why: OwnerRemoval,
    ) -> Result<Option<Removed>, Refusal> {
        if messages.is_empty() {
            return Ok(None);
        }

        let origin = |message: &FolderMessage| message.attributes.origin_of(message.entry.id);
        let origins: Vec<_> = messages.iter().map(origin).collect();
        let entries = entries_to_remove(messages, &folder.latest());
        let known = entries.into_iter().zip(origins).collect();
        let removed =
            self.session
                .remove_known(&self.peer, folder.key, known, why, self.service.timeout());
        let receipt = removed.await.map_err(|error| refusal_for(&error))?;

        self.refresh_after_change(folder).await?;
        Ok(Some(receipt))
    }
}

/// Checks that a change stays within the limits for keywords.
fn check_limits(
    view: &FolderView,
    messages: &[FolderMessage],
    change: &FlagChange,
) -> Result<(), Refusal> {
    if let FlagChange::Add(flags) | FlagChange::Replace(flags) = change {
        limits::check_new_keywords(view, [flags])?;
    }

    let mut growth = 0;
    for message in messages {
        let before = &message.attributes.flags;
        let after = change.apply(before);
        if after.keywords().count() > MAX_KEYWORDS.max(before.keywords().count()) {
            return Err(Refusal::Limit(FolderLimit::KeywordsOfMessage(MAX_KEYWORDS)));
        }
        growth += after
            .keyword_text()
            .len()
            .saturating_sub(before.keyword_text().len());
    }

    limits::check_keywords_size(view, growth)
}

/// The entries of messages that leave a folder. Imports and restores that overlap can store a
/// message twice. While one copy stays, the other loses its imported ID here: otherwise it would be
/// recorded as removed, and the next listing would remove the last copy, too.
fn entries_to_remove(messages: Vec<FolderMessage>, view: &FolderView) -> Vec<MaildropEntry> {
    let leaving: HashSet<_> = messages.iter().map(|message| message.uid).collect();
    let mut entries: Vec<_> = messages.into_iter().map(|message| message.entry).collect();
    let imported = entries
        .iter()
        .filter_map(|entry| entry.imported_uidl.clone());
    let mut last_copies: HashSet<_> = imported.collect();
    if last_copies.is_empty() {
        return entries;
    }

    for message in view.messages() {
        if let Some(uidl) = &message.entry.imported_uidl
            && !leaving.contains(&message.uid)
        {
            last_copies.remove(uidl);
        }
    }
    for entry in &mut entries {
        entry
            .imported_uidl
            .take_if(|uidl| !last_copies.contains(uidl));
    }
    entries
}
