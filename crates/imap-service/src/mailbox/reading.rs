//! Reads a message from any offset, although a store reads it only from its beginning.
//!
//! Damage may show only in the middle of a literal, which ends the connection. The message is then
//! remembered, and the next time it is read once in advance, so that it fails before any text.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use cassmail_imap::ReadRefusal;
use cassmail_mail::{FolderKey, MaildropEntry, MessageId, Uid};
use cassmail_store::encryption::BodyKey;
use cassmail_store::{BodyReader, ErrorKind, StoreError, StoreResult};

use super::{Mailbox, UserSession};

/// Bytes that a cursor keeps of what it has read, so that a small message is read once, however
/// many of its sections are fetched.
const WINDOW_SIZE: u64 = 256 * 1024;

/// After a piece of this size, other sessions run. The store may have had it in memory.
const LARGE_PIECE_SIZE: usize = 16 * 1024;

/// Bytes that a session gets before other sessions run.
const MAX_BYTES_PER_TURN: usize = 256 * 1024;

/// Reads a message piece by piece, and fails if it is shorter than it is listed.
pub(super) struct MessageReader {
    folder: FolderKey,
    id: MessageId,
    body: Box<dyn BodyReader>,
    /// The bytes that are still to be read.
    rest: Range<u64>,
}

impl MessageReader {
    /// Opens a message of the selected folder.
    pub(super) async fn open(
        mailbox: &Mailbox,
        entry: &MaildropEntry,
    ) -> Result<Self, ReadRefusal> {
        let folder = mailbox.selected().map_err(|_| ReadRefusal::TryLater)?;
        Self::open_in(mailbox, folder.key, entry).await
    }

    async fn open_in(
        mailbox: &Mailbox,
        folder: FolderKey,
        entry: &MaildropEntry,
    ) -> Result<Self, ReadRefusal> {
        let body = mailbox.store().open(folder, entry.id).await;
        Ok(Self {
            folder,
            id: entry.id,
            body: body.map_err(|error| mailbox.read_failed(folder, entry.id, &error))?,
            rest: 0..entry.size,
        })
    }

    pub(super) fn id(&self) -> MessageId {
        self.id
    }

    /// The key of the body, if the store says it.
    pub(super) fn key(&self) -> Option<BodyKey> {
        self.body.key()
    }

    /// The next piece; none at the end.
    pub(super) async fn next(&mut self, mailbox: &Mailbox) -> Result<Option<Bytes>, ReadRefusal> {
        if self.rest.is_empty() {
            return Ok(None);
        }

        let piece = self.read_piece().await;
        let piece = piece.map_err(|error| mailbox.read_failed(self.folder, self.id, &error))?;
        if self.rest.is_empty() {
            mailbox.session.note_complete_read(self.id);
        }
        if piece.len() >= LARGE_PIECE_SIZE {
            tokio::task::yield_now().await;
        }
        Ok(Some(piece))
    }

    async fn read_piece(&mut self) -> StoreResult<Bytes> {
        let piece = self.body.next().await?;
        let end = piece
            .as_ref()
            .map(|piece| self.rest.start + piece.len() as u64);
        let Some((piece, end)) = piece.zip(end).filter(|&(_, end)| end <= self.rest.end) else {
            let cause = "the message does not have the size that is listed";
            return Err(StoreError::caused(
                ErrorKind::Corrupt,
                "read a message",
                cause,
            ));
        };

        self.rest.start = end;
        Ok(piece)
    }
}

/// An open message, with the pieces that were read last.
pub(super) struct MessageCursor {
    uid: Uid,
    reader: MessageReader,
    /// The pieces with their offsets.
    window: VecDeque<(u64, Bytes)>,
}

impl MessageCursor {
    pub(super) fn buffered(&self) -> usize {
        self.window.iter().map(|(_, piece)| piece.len()).sum()
    }

    /// The reader, if this is the cursor of that message.
    pub(super) fn reader_of(&self, uid: Uid) -> Option<&MessageReader> {
        (self.uid == uid).then_some(&self.reader)
    }

    fn can_reach(&self, uid: Uid, offset: u64) -> bool {
        self.uid == uid
            && self
                .window
                .front()
                .is_none_or(|&(start, _)| start <= offset)
    }

