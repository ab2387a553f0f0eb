//! A move into two data centers, whose link fails at each of its writes, and a copy out of them.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use cassmail_mail::{AccountId, Clock as _, FlagChange, FolderView, IdMinter, NodeId, SystemFlag};
use cassmail_simulation::cassandra::Cql;
use cassmail_store::copy::{CopyOptions, CopyPass, Progress, copy, copy_pass};
use cassmail_store::directory::DomainEntry;
use cassmail_store::{MemoryStore, Records as _, Store};

use crate::support::{STORE_TIMEOUT, TWO_BY_FOUR, TestCluster, delivery, new_account, noise};

/// The sizes of the messages: next to its row, and in chunks.
const SIZES: [usize; 2] = [100, 50_000];

/// The lock of a copy that has failed expires within this time.
const LEASE_TTL: Duration = Duration::from_mins(6);

async fn view(cluster: &TestCluster, store: &dyn Store, account: AccountId) -> Arc<FolderView> {
    let folders = store.folders();
    folders.begin_uids(cluster.clock.wall()).await.unwrap();
    let opened = folders.open_folder(account.inbox()).await;
    opened.unwrap().latest()
}

#[track_caller]
fn assert_same(found: &FolderView, expected: &FolderView) {
    assert_eq!(found.validity(), expected.validity());
    assert_eq!(found.uid_next(), expected.uid_next());
    assert_eq!(found.messages(), expected.messages());
}

/// Flags the first message, and gives it the highest UID.
async fn use_imap(cluster: &TestCluster, store: &dyn Store, account: AccountId, flag: SystemFlag) {
    let ids = vec![view(cluster, store, account).await.messages()[0].entry.id];
    let folders = store.folders();
    let change = FlagChange::Replace(flag.into());
    let changing = folders.change_flags(account.inbox(), ids.clone(), change, STORE_TIMEOUT);
    changing.await.unwrap();

    folders.renumber(account.inbox(), ids).await.unwrap();
    view(cluster, store, account).await;
}

fn options(cluster: &TestCluster) -> CopyOptions {
    CopyOptions {
        max_concurrent: 1,
        timeout: STORE_TIMEOUT,
        now: cluster.clock.wall(),
    }
}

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
    use_imap(cluster, &*store, bob, SystemFlag::Seen).await;

    // The target begins a later epoch.
    cluster.pass(Duration::from_secs(2)).await;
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
    let options = options(cluster);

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

        for (is_last, flag) in [(false, SystemFlag::Draft), (true, SystemFlag::Flagged)] {
            use_imap(&cluster, &*source, bob, flag).await;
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
        let known = view(&cluster, &*source, bob).await;
        assert_same(&*view(&cluster, &there.store, bob).await, &known);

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

#[tokio::test]
async fn a_server_on_the_target_of_an_interrupted_pass_gives_each_message_one_uid() {
    for statement in [Cql::PutClaim, Cql::PutUid, Cql::PutNext] {
        let cluster = TestCluster::new(1, TWO_BY_FOUR);
        let (source, bob) = source(&cluster).await;
        let model = cluster.model.clone();
        let has_cut = AtomicBool::new(false);
        cluster.model.observe(move |request| {
            if request.statement == statement && !has_cut.swap(true, Ordering::Relaxed) {
                model.cut(1);
            }
        });
        assert!(!pass(&cluster, &source, false).await, "{statement:?}");

        let server = cluster.server(1).await;
        server.deliver(&[bob], 100).await;
        let found = view(&cluster, &server.store, bob).await;

        let known = view(&cluster, &*source, bob).await;
        assert_ne!(found.validity(), known.validity());
        assert_eq!(found.messages().len(), SIZES.len() + 1, "{statement:?}");
        server.store.abandon().await;
    }
}

/// A cluster in which a client of data center 1 knows a final UID, and a provisional one that it
/// got in a cut. Returns the view of that client.
async fn cluster_after_cut() -> (TestCluster, AccountId, Arc<FolderView>) {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let server = cluster.server(1).await;
    let domain = DomainEntry::new("example.org".parse().unwrap());
    server.store.put_record(&domain).await.unwrap();
    let bob = server.account("bob").await;
    server.deliver(&[bob], 100).await;
    view(&cluster, &server.store, bob).await;

    cluster.model.set_hints(false);
    cluster.model.cut(1);
    server.deliver(&[bob], 200).await;
    let known = view(&cluster, &server.store, bob).await;
    assert_eq!(known.messages().len(), 2);

    server.store.abandon().await;
    (cluster, bob, known)
}

/// Copies a cluster into memory, from data center 0.
async fn copy_out_of(cluster: &TestCluster) -> Arc<dyn Store> {
    let process = cluster.server(0).await;
    process.store.lease_for_copy().await.unwrap();
    let source: Arc<dyn Store> = Arc::new(process.store.clone());
    let target: Arc<dyn Store> = Arc::new(MemoryStore::new());
    let claims = cluster.model.requests(Cql::PutClaim);

    let report = copy(&source, &target, options(cluster), &Progress::default()).await;

    let report = report.unwrap();
    assert_eq!((report.faults, report.new_validities), (vec![], 0));
    assert_eq!(cluster.model.requests(Cql::PutClaim), claims);
    process.store.abandon().await;
    target
}

#[tokio::test]
async fn a_copy_out_of_a_cluster_keeps_final_uids_and_replaces_provisional_ones() {
    let (cluster, bob, known) = cluster_after_cut().await;
    cluster.model.calm();
    cluster.model.finish_gossip();

    let target = copy_out_of(&cluster).await;

    let found = view(&cluster, &*target, bob).await;
    assert_eq!(found.validity(), known.validity());
    assert_eq!(found.messages()[0], known.messages()[0]);
    assert_eq!(found.messages()[1].entry, known.messages()[1].entry);
    assert!(found.messages()[1].uid >= known.uid_next());
}

#[tokio::test]
async fn a_copy_out_of_a_cluster_skips_the_uids_that_a_lost_data_center_may_have_given() {
    let (cluster, bob, known) = cluster_after_cut().await;
    cluster.model.set_replicas(1, 0);

    let target = copy_out_of(&cluster).await;

    let found = view(&cluster, &*target, bob).await;
    assert_eq!(found.validity(), known.validity());
    assert_eq!(found.messages(), &known.messages()[..1]);
    assert!(found.uid_next() >= known.uid_next());
}
