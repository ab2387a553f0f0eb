//! Tests of sets of items, through the typed functions of each set.

use cassmail_mail::{AccountId, Domain, UnixTime};
use cassmail_store::directory::DomainEntry;
use cassmail_store::sets::{
    ImportDigest, ImportedMessages, ItemSet, SendingStops, SetOwner, StoredCode, StoredKey,
    StoredSession, StoredStsPolicy, TlsDay, TlsSessions, add_tls_sessions, change_sending_stops,
    change_sts_policies, forwarding_keys, imported_messages, put_forwarding_keys,
    put_imported_messages, put_relay, put_removed_imports, put_signing_keys, put_sts_policies,
    put_user_page_items, relays, remove_signing_keys, removed_imports, removed_imports_among,
    sending_stops, signing_keys, signing_keys_everywhere, sts_policies, tls_sessions,
    user_page_items,
};

use crate::Fixture;
use crate::fixture::together;

fn account() -> AccountId {
    AccountId::from_key([7; 16])
}

fn domain(name: &str) -> Domain {
    name.parse().unwrap()
}

/// All have the same selector.
fn key(number: u64) -> StoredKey {
    StoredKey {
        selector: "today".to_owned(),
        created_at: number,
        published_at: None,
        key: format!("secret {number}"),
    }
}

fn policy(number: u8) -> StoredStsPolicy {
    StoredStsPolicy {
        domain: domain(&format!("far{number:02}.example")),
        id: "1".to_owned(),
        text: "version: STSv1\n".to_owned(),
        fetched_at: UnixTime::from_micros(1),
        used_at: UnixTime::from_micros(2),
    }
}

fn tls_day(successful: u64) -> TlsDay {
    let sessions = TlsSessions {
        policy: "sts".to_owned(),
        successful,
        failed: 0,
        failures: Vec::new(),
    };
    TlsDay {
        day: 20_000,
        domain: domain("far.example"),
        is_reported: false,
        policies: vec![sessions],
    }
}

fn digests(numbers: std::ops::Range<u32>) -> ImportedMessages {
    let digest = |number: u32| ImportDigest::of(&number.to_string().parse().unwrap());
    numbers.map(digest).collect()
}

/// `ItemSets::items`, Promise: every acknowledged change is seen; `put_items`: adds, replaces and
/// removes items of one set only; Retry: harmless.
pub async fn items_are_added_replaced_and_removed(fixture: Fixture) {
    let (store, here, other) = (fixture.store(), domain("a.example"), domain("b.example"));
    let store = &*store;
    assert_eq!(signing_keys(store, &here).await.unwrap(), []);
    put_signing_keys(store, &other, vec![key(1)]).await.unwrap();
    let published = StoredKey {
        published_at: Some(9),
        ..key(2)
    };
    for keys in [vec![key(1), key(2)], vec![published.clone(), key(3)]] {
        put_signing_keys(store, &here, keys).await.unwrap();
    }
    for _ in 0..2 {
        remove_signing_keys(store, &here, &[key(1)]).await.unwrap();
        let expected = [published.clone(), key(3)];
        assert_eq!(signing_keys(store, &here).await.unwrap(), expected);
        let everywhere = signing_keys_everywhere(store, &here).await;
        assert_eq!(everywhere.unwrap(), expected);
    }
    let set = ItemSet::SigningKeys(here.clone());
    set.clear(store).await.unwrap();
    assert_eq!(signing_keys(store, &here).await.unwrap(), []);
    put_signing_keys(store, &here, vec![key(1)]).await.unwrap();
    for domain in [&here, &other] {
        assert_eq!(signing_keys(store, domain).await.unwrap(), [key(1)]);
    }
}

/// `ItemSets::put_items`, Promise: other items stay, also those that are put at the same time.
pub async fn changes_of_a_set_at_the_same_time_are_all_kept(fixture: Fixture) {
    const WRITER_COUNT: u8 = 12;
    let changes = (0..WRITER_COUNT).map(|n| {
        let store = fixture.store();
        async move {
            let store = &*store;
            let pause = |stops: &mut SendingStops| stops.paused_providers.push(format!("{n:02}"));
            change_sending_stops(store, pause).await.unwrap();
            let add = |stored| [stored, vec![policy(n)]].concat();
            change_sts_policies(store, add).await.unwrap();
            let added = add_tls_sessions(store, n.into(), vec![tls_day(1)]).await;
            added.unwrap();
            put_forwarding_keys(store, vec![[n; 32]]).await.unwrap();
            let (here, keys) = (domain("a.example"), vec![key(n.into())]);
            put_signing_keys(store, &here, keys).await.unwrap();
            let one = digests(n.into()..u32::from(n) + 1);
            put_imported_messages(store, account(), &one).await.unwrap();
            put_removed_imports(store, account(), &one).await.unwrap();
        }
    });
    together(changes).await;
    let store = fixture.store();
    let store = &*store;
    let counts = [
        sending_stops(store).await.unwrap().paused_providers.len(),
        sts_policies(store).await.unwrap().len(),
        forwarding_keys(store).await.unwrap().len(),
        signing_keys(store, &domain("a.example"))
            .await
            .unwrap()
            .len(),
        imported_messages(store, account()).await.unwrap().len(),
        removed_imports(store, account()).await.unwrap().len(),
    ];
    assert_eq!(counts, [usize::from(WRITER_COUNT); 6]);
    let sum = [tls_day(WRITER_COUNT.into())];
    assert_eq!(tls_sessions(store).await.unwrap(), sum);
}

