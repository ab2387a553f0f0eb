//! Deletes a folder: removes its mail as EXPUNGE would, and then marks its entry as deleted.
//!
//! Mail that arrives meanwhile stays, and so does mail that another node adds later. The folder is
//! then listed again.

use cassmail_imap::Refusal;
use cassmail_mail::FolderName;
use cassmail_service::OwnerRemoval;
use cassmail_store::StoreResult;
use cassmail_store::folders::{folder_entry, put_folder_entries};

use super::folder_list::refusal_of_change;
use super::opening::OpenedFolder;
use super::{Mailbox, UserSession, after_change};

/// Messages that are removed in one step.
const PORTION_SIZE: usize = 1000;

impl UserSession {
    /// Makes the folder the target. Only the mail that it has now will be removed.
    pub(crate) async fn begin_deletion(&mut self, name: &FolderName) -> Result<(), Refusal> {
        let mailbox = &mut self.mailbox;
        let list = mailbox.settle_list(name).await?;
        let key = list.plan_deletion(name).map_err(refusal_of_change)?;

        let folder = mailbox.open_or_refresh(key).await?;
        self.deletion_end = Some(folder.latest().uid_next());
        mailbox.folders.target = Some(folder);
        Ok(())
    }

    /// Removes some of the mail, or marks the folder if none is left. Returns whether it is marked.
    pub(crate) async fn delete_portion(&mut self) -> Result<bool, Refusal> {
        let end = self.deletion_end.ok_or(Refusal::TryLater)?;
        let mailbox = &self.mailbox;
        let folder = mailbox.target()?;
        let _turn = mailbox.account.change.lock().await;

        let portion: Vec<_> = {
            let view = folder.latest();
            let old = view
                .messages()
                .iter()
                .take_while(|message| message.uid < end);
            old.take(PORTION_SIZE).cloned().collect()
        };
        if !portion.is_empty() {
            let removed = mailbox.remove(folder, portion, OwnerRemoval::Deletion);
            return removed.await.map(|_| false).map_err(after_change);
        }

        let marked = mailbox.mark_as_deleted(folder).await;
        marked.map_err(|error| after_change(mailbox.refusal(&error)))?;
        Ok(true)
    }
}

impl Mailbox {
    async fn mark_as_deleted(&self, folder: &OpenedFolder) -> StoreResult<()> {
        let account = self.account_id();
        let Some(mut entry) = folder_entry(self.store(), account, folder.key).await? else {
            return Ok(());
        };

        entry.deleted_at = Some(self.service.access.clock().wall());
        put_folder_entries(self.store(), account, [(folder.key, Some(entry))].into()).await?;
        self.show_if_deleted_with_mail(folder.key).await;
        self.check_deleted_folders_soon();
        Ok(())
    }
}
