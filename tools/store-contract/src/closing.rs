//! Tests of a store that is new, healthy, closed, and opened again.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{AccountId, MessageId, Owner};
use cassmail_store::directory::{AddressFilter, DomainEntry};
use cassmail_store::traces::TraceQuery;
use cassmail_store::{ErrorKind, Health, ListedKind, RecordKind, Records as _, StoreResult};

use crate::Fixture;
use crate::addresses::domain;
use crate::fixture::{
    CLOSING, cancelled_after, credentials, disabling, drain, kind, new_account, rehashed, submit,
};
use crate::samples::{STORE_TIMEOUT, address, assert_same_octets, delivery, hello, noise, owner};

/// A new store has no data.
pub async fn a_new_store_is_empty(fixture: Fixture) {
    let store = fixture.store();
    let domains = store.list_rows(ListedKind::Domain).await;
    assert!(domains.unwrap().is_empty());
    let listed = store
        .addresses(domain("example.org"), AddressFilter::InUse, None, 10)
        .await;
    assert!(listed.unwrap().is_empty());
}

/// Store::health.
pub async fn a_new_store_is_healthy(mut fixture: Fixture) {
    assert_eq!(fixture.store().health(), Health::Healthy);
    fixture.reopen().await;
    assert_eq!(fixture.store().health(), Health::Healthy);
}

/// Store::known_times, Promise.
pub async fn a_restarted_store_knows_the_time_of_its_newest_message(mut fixture: Fixture) {
    let owners = [fixture.account("alice").await, fixture.account("bob").await];
    let known = fixture.store().known_times().await.unwrap();
    assert_eq!(known, [], "nothing was there before");
    for _ in 0..3 {
        let newest = fixture
            .deliver_to(owners.map(owner).to_vec(), hello())
            .await;
        fixture.reopen().await;
        let known = fixture.store().known_times().await.unwrap();
        let latest = known.into_iter().max().unwrap();
        let behind = newest.minted_at().since(latest);
        assert!(behind <= Duration::from_mins(1), "{behind:?}");
    }
}

/// Store::poisoned: resolves only when nothing can be promised any more.
pub async fn a_healthy_store_is_not_poisoned(fixture: Fixture) {
    let store = fixture.store();
    let alice = fixture.account("alice").await;
    assert!(cancelled_after(3, store.poisoned()).await.is_none());
    fixture.deliver(alice, hello()).await;
    assert!(cancelled_after(3, store.poisoned()).await.is_none());
}

/// Store::close, Promise, for the operations of Accounts.
pub async fn a_closed_store_refuses_the_verbs_of_accounts(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let store = fixture.store();
    store.close().await.unwrap();
    let text = "alice@example.org";
    refused(store.resolve(address(text)).await);
    refused(
        store
            .addresses(domain("example.org"), AddressFilter::InUse, None, 10)
            .await,
    );
    refused(store.create_account(new_account(text, "first")).await);
    refused(store.remove_account(address(text)).await);
    refused(store.account(alice).await);
    refused(store.change_credentials(alice, rehashed("x")).await);
    refused(store.change_profile(alice, disabling()).await);
    let (from, to) = (address(text), address("b@example.org"));
    refused(store.rename_account(from, to).await);
    refused(
        store
            .put_alias(address("b@example.org"), vec![address(text)].into())
            .await,
    );
    refused(store.remove_alias(address("b@example.org")).await);
}

/// Store::close, Promise, for the operations of RecordRows and ItemSets.
pub async fn a_closed_store_refuses_the_verbs_of_small_records(fixture: Fixture) {
    let store = fixture.store();
    store.close().await.unwrap();
    let name = || "example.org".to_owned();
    for kind in [ListedKind::Domain.into(), RecordKind::Keyed] {
        refused(store.get_row(kind, name()).await);
        refused(store.put_row(kind, name(), b"{}".to_vec()).await);
    }
    refused(store.list_rows(ListedKind::Domain).await);
    refused(cassmail_store::sets::forwarding_keys(&*store).await);
    refused(cassmail_store::sets::put_forwarding_keys(&*store, vec![[1; 32]]).await);
}

