//! Implements the maildrop operations: begin, list, open, remove.

use std::sync::Arc;

use cassmail_mail::{AccountId, FolderKey, MaildropEntry, MessageId, Removed};
use cassmail_store::trash::TrashTimes;
use cassmail_store::{
    BodyReader, ErrorKind, InboxListing, MailboxView, Maildrops, MessageWriter, Reason, StoreError,
    StoreFuture, StoreResult, Timeout,
};

use crate::Embedded;
use crate::delivery::IncomingMessage;
use crate::folders::ownership::folder_exists;
use crate::format::Format;
use crate::index::{Snapshot, Space, go_on_while};
use crate::listing_cache::Lookup;
use crate::maildrop_row::MaildropRow;
use crate::reading;
use crate::rows::listed_id;
use crate::shared::{Verb, damaged_row, engine, unreadable};
use crate::writer::Group;

pub(crate) const LIST: Verb = "list the mailbox";
pub(crate) const REMOVE: Verb = "remove messages";

/// Entries up to which a maildrop is listed directly, which takes a fraction of a millisecond.
/// Longer listings run in a thread that may block, so that they do not delay other sessions.
pub(crate) const MAX_DIRECTLY_LISTED: usize = 1000;

/// Messages that are removed in one step. Deliveries wait for a step, and it reads the rows of each
/// message from the index: emptying a mailbox of 100,000 messages at once would take seconds.
pub(crate) const MAX_REMOVALS_PER_STEP: usize = 500;

const BEGIN: Verb = "receive a message";

impl Maildrops for Embedded {
    fn begin(&self, id: MessageId) -> StoreFuture<'_, Box<dyn MessageWriter>> {
        Box::pin(async move {
            let writer = self.begin_in_reserve(id).await?;
            if self.shared.is_full() {
                let kind = ErrorKind::Unavailable(Reason::Full);
                return Err(StoreError::new(kind, BEGIN));
            }
            Ok(writer)
        })
    }

    fn begin_in_reserve(&self, id: MessageId) -> StoreFuture<'_, Box<dyn MessageWriter>> {
        Box::pin(async move {
            drop(self.shared.snapshot(BEGIN)?);
            let encryptor = self.encryptor(id).await?;
            let incoming_message = IncomingMessage::new(Arc::clone(&self.shared), id, encryptor);
            Ok(Box::new(incoming_message) as Box<dyn MessageWriter>)
        })
    }

    fn list(&self, folder: FolderKey) -> StoreFuture<'_, Vec<MaildropEntry>> {
        Box::pin(async move {
            let lookup = self.shared.listing_cache.look_up(folder);
            let snapshot = self.shared.snapshot(LIST)?;
            let read = match lookup {
                Lookup::Hit(entries) => return Ok(entries.to_vec()),
                Lookup::Miss(read) => read,
            };
            let Some(listing) = Listing::begin(snapshot, folder)? else {
                return Ok(Vec::new());
            };
            let entries = listing.read_all().await?;
            read.finish(&entries);
            Ok(entries)
        })
    }

    fn list_inbox(&self, account: AccountId, _view: MailboxView) -> StoreFuture<'_, InboxListing> {
        Box::pin(async move {
            Ok(InboxListing {
                entries: self.list(account.inbox()).await?,
                may_have_folders: !self.shared.format_file.lacks(Format::IMAP),
            })
        })
    }

    fn open(&self, folder: FolderKey, id: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>> {
        Box::pin(reading::open(&self.shared, folder, id))
    }

    fn remove(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        _timeout: Timeout,
    ) -> StoreFuture<'_, Removed> {
        Box::pin(self.remove_listed(folder, ids, None))
    }
}

impl Embedded {
    /// Removes messages: with times into the trash, else permanently.
    pub(crate) async fn remove_listed(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        trash: Option<TrashTimes>,
    ) -> StoreResult<Removed> {
        for (n, portion) in ids.chunks(MAX_REMOVALS_PER_STEP).enumerate() {
            let (octets, portion) = (size_of_val(portion), portion.to_vec());
            let step = move |group: &mut Group<'_>| {
                // The cleaner may just have passed the trash of a removed account.
                if trash.is_some() && !folder_exists(&group.batch, folder)? {
                    return Ok(());
                }
                group.prefetch_listed(folder, &portion)?;
                portion
                    .into_iter()
                    .try_for_each(|id| group.remove_listed(folder, id, trash))
            };
            let removed = self.shared.change(REMOVE, octets, step).await;
            removed.map_err(|error| match n {
                0 => error,
                _ => StoreError::caused(ErrorKind::Indeterminate, REMOVE, error),
            })?;
        }
        Ok(Removed::asserted_removed(ids.len()))
    }

    /// The newest message of all maildrops.
    pub(crate) fn newest_message(&self) -> StoreResult<Option<MessageId>> {
        const VERB: Verb = "find the newest message";
        let last = self.shared.snapshot(VERB)?.last(Space::Message);
        let last = last.map_err(|error| unreadable(VERB, error))?;
        Ok(last.and_then(|key| listed_id(&key)))
    }
}

/// Whether a listing has all entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Coverage {
    Complete,
    Partial,
}

/// A listing that is being read, in parts.
pub(crate) struct Listing {
    snapshot: Arc<dyn Snapshot>,
    folder: FolderKey,
    pub(crate) entries: Vec<MaildropEntry>,
}

impl Listing {
    /// Begins a listing; none if the folder does not exist.
    pub(crate) fn begin(
        snapshot: Arc<dyn Snapshot>,
        folder: FolderKey,
    ) -> StoreResult<Option<Self>> {
        let exists = folder_exists(&*snapshot, folder).map_err(|error| unreadable(LIST, error))?;
        Ok(exists.then(|| Self {
            snapshot,
            folder,
            entries: Vec::new(),
        }))
    }

    /// Reads all entries: the first ones directly, the others in a thread that may block.
    async fn read_all(mut self) -> StoreResult<Vec<MaildropEntry>> {
        if self.read(MAX_DIRECTLY_LISTED)? == Coverage::Complete {
            return Ok(self.entries);
        }
        let reading = move || self.read(usize::MAX).map(|_| self.entries);
        let read = tokio::task::spawn_blocking(reading).await;
        read.unwrap_or_else(|error| Err(engine(LIST, error)))
    }

    /// Reads at most `max_entries` more entries.
    pub(crate) fn read(&mut self, max_entries: usize) -> StoreResult<Coverage> {
        let prefix = self.folder.to_key();
        let last = self.entries.last().map(|last| last.id);
        let after = last.map(|id| [prefix, id.to_key()].concat());
        let max_entries = self.entries.len().saturating_add(max_entries);
        let entries = &mut self.entries;
        let mut is_damaged = false;
        let scanned = self.snapshot.scan(
            Space::Maildrop,
            &prefix,
            after.as_deref(),
            &mut |key, value| {
                let entry = listed_id(key).and_then(|id| MaildropRow::decode_entry(id, value));
                match entry {
                    Some(entry) => entries.push(entry),
                    None => is_damaged = true,
                }
                go_on_while(entries.len() < max_entries && !is_damaged)
            },
        );
        scanned.map_err(|error| unreadable(LIST, error))?;
        if is_damaged {
            return Err(damaged_row(LIST));
        }
        let is_whole = entries.len() < max_entries;
        Ok(if is_whole {
            Coverage::Complete
        } else {
            Coverage::Partial
        })
    }
}
