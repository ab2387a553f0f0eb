//! Receives a message and stores it for its owners.
//!
//! Each durable step has a fixed time (`row_time.rs`), so that it can be repeated. All writes of a
//! step travel together, so a step costs one round trip between data centers.
//!
//! | message | steps; the last one is **the point of acceptance** |
//! |---|---|
//! | small, for few mailboxes | for each, its row and a copy of the body in one mutation |
//! | otherwise, for mailboxes | the body (chunks, head, set of owners); the rows |
//! | for other servers | the body if it is large; the due row; the log (`queue/acceptance.rs`) |
//! | for both | the body; the spool record, after which rows and log are certain (`spool.rs`) |
//!
//! One unavailable mailbox must not defer the mail of the others. So those of several owners whose
//! rows fail get a shared body and a spool record instead. A message whose ID may come again, such
//! as a report, always has a record for several owners. One row then proves that all have got it,
//! so it is not listed again for an owner who has removed it.
//!
//! A crash before the point of acceptance leaves chunks that no row lists, for a scrub. A crash
//! within it may leave the message listed for some owners; the sender has no reply, and repeats it.
//! A step that is uncertain to the end is reported as such and never undone.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{Delivery, FolderKey, MessageId, Moment, Owner, Stored};
use cassmail_store::encryption::BodyEncryptor;
use cassmail_store::{
    ErrorKind, MessageWriter, Reason, StoreError, StoreFuture, StoreResult, Timeout,
    delivered_size, delivered_surrogate_size,
};
use futures_util::{StreamExt, stream};

use crate::cassandra::Core;
use crate::cluster::session::{CqlChange, Deadline};
use crate::concurrency::try_run_all;
use crate::error::{Verb, unexpected_answer};
use crate::link::transfer::{Priority, send_small};
use crate::mail::body_writer::{BodyOwner, BodyWriter, WRITE};
use crate::mail::buckets::ChosenBucket;
use crate::mail::envelope::{Share, SpoolRecord};
use crate::mail::first_use::IdUse;
use crate::mail::listing::{Body, ListedMessage, MessageLocation};
use crate::mail::row_time;
use crate::mail::row_writing::{chunk_row, inline_body, listing_of};
use crate::queue::changes::queue_owner;
use crate::queue::log::AcceptedMessage;

pub(crate) const COMMIT: Verb = "commit the message";

/// Maximum size of all inline copies of a message together, in bytes. Copies need fewer requests
/// than a shared body, but each takes disk space and crosses the link.
pub(super) const MAX_COPIES_SIZE: usize = 128 * 1024;

/// At most this many owners are looked up at once.
pub(crate) const MAX_CONCURRENT_OWNERS: usize = 16;

/// At most this many rows of a message are written at once: the recipients that RFC 5321 4.5.3.1.8
/// requires a server to accept.
pub(super) const MAX_CONCURRENT_ROWS: usize = 100;

pub(crate) struct IncomingMessage {
    core: Arc<Core>,
    id: MessageId,
    used: IdUse,
    body: BodyWriter,
    /// A piece is missing, since its write failed or was dropped.
    has_hole: bool,
}

impl IncomingMessage {
    pub(crate) fn new(core: &Arc<Core>, id: MessageId, encryptor: BodyEncryptor) -> Self {
        let used = core.first_use.record(id);
        Self {
            core: Arc::clone(core),
            id,
            used,
            body: BodyWriter::new(core, id, used, encryptor),
            has_hole: false,
        }
    }
}

/// A complete message on its way to the point of acceptance.
struct Commit {
    core: Arc<Core>,
    id: MessageId,
    body: BodyWriter,
    /// Deadline for the reply to the client. Later waits for the window extend it.
    ends_at: Moment,
    waited_before: Duration,
    /// The number of the first row in the queue: not zero if the ID was used before.
    queue_row: i32,
}

/// How a message is stored. The table at the top of this file has the steps.
#[derive(Debug, Clone, Copy)]
enum Plan {
    /// Small, for few mailboxes: each gets a copy of this many bytes.
    InlineCopies(usize),
    /// For mailboxes, with one body in chunks.
    Chunks,
    /// Only for other servers.
    QueueOnly,
    /// For mailboxes and other servers, or for several mailboxes under an ID that may come again.
    SpoolRecord,
}

