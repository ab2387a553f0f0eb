//! The index of targets: it finds what a scan finds, at a cost that does not grow with the domain.

use std::time::Duration;

use cassmail_mail::{Address, Random};
use cassmail_service::Administration;
use cassmail_service::administration::aliases::{ForwardingChange, Reference, TargetsChange};
use cassmail_simulation::cassandra::{Cql, CqlValue, Layout};
use cassmail_store::directory::{Deputy, DomainAccess};
use cassmail_store::{Accounts as _, NewAlias};
use cassmail_store_cassandra::scrub::Count;

use crate::support::{TWO_BY_FOUR, TestCluster, TestServer, address, scrub};

/// The first three are accounts at the start. Some begin like others.
const NAMES: [&str; 7] = ["ann", "anna", "zo\u{eb}", "an", "team", "all", "ann+own"];

async fn set_up(server: &TestServer) -> Administration {
    let administration = server.services().administration;
    let domain = address("ann").domain().clone();
    administration
        .add_domain(domain.clone(), Some(address("ann")))
        .await
        .unwrap();
    administration
        .add_domain_alias("example.net".parse().unwrap(), &domain)
        .await
        .unwrap();
    for name in &NAMES[..3] {
        server.account(name).await;
    }
    administration
}

fn any_target(random: &mut Random) -> Address {
    let name = NAMES[random.below(NAMES.len())];
    let spellings = [
        format!("{name}@example.org"),
        format!("{name}+tag@example.org"),
        format!("{}@example.net", name.to_uppercase()),
    ];
    spellings[random.below(spellings.len())].parse().unwrap()
}

/// Gives a random command, which may be refused.
async fn change_anything(administration: &Administration, random: &mut Random) {
    let holder = address(NAMES[random.below(NAMES.len())]);
    let other = address(NAMES[random.below(NAMES.len())]);
    let target = any_target(random);
    let _ = match random.below(7) {
        0 | 1 => administration.put_alias(&holder, vec![target]).await,
        2 => {
            let change = TargetsChange {
                add: vec![target],
                ..TargetsChange::default()
            };
            administration.change_alias(&holder, change).await
        }
        3 => {
            let change = ForwardingChange {
                targets: Some(vec![target]),
                keeps_copy: None,
            };
            administration.set_forwarding(&holder, change).await
        }
        4 => {
            administration
                .add_deputy(&holder, Deputy::new(target, None))
                .await
        }
        5 => administration.rename_account(&holder, &other).await,
        _ => administration.remove_alias(&holder).await,
    };
}

async fn all_references(administration: &Administration) -> Vec<Reference> {
    let mut references = Vec::new();
    for name in NAMES {
        references.extend(administration.references_to(&address(name)).await.unwrap());
    }
    references.extend(
        administration
            .references_into(&"example.net".parse().unwrap())
            .await
            .unwrap(),
    );
    references
}

/// A cluster of 0.4.0 whose upgrade is not finished, so that searches read all addresses.
fn upgrading_cluster(seed: u64) -> TestCluster {
    let cluster = TestCluster::upgrading(seed, Layout::SINGLE);
    let [key, schema] = ["finished", "20"].map(|text| CqlValue::Text(text.to_owned()));
    cluster
        .model
        .query(Cql::PutMeta.text(), &[key, schema, CqlValue::BigInt(20)]);
    cluster
}

/// Deletes the rows that are in the index now, as if an older version had made all changes.
fn clear_index(cluster: &TestCluster) {
    let rows = "SELECT WRITETIME(is_account), domain, shard, target, referrer \
        FROM address_by_target";
    for row in cluster.model.query(rows, &[]) {
        let values: Vec<_> = row.into_iter().flatten().collect();
        cluster.model.query(Cql::DropTarget.text(), &values);
    }
}

