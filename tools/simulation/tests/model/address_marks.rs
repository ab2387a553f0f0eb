//! Look-ups without the address row: what they cost, and that they agree with that row.

use std::time::Duration;

use cassmail_mail::{AccountId, Clock as _};
use cassmail_simulation::cassandra::{Cql, CqlValue, Failure, Fault, Layout};
use cassmail_store::Accounts as _;
use cassmail_store::directory::AddressEntry;
use cassmail_store_cassandra::scrub::Count;

use crate::support::{TWO_BY_FOUR, TestCluster, TestServer, address, scrub};

async fn looked_up(server: &TestServer, name: &str) -> Option<AddressEntry> {
    let lookup = server.store.look_up_address(address(name)).await;
    lookup.expect("an answer").map(|lookup| lookup.entry)
}

/// Changes an address row, and nothing else.
fn overwrite_row(cluster: &TestCluster, name: &str, entry: &AddressEntry) {
    let later = cluster.clock.wall().after(Duration::from_secs(1));
    cluster.model.query(
        Cql::PutAddress.text(),
        &[
            CqlValue::Text("example.org".to_owned()),
            CqlValue::Text(name.to_owned()),
            CqlValue::Blob(entry.encode()),
            CqlValue::BigInt(later.as_micros().cast_signed()),
        ],
    );
}

#[tokio::test]
async fn a_recipient_costs_one_request_if_it_is_the_first_account_of_its_address() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let server = cluster.server(0).await;
    let services = server.services();
    services
        .administration
        .add_domain(address("ann").domain().clone(), None)
        .await
        .unwrap();
    for name in ["ann", "bob", "old"] {
        server.account(name).await;
    }
    server
        .store
        .put_alias(address("team"), vec![address("ann"), address("bob")].into())
        .await
        .unwrap();
    server
        .store
        .rename_account(address("old"), address("new"))
        .await
        .unwrap();
    services
        .live_status
        .directory
        .check_domains()
        .await
        .unwrap();

    for (name, requests) in [
        ("ann", 1),
        ("nobody", 2),
        ("ann+tag", 3),
        ("new", 3),
        ("team", 4),
    ] {
        let resolve = async {
            services
                .live_status
                .directory
                .resolve(&address(name))
                .await
                .unwrap();
        };
        assert_eq!(server.cost(resolve).await, requests, "{name}");
    }

    let author = "far.example".parse().unwrap();
    let check = async {
        assert!(
            !services
                .live_status
                .directory
                .is_served(&author)
                .await
                .unwrap()
        );
    };
    assert_eq!(server.cost(check).await, 0);
}

#[tokio::test]
async fn an_older_account_is_marked_at_its_first_look_up_after_the_upgrade() {
    let cluster = TestCluster::upgrading(1, TWO_BY_FOUR);
    let server = cluster.server(0).await;
    server.account("ann").await;
    let reads_row = async || {
        let before = cluster.model.requests(Cql::ReadAddress);
        assert!(looked_up(&server, "ann").await.is_some());
        server.store.settled().await;
        cluster.model.requests(Cql::ReadAddress) > before
    };
    assert!(reads_row().await && reads_row().await);

    server.store.finish_upgrade(&[]).await.unwrap();
    assert!(reads_row().await);
    assert!(!reads_row().await);
}

/// Ann wants her first address back, and so does Bob. Her node fails after any number of requests.
#[tokio::test]
async fn the_loser_of_two_renames_does_not_get_the_mail_of_the_winner() {
    let mut misleading_profiles = 0;
    for seed in 0..60 {
        let cluster = TestCluster::new(seed, TWO_BY_FOUR);
        let here = cluster.server(0).await;
        let there = cluster.server_ahead(1, Duration::from_secs(1)).await;
        let ann = here.account("info").await;
        here.account("bob").await;
        here.store
            .rename_account(address("info"), address("ann"))
            .await
            .unwrap();
        here.store.remove_alias(address("info")).await.unwrap();

        here.client
            .inject(Fault::new(Failure::Unavailable).after(seed % 20));
        there.client.inject(
            Fault::new(Failure::Unavailable)
                .statement(Cql::PutAddress)
                .times(1 + seed / 20 * 2),
        );
        let _ = tokio::join!(
            here.store.rename_account(address("ann"), address("info")),
            there.store.rename_account(address("bob"), address("info")),
        );

        let entry = there.store.resolve(address("info")).await.unwrap();
        assert_eq!(looked_up(&there, "info").await, entry, "seed {seed}");

        let (profile, _) = there.store.account(ann).await.unwrap().unwrap();
        let has_lost = matches!(entry, Some(AddressEntry::Account { id, .. }) if id != ann);
        misleading_profiles += u32::from(has_lost && profile.address == address("info"));
    }
    assert!(misleading_profiles > 0, "no seed has the race");
}

#[tokio::test]
async fn a_scrub_finds_an_address_that_an_older_node_has_changed_too_late() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let server = cluster.server(0).await;
    server.account("ann").await;
    server
        .store
        .put_alias(address("team"), vec![address("ann")].into())
        .await
        .unwrap();

    let entry = AddressEntry::Account {
        id: AccountId::from_key([7; 16]),
        generation: 2,
    };
    overwrite_row(&cluster, "ann", &entry);

    for outdated in [1, 0] {
        let report = scrub(&server).await;
        assert_eq!(report.get(Count::MarksFixed), outdated);
        assert_eq!(report.get(Count::Directories), 1, "an alias has no mailbox");
        assert_eq!(looked_up(&server, "ann").await.as_ref(), Some(&entry));
    }
}

#[tokio::test]
async fn after_a_restore_the_address_row_decides_until_it_has_confirmed_the_mark() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let setup = cluster.server(0).await;
    setup.account("ann").await;
    setup.account("bob").await;

    // The snapshot of the row is later than that of the mark.
    let entry = AddressEntry::Removed { generation: 1 };
    overwrite_row(&cluster, "ann", &entry);
    let [key, time] = ["created_at", "7"].map(|text| CqlValue::Text(text.to_owned()));
    cluster
        .model
        .query(Cql::PutMeta.text(), &[key, time, CqlValue::BigInt(7)]);

    let server = cluster.server(0).await;
    assert_eq!(looked_up(&server, "ann").await, Some(entry));
    for requests in [4, 1] {
        let look_up = async { assert!(looked_up(&server, "bob").await.is_some()) };
        assert_eq!(server.cost(look_up).await, requests);
    }

    let look_up = async { assert!(looked_up(&setup, "bob").await.is_some()) };
    assert_eq!(
        setup.cost(look_up).await,
        1,
        "an earlier node accepts the new mark"
    );
}

#[tokio::test]
async fn a_restored_address_row_gives_no_new_account_the_mailbox_of_another() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let server = cluster.server(0).await;
    for _ in 0..2 {
        server.account("ann").await;
        server.store.remove_account(address("ann")).await.unwrap();
    }
    let third = server.account("ann").await;
    let mail = server.deliver(&[third], 100).await;
    server
        .store
        .rename_account(address("ann"), address("bea"))
        .await
        .unwrap();
    overwrite_row(&cluster, "ann", &AddressEntry::Removed { generation: 1 });

    let successor = server.account("ann").await;
    assert_eq!(server.list(successor).await.unwrap(), []);
    assert_eq!(server.list(third).await.unwrap(), [mail]);
}
