//! How the real driver reports requests that are lost, late or refused, and what the store makes of
//! that. The simulation's `failed_requests` has each failure at each request of each operation.
//!
//! A proxy stands between the store and a single node (with more nodes the driver would find a way
//! around it). Time runs faster for the store, so that its time limits end soon.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{
    AccountId, Attributes, Clock, Delivery, IdMinter, MessageId, NodeId, Owner, ReversePath,
};
use cassmail_store::{Accounts, ErrorKind, Maildrops, Reason, StoreResult, Timeout};
use cassmail_store_cassandra::{Cassandra, Options};
use futures_util::future::join_all;
use scylla_proxy::{
    Condition, Node, Proxy, Reaction, RequestFrame, RequestOpcode, RequestReaction, RequestRule,
    ResponseOpcode, ResponseReaction, ResponseRule, RunningProxy, ShardAwareness, TargetShard,
    example_db_errors,
};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::task::JoinHandle;

use crate::support::{
    Keyspace, OffsetClock, contact_points, new_account, noise, replication, with_ids_of,
};

/// What happens to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RequestFault {
    /// The request does not arrive.
    Drop,
    /// The request arrives when the store does not wait for it any more.
    Delay,
    /// The request arrives, and the answer does not.
    LoseAnswer,
    /// The connection breaks.
    Break,
    Unavailable,
    Timeout,
    Overloaded,
    ServerError,
}

const FAULTS: [RequestFault; 8] = [
    RequestFault::Drop,
    RequestFault::Delay,
    RequestFault::LoseAnswer,
    RequestFault::Break,
    RequestFault::Unavailable,
    RequestFault::Timeout,
    RequestFault::Overloaded,
    RequestFault::ServerError,
];

/// Time limit of an operation, by the clock of the store.
const STORE_TIMEOUT: Timeout = Timeout(Duration::from_secs(10));

/// Longer than any time limit, in real time.
const REQUEST_DELAY: Duration = Duration::from_secs(4);

/// How long a broken connection may take to come back, in real time.
const RECONNECT_TIMEOUT: Duration = Duration::from_mins(1);
const RETRY_DELAY: Duration = Duration::from_millis(20);

impl RequestFault {
    /// What a delivery returns if all of its writes fail like this.
    fn error_of_write(self) -> ErrorKind {
        match self {
            Self::Unavailable => ErrorKind::Unavailable(Reason::Engine),
            Self::Overloaded => ErrorKind::Unavailable(Reason::Overloaded),
            _ => ErrorKind::Indeterminate,
        }
    }

    /// How many times faster time runs. A prompt answer must not seem late only because this
    /// machine is slow: then it would be uncertain, and rightly so.
    fn faster(self) -> u32 {
        match self.error_of_write() {
            ErrorKind::Indeterminate => 8,
            _ => 2,
        }
    }

    fn reaction(self) -> RequestReaction {
        match self {
            Self::Drop => RequestReaction::drop_frame(),
            Self::Delay => RequestReaction::delay(REQUEST_DELAY),
            Self::LoseAnswer => RequestReaction::noop(),
            Self::Break => RequestReaction::drop_connection(),
            Self::Unavailable => {
                RequestReaction::forge_with_error(example_db_errors::unavailable())
            }
            Self::Timeout => RequestReaction::forge_with_error(example_db_errors::write_timeout()),
            Self::Overloaded => RequestReaction::forge_with_error(example_db_errors::overloaded()),
            Self::ServerError => {
                RequestReaction::forge_with_error(example_db_errors::server_error())
            }
        }
    }
}

/// A node behind a proxy.
pub(crate) struct Wire {
    pub(crate) address: SocketAddr,
    proxy: RunningProxy,
}

impl Wire {
    /// Listens on the node's own address: the driver connects to the address that the node reports,
    /// at the port of the contact point.
    pub(crate) async fn open(node: SocketAddr) -> Self {
        let free = TcpListener::bind((node.ip(), 0)).expect("a port");
        let address = free.local_addr().expect("its address");
        drop(free);
        let unaware = ShardAwareness::Unaware;
        let node = Node::new(node, address, unaware, None, None);
        let proxy = Proxy::new([node]).run().await.expect("a proxy");
        Self { address, proxy }
    }

    /// Fails all prepared statements from now on.
    fn fail(&mut self, fault: RequestFault) {
        let node = &mut self.proxy.running_nodes[0];
        if fault == RequestFault::LoseAnswer {
            let answers = Condition::ResponseOpcode(ResponseOpcode::Result);
            let rule = ResponseRule(answers, ResponseReaction::drop_frame());
            return node.change_response_rules(Some(vec![rule]));
        }
        let requests = Condition::RequestOpcode(RequestOpcode::Execute)
            .or(Condition::RequestOpcode(RequestOpcode::Batch));
        let rule = RequestRule(requests, fault.reaction());
        node.change_request_rules(Some(vec![rule]));
    }

