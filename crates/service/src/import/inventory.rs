//! What a mailbox has and has had, for the comparison with the list of a source.

use std::collections::{HashMap, HashSet};

use cassmail_formats::Digester;
use cassmail_mail::{AccountId, FolderKey, MaildropEntry};
use cassmail_store::sets::{ImportDigest, ImportOrigin, ImportedMessages};
use cassmail_store::{ErrorKind, Store, StoreResult};

use super::ImportState;

/// The messages of a mailbox and the records of its imports, by the digests of their unique IDs.
pub(super) struct Inventory<'a> {
    store: &'a dyn Store,
    pub(super) account: AccountId,
    listed: HashMap<ImportDigest, &'a MaildropEntry>,
    imported: ImportedMessages,
    /// In the order of their messages.
    origins: Vec<ImportOrigin>,
}

impl<'a> Inventory<'a> {
    pub(super) fn new(
        store: &'a dyn Store,
        account: AccountId,
        entries: &'a [MaildropEntry],
        imported: ImportedMessages,
        origins: Vec<ImportOrigin>,
    ) -> Self {
        let listed = entries.iter();
        let listed = listed.map(|entry| (ImportDigest::of(&entry.uidl()), entry));
        Self {
            store,
            account,
            listed: listed.collect(),
            imported,
            origins,
        }
    }

    /// Continues as if these messages had never been imported.
    pub(super) fn forget(&mut self, messages: &HashSet<ImportDigest>) {
        self.listed.retain(|id, _| !messages.contains(id));
        self.imported.retain(|id| !messages.contains(id));
        self.origins.retain(|one| !messages.contains(&one.message));
    }

    pub(super) fn state(&self, message: ImportDigest) -> ImportState {
        match self.listed.get(&message) {
            Some(entry) => ImportState::Listed(entry.id.minted_at()),
            None if self.imported.contains(&message) => ImportState::Removed,
            None => ImportState::Missing,
        }
    }

    /// Whether a message with this unique ID is here, or was removed here.
    pub(super) fn knows(&self, message: ImportDigest) -> bool {
        self.state(message) != ImportState::Missing
    }

    pub(super) fn entry(&self, message: ImportDigest) -> Option<&'a MaildropEntry> {
        self.listed.get(&message).copied()
    }

    /// The listed messages that an import has stored.
    pub(super) fn imported_entries(&self) -> Vec<(ImportDigest, &'a MaildropEntry)> {
        let imported = self.imported.iter();
        let listed = imported.filter_map(|&message| Some((message, self.entry(message)?)));
        listed
            .filter(|(_, entry)| entry.is_imported(self.account))
            .collect()
    }

    pub(super) fn was_imported(&self, message: ImportDigest) -> bool {
        self.imported.contains(&message)
    }

    pub(super) fn origins(&self) -> &[ImportOrigin] {
        &self.origins
    }

    pub(super) fn origins_of(&self, message: ImportDigest) -> &[ImportOrigin] {
        let start = self.origins.partition_point(|one| one.message < message);
        let rest = &self.origins[start..];
        &rest[..rest.partition_point(|one| one.message == message)]
    }

    /// The digest of the header of a message, from the records or from the store. None if the
    /// message was removed without such a record.
    pub(super) async fn header(&self, message: ImportDigest) -> StoreResult<Option<u32>> {
        let recorded = self.origins_of(message).iter().find_map(|one| one.header);
        match (recorded, self.entry(message)) {
            (None, Some(entry)) => stored_header(self.store, self.account.inbox(), entry).await,
            _ => Ok(recorded),
        }
    }
}

/// The digest of the header of a listed message; none if it was removed meanwhile, or is damaged.
pub(super) async fn stored_header(
    store: &dyn Store,
    folder: FolderKey,
    entry: &MaildropEntry,
) -> StoreResult<Option<u32>> {
    let read: StoreResult<u32> = async {
        let mut body = store.open(folder, entry.id).await?;
        let mut digester = Box::<Digester>::default();
        while !digester.has_header()
            && let Some(piece) = body.next().await?
        {
            digester.feed(&piece);
        }
        Ok(digester.finish().header())
    }
    .await;
    match read {
        Err(error) if matches!(error.kind(), ErrorKind::Missing | ErrorKind::Corrupt) => Ok(None),
        read => read.map(Some),
    }
}
