//! What the store remembers of folders is bounded, and outlives neither a removal nor a key.

use std::path::Path;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use cassmail_mail::{AccountId, FolderView, MessageId, Uid, UnixTime};
use cassmail_store::Accounts as _;
use cassmail_store::encryption::{BodyKey, Keyring};
use cassmail_store::folders::{
    AdoptedUids, MailFolders as _, NewSummary, SummaryCache as _, UidLists as _,
};
use cassmail_store_embedded::Options;

use crate::options;
use crate::test_store::{Mail, TestStore, address};

const NOW: UnixTime = UnixTime::from_secs(1_800_000_000);

const CACHE_SIZE: u64 = 100 * 1024;

/// Six of these fit into the share of one folder, and eight into the cache.
const SUMMARY_SIZE: usize = 10 * 1024;

async fn store_with_small_cache(folder: &Path, keyring: Keyring) -> TestStore {
    let options = Options {
        folder_cache: CACHE_SIZE,
        keyring,
        ..options(folder)
    };
    let test = TestStore::open_with(options).unwrap();
    test.store.begin_uids(NOW).await.unwrap();
    test
}

impl TestStore {
    /// Opens and closes an INBOX. The result lives as long as the store keeps the view.
    async fn visit(&self, account: AccountId) -> Weak<FolderView> {
        let opened = self.store.open_folder(account.inbox()).await.unwrap();
        Arc::downgrade(&opened.latest())
    }

    async fn summarize(&self, mails: &[Mail], key: BodyKey) {
        let folder = mails[0].account.inbox();
        let _session = self.store.open_folder(folder).await.unwrap();

        let summary = |mail: &Mail| NewSummary {
            id: mail.id,
            key,
            rank: 1,
            bytes: Bytes::from(vec![0; SUMMARY_SIZE]),
        };
        let summaries = mails.iter().map(summary).collect();
        self.store.cache_summaries(folder, summaries).await.unwrap();
    }

    /// Those of the messages that have a summary.
    async fn summarized(&self, mails: &[Mail]) -> Vec<MessageId> {
        let found = self.store.summaries(mails[0].account.inbox(), ids(mails));
        found.await.unwrap().into_keys().collect()
    }
}

fn ids(mails: &[Mail]) -> Vec<MessageId> {
    mails.iter().map(|mail| mail.id).collect()
}

#[tokio::test]
async fn a_closed_view_is_kept_and_learns_of_what_has_changed_meanwhile() {
    let folder = tempfile::tempdir().unwrap();
    let test = store_with_small_cache(folder.path(), Keyring::default()).await;
    let ann = test.account("ann").await;
    let first = test.deliver(ann, 100).await;
    let view = test.visit(ann).await;

    test.deliver(ann, 100).await;
    test.add_flags(ann, vec![first.id], "\\Seen").await;
    assert!(view.upgrade().is_some());

    let view = test.view(ann, NOW).await;
    assert_eq!((view.messages().len(), view.unseen()), (2, 1));
}

#[tokio::test]
async fn a_closed_view_learns_of_an_adopted_uid_next() {
    let folder = tempfile::tempdir().unwrap();
    let test = store_with_small_cache(folder.path(), Keyring::default()).await;
    let ann = test.account("ann").await;
    test.visit(ann).await;

    let uid_next = Uid::new(500).unwrap();
    let adopted = AdoptedUids {
        uids: [].into(),
        uid_next,
        source: 0,
    };
    test.store.adopt_uids(ann.inbox(), adopted).await.unwrap();

    assert_eq!(test.view(ann, NOW).await.uid_next(), uid_next);
}

#[tokio::test]
async fn no_closed_view_keeps_a_removed_message() {
    let folder = tempfile::tempdir().unwrap();
    let test = store_with_small_cache(folder.path(), Keyring::default()).await;
    let ann = test.account("ann").await;
    let mails = test.deliver_many(ann, 3, 100).await;

    let view = test.visit(ann).await;
    test.remove(&mails[..1]).await;
    assert!(view.upgrade().is_none());

    let session = test.store.open_folder(ann.inbox()).await.unwrap();
    let view = Arc::downgrade(&session.latest());
    test.remove(&mails[1..2]).await;
    drop(session);
    assert!(view.upgrade().is_none());

    test.summarize(&mails[2..], BodyKey::None).await;
    let view = test.visit(ann).await;
    test.store.remove_account(address("ann")).await.unwrap();
    assert!(view.upgrade().is_none());
    assert_eq!(test.summarized(&mails).await, []);
}

#[tokio::test]
async fn a_large_folder_keeps_its_newest_summaries_and_displaces_the_least_recent_folder() {
    let folder = tempfile::tempdir().unwrap();
    let test = store_with_small_cache(folder.path(), Keyring::default()).await;
    let mut mailboxes = Vec::new();
    for (name, count) in [("ann", 2), ("ben", 1), ("cat", 20)] {
        let account = test.account(name).await;
        let mails = test.deliver_many(account, count, 100).await;
        test.summarize(&mails, BodyKey::None).await;
        mailboxes.push(mails);
    }

    assert_eq!(test.summarized(&mailboxes[0]).await, []);
    assert_eq!(test.summarized(&mailboxes[1]).await, ids(&mailboxes[1]));
    assert_eq!(
        test.summarized(&mailboxes[2]).await,
        ids(&mailboxes[2][14..])
    );
}

#[tokio::test]
async fn an_open_folder_that_makes_room_loses_only_its_summaries() {
    let folder = tempfile::tempdir().unwrap();
    let test = store_with_small_cache(folder.path(), Keyring::default()).await;
    let ann = test.account("ann").await;
    let of_ann = test.deliver_many(ann, 5, 100).await;
    let session = test.store.open_folder(ann.inbox()).await.unwrap();
    test.summarize(&of_ann, BodyKey::None).await;

    let ben = test.account("ben").await;
    let of_ben = test.deliver_many(ben, 5, 100).await;
    test.summarize(&of_ben, BodyKey::None).await;

    assert_eq!(test.summarized(&of_ann).await, []);
    test.deliver(ann, 100).await;
    assert_eq!(session.refresh().await.unwrap().messages().len(), 6);
}

#[tokio::test]
async fn a_summary_leaves_with_its_key() {
    let folder = tempfile::tempdir().unwrap();
    let keyring = Keyring::parse("a1".repeat(32).as_bytes()).unwrap();
    let test = store_with_small_cache(folder.path(), keyring.clone()).await;
    let ann = test.account("ann").await;
    let mails = test.deliver_many(ann, 1, 100).await;
    let key = BodyKey::Key(keyring.ids().pop_first().unwrap());
    test.summarize(&mails, key).await;
    assert_eq!(test.summarized(&mails).await, ids(&mails));

    keyring.replace(&Keyring::default());

    assert_eq!(test.summarized(&mails).await, []);
}
