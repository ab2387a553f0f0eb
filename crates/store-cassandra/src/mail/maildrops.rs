//! Implements the trait `Maildrops`, and finds where the messages of a folder are.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cassmail_mail::{AccountId, FolderKey, MaildropEntry, MessageId, Removed};
use cassmail_store::{
    BodyReader, ErrorKind, InboxListing, ListingPin, MailboxView, Maildrops, MessageWriter, Reason,
    StoreError, StoreFuture, StoreResult, Timeout,
};

use crate::Cassandra;
use crate::cassandra::Core;
use crate::error::Verb;
use crate::mail::buckets::BucketDirectory;
use crate::mail::delivery::IncomingMessage;
use crate::mail::listing::{ListedMessage, MessageLocation};
use crate::mail::removal::REMOVE;

const BEGIN: Verb = "receive a message";
const LIST: Verb = "list the mailbox";
pub(super) const OPEN: Verb = "open the message";

/// Where some messages of a folder are. A message without a location is gone.
pub(crate) struct Located {
    /// Sorted.
    pub(crate) locations: Vec<MessageLocation>,
    /// Whether IMAP uses the folder, so that it may have summaries and cached views.
    pub(super) uses_imap: bool,
}

impl Maildrops for Cassandra {
    fn begin(&self, id: MessageId) -> StoreFuture<'_, Box<dyn MessageWriter>> {
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(BEGIN)?;
            self.core.refuse_if_full(BEGIN)?;
            let encryptor = self.core.encryptor(id).await?;
            let message = IncomingMessage::new(&self.core, id, encryptor);
            Ok(Box::new(message) as Box<dyn MessageWriter>)
        })
    }

    fn list(&self, folder: FolderKey) -> StoreFuture<'_, Vec<MaildropEntry>> {
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(LIST)?;
            self.core.list(LIST, folder).await.map(entries_of)
        })
    }

    fn list_inbox(&self, account: AccountId, view: MailboxView) -> StoreFuture<'_, InboxListing> {
        Box::pin(async move {
            let core = &self.core;
            let inbox = account.inbox();
            let _guard = core.session.enter_limited(LIST)?;

            let (listed, named_account) = if let Some(known) = view.content::<BucketDirectory>() {
                (
                    core.list_directory(LIST, inbox, known).await?,
                    known.account,
                )
            } else {
                let read = core.directory(LIST, inbox).await?;
                (
                    core.list_if_existing(LIST, inbox, &read).await?,
                    read.account,
                )
            };
            Ok(InboxListing {
                entries: entries_of(listed),
                may_have_folders: named_account.is_some(),
            })
        })
    }

    fn pin_listing(&self, folder: FolderKey) -> Option<ListingPin> {
        Some(Box::new(self.core.locations.pin(folder)))
    }

    fn open(&self, folder: FolderKey, id: MessageId) -> StoreFuture<'_, Box<dyn BodyReader>> {
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(OPEN)?;
            let opened = self.core.open(folder, id).await;
            if opened
                .as_ref()
                .is_err_and(|error| error.kind() == ErrorKind::Missing)
            {
                self.core.folders.note_missing(folder, id);
            }
            opened
        })
    }

    fn remove(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        timeout: Timeout,
    ) -> StoreFuture<'_, Removed> {
        self.core.carry_out(REMOVE, move |core| async move {
            core.remove(folder, ids, None, timeout).await
        })
    }
}

impl Core {
    pub(crate) fn refuse_if_full(&self, verb: Verb) -> StoreResult<()> {
        if self.is_full() {
            let kind = ErrorKind::Unavailable(Reason::Full);
            return Err(StoreError::new(kind, verb));
        }
        Ok(())
    }

    /// Where a message was at the last refresh or listing of its folder; empty if that is unknown.
    pub(crate) fn cached_locations(
        &self,
        folder: FolderKey,
        id: MessageId,
    ) -> Vec<MessageLocation> {
        let in_view = self
            .folders
            .locations(folder, id)
            .filter(|found| !found.is_empty());
        in_view.unwrap_or_else(|| self.locations.of(folder, id))
    }

    /// Finds messages in the caches, or else in a listing.
    pub(crate) async fn locate(
        self: &Arc<Self>,
        verb: Verb,
        folder: FolderKey,
        ids: &[MessageId],
    ) -> StoreResult<Located> {
        let mut uses_imap = self.folders.is_open(folder) || self.locations.uses_imap(folder);
        let mut locations = Vec::with_capacity(ids.len());
        let mut needs_listing = false;
        for &id in ids {
            // Either cache may be the one that knows of a second row.
            let mut found = self.locations.of(folder, id);
            found.extend(self.folders.locations(folder, id).unwrap_or_default());
            needs_listing |= found.is_empty();
            locations.extend(found);
        }

        if needs_listing {
            let directory = self.directory(verb, folder).await?;
            uses_imap |= directory.imap_since.is_some();
            let listed = self.list_if_existing(verb, folder, &directory).await?;

            let wanted: BTreeSet<_> = ids.iter().collect();
            let all = listed.into_iter().map(|listed| listed.location);
            locations.extend(all.filter(|location| wanted.contains(&location.id)));
        }

        locations.sort_unstable();
        locations.dedup();
        Ok(Located {
            locations,
            uses_imap,
        })
    }

    /// Drops what is remembered of a mail folder.
    pub(crate) fn forget(&self, folder: FolderKey) {
        self.locations.forget(folder);
        self.folders.forget(folder);
        self.current_buckets.forget(folder);
    }
}

/// A message can be listed in two buckets.
fn entries_of(mut listed: Vec<ListedMessage>) -> Vec<MaildropEntry> {
    listed.dedup_by_key(|listed| listed.location.id);
    listed.into_iter().map(MaildropEntry::from).collect()
}

pub(crate) fn by_bucket(
    locations: &[MessageLocation],
) -> BTreeMap<MessageId, Vec<MessageLocation>> {
    let mut buckets: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for &location in locations {
        buckets.entry(location.bucket).or_default().push(location);
    }
    buckets
}
