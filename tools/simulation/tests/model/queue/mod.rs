//! Mail for other servers always has a sender: histories of several nodes, with default times.

mod heartbeats;
mod roles;
mod stranded;
mod takeovers;

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{
    AccountId, Delivery, EntryId, MessageId, Needs, QueueHint, QueuePart, RecipientResult,
    RemoteDelivery, RemoteReply, SenderOptions, UnixTime,
};
use cassmail_simulation::cassandra::Layout;
use cassmail_store::queue::{Attempt, Queue};
use cassmail_store::{Store, StoreResult};
use cassmail_store_cassandra::scrub::{self, Scrub, ScrubReport};
use cassmail_store_cassandra::{QueueDuty, QueueRole};

use crate::support::{TestCluster, TestServer, delivery};

const RECIPIENT: &str = "ann@far.example";

const NEVER: UnixTime = UnixTime::from_micros(u64::MAX);

/// After any failure, waiting mail has a sender again within this time.
const MAX_RECOVERY_TIME: Duration = Duration::from_mins(3);

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn cluster(seed: u64) -> TestCluster {
    TestCluster::new(seed, Layout::SINGLE)
}

/// A serving node.
struct Node(TestServer);

impl Deref for Node {
    type Target = TestServer;

    fn deref(&self) -> &TestServer {
        &self.0
    }
}

impl Node {
    /// A node that does not look for stranded mail, which would hide the faults of takeovers.
    async fn start(cluster: &TestCluster, role: QueueRole) -> Self {
        Self::start_in(cluster, 0, role).await
    }

    async fn start_in(cluster: &TestCluster, data_center: usize, role: QueueRole) -> Self {
        let server = cluster.server(data_center).await;
        server.store.join_queue_service(QueueDuty {
            finds_stranded: false,
            ..QueueDuty::new(role, Duration::from_hours(1))
        });
        Self(server)
    }

    /// A node with all that the product does in the background.
    async fn start_with_walk(cluster: &TestCluster, role: QueueRole) -> Self {
        let server = cluster.server(0).await;
        let duty = QueueDuty::new(role, Duration::from_hours(1));
        server.store.join_queue_service(duty);
        Self(server)
    }

    async fn stop(&self) {
        self.store.close().await.expect("closing");
    }

    /// Accepts this many small messages for another server.
    async fn queue(&self, count: usize) -> Vec<MessageId> {
        let mut ids = Vec::new();
        for _ in 0..count {
            let id = self.mint();
            self.submit(id, &[], 1000).await.expect("a receipt");
            ids.push(id);
        }
        ids
    }

    /// Submits a message for another server, and for these accounts.
    async fn submit(&self, id: MessageId, accounts: &[AccountId], bytes: usize) -> StoreResult<()> {
        let remote = RemoteDelivery {
            account: None,
            skipped: 0,
            prepended: Box::default(),
            needs: Needs::default(),
            options: SenderOptions::default(),
            parts: vec![QueuePart {
                recipients: vec![RECIPIENT.parse().expect("an address")],
                hint: QueueHint::default(),
            }],
        };
        let delivery = Delivery {
            remote: Some(Box::new(remote)),
            ..delivery(id, accounts)
        };
        self.commit(id, delivery, bytes).await
    }

    /// Records the attempt that completes a message.
    async fn complete(&self, id: MessageId) {
        let refused = RecipientResult::refused(RemoteReply::new(550, None, ""));
        let attempt = Attempt {
            number: 1,
            at: id.minted_at(),
            server: String::new(),
            results: vec![(RECIPIENT.parse().expect("an address"), refused)],
            due: id.minted_at(),
            hint: QueueHint::default(),
        };
        let recorded = self.store.record(entry_of(id), Arc::new(attempt)).await;
        recorded.expect("recorded");
    }

    /// The messages that this node has to send, the oldest first.
    async fn waiting(&self) -> Vec<MessageId> {
        waiting_on([self]).await
    }

    /// The number of bytes of a message that waits.
    async fn read_queued(&self, id: MessageId) -> usize {
        let mut body = self.store.open_queued(id).await.expect("a body");
        let mut bytes = 0;
        while let Some(piece) = body.next().await.expect("a piece") {
            bytes += piece.len();
        }
        bytes
    }
}

/// The messages that these nodes have to send, the oldest first; twice if two of them list one.
async fn waiting_on<const N: usize>(nodes: [&Node; N]) -> Vec<MessageId> {
    let mut ids = Vec::new();
    for node in nodes {
        let listed = node.store.due(None, NEVER, usize::MAX).await;
        let listed = listed.expect("a page").into_iter();
        ids.extend(listed.map(|due| due.position.id.message));
    }
    ids.sort_unstable();
    ids
}

/// The only entry of a message.
fn entry_of(message: MessageId) -> EntryId {
    EntryId { message, part: 0 }
}

async fn scrub(cluster: &TestCluster) -> ScrubReport {
    let client = cluster.model.connect(0, Arc::new(cluster.clock.clone()));
    let scrub = Scrub::open_on(client.connection(), &client.options()).await;
    let mut go_on = |_| std::ops::ControlFlow::Continue(());
    let scrub = scrub.expect("opening");
    let report = scrub.run(scrub::Options::default(), &mut go_on).await;
    report.expect("a report")
}
