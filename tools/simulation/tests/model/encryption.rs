//! The key for new mail among several nodes: pauses, cuts, races, damage and scrubs.

use std::ops::ControlFlow;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock as _, MessageId};
use cassmail_simulation::cassandra::{Cql, CqlValue, Failure, Fault, Layout};
use cassmail_store::encryption::{
    KeyCounts, KeyId, KeyState, MailEncryption as _, RotationError, retire_key, use_key,
};
use cassmail_store::trash::{Trash as _, TrashTimes};
use cassmail_store::{ErrorKind, Health, ReadScope, Store as _};
use cassmail_store_cassandra::Options;
use cassmail_store_cassandra::scrub::{
    Bodies, Count, Options as ScrubOptions, Progress, Scrub, ScrubEnd,
};
use cassmail_store_contract::{key_id, keyring, set_keys};

use crate::failed_requests::for_ann;
use crate::support::{STORE_TIMEOUT, TWO_BY_FOUR, TestCluster, TestServer};

/// The promise: after this time, all nodes follow a change of the key.
const PROPAGATION_TIME: Duration = Duration::from_secs(10);

async fn server_with_keys(cluster: &TestCluster, data_center: usize, keys: &[u8]) -> TestServer {
    let adjust = |options: &mut Options| options.keyring = keyring(keys);
    let server = cluster
        .server_with(data_center, Duration::ZERO, adjust)
        .await;
    server.store.announce_keys().await.unwrap();
    server
}

async fn rotate(cluster: &TestCluster, server: &TestServer, key: u8) -> Result<(), RotationError> {
    use_key(&server.store, Some(key_id(key)), cluster.clock.wall()).await
}

/// Delivers a message, and returns the ID of the key that it has got.
async fn key_of_new_mail(server: &TestServer, account: AccountId) -> Option<KeyId> {
    let id = server.deliver(&[account], 100).await;

    let saved_keys = keyring(&[]);
    saved_keys.replace(server.store.keyring());
    set_keys(&server.store, &[]);
    let result = server.read(account, id).await;
    server.store.keyring().replace(&saved_keys);
    result.err()?.missing_key()
}

#[tokio::test]
async fn a_cluster_without_keys_never_reads_the_current_key_again() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let server = cluster.sender(0).await;
    let ann = server.account("ann").await;

    let reads = cluster.model.requests(Cql::ReadItems);
    for _ in 0..20 {
        cluster.pass(Duration::from_secs(17)).await;
        server.deliver(&[ann], 100).await;
    }
    assert_eq!(cluster.model.requests(Cql::ReadItems), reads);
}

#[tokio::test]
async fn a_key_is_used_only_after_the_upgrade_on_all_nodes_and_without_a_cut() {
    let cluster = TestCluster::upgrading(1, TWO_BY_FOUR);
    let near = server_with_keys(&cluster, 0, &[1]).await;
    let far = server_with_keys(&cluster, 1, &[]).await;
    let ann = near.account("ann").await;
    let refusal = async || rotate(&cluster, &near, 1).await.unwrap_err().to_string();
    assert!(refusal().await.contains("store migrate --finish"));

    cluster.model.finish_upgrade();
    assert!(refusal().await.contains(" in dc2; add it"));

    set_keys(&far.store, &[1]);
    far.store.announce_keys().await.unwrap();
    cluster.model.cut(1);
    cluster.pass(Duration::from_mins(1)).await;
    assert!(refusal().await.contains("needs all data centers"));

    cluster.model.calm();
    cluster.pass(Duration::from_mins(2)).await;
    assert_eq!(key_of_new_mail(&far, ann).await, None);
    rotate(&cluster, &near, 1).await.unwrap();
    cluster.pass(PROPAGATION_TIME).await;
    assert_eq!(key_of_new_mail(&far, ann).await, Some(key_id(1)));
}

#[tokio::test]
async fn a_wrong_clock_hides_no_node_that_lacks_the_key() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let _without_key = cluster.sender(0).await;
    let ahead = cluster.server_ahead(0, Duration::from_mins(10)).await;
    set_keys(&ahead.store, &[1]);
    cluster.pass(Duration::from_secs(30)).await;

    let result = rotate(&cluster, &ahead, 1).await;
    assert!(matches!(result, Err(RotationError::NotOnNodes(..))));
}