    fn repair(&mut self) {
        self.proxy.turn_off_rules();
    }

    /// Reports every prepared statement that passes from now on.
    #[expect(
        clippy::disallowed_methods,
        reason = "the proxy wants a channel without a bound, and a test sends little"
    )]
    pub(crate) fn watch(&mut self) -> UnboundedReceiver<(RequestFrame, Option<TargetShard>)> {
        let (sender, receiver) = unbounded_channel();
        let requests = Condition::RequestOpcode(RequestOpcode::Execute);
        let seen = RequestReaction::noop().with_feedback_when_performed(sender);
        let node = &mut self.proxy.running_nodes[0];
        node.change_request_rules(Some(vec![RequestRule(requests, seen)]));
        receiver
    }
}

/// Makes a clock run faster until it is dropped.
struct Faster(JoinHandle<()>);

impl Faster {
    fn run(clock: &Arc<OffsetClock>, times: u32) -> Self {
        const TICK_INTERVAL: Duration = Duration::from_millis(10);
        let clock = Arc::clone(clock);
        Self(tokio::spawn(async move {
            loop {
                let before = clock.real();
                tokio::time::sleep(TICK_INTERVAL).await;
                let passed = clock.real().saturating_sub(before);
                clock.advance(passed * (times - 1));
            }
        }))
    }
}

impl Drop for Faster {
    fn drop(&mut self) {
        self.0.abort();
    }
}

async fn deliver(store: &Cassandra, id: MessageId, account: AccountId) -> StoreResult<()> {
    let mut writer = store.begin(id).await?;
    writer.write(noise(1000)).await?;
    let owner = Owner {
        folder: account.inbox(),
        recipient: None,
        uidl: None,
        attributes: Attributes::of_new_mail(),
    };
    let delivery = Delivery {
        reverse_path: ReversePath::Null,
        received_at: id.minted_at(),
        surrogate_size: None,
        remote: None,
        owners: vec![owner],
    };
    writer.commit(delivery, STORE_TIMEOUT).await.map(drop)
}

/// A delivery and a listing meet the fault; afterwards the delivery is repeated.
async fn meet(fault: RequestFault, keyspace: &Keyspace, node: SocketAddr) {
    let mut wire = Wire::open(node).await;
    let clock = Arc::new(OffsetClock::default());
    // Fixed, since it also decides when a delivery reads the directory before it writes.
    let minter = IdMinter::new(NodeId::from_random(0xca55));
    let options = Options {
        contact_points: vec![wire.address.to_string()],
        ..with_ids_of(minter.node(), keyspace.options(Arc::clone(&clock)))
    };
    let store = Cassandra::open(&options).await.expect("opening");
    let account = new_account(&format!("{fault:?}").to_lowercase());
    let account = store.create_account(account).await.expect("an account");
    let ids = [(); 2].map(|()| minter.mint(clock.wall()));
    deliver(&store, ids[0], account).await.expect("a receipt");

    let faster = Faster::run(&clock, fault.faster());
    wire.fail(fault);
    let written = deliver(&store, ids[1], account).await;
    let written = written.map_err(|error| error.kind());
    assert_eq!(written, Err(fault.error_of_write()), "{fault:?}");
    let read = store
        .list(account.inbox())
        .await
        .expect_err("a failed read")
        .kind();
    assert!(matches!(read, ErrorKind::Unavailable(_)), "{fault:?}");
    wire.repair();
    drop(faster);

    let until = clock.real() + RECONNECT_TIMEOUT;
    while let Err(error) = deliver(&store, ids[1], account).await {
        assert!(clock.real() < until, "{fault:?}: {error:?}");
        tokio::time::sleep(RETRY_DELAY).await;
    }
    let listed = store.list(account.inbox()).await.expect("a listing");
    let listed: Vec<_> = listed.into_iter().map(|entry| entry.id).collect();
    assert_eq!(listed, ids, "{fault:?}");
}

#[tokio::test]
async fn a_failed_write_is_uncertain_unless_it_was_refused_and_can_be_repeated() {
    let replicas = replication().await.0;
    let nodes: u32 = replicas.iter().map(|(_, count)| count).sum();
    assert_eq!(nodes, 1, "the driver would find a way around the proxy");
    let node = contact_points()[0].parse().expect("an address and a port");
    let keyspace = Keyspace::empty().await;
    join_all(FAULTS.map(|fault| meet(fault, &keyspace, node))).await;
}
