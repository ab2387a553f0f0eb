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

    /// The use for which mail programs create a folder with this name, in any case.
    pub fn for_name(name: &FolderName) -> Option<Self> {
        let name = name.as_str().to_lowercase();
        let has_name = |folder: &Self| folder.usual_names().contains(&name.as_str());
        Self::ALL.into_iter().find(has_name)
    }

    /// In small letters. Imported folders are stored with these names, so none may be removed.
    fn usual_names(self) -> &'static [&'static str] {
        match self {
            Self::Sent => &[
                "sent",
                "sent items",
                "sent mail",
                "sent messages",
                "gesendet",
                "gesendete elemente",
                "gesendete objekte",
                "envoy\u{e9}s",
                "\u{e9}l\u{e9}ments envoy\u{e9}s",
                "enviados",
                "elementos enviados",
                "itens enviados",
                "posta inviata",
                "verzonden",
                "verzonden items",
            ],
            Self::Drafts => &[
                "drafts",
                "entw\u{fc}rfe",
                "brouillons",
                "borradores",
                "rascunhos",
                "bozze",
                "concepten",
            ],
            Self::Trash => &[
                "trash",
                "deleted items",
                "deleted messages",
                "papierkorb",
                "gel\u{f6}schte elemente",
                "gel\u{f6}schte objekte",
                "corbeille",
                "\u{e9}l\u{e9}ments supprim\u{e9}s",
                "papelera",
                "elementos eliminados",
                "lixeira",
                "cestino",
                "posta eliminata",
                "prullenbak",
                "verwijderde items",
            ],
            Self::Junk => &[
                "junk",
                "junk e-mail",
                "junk email",
                "junk-e-mail",
                "spam",
                "courrier ind\u{e9}sirable",
                "correo no deseado",
                "posta indesiderata",
                "ongewenste e-mail",
            ],
            Self::Archive => &["archive", "archives", "archiv", "archivio", "archief"],
        }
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

    /// The name of the folder, unless an import has given it another one.
    pub fn name(self) -> FolderName {
        FolderName::of_valid(self.as_str())
    }

    /// The key of this folder of an account.
    pub fn key(self, account: AccountId) -> FolderKey {
        FolderKey::new(account, self as u32, &self.name())
    }
}
