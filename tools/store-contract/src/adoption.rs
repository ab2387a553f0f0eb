//! Tests for copying a store: all records are listed, and an address is adopted as it was.

use std::collections::BTreeSet;

use cassmail_mail::{AccountId, Address};
use cassmail_store::directory::{
    AccountState, AddressEntry, AddressFilter, Adoption, AliasSenders, DomainEntry, Profile,
};
use cassmail_store::{ErrorKind, Records as _};

use crate::Fixture;
use crate::addresses::{domain, put_alias, resolve};
use crate::fixture::{cancelled_after, credentials, kind, new_account, submit, together};
use crate::samples::{address, hello, owner};

/// Accounts::records, Promise: consecutive pages.
pub async fn pages_of_records_have_every_address_once(fixture: Fixture) {
    fixture.accounts(25).await;
    put_alias(&fixture, "sales", &["user1@example.org"]).await;
    let other = new_account("user1@example.net", "first");
    fixture.store().create_account(other).await.unwrap();
    for limit in [1, 4, 10, 100] {
        let records = records(&fixture, limit).await;
        let addresses: BTreeSet<_> = records.iter().map(|(address, _)| address.clone()).collect();
        assert_eq!(addresses.len(), 27, "in pages of {limit}");
        assert_eq!(records.len(), 27, "in pages of {limit}");
    }
    for (address, entry) in records(&fixture, 10).await {
        assert_eq!(fixture.store().resolve(address).await.unwrap(), Some(entry));
    }
}

/// Accounts::records: removed addresses, and those of domains that are not served.
pub async fn records_of_removed_addresses_and_domains_are_listed(fixture: Fixture) {
    let store = fixture.store();
    let entry = DomainEntry::new(domain("example.org"));
    store.put_record(&entry).await.unwrap();
    fixture.account("alice").await;
    fixture.account("bob").await;
    store.remove_account(alice()).await.unwrap();
    let removed = store.remove_record::<DomainEntry>(&entry.name).await;
    removed.unwrap();
    let found: BTreeSet<_> = records(&fixture, 10)
        .await
        .into_iter()
        .map(|(address, entry)| (address.to_string(), entry.is_in_use()))
        .collect();
    let expected = [("alice@example.org", false), ("bob@example.org", true)];
    let expected = expected.map(|(address, is_in_use)| (address.to_owned(), is_in_use));
    assert_eq!(found, BTreeSet::from(expected));
}

/// Accounts::adopt, Promise: the generation, the profile and the credentials.
pub async fn an_adopted_account_keeps_generation_profile_and_credentials(fixture: Fixture) {
    let id = adopt_alice(&fixture, 3).await;
    let entry = AddressEntry::Account { id, generation: 3 };
    assert_eq!(resolve(&fixture, "alice@example.org").await, Some(entry));
    let (profile, found) = fixture.store().account(id).await.unwrap().unwrap();
    assert_eq!(profile, alices_profile(AccountState::Enabled));
    assert!(found == credentials("first"));
    assert_eq!(in_use(&fixture).await, 1);
}

/// Accounts::adopt: with an empty maildrop, which accepts mail.
pub async fn an_adopted_account_starts_empty_and_gets_mail(fixture: Fixture) {
    let id = adopt_alice(&fixture, 3).await;
    assert!(fixture.list(id).await.is_empty());
    let message = fixture.mint();
    let sent = submit(&*fixture.store(), message, &[hello()], vec![owner(id)]).await;
    sent.unwrap();
    assert_eq!(fixture.ids(id).await, [message]);
    assert_eq!(fixture.read(id, message).await, hello());
}

/// Accounts::adopt: an alias.
pub async fn an_adopted_alias_is_an_alias(fixture: Fixture) {
    let adoption = alias("bob@example.org", 2);
    fixture
        .store()
        .adopt(alice(), adoption.clone())
        .await
        .unwrap();
    let entry = resolve(&fixture, "alice@example.org").await;
    assert_eq!(entry, Some(adoption.entry()));
    assert_eq!(in_use(&fixture).await, 1);
}

/// Accounts::adopt: a removed account; the next one at the address has the next generation.
pub async fn the_account_after_an_adopted_removal_has_the_next_generation(fixture: Fixture) {
    let removed = Adoption::Removed { generation: 4 };
    fixture.store().adopt(alice(), removed).await.unwrap();
    let entry = resolve(&fixture, "alice@example.org").await;
    assert_eq!(entry, Some(AddressEntry::Removed { generation: 4 }));
    let next = fixture.account("alice").await;
    assert_eq!(next, AccountId::of(&alice(), 5));
}

/// Accounts::overwrite, Promise and Retry.
pub async fn an_overwritten_account_keeps_its_mail(fixture: Fixture) {
    let id = adopt_alice(&fixture, 3).await;
    let message = fixture.deliver(id, hello()).await;
    let changed = account(3, AccountState::Disabled, "second");
    for adoption in [
        alias("carol@example.org", 3),
        changed.clone(),
        changed.clone(),
    ] {
        let entry = adoption.entry();
        fixture.store().overwrite(alice(), adoption).await.unwrap();
        assert_eq!(fixture.store().resolve(alice()).await.unwrap(), Some(entry));
    }
    let (profile, credentials) = fixture.store().account(id).await.unwrap().unwrap();
    assert_eq!(
        Adoption::Account {
            id,
            generation: 3,
            profile,
            credentials
        },
        changed
    );
    assert_eq!(fixture.ids(id).await, [message]);
}

