//! Tests of accounts that get another address.

use cassmail_mail::AccountId;
use cassmail_store::directory::{
    AccountState, AddressEntry, AddressFilter, Bound, MailboxSettings as _, Profile,
};
use cassmail_store::{ErrorKind, StoreResult};

use crate::Fixture;
use crate::accounts::remove_account;
use crate::addresses::{domain, put_alias, resolve};
use crate::fixture::{cancelled_after, credentials, disabling, kind};
use crate::samples::{address, hello, owner_named};

/// Accounts::rename_account: mailbox, credentials and settings stay.
pub async fn a_renamed_account_keeps_everything_but_its_address(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let before = fixture.deliver(alice, hello()).await;
    let store = fixture.store();
    let (mut profile, _) = store.account(alice).await.unwrap().unwrap();
    profile.state = AccountState::Disabled;
    profile.quota.octets = Some(Bound::from(7));
    let change = disabling().and(Profile::QUOTA_OCTETS.set(profile.quota.octets));
    store.change_profile(alice, change).await.unwrap();
    rename(&fixture, "alice", "ann").await.unwrap();
    profile.address = address("ann@example.org");
    let found = store.account(alice).await.unwrap();
    assert!(found == Some((profile, credentials("first"))));
    let owners = vec![owner_named(alice, "ann@example.org")];
    let after = fixture.deliver_to(owners, hello()).await;
    assert_eq!(fixture.ids(alice).await, [before, after]);
    assert_eq!(fixture.read(alice, before).await, hello());
}

/// Accounts::rename_account: the old address becomes an alias, and both are listed as what they
/// are.
pub async fn the_old_address_of_an_account_becomes_an_alias(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    rename(&fixture, "alice", "ann").await.unwrap();
    assert_renamed(&fixture, alice).await;
    for (filter, expected) in [
        (AddressFilter::Accounts, "ann"),
        (AddressFilter::Aliases, "alice"),
    ] {
        let store = fixture.store();
        let listed = store.addresses(domain("example.org"), filter, None, 10);
        let listed = listed.await.unwrap();
        let names = listed.iter().map(|(address, _)| address.local().as_str());
        assert_eq!(names.collect::<Vec<_>>(), [expected]);
    }
}

/// Accounts::rename_account, Retry.
pub async fn renaming_an_account_again_is_harmless(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for _ in 0..2 {
        rename(&fixture, "alice", "ann").await.unwrap();
        assert_renamed(&fixture, alice).await;
    }
}

/// Accounts::rename_account: an alias of the account alone changes places with its address.
pub async fn an_account_can_be_renamed_back(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    put_alias(&fixture, "ann", &["alice@example.org"]).await;
    rename(&fixture, "alice", "ann").await.unwrap();
    assert_renamed(&fixture, alice).await;
    rename(&fixture, "ann", "alice").await.unwrap();
    assert_eq!(account_at(&fixture, "alice").await, Some(alice));
    let entry = resolve(&fixture, "ann@example.org").await.unwrap();
    assert!(entry.is_alias_of(&address("alice@example.org")));
}

/// Accounts::rename_account, Errors.
pub async fn renaming_to_an_address_in_use_is_a_conflict(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    put_alias(&fixture, "sales", &["alice@example.org", "bob@example.org"]).await;
    for to in ["bob", "sales", "alice"] {
        let renamed = rename(&fixture, "alice", to).await;
        assert_eq!(kind(renamed), ErrorKind::Conflict, "{to}");
    }
    assert_eq!(account_at(&fixture, "alice").await, Some(alice));
    assert_eq!(account_at(&fixture, "bob").await, Some(bob));
}

/// Accounts::rename_account, Errors.
pub async fn renaming_an_address_without_an_account_is_missing(fixture: Fixture) {
    fixture.account("bob").await;
    put_alias(&fixture, "sales", &["bob@example.org"]).await;
    for from in ["sales", "unknown"] {
        let renamed = rename(&fixture, from, "ann").await;
        assert_eq!(kind(renamed), ErrorKind::Missing, "{from}");
    }
    assert_eq!(resolve(&fixture, "ann@example.org").await, None);
}

