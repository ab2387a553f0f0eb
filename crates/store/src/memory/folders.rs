//! The UIDs and flags of the store in memory.

use std::sync::Arc;
use std::task::{Context, Poll};

use cassmail_mail::{
    AccountId, Attributes, FlagChange, FolderKey, FolderMessage, FolderView, MessageId, UnixTime,
};

use super::{MemoryStore, StoreHandle, StoredData};
use crate::folders::{
    ChangeSignal, ChangeSignals, MailFolders, OpenFolder, SummaryCache, UidEpoch,
};
use crate::{ErrorKind, Reason, StoreFuture, Timeout};

const REFRESH: &str = "list the mail folder";

/// A folder that has been opened.
#[derive(Debug)]
pub(super) struct NumberedFolder {
    view: Arc<FolderView>,
    signals: ChangeSignals,
}

struct MemoryFolder {
    handle: StoreHandle,
    folder: FolderKey,
    epoch: UidEpoch,
    signal: Arc<ChangeSignal>,
}

impl MailFolders for MemoryStore {
    fn begin_uids(&self, now: UnixTime) -> StoreFuture<'_, UidEpoch> {
        self.verb("prepare the store for IMAP", move |data| {
            Ok(*data.uid_epoch.get_or_insert(UidEpoch::beginning(now, None)))
        })
    }

    fn has_served_imap(&self) -> StoreFuture<'_, bool> {
        self.verb("read the epoch of UIDs", |data| {
            Ok(data.uid_epoch.is_some())
        })
    }

    fn create_folder(&self, account: AccountId, folder: FolderKey) -> StoreFuture<'_, ()> {
        self.verb("create a folder", move |data| {
            data.check_folder(account.inbox())?;
            if !folder.is_inbox() {
                data.folder_accounts.insert(folder, account);
            }
            Ok(())
        })
    }

    fn open_folder(&self, folder: FolderKey) -> StoreFuture<'_, Box<dyn OpenFolder>> {
        self.verb(REFRESH, move |data| {
            let signal = data.refresh(folder)?.signals.subscribe();
            let open = MemoryFolder {
                handle: self.handle.clone(),
                folder,
                epoch: data
                    .uid_epoch
                    .ok_or(ErrorKind::Unavailable(Reason::Engine))?,
                signal,
            };
            Ok(Box::new(open) as Box<dyn OpenFolder>)
        })
    }

    fn change_flags(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        change: FlagChange,
        _timeout: Timeout,
    ) -> StoreFuture<'_, ()> {
        self.verb("change flags", move |data| {
            for id in ids {
                if let Some(listed) = data.listed.get_mut(&(folder, id)) {
                    listed.attributes.flags = change.apply(&listed.attributes.flags);
                }
            }
            data.announce_change(folder);
            Ok(())
        })
    }

    fn renumber(&self, folder: FolderKey, ids: Vec<MessageId>) -> StoreFuture<'_, ()> {
        self.verb("renumber messages", move |data| {
            for id in ids {
                if let Some(listed) = data.listed.get_mut(&(folder, id)) {
                    listed.uid = None;
                }
            }
            data.announce_change(folder);
            Ok(())
        })
    }

    fn attributes(&self, folder: FolderKey, id: MessageId) -> StoreFuture<'_, Attributes> {
        self.verb("read the flags of a message", move |data| {
            let listed = data.listed.get(&(folder, id)).ok_or(ErrorKind::Missing)?;
            Ok(listed.attributes.clone())
        })
    }

    fn summary_cache(&self) -> &dyn SummaryCache {
        self
    }
}

impl OpenFolder for MemoryFolder {
    fn refresh(&self) -> StoreFuture<'_, Arc<FolderView>> {
        Box::pin(async {
            self.signal.clear();
            self.handle.step(REFRESH, |data| {
                Ok(Arc::clone(&data.refresh(self.folder)?.view))
            })
        })
    }

    fn latest(&self) -> Arc<FolderView> {
        self.handle
            .with(|data| Arc::clone(&data.folders[&self.folder].view))
    }

    fn epoch(&self) -> UidEpoch {
        self.epoch
    }

    fn poll_changed(&self, cx: &Context<'_>) -> Poll<()> {
        self.signal.poll(cx)
    }
}

impl StoredData {
    /// Fails if the folder does not exist.
    pub(super) fn check_folder(&self, folder: FolderKey) -> Result<(), ErrorKind> {
        let created_for = || self.folder_accounts.get(&folder).copied();
        let account = folder.account_of_inbox().or_else(created_for);
        let found = account.and_then(|account| self.accounts.get(&account));
        found.map(drop).ok_or(ErrorKind::Missing)
    }

    /// The INBOX of an account, and the folders that were created for it.
    pub(super) fn folders_of(&self, account: AccountId) -> Vec<FolderKey> {
        let own = self
            .folder_accounts
            .iter()
            .filter(|&(_, &of)| of == account);
        own.map(|(&folder, _)| folder)
            .chain([account.inbox()])
            .collect()
    }

    /// Wakes the sessions that have the folder open.
    pub(super) fn announce_change(&self, folder: FolderKey) {
        if let Some(numbered) = self.folders.get(&folder) {
            numbered.signals.raise();
        }
    }

    /// Numbers the new messages of a folder, and replaces its view.
    fn refresh(&mut self, folder: FolderKey) -> Result<&mut NumberedFolder, ErrorKind> {
        let unavailable = ErrorKind::Unavailable(Reason::Engine);
        let epoch = self.uid_epoch.ok_or(unavailable)?;
        self.check_folder(folder)?;

        let mut uid_next = self.uid_next(folder);
        let mut messages = Vec::new();
        for entry in self.list(folder) {
            let listed = self.listed.get_mut(&(folder, entry.id));
            let listed = listed.ok_or(ErrorKind::Corrupt)?;
            let uid = *listed.uid.get_or_insert(uid_next);
            uid_next = uid_next.max(uid.successor().ok_or(unavailable)?);
            messages.push(FolderMessage {
                uid,
                entry,
                attributes: listed.attributes.clone(),
            });
        }
        self.uid_nexts.insert(folder, uid_next);

        let validity = epoch.validity_of(folder, self.chosen_validities.get(&folder).copied());
        let numbered = self.folders.entry(folder).or_insert(NumberedFolder {
            view: Arc::new(FolderView::new(validity)),
            signals: ChangeSignals::default(),
        });
        let view = Arc::make_mut(&mut numbered.view);
        view.set_validity(validity);
        view.replace(uid_next, messages);
        Ok(numbered)
    }
}
