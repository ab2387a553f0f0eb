//! Tests of folders besides the INBOX, and of copies between them.

use std::collections::BTreeMap;

use cassmail_mail::{
    AccountId, Attributes, FolderKey, FolderName, FolderView, MessageId, Owner, UnixTime,
};
use cassmail_store::folders::{FolderEntry, FolderList, RowCopies, RowCopy, add_folder};
use cassmail_store::trash::{Purge, TrashTimes};
use cassmail_store::{ErrorKind, MailboxView, ReadScope, Usage, count_usage};

use super::{MAX_POLLS, NOW, folders, ids_of, uploaded};
use crate::Fixture;
use crate::accounts::remove_account;
use crate::fixture::{cancelled_after, drain, kind, submit};
use crate::samples::{STORE_TIMEOUT, assert_same_octets, hello, noise, owner};

const TRASH_TIMES: TrashTimes = TrashTimes {
    removed_at: UnixTime::from_secs(1_700_000_000),
    kept_until: UnixTime::from_secs(1_701_000_000),
};

/// A body that fits next to its row, and one with several chunks.
const SIZES: [usize; 2] = [1000, 600_000];

impl Fixture {
    async fn folder(&self, account: AccountId, name: &str) -> FolderKey {
        let store = self.store();
        let epoch = folders(&*store).begin_uids(NOW).await.expect("an epoch");
        let name: FolderName = name.parse().expect("a name");
        let list = FolderList::read(&*store, account, ReadScope::Local).await;
        let planned = list.expect("a list").plan_creation(&name, epoch, NOW);

        let folder = planned.expect("a new name");
        let added = add_folder(&*store, account, folder, FolderEntry::named(name));
        added.await.expect("a folder");
        folder
    }

    async fn texts_in(&self, folder: FolderKey) -> BTreeMap<MessageId, Vec<u8>> {
        let store = self.store();
        let mut texts = BTreeMap::new();
        for entry in store.list(folder).await.expect("a listing") {
            let body = store.open(folder, entry.id).await.expect("a reader");
            let text = drain(body).await.expect("the whole body");
            assert_eq!(text.len() as u64, entry.size);
            texts.insert(entry.id, text);
        }
        texts
    }

    async fn view_of(&self, folder: FolderKey) -> FolderView {
        let store = self.store();
        folders(&*store).begin_uids(NOW).await.expect("an epoch");
        let opened = folders(&*store).open_folder(folder).await;
        FolderView::clone(&opened.expect("an open folder").latest())
    }

    /// Copies a message as IMAP does: only its row if the store can, or else its text.
    async fn copy(&self, source: FolderKey, copy: RowCopy, target: FolderKey) {
        let store = self.store();
        let copies = RowCopies {
            source,
            target,
            messages: vec![copy.clone()],
        };
        if let Some(copying) = folders(&*store).copy_rows(copies) {
            return copying.await.expect("a copy");
        }

        let body = store.open(source, copy.original).await.expect("a reader");
        let text = drain(body).await.expect("the whole body");
        let owners = vec![owner_of(target, copy.attributes)];
        let stored = submit(&*store, copy.id, &[text.into()], owners).await;
        stored.expect("a receipt");
    }

    fn plan_copy(&self, original: MessageId) -> RowCopy {
        RowCopy {
            original,
            id: self.mint(),
            attributes: uploaded("\\Seen").of_copy(original),
            replaces_original: false,
        }
    }

    async fn remove_from(&self, folder: FolderKey, id: MessageId) {
        let removed = self.store().remove(folder, vec![id], STORE_TIMEOUT).await;
        assert_eq!(removed.expect("a receipt").count(), 1);
    }
}

fn owner_of(folder: FolderKey, attributes: Attributes) -> Owner {
    Owner {
        folder,
        recipient: None,
        uidl: None,
        attributes,
    }
}

fn owners_in(folder: FolderKey) -> Vec<Owner> {
    vec![owner_of(folder, Attributes::of_new_mail())]
}

