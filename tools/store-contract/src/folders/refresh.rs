//! Tests of refreshes: which messages a view has, and with which UIDs.

use cassmail_mail::{AccountId, Attributes, Delivery, FolderView, Owner};
use cassmail_store::ErrorKind;

use super::{
    MAX_POLLS, add, assert_extends, assert_follows, flags, flags_of, folders, ids_of, owner_with,
    uid_of, uploaded,
};
use crate::Fixture;
use crate::fixture::{CLOSING, cancelled_after, kind, submit, submit_as};
use crate::samples::{STORE_TIMEOUT, address, delivery, hello, owner, owner_named};

/// More than the embedded store changes in one step, or remembers one by one for an open folder.
const MANY_MESSAGES: usize = 4500;

/// MailFolders::open_folder.
pub async fn an_opened_folder_has_the_listed_messages_in_the_order_of_their_ids(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let imported = Owner {
        uidl: "of-another-server".parse().ok(),
        ..owner(alice)
    };
    let owners = [owner(alice), owner_named(alice, "a@example.org"), imported];
    let ids = [fixture.mint(), fixture.mint(), fixture.mint()];

    for ((id, owner), surrogate_size) in
        ids.into_iter().rev().zip(owners).zip([None, Some(9), None])
    {
        let delivery = Delivery {
            surrogate_size,
            ..delivery(id, vec![owner])
        };
        let stored = submit_as(&*fixture.store(), id, &[hello()], delivery).await;
        stored.unwrap();
    }
    let listed = fixture.list(alice).await;

    let view = fixture.view(alice).await;
    assert_eq!(ids_of(&view), ids);
    for (message, entry) in view.messages().iter().zip(&listed) {
        assert_eq!(&message.entry, entry);
        assert_eq!(message.attributes, Attributes::of_new_mail());
        assert!(message.uid < view.uid_next());
    }
    assert_eq!(fixture.list(alice).await, listed, "POP3 sees no change");
    assert_eq!(ids_of(&fixture.view(bob).await), []);
}

/// OpenFolder::refresh, Promise: no later view adds a UID below UIDNEXT.
pub async fn late_mail_with_an_old_id_gets_a_new_uid(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let late = fixture.mint();
    let first = fixture.deliver(alice, hello()).await;
    let inbox = fixture.open_inbox(alice).await;
    let before = inbox.latest();

    let stored = submit(&*fixture.store(), late, &[hello()], vec![owner(alice)]).await;
    stored.unwrap();

    let after = inbox.refresh().await.unwrap();
    assert_eq!(ids_of(&after), [first, late]);
    assert_extends(&before, &after);
    assert_eq!(fixture.ids(alice).await, [late, first]);
}

/// OpenFolder::refresh, Retry.
pub async fn a_repeated_refresh_changes_no_uid(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    fixture.deliver_many(alice, 3).await;
    let inbox = fixture.open_inbox(alice).await;
    let before = inbox.latest();

    let after = inbox.refresh().await.unwrap();
    assert_eq!(after.messages(), before.messages());
    assert_eq!(after.uid_next(), before.uid_next());
}

/// OpenFolder::refresh, Promise: it has none whose removal was acknowledged.
pub async fn a_removed_message_leaves_the_view_with_its_keywords(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = fixture.deliver_many(alice, 3).await;
    fixture.change_flags(alice, &ids[1..2], add("Work")).await;
    let inbox = fixture.open_inbox(alice).await;
    let before = inbox.latest();

    let never_shown = fixture.deliver(alice, hello()).await;
    fixture.remove(alice, &[ids[1], never_shown]).await;

    let after = inbox.refresh().await.unwrap();
    assert_eq!(ids_of(&after), [ids[0], ids[2]]);
    assert_follows(&before, &after);
    assert!(before.has_keyword("work") && !after.has_keyword("work"));
}

