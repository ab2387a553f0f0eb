//! Reads the text of a queued message as another server gets it.

use bytes::Bytes;
use cassmail_store::{BodyReader, ErrorKind, StoreError, StoreResult};

use super::Outbound;
use super::batch::Batch;

/// The text of a message, in pieces.
pub(super) struct MessageText {
    reader: Box<dyn BodyReader>,
}

impl MessageText {
    /// The next piece; none at the end.
    pub(super) async fn next(&mut self) -> StoreResult<Option<Bytes>> {
        self.reader.next().await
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
        Ok(MessageText { reader })
    }
}
