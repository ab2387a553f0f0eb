//! The contract of a store holds on the model, with two data centers.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::NodeId;
use cassmail_simulation::cassandra::CqlValue;
use cassmail_store::Store;
use cassmail_store_contract::{Subject, contract_tests, summary_contract_tests};

use crate::support::{TWO_BY_FOUR, TestCluster, TestServer};

/// Within this time another process has continued the work of one that has stopped.
const STOP_TAKEOVER_DELAY: Duration = Duration::from_mins(1);

/// Within this time another process has continued the work of one that has crashed.
const CRASH_TAKEOVER_DELAY: Duration = Duration::from_mins(3);

/// The tables with bodies, each with the columns of its key.
const BODIES: [(&str, &str); 3] = [
    ("mbox_body", "uid, bucket, id"),
    ("outbound_body", "id, n"),
    ("blob", "id, n"),
];

struct StoreOnModel {
    cluster: TestCluster,
    server: TestServer,
    /// The first server: for later ones, the IDs of the test are those of another node.
    minted_by: NodeId,
}

impl Subject for StoreOnModel {
    const HISTORIES: u32 = 3;
    const HAS_QUEUE: bool = true;

    async fn fresh() -> Self {
        let cluster = TestCluster::new(1, TWO_BY_FOUR);
        let server = cluster.sender(0).await;
        Self {
            minted_by: server.minter.node(),
            cluster,
            server,
        }
    }

    fn minted_by(&self) -> NodeId {
        self.minted_by
    }

    fn store(&self) -> Arc<dyn Store> {
        Arc::new(self.server.store.clone())
    }

    async fn reopen(&mut self) {
        self.server.store.close().await.expect("closing");
        self.server = self.cluster.sender(0).await;
        self.cluster.pass(STOP_TAKEOVER_DELAY).await;
    }

    async fn crash(&mut self) {
        self.server.store.abandon().await;
        self.server = self.cluster.sender(0).await;
        self.cluster.pass(CRASH_TAKEOVER_DELAY).await;
    }

    async fn exhaust(&mut self) {
        self.server.store.set_full(true);
    }

    async fn relieve(&mut self) {
        self.server.store.set_full(false);
    }

    /// Inverts the stored bytes of all bodies.
    async fn damage(&mut self) {
        let model = &self.cluster.model;
        for (table, key) in BODIES {
            let conditions = key.replace(',', " = ? AND");
            let update =
                format!("UPDATE {table} USING TIMESTAMP ? SET d = ? WHERE {conditions} = ?");
            for row in model.query(&format!("SELECT WRITETIME(d), d, {key} FROM {table}"), &[]) {
                let mut row: Vec<_> = row.into_iter().flatten().collect();
                let [CqlValue::BigInt(written), CqlValue::Blob(bytes), ..] = &mut row[..] else {
                    panic!("a row of {table} has no body");
                };
                *written += 1;
                for byte in bytes {
                    *byte = !*byte;
                }
                model.query(&update, &row);
            }
        }
    }
}

contract_tests!(StoreOnModel);
summary_contract_tests!(StoreOnModel);
