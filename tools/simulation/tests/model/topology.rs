//! What a node says of the cluster is true of the mail that it acknowledges.

use std::time::Duration;

use cassmail_simulation::cassandra::{Layout, NodeState};
use cassmail_store::{Health, Store as _};

use crate::support::{TestCluster, TestServer};

const TWO_BY_THREE: Layout = Layout {
    data_centers: 2,
    nodes: 3,
    replicas: 3,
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
    let layout = Layout {
        data_centers: 3,
        ..TWO_BY_THREE
    };
    let cluster = TestCluster::new(1, layout);
    let (here, alone) = (cluster.server(0).await, cluster.server(2).await);
    let bob = here.account("bob").await;
    cluster.model.cut(2);
    cluster.pass(CONVERGENCE_TIME).await;
    assert!(here.store.topology().is_cut && alone.store.topology().is_cut);
    let id = here.deliver(&[bob], 100).await;
    assert_eq!(here.list(bob).await.expect("a listing"), [id]);
    assert!(alone.try_deliver(alone.mint(), &[bob], 100).await.is_err());
}
