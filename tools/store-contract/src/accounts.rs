//! Tests of accounts and their generations.

use std::num::NonZeroU64;

use cassmail_mail::AccountId;
use cassmail_store::directory::{AccountState, AddressEntry, Bound, Credentials, Profile, Quota};
use cassmail_store::{ErrorKind, NewAccount};

use crate::Fixture;
use crate::addresses::{put_alias, resolve};
use crate::fixture::{cancelled_after, credentials, kind, new_account, submit, together};
use crate::samples::{STORE_TIMEOUT, address, delivery, hello, noise, owner, text};

/// Accounts::create_account: enabled, with an empty maildrop.
pub async fn a_new_account_is_enabled_and_empty(fixture: Fixture) {
    let new = new_account("alice@example.org", "first");
    let alice = fixture.store().create_account(new.clone()).await.unwrap();
    let (profile, found) = fixture.store().account(alice).await.unwrap().unwrap();
    let expected = Profile::new(new.address, new.created_at);
    assert_eq!(profile, expected);
    assert_eq!(found, new.credentials);
    assert!(fixture.list(alice).await.is_empty());
}

/// Accounts::create_account: a disabled account never exists in another state, not even for a
/// moment.
pub async fn a_new_account_has_the_requested_state_and_quota(fixture: Fixture) {
    let new = NewAccount {
        state: AccountState::Disabled,
        quota: Quota {
            octets: Some(Bound::At(NonZeroU64::MIN)),
            ..Quota::default()
        },
        awaits_import: true,
        ..new_account("alice@example.org", "first")
    };
    let alice = fixture.store().create_account(new.clone()).await.unwrap();
    let (profile, _) = fixture.store().account(alice).await.unwrap().unwrap();
    assert_eq!(profile, new.profile());
}

/// Accounts::create_account: ids are derived from address and generation, so two nodes create the
/// same one.
pub async fn an_account_id_depends_on_address_and_generation(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    assert_eq!(alice, AccountId::of(&address("alice@example.org"), 1));
}

/// Accounts::create_account, Retry.
pub async fn creating_again_with_the_same_credentials_returns_the_same_account(fixture: Fixture) {
    let first = fixture.account("alice").await;
    fixture.deliver(first, hello()).await;
    let second = fixture.account("alice").await;
    assert_eq!(first, second);
    assert_eq!(fixture.ids(first).await.len(), 1);
}

/// Accounts::create_account, Errors.
pub async fn creating_again_with_other_credentials_is_a_conflict(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let other = new_account("alice@example.org", "second");
    let created = fixture.store().create_account(other).await;
    assert_eq!(kind(created), ErrorKind::Conflict);
    assert!(credentials_of(&fixture, alice).await == Some(credentials("first")));
}

/// Accounts::create_account, Errors.
pub async fn creating_an_account_at_an_alias_is_a_conflict(fixture: Fixture) {
    put_alias(&fixture, "alice", &["bob@example.org"]).await;
    let new = new_account("alice@example.org", "first");
    let created = fixture.store().create_account(new).await;
    assert_eq!(kind(created), ErrorKind::Conflict);
    let entry = resolve(&fixture, "alice@example.org").await;
    assert!(matches!(entry, Some(AddressEntry::Alias { .. })));
}

/// Accounts::create_account, Cancel.
pub async fn a_cancelled_creation_can_be_repeated(fixture: Fixture) {
    for polls in 0..4 {
        let text = format!("user{polls}@example.org");
        let store = fixture.store();
        let creation = store.create_account(new_account(&text, "first"));
        let _ = cancelled_after(polls, creation).await;
        let again = store.create_account(new_account(&text, "first")).await;
        assert_eq!(again.unwrap(), AccountId::of(&address(&text), 1));
    }
}

/// Accounts::create_account, Retry: also while the first call is still running.
pub async fn two_equal_creations_at_once_create_one_account(fixture: Fixture) {
    let creations = (0..2).map(|_| {
        let store = fixture.store();
        async move {
            let new = new_account("alice@example.org", "first");
            store.create_account(new).await
        }
    });
    for created in together(creations).await {
        let only = AccountId::of(&address("alice@example.org"), 1);
        assert_eq!(created.unwrap(), only);
    }
}

/// Accounts::create_account: many accounts that are created at once all exist.
pub async fn many_accounts_created_at_once_all_exist(fixture: Fixture) {
    let ids = fixture.accounts(100).await;
    for id in ids {
        assert!(fixture.store().account(id).await.unwrap().is_some());
    }
}

/// Accounts: an address that is created again belongs to a new account, and starts empty.
pub async fn a_re_created_address_starts_empty(fixture: Fixture) {
    let first = fixture.account("alice").await;
    fixture.deliver(first, hello()).await;
    remove_account(&fixture, "alice").await;
    let second = fixture.account("alice").await;
    assert_ne!(first, second);
    assert!(fixture.list(second).await.is_empty());
    assert!(fixture.list(first).await.is_empty());
    let mail = fixture.deliver(second, hello()).await;
    assert_eq!(fixture.ids(second).await, [mail]);
    assert!(fixture.list(first).await.is_empty());
}

/// Accounts: generations only grow, also when the address was an alias in between.
pub async fn generations_only_grow(fixture: Fixture) {
    fixture.account("alice").await;
    remove_account(&fixture, "alice").await;
    assert_eq!(generation(&fixture, "alice").await, 1);
    put_alias(&fixture, "alice", &["bob@example.org"]).await;
    assert_eq!(generation(&fixture, "alice").await, 1);
    let alias = address("alice@example.org");
    fixture.store().remove_alias(alias.clone()).await.unwrap();
    assert_eq!(generation(&fixture, "alice").await, 1);
    assert_eq!(fixture.account("alice").await, AccountId::of(&alias, 2));
    remove_account(&fixture, "alice").await;
    assert_eq!(fixture.account("alice").await, AccountId::of(&alias, 3));
}

