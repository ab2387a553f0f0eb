//! Removes messages: first their rows, which the receipt confirms, then their bodies.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cassmail_mail::{FolderKey, MessageId, Removed};
use cassmail_store::trash::TrashTimes;
use cassmail_store::{ErrorKind, StoreError, StoreResult, Timeout};

use crate::cassandra::Core;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange, Deadline};
use crate::concurrency::run_each;
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::mail::buckets::Bucket;
use crate::mail::listing::{Body, MessageLocation};
use crate::mail::maildrops::{Located, by_bucket};
use crate::rows::{BoundRow, Micros, row};
use crate::statements::Cql;

pub(super) const REMOVE: Verb = "remove messages";

const BODIES: Verb = "delete bodies";

/// At most this many messages are removed by one request.
pub(crate) const MAX_REMOVALS_PER_BATCH: usize = 100;

/// At most this many batches of removals run at once: one round trip for 1,000 messages, even if
/// they lie in several buckets.
const MAX_CONCURRENT_REMOVALS: usize = 16;

/// At most this many bodies of one mailbox are deleted at once.
const MAX_CONCURRENT_BODY_DELETIONS: usize = 4;

impl Core {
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
