//! Announces a refused message again when it can be read, as after its key is back.
//!
//! mbsync never asks again for a UID below one that it has fetched, even if the answer was NO. So
//! the store remembers which messages were refused, and each gets a new UID once it is readable.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_imap::ReadRefusal;
use cassmail_mail::{FolderView, MaildropEntry, MessageId, UnixTime};
use cassmail_store::StoreResult;
use cassmail_store::sets::{put_refused_messages, refused_messages};

use super::opening::OpenedFolder;
use super::{Mailbox, UserSession};

/// A refused message is read again at most this often, however often its owner logs in.
const RECHECK_INTERVAL: Duration = Duration::from_mins(10);

/// How long these reads may delay a command. Later sessions read the other messages.
const RECHECK_TIMEOUT: Duration = Duration::from_secs(3);

impl UserSession {
    /// Stores which messages this session has refused since the last call.
    pub(crate) async fn save_refusals(&mut self) {
        let mailbox = &self.mailbox;
        let Some(folder) = mailbox.selected().ok().filter(|_| !self.refused.is_empty()) else {
            return;
        };

        let access = &mailbox.service.access;
        let now = Some(access.clock().wall());
        let changes = self.refused.iter().map(|&id| (id, now)).collect();
        let saved = put_refused_messages(access.store(), mailbox.account_id(), folder.key, changes);
        match Box::pin(saved).await {
            Ok(()) => self.refused.clear(),
            Err(error) => mailbox.events().store_failed(&error),
        }
    }
}

impl Mailbox {
    /// Renumbers the refused messages that can be read now, and refreshes the folder if there are
    /// any.
    pub(super) async fn renumber_repaired(&self, folder: &OpenedFolder) -> StoreResult<()> {
        let access = &self.service.access;
        let account = self.session.user().id;
        let now = access.clock().wall();

        // Two sessions that begin together would renumber a message twice.
        let _turn = self.account.change.lock().await;

        // A time in the future was taken from a wrong clock.
        let mut due = refused_messages(access.store(), account, folder.key).await?;
        due.retain(|_, &mut tried_at| tried_at > now || now.since(tried_at) >= RECHECK_INTERVAL);
        if due.is_empty() {
            return Ok(());
        }

        let listed = take_listed(&mut due, &folder.latest());
        let mut changes: BTreeMap<_, _> = due.into_keys().map(|gone| (gone, None)).collect();
        let mut repaired = Vec::new();
        let deadline = access.clock().now().after(RECHECK_TIMEOUT);
        for entry in listed {
            match self.read_to_end(folder.key, &entry).await {
                Ok(()) => repaired.push(entry.id),
                Err(ReadRefusal::Unreadable) => _ = changes.insert(entry.id, Some(now)),
                Err(ReadRefusal::Gone | ReadRefusal::TryLater) => {}
            }
            if access.clock().now() >= deadline {
                break;
            }
        }

        // In this order, an interruption only renumbers a message twice.
        changes.extend(repaired.iter().map(|&id| (id, None)));
        if !repaired.is_empty() {
            let folders = self.service.folders();
            folders.renumber(folder.key, repaired).await?;
            folder.open.refresh().await?;
        }
        put_refused_messages(access.store(), account, folder.key, changes).await
    }
}

/// Takes out the messages that a view has, and returns them: first those tried longest ago.
fn take_listed(due: &mut BTreeMap<MessageId, UnixTime>, view: &FolderView) -> Vec<MaildropEntry> {
    let mut listed = Vec::new();
    for message in view.messages() {
        if let Some(tried_at) = due.remove(&message.entry.id) {
            listed.push((tried_at, message.entry.clone()));
        }
    }

    listed.sort_by_key(|&(tried_at, _)| tried_at);
    listed.into_iter().map(|(_, entry)| entry).collect()
}
