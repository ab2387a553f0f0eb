//! Receives a message and stores it for its owners.
//!
//! The order of durable steps, each at a fixed time (`row_time.rs`), so that it can be repeated:
//!
//! 1. one owner, at most 32 KiB as it is stored: row and body in one mutation, **the point of
//!    acceptance**;
//! 2. larger, one owner: the chunks, the first one last; then the row, **the point of acceptance**;
//! 3. several owners: the chunks; the set of owners; the spool record, **the point of acceptance**;
//!    then the rows, which a sweep puts if this process cannot (see `spool.rs`);
//! 4. only recipients at other servers: the chunks of a large body; the due row; then the log of
//!    the message, with a small body in the same mutation, **the point of acceptance** (see
//!    `queue/acceptance.rs`). If there are owners here, too, the queue is one of several owners.
//!
//! A crash before the point leaves chunks that no row lists, for a scrub. From it on the message is
//! listed for all. A step that is uncertain to the end is reported as such and never undone.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{AccountId, Delivery, MessageId, Owner, Stored, Uidl};
use cassmail_store::{
    ErrorKind, MessageWriter, Reason, StoreError, StoreFuture, StoreResult, Timeout,
    delivered_size, delivered_surrogate_size,
};
use tokio::task::JoinSet;
use xxhash_rust::xxh3::Xxh3;

use crate::cassandra::Core;
use crate::cluster::session::{CHANGE_TIMEOUT, Deadline};
use crate::concurrency::try_run_all;
use crate::error::{Verb, unexpected_answer};
use crate::mail::buckets::ChosenBucket;
use crate::mail::envelope::{Share, SpoolRecord};
use crate::mail::first_use::IdUse;
use crate::mail::frames::{self, FORMAT, MAX_CHUNK_SIZE, MAX_FRAME_SIZE};
use crate::mail::listing::{Body, ListedMessage, MessageLocation};
use crate::mail::row_time;
use crate::queue::changes::queue_owner;
use crate::queue::log::AcceptedMessage;
use crate::rows::{Micros, bigint, octets, row};
use crate::statements::Cql;

const WRITE: Verb = "write a part of the message";
pub(crate) const COMMIT: Verb = "commit the message";

/// Maximum stored size of a body that is kept next to its row, in bytes.
const MAX_INLINE_SIZE: usize = 32 * 1024;

/// At most this many chunks of one message are written at once.
const MAX_CONCURRENT_CHUNK_WRITES: usize = 4;

/// At most this many owners are looked up at once.
pub(crate) const MAX_CONCURRENT_OWNERS: usize = 16;

pub(crate) struct IncomingMessage {
    body: IncomingBody,
    /// A piece is missing, since its write failed or was dropped.
    has_hole: bool,
}

/// The body as far as it has arrived.
struct IncomingBody {
    core: Arc<Core>,
    id: MessageId,
    used: IdUse,
    /// The ID of the chunks: the message's own, or another one if that may have some.
    blob: MessageId,
    /// Bytes that are in no frame yet.
    plain: Vec<u8>,
    /// Frames that are in no chunk yet.
    frames: Vec<u8>,
    /// The first chunk: it is written last, since it describes the whole body.
    first: Option<Vec<u8>>,
    /// The number of the next chunk.
    next: i16,
    under_way: JoinSet<StoreResult<()>>,
    hash: Box<Xxh3>,
    size: u64,
    /// Of the surrogate of the body; known with the delivery.
    surrogate_size: Option<u64>,
    stored_size: u64,
    /// The chunks have no owner yet.
    is_orphan: bool,
    /// The number of the first row in the queue: not zero if the ID was used before.
    queue_row: i32,
}

impl IncomingMessage {
    pub(crate) fn new(core: &Arc<Core>, id: MessageId) -> Self {
        let used = core.first_use.record(id);
        let blob = match used {
            IdUse::First => id,
            IdUse::Perhaps => core.mint(),
        };
        Self {
            body: IncomingBody {
                core: Arc::clone(core),
                id,
                used,
                blob,
                plain: Vec::new(),
                frames: Vec::new(),
                first: None,
                next: 1,
                under_way: JoinSet::new(),
                hash: Box::new(Xxh3::new()),
                size: 0,
                surrogate_size: None,
                stored_size: 0,
                is_orphan: true,
                queue_row: 0,
            },
            has_hole: false,
        }
    }
}

impl IncomingBody {
    async fn feed(&mut self, mut piece: &[u8]) -> StoreResult<()> {
        while !piece.is_empty() {
            let room = MAX_FRAME_SIZE - self.plain.len();
            let (now, later) = piece.split_at(room.min(piece.len()));
            self.plain.extend_from_slice(now);
            piece = later;
            if self.plain.len() == MAX_FRAME_SIZE {
                self.end_frame().await?;
            }
        }
        Ok(())
    }