impl Plan {
    /// The bytes of body that are stored next to each row.
    fn inline_size(self) -> usize {
        match self {
            Self::InlineCopies(size) => size,
            Self::Chunks | Self::QueueOnly | Self::SpoolRecord => 0,
        }
    }
}

impl Commit {
    fn deadline(&self) -> Deadline {
        let waited = self
            .body
            .transfer
            .waited()
            .saturating_sub(self.waited_before);
        Deadline(self.ends_at.after(waited))
    }

    /// Accepts the message for those of its owners that exist, and for other servers.
    async fn run(mut self, mut delivery: Delivery, used: IdUse) -> StoreResult<()> {
        self.body.finish().await?;
        self.body.encryptor.encrypt_prepended(&mut delivery)?;

        let core = Arc::clone(&self.core);
        let _lock = match used {
            // A check of the queue may find the message before it is listed there.
            IdUse::First if delivery.remote.is_none() => None,
            IdUse::First | IdUse::Perhaps => Some(core.message_locks.wait_for(self.id).await),
        };

        let mut owners = distinct(std::mem::take(&mut delivery.owners));
        delivery.remote = delivery.remote.filter(|remote| !remote.parts.is_empty());
        let is_queued = delivery.remote.is_some();
        let is_listed = used == IdUse::Perhaps && self.skip_served(&mut owners).await?;
        if used == IdUse::Perhaps && is_queued && (is_listed || self.is_in_queue().await?) {
            return Ok(());
        }

        // The plan comes first, since the size of a row decides when its bucket is left.
        let plan = self.plan_for_mailboxes(owners.len(), is_queued, used);
        let owners = self.choose(owners, plan.inline_size()).await?;
        let plan = match owners[..] {
            [] if is_queued => Plan::QueueOnly,
            [] if is_listed => return Ok(()),
            [] => return Err(StoreError::new(ErrorKind::Missing, COMMIT)),
            _ => plan,
        };

        let is_shared = matches!(plan, Plan::SpoolRecord) || owners.len() > 1;
        let body = self.body.chunks(is_shared);
        let share = |(owner, chosen): &_| self.share(owner, *chosen, body, delivery.surrogate_size);
        let shares: Vec<_> = owners.iter().map(share).collect();

        match plan {
            Plan::InlineCopies(size) => self.list_copies(&shares, size).await?,
            Plan::Chunks => self.list_chunks(&shares).await?,
            Plan::QueueOnly => self.enqueue(delivery).await?,
            Plan::SpoolRecord => self.list_by_record(shares, delivery).await?,
        }

        for (owner, chosen) in owners {
            let listed = core.list_again_if_late(COMMIT, self.deadline(), owner.folder, chosen);
            listed.await.map_err(accepted)?;
        }
        Ok(())
    }

    /// The plan for a message with this many owners, provided that at least one of them exists.
    fn plan_for_mailboxes(&self, owners: usize, is_queued: bool, used: IdUse) -> Plan {
        if is_queued || (used == IdUse::Perhaps && owners > 1) {
            return Plan::SpoolRecord;
        }
        match self.body.inline().map(<[u8]>::len) {
            Some(size) if size * owners <= MAX_COPIES_SIZE => Plan::InlineCopies(size),
            Some(_) | None => Plan::Chunks,
        }
    }

    /// Gives each owner an inline copy of `size` bytes.
    async fn list_copies(&mut self, shares: &[Share], size: usize) -> StoreResult<()> {
        let permit = self.body.transfer.admit_small(size * shares.len()).await?;
        let rows = self.put_rows(shares, Self::inline_copy);
        let Some(failed) = send_small(self.core.clock(), permit, rows).await? else {
            return Ok(());
        };

        let sharers: Vec<_> = failed.shares.iter().map(|share| share.folder).collect();
        let shared = self.put_body(&owners_of(shares), &sharers).await;
        shared.map_err(|error| failed.qualify(error))?;
        self.spool(failed).await
    }

