//! The figures of a domain with more accounts than a command counts.

use std::time::Duration;

use cassmail_faulty_store::Verb;
use cassmail_mail::{Clock as _, Domain, UnixTime};
use cassmail_service::administration::domains::WalkPace;
use cassmail_store::NewAccount;
use cassmail_store::directory::{Credentials, put_domain_handover};

use crate::node::{TestNode, address};
use crate::poll_cost::counting_node;

#[tokio::test]
async fn another_node_has_the_count_until_the_domain_changes_hands() {
    let (node, script) = counting_node().await;
    let name: Domain = "large.example".parse().unwrap();
    node.administration
        .add_domain(name.clone(), None)
        .await
        .unwrap();
    for number in 0..=10_000 {
        let address = address(&format!("user{number}@large.example"));
        let new = NewAccount::new(
            address,
            Credentials::without_password(),
            UnixTime::default(),
        );
        node.store.create_account(new).await.unwrap();
    }
    let domain = [node.administration.domain(&name).await.unwrap()];

    let (counted, progress) = tokio::join!(node.administration.count_domain(&domain[0]), async {
        node.administration.count_progress(&domain[0])
    });
    assert!(progress.is_some_and(|accounts| (1..10_000).contains(&accounts)));
    assert_eq!(node.administration.count_progress(&domain[0]), None);

    let other = TestNode::beside(&node).administration;
    let before = script.operations_of(Verb::Account);
    assert_eq!(
        other.domain_figures(&domain).await.unwrap(),
        [Some(counted.unwrap())]
    );
    assert_eq!(script.operations_of(Verb::Account), before);

    node.store
        .remove_account(address("user0@large.example"))
        .await
        .unwrap();
    node.advance(Duration::from_secs(1));
    put_domain_handover(&*node.store, &name, node.clock.wall())
        .await
        .unwrap();
    assert_eq!(
        other.domain_figures(&domain).await.unwrap()[0]
            .unwrap()
            .accounts,
        10_000
    );
}

#[tokio::test]
async fn a_walk_in_a_cluster_reads_500_accounts_a_second_after_the_first_thousand() {
    for (node, seconds) in [(counting_node().await.0, 4), (TestNode::build().await, 0)] {
        node.clock.slept.lock().clear();
        let mut pace = WalkPace::default();
        for _ in 0..300 {
            pace.rest(&node.administration, 10).await;
        }

        let slept: Duration = node.clock.slept.lock().iter().sum();
        assert_eq!(slept, Duration::from_secs(seconds));
    }
}
