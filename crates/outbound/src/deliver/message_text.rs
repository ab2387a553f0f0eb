//! Reads the text of a queued message as another server gets it.

use bytes::Bytes;
use cassmail_store::{BodyReader, ErrorKind, StoreError, StoreResult};

use super::unsigned_text::text_for;
use crate::Outbound;
use crate::enqueue::line_folder::LineFolder;
use crate::queue::batch::Batch;
use crate::route::host::Host;

/// The text of a message, in pieces.
pub(crate) struct MessageText {
    /// The `X-Forwarded-By` field before a forwarded message, until it is read.
    forwarded_by: Option<Bytes>,
    /// The stored text; none after its end.
    reader: Option<Box<dyn BodyReader>>,
    /// Folds long lines; none if they stay as they are.
    folder: Option<LineFolder>,
}

impl MessageText {
    /// The next piece; none at the end.
    pub(crate) async fn next(&mut self) -> StoreResult<Option<Bytes>> {
        if self.forwarded_by.is_some() {
            return Ok(self.forwarded_by.take());
        }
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
    pub(crate) async fn open_text(
        &self,
        batch: &Batch,
        host: Option<&Host>,
    ) -> StoreResult<MessageText> {
        let missing = || StoreError::new(ErrorKind::Missing, "open the message");
        let entry = batch.entries.first().ok_or_else(missing)?;
        let new = self.state().new_messages.text(entry.id.message);
        let reader = match new {
            Some(text) => Box::new(text) as Box<dyn BodyReader>,
            None => self.queue()?.open_queued(entry.id.message).await?,
        };
        Ok(MessageText {
            forwarded_by: batch.forwarded_by_field(),
            reader: Some(text_for(host, reader)),
            // Forwarded mail may have a signature over its long lines.
            folder: entry.account.map(|_| LineFolder::default()),
        })
    }
}
