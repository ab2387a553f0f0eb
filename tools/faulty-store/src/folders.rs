//! The UIDs and flags of a store that injects faults.

use std::sync::Arc;
use std::task::{Context, Poll};

use cassmail_mail::{
    AccountId, Attributes, FlagChange, FolderKey, FolderView, MessageId, Uid, UnixTime,
};
use cassmail_store::folders::{
    AccountHints, AdoptedUids, ChosenValidity, MailFolders, OpenFolder, RemovalNotices, RowCopies,
    SummaryCache, UidEpoch, UidList, UidLists,
};
use cassmail_store::{StoreFuture, Timeout};

use super::{FaultyStore, Script, Verb};

impl FaultyStore {
    /// Runs an operation on the mail folders of the wrapped store.
    fn on_folders<'a, T: Send + 'a>(
        &'a self,
        verb: Verb,
        ask: impl FnOnce(&'a dyn MailFolders) -> StoreFuture<'a, T>,
    ) -> StoreFuture<'a, T> {
        self.run(verb, ask(self.inner.folders()))
    }
}

impl MailFolders for FaultyStore {
    fn begin_uids(&self, now: UnixTime) -> StoreFuture<'_, UidEpoch> {
        self.on_folders(Verb::BeginUids, |folders| folders.begin_uids(now))
    }

    fn has_served_imap(&self) -> StoreFuture<'_, bool> {
        self.on_folders(Verb::HasServedImap, MailFolders::has_served_imap)
    }

    fn create_folder(&self, account: AccountId, folder: FolderKey) -> StoreFuture<'_, ()> {
        self.on_folders(Verb::CreateFolder, |folders| {
            folders.create_folder(account, folder)
        })
    }

    fn copy_rows(&self, copies: RowCopies) -> Option<StoreFuture<'_, ()>> {
        let copy = self.inner.folders().copy_rows(copies)?;
        Some(self.run(Verb::CopyRows, copy))
    }

    fn open_folder(&self, folder: FolderKey) -> StoreFuture<'_, Box<dyn OpenFolder>> {
        let open = self.on_folders(Verb::OpenFolder, |folders| folders.open_folder(folder));
        Box::pin(async {
            let folder = FaultyFolder {
                inner: open.await?,
                script: self.script.clone(),
            };
            Ok(Box::new(folder) as Box<dyn OpenFolder>)
        })
    }

    fn change_flags(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        change: FlagChange,
        timeout: Timeout,
    ) -> StoreFuture<'_, ()> {
        self.on_folders(Verb::ChangeFlags, |folders| {
            folders.change_flags(folder, ids, change, timeout)
        })
    }

    fn renumber(&self, folder: FolderKey, ids: Vec<MessageId>) -> StoreFuture<'_, ()> {
        self.on_folders(Verb::Renumber, |folders| folders.renumber(folder, ids))
    }

    fn attributes(&self, folder: FolderKey, id: MessageId) -> StoreFuture<'_, Attributes> {
        self.on_folders(Verb::Attributes, |folders| folders.attributes(folder, id))
    }

    fn summary_cache(&self) -> &dyn SummaryCache {
        self
    }

    fn removal_notices(&self) -> Option<&dyn RemovalNotices> {
        self.inner.folders().removal_notices()
    }

    fn take_account_hints(&self) -> Option<Box<dyn AccountHints>> {
        self.inner.folders().take_account_hints()
    }
}

impl UidLists for FaultyStore {
    fn has_imap_data(&self) -> StoreFuture<'_, bool> {
        self.on_folders(Verb::HasImapData, |folders| folders.has_imap_data())
    }

    fn uid_list(&self, folder: FolderKey) -> StoreFuture<'_, UidList> {
        self.on_folders(Verb::UidList, |folders| folders.uid_list(folder))
    }

    fn local_uid_list(&self, folder: FolderKey) -> StoreFuture<'_, UidList> {
        self.on_folders(Verb::UidList, |folders| folders.local_uid_list(folder))
    }

    fn adopt_uids(&self, folder: FolderKey, adopted: AdoptedUids) -> StoreFuture<'_, ()> {
        self.on_folders(Verb::AdoptUids, |folders| {
            folders.adopt_uids(folder, adopted)
        })
    }

    fn set_validity(&self, folder: FolderKey, chosen: ChosenValidity) -> StoreFuture<'_, ()> {
        self.on_folders(Verb::SetValidity, |folders| {
            folders.set_validity(folder, chosen)
        })
    }
}

struct FaultyFolder {
    inner: Box<dyn OpenFolder>,
    script: Script,
}

impl OpenFolder for FaultyFolder {
    fn refresh(&self) -> StoreFuture<'_, Arc<FolderView>> {
        Box::pin(self.script.run(Verb::Refresh, self.inner.refresh()))
    }

    fn refresh_messages<'a>(&'a self, uids: &'a [Uid]) -> StoreFuture<'a, Arc<FolderView>> {
        Box::pin(
            self.script
                .run(Verb::Refresh, self.inner.refresh_messages(uids)),
        )
    }

    fn latest(&self) -> Arc<FolderView> {
        self.inner.latest()
    }

    fn epoch(&self) -> UidEpoch {
        self.inner.epoch()
    }

    fn poll_changed(&self, cx: &Context<'_>) -> Poll<()> {
        self.inner.poll_changed(cx)
    }
}