/// Accounts::adopt, Retry.
pub async fn adopting_again_changes_nothing(fixture: Fixture) {
    let id = adopt_alice(&fixture, 3).await;
    let message = fixture.deliver(id, hello()).await;
    assert_eq!(adopt_alice(&fixture, 3).await, id);
    assert_eq!(fixture.ids(id).await, [message]);
    for adoption in [
        alias("carol@example.org", 1),
        Adoption::Removed { generation: 1 },
    ] {
        let bob = address("bob@example.net");
        // The removed address meets the alias, which is in use and stays.
        for _ in 0..2 {
            let again = (bob.clone(), adoption.clone());
            fixture.store().adopt(again.0, again.1).await.unwrap();
        }
    }
    let entry = resolve(&fixture, "bob@example.net").await.unwrap();
    assert!(matches!(entry, AddressEntry::Alias { generation: 1, .. }));
}

/// Accounts::adopt, Promise: an account has this profile.
pub async fn adopting_again_updates_the_state_of_the_account(fixture: Fixture) {
    let id = adopt_alice(&fixture, 3).await;
    let disabled = account(3, AccountState::Disabled, "first");
    fixture.store().adopt(alice(), disabled).await.unwrap();
    let (profile, _) = fixture.store().account(id).await.unwrap().unwrap();
    assert_eq!(profile.state, AccountState::Disabled);
}

/// Accounts::adopt, Errors: other credentials.
pub async fn adopting_an_account_with_other_credentials_is_a_conflict(fixture: Fixture) {
    let id = fixture.account("alice").await;
    let message = fixture.deliver(id, hello()).await;
    let other = account(1, AccountState::Disabled, "second");
    let adopted = fixture.store().adopt(alice(), other).await;
    assert_eq!(kind(adopted), ErrorKind::Conflict);
    let (profile, found) = fixture.store().account(id).await.unwrap().unwrap();
    assert_eq!(profile.state, AccountState::Enabled);
    assert!(found == credentials("first"));
    assert_eq!(fixture.ids(id).await, [message]);
}

/// Accounts::adopt, Errors: another generation.
pub async fn adopting_another_generation_of_an_account_is_a_conflict(fixture: Fixture) {
    adopt_alice(&fixture, 3).await;
    let before = resolve(&fixture, "alice@example.org").await;
    for generation in [2, 4] {
        let other = account(generation, AccountState::Enabled, "first");
        let adopted = fixture.store().adopt(alice(), other).await;
        assert_eq!(kind(adopted), ErrorKind::Conflict);
        let id = AccountId::of(&alice(), generation);
        assert!(fixture.store().account(id).await.unwrap().is_none());
    }
    assert_eq!(resolve(&fixture, "alice@example.org").await, before);
}

/// Accounts::adopt: an account as it was, also if it had another address when it was created.
pub async fn an_adopted_account_keeps_its_id_after_a_rename(fixture: Fixture) {
    let id = AccountId::of(&address("ann@example.org"), 1);
    let mut renamed = account(2, AccountState::Enabled, "first");
    if let Adoption::Account { id: adopted, .. } = &mut renamed {
        *adopted = id;
    }
    for _ in 0..2 {
        let store = fixture.store();
        store.adopt(alice(), renamed.clone()).await.unwrap();
        let entry = resolve(&fixture, "alice@example.org").await;
        assert_eq!(entry, Some(renamed.entry()));
        let (profile, _) = store.account(id).await.unwrap().unwrap();
        assert_eq!(profile.address, alice());
    }
}

/// Accounts::adopt, Errors: in use in another way.
pub async fn adopting_over_an_address_in_use_is_a_conflict(fixture: Fixture) {
    fixture.account("alice").await;
    put_alias(&fixture, "bob", &["carol@example.org"]).await;
    let bob = address("bob@example.org");
    let account_of_bob = Adoption::Account {
        id: AccountId::of(&bob, 1),
        generation: 1,
        profile: Profile {
            address: bob.clone(),
            ..alices_profile(AccountState::Enabled)
        },
        credentials: credentials("first"),
    };
    for (where_to, adoption) in [
        (alice(), alias("bob@example.org", 0)),
        (alice(), Adoption::Removed { generation: 1 }),
        (bob.clone(), account_of_bob),
        (bob, alias("dave@example.org", 0)),
    ] {
        let before = fixture.store().resolve(where_to.clone()).await.unwrap();
        let adopted = fixture.store().adopt(where_to.clone(), adoption).await;
        assert_eq!(kind(adopted), ErrorKind::Conflict);
        assert_eq!(fixture.store().resolve(where_to).await.unwrap(), before);
    }
}

