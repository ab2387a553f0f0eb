//! Mail between distant data centers: round trips, and links that are full. All time is virtual.

use std::time::Duration;

use cassmail_mail::{AccountId, Clock as _, MessageId};
use cassmail_simulation::cassandra::{Cql, Failure, Fault, Layout, Link};
use cassmail_store::{ErrorKind, Health, Maildrops as _, Store as _, StoreResult, Timeout};
use futures_util::future::{join, join_all};

use crate::failed_requests::for_ann;
use crate::support::{STORE_TIMEOUT, TWO_BY_FOUR, TestCluster, TestServer, delivery, noise};

const SECOND: Duration = Duration::from_secs(1);
const MB: usize = 1_000_000;

/// Two servers in the first data center, and a mailbox.
struct Site {
    cluster: TestCluster,
    servers: [TestServer; 2],
    ann: AccountId,
}

impl Site {
    async fn new(data_centers: usize, round_trip_ms: u64, rate: Option<u32>) -> Self {
        let cluster = TestCluster::new(
            1,
            Layout {
                data_centers,
                ..TWO_BY_FOUR
            },
        );
        cluster.model.set_hints(false);
        let round_trip = Duration::from_millis(round_trip_ms);
        cluster.model.set_link(Link { round_trip, rate });

        let servers = [cluster.sender(0).await, cluster.server(0).await];
        let ann = servers[0].account("ann").await;
        cluster.pass(SECOND * 30).await;

        Self {
            cluster,
            servers,
            ann,
        }
    }

    async fn time<T>(&self, work: impl Future<Output = T>) -> Duration {
        let began_at = self.cluster.clock.now();
        work.await;
        self.cluster.clock.now().since(began_at)
    }

    /// Offers a message after each interval, however long the previous ones take.
    async fn offer(
        &self,
        server: usize,
        count: u32,
        bytes: usize,
        interval: Duration,
    ) -> Vec<StoreResult<MessageId>> {
        let server = &self.servers[server];
        join_all((0..count).map(|n| async move {
            self.cluster.pass(interval * n).await;
            let id = server.mint();
            server
                .try_deliver(id, &[self.ann], bytes)
                .await
                .map(|()| id)
        }))
        .await
    }

    /// Samples the health of the first server each second; returns the states without repeats.
    async fn watch(&self, seconds: u32) -> Vec<Health> {
        let mut states = Vec::new();
        for _ in 0..seconds {
            states.push(self.servers[0].store.health());
            self.cluster.pass(SECOND).await;
        }
        states.dedup();
        states
    }

    /// Checks that the second data center can read these messages while it is cut off.
    async fn assert_arrived(&self, receipts: Vec<StoreResult<MessageId>>, bytes: usize) {
        self.cluster.model.cut(1);
        let far = self.cluster.server(1).await;
        far.list(self.ann).await.expect("a listing");

        for receipt in receipts {
            let size = far
                .read(self.ann, receipt.expect("a receipt"))
                .await
                .expect("a body");
            assert_eq!(size, bytes);
        }
    }
}

/// Far enough that the model's own latencies do not add up to a round trip.
const FAR_MS: u64 = 400;

fn round_trips(duration: Duration) -> u128 {
    duration.as_millis() / u128::from(FAR_MS)
}

#[tokio::test]
async fn mail_for_mailboxes_takes_one_round_trip_or_two() {
    let site = Site::new(2, FAR_MS, None).await;
    let server = &site.servers[0];
    let mut accounts = Vec::new();
    for n in 0..100 {
        accounts.push(server.account(&format!("user{n}")).await);
    }

    for (bytes, owners, expected) in [
        (10_000, 1, 1),
        (10_000, 2, 1),
        (10_000, 100, 2),
        (60_000, 1, 2),
        (MB, 1, 2),
        (MB, 3, 2),
    ] {
        // The fastest of three counts, since a delivery may have to open a bucket first.
        let mut fastest = Duration::MAX;
        for _ in 0..3 {
            site.cluster.pass(SECOND * 20).await;
            fastest = fastest.min(site.time(server.deliver(&accounts[..owners], bytes)).await);
        }
        assert_eq!(round_trips(fastest), expected, "{bytes} bytes for {owners}");
    }

    site.cluster.pass(SECOND * 20).await;
    let duration = site.time(server.deliver(&[site.ann], 20 * MB)).await;
    assert!(round_trips(duration) <= 10, "{duration:?}");
    assert_eq!(site.cluster.model.requests(Cql::PutSpool), 0);
}

#[tokio::test]
async fn mail_for_other_servers_takes_two_round_trips_to_four() {
    let site = Site::new(2, FAR_MS, None).await;
    let server = &site.servers[0];
    let submit = async |bytes, owners: &[AccountId]| {
        let id = server.mint();
        server
            .commit(id, for_ann(id, owners), bytes)
            .await
            .expect("a receipt");
    };
    submit(1, &[]).await;

    for (bytes, owners, expected) in [(10_000, &[][..], 2), (MB, &[], 3), (MB, &[site.ann], 4)] {
        assert_eq!(
            round_trips(site.time(submit(bytes, owners)).await),
            expected
        );
    }
}