    async fn end_frame(&mut self) -> StoreResult<()> {
        if self.plain.is_empty() {
            return Ok(());
        }
        self.hash.update(&self.plain);
        self.size += octets(self.plain.len());
        let mut frame = Vec::new();
        let codec = if self.core.all_nodes_know(cassmail_store::Feature::Zstd) {
            frames::Codec::Zstd
        } else {
            frames::Codec::Lz4
        };
        frames::put(&mut frame, &self.plain, codec);
        self.plain.clear();
        self.stored_size += octets(frame.len());
        if self.frames.len() + frame.len() > MAX_CHUNK_SIZE {
            self.end_chunk().await?;
        }
        self.frames.append(&mut frame);
        Ok(())
    }

    async fn end_chunk(&mut self) -> StoreResult<()> {
        let chunk = std::mem::take(&mut self.frames);
        if self.first.is_none() {
            self.first = Some(chunk);
            return Ok(());
        }
        while self.under_way.len() >= MAX_CONCURRENT_CHUNK_WRITES {
            self.wait_for_chunk().await?;
        }
        let n = self.next;
        let too_large = || StoreError::new(ErrorKind::Unavailable(Reason::Full), WRITE);
        self.next = n.checked_add(1).ok_or_else(too_large)?;
        let (core, id, blob) = (Arc::clone(&self.core), self.id, self.blob);
        self.under_way.spawn(async move {
            let change = vec![(Cql::PutChunk, row![blob, n, chunk, Micros::of(id)])];
            let deadline = core.session.deadline(CHANGE_TIMEOUT);
            core.session.change(WRITE, deadline, change).await
        });
        Ok(())
    }

    /// Waits for a chunk. If its write is uncertain, the message has failed, and is not uncertain
    /// itself: no row lists it.
    async fn wait_for_chunk(&mut self) -> StoreResult<()> {
        match self.under_way.join_next().await {
            None | Some(Ok(Ok(()))) => Ok(()),
            Some(Ok(Err(error))) => Err(unlisted(error)),
            Some(Err(error)) => Err(unexpected_answer(WRITE, error)),
        }
    }

    fn hash(&self) -> Vec<u8> {
        self.hash.digest128().to_be_bytes().to_vec()
    }

    /// Accepts the message for those of its owners that exist, and for other servers.
    async fn commit(mut self, mut delivery: Delivery, deadline: Deadline) -> StoreResult<Stored> {
        self.end_frame().await?;
        self.surrogate_size = delivery.surrogate_size;
        let core = Arc::clone(&self.core);
        let _lock = match self.used {
            // A check of the queue may find the message before it is listed there.
            IdUse::First if delivery.remote.is_none() => None,
            IdUse::First | IdUse::Perhaps => Some(core.message_locks.wait_for(self.id).await),
        };
        let owners = distinct(std::mem::take(&mut delivery.owners));
        delivery.remote = delivery.remote.filter(|remote| !remote.parts.is_empty());
        let is_queued = delivery.remote.is_some();
        if self.used == IdUse::Perhaps
            && (self.is_there(&owners).await? || (is_queued && self.is_in_queue().await?))
        {
            return Ok(Stored::asserted_durable(self.id));
        }
        let owners = self.choose(owners, deadline).await?;
        match &owners[..] {
            [] if is_queued => self.enqueue(delivery, deadline).await?,
            [] => return Err(StoreError::new(ErrorKind::Missing, COMMIT)),
            [(owner, chosen)] if self.is_small() && !is_queued => {
                self.put_inline(owner, *chosen, deadline).await?;
            }
            [(owner, chosen)] if !is_queued => {
                self.end_chunks().await?;
                let share = self.share(owner, *chosen, false);
                self.put_head(&owners_of(std::slice::from_ref(&share)), deadline)
                    .await?;
                core.put_row(COMMIT, deadline, &share).await?;
            }
            several => {
                self.end_chunks().await?;
                let mut shares = Vec::with_capacity(several.len());
                for (owner, chosen) in several {
                    shares.push(self.share(owner, *chosen, true));
                }
                let queued = is_queued.then(|| self.accepted(delivery, self.chunks(true)));
                let mut keys = owners_of(&shares);
                if is_queued {
                    keys.extend(owner_key(queue_owner(), self.id));
                }
                self.put_head(&keys, deadline).await?;
                let record = SpoolRecord {
                    blob: self.blob,
                    count: self.next,
                    shares,
                    queued,
                };
                core.put_shared(self.id, record, deadline).await?;
            }
        }
        for (owner, chosen) in owners {
            let listed = core.list_again_if_late(COMMIT, deadline, owner.account, chosen);
            listed.await.map_err(accepted)?;
        }
        Ok(Stored::asserted_durable(self.id))
    }

