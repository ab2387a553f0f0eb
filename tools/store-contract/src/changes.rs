//! Tests of changes of settings.

use cassmail_mail::{AccountId, UnixTime};
use cassmail_store::directory::{
    AccountState, AddressEntry, AppPassword, Author, Bound, Change, Credentials, Deputy,
    DomainEntry, LoginService, MailboxSettings as _, Profile, ServiceSet,
};
use cassmail_store::sets::{FurtherSenders, change_further_senders, further_senders};
use cassmail_store::{ErrorKind, Records as _};

use crate::Fixture;
use crate::addresses::{domain, put_alias, resolve};
use crate::fixture::{credentials, disabling, kind, rehashed, together};
use crate::samples::{address, hello};

const NOW: UnixTime = UnixTime::from_micros(7);

async fn stored_account(fixture: &Fixture, id: AccountId) -> (Profile, Credentials) {
    fixture.store().account(id).await.unwrap().unwrap()
}

async fn change(fixture: &Fixture, id: AccountId, change: Change<Credentials>) -> Credentials {
    fixture
        .store()
        .change_credentials(id, change)
        .await
        .unwrap();
    stored_account(fixture, id).await.1
}

fn app_password(name: &str) -> AppPassword {
    AppPassword {
        name: name.to_owned(),
        services: ServiceSet::from_iter([LoginService::Pop3, LoginService::Imap]),
        sha_256: format!("00ff of {name}"),
        scram_sha_256: Some("SCRAM-SHA-256$4096:c2FsdA==$...".to_owned()),
        created_at: 1_700_000_000_000_000,
    }
}

/// Accounts::change_profile, Promise and Retry.
pub async fn a_change_of_any_author_takes_effect_at_once_and_alone(fixture: Fixture) {
    let store = fixture.store();
    let alice = fixture.account("alice").await;
    fixture.deliver(alice, hello()).await;
    let mut expected = stored_account(&fixture, alice).await;
    let authors = [
        Author::Server,
        Author::Administrator,
        Author::User,
        Author::Server,
    ];

    for (author, octets) in authors.into_iter().zip([Some(9), Some(0), None, Some(7)]) {
        expected.0.quota.octets = octets.map(Bound::from);
        let change = Profile::QUOTA_OCTETS
            .set(expected.0.quota.octets)
            .by(author);
        for _ in 0..2 {
            store.change_profile(alice, change.clone()).await.unwrap();
            assert_eq!(stored_account(&fixture, alice).await, expected);
        }
    }

    assert_eq!(fixture.ids(alice).await.len(), 1);
}

/// Accounts::change_profile, Promise.
pub async fn changes_of_different_settings_at_the_same_time_all_stay(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let limit = Some(Bound::from(7));
    let deputy = |name| Deputy::new(address(name), None);
    let changes = [
        disabling(),
        Profile::QUOTA_OCTETS.set(limit),
        Profile::QUOTA_MESSAGES.set(limit).by(Author::User),
        Profile::DEPUTIES.add([&deputy("a@example.org")]),
        Profile::DEPUTIES
            .add([&deputy("b@example.org")])
            .by(Author::Server),
    ];

    together(changes.map(|change| {
        let store = fixture.store();
        async move { store.change_profile(alice, change).await.unwrap() }
    }))
    .await;

    let (profile, _) = stored_account(&fixture, alice).await;
    assert_eq!(profile.state, AccountState::Disabled);
    assert_eq!(profile.deputies.len(), 2);
    assert_eq!([profile.quota.octets, profile.quota.messages], [limit; 2]);
}

/// Accounts::change_profile, Errors.
pub async fn a_change_whose_condition_is_not_met_is_a_conflict(fixture: Fixture) {
    let store = fixture.store();
    let alice = fixture.account("alice").await;
    let (seen, _) = stored_account(&fixture, alice).await;

    for change in [disabling(), Profile::AWAITS_IMPORT.set(true)] {
        store
            .change_profile(alice, change.only_if_unchanged(&seen))
            .await
            .unwrap();
    }

    let enabling = || Profile::STATE.set(AccountState::Enabled);
    for change in [
        enabling().only_if_unchanged(&seen),
        enabling().only_if(Profile::allows_logins),
    ] {
        assert_eq!(
            kind(store.change_profile(alice, change).await),
            ErrorKind::Conflict
        );
    }
    assert_eq!(
        stored_account(&fixture, alice).await.0.state,
        AccountState::Disabled
    );
}