/// Accounts::remove_account, Promise: no login succeeds.
pub async fn a_removed_account_cannot_be_found(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    remove_account(&fixture, "alice").await;
    assert!(fixture.store().account(alice).await.unwrap().is_none());
    let entry = resolve(&fixture, "alice@example.org").await;
    assert_eq!(entry, Some(AddressEntry::Removed { generation: 1 }));
}

/// Accounts::remove_account with Maildrops::list: an account that does not exist has no messages.
pub async fn a_removed_account_has_no_messages(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    remove_account(&fixture, "alice").await;
    assert!(fixture.list(alice).await.is_empty());
    let opened = fixture.store().open(alice.inbox(), id).await;
    assert_eq!(kind(opened), ErrorKind::Missing);
}

/// Accounts::remove_account, Promise: no mail is delivered, not even a message that was being
/// received.
pub async fn nothing_is_delivered_to_a_removed_account(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    remove_account(&fixture, "alice").await;
    let owners = vec![owner(alice), owner(bob)];
    let id = fixture.deliver_to(owners, hello()).await;
    assert!(fixture.list(alice).await.is_empty());
    assert_eq!(fixture.ids(bob).await, [id]);
    let again = fixture.account("alice").await;
    assert!(fixture.list(again).await.is_empty());
}

/// MessageWriter::commit, Errors: a message without owners is refused and leaves nothing, whatever
/// its size. Without the error it would be acknowledged and lost.
pub async fn a_message_whose_last_owner_was_removed_is_missing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let mut writers = Vec::new();
    for body in [hello(), noise(300_000, 1)] {
        let id = fixture.mint();
        let mut writer = fixture.store().begin(id).await.unwrap();
        writer.write(body).await.unwrap();
        writers.push((id, writer));
    }
    remove_account(&fixture, "alice").await;
    for (id, writer) in writers {
        let committed = writer.commit(delivery(id, vec![owner(alice)]), STORE_TIMEOUT);
        assert_eq!(kind(committed.await), ErrorKind::Missing);
        // Another body under this ID is no conflict.
        let other = submit(&*fixture.store(), id, &[text(100)], vec![owner(bob)]).await;
        assert_eq!(other.unwrap(), id);
    }
    let none = submit(&*fixture.store(), fixture.mint(), &[hello()], Vec::new()).await;
    assert_eq!(kind(none), ErrorKind::Missing);
}

/// Accounts::remove_account: other owners keep their mail.
pub async fn removing_an_account_leaves_the_mail_of_other_owners(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let owners = vec![owner(alice), owner(bob)];
    let id = fixture.deliver_to(owners, hello()).await;
    remove_account(&fixture, "alice").await;
    assert_eq!(fixture.ids(bob).await, [id]);
    assert_eq!(fixture.read(bob, id).await, hello());
}

/// Accounts::remove_account, Retry.
pub async fn removing_an_account_again_is_missing(fixture: Fixture) {
    fixture.account("alice").await;
    remove_account(&fixture, "alice").await;
    let store = fixture.store();
    let again = store.remove_account(address("alice@example.org"));
    assert_eq!(kind(again.await), ErrorKind::Missing);
}

/// Accounts::remove_account, Errors.
pub async fn removing_an_address_without_an_account_is_missing(fixture: Fixture) {
    put_alias(&fixture, "sales", &["bob@example.org"]).await;
    for text in ["sales@example.org", "unknown@example.org"] {
        let removed = fixture.store().remove_account(address(text)).await;
        assert_eq!(kind(removed), ErrorKind::Missing);
    }
    let entry = resolve(&fixture, "sales@example.org").await;
    assert!(matches!(entry, Some(AddressEntry::Alias { .. })));
}

/// Accounts::account: of an account that does not exist.
pub async fn an_account_that_was_never_created_is_none(fixture: Fixture) {
    let never = AccountId::of(&address("alice@example.org"), 1);
    assert!(fixture.store().account(never).await.unwrap().is_none());
}

/// Maildrops::list, Promise: an account that does not exist has no messages.
pub async fn an_account_that_was_never_created_has_no_messages(fixture: Fixture) {
    let never = AccountId::of(&address("alice@example.org"), 1);
    assert!(fixture.list(never).await.is_empty());
    let id = fixture.mint();
    let opened = fixture.store().open(never.inbox(), id).await;
    assert_eq!(kind(opened), ErrorKind::Missing);
    let store = fixture.store();
    let _ = submit(&*store, id, &[hello()], vec![owner(never)]).await;
    assert!(fixture.list(never).await.is_empty());
}

pub(crate) async fn remove_account(fixture: &Fixture, name: &str) {
    let gone = address(&format!("{name}@example.org"));
    fixture.store().remove_account(gone).await.unwrap();
}

async fn generation(fixture: &Fixture, name: &str) -> u64 {
    let entry = resolve(fixture, &format!("{name}@example.org")).await;
    entry.expect("records are never dropped").generation()
}

async fn credentials_of(fixture: &Fixture, id: AccountId) -> Option<Credentials> {
    let found = fixture.store().account(id).await.unwrap();
    found.map(|(_, credentials)| credentials)
}
