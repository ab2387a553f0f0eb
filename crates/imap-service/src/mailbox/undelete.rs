//! Keeps an undeleted message from a removal that another node has begun.
//!
//! The lock of an account holds only on one node. So a node announces that it acts on the flag
//! `\Deleted`, and reads the flag again. An undelete that finds such a notice cannot stop the
//! removal, and moves the message to a new ID instead.

use cassmail_imap::Refusal;
use cassmail_mail::{FlagChange, FolderMessage, SystemFlag};

use super::{CopyMode, Mailbox, after_change, before_change};

/// Whether no message has the flag `\Deleted` after this change.
pub(super) fn is_undelete(change: &FlagChange) -> bool {
    let deleted = SystemFlag::Deleted.into();
    !change.apply(&deleted).has(SystemFlag::Deleted)
}

pub(super) fn is_deleted(message: &FolderMessage) -> bool {
    message.attributes.flags.has(SystemFlag::Deleted)
}

impl Mailbox {
    /// Call it before the flag `\Deleted` of these messages is obeyed or copied. It clears the flag
    /// of those that were undeleted meanwhile.
    pub(super) async fn announce_removal(
        &self,
        mut messages: Vec<&mut FolderMessage>,
    ) -> Result<(), Refusal> {
        messages.retain(|message| is_deleted(message));
        let notices = self.service.folders().removal_notices();
        let Some(notices) = notices.filter(|_| !messages.is_empty()) else {
            return Ok(());
        };

        let ids = messages.iter().map(|message| message.entry.id).collect();
        let announced = notices.announce_removal(self.selected()?.key, ids, self.service.timeout());
        let undeleted = announced
            .await
            .map_err(|error| before_change(self.refusal(&error)))?;

        let undelete = FlagChange::Remove(SystemFlag::Deleted.into());
        for message in messages {
            if undeleted.contains(&message.entry.id) {
                message.attributes.flags = undelete.apply(&message.attributes.flags);
            }
        }
        Ok(())
    }

    /// Call it after the undelete of these messages is durable, and before it is acknowledged.
    pub(super) async fn rescue(&self, messages: &[FolderMessage]) -> Result<(), Refusal> {
        let Some(notices) = self.service.folders().removal_notices() else {
            return Ok(());
        };

        let ids = messages.iter().map(|message| message.entry.id).collect();
        let announced = notices.announced_removals(self.selected()?.key, ids).await;
        let announced = announced.map_err(|error| after_change(self.refusal(&error)))?;

        let mut uids: Vec<_> = messages
            .iter()
            .filter(|message| announced.contains(&message.entry.id))
            .map(|message| message.uid)
            .collect();
        while !uids.is_empty() {
            let moved = self
                .copy_portion(self.selected()?, &uids, CopyMode::Move)
                .await;
            uids.drain(..moved.map_err(after_change)?.count);
        }
        Ok(())
    }
}