    async fn list_chunks(&mut self, shares: &[Share]) -> StoreResult<()> {
        let sharers = shares.iter().filter(|_| shares.len() > 1);
        let sharers: Vec<_> = sharers.map(|share| share.folder).collect();
        self.put_body(&owners_of(shares), &sharers).await?;

        match self.put_rows(shares, |_, share| chunk_row(share)).await? {
            None => Ok(()),
            Some(failed) => self.spool(failed).await,
        }
    }

    async fn list_by_record(&mut self, shares: Vec<Share>, delivery: Delivery) -> StoreResult<()> {
        let mut owners = owners_of(&shares);
        let is_queued = delivery.remote.is_some();
        owners.extend(is_queued.then(|| (queue_owner(), self.id)));
        let sharers: Vec<_> = owners.iter().map(|(folder, _)| *folder).collect();
        self.put_body(&owners, &sharers).await?;

        let queued = is_queued.then(|| self.accepted(delivery, self.body.chunks(true)));
        let record = self.record(shares, queued);
        self.core
            .spool_and_list(self.id, record, self.deadline())
            .await
    }

    /// Accepts a message that only other servers get.
    async fn enqueue(&mut self, delivery: Delivery) -> StoreResult<()> {
        let frames = self.body.inline().map(<[u8]>::to_vec);
        let mut permit = None;
        let body = if let Some(frames) = &frames {
            permit = self.body.transfer.admit_small(frames.len()).await?;
            Body::Inline
        } else {
            self.put_body(&[(queue_owner(), self.id)], &[]).await?;
            self.body.chunks(false)
        };

        let first = (self.id, self.queue_row);
        let message = self.accepted(delivery, body);
        let core = &self.core;
        let deadline = self.deadline();
        let writes = async {
            let term = core.begin_acceptance(deadline).await?;
            core.enqueue(first, message, frames.unwrap_or_default(), term, deadline)
                .await
        };
        send_small(core.clock(), permit, writes).await
    }

    /// Returns when the whole body is acknowledged in chunks.
    async fn put_body(&mut self, owners: &[BodyOwner], sharers: &[FolderKey]) -> StoreResult<()> {
        let (small, large) = match self.body.inline().map(<[u8]>::len) {
            Some(size) => (self.body.transfer.admit_small(size).await?, None),
            None => (None, Some(self.body.admit_head().await?)),
        };
        let head = self.body.put_head(owners, sharers, large, self.deadline());
        send_small(self.core.clock(), small, head).await
    }

    /// Lists the message for all owners. Returns those of several whose rows have failed.
    async fn put_rows(
        &self,
        shares: &[Share],
        change: fn(&Self, &Share) -> CqlChange,
    ) -> StoreResult<Option<FailedRows>> {
        let core = &self.core;
        let session = &core.session;
        if let [only] = shares {
            core.list_share(COMMIT, self.deadline(), only, change(self, only))
                .await?;
            return Ok(None);
        }

        // The other half of the time is for the spool record.
        let left = self.deadline().0.since(session.clock.now());
        let deadline = session.deadline(Timeout(left / 2));
        let mut puts = Vec::with_capacity(shares.len());
        for (number, share) in shares.iter().enumerate() {
            puts.push(async move {
                // Like any write, the first rows get one attempt however late it is.
                if number >= MAX_CONCURRENT_ROWS && session.clock.now() >= deadline.0 {
                    return (share, Err(ErrorKind::Unavailable(Reason::Overloaded)));
                }
                let put = core
                    .list_share(COMMIT, deadline, share, change(self, share))
                    .await;
                (share, put.map_err(|error| error.kind()))
            });
        }

        let mut puts = stream::iter(puts).buffer_unordered(MAX_CONCURRENT_ROWS);
        let mut failed = FailedRows::default();
        while let Some((share, put)) = puts.next().await {
            failed.may_be_listed |= matches!(put, Ok(()) | Err(ErrorKind::Indeterminate));
            failed.shares.extend(put.is_err().then(|| share.clone()));
        }
        Ok((!failed.shares.is_empty()).then_some(failed))
    }

