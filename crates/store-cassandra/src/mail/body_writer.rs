//! Cuts an arriving body into frames and chunks, and writes the chunks as the window admits them.
//!
//! The head (chunk 0) describes the whole body, so it is sent last, but without waiting for the
//! other chunks. So a head does not prove that the body is complete: only a row, a spool record or
//! the queue's log does.

use std::sync::Arc;

use cassmail_mail::{FolderKey, MessageId};
use cassmail_store::compression::Codec;
use cassmail_store::encryption::BodyEncryptor;
use cassmail_store::{ErrorKind, Feature, Reason, StoreError, StoreResult};
use tokio::task::{JoinError, JoinSet};
use xxhash_rust::xxh3::Xxh3;

use crate::cassandra::Core;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange, Deadline};
use crate::error::{Verb, unexpected_answer};
use crate::link::transfer::{Priority, Transfer};
use crate::link::window::WindowPermit;
use crate::mail::delivery::unlisted;
use crate::mail::first_use::IdUse;
use crate::mail::frames::{self, FORMAT, MAX_CHUNK_SIZE, MAX_FRAME_SIZE};
use crate::mail::listing::Body;
use crate::rows::{Micros, bigint, octets, row};
use crate::statements::Cql;

pub(super) const WRITE: Verb = "write a part of the message";
const DISCARD: Verb = "remove parts of an incomplete message";

/// Maximum stored size of a body that is kept next to its row, in bytes.
pub(super) const MAX_INLINE_SIZE: usize = 32 * 1024;

/// A mail folder and the bucket with its row. For the queue, the message ID stands for the bucket.
pub(super) type BodyOwner = (FolderKey, MessageId);

/// A body as far as it has arrived.
pub(super) struct BodyWriter {
    core: Arc<Core>,
    id: MessageId,
    /// The key of the chunks: the message ID, or a new ID if the message ID may have been used.
    pub(super) blob: MessageId,
    pub(super) transfer: Transfer,
    pub(super) encryptor: BodyEncryptor,
    /// Bytes that are in no frame yet.
    plain: Vec<u8>,
    /// Frames that are in no chunk yet.
    frames: Vec<u8>,
    /// The frames of the head.
    head_frames: Option<Vec<u8>>,
    /// The number of chunks so far, including the head.
    pub(super) count: i16,
    under_way: JoinSet<StoreResult<()>>,
    hash: Box<Xxh3>,
    pub(super) size: u64,
    stored_size: u64,
    /// Whether chunks were sent but the body is incomplete, so that a drop has to delete them.
    is_orphan: bool,
}

impl BodyWriter {
    pub(super) fn new(
        core: &Arc<Core>,
        id: MessageId,
        used: IdUse,
        encryptor: BodyEncryptor,
    ) -> Self {
        let blob = match used {
            IdUse::First => id,
            IdUse::Perhaps => core.mint(),
        };
        Self {
            core: Arc::clone(core),
            id,
            blob,
            transfer: Transfer::new(&core.session, Priority::Mail),
            encryptor,
            plain: Vec::new(),
            frames: Vec::new(),
            head_frames: None,
            count: 1,
            under_way: JoinSet::new(),
            hash: Box::new(Xxh3::new()),
            size: 0,
            stored_size: 0,
            is_orphan: false,
        }
    }

    pub(super) fn buffered(&self) -> usize {
        self.plain.capacity()
    }

    /// The hash of the complete body, as it is stored.
    pub(super) fn hash(&self) -> [u8; 16] {
        let plain = self.hash.digest128();
        // An empty body has no frame that could name a key, and nothing to hide.
        if self.size == 0 {
            return plain.to_be_bytes();
        }
        self.encryptor.stored_hash(plain).to_be_bytes()
    }

    /// Whether a stored hash is that of the complete body, under any key.
    pub(super) fn has_hash(&self, stored: &[u8]) -> bool {
        let plain = self.hash.digest128();
        stored
            .try_into()
            .map(u128::from_be_bytes)
            .is_ok_and(|stored| self.core.keyring.is_same_hash(self.id, plain, stored))
    }

    /// The frames of a complete body, if it is small enough to be stored inline.
    pub(super) fn inline(&self) -> Option<&[u8]> {
        let is_small = self.stored_size <= octets(MAX_INLINE_SIZE);
        is_small.then_some(&self.frames)
    }

    pub(super) fn chunks(&self, shared: bool) -> Body {
        Body::Chunks {
            blob: self.blob,
            count: self.count,
            shared,
        }
    }

    pub(super) async fn feed(&mut self, mut piece: &[u8]) -> StoreResult<()> {
        while !piece.is_empty() {
            let room = MAX_FRAME_SIZE - self.plain.len();
            let (part, rest) = piece.split_at(room.min(piece.len()));
            if self.size > 0 {
                self.plain.reserve_exact(room);
            }
            self.plain.extend_from_slice(part);
            piece = rest;
            if self.plain.len() == MAX_FRAME_SIZE {
                self.end_frame().await?;
            }
        }
        Ok(())
    }