#[tokio::test]
async fn a_node_that_returns_without_the_current_key_is_not_ready_and_stores_nothing() {
    for keys in [&[][..], &[2]] {
        let cluster = TestCluster::new(1, TWO_BY_FOUR);
        let absent = server_with_keys(&cluster, 0, keys).await;
        let ann = absent.account("ann").await;

        absent.client.inject(Fault::new(Failure::Lost));
        cluster.pass(Duration::from_mins(2)).await;
        rotate(&cluster, &server_with_keys(&cluster, 0, &[1]).await, 1)
            .await
            .unwrap();
        absent.client.calm();

        for _ in 0..60 {
            let error = absent
                .try_deliver(absent.mint(), &[ann], 100)
                .await
                .unwrap_err();
            assert!(matches!(error.kind(), ErrorKind::Unavailable(_)));
            cluster.pass(Duration::from_secs(1)).await;
        }
        let Health::Unreachable(reason) = absent.store.health() else {
            panic!("the node is ready");
        };
        assert!(reason.contains(&key_id(1).to_string()), "{reason}");

        set_keys(&absent.store, &[1]);
        assert_eq!(key_of_new_mail(&absent, ann).await, Some(key_id(1)));
    }
}

#[tokio::test]
async fn a_node_that_cannot_read_the_current_key_continues_only_if_it_encrypts() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let server = server_with_keys(&cluster, 0, &[1]).await;
    let ann = server.account("ann").await;
    let unreadable = Fault::new(Failure::Unavailable).partition("mail-keys");

    server.client.inject(unreadable.clone());
    cluster.pass(PROPAGATION_TIME).await;
    assert!(
        server
            .try_deliver(server.mint(), &[ann], 100)
            .await
            .is_err()
    );

    server.client.calm();
    rotate(&cluster, &server, 1).await.unwrap();
    server.client.inject(unreadable);
    cluster.pass(Duration::from_mins(5)).await;
    assert_eq!(key_of_new_mail(&server, ann).await, Some(key_id(1)));
}

#[tokio::test]
async fn of_two_keys_that_are_chosen_at_once_one_wins_and_both_stay_required() {
    for seed in 0..5 {
        let cluster = TestCluster::new(seed, TWO_BY_FOUR);
        let near = server_with_keys(&cluster, 0, &[1, 2]).await;
        let far = server_with_keys(&cluster, 1, &[1, 2]).await;
        let ann = near.account("ann").await;

        tokio::try_join!(rotate(&cluster, &near, 1), rotate(&cluster, &far, 2)).unwrap();
        cluster.pass(PROPAGATION_TIME).await;

        let state = KeyState::read(&near.store, ReadScope::Local).await.unwrap();
        assert_eq!(state.required(), [1, 2].map(key_id).into());
        for server in [near, far] {
            assert_eq!(
                key_of_new_mail(&server, ann).await,
                Some(state.current.id().unwrap())
            );
        }
    }
}

#[tokio::test]
async fn a_key_that_another_node_has_is_not_lost() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let near = server_with_keys(&cluster, 0, &[1, 2]).await;
    let _far = server_with_keys(&cluster, 1, &[1, 2]).await;
    for key in [1, 2] {
        rotate(&cluster, &near, key).await.unwrap();
    }

    set_keys(&near.store, &[2]);
    let result = retire_key(&near.store, key_id(1), cluster.clock.wall()).await;
    assert!(matches!(result, Err(RotationError::RecentlyCurrent(..))));
}

#[tokio::test]
async fn of_one_import_under_two_keys_one_copy_wins_whole() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let near = server_with_keys(&cluster, 0, &[1, 2]).await;
    let far = server_with_keys(&cluster, 1, &[1, 2]).await;
    let ann = near.account("ann").await;
    rotate(&cluster, &far, 1).await.unwrap();
    far.client
        .inject(Fault::new(Failure::Unavailable).partition("mail-keys"));
    rotate(&cluster, &near, 2).await.unwrap();

    cluster.model.cut(1);
    cluster.pass(Duration::from_mins(1)).await;
    let mut imports = Vec::new();
    for size in (1000..1016_usize).chain([40_000, 140_000]) {
        let id = MessageId::of_origin(cluster.clock.wall(), &[&size.to_be_bytes()]);
        for server in [&near, &far] {
            server.try_deliver(id, &[ann], size).await.unwrap();
        }
        imports.push((id, size));
    }
    cluster.model.calm();
    cluster.pass(Duration::from_mins(2)).await;

    let mut readable = Vec::new();
    for key in [1, 2] {
        let reader = server_with_keys(&cluster, 0, &[key]).await;
        for &(id, _) in &imports {
            match reader.read(ann, id).await {
                Ok(size) => readable.push((id, size)),
                Err(error) => assert!(error.missing_key().is_some(), "{error:?}"),
            }
        }
    }
    readable.sort_by_key(|&(_, size)| size);
    assert_eq!(readable, imports);
}