/// MailFolders::create_folder, Promise.
pub async fn a_created_folder_keeps_its_mail_apart_from_the_inbox(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let work = fixture.folder(alice, "Work").await;
    let delivered = fixture.deliver(alice, hello()).await;
    let mut filed = Vec::new();
    for size in SIZES {
        filed.push(fixture.deliver_to(owners_in(work), noise(size, 1)).await);
    }

    let repeated = folders(&*fixture.store()).create_folder(alice, work).await;
    repeated.unwrap();
    fixture.crash().await;

    assert_eq!(fixture.ids(alice).await, [delivered]);
    assert_eq!(ids_of(&fixture.view_of(work).await), filed);
    for (text, size) in fixture.texts_in(work).await.values().zip(SIZES) {
        assert_same_octets(text, &noise(size, 1));
    }
    let elsewhere = fixture.store().open(alice.inbox(), filed[0]).await;
    assert_eq!(kind(elsewhere), ErrorKind::Missing);
}

/// MailFolders::create_folder, Errors; MessageWriter::commit, Errors.
pub async fn a_folder_that_was_never_created_takes_no_mail(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let store = fixture.store();
    folders(&*store).begin_uids(NOW).await.unwrap();
    let folder = FolderKey::new(alice, 100, &"Work".parse().unwrap());

    let stored = submit(&*store, fixture.mint(), &[hello()], owners_in(folder)).await;
    assert_eq!(kind(stored), ErrorKind::Missing);
    let opened = folders(&*store).open_folder(folder).await;
    assert_eq!(kind(opened), ErrorKind::Missing);

    remove_account(&fixture, "alice").await;
    let created = folders(&*store).create_folder(alice, folder).await;
    assert_eq!(kind(created), ErrorKind::Missing);
}

/// Maildrops::list_inbox; Usages::exact_usage.
pub async fn the_usage_of_an_account_is_that_of_all_its_folders(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let work = fixture.folder(alice, "Work").await;
    let original = fixture.deliver(alice, hello()).await;
    let copy = fixture.plan_copy(original);
    fixture.copy(alice.inbox(), copy, work).await;
    fixture.deliver(bob, hello()).await;

    let one = Usage::of(&fixture.list(bob).await);
    for _ in 0..2 {
        let store = fixture.store();
        let listing = store.list_inbox(alice, MailboxView::default()).await;
        assert!(listing.unwrap().may_have_folders);

        for (account, expected) in [(alice, one.plus(one)), (bob, one)] {
            let counted = count_usage(&*store, account, MailboxView::default()).await;
            assert_eq!(counted.unwrap(), expected);
            if let Some(exact) = store.exact_usage(account) {
                assert_eq!(exact.await.unwrap(), expected);
            }
        }
        drop(store);
        fixture.reopen().await;
    }
}

/// MailFolders::copy_rows, Promise.
pub async fn a_copy_outlives_its_original_and_the_other_way_round(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let work = fixture.folder(alice, "Work").await;
    let mut expected = BTreeMap::new();
    for size in SIZES {
        let original = fixture.deliver(alice, noise(size, 2)).await;
        let text = fixture.read(alice, original).await;
        let first = fixture.plan_copy(original);
        fixture.copy(alice.inbox(), first.clone(), work).await;
        let second = fixture.plan_copy(first.id);
        fixture.copy(work, second.clone(), work).await;

        fixture.remove_from(work, first.id).await;
        assert_same_octets(&fixture.read(alice, original).await, &text);
        fixture.remove(alice, &[original]).await;
        expected.insert(second.id, (text, second.attributes));
    }
    fixture.crash().await;

    let texts = fixture.texts_in(work).await;
    assert!(texts.keys().eq(expected.keys()));
    for message in fixture.view_of(work).await.messages() {
        let (text, attributes) = &expected[&message.entry.id];
        assert_same_octets(&texts[&message.entry.id], text);
        assert_eq!(message.attributes, *attributes);
    }
}

/// MailFolders::copy_rows, Cancel and Crash.
pub async fn an_interrupted_move_leaves_the_message_in_some_folder(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let work = fixture.folder(alice, "Work").await;

    for polls in 0..2 * MAX_POLLS {
        let original = fixture.deliver(alice, noise(1000, polls as u64)).await;
        let text = fixture.read(alice, original).await;
        let moving = async {
            let copy = RowCopy {
                replaces_original: polls % 2 == 0,
                ..fixture.plan_copy(original)
            };
            fixture.copy(alice.inbox(), copy, work).await;
            fixture.remove(alice, &[original]).await;
        };
        cancelled_after(polls, moving).await;
        fixture.crash().await;

        // In this order, since the removal may still be under way.
        let mut texts = fixture.texts_in(alice.inbox()).await;
        texts.extend(fixture.texts_in(work).await);
        assert!(texts.values().any(|found| *found == text), "{polls} polls");
    }
}

