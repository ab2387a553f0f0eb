//! The domains that a node keeps in memory: what they cost, and when a change reaches them.

use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::{DOMAIN_CHECK_INTERVAL, Directory};
use cassmail_mail::Domain;
use cassmail_service::ServiceOptions;
use cassmail_simulation::cassandra::Cql;
use cassmail_store::Records as _;
use cassmail_store::directory::DomainEntry;

use crate::support::{TWO_BY_FOUR, TestCluster, TestServer};

fn domain(number: u32) -> Domain {
    format!("d{number}.example").parse().expect("a domain")
}

async fn put(server: &TestServer, number: u32, is_disabled: bool) {
    let entry = DomainEntry {
        is_disabled,
        ..DomainEntry::new(domain(number))
    };
    server.store.put_record(&entry).await.expect("a change");
}

/// The directory of a server, which checks its domains in the background.
fn directory(cluster: &TestCluster, server: &TestServer) -> Directory {
    let (store, clock) = (server.store.clone(), cluster.clock.ahead(Duration::ZERO));
    let (clock, options) = (Arc::new(clock), ServiceOptions::for_tests(1).directory);
    let directory = Directory::new(Arc::new(store), clock.clone(), options);
    let watched = directory.clone();
    tokio::spawn(async move {
        loop {
            let _ = watched.check_domains().await;
            cassmail_mail::Clock::sleep(&*clock, DOMAIN_CHECK_INTERVAL).await;
        }
    });
    directory
}

async fn is_disabled(directory: &Directory, number: u32) -> bool {
    let answer = directory.is_disabled(&domain(number)).await;
    answer.expect("an answer")
}

#[tokio::test]
async fn domains_that_do_not_change_cost_no_reads() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    let server = cluster.server(0).await;
    for number in 0..20 {
        put(&server, number, false).await;
    }
    let directory = directory(&cluster, &server);
    // Until the scans that follow a change are an hour apart.
    cluster.pass(Duration::from_mins(70)).await;
    let reads = || [Cql::ReadDomain, Cql::ReadDomains].map(|cql| cluster.model.requests(cql));
    let before = reads();
    for number in 0..20 {
        assert!(!is_disabled(&directory, number).await);
        cluster.pass(Duration::from_secs(31)).await;
    }
    assert_eq!(reads(), before);
}

#[tokio::test]
async fn a_change_reaches_other_nodes_within_seconds_also_during_an_upgrade() {
    for make in [TestCluster::new, TestCluster::upgrading] {
        let cluster = make(2, TWO_BY_FOUR);
        let (here, there) = (cluster.server(0).await, cluster.server(1).await);
        let directory = directory(&cluster, &there);
        for (round, pause) in (0..).zip([0, 7, 40, 100, 3]) {
            put(&here, 100 + round, true).await;
            assert!(is_disabled(&directory, 100 + round).await, "a new domain");
            cluster.pass(Duration::from_secs(pause)).await;
            put(&here, 1, round % 2 == 0).await;
            cluster.pass(Duration::from_secs(6)).await;
            assert_eq!(is_disabled(&directory, 1).await, round % 2 == 0);
        }
    }
}

#[tokio::test]
async fn changes_on_both_sides_of_a_cut_reach_the_other_side() {
    let cluster = TestCluster::new(3, TWO_BY_FOUR);
    let servers = [cluster.server(0).await, cluster.server(1).await];
    for number in 0..2 {
        put(&servers[0], number, false).await;
    }
    let directories = servers.each_ref().map(|server| directory(&cluster, server));
    cluster.model.cut(1);
    for (number, server) in (0..).zip(&servers) {
        put(server, number, true).await;
    }
    cluster.pass(Duration::from_mins(5)).await;
    cluster.model.heal(1);
    cluster.pass(Duration::from_mins(3)).await;
    for directory in &directories {
        assert!(is_disabled(directory, 0).await && is_disabled(directory, 1).await);
    }
}
