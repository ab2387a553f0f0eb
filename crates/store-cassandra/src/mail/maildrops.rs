//! Mailboxes: receive, list, open and remove messages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cassmail_mail::{AccountId, FolderKey, MaildropEntry, MessageId, Removed};
use cassmail_store::trash::TrashTimes;
use cassmail_store::{
    BodyReader, ErrorKind, InboxListing, ListingPin, MailboxView, Maildrops, MessageWriter, Reason,
    StoreError, StoreFuture, StoreResult, Timeout,
};

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange, Deadline};
use crate::concurrency::run_each;
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::mail::buckets::{Bucket, BucketDirectory};
use crate::mail::delivery::IncomingMessage;
use crate::mail::listing::{Body, ListedMessage, MessageLocation};
use crate::rows::{BoundRow, Micros, row};
use crate::statements::Cql;

const BEGIN: Verb = "receive a message";
const LIST: Verb = "list the mailbox";
pub(super) const OPEN: Verb = "open the message";
pub(super) const REMOVE: Verb = "remove messages";
const BODIES: Verb = "delete bodies";

/// At most this many messages are removed by one request.
pub(crate) const MAX_REMOVALS_PER_BATCH: usize = 100;

/// At most this many batches of removals run at once: one round trip for 1,000 messages, even if
/// they lie in several buckets.
const MAX_CONCURRENT_REMOVALS: usize = 16;

