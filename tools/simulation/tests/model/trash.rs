//! The trash during cuts, scrubs and concurrent removals.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Clock as _, MessageId};
use cassmail_simulation::cassandra::{Cql, CqlValue, Failure, Fault, Link};
use cassmail_store::trash::{Purge, Trash as _, TrashTimes};
use cassmail_store::{Accounts as _, ErrorKind, StoreResult};
use cassmail_store_cassandra::scrub::{Begin, Options, Scrub};

use crate::support::{STORE_TIMEOUT, TWO_BY_FOUR, TestCluster, TestServer, new_account};

const DAY: Duration = Duration::from_hours(24);
const MINUTE: Duration = Duration::from_mins(1);

/// The sizes of three bodies: one stored next to its row, one in chunks, and one shared with
/// another owner who has removed the message.
const SIZES: [usize; 3] = [1_000, 140_000, 150_000];

/// A server in each data center, and a mailbox with a message of each kind.
struct Site {
    cluster: TestCluster,
    servers: [TestServer; 2],
    ann: AccountId,
    ids: Vec<MessageId>,
}

impl Site {
    async fn new() -> Self {
        let cluster = TestCluster::new(1, TWO_BY_FOUR);
        cluster.model.set_hints(false);
        let servers = [cluster.server(0).await, cluster.server(1).await];
        let ann = servers[0].account("ann").await;
        let bob = servers[0].account("bob").await;

        let mut ids = Vec::new();
        for (owners, size) in [&[ann][..], &[ann], &[ann, bob]].into_iter().zip(SIZES) {
            ids.push(servers[0].deliver(owners, size).await);
        }
        servers[0].remove(bob, vec![ids[2]]).await;
        for server in &servers {
            assert_eq!(server.list(ann).await.unwrap(), ids);
        }

        Self {
            cluster,
            servers,
            ann,
            ids,
        }
    }

    async fn trash(&self, server: usize, days: u32) -> StoreResult<()> {
        let removed_at = self.cluster.clock.wall();
        let times = TrashTimes {
            removed_at,
            kept_until: removed_at.after(DAY * days),
        };
        self.servers[server]
            .store
            .trash(self.ann.inbox(), self.ids.clone(), times, STORE_TIMEOUT)
            .await
            .map(drop)
    }

    /// Purges the messages that will have expired after this many days; returns their number.
    async fn expire(&self, days: u32) -> StoreResult<u64> {
        let store = &self.servers[0].store;
        let now = self.cluster.clock.wall().after(DAY * days);
        let totals = store
            .purge(self.ann.inbox(), Purge::Expired(now, &|_| true))
            .await?;
        store.settled().await;
        Ok(totals.messages)
    }

    /// The sizes of the bodies in the trash, the oldest first.
    async fn read(&self, server: usize) -> StoreResult<Vec<usize>> {
        let store = &self.servers[server].store;
        let mut sizes = Vec::new();
        for entry in store.list_trash(self.ann.inbox(), None, 10).await? {
            let mut body = store.open_trashed(self.ann.inbox(), entry.key).await?;
            let mut size = 0;
            while let Some(piece) = body.next().await? {
                size += piece.len();
            }
            sizes.insert(0, size);
        }
        Ok(sizes)
    }

    async fn scrub_after(&self, days: u32) {
        self.cluster.clock.skip(DAY * days);
        let clock = Arc::new(self.cluster.clock.clone());
        let client = self.cluster.model.connect(0, clock);
        let scrub = Scrub::open_on(client.connection(), &client.options())
            .await
            .unwrap();

        let options = Options {
            begin: Begin::Restart,
            ..Options::default()
        };
        let report = scrub.run(options, &mut |_| ControlFlow::Continue(())).await;
        assert!(!report.unwrap().has_trouble());
        self.cluster.pass(MINUTE).await;
    }

    fn assert_nothing_is_left(&self) {
        for table in ["mbox", "mbox_trash", "mbox_body", "blob", "blob_ref"] {
            assert_eq!(self.cluster.count(table, "id"), 0, "{table}");
        }
        assert_eq!(self.cluster.count("trash_dir", "uid"), 0);
    }
}

