//! Tests of the look-up of an account for a delivery or a login.

use cassmail_mail::AccountId;
use cassmail_store::directory::{AccountState, Credentials, Profile};

use crate::Fixture;
use crate::fixture::{credentials, disabling, rehashed};
use crate::samples::{address, hello};

/// The account, after a check that both verbs agree on it.
async fn looked_up(fixture: &Fixture, id: AccountId) -> Option<(Profile, Credentials)> {
    let found = fixture.store().look_up(id).await.expect("an answer");
    let found = found.map(|found| (found.profile, found.credentials));
    assert!(found == fixture.store().account(id).await.expect("an answer"));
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

/// Maildrops::list_from, Promise: that of Maildrops::list, as if it had been called with the
/// look-up. A session that removes many messages moves a mailbox on in some stores.
pub async fn a_view_lists_what_was_committed_before_its_look_up(fixture: Fixture) {
    let (store, alice) = (fixture.store(), fixture.account("alice").await);
    for count in [0, 70, 2] {
        let mut ids = Vec::new();
        for _ in 0..count {
            ids.push(fixture.deliver(alice, hello()).await);
        }
        let found = store.look_up(alice).await.expect("an answer");
        let listed = store.list_from(alice, found.expect("an account").view);
        let listed = listed.await.expect("a listing").into_iter();
        assert_eq!(listed.map(|entry| entry.id).collect::<Vec<_>>(), ids);
        fixture.remove(alice, &ids).await;
    }
}