/// At most this many bodies of one mailbox are deleted at once.
const MAX_CONCURRENT_BODY_DELETIONS: usize = 4;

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

    /// Removes messages: with times into the trash, else permanently.
    pub(super) async fn remove(
        self: &Arc<Self>,
        folder: FolderKey,
        mut ids: Vec<MessageId>,
        trash: Option<TrashTimes>,
        timeout: Timeout,
    ) -> StoreResult<Removed> {
        let deadline = self.session.deadline(timeout);
        let count = ids.len();
        ids.sort_unstable();
        ids.dedup();

        let located = self.locate(REMOVE, folder, &ids).await?;
        let removed = match trash {
            Some(times) => Box::pin(self.move_rows(folder, &ids, &located, times, deadline)).await,
            None => self.drop_rows(folder, &located, deadline).await,
        };

        let Located {
            locations,
            uses_imap,
        } = located;
        let buckets = by_bucket(&locations);
        let changed: Vec<_> = buckets.keys().copied().collect();
        if uses_imap {
            Box::pin(self.stamp_change(folder, &changed, deadline)).await;
        } else {
            self.announce_change(folder, &changed);
        }
        removed?;

        let others = self.locations.drop_all(folder, &locations);
        if trash.is_none() {
            self.drop_bodies(folder, locations);
        }
        self.retire_emptied(folder, &buckets, others, uses_imap);
        Ok(Removed::asserted_removed(count))
    }

    /// Handles buckets from which rows were removed: listings read their tombstones until the
    /// buckets leave the directory. `others` are the buckets that still have mail, as far as that
    /// is known.
    fn retire_emptied(
        self: &Arc<Self>,
        folder: FolderKey,
        removed: &BTreeMap<MessageId, Vec<MessageLocation>>,
        others: Option<BTreeSet<MessageId>>,
        uses_imap: bool,
    ) {
        let Some((&newest, locations)) = removed.last_key_value() else {
            return;
        };
        if let Some(others) = others {
            let older = removed.keys().copied().filter(|&bucket| bucket < newest);
            self.consider_emptied(folder, older.filter(|bucket| !others.contains(bucket)));
        }

        // With IMAP, some mail stays in each bucket, so a folder would collect thousands of them.
        if !uses_imap && self.current_buckets.rotation.leaves_behind(locations.len()) {
            self.in_background(move |core| async move { core.leave(folder, newest).await });
        }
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

    /// Removes rows and inline bodies: this is what the receipt confirms.
    async fn drop_rows(
        &self,
        folder: FolderKey,
        located: &Located,
        deadline: Deadline,
    ) -> StoreResult<()> {
        let mut changes = Vec::new();
        for locations in by_bucket(&located.locations).values() {
            for portion in locations.chunks(MAX_REMOVALS_PER_BATCH) {
                let mut change = drops(folder, portion);
                if located.uses_imap {
                    let keys = portion
                        .iter()
                        .map(|location| (location.bucket, location.id));
                    change.extend(drop_summaries(folder, keys));
                }
                changes.push(change);
            }
        }
        self.send_all(REMOVE, changes, deadline).await
    }

    /// Sends changes of rows. If only some of them fail, the result is indeterminate.
    pub(crate) async fn send_all(
        &self,
        verb: Verb,
        changes: Vec<CqlChange>,
        deadline: Deadline,
    ) -> StoreResult<()> {
        let mut batches = Vec::new();
        for change in changes {
            batches.push(self.session.change(verb, deadline, change));
        }

        let mut failed = None;
        let mut has_changed = false;
        // All batches run, whatever fails: each one that succeeds need not be repeated.
        for sent in run_each(MAX_CONCURRENT_REMOVALS, batches).await {
            match sent {
                Ok(()) => has_changed = true,
                Err(error) => failed = Some(error),
            }
        }

        match failed {
            None => Ok(()),
            Some(error) if has_changed => {
                Err(StoreError::caused(ErrorKind::Indeterminate, verb, error))
            }
            Some(error) => Err(error),
        }
    }

    /// Deletes the body chunks in the background. Call it after the message rows are gone.
    fn drop_bodies(self: &Arc<Self>, folder: FolderKey, locations: Vec<MessageLocation>) {
        let chunked: Vec<_> = locations
            .into_iter()
            .filter(|location| location.body != Body::Inline)
            .collect();
        if chunked.is_empty() {
            return;
        }
        self.in_background(move |core| async move { core.drop_bodies_now(folder, &chunked).await });
    }

    pub(super) async fn drop_bodies_now(
        &self,
        folder: FolderKey,
        locations: &[MessageLocation],
    ) -> StoreResult<()> {
        let mut drops = Vec::new();
        for &location in locations {
            drops.push(self.drop_body(folder, location));
        }
        let dropped = run_each(MAX_CONCURRENT_BODY_DELETIONS, drops).await;
        dropped.into_iter().collect()
    }

    pub(crate) async fn drop_body(
        &self,
        folder: FolderKey,
        location: MessageLocation,
    ) -> StoreResult<()> {
        let id = location.id;
        match location.body {
            Body::Inline => Ok(()),
            Body::Chunks {
                blob,
                count,
                shared: false,
            } => self.drop_chunks(BODIES, id, blob, 0..count).await,
            Body::Chunks {
                blob,
                count,
                shared: true,
            } => self.drop_share(BODIES, folder, id, blob, count).await,
        }
    }

    /// Opens a newer bucket if `bucket` is the newest one, so that no more mail goes into it.
    async fn leave(&self, folder: FolderKey, bucket: MessageId) -> StoreResult<()> {
        const LEAVE: Verb = "open a bucket";
        let mut directory = self.directory(LEAVE, folder).await?;
        let newest = directory.buckets.last();
        if newest.is_some_and(|newest| newest.id == bucket) {
            let deadline = self.session.deadline(CHANGE_TIMEOUT);
            let how = (deadline, Fallback::Refused);
            let id = self.open_bucket(LEAVE, how, folder, Some(bucket)).await?;
            directory.buckets.push(Bucket {
                id,
                everywhere: true,
                listed_at: Micros::of(id),
            });
        }

        self.current_buckets.forget(folder);
        self.consider_left(folder, bucket, &directory.buckets);
        Ok(())
    }

    /// Empties a mail folder of a removed account. What is written later is left to a scrub.
    pub(crate) async fn empty(self: &Arc<Self>, folder: FolderKey) -> StoreResult<()> {
        const EMPTY: Verb = "empty the mailbox of a removed account";
        let deadline = self
            .session
            .deadline(Timeout(std::time::Duration::from_mins(10)));

        let directory = self.directory(EMPTY, folder).await?;
        let listed = self.list_buckets(EMPTY, folder, &directory).await?;
        let located = Located {
            locations: listed.into_iter().map(|listed| listed.location).collect(),
            uses_imap: directory.imap_since.is_some(),
        };

        self.drop_rows(folder, &located, deadline).await?;
        self.drop_bodies(folder, located.locations);
        if located.uses_imap {
            self.drop_head(EMPTY, folder).await?;
        }

        for bucket in directory.buckets {
            let at = Micros::of(bucket.id).plus(1);
            let change = vec![(Cql::DropBucket, row![at, folder, bucket.id])];
            self.session.change(EMPTY, deadline, change).await?;
        }
        self.drop_trash(folder).await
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

/// The statements that delete the summaries of messages, given by bucket and ID.
pub(crate) fn drop_summaries(
    folder: FolderKey,
    keys: impl Iterator<Item = (MessageId, MessageId)>,
) -> impl Iterator<Item = (Cql, BoundRow)> {
    keys.map(move |(bucket, id)| {
        (
            Cql::DropSummary,
            row![Micros::of(id).plus(1), folder, bucket, id],
        )
    })
}

/// The statements that remove messages of one bucket: one mutation.
pub(crate) fn drops(folder: FolderKey, locations: &[MessageLocation]) -> CqlChange {
    let mut change = Vec::with_capacity(locations.len() * 2);
    for location in locations {
        let at = Micros::of(location.id).plus(1);
        let key = || row![at, folder, location.bucket, location.id];
        change.push((Cql::DropRow, key()));
        // A small shared body may have replaced an inline copy whose write was uncertain.
        if let Body::Inline
        | Body::Chunks {
            count: 1,
            shared: true,
            ..
        } = location.body
        {
            change.push((Cql::DropInline, key()));
        }
    }
    change
}
