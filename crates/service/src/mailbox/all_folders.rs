//! Lists the mail of all folders of an account, with where each message came from.

use cassmail_mail::{AccountId, Attributes, FolderKey, MaildropEntry, MessageId, UnixTime};
use cassmail_store::folders::{FolderList, uid_list_if_any};
use cassmail_store::trash::TrashEntry;
use cassmail_store::{MailboxView, ReadScope, Store, StoreResult};

/// A message, and the folder that has it.
#[derive(Debug, Clone)]
pub(crate) struct FiledMessage {
    pub(crate) folder: FolderKey,
    pub(crate) entry: MaildropEntry,
    pub(crate) attributes: Attributes,
    /// None unless the message is in the trash.
    pub(crate) removed_at: Option<UnixTime>,
}

impl FiledMessage {
    /// A message as it was before its removal from this folder.
    pub(crate) fn of_trash(folder: FolderKey, entry: TrashEntry) -> Self {
        Self {
            folder,
            entry: entry.message,
            attributes: entry.attributes,
            removed_at: Some(entry.times.removed_at),
        }
    }

    /// The ID under which the message first arrived.
    pub(crate) fn origin(&self) -> MessageId {
        self.attributes.origin_of(self.entry.id)
    }
}

/// All that the store has of an account, also in deleted folders.
pub(crate) async fn list_all_mail(
    store: &dyn Store,
    account: AccountId,
) -> StoreResult<Vec<FiledMessage>> {
    let inbox = store.list_inbox(account, MailboxView::default()).await?;
    let mut mail = with_attributes(store, account.inbox(), inbox.entries).await?;
    if inbox.may_have_folders {
        let list = FolderList::read(store, account, ReadScope::Local).await?;
        mail.extend(list_other_folders(store, &list).await?);
    }
    Ok(mail)
}

/// The mail of all folders of a list besides the INBOX.
pub(crate) async fn list_other_folders(
    store: &dyn Store,
    list: &FolderList,
) -> StoreResult<Vec<FiledMessage>> {
    let mut mail = Vec::new();
    for &folder in list.entries().keys() {
        let entries = store.list(folder).await?;
        mail.extend(with_attributes(store, folder, entries).await?);
    }
    Ok(mail)
}

/// Adds flags, dates and origins to the entries of a listing.
pub(crate) async fn with_attributes(
    store: &dyn Store,
    folder: FolderKey,
    entries: Vec<MaildropEntry>,
) -> StoreResult<Vec<FiledMessage>> {
    if entries.is_empty() {
        return Ok(Vec::new());
    }
    let uid_list = uid_list_if_any(store, folder).await?;
    let mut known = uid_list.map_or_default(|list| list.messages);

    let file = |entry: MaildropEntry| FiledMessage {
        folder,
        attributes: known
            .remove(&entry.id)
            .map_or_else(Attributes::of_new_mail, |found| found.attributes),
        entry,
        removed_at: None,
    };
    Ok(entries.into_iter().map(file).collect())
}
