//! Tests of the look-up of an account for a delivery or a login.

use cassmail_mail::AccountId;
use cassmail_store::AddressLookup;
use cassmail_store::directory::{
    AccountState, AddressEntry, Credentials, Deputy, Profile, Referrer, TargetPattern,
};

use crate::Fixture;
use crate::fixture::{credentials, disabling, rehashed};
use crate::samples::{address, hello};

/// The account, after a check that all verbs agree on it.
async fn looked_up(fixture: &Fixture, id: AccountId) -> Option<(Profile, Credentials)> {
    let found = fixture.store().look_up(id).await.expect("an answer");
    let found = found.map(|found| (found.profile, found.credentials));
    assert!(found == fixture.store().account(id).await.expect("an answer"));

    let receiver = fixture.store().look_up_for_delivery(id).await;
    let receiver = receiver.expect("an answer");
    assert!(found == receiver.map(|receiver| (receiver.profile, receiver.credentials)));
    found
}

/// Accounts::look_up, Promise: profile and credentials are those of Accounts::account.
pub async fn a_look_up_sees_each_change_of_an_account(fixture: Fixture) {
    let (store, alice) = (fixture.store(), fixture.account("alice").await);
    let (mut profile, _) = looked_up(&fixture, alice).await.expect("an account");
    profile.state = AccountState::Disabled;
    let changed = store.change_profile(alice, disabling()).await;
    changed.expect("a change");
    let changed = store.change_credentials(alice, rehashed("second")).await;
    changed.expect("a change");
    assert!(looked_up(&fixture, alice).await == Some((profile, credentials("second"))));
    let removed = store.remove_account(address("alice@example.org")).await;
    removed.expect("a removal");
    for id in [alice, AccountId::from_key([9; 16])] {
        assert!(looked_up(&fixture, id).await.is_none());
    }
}

/// Maildrops::list_inbox, Promise: that of Maildrops::list, as if it had been called with the
/// look-up. A session that removes many messages moves a mailbox on in some stores.
pub async fn a_view_lists_what_was_committed_before_its_look_up(fixture: Fixture) {
    let (store, alice) = (fixture.store(), fixture.account("alice").await);
    for count in [0, 70, 2] {
        let mut ids = Vec::new();
        for _ in 0..count {
            ids.push(fixture.deliver(alice, hello()).await);
        }
        let found = store.look_up(alice).await.expect("an answer");
        let listed = store.list_inbox(alice, found.expect("an account").view);
        let listed = listed.await.expect("a listing").entries.into_iter();
        assert_eq!(listed.map(|entry| entry.id).collect::<Vec<_>>(), ids);
        fixture.remove(alice, &ids).await;
    }
}

/// Accounts::look_up_for_delivery, Promise: a listing from its view lacks no mail, also if sessions
/// that remove many messages have moved the mailbox on.
pub async fn a_look_up_for_a_delivery_hides_no_mail_from_a_listing(fixture: Fixture) {
    let store = fixture.store();
    let alice = fixture.account("alice").await;

    let mut kept = Vec::new();
    for count in [70, 0] {
        kept.push(fixture.deliver(alice, hello()).await);
        let mut removed = Vec::new();
        for _ in 0..count {
            removed.push(fixture.deliver(alice, hello()).await);
        }
        fixture.remove(alice, &removed).await;
    }

    let found = store.look_up_for_delivery(alice).await.expect("an answer");
    let listed = store.list_inbox(alice, found.expect("an account").view);
    let listed = listed.await.expect("a listing").entries.into_iter();
    assert_eq!(listed.map(|entry| entry.id).collect::<Vec<_>>(), kept);
}

/// Accounts::look_up_address, Promise: the record is that of Accounts::resolve, and an account that
/// it returns is that of Accounts::look_up. Accounts::look_up_address_for_delivery promises the
/// same.
pub async fn a_look_up_by_address_follows_each_change_of_its_owner(fixture: Fixture) {
    let store = fixture.store();
    let [old, new] = ["alice@example.org", "alicia@example.org"].map(address);
    let compare = async || {
        for address in [&old, &new] {
            let entry = store.resolve(address.clone()).await.expect("an answer");
            for lookup in [
                store.look_up_address(address.clone()).await,
                store.look_up_address_for_delivery(address.clone()).await,
            ] {
                let lookup = lookup.expect("an answer");
                assert_eq!(lookup.as_ref().map(|lookup| &lookup.entry), entry.as_ref());

                if let Some(AddressLookup {
                    entry: AddressEntry::Account { id, .. },
                    account: Some(account),
                }) = lookup
                {
                    let expected = looked_up(&fixture, id).await;
                    assert!(expected == Some((account.profile, account.credentials)));
                }
            }
        }
    };

    for _generation in 0..2 {
        fixture.account("alice").await;
        compare().await;
        for (from, to) in [(&old, &new), (&new, &old)] {
            store
                .rename_account(from.clone(), to.clone())
                .await
                .expect("a rename");
            compare().await;
        }
        store.remove_account(old.clone()).await.expect("a removal");
        compare().await;
    }
}

/// Accounts::referrers, Promise: it has each one that has such a target by an acknowledged change.
pub async fn a_shared_store_finds_the_referrers_of_a_target(fixture: Fixture) {
    let store = fixture.store();
    let alice = fixture.account("alice").await;
    let [team, bob, tagged] = [
        "team@example.org",
        "bob@example.org",
        "Bob+\u{1f4e7}@example.org",
    ]
    .map(address);
    store
        .put_alias(team.clone(), vec![tagged].into())
        .await
        .expect("an alias");
    let deputy = Deputy::new(bob.clone(), None);
    store
        .change_profile(alice, Profile::DEPUTIES.add([&deputy]))
        .await
        .expect("a change");

    for (pattern, referrer) in [
        (TargetPattern::address(&bob), Referrer::Account(alice)),
        (
            TargetPattern::followed_by(&bob, '+'),
            Referrer::Alias(team.clone()),
        ),
        (TargetPattern::all_of(bob.domain()), Referrer::Alias(team)),
    ] {
        match store.referrers(pattern).await.expect("an answer") {
            Some(found) => assert!(found.contains(&referrer), "{referrer:?}"),
            None => assert!(store.address_ttl().is_none(), "a shared store has an index"),
        }
    }
}