/// Accounts: generations grow at both addresses, so a later account starts empty at either.
pub async fn later_accounts_at_both_addresses_start_empty(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let mail = fixture.deliver(alice, hello()).await;
    rename(&fixture, "alice", "ann").await.unwrap();
    let old = address("alice@example.org");
    fixture.store().remove_alias(old).await.unwrap();
    let second = fixture.account("alice").await;
    assert_ne!(second, alice);
    assert!(fixture.list(second).await.is_empty());
    assert_eq!(fixture.ids(alice).await, [mail]);
    remove_account(&fixture, "ann").await;
    let third = fixture.account("ann").await;
    assert!(third != alice && third != second);
    assert!(fixture.list(third).await.is_empty());
}

/// Accounts::remove_account, of an account that was renamed.
pub async fn a_renamed_account_can_be_removed(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    fixture.deliver(alice, hello()).await;
    rename(&fixture, "alice", "ann").await.unwrap();
    remove_account(&fixture, "ann").await;
    assert!(fixture.store().account(alice).await.unwrap().is_none());
    assert!(fixture.list(alice).await.is_empty());
    assert_eq!(account_at(&fixture, "ann").await, None);
    let again = rename(&fixture, "alice", "ann").await;
    assert_eq!(kind(again), ErrorKind::Missing);
}

/// Accounts::change_profile, Promise: the address stays.
pub async fn a_changed_profile_keeps_the_new_address(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let store = fixture.store();
    rename(&fixture, "alice", "ann").await.unwrap();
    store.change_profile(alice, disabling()).await.unwrap();
    assert_renamed(&fixture, alice).await;
}

/// Accounts::rename_account, Promise and Cancel: mail for the old address reaches the account at
/// any time, and a repetition completes the rest.
pub async fn a_cancelled_rename_can_be_repeated(mut fixture: Fixture) {
    for polls in 0..6 {
        let name = format!("alice{polls}");
        let alice = fixture.account(&name).await;
        let store = fixture.store();
        let [from, to] = [&name, &format!("ann{polls}")].map(|name| {
            let text = format!("{name}@example.org");
            address(&text)
        });
        let renaming = store.rename_account(from.clone(), to.clone());
        let _ = cancelled_after(polls, renaming).await;
        drop(store);
        fixture.crash().await;
        let store = fixture.store();
        let reached = match store.resolve(from.clone()).await.unwrap().unwrap() {
            AddressEntry::Alias { targets, .. } => store.resolve(targets[0].clone()).await,
            entry => Ok(Some(entry)),
        };
        assert!(matches!(reached, Ok(Some(AddressEntry::Account { id, .. })) if id == alice));
        store.rename_account(from, to.clone()).await.unwrap();
        let (profile, _) = store.account(alice).await.unwrap().unwrap();
        assert_eq!(profile.address, to);
    }
}

async fn rename(fixture: &Fixture, from: &str, to: &str) -> StoreResult<()> {
    let [from, to] = [from, to].map(|name| address(&format!("{name}@example.org")));
    fixture.store().rename_account(from, to).await
}

async fn account_at(fixture: &Fixture, name: &str) -> Option<AccountId> {
    match resolve(fixture, &format!("{name}@example.org")).await {
        Some(AddressEntry::Account { id, .. }) => Some(id),
        _ => None,
    }
}

/// The account of alice has the address ann, and alice is an alias.
async fn assert_renamed(fixture: &Fixture, alice: AccountId) {
    let new = address("ann@example.org");
    assert_eq!(account_at(fixture, "ann").await, Some(alice));
    let old = resolve(fixture, "alice@example.org").await.unwrap();
    assert!(old.is_alias_of(&new));
    let (profile, _) = fixture.store().account(alice).await.unwrap().unwrap();
    assert_eq!(profile.address, new);
}
