//! Tests of repeated commits: a sender, or cassmail itself, repeats a message if the outcome is
//! unknown.

use bytes::Bytes;
use cassmail_mail::MessageId;
use cassmail_store::{ErrorKind, StoreResult};

use crate::Fixture;
use crate::fixture::{cancelled_after, kind, submit, together};
use crate::samples::{STORE_TIMEOUT, assert_same_octets, cut, delivery, hello, noise, owner, text};

/// MessageWriter::commit, Retry: a receipt, and nothing changes.
pub async fn a_repeated_commit_changes_nothing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for body in [Bytes::new(), hello(), text(100_000), noise(300_000, 1)] {
        let id = fixture.deliver(alice, body.clone()).await;
        let before = fixture.list(alice).await;
        let again = submit(&*fixture.store(), id, &[body], vec![owner(alice)]).await;
        assert_eq!(again.unwrap(), id);
        assert_eq!(fixture.list(alice).await, before);
    }
}

/// MessageWriter::commit, Retry: a repetition with an additional owner lists no second copy. That
/// owner may get the message, since a store cannot always tell this from an interrupted commit.
pub async fn a_repeated_commit_with_another_owner_duplicates_nothing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let id = fixture.deliver(alice, hello()).await;

    let owners = vec![owner(alice), owner(bob)];
    let again = submit(&*fixture.store(), id, &[hello()], owners).await;

    assert_eq!(again.unwrap(), id);
    assert_eq!(fixture.ids(alice).await, [id]);
    assert!([id].starts_with(&fixture.ids(bob).await));
}

/// MessageWriter::commit, Retry: it does not matter how the body is cut into pieces.
pub async fn a_repeated_commit_may_have_other_pieces(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let body = noise(400_000, 1);
    let id = fixture.deliver(alice, body.clone()).await;
    for octets in [1000, 77_777, 262_144] {
        let pieces = cut(&body, octets);
        let again = submit(&*fixture.store(), id, &pieces, vec![owner(alice)]).await;
        assert_eq!(again.unwrap(), id);
    }
    assert_eq!(fixture.ids(alice).await, [id]);
    assert_same_octets(&fixture.read(alice, id).await, &body);
}

/// MessageWriter::commit, Retry: another body is a conflict, and the first one stays.
pub async fn a_commit_of_another_body_is_a_conflict(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for size in [100, 10_000, 300_000] {
        let body = noise(size, 1);
        let mut last_differs = body.to_vec();
        last_differs[size - 1] ^= 1;
        let longer = [&body[..], b"x"].concat();
        let shorter = body.slice(..size - 1);
        let id = fixture.deliver(alice, body.clone()).await;
        for other in [last_differs.into(), longer.into(), shorter, Bytes::new()] {
            let again = submit(&*fixture.store(), id, &[other], vec![owner(alice)]).await;
            assert_eq!(kind(again), ErrorKind::Conflict);
            assert_same_octets(&fixture.read(alice, id).await, &body);
        }
    }
    assert_eq!(fixture.ids(alice).await.len(), 3);
}

/// MessageWriter::commit, Retry: it is not listed again for owners who removed it, even with so
/// much other mail that the store puts new mail elsewhere.
pub async fn a_repeated_commit_does_not_restore_a_removed_message(mut fixture: Fixture) {
    const OTHER_MESSAGES: usize = 64;
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let owners = vec![owner(alice), owner(bob)];
    let id = fixture.mint_foreign();
    let first = submit(&*fixture.store(), id, &[hello()], owners.clone()).await;
    assert_eq!(first.unwrap(), id);

    let mut removed = vec![id];
    for _ in 0..OTHER_MESSAGES {
        removed.push(fixture.deliver(alice, hello()).await);
    }
    fixture.remove(alice, &removed).await;

    for _ in 0..2 {
        let again = submit(&*fixture.store(), id, &[hello()], owners.clone()).await;
        assert_eq!(again.unwrap(), id);
        assert!(fixture.list(alice).await.is_empty());
        assert_eq!(fixture.ids(bob).await, [id]);
        fixture.reopen().await;
    }
    assert!(fixture.list(alice).await.is_empty());
}

/// MessageWriter::commit, Retry: also after a restart.
pub async fn a_commit_can_be_repeated_after_reopening(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let body = text(50_000);
    let id = fixture.deliver(alice, body.clone()).await;
    fixture.reopen().await;
    repeats(&fixture, id, body.clone()).await.unwrap();
    assert_eq!(
        kind(repeats(&fixture, id, hello()).await),
        ErrorKind::Conflict
    );
    fixture.crash().await;
    repeats(&fixture, id, body).await.unwrap();
    assert_eq!(
        kind(repeats(&fixture, id, hello()).await),
        ErrorKind::Conflict
    );
    assert_eq!(fixture.ids(alice).await, [id]);
}

/// MessageWriter::commit, Cancel, then Retry: in the end it is listed once.
pub async fn a_cancelled_commit_can_be_repeated(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let mut ids = Vec::new();
    for polls in 0..8 {
        let id = fixture.mint();
        let mut writer = fixture.store().begin(id).await.unwrap();
        writer.write(hello()).await.unwrap();
        let commit = writer.commit(delivery(id, vec![owner(alice)]), STORE_TIMEOUT);
        let _ = cancelled_after(polls, commit).await;
        repeats(&fixture, id, hello()).await.unwrap();
        ids.push(id);
        assert_eq!(fixture.ids(alice).await, ids);
    }
}

/// MessageWriter::commit, Retry: also while the first one is still running.
pub async fn two_commits_of_one_message_at_once_list_it_once(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for body in [hello(), noise(300_000, 1)] {
        let id = fixture.mint();
        let commits = (0..4).map(|_| {
            let (store, body) = (fixture.store(), body.clone());
            async move { submit(&*store, id, &[body], vec![owner(alice)]).await }
        });
        for committed in together(commits).await {
            assert_eq!(committed.unwrap(), id);
        }
        let listed = fixture.ids(alice).await;
        assert_eq!(listed.iter().filter(|&&listed| listed == id).count(), 1);
        assert_same_octets(&fixture.read(alice, id).await, &body);
    }
}

/// MessageWriter::commit, Retry: the bodies of conflicts and repetitions belong to no account.
pub async fn repetitions_do_not_disturb_the_first_body(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let body = noise(300_000, 1);
    let id = fixture.deliver(alice, body.clone()).await;
    repeats(&fixture, id, body.clone()).await.unwrap();
    let other = repeats(&fixture, id, noise(300_000, 2)).await;
    assert_eq!(kind(other), ErrorKind::Conflict);
    fixture.reopen().await;
    assert_same_octets(&fixture.read(alice, id).await, &body);
    fixture.remove(alice, &[id]).await;
    fixture.reopen().await;
    assert!(fixture.list(alice).await.is_empty());
}

/// Commits a body for alice under an id.
async fn repeats(fixture: &Fixture, id: MessageId, body: Bytes) -> StoreResult<MessageId> {
    let alice = fixture.account("alice").await;
    submit(&*fixture.store(), id, &[body], vec![owner(alice)]).await
}
