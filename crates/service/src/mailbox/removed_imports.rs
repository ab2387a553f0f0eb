//! Keeps imported messages from coming back after they were removed here.
//!
//! An import cannot ensure that alone: it may be killed, or be paused while another one runs, or
//! run on the other side of a cut. So each removal of an imported message is recorded before it is
//! made. Imports leave recorded messages out, and a listing removes those that were stored anyway.

use std::collections::HashSet;

use cassmail_mail::{AccountId, MaildropEntry, MessageId};
use cassmail_store::sets::{
    ImportDigest, ImportedMessages, forget_removed_imports, put_removed_imports,
    removed_imports_among,
};
use cassmail_store::{ErrorKind, Reason, Store, StoreResult};

/// The imported messages of a listing, in the order of their IDs.
#[derive(Debug)]
pub(super) struct ListedImports(Vec<(MessageId, ImportDigest)>);

impl ListedImports {
    pub(super) fn of(account: AccountId, entries: &[MaildropEntry]) -> Self {
        let imported = |entry: &MaildropEntry| Some((entry.id, import_digest(account, entry)?));
        Self(entries.iter().filter_map(imported).collect())
    }

    /// Records the imported ones among these messages, and returns them; call it before they are
    /// removed. Without any, the store is not asked.
    pub(super) async fn record(
        &self,
        store: &dyn Store,
        account: AccountId,
        ids: &[MessageId],
    ) -> StoreResult<ImportedMessages> {
        let digest = |id| {
            let place = self.0.binary_search_by_key(id, |(id, _)| *id).ok()?;
            Some(self.0[place].1)
        };
        let removed: ImportedMessages = ids.iter().filter_map(digest).collect();

        match put_removed_imports(store, account, &removed).await {
            // Removing mail is the way out of a full store, so it must work without the record.
            Err(error) if error.kind() == ErrorKind::Unavailable(Reason::Full) => Ok(removed),
            written => written.map(|()| removed),
        }
    }

    /// Takes back the record of those of the messages that have one, after their removal has
    /// failed. If they are gone nevertheless, an import can bring them back.
    pub(super) async fn unrecord(&self, store: &dyn Store, account: AccountId) -> StoreResult<()> {
        if self.0.is_empty() {
            return Ok(());
        }

        let digests = self.0.iter().map(|&(_, digest)| digest).collect();
        let recorded = removed_imports_among(store, account, &digests).await?;
        forget_removed_imports(store, account, &recorded).await
    }

    /// Drops messages whose removal is recorded, so that they are not recorded again.
    pub(super) fn forget(&mut self, recorded: &ImportedMessages) {
        self.0.retain(|(_, digest)| !recorded.contains(digest));
    }
}

/// Takes the imported messages out of a listing that were removed from the mailbox before, and
/// returns their IDs.
pub(super) async fn take_returned(
    store: &dyn Store,
    account: AccountId,
    entries: &mut Vec<MaildropEntry>,
) -> StoreResult<Vec<MessageId>> {
    let listed: ImportedMessages = entries
        .iter()
        .filter_map(|entry| import_digest(account, entry))
        .collect();
    let removed = removed_imports_among(store, account, &listed).await?;

    let was_removed = |entry: &mut MaildropEntry| {
        import_digest(account, entry).is_some_and(|digest| removed.contains(&digest))
    };
    let returned = entries.extract_if(.., was_removed);
    Ok(returned.map(|entry| entry.id).collect())
}

/// Two imports that do not know of each other can store a message at different times, and so with
/// different IDs, and a restore stores a copy of a damaged message before it removes that. Unique
/// IDs must not repeat in a listing (RFC 1939 7). The hidden copy of an imported message is removed
/// after the listed one, like any message that has come back.
pub(super) fn hide_second_copies(entries: &mut Vec<MaildropEntry>) {
    let mut listed = HashSet::new();
    entries.retain(|entry| listed.insert(entry.uidl()));
}

/// The digest of a message that was imported.
pub(crate) fn import_digest(account: AccountId, entry: &MaildropEntry) -> Option<ImportDigest> {
    let unique_id = entry.imported_uidl.as_deref()?;
    entry
        .is_imported(account)
        .then(|| ImportDigest::of(unique_id))
}
