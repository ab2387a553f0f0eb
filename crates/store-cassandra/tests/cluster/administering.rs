//! What lists and the status of the server read: names, last logins, status items, the topology.

use cassmail_mail::AccountId;
use cassmail_store::Accounts as _;
use cassmail_store::sets::{
    ItemSet, LoginDay, last_login, logins_recorded_since, put_last_logins,
    put_logins_recorded_since,
};

use crate::succession::{next_to, pass, queue};
use crate::support::{TestServer, contact_points, noise};

#[tokio::test]
async fn names_that_an_older_version_has_listed_get_their_kind_from_their_entries() {
    let server = TestServer::fresh().await;
    server.account("alice").await;
    let session = server.keyspace.session().await;
    let found = session.query_unpaged("SELECT shard FROM address_by_domain", ());
    let found = found.await.expect("a read").into_rows_result();
    let (shard,) = found.expect("rows").single_row::<(i16,)>().expect("a row");
    let without_kind = |name: &str| {
        format!(
            "INSERT INTO address_by_domain (domain, shard, local) \
             VALUES ('example.org', {shard}, '{name}')"
        )
    };
    let (alice, left_behind) = (without_kind("alice"), without_kind("gone"));
    let statements = ["TRUNCATE address_by_domain", &alice, &left_behind];
    server.keyspace.run(&statements).await;
    let domain = "example.org".parse().expect("a domain");
    let page = server.store.address_names(domain, None, 100).await;
    let names = page.expect("a page").names;
    let names = names.iter().map(|one| (one.local.as_str(), one.is_account));
    assert_eq!(names.collect::<Vec<_>>(), [("alice", true)]);
}

#[tokio::test]
async fn another_node_reads_last_logins_until_they_are_removed() {
    let server = TestServer::fresh().await;
    let (store, other) = (&server.store, next_to(&server).await);
    let account = |number: u64| AccountId::from_key(u128::from(number).to_be_bytes());
    let logins = (0..200).map(|number| (account(number), Some(LoginDay(number))));
    let put = put_last_logins(store, logins.collect()).await;
    put.expect("logins");
    let put = put_logins_recorded_since(store, LoginDay(3)).await;
    put.expect("a day");
    let changes = vec![(account(0), None), (account(1), Some(LoginDay(500)))];
    put_last_logins(store, changes).await.expect("logins");
    for (number, day) in [(0, None), (1, Some(500)), (64, Some(64)), (200, None)] {
        let found = last_login(&other, account(number)).await;
        assert_eq!(found.expect("a read"), day.map(LoginDay), "{number}");
    }
    let since = logins_recorded_since(&other).await;
    assert_eq!(since.expect("a read"), Some(LoginDay(3)));
}

#[tokio::test]
async fn each_node_replaces_its_own_status_item_and_reads_those_of_all() {
    let server = TestServer::fresh().await;
    let (store, other) = (&server.store, &next_to(&server).await);
    for set in [ItemSet::TrafficOfMonth, ItemSet::NodeReports] {
        for (node, key, value) in [(store, "a", 1), (other, "b", 2), (store, "a", 3)] {
            set.put(node, key, &value).await.expect("an item");
        }
        let all = set.all::<u32>(other).await.expect("items");
        assert_eq!(all, [("a".to_owned(), 3), ("b".to_owned(), 2)].into());
        let removed = set.remove(other, vec!["a".to_owned()]).await;
        removed.expect("a removal");
        assert_eq!(set.get::<u32>(store, "a").await.expect("a read"), None);
        assert_eq!(set.get(store, "b").await.expect("a read"), Some(2));
    }
}

#[tokio::test]
async fn the_topology_has_the_connected_nodes_and_the_queues_that_were_taken_over() {
    let server = TestServer::fresh().await;
    queue(&server, noise(1000)).await;
    server.store.abandon().await;
    let node = next_to(&server).await;
    let topology = node.topology();
    let center = &topology.data_centers["dc1"];
    assert_eq!(center.nodes.get(&contact_points()[0]), Some(&true));
    assert!((Some(1)..=Some(center.nodes.len())).contains(&center.replicas));
    assert!(!topology.is_cut && topology.taken_over.is_empty());
    pass(&server, &[0, 60, 40], &[&node]).await;
    assert_eq!(node.topology().taken_over.len(), 1);
}