#[tokio::test]
async fn both_sides_of_a_cut_remove_a_message_and_the_later_date_holds() {
    let site = Site::new().await;
    site.cluster.model.cut(1);
    site.cluster.pass(MINUTE).await;

    site.trash(1, 5).await.unwrap();
    site.trash(0, 1).await.unwrap();
    site.expire(2).await.unwrap_err();

    site.cluster.model.calm();
    site.cluster.pass(MINUTE * 3).await;
    assert_eq!(site.expire(4).await.unwrap(), 0);
    assert_eq!(site.read(0).await.unwrap(), SIZES);

    assert_eq!(site.expire(7).await.unwrap(), 3);
    site.cluster.model.repair();
    site.assert_nothing_is_left();
}

#[tokio::test]
async fn whichever_request_fails_a_repetition_succeeds_and_a_late_one_brings_nothing_back() {
    let failures = [Failure::Lost, Failure::Late(MINUTE * 5), Failure::TimedOut];
    for (failure, after) in failures
        .into_iter()
        .flat_map(|failure| (0..3).map(move |after| (failure, after)))
    {
        let site = Site::new().await;
        site.servers[0]
            .client
            .inject(Fault::new(failure).after(after));
        site.trash(0, 1).await.unwrap_err();

        site.servers[0].client.calm();
        site.servers[1].list(site.ann).await.unwrap();
        site.trash(1, 1).await.unwrap();
        assert_eq!(site.read(1).await.unwrap(), SIZES, "{failure:?} {after}");

        site.cluster.pass(MINUTE).await;
        assert_eq!(site.expire(3).await.unwrap(), 3);
        site.cluster.pass(MINUTE * 5).await;
        site.assert_nothing_is_left();
    }
}

#[tokio::test]
async fn a_purge_deletes_a_row_whose_tombstone_has_not_come_with_its_entry() {
    let donor = Site::new().await;
    let site = Site::new().await;
    donor.trash(0, 1).await.unwrap();

    // Copies the trash entries of the donor, without the tombstones of its mailbox.
    let buckets = site.cluster.model.query("SELECT bucket FROM mbox", &[]);
    for (table, columns) in [
        ("mbox_trash", "bucket, uid, id, entry"),
        ("trash_dir", "bucket, uid, day, used"),
    ] {
        let insert =
            format!("INSERT INTO {table} ({columns}) VALUES (?, ?, ?, ?) USING TIMESTAMP ?");
        for mut row in donor
            .cluster
            .model
            .query(&format!("SELECT {columns} FROM {table}"), &[])
        {
            row[0].clone_from(&buckets[0][0]);
            let row: Vec<_> = row
                .into_iter()
                .flatten()
                .chain([CqlValue::BigInt(1)])
                .collect();
            site.cluster.model.query(&insert, &row);
        }
    }

    assert_eq!(site.expire(3).await.unwrap(), 3);
    site.assert_nothing_is_left();
}

#[tokio::test]
async fn scrubs_keep_the_bodies_and_list_a_forgotten_bucket_again() {
    let site = Site::new().await;
    site.trash(0, 30).await.unwrap();

    let model = &site.cluster.model;
    for row in model.query(
        "SELECT WRITETIME(used), uid, day, bucket FROM trash_dir",
        &[],
    ) {
        model.query(
            Cql::DropTrashDay.text(),
            &row.into_iter().flatten().collect::<Vec<_>>(),
        );
    }
    assert_eq!(site.read(1).await.unwrap().len(), 0);

    site.scrub_after(10).await;
    site.scrub_after(2).await;
    assert_eq!(site.read(1).await.unwrap(), SIZES);
}

