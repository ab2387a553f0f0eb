//! Writes a message while it is being received.
//!
//! A small message stays in memory and becomes one record. Of a large one, each chunk is
//! compressed, checksummed and written while the next one arrives; only the last step joins a
//! group.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{Attributes, Delivery, MessageId, Owner, ReversePath, Stored};
use cassmail_store::directory::Profile;
use cassmail_store::encryption::BodyEncryptor;
use cassmail_store::{
    ErrorKind, MessageWriter, Reason, StoreError, StoreFuture, StoreResult, Timeout,
    delivered_size, delivered_surrogate_size,
};
use tokio::sync::oneshot;
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

use crate::decode::octets;
use crate::folders::ownership::{RowLookup as _, account_of_folder, folder_exists};
use crate::format::Format;
use crate::index::Space;
use crate::maildrop_row::MaildropRow;
use crate::queue::enqueue;
use crate::rows::{MessageOwner, MessageRow, account_key};
use crate::segment::{Chunk, Head, Kind, Record, compress_piece, encode_piece};
use crate::shared::{Shared, engine, unreadable};
use crate::write_queue::Urgency;
use crate::writer::{Group, PlacedChunk, Request, StepError};

const WRITE: &str = "write a part of the message";
const COMMIT: &str = "commit the message";

pub(crate) struct IncomingMessage {
    shared: Arc<Shared>,
    id: MessageId,
    attempt: u64,
    encryptor: BodyEncryptor,
    /// Received bytes that are in no chunk yet.
    plain: Vec<u8>,
    /// Set with the first chunk.
    large: Option<Box<LargeMessage>>,
    /// A piece is missing, since its write failed or was dropped.
    has_hole: bool,
}

/// The state of a message that has chunks.
struct LargeMessage {
    hash: Xxh3,
    size: u64,
    placed: Vec<PlacedChunk>,
    /// A chunk that the writer has not placed yet: one at most, so that a slow disk slows the peer
    /// down.
    on_its_way: Option<oneshot::Receiver<PlacedChunk>>,
}

impl IncomingMessage {
    pub(crate) fn new(shared: Arc<Shared>, id: MessageId, encryptor: BodyEncryptor) -> Self {
        let attempt = shared.next_attempt();
        Self {
            shared,
            id,
            attempt,
            encryptor,
            plain: Vec::new(),
            large: None,
            has_hole: false,
        }
    }

    async fn feed(&mut self, mut piece: &[u8]) -> StoreResult<()> {
        while !piece.is_empty() {
            let room = self.shared.chunk.saturating_sub(self.plain.len());
            let (now, later) = piece.split_at(room.min(piece.len()));
            self.plain.extend_from_slice(now);
            piece = later;
            if self.plain.len() == self.shared.chunk {
                self.send_chunk().await?;
            }
        }
        Ok(())
    }

    /// Sends the received bytes as a chunk, after the previous chunk has its place.
    async fn send_chunk(&mut self) -> StoreResult<()> {
        let large = self.large.get_or_insert_with(LargeMessage::new);
        large.finish_chunk().await?;
        large.hash.update(&self.plain);
        large.size = large.size.saturating_add(octets(self.plain.len()));
        let chunk = Chunk {
            attempt: self.attempt,
            number: octets(large.placed.len()),
        };
        let plain = std::mem::replace(&mut self.plain, Vec::with_capacity(self.shared.chunk));
        let mut fields = chunk.encode();
        let codec = self.shared.usable_codec(WRITE).await?;
        let piece = self
            .encryptor
            .encrypt(compress_piece(plain.into(), codec))?;
        let body = encode_piece(&mut fields, piece);
        let record = Record::new(Kind::Chunk, self.id, fields, body);
        let length = record.payload_size();
        let (answer, placed) = oneshot::channel();
        let request = Request::Append(record, answer);
        self.shared
            .ask(Urgency::Now, WRITE, length, request)
            .await?;
        large.on_its_way = Some(placed);
        Ok(())
    }

    async fn commit_with(mut self, mut delivery: Delivery) -> StoreResult<Stored> {
        if self.has_hole {
            return Err(engine(COMMIT, "a part of the message is missing"));
        }
        if self.large.is_some() && !self.plain.is_empty() {
            self.send_chunk().await?;
        }

        let Self {
            shared,
            id,
            attempt,
            mut encryptor,
            plain,
            large,
            ..
        } = self;
        let (size, hash, placed) = match large {
            None => (octets(plain.len()), xxh3_128(&plain), Vec::new()),
            Some(mut large) => {
                large.finish_chunk().await?;
                (large.size, large.hash.digest128(), large.placed)
            }
        };

        encryptor.encrypt_prepended(&mut delivery)?;
        let mut head = Head {
            attempt,
            size,
            hash: encryptor.stored_hash(hash),
            chunks: octets(placed.len()),
            delivery,
        };
        let mut fields = encode_head(&shared, &mut head)?;
        let body = if placed.is_empty() {
            let codec = shared.usable_codec(COMMIT).await?;
            let piece = encryptor.encrypt(compress_piece(plain.into(), codec))?;
            encode_piece(&mut fields, piece)
        } else {
            drop(plain);
            Bytes::new()
        };
        let record = Record::new(Kind::Head, id, fields, body);
        let length = record.payload_size();

        if head.delivery.remote.is_some() {
            shared.raise_format(COMMIT, Format::Queue).await?;
        }
        let has_attributes = |owner: &Owner| owner.attributes != Attributes::of_new_mail();
        if head.delivery.owners.iter().any(has_attributes) {
            shared.raise_format(COMMIT, Format::IMAP).await?;
        }
        let keyring = shared.keyring.clone();
        let step = move |group: &mut Group<'_>| match group.message(id)? {
            None => list(group, &record, head, &placed),
            // A message that is already stored stays as it is.
            Some(row) if row.size == size && keyring.is_same_hash(id, hash, row.hash) => Ok(()),
            Some(_) => Err(StepError::CONFLICT),
        };
        shared.change(COMMIT, length, step).await?;
        Ok(Stored::asserted_durable(id))
    }
}

