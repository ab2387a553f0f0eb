//! Reads the body of a message; no byte is returned before it is verified.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{FolderKey, MessageId};
use cassmail_store::encryption::{BodyDecryptor, BodyKey, PieceError, decrypt_value};
use cassmail_store::queue::QueuedBody;
use cassmail_store::{BodyReader, DeliveredBody, ErrorKind, StoreError, StoreFuture, StoreResult};
use xxhash_rust::xxh3::Xxh3;

use crate::disk::SegmentFile;
use crate::folders::ownership::folder_exists;
use crate::index::{RowKey, Snapshot};
use crate::maildrop_row::MaildropRow;
use crate::queue::{QueuedMessage, queued_key};
use crate::rows::{MessageRow, decode_trashed, maildrop_key, message_key, trash_key};
use crate::segment::{
    Chunk, Damage, Extent, Head, Kind, ReadError, StoreId, decode_piece, read_cached_record,
    read_record,
};
use crate::shared::{Shared, damaged_row, engine, unreadable};

const OPEN: &str = "open the message";
const READ: &str = "read the message";

/// Opens the body of a listed message.
pub(crate) async fn open(
    shared: &Arc<Shared>,
    folder: FolderKey,
    id: MessageId,
) -> StoreResult<Box<dyn BodyReader>> {
    let find = |snapshot: &dyn Snapshot| {
        let row = find_listed(snapshot, folder, id)?;
        Ok((row.body.unwrap_or(id), row))
    };
    let (listed, stored) = match open_read_ahead(shared, folder, id).await {
        Some(opened) => opened,
        None => open_stored(shared, find).await?,
    };
    let delivered = DeliveredBody::new(stored, listed.recipient.as_ref());
    Ok(Box::new(delivered))
}

/// Opens a body whose row in the mailbox was read ahead. None on any error: the message may have
/// been removed since, and only rows of one snapshot tell that from damage.
async fn open_read_ahead(
    shared: &Arc<Shared>,
    folder: FolderKey,
    id: MessageId,
) -> Option<(MaildropRow, Box<dyn BodyReader>)> {
    let snapshot = || shared.snapshot(OPEN).ok();
    let listed = shared.read_ahead.row(folder, id, snapshot)?;
    let body = listed.body.unwrap_or(id);
    let ((), stored) = open_stored(shared, |_| Ok((body, ()))).await.ok()?;
    Some((listed, stored))
}

/// Opens the body of a message in the trash.
pub(crate) async fn open_trashed(
    shared: &Arc<Shared>,
    folder: FolderKey,
    id: MessageId,
) -> StoreResult<Box<dyn BodyReader>> {
    let find = |snapshot: &dyn Snapshot| {
        let row = get(snapshot, trash_key(folder, id))?.ok_or_else(missing)?;
        let (_, row) = decode_trashed(&row).ok_or_else(|| damaged_row(OPEN))?;
        Ok((row.body.unwrap_or(id), row))
    };
    let (row, stored) = open_stored(shared, find).await?;
    Ok(Box::new(DeliveredBody::new(stored, row.recipient.as_ref())))
}

/// Opens the body of a queued message.
pub(crate) async fn open_queued(
    shared: &Arc<Shared>,
    id: MessageId,
) -> StoreResult<Box<dyn BodyReader>> {
    let find = |snapshot: &dyn Snapshot| Ok((id, find_queued(snapshot, id)?));
    let (queued, stored) = open_stored(shared, find).await?;
    let prepended = decrypt_value(&shared.keyring, id, &queued.prepended)
        .map_err(|error| error.into_store_error(OPEN))?;
    let sent = QueuedBody::new(stored, queued.skipped, prepended);
    Ok(Box::new(sent))
}

