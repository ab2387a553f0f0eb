//! The notice that waiting mail may have expired.

use std::time::Duration;

use cassmail_mail::Clock as _;
use cassmail_service::Downtime;
use cassmail_simulation::cassandra::Layout;
use cassmail_store::directory::DomainEntry;
use cassmail_store::{Records as _, Store as _};

use crate::support::TestCluster;

#[tokio::test]
async fn only_more_than_six_days_without_a_node_are_reported_and_mailed_once() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let first_server = cluster.server(0).await;
    first_server
        .store
        .put_record(&DomainEntry::new("example.org".parse().unwrap()))
        .await
        .unwrap();
    let postmaster = first_server.account("postmaster").await;
    first_server.store.close().await.unwrap();

    // For each start: the days of downtime before it, the minutes for which the node runs, and the
    // number of notices so far.
    let starts = [
        (0, 9, 0),
        (5, 9, 0),
        (5, 9, 0),
        (7, 1, 1),
        (0, 9, 1),
        (5, 9, 1),
    ];
    for (node, (days, minutes, notices)) in (1..).zip(starts) {
        cluster.pass(Duration::from_hours(24 * days)).await;
        let server = cluster.server(0).await;
        let services = server.services();
        let tasks = services.start_tasks();
        cluster.pass(Duration::from_mins(minutes)).await;

        let downtime = Downtime::recent(&server.store, cluster.clock.wall())
            .await
            .unwrap();
        assert_eq!(usize::from(downtime.is_some()), notices, "start {node}");
        assert_eq!(server.list(postmaster).await.unwrap().len(), notices);

        tasks.finish(async {}).await;
        server.store.close().await.unwrap();
    }
}