#[tokio::test]
async fn a_poll_takes_no_round_trip_and_removing_a_thousand_messages_one() {
    let site = Site::new(2, FAR_MS, None).await;
    let server = &site.servers[0];
    site.offer(0, 1000, 10, SECOND / 50).await;

    assert_eq!(round_trips(site.time(server.list(site.ann)).await), 0);

    let ids = server.list(site.ann).await.expect("a listing");
    assert_eq!(ids.len(), 1000);
    let duration = site
        .time(server.store.remove(site.ann.inbox(), ids, STORE_TIMEOUT))
        .await;
    assert_eq!(round_trips(duration), 1);
    assert_eq!(server.list(site.ann).await.expect("a listing"), []);
}

#[tokio::test]
async fn a_burst_through_two_nodes_crosses_the_link_once_and_lets_small_mail_pass() {
    let site = Site::new(2, 30, Some(2_500_000)).await;

    let bursts = join_all([0, 1].map(|server| site.offer(server, 8, 2 * MB, Duration::ZERO)));
    let small_mail = async {
        for _ in 0..20 {
            let duration = site
                .time(site.servers[0].deliver(&[site.ann], 10_000))
                .await;
            assert!(duration < SECOND / 2, "{duration:?}");
            site.cluster.pass(SECOND / 5).await;
        }
        assert!(site.servers[0].store.figures().link_wait > Some(SECOND / 4));
    };
    let (receipts, ()) = join(bursts, small_mail).await;

    let counters = site.cluster.model.counters();
    assert!(
        counters.late_writes == 0 && counters.link_bytes < 33_000_000,
        "{counters:?}"
    );
    site.assert_arrived(receipts.into_iter().flatten().collect(), 2 * MB)
        .await;
}

#[tokio::test]
async fn the_oldest_large_message_is_finished_first_and_a_medium_one_passes() {
    let site = Site::new(2, 30, Some(1_000_000)).await;
    let server = &site.servers[0];

    let half_way = async {
        site.cluster.pass(SECOND * 20).await;
        assert!(server.list(site.ann).await.expect("a listing").len() >= 3);
        assert!(server.store.figures().link_wait > Some(SECOND * 19));
        assert!(site.time(server.deliver(&[site.ann], 200_000)).await < SECOND);
    };
    join(site.offer(0, 10, 4 * MB, SECOND / 100), half_way).await;
}

/// A link of 2 Mbit/s, whose rate the first server has learned.
async fn thin_link(data_centers: usize) -> Site {
    let site = Site::new(data_centers, 30, Some(250_000)).await;
    site.offer(0, 5, 400_000, SECOND * 3).await;
    site
}

#[tokio::test]
async fn twice_the_rate_of_the_link_continues_as_in_a_cut_until_the_load_falls() {
    let site = thin_link(2).await;

    let (receipts, states) = join(site.offer(0, 100, 2 * MB, SECOND * 4), site.watch(400)).await;
    let full = Health::Degraded("the link to dc2 is full".to_owned());
    assert_eq!(states, [Health::Healthy, full]);
    assert!(site.servers[0].store.figures().is_link_full);

    // A probe fails by chance if it meets a message, so one recovery in twenty takes four minutes.
    let (_, mut states) = join(site.offer(0, 200, 400_000, SECOND * 4), site.watch(800)).await;
    assert_eq!(states.pop(), Some(Health::Healthy));
    let is_healing =
        |state: &_| matches!(state, Health::Degraded(reason) if reason.contains("to heal"));
    assert!(states[1..].iter().all(is_healing), "{states:?}");
    site.assert_arrived(receipts, 2 * MB).await;
}

#[tokio::test]
async fn a_full_link_that_gets_faster_is_used_again_under_the_same_load() {
    let site = thin_link(2).await;

    let recovery = async {
        site.cluster.pass(SECOND * 290).await;
        assert!(site.servers[0].store.figures().is_link_full);
        site.cluster.model.set_link(Link::default());
        assert_eq!(site.watch(100).await.pop(), Some(Health::Healthy));
    };
    join(site.offer(0, 100, 2 * MB, SECOND * 4), recovery).await;
}

#[tokio::test]
async fn if_a_majority_needs_the_full_links_they_carry_whole_messages() {
    let site = thin_link(3).await;
    let before = site.cluster.model.counters().link_bytes;

    let (receipts, states) = join(site.offer(0, 180, 2 * MB, SECOND * 3), site.watch(540)).await;

    assert_eq!(states.len(), 2, "{states:?}");
    let accepted = receipts.iter().flatten().count() as u64;
    assert!((70..180).contains(&accepted), "{accepted}");
    let on_each_link = (site.cluster.model.counters().link_bytes - before) / 2;
    assert!(
        on_each_link < accepted * 2_200_000,
        "{on_each_link} for {accepted}"
    );
}

