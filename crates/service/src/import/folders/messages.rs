//! Compares a folder besides the INBOX with the list of its source.
//!
//! No POP3 client knows these messages, so their unique IDs only have to be the same in each run.

use std::collections::{HashMap, HashSet};

use cassmail_mail::{AccountId, Address, FolderKey, FolderName, MessageId, StandardFolder};
use cassmail_store::ReadScope;
use cassmail_store::folders::{FolderList, add_folder, folder_entry};
use cassmail_store::sets::{ImportDigest, ImportedFolder, removed_imports_among};

use super::{MatchedFolder, UniqueIdScope};
use crate::administration::AdminResult;
use crate::import::matching::is_doubtful;
use crate::import::{
    ImportPlan, ImportState, Importer, OldFolder, OldMailbox, OldMessage, Vanished,
};

impl Importer {
    /// [`Importer::begin`] for a folder besides the INBOX.
    pub(in crate::import) async fn begin_folder(
        &self,
        address: &Address,
        old: &OldMailbox,
        folder: &OldFolder,
        target: ImportedFolder,
    ) -> AdminResult<ImportPlan> {
        let (account, profile, _) = self.administration.account(address).await?;
        let scope = UniqueIdScope::of(&folder.name);
        let digest = |message: &OldMessage| ImportDigest::of(&scope.unique_id(&message.unique_id));
        let unique_ids: Vec<_> = old.messages.iter().map(digest).collect();

        let mut entries = self.administration.store.list(target.key).await?;
        entries.retain(|entry| scope.contains(entry));
        let mut listed = HashMap::new();
        // Two runs at once can store a message at different times.
        let mut second_copies = Vec::new();
        for entry in &entries {
            let unique_id = ImportDigest::of(&entry.uidl());
            if *listed.entry(unique_id).or_insert(entry.id) != entry.id {
                second_copies.push((entry.id, unique_id));
            }
        }

        let mut plan = ImportPlan {
            messages: self.states(account, &unique_ids, &listed).await?,
            ..ImportPlan::default()
        };
        if profile.awaits_import {
            let in_source: HashSet<_> = unique_ids.iter().collect();
            listed.retain(|unique_id, _| !in_source.contains(unique_id));
            let gone = listed.into_iter().map(|(unique_id, id)| (id, unique_id));
            let mut withdrawn = decide_vanished(gone.collect(), old, folder, target, &mut plan);
            withdrawn.append(&mut second_copies);
            self.withdraw(address, target.key, &withdrawn).await?;
        }
        if plan.messages.contains(&ImportState::Missing) {
            self.show_folder(account, target.key, &folder.name).await?;
        }

        let matched = MatchedFolder {
            account,
            key: target.key,
            is_closed: profile.awaits_import,
            entries: &entries,
            unique_ids: &unique_ids,
        };
        self.follow_flags_and_uids(matched, old).await?;
        Ok(plan)
    }

    async fn states(
        &self,
        account: AccountId,
        unique_ids: &[ImportDigest],
        listed: &HashMap<ImportDigest, MessageId>,
    ) -> AdminResult<Vec<ImportState>> {
        let unlisted = unique_ids.iter().filter(|id| !listed.contains_key(id));
        let store = &*self.administration.store;
        let removed = removed_imports_among(store, account, &unlisted.copied().collect()).await?;

        let state = |unique_id| match listed.get(unique_id) {
            Some(id) => ImportState::Listed(id.minted_at()),
            None if removed.contains(unique_id) => ImportState::Removed,
            None => ImportState::Missing,
        };
        Ok(unique_ids.iter().map(state).collect())
    }

    /// Brings a folder back that its owner has deleted, before it gets new mail.
    async fn show_folder(
        &self,
        account: AccountId,
        key: FolderKey,
        name: &FolderName,
    ) -> AdminResult<()> {
        let store = &*self.administration.store;
        let entry = folder_entry(store, account, key).await?;
        if entry.is_some_and(|entry| entry.deleted_at.is_none()) {
            return Ok(());
        }

        let mut list = FolderList::read(store, account, ReadScope::Complete).await?;
        Ok(add_folder(store, account, key, list.show(key, name)).await?)
    }
}

/// Counts the messages that the source no longer has, and returns those that are to be removed.
fn decide_vanished(
    gone: Vec<(MessageId, ImportDigest)>,
    old: &OldMailbox,
    folder: &OldFolder,
    target: ImportedFolder,
    plan: &mut ImportPlan,
) -> Vec<(MessageId, ImportDigest)> {
    let is_emptied_often = matches!(
        StandardFolder::for_name(&folder.name),
        Some(StandardFolder::Trash | StandardFolder::Junk)
    );
    let are_many = !is_emptied_often && is_doubtful(gone.len(), old.messages.len());
    let is_own = target.source == Some(ImportDigest::of_name(&old.source));

    if !old.is_whole || old.vanished == Some(Vanished::Keep) {
        return Vec::new();
    }
    if (are_many || !is_own) && old.vanished != Some(Vanished::Remove) {
        plan.doubtful = gone.len();
        return Vec::new();
    }
    plan.removed = gone.len();
    gone
}
