//! Writes a message into the drop folder, with the rights of its sender.

use std::fs::{File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};

use cassmail_formats::CrLf;
use cassmail_mail::UnixTime;
use rustix::fs::{AtFlags, Mode, OFlags, mkdirat, renameat, syncfs, unlinkat};
use rustix::io::Errno;

use super::{
    DRAFT_SUFFIX, DropFolder, FILE_MODE, FOLDER_MODE, MAX_LISTED_NAMES, MAX_WAITING_BYTES,
    MAX_WAITING_MESSAGES, UserFolder, folder_names, metadata_in, names_in, new_name, open_in,
    spare_name, this_user,
};
use crate::envelope::Envelope;
use crate::error::SendmailError;

/// Bytes that are collected for one write.
const BUFFER_SIZE: usize = 64 * 1024;

/// A message that is being written. Dropping it removes its file.
pub(crate) struct Draft {
    folder: UserFolder,
    /// Locked, so that the server knows that its writer is alive.
    file: File,
    name: String,
    line_ends: CrLf,
    buffer: Vec<u8>,
    /// Bytes that may still be written.
    room: u64,
    /// The size of the message so far in bytes, and its maximum.
    size: u64,
    max_size: u64,
}

impl DropFolder {
    /// Begins a message of the user of this process.
    pub(crate) fn begin(&self, envelope: &Envelope, now: UnixTime) -> Result<Draft, SendmailError> {
        let folder = self.own_folder(now)?;
        let name = new_name(now)? + DRAFT_SUFFIX;
        let room = folder.room(&name)?;
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL;
        let draft = Draft {
            file: open_in(&folder.handle, name.as_ref(), flags)?,
            folder,
            name,
            line_ends: CrLf::default(),
            buffer: envelope.encode().into_bytes(),
            room,
            size: 0,
            max_size: self.max_message_size.unwrap_or(u64::MAX),
        };
        draft.file.lock()?;
        draft
            .file
            .set_permissions(Permissions::from_mode(FILE_MODE))?;
        if draft.folder.check_file(&draft.file.metadata()?).is_err() {
            return Err(SendmailError::Misconfigured(self.path.clone()));
        }
        Ok(draft)
    }

    /// The first folder of this user that is usable. If all predictable names are taken, a new one:
    /// other users must not be able to stop this user's mail.
    fn own_folder(&self, now: UnixTime) -> Result<UserFolder, SendmailError> {
        let user = this_user();
        for name in folder_names(user).chain([spare_name(user, now)?]) {
            let is_new = self.create_folder(&name)?;
            let folder = self.user_folder(name.as_ref()).ok();
            if let Some(folder) = folder.filter(|folder| folder.metadata.uid() == user) {
                if is_new {
                    self.sync(&folder)?;
                }
                return Ok(folder);
            }
            if is_new {
                let _ = unlinkat(&self.handle, name, AtFlags::REMOVEDIR);
            }
        }
        Err(SendmailError::Misconfigured(self.path.clone()))
    }

    /// Returns false if the name is in use.
    fn create_folder(&self, name: &str) -> Result<bool, SendmailError> {
        // A later chmod would clear the set-group-ID bit, since the user is not in the group.
        rustix::process::umask(Mode::RWXO);
        match mkdirat(&self.handle, name, Mode::from_raw_mode(FOLDER_MODE)) {
            Ok(()) => Ok(true),
            Err(Errno::EXIST) => Ok(false),
            Err(Errno::ACCESS) => Err(SendmailError::Misconfigured(self.path.clone())),
            Err(error) => Err(error.into()),
        }
    }

    /// Makes the name of a new folder durable. Users who cannot open the drop folder have to sync
    /// its whole file system, at their first message.
    fn sync(&self, new: &UserFolder) -> io::Result<()> {
        match open_in(&self.handle, ".".as_ref(), OFlags::RDONLY) {
            Ok(folder) => folder.sync_all(),
            Err(_) => Ok(syncfs(&new.handle)?),
        }
    }
}

impl UserFolder {
    /// The bytes that are left for the draft with this name, next to all other files.
    fn room(&self, draft: &str) -> Result<u64, SendmailError> {
        let others = names_in(&self.handle)?.take(MAX_LISTED_NAMES);
        let others = others.filter(|name| name != draft);
        // The server may remove a file meanwhile.
        let files = others.filter_map(|name| metadata_in(&self.handle, &name).ok());
        let sizes: Vec<u64> = files.map(|file| file.len()).collect();
        let room = sizes
            .iter()
            .try_fold(MAX_WAITING_BYTES, |room, size| room.checked_sub(*size));
        let room = room.filter(|_| sizes.len() < MAX_WAITING_MESSAGES);
        room.ok_or(SendmailError::Full)
    }
}

impl Draft {
    /// Appends a piece of the message, with CRLF as line end. The server would reject a NUL, so
    /// each becomes a question mark.
    pub(crate) fn write(&mut self, piece: &[u8]) -> Result<(), SendmailError> {
        let start = self.buffer.len();
        self.line_ends.convert(piece, &mut self.buffer);
        let added = &mut self.buffer[start..];
        for nul in added.iter_mut().filter(|byte| **byte == 0) {
            *nul = b'?';
        }
        self.size += added.len() as u64;
        if self.size > self.max_size {
            return Err(SendmailError::Data(format!(
                "the message is larger than {} bytes (smtp.max_message_size)",
                self.max_size
            )));
        }
        if self.buffer.len() >= BUFFER_SIZE {
            self.flush()?;
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), SendmailError> {
        let room = self.room.checked_sub(self.buffer.len() as u64);
        self.room = room.ok_or(SendmailError::Full)?;
        self.file.write_all(&self.buffer)?;
        self.buffer.clear();
        Ok(())
    }

    /// Makes the message durable, and hands it to the server.
    pub(crate) fn commit(mut self, now: UnixTime) -> Result<(), SendmailError> {
        std::mem::take(&mut self.line_ends).finish(&mut self.buffer);
        self.flush()?;
        self.file.sync_all()?;
        let folder = &self.folder.handle;
        // Other processes of the user write at the same time. The lock ends with the draft.
        folder.lock()?;
        if self.folder.room(&self.name)? < self.file.metadata()?.len() {
            return Err(SendmailError::Full);
        }
        // If the sync fails, the file is removed under its new name, before its lock ends.
        let name = new_name(now)?;
        renameat(folder, &self.name, folder, &name)?;
        self.name = name;
        folder.sync_all()?;
        self.name.clear();
        Ok(())
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        if !self.name.is_empty() {
            let _ = unlinkat(&self.folder.handle, &self.name, AtFlags::empty());
        }
        // Closing is not enough: a process that another thread is just starting has the files, too.
        let _ = self.folder.handle.unlock();
        let _ = self.file.unlock();
    }
}
