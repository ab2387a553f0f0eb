//! A move into two data centers, whose link fails at each of its writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use cassmail_mail::{AccountId, Clock as _, IdMinter, NodeId};
use cassmail_store::copy::{CopyOptions, CopyPass, Progress, copy_pass};
use cassmail_store::directory::DomainEntry;
use cassmail_store::{MemoryStore, Records as _, Store};

use crate::support::{STORE_TIMEOUT, TWO_BY_FOUR, TestCluster, delivery, new_account, noise};

/// The sizes of the messages: next to its row, and in chunks.
const SIZES: [usize; 2] = [100, 50_000];

/// The lock of a copy that has failed expires within this time.
const LEASE_TTL: Duration = Duration::from_mins(6);

async fn source(cluster: &TestCluster) -> (Arc<dyn Store>, AccountId) {
    let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
    store
        .put_record(&DomainEntry::new("example.org".parse().unwrap()))
        .await
        .unwrap();
    let bob = store.create_account(new_account("bob")).await.unwrap();

    let minter = IdMinter::new(NodeId::from_random(1));
    for size in SIZES {
        let id = minter.mint(cluster.clock.wall());
        let mut writer = store.begin(id).await.unwrap();
        writer.write(noise(size)).await.unwrap();
        let _stored = writer
            .commit(delivery(id, &[bob]), STORE_TIMEOUT)
            .await
            .unwrap();
    }
    (store, bob)
}

/// Runs a pass in a process of its own; returns whether it says "verified".
async fn pass(cluster: &TestCluster, source: &Arc<dyn Store>, is_last: bool) -> bool {
    let process = cluster.server(0).await;
    let target: Arc<dyn Store> = Arc::new(process.store.clone());
    let pass = CopyPass {
        source: 1,
        as_of: cluster.clock.wall(),
        is_last,
    };
    let options = CopyOptions {
        max_concurrent: 1,
        timeout: STORE_TIMEOUT,
        now: cassmail_mail::UnixTime::from_secs(0),
    };

    let is_verified = process.store.lease_for_copy().await.is_ok()
        && copy_pass(source, &target, Some(pass), options, &Progress::default())
            .await
            .is_ok_and(|report| report.faults.is_empty());

    process.store.abandon().await;
    cluster.model.calm();
    cluster.pass(LEASE_TTL).await;
    is_verified
}

#[tokio::test]
async fn after_a_cut_at_any_write_one_repetition_verifies_the_mail_in_both_data_centers() {
    for cut_at in 0..1000 {
        let cluster = TestCluster::new(cut_at as u64, TWO_BY_FOUR);
        cluster.model.set_hints(false);
        let (source, bob) = source(&cluster).await;
        let writes = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&writes);
        let model = cluster.model.clone();
        cluster.model.observe(move |request| {
            if request.is_write && counter.fetch_add(1, Ordering::Relaxed) == cut_at {
                model.cut(1);
            }
        });

        for is_last in [false, true] {
            let is_verified =
                pass(&cluster, &source, is_last).await || pass(&cluster, &source, is_last).await;
            assert!(is_verified, "cut at write {cut_at}");
        }
        let was_cut = writes.load(Ordering::Relaxed) > cut_at;

        cluster.model.cut(1);
        let there = cluster.server(1).await;
        let ids = there.list(bob).await.unwrap();
        assert_eq!(ids.len(), SIZES.len(), "cut at write {cut_at}");
        for (id, size) in ids.into_iter().zip(SIZES) {
            assert!(there.read(bob, id).await.unwrap() >= size);
        }
        let mut differences = cluster.model.disagreements();
        differences.retain(|row| ["address", "address_by_domain", "domain"].contains(&row.table));
        assert_eq!(differences, [], "cut at write {cut_at}");

        there.store.abandon().await;
        if !was_cut {
            return;
        }
    }
    panic!("the copy does not end");
}
