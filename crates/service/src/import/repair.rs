//! Replaces a damaged message with its copy from a backup or the trash.
//!
//! The copy gets the unique ID of the damaged message, so a mail program fetches it only if it does
//! not have it. The damaged message is removed last. Until then, listings hide the copy behind it.

use std::collections::BTreeMap;

use cassmail_mail::{Address, MaildropEntry, MessageId, UnixTime};
use cassmail_store::{ErrorKind, StoreError};

use super::Importer;
use crate::administration::AdminResult;
use crate::administration::mail::FoundFolder;
use crate::mailbox::{FiledMessage, Removal};
use crate::trial_read::read_to_end;

/// The time of receipt for the copy of a damaged message. It is later than that of the damaged
/// message whatever the clock says, so that the two never have the same message ID.
pub(super) fn replacement_time(damaged: MessageId, now: UnixTime) -> UnixTime {
    let earliest = damaged.minted_at().as_micros() + 1;
    now.max(UnixTime::from_micros(earliest))
}

impl Importer {
    /// Reads a listed message to its end. One that lacks its key is not damaged.
    pub(super) async fn is_damaged(&self, message: &FiledMessage) -> AdminResult<bool> {
        let open = self
            .administration
            .store
            .open(message.folder, message.entry.id);
        let Err(error) = read_to_end(open).await else {
            return Ok(false);
        };

        match error.kind() {
            _ if error.is_damage() => Ok(true),
            ErrorKind::Missing => Ok(false),
            _ if error.missing_key().is_some() => Ok(false),
            _ => Err(error.into()),
        }
    }

    /// Removes damaged messages whose copies were committed. Fails, and removes none, unless the
    /// store lists all these copies.
    pub(super) async fn remove_replaced(
        &self,
        address: &Address,
        replaced: &[&FiledMessage],
    ) -> AdminResult<()> {
        let mut by_folder = BTreeMap::<_, Vec<_>>::new();
        for message in replaced {
            by_folder
                .entry(message.folder)
                .or_default()
                .push(&message.entry);
        }

        for (key, entries) in by_folder {
            let inbox = self.administration.open_path(address.into()).await?;
            self.remove_replaced_in(FoundFolder { key, ..inbox }, &entries)
                .await?;
        }
        Ok(())
    }

    async fn remove_replaced_in(
        &self,
        folder: FoundFolder,
        replaced: &[&MaildropEntry],
    ) -> AdminResult<()> {
        let entries = self.administration.store.list(folder.key).await?;

        let mut ids = Vec::new();
        for damaged in replaced {
            // Its owner or another restore may have removed it meanwhile.
            if entries.iter().all(|entry| entry.id != damaged.id) {
                continue;
            }

            let unique_id = damaged.uidl();
            let is_copy = |entry: &MaildropEntry| {
                entry.id != damaged.id && entry.imported_uidl.as_deref() == Some(&unique_id)
            };
            if !entries.iter().any(is_copy) {
                let verb = "replace a damaged message";
                return Err(StoreError::new(ErrorKind::Indeterminate, verb).into());
            }
            ids.push(damaged.id);
        }

        // A permanent removal would also apply to the copies, which have the same unique IDs.
        self.administration
            .remove_found(folder, ids, Removal::Withdrawal)
            .await
            .map(drop)
    }
}
