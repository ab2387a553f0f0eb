//! Lists the folders of a mailbox for an export, with their flags and UIDs.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use cassmail_mail::{
    Address, Attributes, FolderKey, FolderName, MaildropEntry, MessageId, Uid, UidValidity,
};
use cassmail_store::folders::{subscriptions, uid_list_if_any};
use cassmail_store::{BodyReader, Store, StoreFuture};
use cassmail_telemetry::event;

use super::FoundFolder;
use crate::administration::{AdminResult, Administration, AdministrationError};
use crate::mailbox::{FiledMessage, list_all_mail};

/// A mailbox that is being exported.
pub struct MailboxExport {
    /// The INBOX, and then the other folders that were ever used.
    pub folders: Vec<FolderName>,
    /// The names to which the user has subscribed.
    pub subscriptions: BTreeSet<FolderName>,
    keys: Vec<FolderKey>,
    /// The origins of all mail at the beginning.
    first_origins: HashSet<MessageId>,
    inbox: FoundFolder,
    administration: Administration,
}

/// A folder that is being exported.
pub struct ExportedFolder {
    /// Its messages at the beginning, in the order of their IDs.
    pub messages: Vec<ExportedMessage>,
    /// Its UIDVALIDITY and the lowest UID that no client knows; none unless clients may keep what
    /// they know of it.
    pub uids: Option<(UidValidity, Uid)>,
    store: Arc<dyn Store>,
    key: FolderKey,
}

/// A message that is being exported.
pub struct ExportedMessage {
    /// The message as its folder lists it.
    pub entry: MaildropEntry,
    /// None if no IMAP session has found it yet.
    pub uid: Option<Uid>,
    /// Its flags and its date.
    pub attributes: Attributes,
}

impl Administration {
    /// Begins the export of a mailbox.
    pub async fn export_mailbox(&self, address: &Address) -> AdminResult<MailboxExport> {
        let inbox = self.open_path(address.into()).await?;
        let account = inbox.receiver.account;
        let mail = list_all_mail(&*self.store, account).await?;
        let list = self.folders_with_mail_shown(account).await?;

        let shown = list.shown().iter().map(|(name, &key)| (name.clone(), key));
        let others = shown.filter(|(_, key)| list.entries().contains_key(key));
        let (folders, keys) = [(FolderName::inbox(), inbox.key)]
            .into_iter()
            .chain(others)
            .unzip();
        Ok(MailboxExport {
            folders,
            subscriptions: subscriptions(&*self.store, account).await?,
            keys,
            first_origins: mail.iter().map(FiledMessage::origin).collect(),
            inbox,
            administration: self.clone(),
        })
    }
}

impl MailboxExport {
    /// Whether the folder at this place of [`Self::folders`] has any message.
    pub async fn has_mail(&self, place: usize) -> AdminResult<bool> {
        Ok(!self
            .administration
            .store
            .list(self.keys[place])
            .await?
            .is_empty())
    }

    /// Fails if mail from the beginning of the export was missed, since it was moved meanwhile.
    /// `exported` has the origin of each message that was read.
    pub async fn check_complete(&self, exported: &HashSet<MessageId>) -> AdminResult<()> {
        if self.first_origins.is_subset(exported) {
            return Ok(());
        }

        let account = self.inbox.receiver.account;
        let mail = list_all_mail(&*self.administration.store, account).await?;
        let is_missed =
            |origin| self.first_origins.contains(&origin) && !exported.contains(&origin);
        let mut origins = mail.iter().filter_map(|message| message.attributes.origin);
        if origins.any(is_missed) {
            return Err(AdministrationError::MovedDuringExport);
        }
        Ok(())
    }

    /// Lists the folder at this place of [`Self::folders`]. That leaves one line in the log,
    /// instead of one for each message.
    pub async fn list(&self, place: usize) -> AdminResult<ExportedFolder> {
        let store = &self.administration.store;
        let folder = FoundFolder {
            key: self.keys[place],
            ..self.inbox.clone()
        };

        // The UIDs first: a message that arrives in between then has none below UIDNEXT.
        let uid_list = uid_list_if_any(&**store, folder.key).await?;
        let entries = self
            .administration
            .visible_listing(&folder)
            .await?
            .take_entries();
        let user = &folder.address;
        tracing::info!(event = event::MAILBOX_READ, %user, messages = entries.len());

        let mut uids = None;
        if let Some(list) = &uid_list
            && !list.has_epoch_ended
            && !list
                .awaits_renumbering(&**store, folder.receiver.account, folder.key)
                .await?
        {
            uids = list
                .validity
                .map(|validity| (validity, list.lowest_new_uid));
        }
        let mut known = uid_list.map_or_default(|list| list.messages);
        let export = |entry: MaildropEntry| {
            let found = known.remove(&entry.id);
            ExportedMessage {
                entry,
                uid: uids.and(found.as_ref()).and_then(|found| found.uid),
                attributes: found.map_or_else(Attributes::of_new_mail, |found| found.attributes),
            }
        };
        Ok(ExportedFolder {
            messages: entries.into_iter().map(export).collect(),
            uids,
            store: Arc::clone(store),
            key: folder.key,
        })
    }
}

impl ExportedFolder {
    /// Opens a message; `Missing` if it was removed meanwhile. The future can be a task of its own.
    pub fn open(&self, id: MessageId) -> StoreFuture<'static, Box<dyn BodyReader>> {
        let store = Arc::clone(&self.store);
        let folder = self.key;
        Box::pin(async move { store.open(folder, id).await })
    }
}