/// Store::close, Promise, for the operations of Maildrops.
pub async fn a_closed_store_refuses_the_verbs_of_maildrops(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    let store = fixture.store();
    store.close().await.unwrap();
    refused(store.known_times().await);
    refused(store.begin(fixture.mint()).await);
    refused(store.list(alice.inbox()).await);
    refused(store.open(alice.inbox(), id).await);
    refused(store.remove(alice.inbox(), vec![id], STORE_TIMEOUT).await);
    if let Some(usage) = store.exact_usage(alice) {
        refused(usage.await);
    }
}

/// Store::close, Promise, for the operations of Traces.
pub async fn a_closed_store_refuses_the_verbs_of_traces(fixture: Fixture) {
    let store = fixture.store();
    store.close().await.unwrap();
    let at = fixture.mint().minted_at();
    let query = TraceQuery {
        key: None,
        from: at,
        until: at,
        before: None,
        limit: 1,
    };
    refused(store.record(Arc::from([]), Duration::from_secs(1)).await);
    refused(store.find_traces(query).await);
    refused(store.expire_traces(at).await);
}

/// Store::close, Promise: a message that was begun before cannot be committed after.
pub async fn a_writer_of_a_closed_store_is_refused(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.mint();
    let mut writer = fixture.store().begin(id).await.unwrap();
    writer.write(hello()).await.unwrap();
    fixture.store().close().await.unwrap();
    let delivery = delivery(id, vec![owner(alice)]);
    refused(writer.commit(delivery, STORE_TIMEOUT).await);
    fixture.reopen().await;
    assert!(fixture.list(alice).await.is_empty());
}

/// Store::close, Retry: harmless.
pub async fn closing_twice_is_harmless(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    fixture.store().close().await.unwrap();
    fixture.store().close().await.unwrap();
    fixture.reopen().await;
    assert_eq!(fixture.ids(alice).await, [id]);
}

/// Store::close, Cancel: the store still closes.
pub async fn a_cancelled_close_still_closes_the_store(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    let store = fixture.store();
    let _ = cancelled_after(1, store.close()).await;
    refused(store.begin(fixture.mint()).await);
    drop(store);
    fixture.reopen().await;
    assert_eq!(fixture.ids(alice).await, [id]);
    assert_eq!(fixture.read(alice, id).await, hello());
}

/// Store::close: finishes all running operations and answers their callers.
pub async fn a_closing_store_answers_all_callers(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let commits: Vec<_> = (0..50)
        .map(|_| {
            let (store, id) = (fixture.store(), fixture.mint());
            tokio::spawn(async move {
                let committed = submit(&*store, id, &[hello()], vec![owner(alice)]).await;
                (id, committed)
            })
        })
        .collect();
    // Some have begun, some wait, some have not been polled.
    tokio::task::yield_now().await;
    fixture.store().close().await.unwrap();
    let mut answers = Vec::new();
    for commit in commits {
        answers.push(commit.await.unwrap());
    }
    fixture.reopen().await;
    let listed = fixture.ids(alice).await;
    for (id, answer) in answers {
        match answer {
            Ok(stored) => assert!(listed.contains(&stored)),
            Err(error) if error.kind() == ErrorKind::Indeterminate => {}
            Err(error) => {
                assert_eq!(error.kind(), CLOSING);
                assert!(!listed.contains(&id), "refused, so nothing happened");
            }
        }
    }
}

/// Durable with the answer, for every operation that promises it.
pub async fn a_reopened_store_has_all_data(mut fixture: Fixture) {
    let data = fill(&fixture).await;
    for _ in 0..2 {
        fixture.reopen().await;
        check(&fixture, &data).await;
    }
}

/// Durable with the answer, also after a crash: nothing needs an orderly end.
pub async fn after_a_crash_all_acknowledged_data_exists(mut fixture: Fixture) {
    let data = fill(&fixture).await;
    for _ in 0..2 {
        fixture.crash().await;
        check(&fixture, &data).await;
    }
}

/// A reopened store works like a new one: new ids continue, and listings have old and new messages.
pub async fn a_store_can_be_reopened_again_and_again(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let mut ids = Vec::new();
    for life in 0..6 {
        ids.push(fixture.deliver(alice, noise(20_000, life)).await);
        if life % 2 == 0 {
            fixture.reopen().await;
        } else {
            fixture.crash().await;
        }
        assert_eq!(fixture.ids(alice).await, ids);
    }
    for (life, id) in ids.into_iter().enumerate() {
        let seed = u64::try_from(life).unwrap();
        assert_same_octets(&fixture.read(alice, id).await, &noise(20_000, seed));
    }
}

