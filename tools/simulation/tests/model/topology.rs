//! What a node says of the cluster is true of the mail that it acknowledges.

use std::time::Duration;

use cassmail_simulation::cassandra::{Layout, NodeState};
use cassmail_store::directory::AccountState;
use cassmail_store::{Accounts as _, Health, Store as _};

use crate::support::{TestCluster, TestServer};

const TWO_BY_THREE: Layout = Layout {
    data_centers: 2,
    nodes: 3,
    replicas: 3,
};

const THREE_BY_THREE: Layout = Layout {
    data_centers: 3,
    ..TWO_BY_THREE
};

/// After this time all nodes have noticed a change, and everything is healed.
const CONVERGENCE_TIME: Duration = Duration::from_mins(2);

/// The number of Cassandra nodes that are up in each data center.
fn nodes_up(server: &TestServer) -> Vec<usize> {
    let centers = server.store.topology().data_centers.into_values();
    let up = centers.map(|center| center.nodes.into_values().filter(|is_up| *is_up).count());
    up.collect()
}

#[tokio::test]
async fn both_sides_show_a_cut_until_it_is_healed() {
    let cluster = TestCluster::new(1, TWO_BY_THREE);
    let (here, there) = (cluster.server(0).await, cluster.server(1).await);
    let bob = here.account("bob").await;
    assert!(!here.store.topology().is_cut);
    cluster.model.cut(1);
    assert!(here.store.topology().is_cut && there.store.topology().is_cut);
    assert_eq!([nodes_up(&here), nodes_up(&there)], [[3, 0], [0, 3]]);
    cluster.pass(CONVERGENCE_TIME).await;
    let id = here.deliver(&[bob], 100).await;
    assert_eq!(there.list(bob).await.expect("a listing"), []);
    assert!(here.store.figures().waiting_for_healing > 0);
    assert!(matches!(here.store.health(), Health::Degraded(_)));
    cluster.model.heal(1);
    cluster.pass(CONVERGENCE_TIME).await;
    assert!(!here.store.topology().is_cut && !there.store.topology().is_cut);
    assert_eq!(here.store.figures().waiting_for_healing, 0);
    assert_eq!(there.list(bob).await.expect("a listing"), [id]);
}

/// Cassandra refuses such writes at once, so no timeout opens the breaker.
#[tokio::test]
async fn a_data_center_that_is_known_to_lack_a_quorum_counts_as_cut() {
    let cluster = TestCluster::new(1, TWO_BY_THREE);
    let here = cluster.server(0).await;
    let bob = here.account("bob").await;
    here.store.close().await.expect("closing");
    for node in [3, 4] {
        cluster.model.set_node(node, NodeState::Down);
    }
    cluster.pass(CONVERGENCE_TIME).await;
    let here = cluster.server(0).await;
    here.deliver(&[bob], 100).await;
    assert_eq!(nodes_up(&here), [3, 1]);
    assert!(here.store.figures().acknowledged_by_fewer > 0);
    assert!(here.store.topology().is_cut);
}

#[tokio::test]
async fn of_three_data_centers_only_the_majority_acknowledges_mail() {
    let cluster = TestCluster::new(1, THREE_BY_THREE);
    let (here, alone) = (cluster.server(0).await, cluster.server(2).await);
    let bob = here.account("bob").await;
    cluster.model.cut(2);
    cluster.pass(CONVERGENCE_TIME).await;
    assert!(here.store.topology().is_cut && alone.store.topology().is_cut);
    let id = here.deliver(&[bob], 100).await;
    assert_eq!(here.list(bob).await.expect("a listing"), [id]);
    assert!(alone.try_deliver(alone.mint(), &[bob], 100).await.is_err());
}

#[tokio::test]
async fn the_side_without_a_majority_says_so_and_can_disable_an_account() {
    let cluster = TestCluster::new(1, THREE_BY_THREE);
    let here = cluster.server(0).await;
    let alone = cluster.server(2).await;
    let administration = alone.services().administration;
    let domain = "example.org".parse().expect("a name");
    administration
        .add_domain(domain, None)
        .await
        .expect("a domain");
    let bob = here.account("bob").await;
    let state_at = async |server: &TestServer| {
        let (profile, _) = server
            .store
            .account(bob)
            .await
            .expect("an answer")
            .expect("an account");
        profile.state
    };

    cluster.model.cut(2);
    cluster.pass(CONVERGENCE_TIME).await;
    let health = alone.store.health();
    assert!(
        matches!(&health, Health::Degraded(how) if how.contains("majority")),
        "{health:?}"
    );

    let address = "bob@example.org".parse().expect("an address");
    administration
        .set_state(&address, AccountState::Disabled)
        .await
        .expect("a change");
    assert_eq!(state_at(&alone).await, AccountState::Disabled);

    cluster.model.heal(2);
    cluster.pass(CONVERGENCE_TIME).await;
    assert_eq!(state_at(&here).await, AccountState::Disabled);
    assert_eq!(alone.store.health(), Health::Healthy);
}

#[tokio::test]
async fn mail_that_lacks_its_local_quorum_reaches_no_other_data_center() {
    let cluster = TestCluster::new(1, THREE_BY_THREE);
    let here = cluster.trusting_server(0).await;
    let there = cluster.server(1).await;
    let bob = here.account("bob").await;
    let first = here.deliver(&[bob], 100).await;

    for node in [0, 1] {
        cluster.model.set_node(node, NodeState::Down);
    }
    cluster.pass(CONVERGENCE_TIME).await;

    assert!(here.try_deliver(here.mint(), &[bob], 100).await.is_err());
    assert_eq!(there.list(bob).await.expect("a listing"), [first]);
}
