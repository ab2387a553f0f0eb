//! Compares an earlier export with its mailbox. Unique IDs and sizes are not enough for that: those
//! of another mailbox may be the same.

use std::collections::HashMap;
use std::io;

use cassmail_formats::Digester;
use cassmail_mail::{MessageId, Uidl};

use super::export_files::MailboxWriter;
use super::files::{FileMailbox, MessageFiles};

/// A writer that only compares: it fails unless the files have exactly the messages that it gets.
pub(super) struct ExportCheck {
    files: MessageFiles,
    /// The index in `files` of each message that was not compared yet.
    places: HashMap<Uidl, usize>,
    message: Option<(Uidl, Digester)>,
}

impl ExportCheck {
    pub(super) fn new(export: FileMailbox) -> Self {
        let unique_ids = export.list.messages.into_iter().map(|one| one.unique_id);
        Self {
            files: export.files,
            places: unique_ids.zip(0..).collect(),
            message: None,
        }
    }
}

impl MailboxWriter for ExportCheck {
    fn begin(&mut self, _: MessageId, unique_id: Uidl) -> io::Result<()> {
        self.message = Some((unique_id, Digester::default()));
        Ok(())
    }

    fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        if let Some((_, digester)) = &mut self.message {
            digester.feed(piece);
        }
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        let Some((unique_id, digester)) = self.message.take() else {
            return Ok(());
        };
        match self.places.remove(&unique_id) {
            Some(place) if self.files.open(place)?.digest()? == digester.finish() => Ok(()),
            _ => Err(differs(&unique_id)),
        }
    }

    fn discard(&mut self) -> io::Result<()> {
        self.message = None;
        Ok(())
    }

    fn finish(self: Box<Self>) -> io::Result<()> {
        self.places.keys().next().map(differs).map_or(Ok(()), Err)
    }
}

fn differs(unique_id: &Uidl) -> io::Error {
    io::Error::other(format!(
        "it exists, and differs from this mailbox in message {unique_id}; remove it, or name a new \
         path"
    ))
}
