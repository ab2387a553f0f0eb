//! The folders that every account has besides its INBOX (RFC 6154 2).

use crate::{AccountId, FolderKey, FolderName};

/// A folder with a special use. Each discriminant is the serial number in its key, so both sides of
/// a cut agree on that key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StandardFolder {
    /// Copies of sent mail.
    Sent = 1,
    /// Mail that is not sent yet.
    Drafts = 2,
    /// Mail that its owner has deleted. It is not the trash of the server, which keeps mail after
    /// its removal from any folder.
    Trash = 3,
    /// Spam.
    Junk = 4,
    /// Mail that is kept.
    Archive = 5,
}

impl StandardFolder {
    /// All of them, by their serial numbers.
    pub const ALL: [Self; 5] = [
        Self::Sent,
        Self::Drafts,
        Self::Trash,
        Self::Junk,
        Self::Archive,
    ];

    /// The lowest serial number of any other folder.
    pub const FIRST_OTHER_SERIAL: u32 = 6;

    /// The standard folder with this name, if there is one.
    pub fn named(name: &FolderName) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|folder| folder.as_str() == name.as_str())
    }

    /// The name, which is also that of its attribute in LIST.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Sent => "Sent",
            Self::Drafts => "Drafts",
            Self::Trash => "Trash",
            Self::Junk => "Junk",
            Self::Archive => "Archive",
        }
    }

    /// The name of the folder.
    pub fn name(self) -> FolderName {
        FolderName::of_valid(self.as_str())
    }

    /// The key of this folder of an account.
    pub fn key(self, account: AccountId) -> FolderKey {
        FolderKey::new(account, self as u32, &self.name())
    }
}
