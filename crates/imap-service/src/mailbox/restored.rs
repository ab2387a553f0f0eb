//! Gives the messages of a folder new UIDs when it is first opened after a restore of the store.
//!
//! A new UIDVALIDITY alone does not stop mbsync: if the UIDs that it knows still name the same
//! messages, it takes the change for a mistake. It would then delete its copies of all mail that
//! the restore has lost, which may be the last ones.

use cassmail_store::StoreResult;
use cassmail_store::folders::MAX_RENUMBERED_AT_ONCE;
use cassmail_store::sets::{first_new_uid, put_first_new_uid};

use super::Mailbox;
use super::opening::OpenedFolder;

impl Mailbox {
    /// Replaces the UIDs that are from before a restore. After an error, no client may see the
    /// folder; the next call continues.
    pub(super) async fn renumber_restored(&self, folder: &OpenedFolder) -> StoreResult<()> {
        let epoch = folder.open.epoch();
        if !epoch.replaces_uids_of(folder.key, folder.latest().validity()) {
            return Ok(());
        }

        // Two sessions that begin together would renumber the folder twice.
        let _turn = self.account.change.lock().await;
        let store = self.store();
        let account = self.account_id();
        let first_new = match first_new_uid(store, account, folder.key, epoch).await? {
            Some(uid) => uid,
            None => {
                let uid_next = folder.latest().uid_next();
                put_first_new_uid(store, account, folder.key, epoch, uid_next).await?;
                uid_next
            }
        };

        let outdated: Vec<_> = {
            let view = folder.latest();
            let messages = view.messages().iter();
            let old = messages.take_while(|message| message.uid < first_new);
            old.map(|message| message.entry.id).collect()
        };
        if outdated.is_empty() {
            return Ok(());
        }

        for portion in outdated.chunks(MAX_RENUMBERED_AT_ONCE) {
            let folders = self.service.folders();
            folders.renumber(folder.key, portion.to_vec()).await?;
        }
        folder.open.refresh().await.map(drop)
    }
}
