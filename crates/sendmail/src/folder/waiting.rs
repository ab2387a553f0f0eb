//! Reads a waiting message, and marks its recipients as done.

use std::fs::{File, Metadata};
use std::io::{self, BufRead, BufReader, Read, Seek as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};

use rustix::fs::OFlags;

use super::{DropFolder, Entry, foreign, open_in};
use crate::envelope::{DONE, Envelope};

/// A message that is open, and whose file has been checked.
#[derive(Debug)]
pub struct WaitingMessage {
    /// What its user asks for.
    pub envelope: Envelope,
    file: File,
    /// The file as it was when it was checked, or last marked.
    checked: Metadata,
    /// The position of each recipient in the file, and of the text.
    recipient_positions: Vec<u64>,
    text_position: u64,
}

impl Drop for WaitingMessage {
    /// Closing is not enough: a process that another thread is just starting has the file, too.
    fn drop(&mut self) {
        let _ = self.file.unlock();
    }
}

/// Reads the text of a message. In place of its end there is an error if the file has changed.
struct Text<'m> {
    message: &'m WaitingMessage,
    position: u64,
}

impl DropFolder {
    /// Opens a message for the pickup, and locks it while it is open. The error is `WouldBlock` if
    /// its writer or another server has the lock, and `NotFound` if it was removed.
    pub fn lock_message(&self, entry: &Entry) -> io::Result<WaitingMessage> {
        let folder = self.folder_of(entry)?;
        let file = open_in(&folder.handle, entry.name.as_ref(), OFlags::RDWR)?;
        file.try_lock()?;
        let checked = file.metadata()?;
        if checked.nlink() == 0 {
            return Err(io::ErrorKind::NotFound.into());
        }
        folder.check_file(&checked)?;
        let mut input = BufReader::new(&file);
        let (envelope, recipient_positions) = Envelope::decode(&mut input)?;
        let text_position = input.stream_position()?;
        Ok(WaitingMessage {
            envelope,
            file,
            checked,
            recipient_positions,
            text_position,
        })
    }

    /// Reads the envelope of a message, for a list.
    pub fn envelope(&self, entry: &Entry) -> io::Result<Envelope> {
        let folder = self.folder_of(entry)?;
        let file = open_in(&folder.handle, entry.name.as_ref(), OFlags::RDONLY)?;
        folder.check_file(&file.metadata()?)?;
        Ok(Envelope::decode(&mut BufReader::new(file))?.0)
    }
}

impl WaitingMessage {
    /// The size of header and body, in bytes.
    pub fn size(&self) -> u64 {
        self.checked.len().saturating_sub(self.text_position)
    }

    /// Reads header and body. It fails before their end if the file has changed since its check.
    pub fn text(&self) -> impl BufRead + '_ {
        BufReader::new(Text {
            message: self,
            position: self.text_position,
        })
    }

    /// Notes durably that the recipients with these indexes need no additional attempt.
    pub fn mark_done(&mut self, recipients: &[usize]) -> io::Result<()> {
        if recipients.is_empty() {
            return Ok(());
        }
        for &index in recipients {
            self.envelope.recipients[index].is_done = true;
            self.file
                .write_all_at(&[DONE], self.recipient_positions[index])?;
        }
        self.file.sync_data()?;
        self.checked = self.file.metadata()?;
        Ok(())
    }

    fn check_unchanged(&self) -> io::Result<()> {
        let state = |file: &Metadata| (file.len(), file.nlink(), file.ctime(), file.ctime_nsec());
        if state(&self.file.metadata()?) != state(&self.checked) {
            return Err(foreign("changed while it was read"));
        }
        Ok(())
    }
}

impl Read for Text<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.message.checked.len().saturating_sub(self.position);
        let wanted = buffer
            .len()
            .min(usize::try_from(left).unwrap_or(usize::MAX));
        let length = self
            .message
            .file
            .read_at(&mut buffer[..wanted], self.position)?;
        if length == 0 {
            self.message.check_unchanged()?;
        }
        self.position += length as u64;
        Ok(length)
    }
}
