//! Both sides of a cut store a report under the same ID, each with its own text.

use std::time::Duration;

use cassmail_mail::{Clock as _, MessageId};
use cassmail_store::{Maildrops as _, Store as _};

use crate::failed_requests::for_ann;
use crate::support::{TWO_BY_FOUR, TestCluster};

#[tokio::test]
async fn one_of_the_texts_stays_whole_in_a_mailbox_and_in_the_queue() {
    let inline_sizes = (0..8).map(|offset| [1_000 + offset, 1_100 - offset]);
    for sizes in inline_sizes.chain([[1_000, 40_000], [40_000, 140_000], [140_000, 40_000]]) {
        let cluster = TestCluster::new(1, TWO_BY_FOUR);
        let servers = [cluster.sender(0).await, cluster.sender(1).await];
        let ann = servers[0].account("ann").await;
        let [local, remote] =
            [b"l", b"r"].map(|origin| MessageId::of_origin(cluster.clock.wall(), &[origin]));

        cluster.model.cut(1);
        cluster.pass(Duration::from_mins(1)).await;
        for (server, size) in servers.iter().zip(sizes) {
            server.try_deliver(local, &[ann], size).await.unwrap();
            server
                .commit(remote, for_ann(remote, &[]), size)
                .await
                .unwrap();
        }
        cluster.model.calm();
        cluster.pass(Duration::from_mins(2)).await;

        let reader = cluster.server(0).await;
        let listing = reader.store.list(ann.inbox()).await.unwrap();
        let size = reader.read(ann, local).await.unwrap();
        assert_eq!(
            (listing.len(), listing[0].size),
            (1, size as u64),
            "{sizes:?}"
        );
        reader.remove(ann, vec![local]).await;
        assert_eq!(servers[1].list(ann).await.unwrap(), []);

        let mut body = reader
            .store
            .queue()
            .unwrap()
            .open_queued(remote)
            .await
            .unwrap();
        let mut size = 0;
        while let Some(piece) = body.next().await.unwrap() {
            size += piece.len();
        }
        assert!(sizes.contains(&size), "{sizes:?}: {size}");
    }
}
