//! Compares an earlier export with its mailbox. Unique IDs and sizes are not enough for that: those
//! of another mailbox may be the same.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

use cassmail_admin::api::exports::ExportedUids;
use cassmail_formats::maildir_export::storage_name;
use cassmail_formats::{Digester, UidlFormat};
use cassmail_mail::{FolderName, Uidl};

use super::export_files::{MailboxWriter, MessageHead};
use super::files::{FileMailbox, MessageFiles};
use super::maildir::{self, NewFiles};

/// A writer that only compares: it fails unless the files have exactly the messages that it gets.
pub(super) struct ExportCheck {
    /// The path of the whole export.
    path: PathBuf,
    /// The files of the current folder.
    files: MessageFiles,
    /// The index in `files` of each message that was not compared yet.
    places: HashMap<Uidl, usize>,
    message: Option<(Uidl, Digester)>,
    /// The directories of the folders that were compared.
    directories: HashSet<PathBuf>,
}

impl ExportCheck {
    /// Begins with `export`, which is one folder at or below `path`.
    pub(super) fn new(path: &Path, export: FileMailbox) -> Self {
        let unique_ids = export.list.messages.into_iter().map(|one| one.unique_id);
        Self {
            path: path.to_owned(),
            files: export.files,
            places: unique_ids.zip(0..).collect(),
            message: None,
            directories: HashSet::new(),
        }
    }

    fn check_nothing_is_left(&self) -> io::Result<()> {
        self.places.keys().next().map(differs).map_or(Ok(()), Err)
    }

    /// Fails if a Maildir has mail in a folder that the mailbox lacks.
    fn check_no_other_folder(&self) -> io::Result<()> {
        if !self.path.is_dir() {
            return Ok(());
        }

        for entry in fs::read_dir(&self.path)? {
            let directory = entry?.path();
            let has_mail = |part| {
                let files = fs::read_dir(directory.join(part));
                files.is_ok_and(|mut files| files.next().is_some())
            };
            if !self.directories.contains(&directory) && (has_mail("cur") || has_mail("new")) {
                return Err(io::Error::other(format!(
                    "it exists, and has the other folder {}; remove it, or name a new path",
                    directory.display()
                )));
            }
        }
        Ok(())
    }
}

impl MailboxWriter for ExportCheck {
    fn begin_folder(&mut self, name: &FolderName, _: Option<ExportedUids>) -> io::Result<()> {
        self.check_nothing_is_left()?;

        let directory = self.path.join(format!(".{}", storage_name(name)));
        let folder = maildir::read_inbox(&directory, &UidlFormat::default(), NewFiles::Later);
        let folder = folder.map_err(|_| {
            let name = name.as_str();
            io::Error::other(format!(
                "it exists without the folder {name:?}; remove it, or name a new path"
            ))
        })?;

        let mut directories = std::mem::take(&mut self.directories);
        directories.insert(directory);
        *self = Self {
            directories,
            ..Self::new(&self.path, folder)
        };
        Ok(())
    }

    fn begin(&mut self, head: MessageHead) -> io::Result<()> {
        self.message = Some((head.unique_id, Digester::default()));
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

    fn finish(self: Box<Self>) -> io::Result<Vec<String>> {
        self.check_nothing_is_left()?;
        self.check_no_other_folder()?;
        Ok(Vec::new())
    }
}

fn differs(unique_id: &Uidl) -> io::Error {
    io::Error::other(format!(
        "it exists, and differs from this mailbox in message {unique_id}; remove it, or name a new \
         path"
    ))
}