/// Trash::trash; Trash::purge.
pub async fn each_folder_has_a_trash_of_its_own(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let work = fixture.folder(alice, "Work").await;
    let original = fixture.deliver(alice, noise(SIZES[1], 3)).await;
    let text = fixture.read(alice, original).await;
    let copy = fixture.plan_copy(original);
    fixture.copy(alice.inbox(), copy.clone(), work).await;

    for (folder, id) in [(alice.inbox(), original), (work, copy.id)] {
        let store = fixture.store();
        let trashed = store.trash(folder, vec![id], TRASH_TIMES, STORE_TIMEOUT);
        assert_eq!(trashed.await.unwrap().count(), 1);
    }
    let purged = fixture.store().purge(alice.inbox(), Purge::All).await;
    assert_eq!(purged.unwrap().messages, 1);
    fixture.crash().await;

    let store = fixture.store();
    let [entry] = &store.list_trash(work, None, 10).await.unwrap()[..] else {
        panic!("the trash has one message");
    };
    assert_eq!(entry.attributes, copy.attributes);
    let body = store.open_trashed(work, entry.key).await.unwrap();
    assert_same_octets(&drain(body).await.unwrap(), &text);
}

/// Accounts::remove_account.
pub async fn the_folders_of_a_removed_account_go_with_it(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let work = fixture.folder(alice, "Work").await;
    let validity = fixture.view_of(work).await.validity();
    let both = vec![owner(alice), owner(bob)];
    let shared = fixture.deliver_to(both, noise(SIZES[1], 4)).await;
    let copy = fixture.plan_copy(shared);
    fixture.copy(alice.inbox(), copy.clone(), work).await;

    remove_account(&fixture, "alice").await;
    fixture.crash().await;

    let store = fixture.store();
    folders(&*store).begin_uids(NOW).await.unwrap();
    assert_eq!(store.list(work).await.unwrap(), []);
    assert_eq!(kind(store.open(work, copy.id).await), ErrorKind::Missing);
    let opened = folders(&*store).open_folder(work).await;
    assert_eq!(kind(opened), ErrorKind::Missing);
    assert_same_octets(&fixture.read(bob, shared).await, &noise(SIZES[1], 4));

    let successor = fixture.account("alice").await;
    let namesake = fixture
        .view_of(fixture.folder(successor, "Work").await)
        .await;
    assert_eq!(ids_of(&namesake), []);
    assert_ne!(namesake.validity(), validity);
}

/// MailFolders::create_folder; OpenFolder::refresh.
pub async fn another_node_finds_a_new_folder_with_the_same_uids(fixture: Fixture) {
    let [_, other] = fixture.two_nodes().await;
    let alice = fixture.account("alice").await;
    let work = fixture.folder(alice, "Work").await;
    fixture.deliver_to(owners_in(work), hello()).await;
    let view = fixture.view_of(work).await;

    let list = FolderList::read(&*other, alice, ReadScope::Local).await;
    assert_eq!(list.unwrap().find_all(&"Work".parse().unwrap()), [work]);
    let there = folders(&*other).open_folder(work).await.unwrap().latest();
    assert_eq!(there.validity(), view.validity());
    assert_eq!(there.messages(), view.messages());
    assert_ne!(fixture.view(alice).await.validity(), view.validity());
}

/// MailFolders::create_folder; MailFolders::copy_rows: a full store.
pub async fn a_full_store_creates_folders_and_copies_rows(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let original = fixture.deliver(alice, hello()).await;
    fixture.open_inbox(alice).await;
    fixture.exhaust().await;

    let work = fixture.folder(alice, "Work").await;

    let copies = RowCopies {
        source: alice.inbox(),
        target: work,
        messages: vec![fixture.plan_copy(original)],
    };
    let mut expected = Vec::new();
    let store = fixture.store();
    for _ in 0..2 {
        if let Some(copying) = folders(&*store).copy_rows(copies.clone()) {
            copying.await.unwrap();
            expected = vec![copies.messages[0].id];
        }
    }
    assert_eq!(ids_of(&fixture.view_of(work).await), expected);
}
