//! The contract of a store, tested on a real Cassandra.
//!
//! Fails unless `CASSMAIL_CASSANDRA` names contact points (`127.0.0.1:9042`); the nodes must sync
//! their commit log. The data center is `dc1`. Each test has a keyspace for itself while it runs;
//! keyspaces are emptied and used again, since creating one takes longer than most tests.
//!
//! Beside the contract: what an opening refuses (`opening`), how many requests each operation costs
//! (`requests`), how many rows a bucket gets (`filling`), how long rows are kept that no process
//! deletes (`lifetimes`), what another process does meanwhile (`elsewhere`), which node finishes
//! the work of a dead one (`sweeping`) and sends its mail (`succession`), what nodes tell each
//! other about that (`statuses`), how an older schema is upgraded (`migrating`,
//! `packed_sets`, `upgrading`), what the checks of a
//! cluster find (`checking`), mail that an administrator defers (`deferring`), copies that keep
//! scrubs away (`copying`), what a scrub fixes and deletes (`scrubbing`) and what it reads for that
//! (`walking`), requests that fail on their way (`wire`), faults in a cluster of two data centers
//! (`faults`, `far_succession`), and that a mailbox which is emptied again and again does not get
//! more expensive (`tombstones`). `administering` has what lists and the status of the server read.

mod administering;
mod checking;
mod clock;
mod copying;
mod deferring;
mod disturbed;
mod elsewhere;
mod emptied;
mod far_succession;
mod faults;
mod filling;
mod ledger;
mod lifetimes;
mod migrating;
mod opening;
mod packed_sets;
mod requests;
mod role;
mod scrubbing;
mod statuses;
mod succession;
mod summaries;
mod support;
mod sweeping;
mod tombstones;
mod upgrading;
mod walking;
mod wire;

use std::sync::Arc;

use cassmail_mail::NodeId;
use cassmail_store::Store;
use cassmail_store_cassandra::{Cassandra, Options};
use cassmail_store_contract::{Subject, contract_tests, encrypted_contract_tests};
use support::{Keyspace, OffsetClock, send_mail, watch, with_ids_of};

struct TestNode {
    /// Random for each test: keyspaces are used again, and late deletions of an earlier test would
    /// hit the same ids.
    minted_by: NodeId,
    store: Arc<Cassandra>,
    clock: Arc<OffsetClock>,
    keyspace: Keyspace,
}

impl TestNode {
    async fn open(options: &Options) -> Arc<Cassandra> {
        let store = Cassandra::open(options).await.expect("opening");
        send_mail(&store);
        Arc::new(store)
    }

    /// Another process on the same keyspace, for which the IDs of the test are those of another
    /// node.
    async fn open_next(&self) -> Arc<Cassandra> {
        Self::open(&self.keyspace.options(Arc::clone(&self.clock))).await
    }
}

impl Subject for TestNode {
    const HISTORIES: u32 = 3;
    const HAS_QUEUE: bool = true;

    async fn fresh() -> Self {
        let clock = Arc::new(OffsetClock::default());
        let keyspace = Keyspace::empty().await;
        let minted_by = NodeId::from_random(getrandom::u64().expect("random bits"));
        let options = with_ids_of(minted_by, keyspace.options(Arc::clone(&clock)));
        Self {
            minted_by,
            store: Self::open(&options).await,
            clock,
            keyspace,
        }
    }

    fn minted_by(&self) -> NodeId {
        self.minted_by
    }

    fn store(&self) -> Arc<dyn Store> {
        self.store.clone()
    }

    async fn other_node(&self) -> Arc<dyn Store> {
        self.open_next().await
    }

    async fn reopen(&mut self) {
        self.store.close().await.expect("closing");
        self.store = self.open_next().await;
        watch(&self.clock, 0, &[&self.store]).await;
    }

    /// The next process sees the last one fall silent, and finishes its work.
    async fn crash(&mut self) {
        self.store.abandon().await;
        self.store = self.open_next().await;
        for seconds in [0, 100] {
            watch(&self.clock, seconds, &[&self.store]).await;
        }
    }

    async fn exhaust(&mut self) {
        self.store.set_full(true);
    }

    async fn relieve(&mut self) {
        self.store.set_full(false);
    }

    async fn damage(&mut self) {
        self.keyspace.damage_bodies().await;
    }
}

contract_tests!(TestNode);
encrypted_contract_tests!(TestNode);
