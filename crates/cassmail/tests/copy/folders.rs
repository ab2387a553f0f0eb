//! A copy has all folders, and each pass brings their changes.

use std::sync::Arc;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script};
use cassmail_mail::{AccountId, FolderKey, Owner, UnixTime};
use cassmail_store::copy::{CopyOptions, CopyPass, Progress, copy_pass};
use cassmail_store::folders::{
    FolderEntry, FolderList, UidList, add_folder, put_folder_entries, put_subscription,
    subscriptions,
};
use cassmail_store::{ErrorKind, MemoryStore, ReadScope, Store};

use crate::imap_inbox::{Inbox, id};
use crate::sample_store::{STORE_TIMEOUT, copied_to, deliver, text, whole};

/// An account with folders in one store.
struct Mailbox {
    store: Arc<dyn Store>,
    account: AccountId,
}

impl Mailbox {
    /// The folder Work has two messages, and the deleted folder Old one that came late.
    async fn new() -> Self {
        let Inbox { store, account } = Inbox::used_in(Arc::new(MemoryStore::new())).await;
        let mailbox = Self { store, account };

        let deleted = FolderEntry {
            deleted_at: Some(UnixTime::from_secs(1)),
            ..entry("Old")
        };
        for (serial, entry) in [(10, entry("Work")), (11, deleted)] {
            mailbox.add(serial, entry).await;
        }
        for (serial, number) in [(10, 31), (10, 30), (11, 32)] {
            mailbox.file(serial, number).await;
        }

        let name = entry("Work").name;
        let subscribed = put_subscription(&*mailbox.store, account, &name, true);
        subscribed.await.unwrap();
        mailbox
    }

    fn key(&self, serial: u32) -> FolderKey {
        FolderKey::new(self.account, serial, &entry("first").name)
    }

    async fn add(&self, serial: u32, entry: FolderEntry) {
        let added = add_folder(&*self.store, self.account, self.key(serial), entry);
        added.await.unwrap();
    }

    /// Stores a message, and gives it a UID.
    async fn file(&self, serial: u32, number: u8) {
        let folder = self.key(serial);
        let owner = Owner {
            folder,
            ..whole(self.account, None)
        };
        deliver(&*self.store, id(number), text(number.into()), vec![owner]).await;
        let opened = self.store.folders().open_folder(folder).await;
        opened.unwrap();
    }

    async fn other_folders(&self, store: &dyn Store) -> Vec<(FolderEntry, UidList)> {
        let list = FolderList::read(store, self.account, ReadScope::Local).await;
        let mut folders = Vec::new();
        for (&folder, entry) in list.unwrap().entries() {
            let uid_list = store.folders().uid_list(folder).await;
            folders.push((entry.clone(), uid_list.unwrap()));
        }
        folders
    }

    async fn assert_is_copied_to(&self, target: &dyn Store) {
        let known = |(entry, list): (FolderEntry, UidList)| {
            (entry, list.validity, list.uid_next, list.messages)
        };
        let mut both = Vec::new();
        for store in [&*self.store, target] {
            let folders = self.other_folders(store).await.into_iter().map(known);
            let subscribed = subscriptions(store, self.account).await.unwrap();
            both.push((Vec::from_iter(folders), subscribed));
        }
        assert_eq!(both[1], both[0]);
    }

    async fn pass(&self, target: &Arc<dyn Store>, is_last: bool) {
        let options = CopyOptions {
            max_concurrent: 4,
            timeout: STORE_TIMEOUT,
            now: UnixTime::from_secs(0),
        };
        let pass = Some(CopyPass {
            source: 1,
            as_of: options.now,
            is_last,
        });
        let report = copy_pass(&self.store, target, pass, options, &Progress::default()).await;
        assert_eq!(report.unwrap().faults, []);
    }
}

fn entry(name: &str) -> FolderEntry {
    FolderEntry::named(name.parse().unwrap())
}

#[tokio::test]
async fn a_copy_has_the_mail_of_all_folders_also_of_deleted_ones() {
    let source = Mailbox::new().await;
    let target: Arc<dyn Store> = Arc::new(MemoryStore::new());

    let report = copied_to(&source.store, &target).await.unwrap();

    assert_eq!((report.faults, report.new_validities), (vec![], 0));
    source.assert_is_copied_to(&*target).await;
}

#[tokio::test]
async fn a_copy_that_was_interrupted_anywhere_is_completed_with_all_filed_mail() {
    for operation in 1..1000 {
        let source = Mailbox::new().await;
        let script = Script::new();
        let target = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), &script)) as _;
        let fault = InjectedFault::After(ErrorKind::Indeterminate);
        script.fail(At::Operation(operation), fault);

        drop(copied_to(&source.store, &target).await);
        if script.operations() < operation {
            return assert!(operation > 20);
        }
        script.restart();
        assert_eq!(copied_to(&source.store, &target).await.unwrap().faults, []);

        let folders = source.other_folders(&*target).await;
        let counts = folders.iter().map(|(_, list)| list.messages.len());
        assert_eq!(Vec::from_iter(counts), [2, 1], "{operation}");
    }
    panic!("a copy has an end");
}

#[tokio::test]
async fn the_last_pass_brings_new_renamed_and_removed_folders() {
    let source = Mailbox::new().await;
    let target: Arc<dyn Store> = Arc::new(MemoryStore::new());
    source.pass(&target, false).await;

    source.add(12, entry("New")).await;
    source.file(12, 33).await;
    for (serial, number) in [(10, 30), (11, 32)] {
        let store = &source.store;
        let removed = store.remove(source.key(serial), vec![id(number)], STORE_TIMEOUT);
        assert_eq!(removed.await.unwrap().count(), 1);
    }
    let changes = [(source.key(10), Some(entry("Job"))), (source.key(11), None)];
    let changed = put_folder_entries(&*source.store, source.account, changes.into());
    changed.await.unwrap();
    source.pass(&target, true).await;

    source.assert_is_copied_to(&*target).await;
    assert_eq!(target.list(source.key(11)).await.unwrap(), []);
}