/// Accounts: generations only grow, also after a restart.
pub async fn generations_still_grow_after_reopening(mut fixture: Fixture) {
    let alice = address("alice@example.org");
    for life in 1..=4 {
        assert_eq!(fixture.account("alice").await, AccountId::of(&alice, life));
        let removed = fixture.store().remove_account(alice.clone()).await;
        removed.unwrap();
        fixture.reopen().await;
    }
}

/// Maildrops::remove, Promise: no reopening and no crash restores them.
pub async fn removed_mail_stays_removed_after_reopening_and_a_crash(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let owners = vec![owner(alice), owner(bob)];
    let shared = fixture.deliver_to(owners, hello()).await;
    let own = fixture.deliver(alice, noise(300_000, 1)).await;
    fixture.remove(alice, &[shared, own]).await;
    fixture.crash().await;
    assert!(fixture.list(alice).await.is_empty());
    fixture.reopen().await;
    assert!(fixture.list(alice).await.is_empty());
    assert_eq!(fixture.read(bob, shared).await, hello());
}

/// Maildrops::open: a reader does not keep a store from closing.
pub async fn a_store_closes_while_a_reader_is_open(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, noise(1 << 20, 1)).await;
    let reader = fixture.store().open(alice.inbox(), id).await.unwrap();
    fixture.store().close().await.unwrap();
    // Whether it can continue is not promised; what it returns is right.
    if let Ok(octets) = drain(reader).await {
        assert_same_octets(&octets, &noise(1 << 20, 1));
    }
    fixture.reopen().await;
    assert_same_octets(&fixture.read(alice, id).await, &noise(1 << 20, 1));
}

/// The data that [`fill`] put into a store.
struct StoredData {
    mail: Vec<(MessageId, Bytes)>,
}

async fn fill(fixture: &Fixture) -> StoredData {
    let store = fixture.store();
    let entry = DomainEntry {
        catch_all: Some(address("alice@example.org")),
        ..DomainEntry::new(domain("example.org"))
    };
    store.put_record(&entry).await.unwrap();
    let gone = DomainEntry::new(domain("gone.example"));
    store.put_record(&gone).await.unwrap();
    let removed = store.remove_record::<DomainEntry>(&gone.name).await;
    removed.unwrap();
    let alice = fixture.account("alice").await;
    store
        .change_credentials(alice, rehashed("second"))
        .await
        .unwrap();
    let targets = vec![address("alice@example.org")];
    store
        .put_alias(address("sales@example.org"), targets.into())
        .await
        .unwrap();
    fixture.account("bob").await;
    store
        .remove_account(address("bob@example.org"))
        .await
        .unwrap();
    let mut mail = Vec::new();
    for body in [hello(), Bytes::new(), noise(70_000, 1), noise(400_000, 2)] {
        let imported = Owner {
            uidl: Some(format!("old-{}", body.len()).parse().unwrap()),
            ..owner(alice)
        };
        mail.push((fixture.deliver_to(vec![imported], body.clone()).await, body));
    }
    StoredData { mail }
}

async fn check(fixture: &Fixture, data: &StoredData) {
    let store = fixture.store();
    let domains = store.list_records::<DomainEntry>().await.unwrap();
    assert_eq!(domains.len(), 1);
    assert_eq!(domains[0].catch_all, Some(address("alice@example.org")));
    let addresses = store
        .addresses(domain("example.org"), AddressFilter::InUse, None, 10)
        .await;
    let addresses = addresses.unwrap();
    let names = addresses
        .iter()
        .map(|(address, _)| address.local().as_str());
    assert!(names.eq(["alice", "sales"]));
    let alice = AccountId::of(&address("alice@example.org"), 1);
    let (profile, found) = store.account(alice).await.unwrap().unwrap();
    assert_eq!(profile.address, address("alice@example.org"));
    assert!(found == credentials("second"));
    let listed = fixture.list(alice).await;
    assert_eq!(listed.len(), data.mail.len());
    for (entry, (id, body)) in listed.iter().zip(&data.mail) {
        assert_eq!(entry.id, *id);
        assert_eq!(entry.uidl().as_str(), format!("old-{}", body.len()));
        assert_same_octets(&fixture.read(alice, *id).await, body);
    }
}

#[track_caller]
fn refused<T>(result: StoreResult<T>) {
    assert_eq!(kind(result), CLOSING);
}
