//! Quotas on a shared Cassandra: their cost in requests, and four nodes filling one mailbox.

use std::sync::Arc;

use cassmail_service::administration::accounts::QuotaChange;
use cassmail_store::directory::Bound;

use crate::keyspace::Keyspace;
use crate::node::{BOB, Node, bob};

async fn limit(node: &Node, max_messages: u64) {
    let change = QuotaChange {
        messages: Some(Some(Bound::from(max_messages))),
        octets: None,
    };
    let set = node.administration.set_quota(&bob(), change).await;
    set.expect("a quota");
}

/// A delivery to a known recipient may cost one request, with or without a quota.
#[tokio::test]
async fn a_mail_for_an_account_with_a_quota_costs_one_request() {
    let keyspace = Keyspace::made("quota_cost").await;
    let node = Node::first(&keyspace).await;
    limit(&node, 1_000_000).await;
    for _ in 0..3 {
        node.deliver(&[BOB]).await.expect("taken");
    }
    // Heartbeats take requests of their own, and so does a pause of a second between two messages.
    let mut costs = Vec::new();
    for _ in 0..20 {
        let before = node.store.requests_sent();
        for _ in 0..5 {
            node.deliver(&[BOB]).await.expect("taken");
        }
        node.quotas.flush().await;
        costs.push(node.store.requests_sent() - before);
    }
    assert_eq!(costs.iter().min(), Some(&5), "{costs:?}");
    assert_eq!(node.usage().await.messages, 103);
    node.end().await;
}

/// With n nodes the limit is exceeded by at most n/20 of it, and one message for each session.
#[tokio::test]
async fn four_nodes_exceed_a_limit_by_a_bounded_number() {
    const MAX_MESSAGES: u64 = 100;
    const NODE_COUNT: u64 = 4;
    let keyspace = Keyspace::made("quota_race").await;
    let first = Node::first(&keyspace).await;
    limit(&first, MAX_MESSAGES).await;
    let mut nodes = vec![Arc::new(first)];
    for _ in 1..NODE_COUNT {
        nodes.push(Arc::new(Node::further(&keyspace).await));
    }
    let mut tasks = tokio::task::JoinSet::new();
    for node in &nodes {
        let node = Arc::clone(node);
        tasks.spawn(async move { until_refused(&node).await });
    }
    let mut taken = 0;
    while let Some(done) = tasks.join_next().await {
        taken += done.expect("no panic");
    }
    let listed = nodes[0].usage().await;
    assert_eq!(listed.messages, taken, "none is lost");
    let bound = MAX_MESSAGES + NODE_COUNT * (MAX_MESSAGES / 20 + 1);
    assert!(
        (MAX_MESSAGES..=bound).contains(&taken),
        "{taken} of {MAX_MESSAGES}"
    );
    for node in &nodes {
        node.quotas.flush().await;
    }
    for node in nodes {
        node.end().await;
    }
}

/// How many messages a node accepts before it refuses one.
async fn until_refused(node: &Node) -> u64 {
    for taken in 0..1000 {
        if let Err(refusal) = node.deliver(&[BOB]).await {
            assert!(refusal.starts_with("452 4.2.2 "), "{refusal}");
            return taken;
        }
    }
    panic!("it never refuses");
}