#[tokio::test]
async fn the_trash_goes_with_its_account_or_with_the_next_scrub() {
    for is_interrupted in [false, true] {
        let site = Site::new().await;
        site.trash(0, 30).await.unwrap();
        let server = &site.servers[0];
        if is_interrupted {
            server
                .client
                .inject(Fault::new(Failure::Unavailable).table("trash_dir"));
        }

        server
            .store
            .remove_account(new_account("ann").address)
            .await
            .unwrap();
        server.store.settled().await;

        if is_interrupted {
            assert_eq!(site.cluster.count("mbox_trash", "id"), 3);
            site.scrub_after(0).await;
        }
        site.assert_nothing_is_left();
    }
}

#[tokio::test]
async fn a_permanent_removal_on_another_node_leaves_no_part_of_a_message() {
    let site = Site::new().await;
    site.trash(0, 1).await.unwrap();

    site.servers[1].remove(site.ann, site.ids.clone()).await;
    site.cluster.pass(MINUTE).await;
    assert_eq!(site.read(0).await.unwrap_err().kind(), ErrorKind::Missing);

    site.expire(3).await.unwrap();
    site.assert_nothing_is_left();
}

#[tokio::test]
async fn a_removal_takes_two_round_trips() {
    let site = Site::new().await;
    let round_trip = Duration::from_millis(400);
    site.cluster.model.set_link(Link {
        round_trip,
        rate: None,
    });

    let began_at = site.cluster.clock.now();
    site.trash(0, 1).await.unwrap();
    assert!(site.cluster.clock.now().since(began_at) < round_trip * 3);
}

#[tokio::test]
async fn the_trash_waits_for_the_end_of_an_upgrade() {
    let cluster = TestCluster::upgrading(1, TWO_BY_FOUR);
    let administration = cluster.server(0).await.services().administration;

    let refusal = administration.set_trash_days(14).await.unwrap_err();
    assert!(
        refusal.to_string().contains("migrate --finish"),
        "{refusal}"
    );

    cluster.model.finish_upgrade();
    administration.set_trash_days(14).await.unwrap();
}

#[tokio::test]
async fn a_message_that_is_gone_keeps_no_other_one_listed_during_a_cut() {
    let mut site = Site::new().await;
    let rest = site.ids.split_off(1);
    site.trash(0, 1).await.unwrap();
    site.servers[1].remove(site.ann, vec![rest[0]]).await;
    site.cluster.model.cut(1);
    site.cluster.pass(MINUTE).await;

    site.ids = rest;
    assert_eq!(
        site.trash(0, 1).await.unwrap_err().kind(),
        ErrorKind::Indeterminate
    );

    assert_eq!(site.servers[0].list(site.ann).await.unwrap(), []);
    assert_eq!(site.read(0).await.unwrap(), [SIZES[0], SIZES[2]]);
}

#[tokio::test]
async fn a_node_whose_clock_stays_ahead_purges_nothing_early() {
    let site = Site::new().await;
    let server_ahead = site.cluster.server_ahead(0, DAY * 20).await;
    site.cluster.pass(MINUTE).await;
    site.trash(1, 14).await.unwrap();

    for (days, expected) in [(33, 0), (35, 3)] {
        let purge = Purge::Expired(site.cluster.clock.wall().after(DAY * days), &|_| true);
        assert_eq!(
            server_ahead
                .store
                .purge(site.ann.inbox(), purge)
                .await
                .unwrap()
                .messages,
            expected
        );
    }
}

#[tokio::test]
async fn a_copy_that_is_removed_after_its_write_has_failed_reaches_the_other_data_center() {
    let mut site = Site::new().await;
    let model = &site.cluster.model;
    let receiver = site.cluster.server(0).await;
    let ben = receiver.account("ben").await;
    model.cut(1);
    site.cluster.pass(MINUTE).await;

    receiver
        .client
        .inject(Fault::new(Failure::TimedOut).table("mbox"));
    receiver
        .client
        .inject(Fault::new(Failure::Unavailable).statement(Cql::ReadSlot));
    site.ids = vec![receiver.deliver(&[site.ann, ben], 2_000).await];
    site.trash(0, 1).await.unwrap();

    receiver.client.calm();
    model.calm();
    site.cluster.pass(MINUTE * 5).await;

    model.cut(1);
    assert_eq!(site.read(1).await.unwrap(), [2_000]);
}