/// Opens a body as it was stored, if `find` finds its ID in the row of an owner, which is returned.
///
/// Finds the records and opens their files now: the cleaner may move the message and remove the
/// files later. If a file was removed before it could be opened, the rows point elsewhere by then.
async fn open_stored<T>(
    shared: &Arc<Shared>,
    find: impl Fn(&dyn Snapshot) -> StoreResult<(MessageId, T)>,
) -> StoreResult<(T, Box<dyn BodyReader>)> {
    const MAX_ATTEMPTS: usize = 4;
    let mut tries = 0;
    loop {
        let snapshot = shared.snapshot(OPEN)?;
        let (id, owned) = find(&*snapshot)?;
        let message = get(&*snapshot, message_key(id))?.ok_or_else(|| damaged_row(OPEN))?;
        let message = MessageRow::decode(&message).ok_or_else(|| damaged_row(OPEN))?;
        tries += 1;
        match files(shared, &message.extents) {
            Ok(records) => {
                let stored = Box::new(SegmentBodyReader {
                    shared: Arc::clone(shared),
                    id,
                    is_whole: message.extents.len() == 1,
                    records: records.into(),
                    returned: 0,
                    decryptor: BodyDecryptor::new(&shared.keyring, id),
                    hash: None,
                    stored_hash: message.hash,
                });
                return Ok((owned, stored));
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound && tries < MAX_ATTEMPTS => {
                tokio::task::yield_now().await;
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(StoreError::caused(ErrorKind::Corrupt, OPEN, error));
            }
            Err(error) => return Err(engine(OPEN, error)),
        }
    }
}

fn get(snapshot: &dyn Snapshot, (space, key): RowKey) -> StoreResult<Option<Vec<u8>>> {
    let found = snapshot.get(space, &key);
    found.map_err(|error| unreadable(OPEN, error))
}

fn missing() -> StoreError {
    StoreError::new(ErrorKind::Missing, OPEN)
}

fn find_listed(
    snapshot: &dyn Snapshot,
    folder: FolderKey,
    id: MessageId,
) -> StoreResult<MaildropRow> {
    if !folder_exists(snapshot, folder).map_err(|error| unreadable(OPEN, error))? {
        return Err(missing());
    }
    let listed = get(snapshot, maildrop_key(folder, id))?.ok_or_else(missing)?;
    MaildropRow::decode(&listed).ok_or_else(|| damaged_row(OPEN))
}

fn find_queued(snapshot: &dyn Snapshot, id: MessageId) -> StoreResult<QueuedMessage> {
    let queued = get(snapshot, queued_key(id))?.ok_or_else(missing)?;
    QueuedMessage::decode(&queued).ok_or_else(|| damaged_row(OPEN))
}

type OpenRecord = (Extent, Arc<dyn SegmentFile>);

/// The records that contain the body, each with its file.
fn files(shared: &Shared, extents: &[Extent]) -> io::Result<Vec<OpenRecord>> {
    let bodies = match extents {
        [_head, chunks @ ..] if !chunks.is_empty() => chunks,
        all => all,
    };
    let file = |&extent: &Extent| Ok((extent, shared.segment_cache.file(extent.segment)?));
    bodies.iter().map(file).collect()
}

struct SegmentBodyReader {
    shared: Arc<Shared>,
    id: MessageId,
    /// Whether the head record contains the whole body.
    is_whole: bool,
    records: std::collections::VecDeque<OpenRecord>,
    /// The number of pieces that were returned.
    returned: u64,
    decryptor: BodyDecryptor,
    /// The hash of the pieces so far, if they are encrypted.
    hash: Option<Box<Xxh3>>,
    stored_hash: u128,
}

impl SegmentBodyReader {
    async fn next_piece(&mut self) -> StoreResult<Option<Bytes>> {
        let Some((extent, file)) = self.records.pop_front() else {
            return Ok(None);
        };
        let store = self.shared.segment_cache.store;
        let read = read_aside(file, store, extent).await?;
        let piece = read.and_then(|(header, payload)| {
            let damage = |what| Damage::new(extent.start(), what);
            if header.id != self.id {
                return Err(damage("the record belongs to another message").into());
            }
            let kind = if self.is_whole {
                Kind::Head
            } else {
                Kind::Chunk
            };
            if header.kind != kind {
                return Err(damage("the record has the wrong kind").into());
            }
            let piece = self.piece_of(&payload);
            Ok(piece.ok_or_else(|| damage("the record cannot be decoded"))?)
        });
        self.returned = self.returned.saturating_add(1);
        match piece {
            Ok(stored) => {
                let plain = self
                    .decode(&stored)
                    .map_err(|error| error.into_store_error(READ))?;
                Ok((!plain.is_empty()).then_some(plain))
            }
            Err(ReadError::Damaged(damage)) => {
                self.records.clear();
                Err(StoreError::caused(ErrorKind::Corrupt, READ, damage))
            }
            Err(error) => Err(engine(READ, error)),
        }
    }

    fn piece_of(&self, payload: &Bytes) -> Option<Bytes> {
        let start = if self.is_whole {
            Head::body_start(payload)?
        } else {
            let chunk = Chunk::parse(payload)?;
            (chunk.number == self.returned).then_some(Chunk::BODY_START)?
        };
        Some(payload.slice(start..))
    }

    /// Returns the last piece of an encrypted body only if the whole has the right hash.
    fn decode(&mut self, stored: &Bytes) -> Result<Bytes, PieceError> {
        let plain = decode_piece(stored, &mut self.decryptor)?;
        if self.decryptor.key_id().is_none() {
            return Ok(plain);
        }

        let hash = self.hash.get_or_insert_default();
        hash.update(&plain);
        if self.records.is_empty() {
            self.decryptor
                .check_hash(hash.digest128(), self.stored_hash)?;
        }
        Ok(plain)
    }
}

type ReadRecord = Result<(crate::segment::Header, Bytes), ReadError>;

/// Reads a record: directly if the page cache has it, else in a thread that may block.
async fn read_aside(
    file: Arc<dyn SegmentFile>,
    store: StoreId,
    extent: Extent,
) -> StoreResult<ReadRecord> {
    if let Some(read) = read_cached_record(&*file, store, extent) {
        return Ok(read);
    }
    let reading = move || read_record(&*file, store, extent);
    let read = tokio::task::spawn_blocking(reading).await;
    read.map_err(|error| engine(READ, error))
}

impl BodyReader for SegmentBodyReader {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        Box::pin(self.next_piece())
    }

    fn key(&self) -> Option<BodyKey> {
        self.decryptor.body_key()
    }
}