/// OpenFolder::refresh, Promise: UIDs are durable.
pub async fn uids_stay_after_a_crash_and_a_restart(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    // Numbered again, these two would change places.
    let late = fixture.mint();
    fixture.deliver(alice, hello()).await;
    fixture.view(alice).await;
    let stored = submit(&*fixture.store(), late, &[hello()], vec![owner(alice)]).await;
    stored.unwrap();
    let before = fixture.view(alice).await;

    fixture.crash().await;
    assert_extends(&before, &fixture.view(alice).await);

    fixture.reopen().await;
    assert_extends(&before, &fixture.view(alice).await);
}

/// OpenFolder::refresh, Promise: UIDNEXT never falls, and a UID never names another message.
pub async fn an_emptied_folder_gives_no_uid_again(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = fixture.deliver_many(alice, 3).await;
    let full = fixture.view(alice).await;

    fixture.remove(alice, &ids).await;
    fixture.crash().await;
    let empty = fixture.view(alice).await;
    assert_eq!(ids_of(&empty), []);
    assert_follows(&full, &empty);

    let id = fixture.deliver(alice, hello()).await;
    let refilled = fixture.view(alice).await;
    assert_eq!(ids_of(&refilled), [id]);
    assert_follows(&empty, &refilled);
}

/// OpenFolder::refresh, Promise: a client that saw a message go never gets its UID back. A store
/// may also keep the ID removed, but the view agrees with the listing.
pub async fn an_imported_id_that_is_removed_and_stored_again_is_new_mail(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    let inbox = fixture.open_inbox(alice).await;

    for is_removal_seen in [false, true] {
        fixture.change_flags(alice, &[id], add("Old")).await;
        let before = inbox.refresh().await.unwrap();
        fixture.remove(alice, &[id]).await;
        if is_removal_seen {
            assert_eq!(ids_of(&inbox.refresh().await.unwrap()), []);
        }

        let owners = vec![owner_with(alice, uploaded("New"))];
        let stored = submit(&*fixture.store(), id, &[hello()], owners).await;
        stored.unwrap();

        let after = inbox.refresh().await.unwrap();
        assert_eq!(ids_of(&after), fixture.ids(alice).await);
        for message in after.messages() {
            assert!(message.uid >= before.uid_next());
            assert_eq!(message.attributes, uploaded("New"));
        }
    }
}

/// OpenFolder::refresh, Promise, for a session that was idle during an import.
pub async fn a_refresh_after_thousands_of_changes_has_them_all(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let first = fixture.deliver(alice, hello()).await;
    let inbox = fixture.open_inbox(alice).await;
    let before = inbox.latest();

    let many = fixture.deliver_many(alice, MANY_MESSAGES).await;
    let delivered = inbox.refresh().await.unwrap();
    assert!(ids_of(&delivered) == [&[first][..], &many].concat());
    assert_extends(&before, &delivered);

    fixture.change_flags(alice, &many, add("\\Seen")).await;
    let flagged = inbox.refresh().await.unwrap();
    assert!(flags_of(&flagged)[1..] == vec![flags("\\Seen"); MANY_MESSAGES]);
    assert_extends(&delivered, &flagged);

    fixture.remove(alice, &many).await;
    let emptied = inbox.refresh().await.unwrap();
    assert_eq!(emptied.messages(), before.messages());
    assert_follows(&flagged, &emptied);
}

/// OpenFolder::refresh, Cancel: the next refresh has the changes that the cancelled one had found.
pub async fn a_cancelled_refresh_loses_no_change(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    fixture.deliver_many(alice, 2).await;
    let inbox = fixture.open_inbox(alice).await;

    for polls in 0..MAX_POLLS {
        let before = inbox.latest();
        let old = ids_of(&before);
        fixture.remove(alice, &old[..1]).await;
        fixture.change_flags(alice, &old[1..2], add("Work")).await;
        fixture.deliver_many(alice, 2).await;

        cancelled_after(polls, inbox.refresh()).await;
        let between = inbox.latest();
        assert_follows(&before, &between);

        let after = inbox.refresh().await.unwrap();
        assert_eq!(ids_of(&after), fixture.ids(alice).await);
        assert_eq!(flags_of(&after)[0], flags("Work"));
        assert_follows(&between, &after);
    }
}

