//! Reads the text of a queued message as another server gets it.

use bytes::Bytes;
use cassmail_store::{BodyReader, ErrorKind, StoreError, StoreResult};

use super::Outbound;
use super::batch::Batch;
use super::line_folder::LineFolder;

/// The text of a message, in pieces.
pub(super) struct MessageText {
    /// None after its end.
    reader: Option<Box<dyn BodyReader>>,
    /// None if long lines stay as they are.
    folder: Option<LineFolder>,
}

impl MessageText {
    /// The next piece; none at the end.
    pub(super) async fn next(&mut self) -> StoreResult<Option<Bytes>> {
        let Some(reader) = &mut self.reader else {
            return Ok(None);
        };
        Ok(match (reader.next().await?, &mut self.folder) {
            (Some(piece), Some(folder)) => Some(folder.feed(piece)),
            (Some(piece), None) => Some(piece),
            (None, folder) => {
                self.reader = None;
                folder
                    .take()
                    .map(LineFolder::finish)
                    .filter(|rest| !rest.is_empty())
            }
        })
    }
}

impl Outbound {
    pub(super) async fn open_text(&self, batch: &Batch) -> StoreResult<MessageText> {
        let missing = || StoreError::new(ErrorKind::Missing, "open the message");
        let entry = batch.entries.first().ok_or_else(missing)?;
        let new = self.state().new_messages.text(entry.id.message);
        let reader = match new {
            Some(text) => Box::new(text) as Box<dyn BodyReader>,
            None => self.queue()?.open_queued(entry.id.message).await?,
        };
        Ok(MessageText {
            reader: Some(reader),
            // Forwarded mail may have a signature over its long lines.
            folder: entry.account.map(|_| LineFolder::default()),
        })
    }
}
