//! A bucket is opened while the data centers are cut apart, and the other data center continues to
//! put mail into the bucket before it.

use std::time::Duration;

use cassmail_mail::AccountId;
use cassmail_simulation::cassandra::{Cql, CqlValue, Failure, Fault};
use cassmail_store::{Health, Store};
use uuid::Uuid;

use crate::support::{TWO_BY_FOUR, TestCluster};

/// A session that removes this many messages of a bucket always leaves it.
const REMOVALS_TO_LEAVE_BUCKET: usize = 64;

/// A bucket is left after thirty days: six hours after this time.
const NEARLY_MAX_BUCKET_AGE: Duration = Duration::from_hours(30 * 24 - 6);

/// With a clock that is this far ahead, such a bucket is old.
const CLOCK_SKEW: Duration = Duration::from_hours(12);

/// Longer than a bucket has to wait for writers that trust an old directory.
const RETIREMENT_DELAY: Duration = Duration::from_mins(50);

/// The newest bucket of an account on any replica, and how many rows it has.
fn newest(cluster: &TestCluster, account: AccountId) -> (CqlValue, usize) {
    let (model, uid) = (
        &cluster.model,
        CqlValue::Uuid(Uuid::from_bytes(account.to_key())),
    );
    let key = std::slice::from_ref(&uid);
    let mut buckets = model.query("SELECT bucket FROM mbox_dir WHERE uid = ?", key);
    let bucket = buckets
        .pop()
        .and_then(|mut row| row.pop()?)
        .expect("a bucket");
    let select = "SELECT id FROM mbox WHERE uid = ? AND bucket = ?";
    let rows = model.query(select, &[uid, bucket.clone()]).len();
    (bucket, rows)
}

#[tokio::test]
async fn mail_delivered_after_a_cut_is_listed_though_the_other_side_emptied_its_bucket() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let filler = cluster.server(0).await;
    let (account, other) = (filler.account("a").await, filler.account("b").await);
    let mut older = Vec::new();
    while newest(&cluster, account).1 < REMOVALS_TO_LEAVE_BUCKET {
        assert!(
            older.len() < 100 * REMOVALS_TO_LEAVE_BUCKET,
            "no bucket gets enough rows"
        );
        older.push(filler.deliver(&[account], 100).await);
    }
    filler.store.close().await.expect("closing");
    drop(filler);
    cluster.pass(NEARLY_MAX_BUCKET_AGE).await;
    let one = cluster.server_ahead(0, CLOCK_SKEW).await;
    let (successor, two) = (cluster.server(0).await, cluster.server(1).await);

    // In the first data center a bucket is opened for a message with two owners. Its process dies
    // before it can mark the message as done, and another one repeats its work.
    cluster.model.cut(1);
    cluster.pass(Duration::from_secs(30)).await;
    let (before, _) = newest(&cluster, account);
    one.client
        .inject(Fault::new(Failure::Lost).statement(Cql::MarkDone));
    let shared = one.deliver(&[account, other], 100).await;
    assert_ne!(newest(&cluster, account).0, before, "one was opened");
    one.store.abandon().await;
    cluster.pass(Duration::from_mins(3)).await;

    // The owner empties the older bucket there, and time passes.
    successor.list(account).await.expect("a listing");
    successor.remove(account, older).await;
    cluster.pass(RETIREMENT_DELAY).await;

    // In the second one the older bucket is the newest.
    let fetched = two.deliver(&[account], 100).await;
    two.remove(account, vec![fetched]).await;

    cluster.model.heal(1);
    cluster.pass(Duration::from_mins(2)).await;
    for server in [&successor, &two] {
        assert_eq!(server.store.health(), Health::Healthy);
    }
    assert_eq!(successor.list(account).await.expect("a listing"), [shared]);
    cluster.pass(Duration::from_mins(4)).await;
    let late = two.deliver(&[account], 100).await;
    for server in [&successor, &two] {
        let listed = server.list(account).await.expect("a listing");
        assert_eq!(listed, [late, shared]);
    }
}