/// Accounts::adopt, Errors: the account of that generation was removed here.
pub async fn a_removed_generation_is_not_adopted_again(fixture: Fixture) {
    let id = fixture.account("alice").await;
    fixture.store().remove_account(alice()).await.unwrap();
    let again = account(1, AccountState::Enabled, "first");
    let adopted = fixture.store().adopt(alice(), again).await;
    assert_eq!(kind(adopted), ErrorKind::Conflict);
    assert!(fixture.store().account(id).await.unwrap().is_none());
    assert_eq!(adopt_alice(&fixture, 2).await, AccountId::of(&alice(), 2));
}

/// Accounts::adopt, Promise: generations never decrease.
pub async fn an_adoption_never_decreases_the_generation(fixture: Fixture) {
    for generation in [5, 3] {
        let removed = Adoption::Removed { generation };
        fixture.store().adopt(alice(), removed).await.unwrap();
    }
    let alias = alias("bob@example.org", 1);
    fixture.store().adopt(alice(), alias).await.unwrap();
    let entry = resolve(&fixture, "alice@example.org").await.unwrap();
    assert_eq!(entry.generation(), 5);
    assert!(entry.is_in_use());
}

/// Accounts::adopt: an account like any other.
pub async fn an_adopted_account_can_be_removed(fixture: Fixture) {
    let id = adopt_alice(&fixture, 3).await;
    fixture.store().remove_account(alice()).await.unwrap();
    assert!(fixture.store().account(id).await.unwrap().is_none());
    assert_eq!(fixture.account("alice").await, AccountId::of(&alice(), 4));
}

/// Accounts::adopt: simultaneous changes of different addresses do not disturb each other.
pub async fn many_addresses_adopted_at_once_all_exist(fixture: Fixture) {
    let adoptions = (0..50).map(|n| {
        let store = fixture.store();
        let address = address(&format!("user{n}@example.org"));
        let profile = Profile {
            address: address.clone(),
            ..alices_profile(AccountState::Enabled)
        };
        let adoption = Adoption::Account {
            id: AccountId::of(&address, 2),
            generation: 2,
            profile,
            credentials: credentials("first"),
        };
        async move { store.adopt(address, adoption).await }
    });
    for adopted in together(adoptions).await {
        adopted.unwrap();
    }
    assert_eq!(records(&fixture, 20).await.len(), 50);
}

/// Accounts::adopt, Cancel: it may have happened; after a second call it certainly has.
pub async fn a_cancelled_adoption_can_be_repeated(fixture: Fixture) {
    for polls in 0..6 {
        let store = fixture.store();
        let adoption = account(3, AccountState::Enabled, "first");
        cancelled_after(polls, store.adopt(alice(), adoption)).await;
    }
    let id = adopt_alice(&fixture, 3).await;
    assert!(fixture.store().account(id).await.unwrap().is_some());
}

/// Accounts::adopt, Promise: durable. *Crash*: all of it or nothing.
pub async fn adopted_addresses_survive_a_crash(mut fixture: Fixture) {
    let id = adopt_alice(&fixture, 3).await;
    let bob = address("bob@example.org");
    let removed = Adoption::Removed { generation: 7 };
    fixture.store().adopt(bob, removed).await.unwrap();
    fixture.crash().await;
    assert!(fixture.store().account(id).await.unwrap().is_some());
    let entry = resolve(&fixture, "bob@example.org").await;
    assert_eq!(entry, Some(AddressEntry::Removed { generation: 7 }));
}

fn alice() -> Address {
    address("alice@example.org")
}

fn alices_profile(state: AccountState) -> Profile {
    let new = new_account("alice@example.org", "first");
    Profile {
        state,
        ..Profile::new(new.address, new.created_at)
    }
}

fn account(generation: u64, state: AccountState, password: &str) -> Adoption {
    Adoption::Account {
        id: AccountId::of(&alice(), generation),
        generation,
        profile: alices_profile(state),
        credentials: credentials(password),
    }
}

fn alias(target: &str, generation: u64) -> Adoption {
    Adoption::Alias {
        senders: AliasSenders::Anyone,
        targets: vec![address(target)],
        generation,
    }
}

async fn adopt_alice(fixture: &Fixture, generation: u64) -> AccountId {
    let adoption = account(generation, AccountState::Enabled, "first");
    fixture.store().adopt(alice(), adoption).await.unwrap();
    AccountId::of(&alice(), generation)
}

async fn in_use(fixture: &Fixture) -> usize {
    let store = fixture.store();
    let listed = store.addresses(domain("example.org"), AddressFilter::InUse, None, 10);
    listed.await.unwrap().len()
}

/// All records, in pages.
async fn records(fixture: &Fixture, limit: usize) -> Vec<(Address, AddressEntry)> {
    let mut all: Vec<(Address, AddressEntry)> = Vec::new();
    // More pages than any test needs.
    for _ in 0..100 {
        let after = all.last().map(|(address, _)| address.clone());
        let page = fixture.store().records(after, limit).await.unwrap();
        assert!(page.len() <= limit);
        if page.is_empty() {
            return all;
        }
        all.extend(page);
    }
    panic!("the pages do not end");
}