    async fn read(&mut self, mailbox: &Mailbox, offset: u64) -> Result<Bytes, ReadRefusal> {
        while self.reader.rest.start <= offset {
            let start = self.reader.rest.start;
            let piece = self.reader.next(mailbox).await?;
            self.window
                .push_back((start, piece.ok_or(ReadRefusal::TryLater)?));

            let is_old = |(earlier, _): &mut (u64, Bytes)| start - *earlier > WINDOW_SIZE;
            while self.window.pop_front_if(is_old).is_some() {}
        }

        let found = self.window.iter().rfind(|&&(start, _)| start <= offset);
        let (start, piece) = found.ok_or(ReadRefusal::TryLater)?;
        let skipped = usize::try_from(offset - start).map_err(|_| ReadRefusal::TryLater)?;
        Ok(piece.slice(skipped..))
    }
}

impl UserSession {
    /// Reads the piece with which the text of a response begins.
    pub(crate) async fn open_message(&mut self, uid: Uid, offset: u64) -> Result<(), ReadRefusal> {
        let message = self.mailbox.message(uid).ok_or(ReadRefusal::Gone)?;
        if self.mailbox.session.is_unreadable(message.entry.id) {
            self.close_message();
        }

        self.read(uid, offset).await?;
        self.mailbox.events().fetched();
        Ok(())
    }

    /// Returns at least one byte of a message, from an offset on.
    pub(crate) async fn read(&mut self, uid: Uid, offset: u64) -> Result<Bytes, ReadRefusal> {
        let piece = self.read_piece(uid, offset).await;
        if piece == Err(ReadRefusal::Unreadable) {
            let message = self.mailbox.message(uid);
            self.refused.extend(message.map(|message| message.entry.id));
        }
        piece
    }

    async fn read_piece(&mut self, uid: Uid, offset: u64) -> Result<Bytes, ReadRefusal> {
        let cursor = self
            .cursor
            .take()
            .filter(|cursor| cursor.can_reach(uid, offset));
        let mut cursor = match cursor {
            Some(cursor) => cursor,
            None => self.mailbox.open_cursor(uid).await?,
        };

        let piece = cursor.read(&self.mailbox, offset).await?;
        self.cursor = Some(cursor);

        // A command can go through the pieces of the window hundreds of times.
        self.unyielded_bytes += piece.len();
        if self.unyielded_bytes >= MAX_BYTES_PER_TURN {
            self.unyielded_bytes = 0;
            tokio::task::yield_now().await;
        }
        Ok(piece)
    }

    pub(crate) fn close_message(&mut self) {
        self.cursor = None;
    }
}

impl Mailbox {
    /// Fails for a message that has failed before, unless all of it can be read now. Even its
    /// header is refused: fetchmail would begin to deliver it, and then wait for its text for ever.
    async fn open_cursor(&self, uid: Uid) -> Result<MessageCursor, ReadRefusal> {
        // A session may read thousands of small messages without ever waiting.
        tokio::task::coop::consume_budget().await;

        let entry = self.message(uid).ok_or(ReadRefusal::Gone)?.entry;
        if self.session.is_unreadable(entry.id) {
            let folder = self.selected().map_err(|_| ReadRefusal::TryLater)?;
            Box::pin(self.read_to_end(folder.key, &entry)).await?;
        }
        Ok(MessageCursor {
            uid,
            reader: MessageReader::open(self, &entry).await?,
            window: VecDeque::new(),
        })
    }

    /// Reads a message only to learn whether it can be read.
    pub(super) async fn read_to_end(
        &self,
        folder: FolderKey,
        entry: &MaildropEntry,
    ) -> Result<(), ReadRefusal> {
        let mut reader = MessageReader::open_in(self, folder, entry).await?;
        while reader.next(self).await?.is_some() {}
        Ok(())
    }

    fn read_failed(&self, folder: FolderKey, id: MessageId, error: &StoreError) -> ReadRefusal {
        if error.kind() == ErrorKind::Missing {
            ReadRefusal::Gone
        } else if self.session.note_failed_read(&self.peer, folder, id, error) {
            ReadRefusal::Unreadable
        } else {
            ReadRefusal::TryLater
        }
    }
}
