//! Tests of flags and dates.

use cassmail_mail::{
    Attributes, FlagChange, Flags, MAX_KEYWORD_LENGTH, MAX_KEYWORDS, SystemFlag, UnixTime,
};
use cassmail_store::ErrorKind;
use cassmail_store::trash::TrashTimes;

use super::{
    MAX_POLLS, add, assert_extends, flags, flags_of, folders, ids_of, owner_with, uploaded,
};
use crate::Fixture;
use crate::fixture::{cancelled_after, kind, submit, together};
use crate::samples::{STORE_TIMEOUT, address, hello, noise};

/// Owner::attributes; MailFolders::attributes.
pub async fn attributes_of_a_commit_are_durable_and_in_the_view(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let only_flags = Attributes {
        flags: flags("\\Draft"),
        ..Attributes::of_new_mail()
    };
    let given = [uploaded("\\Seen $Forwarded"), uploaded(""), only_flags];
    for (attributes, size) in given.iter().zip([300_000, 1000, 1000]) {
        let owners = vec![owner_with(alice, attributes.clone())];
        fixture.deliver_to(owners, noise(size, 1)).await;
    }
    fixture.crash().await;

    let view = fixture.view(alice).await;
    assert_eq!(view.messages().len(), given.len());
    for (message, attributes) in view.messages().iter().zip(given) {
        let id = message.entry.id;
        assert_eq!(message.attributes, attributes);
        assert_eq!(fixture.attributes(alice, id).await, attributes);
        assert!(fixture.read(alice, id).await.starts_with(&hello()));
    }
}

/// MessageWriter::commit, Retry.
pub async fn a_repeated_commit_keeps_the_uid_and_later_flags(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let owners = vec![owner_with(alice, uploaded("\\Draft"))];
    let id = fixture.deliver_to(owners.clone(), hello()).await;
    let replacement = FlagChange::Replace(flags("\\Seen"));
    fixture.change_flags(alice, &[id], replacement).await;
    let before = fixture.view(alice).await;

    let repeated = submit(&*fixture.store(), id, &[hello()], owners).await;
    repeated.unwrap();

    assert_eq!(fixture.view(alice).await.messages(), before.messages());
}

/// MailFolders::change_flags, Promise and Retry; OpenFolder::refresh, Promise.
pub async fn a_change_of_flags_concerns_only_its_flags_and_messages(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let owners = vec![owner_with(alice, uploaded("\\Seen Home"))];
    let id = fixture.deliver_to(owners, hello()).await;
    fixture.deliver(alice, hello()).await;
    let inbox = fixture.open_inbox(alice).await;
    let first = inbox.latest();

    for (change, expected) in [
        (add("\\Flagged Work"), "\\Flagged \\Seen Home Work"),
        (FlagChange::Remove(flags("\\Seen HOME")), "\\Flagged Work"),
        (FlagChange::Replace(flags("\\Draft Later")), "\\Draft Later"),
        (FlagChange::Replace(flags("")), ""),
    ] {
        for _ in 0..2 {
            fixture.change_flags(alice, &[id], change.clone()).await;

            let view = inbox.refresh().await.unwrap();
            assert_eq!(flags_of(&view), [flags(expected), flags("")]);
            assert_eq!(fixture.attributes(alice, id).await, uploaded(expected));
            assert_extends(&first, &view);
        }
    }
}

/// MailFolders::change_flags, Promise: durable, also for a message that has no UID yet.
pub async fn the_most_flags_that_a_message_can_have_survive_a_crash(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let numbered = fixture.deliver(alice, hello()).await;
    fixture.view(alice).await;
    let unnumbered = fixture.deliver(alice, hello()).await;

    let keywords = (0..MAX_KEYWORDS).map(|number| format!("{number:K>MAX_KEYWORD_LENGTH$}"));
    let mut names: Vec<_> = keywords.collect();
    names.extend(SystemFlag::ALL.map(|flag| flag.name().to_owned()));
    let change = add(&names.join(" "));
    fixture
        .change_flags(alice, &[numbered, unnumbered], change)
        .await;
    fixture.crash().await;

    let found = flags_of(&fixture.view(alice).await);
    let spellings: Vec<_> = found.iter().map(Flags::to_string).collect();
    assert!(spellings == vec![flags(&names.join(" ")).to_string(); 2]);
}

/// MailFolders::change_flags, Promise: also if others change them at the same time.
pub async fn changes_of_other_flags_at_the_same_time_are_all_kept(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = fixture.deliver_many(alice, 10).await;
    let inbox = fixture.open_inbox(alice).await;
    fixture.change_flags(alice, &ids, add("Old Kept")).await;

    let added = ["\\Seen", "\\Answered", "One", "Two", "Three"];
    let changes = added.map(add).into_iter();
    let changes = changes.chain([FlagChange::Remove(flags("Old"))]);
    together(changes.map(|change| {
        let store = fixture.store();
        let ids = ids.clone();
        async move {
            let changing = folders(&*store).change_flags(alice.inbox(), ids, change, STORE_TIMEOUT);
            changing.await.unwrap();
        }
    }))
    .await;

    let expected = flags(&format!("Kept {}", added.join(" ")));
    let view = inbox.refresh().await.unwrap();
    assert_eq!(flags_of(&view), vec![expected; ids.len()]);
}