    /// Accepts a message that only other servers get.
    async fn enqueue(&mut self, delivery: Delivery, deadline: Deadline) -> StoreResult<()> {
        let core = Arc::clone(&self.core);
        let (body, frames) = if self.is_small() {
            (Body::Inline, std::mem::take(&mut self.frames))
        } else {
            self.end_chunks().await?;
            self.put_head(&owner_key(queue_owner(), self.id), deadline)
                .await?;
            (self.chunks(false), Vec::new())
        };
        let (first, message) = ((self.id, self.queue_row), self.accepted(delivery, body));
        let term = core.begin_acceptance(deadline).await?;
        core.enqueue(first, message, frames, term, deadline).await
    }

    /// What the queue keeps of the message.
    fn accepted(&self, delivery: Delivery, body: Body) -> AcceptedMessage {
        AcceptedMessage {
            delivery: Delivery {
                surrogate_size: None,
                ..delivery
            },
            size: self.size,
            hash: self.hash.digest128().to_be_bytes(),
            body,
        }
    }

    fn chunks(&self, shared: bool) -> Body {
        Body::Chunks {
            blob: self.blob,
            count: self.next,
            shared,
        }
    }

    /// Whether the queue has had this message already; a different body that still waits is a
    /// conflict.
    async fn is_in_queue(&mut self) -> StoreResult<bool> {
        let Some(log) = self.core.read_log(COMMIT, self.id).await? else {
            return Ok(false);
        };
        if log.message.hash == self.hash.digest128().to_be_bytes() {
            self.core.resolve_now(self.id).await?;
            return Ok(true);
        }
        if !log.is_completed() {
            return Err(StoreError::new(ErrorKind::Conflict, COMMIT));
        }
        self.queue_row = log.next;
        Ok(false)
    }

    fn is_small(&self) -> bool {
        self.first.is_none() && self.frames.len() <= MAX_INLINE_SIZE
    }

    /// Whether this message is there already for one of the owners; a different body is a conflict.
    async fn is_there(&self, owners: &[Owner]) -> StoreResult<bool> {
        let mut looks = Vec::with_capacity(owners.len());
        for owner in owners {
            looks.push(self.core.stored_hash(owner.account, self.id));
        }
        let found = try_run_all(MAX_CONCURRENT_OWNERS, looks).await?;
        match found.into_iter().flatten().next() {
            None => Ok(false),
            Some(hash) if hash == self.hash() => Ok(true),
            Some(_) => Err(StoreError::new(ErrorKind::Conflict, COMMIT)),
        }
    }