impl LargeMessage {
    fn new() -> Box<Self> {
        Box::new(Self {
            hash: Xxh3::new(),
            size: 0,
            placed: Vec::new(),
            on_its_way: None,
        })
    }

    /// Waits until the last chunk has its place.
    async fn finish_chunk(&mut self) -> StoreResult<()> {
        if let Some(placed) = &mut self.on_its_way {
            let placed = placed.await;
            self.on_its_way = None;
            let full = |_| StoreError::new(ErrorKind::Unavailable(Reason::Full), WRITE);
            self.placed.push(placed.map_err(full)?);
        }
        Ok(())
    }
}

/// Encodes a head from which a salvage can recognize the account of each owner. Takes the owners
/// out of `head` whose folders are unknown.
fn encode_head(shared: &Shared, head: &mut Head) -> StoreResult<Vec<u8>> {
    let owners = &mut head.delivery.owners;
    let is_recognizable = |owner: &Owner| owner.folder.is_inbox() && owner.recipient.is_some();
    if owners.iter().all(is_recognizable) {
        return Ok(head.encode());
    }

    let snapshot = shared.snapshot(COMMIT)?;
    let mut by_account = Vec::new();
    let mut profile = None;
    for owner in std::mem::take(owners) {
        let account = account_of_folder(&*snapshot, owner.folder);
        let Some(account) = account.map_err(|error| unreadable(COMMIT, error))? else {
            continue;
        };
        if owner.recipient.is_none() {
            let row = snapshot.row(&account_key(Space::Profile, account));
            profile = row.map_err(|error| unreadable(COMMIT, error))?;
        }
        by_account.push(Owner {
            folder: account.inbox(),
            ..owner.clone()
        });
        owners.push(owner);
    }

    let mut stored = head.clone();
    stored.delivery.owners = by_account;

    // Only the queue needs the sender, so this field can name an account that is no recipient.
    let profile = profile.and_then(|row| Profile::decode(&row).ok());
    if let Some(profile) = profile.filter(|_| stored.delivery.remote.is_none()) {
        stored.delivery.reverse_path = ReversePath::Mailbox(profile.address);
    }
    Ok(stored.encode())
}

/// The step that accepts a message: gives it its place, lists it for those of its owners that
/// exist, and queues it for other servers.
fn list(
    group: &mut Group<'_>,
    record: &Record,
    head: Head,
    placed: &[PlacedChunk],
) -> Result<(), StepError> {
    let id = record.id;
    let mut owners = Vec::new();
    if enqueue(group, id, &head.delivery, head.size) {
        owners.push(MessageOwner::Queue);
    }
    for owner in head.delivery.owners {
        let folder = owner.folder;
        if !folder_exists(&group.batch, folder)? || owners.contains(&MessageOwner::Folder(folder)) {
            continue;
        }
        let row = MaildropRow {
            size: delivered_size(head.size, owner.recipient.as_ref()),
            surrogate_size: delivered_surrogate_size(
                head.size,
                head.delivery.surrogate_size,
                owner.recipient.as_ref(),
            ),
            recipient: owner.recipient,
            imported_uidl: owner.uidl,
            uid: None,
            attributes: owner.attributes,
            body: None,
        };
        group.add_listed(folder, id, &row);
        owners.push(MessageOwner::Folder(folder));
    }
    if owners.is_empty() {
        return Err(StepError::MISSING);
    }
    let place = group.append(record)?;
    let chunks = placed.iter().map(|placed| placed.extent);
    let row = MessageRow {
        owners: octets(owners.len()),
        size: head.size,
        hash: head.hash,
        extents: std::iter::once(place).chain(chunks).collect(),
    };
    group.add_message(id, &row, owners)
}

impl MessageWriter for IncomingMessage {
    fn write(&mut self, piece: Bytes) -> StoreFuture<'_, ()> {
        // Set before the future exists: it may be dropped without ever being polled.
        let had_hole = std::mem::replace(&mut self.has_hole, true);
        Box::pin(async move {
            // Fails at once if the store is closing, though there may be room in memory.
            drop(self.shared.snapshot(WRITE)?);
            self.feed(&piece).await?;
            self.has_hole = had_hole;
            Ok(())
        })
    }

    fn buffered(&self) -> usize {
        self.plain.capacity()
    }

    /// Ignores the timeout of the peer: a local disk answers or fails. If it does neither, the
    /// [`Watchdog`](crate::watchdog::Watchdog) notices.
    fn commit(
        self: Box<Self>,
        delivery: Delivery,
        _timeout: Timeout,
    ) -> StoreFuture<'static, Stored> {
        Box::pin(self.commit_with(delivery))
    }
}