/// MailFolders::change_flags, Promise: they are no error, and stay unlisted.
pub async fn flags_for_ids_that_are_not_listed_list_nothing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let kept = fixture.deliver(alice, hello()).await;
    let removed = fixture.deliver(alice, hello()).await;
    let of_bob = fixture.deliver(bob, hello()).await;
    let inbox = fixture.open_inbox(alice).await;
    fixture.remove(alice, &[removed]).await;

    let ids = [removed, kept, of_bob, fixture.mint(), kept];
    fixture.change_flags(alice, &ids, add("Work")).await;
    fixture.change_flags(alice, &[], add("Home")).await;

    let view = inbox.refresh().await.unwrap();
    assert_eq!(ids_of(&view), [kept]);
    assert_eq!(flags_of(&view), [flags("Work")]);
    assert_eq!(fixture.ids(alice).await, [kept]);
    assert_eq!(flags_of(&fixture.view(bob).await), [flags("")]);
}

/// MailFolders::change_flags, Crash and Cancel.
pub async fn after_an_interruption_a_message_has_the_old_flags_or_the_new(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = fixture.deliver_many(alice, 3).await;
    let old = flags("\\Seen Old");
    let new = flags("\\Flagged New");

    for polls in 0..MAX_POLLS {
        fixture.view(alice).await;
        let reset = FlagChange::Replace(old.clone());
        fixture.change_flags(alice, &ids, reset).await;

        let store = fixture.store();
        let change = FlagChange::Replace(new.clone());
        let changing =
            folders(&*store).change_flags(alice.inbox(), ids.clone(), change, STORE_TIMEOUT);
        let is_acknowledged = matches!(cancelled_after(polls, changing).await, Some(Ok(())));
        fixture.crash().await;

        let view = fixture.view(alice).await;
        assert_eq!(ids_of(&view), ids);
        for found in flags_of(&view) {
            assert!(
                found == new || (found == old && !is_acknowledged),
                "{found}"
            );
        }
    }
}

/// Owner::attributes; MailFolders::change_flags.
pub async fn each_owner_of_a_shared_message_has_their_own_flags(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let owners = vec![
        owner_with(alice, uploaded("Work")),
        owner_with(bob, Attributes::of_new_mail()),
    ];
    let id = fixture.deliver_to(owners, hello()).await;
    let of_bob = fixture.view(bob).await;

    fixture.change_flags(alice, &[id], add("\\Seen")).await;
    assert_eq!(fixture.attributes(alice, id).await, uploaded("\\Seen Work"));
    assert_eq!(fixture.attributes(bob, id).await, Attributes::of_new_mail());

    fixture.remove(alice, &[id]).await;
    assert_eq!(fixture.view(bob).await.messages(), of_bob.messages());
}

/// TrashEntry::attributes.
pub async fn a_trashed_message_leaves_the_view_and_keeps_its_attributes(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let owners = vec![owner_with(alice, uploaded("Work"))];
    let id = fixture.deliver_to(owners, hello()).await;
    let inbox = fixture.open_inbox(alice).await;
    fixture.change_flags(alice, &[id], add("\\Seen")).await;

    let times = TrashTimes {
        removed_at: UnixTime::from_secs(1_700_000_000),
        kept_until: UnixTime::from_secs(1_701_000_000),
    };
    let store = fixture.store();
    let moved = store.trash(alice.inbox(), vec![id], times, STORE_TIMEOUT);
    assert_eq!(moved.await.unwrap().count(), 1);
    fixture.change_flags(alice, &[id], add("TooLate")).await;
    assert_eq!(ids_of(&inbox.refresh().await.unwrap()), []);

    fixture.crash().await;
    let trashed = fixture.store().list_trash(alice.inbox(), None, 10).await;
    let [entry] = &trashed.unwrap()[..] else {
        panic!("the trash has one message");
    };
    assert_eq!(entry.attributes, uploaded("\\Seen Work"));
}

/// MailFolders::attributes, Errors.
pub async fn the_attributes_of_a_message_that_is_not_listed_are_missing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let removed = fixture.deliver(alice, hello()).await;
    let of_bob = fixture.deliver(bob, hello()).await;
    fixture.remove(alice, &[removed]).await;

    let store = fixture.store();
    for id in [removed, of_bob, fixture.mint()] {
        let attributes = folders(&*store).attributes(alice.inbox(), id).await;
        assert_eq!(kind(attributes), ErrorKind::Missing);
    }

    let removal = store.remove_account(address("bob@example.org"));
    removal.await.unwrap();
    let attributes = folders(&*store).attributes(bob.inbox(), of_bob).await;
    assert_eq!(kind(attributes), ErrorKind::Missing);
}

/// MailFolders::renumber, Promise and Retry.
pub async fn a_renumbered_message_arrives_again_with_its_attributes(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let attributes = uploaded("\\Seen Work");
    let owners = vec![owner_with(alice, attributes.clone())];
    let renumbered = fixture.deliver_to(owners, hello()).await;
    let other = fixture.deliver(alice, hello()).await;
    let inbox = fixture.open_inbox(alice).await;
    let before = inbox.latest();

    let store = fixture.store();
    for _ in 0..2 {
        let ids = vec![renumbered, fixture.mint()];
        folders(&*store).renumber(alice.inbox(), ids).await.unwrap();
    }

    let after = inbox.refresh().await.unwrap();
    assert_eq!(ids_of(&after), [other, renumbered]);
    assert_eq!(after.messages()[0], before.messages()[1]);
    assert!(after.messages()[1].uid >= before.uid_next());
    assert_eq!(after.messages()[1].attributes, attributes);

    drop(inbox);
    fixture.crash().await;
    assert_eq!(fixture.view(alice).await.messages(), after.messages());
}