    /// A bucket for each owner that exists.
    async fn choose(
        &self,
        owners: Vec<Owner>,
        deadline: Deadline,
    ) -> StoreResult<Vec<(Owner, ChosenBucket)>> {
        let inline = if self.is_small() {
            self.frames.len()
        } else {
            0
        };
        let mut choices = Vec::with_capacity(owners.len());
        for owner in &owners {
            let account = owner.account;
            choices.push(self.core.choose(COMMIT, deadline, account, inline));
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

    fn share(&self, owner: &Owner, chosen: ChosenBucket, shared: bool) -> Share {
        let body = self.chunks(shared);
        let location = MessageLocation {
            id: self.id,
            bucket: chosen.bucket,
            body,
        };
        let listed = ListedMessage {
            location,
            size: delivered_size(self.size, owner.recipient.as_ref()),
            surrogate_size: delivered_surrogate_size(
                self.size,
                self.surrogate_size,
                owner.recipient.as_ref(),
            ),
            recipient: owner.recipient.clone(),
            uidl: owner.uidl.clone(),
        };
        Share {
            account: owner.account,
            listed,
        }
    }

    /// Row and body, one mutation.
    async fn put_inline(
        &mut self,
        owner: &Owner,
        chosen: ChosenBucket,
        deadline: Deadline,
    ) -> StoreResult<()> {
        let mut share = self.share(owner, chosen, false);
        share.listed.location.body = Body::Inline;
        let recipient = share.listed.recipient.take();
        let at = row_time::of_inline(self.id, &self.hash());
        let body = row![
            share.account,
            chosen.bucket,
            self.id,
            std::mem::take(&mut self.frames),
            self.hash(),
            recipient.as_ref().map(ToString::to_string),
            at,
        ];
        let change = vec![row_of(&share, at), (Cql::PutInline, body)];
        self.core.session.change(COMMIT, deadline, change).await
    }

    /// Writes the rest of the body except for its head; from here on the number of chunks is known.
    async fn end_chunks(&mut self) -> StoreResult<()> {
        if !self.frames.is_empty() || self.first.is_none() {
            self.end_chunk().await?;
        }
        while !self.under_way.is_empty() {
            self.wait_for_chunk().await?;
        }
        Ok(())
    }

    /// Writes the head, which describes the whole body.
    async fn put_head(&mut self, owners: &[u8], deadline: Deadline) -> StoreResult<()> {
        let head = row![
            self.blob,
            0_i16,
            self.first.take().unwrap_or_default(),
            bigint(self.size),
            bigint(self.stored_size),
            self.next,
            FORMAT,
            self.hash(),
            owners,
            Micros::of(self.id),
        ];
        let change = vec![(Cql::PutHead, head)];
        let put = self.core.session.change(COMMIT, deadline, change).await;
        put.map_err(unlisted)?;
        self.is_orphan = false;
        Ok(())
    }
}

impl Drop for IncomingBody {
    /// Deletes chunks without an owner, after the writes under way have ended.
    fn drop(&mut self) {
        if !self.is_orphan || self.next == 1 {
            return;
        }
        let (id, blob, next) = (self.id, self.blob, self.next);
        let mut under_way = std::mem::take(&mut self.under_way);
        self.core.in_background(move |core| async move {
            while under_way.join_next().await.is_some() {}
            core.drop_chunks("remove parts of an incomplete message", id, blob, 1..next)
                .await
        });
    }
}

/// The owners as the first chunk of a body has them.
fn owners_of(shares: &[Share]) -> Vec<u8> {
    let keys = shares
        .iter()
        .map(|share| owner_key(share.account, share.listed.location.bucket));
    keys.collect::<Vec<_>>().concat()
}

/// An account and the bucket with its row. For the queue, the message is the bucket.
fn owner_key(account: AccountId, bucket: MessageId) -> Vec<u8> {
    [account.to_key(), bucket.to_key()].concat()
}

/// Removes repeated accounts: the first share counts.
fn distinct(owners: Vec<Owner>) -> Vec<Owner> {
    let mut seen = std::collections::BTreeSet::new();
    let mut owners = owners;
    owners.retain(|owner| seen.insert(owner.account));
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

/// The statement that lists a message for one owner.
fn row_of(share: &Share, at: Micros) -> (Cql, crate::rows::BoundRow) {
    let listed = &share.listed;
    let (blob, count, shared) = match listed.location.body {
        Body::Inline => (None, 0, false),
        Body::Chunks {
            blob,
            count,
            shared,
        } => (Some(blob), count, shared),
    };
    let row = row![
        share.account,
        listed.location.bucket,
        listed.location.id,
        bigint(listed.size),
        count,
        FORMAT,
        blob,
        shared,
        listed.recipient.as_ref().map(ToString::to_string),
        listed.uidl.as_ref().map(Uidl::as_str),
        listed.surrogate_size.map(|size| bigint(size.octets())),
        at,
    ];
    (Cql::PutRow, row)
}

impl Core {
    /// The hash of the body of a message that an owner has already.
    async fn stored_hash(&self, account: AccountId, id: MessageId) -> StoreResult<Option<Vec<u8>>> {
        match self.find(COMMIT, account, id).await? {
            None => Ok(None),
            Some(listed) => self.hash_of(COMMIT, account, listed.location).await,
        }
    }

    pub(crate) async fn put_row(
        &self,
        verb: Verb,
        deadline: Deadline,
        share: &Share,
    ) -> StoreResult<()> {
        let change = vec![row_of(share, row_time::of_chunks(share.listed.location))];
        self.session.change(verb, deadline, change).await
    }
}

impl MessageWriter for IncomingMessage {
    fn write(&mut self, piece: Bytes) -> StoreFuture<'_, ()> {
        // Set before the future exists: it may be dropped without ever being polled.
        let had_hole = std::mem::replace(&mut self.has_hole, true);
        Box::pin(async move {
            let _guard = self.body.core.session.enter(WRITE)?;
            self.body.feed(&piece).await?;
            self.has_hole = had_hole;
            Ok(())
        })
    }

    fn buffered(&self) -> usize {
        self.body.plain.capacity()
    }

    fn commit(
        self: Box<Self>,
        delivery: Delivery,
        timeout: Timeout,
    ) -> StoreFuture<'static, Stored> {
        let Self { body, has_hole } = *self;
        let core = Arc::clone(&body.core);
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
            let deadline = core.session.deadline(timeout);
            body.commit(delivery, deadline).await
        })
    }
}