    /// Leaves rows to the sweeps. Their shared body is acknowledged.
    async fn spool(&self, mut failed: FailedRows) -> StoreResult<()> {
        let record = self.record(std::mem::take(&mut failed.shares), None);
        let spooled = self.core.spool(self.id, &record, self.deadline()).await;
        spooled.map_err(|error| failed.qualify(error))
    }

    fn record(&self, shares: Vec<Share>, queued: Option<AcceptedMessage>) -> SpoolRecord {
        SpoolRecord {
            blob: self.body.blob,
            count: self.body.count,
            shares,
            queued,
        }
    }

    /// What the queue keeps of the message.
    fn accepted(&self, delivery: Delivery, body: Body) -> AcceptedMessage {
        AcceptedMessage {
            delivery: Delivery {
                surrogate_size: None,
                ..delivery
            },
            size: self.body.size,
            hash: self.body.hash(),
            body,
        }
    }

    /// Whether the queue has had this message already; a different body that still waits is a
    /// conflict.
    async fn is_in_queue(&mut self) -> StoreResult<bool> {
        let Some(log) = self.core.read_log(COMMIT, self.id).await? else {
            return Ok(false);
        };
        if self.body.has_hash(&log.message.hash) {
            self.core.resolve_now(self.id).await?;
            return Ok(true);
        }
        if !log.is_completed() {
            return Err(StoreError::new(ErrorKind::Conflict, COMMIT));
        }
        self.queue_row = log.next;
        Ok(false)
    }

    /// Leaves out the owners that have got this message, and returns whether there were any. A
    /// different body is a conflict.
    async fn skip_served(&self, owners: &mut Vec<Owner>) -> StoreResult<bool> {
        let mut looks = Vec::with_capacity(owners.len());
        for owner in &*owners {
            looks.push(self.core.stored_body(owner.folder, self.id));
        }
        let found = try_run_all(MAX_CONCURRENT_OWNERS, looks).await?;

        if found
            .iter()
            .flatten()
            .any(|(_, hash)| !self.body.has_hash(hash))
        {
            return Err(StoreError::new(ErrorKind::Conflict, COMMIT));
        }

        // Only the first use of an ID can stop half way, and its chunks have that ID.
        let is_later =
            |(body, _): &_| matches!(*body, Body::Chunks { blob, .. } if blob != self.id);
        let is_complete = found.iter().flatten().any(is_later);
        let mut bodies = found.iter();
        owners.retain(|_| !is_complete && bodies.next().is_some_and(Option::is_none));
        Ok(owners.len() < found.len())
    }

    /// A bucket for each owner that exists, for a row with `inline` bytes of body.
    async fn choose(
        &self,
        owners: Vec<Owner>,
        inline: usize,
    ) -> StoreResult<Vec<(Owner, ChosenBucket)>> {
        let mut choices = Vec::with_capacity(owners.len());
        for owner in &owners {
            choices.push(
                self.core
                    .choose(COMMIT, self.deadline(), owner.folder, inline),
            );
        }

        // Nothing is listed yet: with an uncertain bucket the message has failed, and is not
        // uncertain.
        let chosen = try_run_all(MAX_CONCURRENT_OWNERS, choices)
            .await
            .map_err(unlisted)?;

        let both = owners.into_iter().zip(chosen);
        let existing = both.filter_map(|(owner, chosen)| Some((owner, chosen?)));
        Ok(existing.collect())
    }

    fn share(
        &self,
        owner: &Owner,
        chosen: ChosenBucket,
        body: Body,
        surrogate_size: Option<u64>,
    ) -> Share {
        let size = self.body.size;
        let recipient = owner.recipient.as_ref();
        let listed = ListedMessage {
            location: MessageLocation {
                id: self.id,
                bucket: chosen.bucket,
                body,
            },
            size: delivered_size(size, recipient),
            surrogate_size: delivered_surrogate_size(size, surrogate_size, recipient),
            recipient: owner.recipient.clone(),
            uidl: owner.uidl.clone(),
        };
        Share {
            folder: owner.folder,
            listed,
            attributes: owner.attributes.clone(),
        }
    }