#[tokio::test]
async fn an_import_does_not_keep_a_data_center_away_after_a_cut() {
    let site = thin_link(2).await;
    let server = &site.servers[0];

    let import = async {
        for _ in 0..1500 {
            let id = server.mint();
            let mut writer = server.store.begin(id).await.expect("a writer");
            writer.lower_priority();
            writer.write(noise(200_000)).await.expect("a piece");
            let commit = writer.commit(delivery(id, &[site.ann]), STORE_TIMEOUT);
            assert_eq!(commit.await.expect("a receipt").id(), id);
            site.cluster.pass(SECOND / 5).await;
        }
    };
    let cut = async {
        site.cluster.model.cut(1);
        site.cluster.pass(SECOND * 10).await;
        site.cluster.model.heal(1);
        site.watch(240).await.pop()
    };

    tokio::select! {
        () = import => panic!("the import was not slowed down"),
        state = cut => assert_eq!(state, Some(Health::Healthy)),
    }
}

#[tokio::test]
async fn a_cut_during_a_burst_is_noticed_within_seconds() {
    let site = Site::new(2, 30, Some(2_500_000)).await;
    let cut = async {
        site.cluster.pass(SECOND * 2).await;
        site.cluster.model.cut(1);
        site.cluster.pass(SECOND * 5).await;
        assert_ne!(site.servers[0].store.health(), Health::Healthy);
        assert!(!site.servers[0].store.figures().is_link_full);
    };

    let (receipts, ()) = join(site.offer(0, 8, 2 * MB, Duration::ZERO), cut).await;
    assert!(receipts.iter().all(Result::is_ok));
}

#[tokio::test]
async fn an_owner_whose_row_fails_gets_the_message_later_and_leaves_nothing() {
    for failure in [Failure::Unavailable, Failure::TimedOut] {
        for bytes in [2_000, 200_000] {
            let Site {
                cluster,
                servers: [server, _],
                ann,
            } = Site::new(2, 0, None).await;
            let ben = server.account("ben").await;
            server
                .client
                .inject(Fault::new(failure).table("mbox").partition(ben.to_key()));

            let id = server.deliver(&[ann, ben], bytes).await;
            assert_eq!(server.read(ann, id).await.expect("a body"), bytes);
            server.remove(ann, vec![id]).await;

            server.client.calm();
            cluster.pass(SECOND * 60).await;
            assert_eq!(server.read(ben, id).await.expect("a body"), bytes);
            server.remove(ben, vec![id]).await;

            for table in ["mbox", "mbox_body", "blob", "blob_ref"] {
                assert_eq!(cluster.count(table, "id"), 0, "{table} {failure:?} {bytes}");
            }
        }
    }
}

#[tokio::test]
async fn a_commit_without_time_left_still_lists_the_message_before_its_receipt() {
    let site = Site::new(2, 0, None).await;
    let server = &site.servers[0];
    let id = server.mint();
    let owners = [site.ann, server.account("ben").await];
    let mut writer = server.store.begin(id).await.expect("a writer");
    writer.write(noise(2_000)).await.expect("writing");

    let commit = writer.commit(delivery(id, &owners), Timeout(Duration::ZERO));
    assert_eq!(commit.await.expect("a receipt").id(), id);

    assert_eq!(site.cluster.count("spool", "id"), 0);
    for owner in owners {
        assert_eq!(server.list(owner).await.expect("a listing"), [id]);
    }
}

#[tokio::test]
async fn a_message_that_only_some_owners_have_is_uncertain_and_a_retry_completes_it() {
    for bytes in [2_000, 200_000] {
        let site = Site::new(2, 0, None).await;
        let server = &site.servers[0];
        let id = server.mint();
        let owners = [site.ann, server.account("ben").await];
        let refusal = || Fault::new(Failure::Unavailable);
        server
            .client
            .inject(refusal().table("mbox").partition(owners[1].to_key()));
        server.client.inject(refusal().table("spool"));

        let first_attempt = server.try_deliver(id, &owners, bytes).await;
        assert_eq!(
            first_attempt.map_err(|error| error.kind()),
            Err(ErrorKind::Indeterminate)
        );

        server.client.calm();
        server
            .try_deliver(id, &owners, bytes)
            .await
            .expect("a receipt");
        for owner in owners {
            assert_eq!(server.list(owner).await.expect("a listing"), [id]);
            assert_eq!(server.read(owner, id).await.expect("a body"), bytes);
        }
    }
}

#[tokio::test]
async fn a_repeated_report_stays_removed_for_an_owner_with_a_new_bucket() {
    let site = Site::new(2, 0, None).await;
    let [server, other] = &site.servers;
    let id = other.mint();
    let owners = [site.ann, server.account("ben").await];
    server
        .try_deliver(id, &owners, 100)
        .await
        .expect("a receipt");

    // Removing this many messages opens a new bucket.
    site.offer(0, 100, 10, Duration::ZERO).await;
    server
        .remove(site.ann, server.list(site.ann).await.expect("a listing"))
        .await;

    server
        .try_deliver(id, &owners, 100)
        .await
        .expect("a receipt");
    assert_eq!(server.list(site.ann).await.expect("a listing"), []);
}