    /// Ends the body, and sends all chunks except for the head.
    pub(super) async fn finish(&mut self) -> StoreResult<()> {
        if !self.plain.is_empty() {
            self.end_frame().await?;
        }
        if self.head_frames.is_some() {
            let last_chunk = std::mem::take(&mut self.frames);
            self.send_chunk(last_chunk).await?;
        }
        Ok(())
    }

    async fn end_frame(&mut self) -> StoreResult<()> {
        self.hash.update(&self.plain);
        self.size += octets(self.plain.len());

        let codec = if self.core.all_nodes_know(Feature::Zstd) {
            Codec::Zstd
        } else {
            Codec::Lz4
        };
        let mut frame = frames::encode(
            &std::mem::take(&mut self.plain).into(),
            codec,
            &mut self.encryptor,
        )?;
        self.stored_size += octets(frame.len());

        if self.frames.len() + frame.len() <= MAX_CHUNK_SIZE {
            self.frames.reserve_exact(frame.len());
            self.frames.append(&mut frame);
            return Ok(());
        }

        let chunk = std::mem::replace(&mut self.frames, frame);
        if self.head_frames.is_none() {
            self.head_frames = Some(chunk);
            return Ok(());
        }
        self.send_chunk(chunk).await
    }

    async fn send_chunk(&mut self, chunk: Vec<u8>) -> StoreResult<()> {
        let permit = self.transfer.admit_chunk(chunk.len()).await?;
        while let Some(joined) = self.under_way.try_join_next() {
            write_result(joined)?;
        }

        let number = self.count;
        let too_large = || StoreError::new(ErrorKind::Unavailable(Reason::Full), WRITE);
        self.count = number.checked_add(1).ok_or_else(too_large)?;

        let change = vec![(
            Cql::PutChunk,
            row![self.blob, number, chunk, Micros::of(self.id)],
        )];
        self.send(
            change,
            Some(permit),
            self.core.session.deadline(CHANGE_TIMEOUT),
        );
        Ok(())
    }

    fn send(&mut self, change: CqlChange, permit: Option<WindowPermit>, deadline: Deadline) {
        self.is_orphan = true;
        let session = Arc::clone(&self.core.session);
        self.under_way.spawn(async move {
            let _permit = permit;
            session.change(WRITE, deadline, change).await
        });
    }

    /// Waits until the head of a large body may be sent.
    pub(super) async fn admit_head(&mut self) -> StoreResult<WindowPermit> {
        let bytes = self.head_frames.as_ref().unwrap_or(&self.frames).len();
        self.transfer.admit_chunk(bytes).await
    }

    /// Writes the head, and the set of `sharers` that keeps a shared body. Returns when these
    /// writes and all chunks are acknowledged.
    pub(super) async fn put_head(
        &mut self,
        owners: &[BodyOwner],
        sharers: &[FolderKey],
        permit: Option<WindowPermit>,
        deadline: Deadline,
    ) -> StoreResult<()> {
        let blob = self.blob;
        let at = Micros::of(self.id);

        let frames = self
            .head_frames
            .take()
            .unwrap_or_else(|| std::mem::take(&mut self.frames));
        let owner_keys: Vec<u8> = owners
            .iter()
            .flat_map(|(folder, bucket)| [folder.to_key(), bucket.to_key()])
            .flatten()
            .collect();
        let head = row![
            blob,
            0_i16,
            frames,
            bigint(self.size),
            bigint(self.stored_size),
            self.count,
            FORMAT,
            &self.hash()[..],
            owner_keys,
            at,
        ];
        self.send(vec![(Cql::PutHead, head)], permit, deadline);

        if !sharers.is_empty() {
            let total = i32::try_from(sharers.len()).unwrap_or(i32::MAX);
            let refs = sharers
                .iter()
                .map(|&owner| (Cql::PutRef, row![blob, total, owner, at]));
            self.send(refs.collect(), None, deadline);
        }

        while let Some(joined) = self.under_way.join_next().await {
            write_result(joined)?;
        }
        self.is_orphan = false;
        Ok(())
    }
}

/// The result of a write task. An indeterminate write is a definite failure of the message, since
/// no row refers to the body yet.
fn write_result(joined: Result<StoreResult<()>, JoinError>) -> StoreResult<()> {
    joined
        .map_err(|error| unexpected_answer(WRITE, error))?
        .map_err(unlisted)
}

impl Drop for BodyWriter {
    /// Deletes an incomplete body, after the writes under way have ended.
    fn drop(&mut self) {
        if !self.is_orphan {
            return;
        }

        let Self {
            id, blob, count, ..
        } = *self;
        let mut under_way = std::mem::take(&mut self.under_way);
        self.core.in_background(move |core| async move {
            while under_way.join_next().await.is_some() {}
            core.drop_chunks_and_refs(DISCARD, id, blob, count).await
        });
    }
}
