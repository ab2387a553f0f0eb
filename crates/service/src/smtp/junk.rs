//! Decides whether a marked message can go to the folder Junk of a mailbox.

use cassmail_mail::{AccountId, StandardFolder};
use cassmail_store::StoreResult;
use cassmail_store::folders::{FolderEntry, add_folder, folder_entry};
use cassmail_telemetry::{chain, event};

use super::SmtpService;

impl SmtpService {
    /// Whether the owner of a mailbox sees its folder Junk, which exists afterwards. After an error
    /// the message goes to the INBOX.
    pub(super) async fn prepare_junk(&self, account: AccountId) -> bool {
        self.try_prepare_junk(account)
            .await
            .unwrap_or_else(|error| {
                tracing::warn!(event = event::STORE_OPERATION_FAILED, error = %chain(&error));
                false
            })
    }

    async fn try_prepare_junk(&self, account: AccountId) -> StoreResult<bool> {
        let store = &*self.store;
        if !self.serves_imap || !self.logins.last_logins().uses_imap(account).await? {
            return Ok(false);
        }

        let junk = StandardFolder::Junk.key(account);
        if folder_entry(store, account, junk).await?.is_some() {
            // A crash or a cut can leave an entry without its folder, which would take no mail.
            store.folders().create_folder(account, junk).await?;
        } else {
            let entry = FolderEntry::named(StandardFolder::Junk.name());
            add_folder(store, account, junk, entry).await?;
        }
        Ok(true)
    }
}