/// Accounts::change_profile and the other changes, Errors.
pub async fn changing_what_does_not_exist_is_missing(fixture: Fixture) {
    let store = fixture.store();
    let alice = fixture.account("alice").await;
    let name = || address("alice@example.org");

    let account_as_alias = store.change_alias(name(), Change::default()).await;
    store.remove_account(name()).await.unwrap();

    for result in [
        account_as_alias,
        store.change_alias(name(), Change::default()).await,
        store.change_profile(alice, disabling()).await,
        store.change_credentials(alice, rehashed("second")).await,
        store
            .change_record(&domain("no.example"), DomainEntry::IS_DISABLED.set(true))
            .await,
    ] {
        assert_eq!(kind(result), ErrorKind::Missing);
    }
    assert!(store.account(alice).await.unwrap().is_none());
}

/// Records::put_record and Accounts::put_alias.
pub async fn a_record_that_is_put_again_has_none_of_its_changes(fixture: Fixture) {
    let store = fixture.store();
    let entry = DomainEntry::new(domain("x.example"));
    let ann = address("ann@example.org");
    let bob = address("bob@example.org");

    for _ in 0..2 {
        store.put_record(&entry).await.unwrap();
        assert_eq!(
            store.get_record(&entry.name).await.unwrap(),
            Some(entry.clone())
        );
        store
            .change_record(&entry.name, DomainEntry::IS_DISABLED.set(true))
            .await
            .unwrap();
        assert!(store.list_records::<DomainEntry>().await.unwrap()[0].is_disabled);

        put_alias(&fixture, "sales", &["ann@example.org"]).await;
        assert!(
            resolve(&fixture, "sales@example.org")
                .await
                .unwrap()
                .is_alias_of(&ann)
        );
        let change = AddressEntry::TARGETS
            .remove([&ann])
            .and(AddressEntry::TARGETS.add([&bob]));
        store
            .change_alias(address("sales@example.org"), change)
            .await
            .unwrap();
        assert!(store.records(None, 9).await.unwrap()[0].1.is_alias_of(&bob));
    }
}

/// Members::replace, in a record that needs no row.
pub async fn a_replaced_list_has_its_new_order(fixture: Fixture) {
    let store = &*fixture.store();
    let alice = fixture.account("alice").await;

    let mut seen = Vec::new();
    for names in ["cab", "bc", "", "ba"] {
        let new: Vec<_> = names
            .chars()
            .map(|name| address(&format!("{name}@x.example")))
            .collect();
        let change = FurtherSenders::ADDRESSES.replace(&seen, &new);
        change_further_senders(store, alice, change).await.unwrap();

        seen = further_senders(store, alice).await.unwrap();
        assert_eq!(seen, new);
    }
}

/// Accounts::change_credentials, Promise.
pub async fn a_new_password_ends_sessions_and_keeps_known_app_passwords(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let apps = ["phone", "drucker \u{fc}ber \"Eck\""].map(app_password);
    for (app, author) in apps
        .clone()
        .into_iter()
        .zip([Author::User, Author::Administrator])
    {
        change(&fixture, alice, Change::add_app_password(app).by(author)).await;
    }

    let mut epochs = vec![0];
    for next in [
        Change::end_sessions(10),
        Change::set_password(credentials("second"), 200, NOW),
        Change::end_sessions(3000),
        Change::set_password(Credentials::of_hash("third"), 40_000, NOW),
    ] {
        let current = change(&fixture, alice, next).await;
        assert_eq!(current.app_passwords, apps);
        assert!(!epochs.contains(&current.session_epoch));
        epochs.push(current.session_epoch);
    }

    let old = change(
        &fixture,
        alice,
        Change::remove_app_password(apps[1].clone(), NOW),
    )
    .await;
    assert_eq!(old.password_hash, "third");
    assert_eq!(old.scram_sha_256, None);
    assert_eq!(old.app_passwords, apps[..1]);

    let new = Credentials {
        password_hash: "better".to_owned(),
        ..old.clone()
    };
    assert_eq!(
        change(&fixture, alice, Change::upgrade_hash(old, new.clone())).await,
        new
    );
}

/// Change::upgrade_hash: before, with or after a new password.
pub async fn an_upgraded_hash_never_undoes_a_new_password(fixture: Fixture) {
    for turn in 0..6 {
        let alice = fixture.account(&format!("alice{turn}")).await;
        let mut changes = vec![rehashed("better"), rehashed("better")];
        let author = [Author::User, Author::Administrator][turn % 2];
        let new_password = Change::set_password(Credentials::of_hash("second"), 1, NOW);
        changes.insert(turn % 3, new_password.by(author));

        together(changes.into_iter().map(|change| {
            let store = fixture.store();
            async move { store.change_credentials(alice, change).await }
        }))
        .await;
        let late_upgrade = fixture
            .store()
            .change_credentials(alice, rehashed("better"))
            .await;

        assert_eq!(kind(late_upgrade), ErrorKind::Conflict);
        assert_eq!(
            stored_account(&fixture, alice).await.1.password_hash,
            "second"
        );
    }
}