/// `put_relay`: durable with the answer, and other relays stay as they are.
pub async fn a_relay_is_replaced_and_removed_alone(mut fixture: Fixture) {
    let (store, other) = (fixture.store(), AccountId::from_key([8; 16]));
    for (client, account) in [
        ("network/192.0.2.0/24", Some(account())),
        ("user/root", Some(account())),
        ("user/www-data", Some(account())),
        ("user/root", Some(other)),
        ("user/www-data", None),
    ] {
        put_relay(&*store, client.to_owned(), account)
            .await
            .unwrap();
    }
    drop(store);
    fixture.crash().await;
    let expected = [("network/192.0.2.0/24", account()), ("user/root", other)];
    let expected = expected.map(|(client, account)| (client.to_owned(), account));
    assert_eq!(relays(&*fixture.store()).await.unwrap(), expected.into());
}

/// `put_user_page_items`: durable with the answer; other sessions, codes and accounts stay as they
/// are.
pub async fn a_session_of_the_users_page_is_removed_alone(mut fixture: Fixture) {
    let (store, other) = (fixture.store(), AccountId::from_key([8; 16]));
    let session = StoredSession {
        address: "bob@here.example".to_owned(),
        session_epoch: 1,
        opened_at: 2,
    };
    let code = StoredCode {
        target: "bob@far.example".to_owned(),
        keeps_copy: true,
        session_epoch: Some(1),
        sent_at: 3,
    };
    let change = vec![("a".to_owned(), Some(code.clone()))];
    put_user_page_items(&*store, account(), change)
        .await
        .unwrap();
    for (account, digest, is_open) in [
        (account(), "a", true),
        (account(), "b", true),
        (other, "a", true),
        (account(), "a", false),
    ] {
        let change = vec![(digest.to_owned(), is_open.then(|| session.clone()))];
        put_user_page_items(&*store, account, change).await.unwrap();
    }
    drop(store);
    fixture.crash().await;
    let store = fixture.store();
    for (account, digest) in [(account(), "b"), (other, "a")] {
        let sessions = user_page_items(&*store, account).await.unwrap();
        assert_eq!(sessions, [(digest.to_owned(), session.clone())].into());
    }
    let codes = user_page_items(&*store, account()).await.unwrap();
    assert_eq!(codes, [("a".to_owned(), code)].into());
}

/// `add_tls_sessions`: the counts of all writers add up until one of them has reported the day.
pub async fn a_reported_day_of_tls_sessions_stays_reported(fixture: Fixture) {
    let store = fixture.store();
    let add = async |writer, day| add_tls_sessions(&*store, writer, vec![day]).await.unwrap();
    for writer in [1, 2, 1] {
        add(writer, tls_day(2)).await;
    }
    assert_eq!(tls_sessions(&*store).await.unwrap(), [tls_day(6)]);
    let reported = TlsDay {
        is_reported: true,
        policies: Vec::new(),
        ..tls_day(0)
    };
    add(2, reported.clone()).await;
    add(1, tls_day(2)).await;
    assert_eq!(tls_sessions(&*store).await.unwrap(), [reported]);
}

/// `ItemSets::put_items`, Promise: durable with the answer.
pub async fn sets_of_items_survive_a_crash(mut fixture: Fixture) {
    let (store, many) = (fixture.store(), digests(0..6000));
    put_removed_imports(&*store, account(), &many)
        .await
        .unwrap();
    let policies = [policy(1), policy(2)];
    put_sts_policies(&*store, &policies).await.unwrap();
    let changed = change_sts_policies(&*store, |_| vec![policy(2)]).await;
    changed.unwrap();
    drop(store);
    fixture.crash().await;
    let store = fixture.store();
    assert_eq!(removed_imports(&*store, account()).await.unwrap(), many);
    for listed in [0..0, 7..8, 5990..6010, 3000..9000] {
        let listed = digests(listed);
        let found = removed_imports_among(&*store, account(), &listed).await;
        assert_eq!(found.unwrap(), &listed & &many);
    }
    assert_eq!(sts_policies(&*store).await.unwrap(), [policy(2)]);
}

/// ItemSets: no two sets share an item, whatever their kinds and owners.
pub async fn clearing_the_sets_of_an_owner_leaves_those_of_others(fixture: Fixture) {
    let store = &*fixture.store();
    let domain = SetOwner::from(&DomainEntry::new(domain("here.example")));
    let owners = [SetOwner::Account(account()), domain, SetOwner::Server];
    // Packed sets accept only their own values; the tests above have them.
    let sets = |owner: &SetOwner| {
        owner
            .sets()
            .into_iter()
            .filter(|set| !set.has_packed_form())
    };
    for set in owners.iter().flat_map(sets) {
        set.put(store, "name", &set.name()).await.unwrap();
    }
    for owner in &owners {
        for set in sets(owner) {
            assert_eq!(Some(set.name()), set.get(store, "name").await.unwrap());
        }
        owner.clear_sets(store).await;
        for set in sets(owner) {
            assert!(set.all::<String>(store).await.unwrap().is_empty());
        }
    }
}