#[tokio::test]
async fn the_index_finds_what_a_scan_finds_whoever_has_filled_it() {
    for seed in 0..12 {
        let cluster = upgrading_cluster(seed);
        let server = cluster.server(0).await;
        let administration = set_up(&server).await;
        let mut random = Random::new(seed);
        for _ in 0..50 {
            change_anything(&administration, &mut random).await;
        }
        let scanned = all_references(&administration).await;
        assert!(scanned.len() > 2 && cluster.model.requests(Cql::ReadTargets) == 0);

        if seed % 2 == 0 {
            // Only what the changes themselves have written.
            cluster.model.finish_upgrade();
            cluster.pass(Duration::from_secs(11)).await;
        } else {
            clear_index(&cluster);
            server.store.finish_upgrade(&[]).await.unwrap();
        }
        assert_eq!(
            all_references(&administration).await,
            scanned,
            "seed {seed}"
        );

        clear_index(&cluster);
        assert_ne!(
            all_references(&administration).await,
            scanned,
            "seed {seed}"
        );
        assert!(scrub(&server).await.get(Count::TargetsAdded) > 0);
        assert_eq!(
            all_references(&administration).await,
            scanned,
            "seed {seed}"
        );
    }
}

#[tokio::test]
async fn daily_commands_cost_the_same_in_a_larger_domain() {
    let mut costs = Vec::new();
    for accounts in [30, 300] {
        let cluster = TestCluster::new(1, Layout::SINGLE);
        let setup = cluster.server(0).await;
        set_up(&setup)
            .await
            .put_alias(&address("team"), vec![address("anna")])
            .await
            .unwrap();
        for number in 0..accounts {
            setup.account(&format!("user{number}")).await;
        }

        // A new process, whose heartbeats are not due yet.
        let server = cluster.server(0).await;
        let administration = server.services().administration;
        let new = address("new");
        let commands = async {
            assert_eq!(
                administration
                    .accounts(new.domain(), None, 20)
                    .await
                    .unwrap()
                    .len(),
                20
            );
            administration
                .rename_account(&address("anna"), &new)
                .await
                .unwrap();
            let found = administration
                .aliases_of(&new, &DomainAccess::All)
                .await
                .unwrap();
            assert!(found.is_complete && found.aliases.len() == 2);
            assert_eq!(administration.references_to(&new).await.unwrap().len(), 2);
            administration.remove_account(&new).await.unwrap();
        };
        costs.push(server.cost(Box::pin(commands)).await);
    }
    assert_eq!(costs, [242; 2]);
}

#[tokio::test]
async fn a_target_that_is_added_in_a_cut_is_found_on_the_other_side_without_hints() {
    let cluster = TestCluster::new(1, TWO_BY_FOUR);
    cluster.model.set_hints(false);
    let here = set_up(&cluster.server(0).await).await;
    let there = cluster.server(1).await.services().administration;

    cluster.model.cut(1);
    let deputy = Deputy::new(address("anna"), None);
    here.add_deputy(&address("ann"), deputy).await.unwrap();
    cluster.model.heal(1);
    cluster.pass(Duration::from_mins(5)).await;

    assert_eq!(
        there.references_to(&address("anna")).await.unwrap().len(),
        1
    );
}

#[tokio::test]
async fn a_scrub_deletes_only_old_rows_of_former_targets() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let server = cluster.server(0).await;
    for target in ["former", "present"] {
        let alias = NewAlias::from(vec![address(target)]);
        server
            .store
            .put_alias(address("team"), alias)
            .await
            .unwrap();
    }
    assert_eq!(scrub(&server).await.get(Count::TargetsDropped), 0);

    server.store.abandon().await;
    cluster.pass(Duration::from_hours(10 * 24)).await;
    assert_eq!(scrub(&server).await.get(Count::TargetsDropped), 1);
    let left = cluster
        .model
        .query("SELECT target FROM address_by_target", &[]);
    assert_eq!(left, [[Some(CqlValue::Text("present@".to_owned()))]]);
}
