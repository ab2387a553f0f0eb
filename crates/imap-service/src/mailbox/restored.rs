//! Gives the messages of a folder new UIDs when it is first opened after a restore of the store.
//!
//! A new UIDVALIDITY alone does not stop mbsync: if the UIDs that it knows still name the same
//! messages, it takes the change for a mistake. It would then delete its copies of all mail that
//! the restore has lost, which may be the last ones.

use cassmail_store::StoreResult;
use cassmail_store::sets::EpochStep;

use super::Mailbox;
use super::opening::OpenedFolder;

impl Mailbox {
    /// Renumbers a folder unless that was done in this epoch. After an error, no client may see it.
    pub(super) async fn renumber_restored(&self, folder: &OpenedFolder) -> StoreResult<()> {
        let epoch = folder.open.epoch();
        // A copy or an import has chosen any other UIDVALIDITY, so that the UIDs stay.
        let has_own_validity = folder.latest().validity() == epoch.default_validity(folder.key);
        if !epoch.follows_another() || !has_own_validity {
            return Ok(());
        }

        // Two sessions that begin together would renumber the folder twice.
        let _turn = self.account.change.lock().await;
        let step = EpochStep::Renumbering(folder.key);
        if step.epoch(self.store(), self.account_id()).await? == Some(epoch) {
            return Ok(());
        }

        let ids = Vec::from_iter(
            folder
                .latest()
                .messages()
                .iter()
                .map(|message| message.entry.id),
        );
        if !ids.is_empty() {
            self.service.folders().renumber(folder.key, ids).await?;
            folder.open.refresh().await?;
        }
        step.record(self.store(), self.account_id(), epoch).await
    }
}