#[tokio::test]
async fn chunks_that_are_swapped_cut_off_or_changed_are_damaged() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let server = server_with_keys(&cluster, 0, &[1]).await;
    let ann = server.account("ann").await;
    rotate(&cluster, &server, 1).await.unwrap();

    let changes: [fn(&mut [Vec<u8>]); 3] = [
        |chunks| chunks.swap(0, 1),
        |chunks| chunks[2].clear(),
        // The first byte of the key ID.
        |chunks| chunks[0][17] ^= 1,
    ];
    for change in changes {
        let id = server.deliver(&[ann], 300_000).await;
        let keys = [0, 1, 2].map(|n| {
            [
                CqlValue::Timeuuid(id.to_uuid().into()),
                CqlValue::SmallInt(n),
            ]
        });
        let mut chunks = keys.each_ref().map(|key| {
            let rows = cluster
                .model
                .query("SELECT d FROM blob WHERE id = ? AND n = ?", key);
            rows[0][0].clone().and_then(CqlValue::into_blob).unwrap()
        });

        change(&mut chunks);
        let later = CqlValue::BigInt(id.minted_at().as_micros().cast_signed() + 1);
        for (key, chunk) in keys.into_iter().zip(chunks) {
            let update = "UPDATE blob USING TIMESTAMP ? SET d = ? WHERE id = ? AND n = ?";
            cluster.model.query(
                update,
                &[[later.clone(), CqlValue::Blob(chunk)], key].concat(),
            );
        }
        assert_eq!(
            server.read(ann, id).await.unwrap_err().kind(),
            ErrorKind::Corrupt
        );
    }
}

#[tokio::test]
async fn an_interrupted_scrub_without_keys_counts_mailboxes_trash_and_queue() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let server = cluster.sender(0).await;
    let ann = server.account("ann").await;
    server.deliver(&[ann], 100).await;
    set_keys(&server.store, &[1]);
    rotate(&cluster, &server, 1).await.unwrap();

    let now = cluster.clock.wall();
    let times = TrashTimes {
        removed_at: now,
        kept_until: now.after(Duration::from_hours(24)),
    };
    let mut listed = Vec::new();
    for size in [100, 140_000] {
        listed.push((server.deliver(&[ann], size).await, size));
        let trashed = vec![server.deliver(&[ann], size).await];
        let _receipt = server
            .store
            .trash(ann.inbox(), trashed, times, STORE_TIMEOUT)
            .await
            .unwrap();
        let queued = server.mint();
        server
            .commit(queued, for_ann(queued, &[]), size)
            .await
            .unwrap();
    }

    let scrub = Scrub::open_on(server.client.connection(), &server.client.options())
        .await
        .unwrap();
    let options = ScrubOptions {
        bodies: Bodies::Verified,
        ..ScrubOptions::default()
    };
    let mut stop_after_mailboxes = |progress: Progress| match progress.walk {
        "maildrops" => ControlFlow::Continue(()),
        _ => ControlFlow::Break(()),
    };
    let report = scrub.run(options, &mut stop_after_mailboxes).await.unwrap();
    assert_eq!(report.end, ScrubEnd::Stopped);
    let findings = report
        .findings()
        .map(|finding| (finding.account, finding.key));
    assert_eq!(findings.collect::<Vec<_>>(), [(Some(ann), Some(key_id(1)))]);
    assert_eq!(KeyCounts::read(&server.store).await.unwrap(), None);

    let report = scrub
        .run(options, &mut |_| ControlFlow::Continue(()))
        .await
        .unwrap();
    let counts = KeyCounts::read(&server.store).await.unwrap().unwrap();
    assert_eq!(counts.messages, [(key_id(1), 6)].into());

    // Ann's bucket was found before the interruption, the two queued messages after it.
    assert_eq!(
        report.remarkable().collect::<Vec<_>>(),
        [(Count::MissingKeys, 3)]
    );
    for (id, size) in listed {
        assert_eq!(server.read(ann, id).await.unwrap(), size);
    }
}
