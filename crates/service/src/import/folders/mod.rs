//! Imports the folders of an IMAP server, so that its clients download nothing again.
//!
//! 1. **List** (`list.rs`): each folder of the source gets one here.
//! 2. **Compare** (`messages.rs`) each folder, and send the messages that are missing. While the
//!    mailbox is closed, removals and flags follow the source.
//! 3. **Hand over** (`uids.rs`): when the mailbox is opened, its folders get the old UIDs.
//!
//! UIDs can only rise, and a run may find a message that the one before has missed. So each run
//! only records the UIDs. After the opening, runs bring nothing but new mail.

mod list;
mod messages;
mod placement;
mod uids;

use std::borrow::Cow;

use cassmail_mail::{AccountId, Address, Attributes, FolderName, MaildropEntry, Uidl, UnixTime};
use cassmail_store::directory::Profile;
use cassmail_store::folders::MailFolders;
use cassmail_store::sets::{ImportDigest, ImportedFolder, imported_folder};

pub use self::list::{FolderListPlan, OldFolderList, PlannedFolder};
pub(super) use self::uids::MatchedFolder;
use super::{ImportWriter, Importer, OldMailbox, Vanished};
use crate::administration::{AdminResult, AdministrationError};

impl Importer {
    /// Like [`Importer::message`], for the folder that has this name on the old server.
    pub async fn folder_message(
        &self,
        address: &Address,
        folder: &FolderName,
        unique_id: Uidl,
        received_at: UnixTime,
        attributes: Attributes,
    ) -> AdminResult<ImportWriter> {
        let key = self.folder_target(address, folder).await?.key;
        let unique_id = if key.is_inbox() {
            unique_id
        } else {
            UniqueIdScope::of(folder).unique_id(&unique_id)
        };

        let writer = self.message_in(address, Some(key), unique_id, received_at);
        let mut writer = writer.await?;
        writer.owner.attributes = attributes;
        Ok(writer)
    }

    /// Where the mail of an old folder goes.
    pub(super) async fn folder_target(
        &self,
        address: &Address,
        name: &FolderName,
    ) -> AdminResult<ImportedFolder> {
        self.mail_folders()?;
        let account = self.target(address).await?.account;
        let found = imported_folder(&*self.administration.store, account, name).await?;
        found.ok_or_else(|| AdministrationError::UnlistedFolder(address.clone(), name.clone()))
    }

    /// After an import of folders, a list of the INBOX alone removes nothing: what it lacks may
    /// have been filed since.
    pub(super) async fn without_removals_of_filed_mail<'a>(
        &self,
        account: AccountId,
        profile: &Profile,
        old: &'a OldMailbox,
    ) -> AdminResult<Cow<'a, OldMailbox>> {
        let mut old = Cow::Borrowed(old);
        if old.folder.is_none() && profile.awaits_import {
            let store = &*self.administration.store;
            if imported_folder(store, account, &FolderName::inbox())
                .await?
                .is_some()
            {
                old.to_mut().vanished = Some(Vanished::Keep);
            }
        }
        Ok(old)
    }

    /// Fails unless IMAP is on: folders would fill the quota of people who cannot see them.
    fn mail_folders(&self) -> AdminResult<&dyn MailFolders> {
        let folders = self.administration.store.folders();
        let served = self.administration.serves_imap.then_some(folders);
        served.ok_or(AdministrationError::ImapOff)
    }
}

/// What the unique IDs of the messages of one old folder begin with, besides the INBOX.
///
/// Removals are recorded for a whole account, and a file can have one name in several folders.
struct UniqueIdScope(String);

impl UniqueIdScope {
    fn of(folder: &FolderName) -> Self {
        Self(format!(
            "{:016x}-",
            ImportDigest::of_name(folder.as_str()).0
        ))
    }

    /// The unique ID here of the message that has this one in its old folder.
    fn unique_id(&self, old: &Uidl) -> Uidl {
        let text = format!("{}{:016x}", self.0, ImportDigest::of(old).0);
        text.parse().expect("33 digits and dashes are a unique ID")
    }

    fn contains(&self, entry: &MaildropEntry) -> bool {
        let unique_id = entry.imported_uidl.as_deref();
        unique_id.is_some_and(|unique_id| unique_id.as_str().starts_with(&self.0))
    }
}