    /// Row and body of one owner, as one mutation.
    fn inline_copy(&self, share: &Share) -> CqlChange {
        let hash = self.body.hash();
        let mut share = share.clone();
        share.listed.location.body = Body::Inline;
        let body = inline_body(&share, self.body.inline().unwrap_or_default(), &hash);
        share.listed.recipient = None;

        let mut change = listing_of(&share, row_time::of_inline(self.id, &hash));
        change.push(body);
        change
    }
}

/// The rows of a message with several owners that are not acknowledged.
#[derive(Default)]
struct FailedRows {
    shares: Vec<Share>,
    /// Whether any row of the message is or may be stored.
    may_be_listed: bool,
}

impl FailedRows {
    /// The error of the message if a later step fails.
    fn qualify(&self, error: StoreError) -> StoreError {
        if self.may_be_listed {
            accepted(error)
        } else {
            error
        }
    }
}

fn owners_of(shares: &[Share]) -> Vec<BodyOwner> {
    let owner = |share: &Share| (share.folder, share.listed.location.bucket);
    shares.iter().map(owner).collect()
}

/// Removes repeated folders: the first share counts.
fn distinct(owners: Vec<Owner>) -> Vec<Owner> {
    let mut seen = std::collections::BTreeSet::new();
    let mut owners = owners;
    owners.retain(|owner| seen.insert(owner.folder));
    owners
}

/// Before the point of acceptance nothing can be listed, so an uncertain step is a failure.
pub(crate) fn unlisted(error: StoreError) -> StoreError {
    match error.kind() {
        ErrorKind::Indeterminate => {
            StoreError::caused(ErrorKind::Unavailable(Reason::Engine), COMMIT, error)
        }
        _ => error,
    }
}

/// After the point of acceptance the message is listed, or may be, whatever fails.
fn accepted(error: StoreError) -> StoreError {
    StoreError::caused(ErrorKind::Indeterminate, COMMIT, error)
}

impl Core {
    /// The form and the hash of the body of a message that an owner has already.
    async fn stored_body(
        &self,
        folder: FolderKey,
        id: MessageId,
    ) -> StoreResult<Option<(Body, Vec<u8>)>> {
        let Some(ListedMessage { location, .. }) = self.find(COMMIT, folder, id).await? else {
            return Ok(None);
        };
        let hash = self.hash_of(COMMIT, folder, location).await?;
        Ok(hash.map(|hash| (location.body, hash)))
    }
}

impl MessageWriter for IncomingMessage {
    fn write(&mut self, piece: Bytes) -> StoreFuture<'_, ()> {
        // Set before the future exists: it may be dropped without ever being polled.
        let had_hole = std::mem::replace(&mut self.has_hole, true);
        Box::pin(async move {
            let _guard = self.core.session.enter(WRITE)?;
            self.body.feed(&piece).await?;
            self.has_hole = had_hole;
            Ok(())
        })
    }

    fn lower_priority(&mut self) {
        self.body.transfer.priority = Priority::Background;
    }

    fn buffered(&self) -> usize {
        self.body.buffered()
    }

    fn commit(
        self: Box<Self>,
        delivery: Delivery,
        timeout: Timeout,
    ) -> StoreFuture<'static, Stored> {
        let Self {
            core,
            id,
            used,
            body,
            has_hole,
        } = *self;

        core.carry_out(COMMIT, move |core| async move {
            if has_hole {
                return Err(unexpected_answer(
                    COMMIT,
                    "a part of the message is missing",
                ));
            }
            if delivery.remote.is_some() {
                core.check_queue(COMMIT)?;
            }
            core.refuse_if_full(COMMIT)?;

            let commit = Commit {
                ends_at: core.session.deadline(timeout).0,
                waited_before: body.transfer.waited(),
                queue_row: 0,
                core,
                id,
                body,
            };
            commit.run(delivery, used).await?;
            Ok(Stored::asserted_durable(id))
        })
    }
}