/// MailFolders::open_folder, Cancel.
pub async fn a_cancelled_opening_disturbs_no_other_session(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let inbox = fixture.open_inbox(alice).await;
    let store = fixture.store();

    for polls in 0..MAX_POLLS {
        let before = inbox.latest();
        fixture.deliver(alice, hello()).await;
        cancelled_after(polls, folders(&*store).open_folder(alice.inbox())).await;

        let after = inbox.refresh().await.unwrap();
        assert_eq!(ids_of(&after), fixture.ids(alice).await);
        assert_extends(&before, &after);
    }
}

/// OpenFolder::refresh, Crash: only UIDs that no view had may be lost.
pub async fn a_crash_during_a_refresh_keeps_the_uids_that_were_shown(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;

    for polls in 0..MAX_POLLS {
        let inbox = fixture.open_inbox(alice).await;
        let id = fixture.deliver(alice, hello()).await;
        cancelled_after(polls, inbox.refresh()).await;
        let shown = FolderView::clone(&inbox.latest());
        fixture.crash().await;

        let after = fixture.view(alice).await;
        assert!(uid_of(&after, id).is_some());
        assert_extends(&shown, &after);
    }
}

/// OpenFolder::refresh, Errors: a client would take an empty view for removed mail.
pub async fn the_folder_of_a_removed_or_unknown_account_is_missing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    fixture.deliver(alice, hello()).await;
    let inbox = fixture.open_inbox(alice).await;

    let store = fixture.store();
    let removal = store.remove_account(address("alice@example.org"));
    removal.await.unwrap();

    for _ in 0..2 {
        assert_eq!(kind(inbox.refresh().await), ErrorKind::Missing);
    }
    for account in [alice, AccountId::of(&address("nobody@example.org"), 1)] {
        let opened = folders(&*store).open_folder(account.inbox()).await;
        assert_eq!(kind(opened), ErrorKind::Missing);
    }
}

/// The promises of begin_uids, refresh and change_flags: owners can use IMAP to make room.
pub async fn a_full_store_gives_durable_uids_and_flags(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = fixture.deliver_many(alice, 2).await;
    fixture.exhaust().await;

    let inbox = fixture.open_inbox(alice).await;
    fixture.change_flags(alice, &ids, add("\\Deleted")).await;
    let before = inbox.refresh().await.unwrap();
    assert_eq!(flags_of(&before), vec![flags("\\Deleted"); 2]);

    fixture.relieve().await;
    fixture.crash().await;
    assert_eq!(fixture.view(alice).await.messages(), before.messages());
}

/// OpenFolder::refresh, Promise: a client would delete its copy of a message that is not listed.
pub async fn a_message_with_a_damaged_body_stays_in_the_view(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    fixture.damage().await;
    assert_eq!(ids_of(&fixture.view(alice).await), [id]);
}

/// Store::close, with a folder that is still open.
pub async fn a_closed_store_refuses_the_verbs_of_folders(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    let inbox = fixture.open_inbox(alice).await;

    let store = fixture.store();
    store.close().await.unwrap();

    let folders = folders(&*store);
    let changing = folders.change_flags(alice.inbox(), vec![id], add("Work"), STORE_TIMEOUT);
    assert_eq!(kind(changing.await), CLOSING);
    assert_eq!(kind(folders.open_folder(alice.inbox()).await), CLOSING);
    assert_eq!(kind(folders.attributes(alice.inbox(), id).await), CLOSING);
    assert_eq!(kind(inbox.refresh().await), CLOSING);
}
