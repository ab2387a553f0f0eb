//! The format of a store: which programs can open it.
//!
//! | format | since |
//! |---|---|
//! | 1 | the beginning |
//! | 2 | the first message was queued for another server |
//! | 3 | the first message was compressed with zstd |
//! | 4 | the trash was turned on |
//! | 5 | encryption was turned on |
//! | 6 | the first IMAP login |
//!
//! A program opens all formats up to its own. The number rises late, just before the first row that
//! an older program would misread: until then, an older program can be installed again.

use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

use crate::OpenError;
use crate::folder::Folder;

/// The format of a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Format {
    /// Mailboxes only.
    Mailboxes,
    /// There may be queue entries. An older program would never send them.
    Queue,
    /// There may be bodies in zstd. An older program would take them for damaged.
    Zstd,
    /// There may be a trash. An older program would remove mail permanently.
    Trash,
    /// There may be encrypted bodies. An older program would take them for damaged.
    Encryption,
    /// Rows may have UIDs and flags. An older program would misread them.
    Imap {
        /// Whether encryption was turned on, too: a salvage has to know that.
        has_keys: bool,
    },
}

impl Format {
    /// The last one that this version supports.
    pub(crate) const NEWEST: Self = Self::Imap { has_keys: true };

    /// The least that IMAP needs.
    pub(crate) const IMAP: Self = Self::Imap { has_keys: false };

    /// The format's number in the file `FORMAT`.
    pub(crate) fn number(self) -> u32 {
        match self {
            Self::Mailboxes => 1,
            Self::Queue => 2,
            Self::Zstd => 3,
            Self::Trash => 4,
            Self::Encryption => 5,
            Self::Imap { .. } => 6,
        }
    }

    /// The versions that open it, for people.
    pub(crate) fn opened_by(self) -> &'static str {
        match self {
            Self::Mailboxes => "every version",
            Self::Queue => "versions from 0.2.0 on",
            Self::Zstd | Self::Trash => "versions from 0.4.0 on",
            Self::Encryption => "versions from 0.5.0 on",
            Self::Imap { .. } => "versions from 0.6.0 on",
        }
    }

    /// Whether encryption may have been turned on in a store of this format.
    pub(crate) fn may_have_keys(self) -> bool {
        match self {
            Self::Mailboxes | Self::Queue | Self::Zstd | Self::Trash => false,
            Self::Encryption => true,
            Self::Imap { has_keys } => has_keys,
        }
    }

    /// The lowest format that allows all that this one and `other` allow.
    pub(crate) fn with(self, other: Self) -> Self {
        match self.max(other) {
            Self::Imap { .. } => Self::Imap {
                has_keys: self.may_have_keys() || other.may_have_keys(),
            },
            higher => higher,
        }
    }

    /// The format with this number; none if only a later version knows it. `has_keys` counts only
    /// where the number does not tell.
    pub(crate) fn numbered(number: u32, has_keys: bool) -> Option<Self> {
        let all = [
            Self::Mailboxes,
            Self::Queue,
            Self::Zstd,
            Self::Trash,
            Self::Encryption,
            Self::Imap { has_keys },
        ];
        all.into_iter().find(|format| format.number() == number)
    }
}

/// The file `FORMAT` of an open store.
pub(crate) struct FormatFile {
    /// None in a simulation, which has no folder.
    folder: Option<Folder>,
    format: Mutex<Format>,
    /// Locked while the store is backed up before a new format.
    raising: Arc<tokio::sync::Mutex<()>>,
}

impl FormatFile {
    pub(crate) fn new(folder: Option<Folder>, format: Format) -> Self {
        Self {
            folder,
            format: Mutex::new(format),
            raising: Arc::default(),
        }
    }

    pub(crate) fn format(&self) -> Format {
        *self.format.lock()
    }

    /// Whether the store has to be raised before it can have what the format `needed` allows.
    pub(crate) fn lacks(&self, needed: Format) -> bool {
        let format = self.format();
        format.with(needed) != format
    }

    /// The folder for backups that are made before a new format.
    pub(crate) fn backups(&self) -> Option<PathBuf> {
        self.folder.as_ref().map(Folder::backups)
    }

    /// Waits until no other task raises the format.
    pub(crate) async fn begin_raising(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.raising).lock_owned().await
    }

    /// Raises the number if it is lower. Durable when it returns. Blocks for the disk.
    pub(crate) fn raise(&self, needed: Format) -> Result<(), OpenError> {
        let mut format = self.format.lock();
        let to = format.with(needed);
        if *format != to {
            if let Some(folder) = &self.folder {
                folder.raise_format(to)?;
            }
            *format = to;
        }
        Ok(())
    }
}
