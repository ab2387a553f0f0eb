//! Ten servers in two data centers, their wall clocks up to an hour apart, of which some crash
//! while they cannot list mail for one of its owners: the living ones finish it.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_mail::{AccountId, MessageId};
use cassmail_simulation::cassandra::{Failure, Fault};
use futures_util::future::join_all;

use crate::support::{TWO_BY_FOUR, TestCluster, TestServer};

const OWNER_COUNT: usize = 4;

/// Maximum number of messages of one server that are under way at once.
const MAX_CONCURRENT_MESSAGES: usize = 4;

/// The servers work this long before some of them crash.
const CRASH_DELAY: Duration = Duration::from_secs(12);

/// What was submitted, and whether it was acknowledged.
type Ledger = BTreeMap<MessageId, bool>;

/// Lets the servers deliver to all accounts, and some of them crash in the middle of it.
async fn work_and_crash(
    cluster: &TestCluster,
    working: &[&TestServer],
    crashing: &[&TestServer],
    accounts: &[AccountId],
) -> Ledger {
    for server in working {
        let outage = Fault::new(Failure::Unavailable).table("mbox");
        server
            .client
            .inject(outage.partition(accounts[0].to_key()).lasting(CRASH_DELAY));
    }
    let is_over = Cell::new(false);
    let submit = async |server: &TestServer| {
        let mut ledger = Ledger::new();
        while !is_over.get() && ledger.values().all(|is_acknowledged| *is_acknowledged) {
            let id = server.mint();
            ledger.insert(id, server.try_deliver(id, accounts, 1_000).await.is_ok());
        }
        ledger
    };
    let crash = async {
        cluster.pass(CRASH_DELAY).await;
        join_all(crashing.iter().map(|server| server.store.abandon())).await;
        is_over.set(true);
    };
    let work = join_all(
        working
            .repeat(MAX_CONCURRENT_MESSAGES)
            .into_iter()
            .map(&submit),
    );
    let (ledgers, ()) = tokio::join!(work, crash);
    ledgers.into_iter().flatten().collect()
}

/// The number of spool records that are not marked as done.
fn unfinished(cluster: &TestCluster) -> usize {
    let records = cluster.model.query("SELECT done FROM spool", &[]);
    records.iter().filter(|record| record[0].is_none()).count()
}

/// Every message is listed once for all its owners, or at most once if it was not acknowledged.
async fn check(server: &TestServer, accounts: &[AccountId], ledger: &Ledger) {
    let mut times = BTreeMap::<MessageId, usize>::new();
    for &account in accounts {
        for id in server.list(account).await.expect("a listing") {
            *times.entry(id).or_default() += 1;
        }
    }
    for (id, &is_acknowledged) in ledger {
        let listed = times.remove(id).unwrap_or_default();
        let is_right = listed == accounts.len() || (listed < accounts.len() && !is_acknowledged);
        assert!(is_right, "{id} is listed {listed} times");
    }
    assert!(times.is_empty(), "never submitted: {times:?}");
}

#[tokio::test]
async fn of_ten_servers_three_crash_and_then_a_data_center_and_every_message_is_finished() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let mut servers = Vec::new();
    for number in 0..10 {
        let ahead = Duration::from_mins(number * 6);
        servers.push(cluster.server_ahead(usize::from(number >= 5), ahead).await);
    }
    let mut accounts = Vec::new();
    for number in 0..OWNER_COUNT {
        accounts.push(servers[0].account(&format!("crowd{number}")).await);
    }
    let all: Vec<_> = servers.iter().collect();
    let mut ledger = work_and_crash(&cluster, &all, &[all[0], all[3], all[7]], &accounts).await;
    cluster.pass(Duration::from_secs(10)).await;
    assert!(unfinished(&cluster) > 0, "the crash has left work");
    cluster.pass(Duration::from_mins(3)).await;
    assert_eq!(unfinished(&cluster), 0);
    check(all[1], &accounts, &ledger).await;

    let first_center = [all[1], all[2], all[4]];
    ledger.extend(work_and_crash(&cluster, &first_center, &first_center, &accounts).await);
    cluster.pass(Duration::from_secs(10)).await;
    let left = unfinished(&cluster);
    assert!(left > 0, "the crash has left work");
    cluster.pass(Duration::from_mins(8)).await;
    assert_eq!(unfinished(&cluster), left, "it may only be cut off");
    cluster.pass(Duration::from_mins(4)).await;
    assert_eq!(unfinished(&cluster), 0);
    check(all[5], &accounts, &ledger).await;
}
