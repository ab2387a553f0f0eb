//! Which node sends mail to other servers, and what happens when it dies, stops or only pauses.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{
    Clock as _, Delivery, EntryId, MessageId, Needs, Owner, QueueHint, QueuePart, RecipientResult,
    RemoteDelivery, RemoteReply, ReversePath, SenderOptions, UnixTime,
};
use cassmail_store::queue::{Attempt, DueEntry, EntryState, Queue};
use cassmail_store::{ErrorKind, Maildrops, Reason, Store, StoreResult};
use cassmail_store_cassandra::{Cassandra, QueueDuty, QueueRole};
use uuid::Uuid;

use crate::support::{FAR_SILENCE, STORE_TIMEOUT, TestServer, noise, send_mail, watch};

const END_OF_TIME: UnixTime = UnixTime::from_micros(u64::MAX);

const ANN: &str = "ann@far.example";

/// Submits a message for ann, who is at another server, and for these owners.
pub(crate) async fn submit(
    store: &Cassandra,
    id: MessageId,
    owners: Vec<Owner>,
    body: Bytes,
) -> StoreResult<()> {
    let remote = RemoteDelivery {
        account: None,
        skipped: 0,
        prepended: Box::default(),
        needs: Needs::default(),
        options: SenderOptions::default(),
        parts: vec![QueuePart {
            recipients: vec![ANN.parse().expect("an address")],
            hint: QueueHint::default(),
        }],
    };
    let delivery = Delivery {
        reverse_path: ReversePath::Null,
        received_at: id.minted_at(),
        surrogate_size: None,
        owners,
        remote: Some(Box::new(remote)),
    };
    let mut writer = store.begin(id).await?;
    writer.write(body).await?;
    writer.commit(delivery, STORE_TIMEOUT).await.map(drop)
}

/// The only entry of a message.
pub(crate) fn entry_of(message: MessageId) -> EntryId {
    EntryId { message, part: 0 }
}

/// An attempt that completes the entry, or one that fails for now.
pub(crate) fn attempt(number: u32, is_final: bool) -> Arc<Attempt> {
    let reply = RemoteReply::new(if is_final { 550 } else { 450 }, None, "");
    let due = UnixTime::from_micros(u64::from(number));
    Arc::new(Attempt {
        number,
        at: due,
        server: String::new(),
        results: vec![(
            ANN.parse().expect("an address"),
            RecipientResult::refused(reply),
        )],
        due,
        hint: QueueHint::default(),
    })
}

pub(crate) async fn due(store: &Cassandra) -> Vec<MessageId> {
    let listed = store.due(None, END_OF_TIME, 1000).await.expect("a page");
    let message = |due: DueEntry| due.position.id.message;
    listed.into_iter().map(message).collect()
}

/// Another node of the same data center that sends mail.
pub(crate) async fn next_to(server: &TestServer) -> Cassandra {
    let options = server.keyspace.options(Arc::clone(&server.clock));
    let store = Cassandra::open(&options).await.expect("opening");
    send_mail(&store);
    store
}

/// Lets time pass, with what all of these nodes do every few seconds.
pub(crate) async fn pass(server: &TestServer, seconds: &[u64], nodes: &[&Cassandra]) {
    for &seconds in seconds {
        watch(&server.clock, seconds, nodes).await;
    }
}

pub(crate) async fn queue(server: &TestServer, body: Bytes) -> MessageId {
    let id = server.minter.mint(server.clock.wall());
    let queued = submit(&server.store, id, Vec::new(), body).await;
    queued.expect("a receipt");
    id
}

/// The sender still has the text.
#[tokio::test]
async fn a_message_that_is_sent_at_once_costs_three_requests() {
    let server = TestServer::fresh().await;
    queue(&server, noise(1000)).await;
    let send = async {
        let id = queue(&server, noise(1000)).await;
        let entry = server.store.entry(entry_of(id)).await.expect("an entry");
        assert!(entry.is_some());
        let recorded = server.store.record(entry_of(id), attempt(1, true)).await;
        recorded.expect("recorded");
    };
    assert_eq!(server.cost(send).await, 3);
    assert_eq!(server.keyspace.count("outbound_body").await, 1);
}

#[tokio::test]
async fn the_text_of_a_small_message_costs_one_request() {
    let server = TestServer::fresh().await;
    let id = queue(&server, noise(1000)).await;
    let read = async {
        let mut body = server.store.open_queued(id).await.expect("a body");
        while body.next().await.expect("a piece").is_some() {}
    };
    assert_eq!(server.cost(read).await, 1);
}

#[tokio::test]
async fn a_message_that_has_to_be_tried_again_costs_three_more_requests() {
    let server = TestServer::fresh().await;
    let id = queue(&server, noise(1000)).await;
    let later = |number: u32| {
        let now = server.clock.wall().as_micros();
        let due = UnixTime::from_micros(now + u64::from(number) * 600_000_000);
        let attempt = Arc::into_inner(attempt(number, false)).expect("the only one");
        Arc::new(Attempt { due, ..attempt })
    };
    let recorded = server.store.record(entry_of(id), later(1)).await;
    recorded.expect("recorded");
    pass(&server, &[60], &[&server.store]).await;
    server.store.settled().await;
    let try_again = async {
        let entry = server.store.entry(entry_of(id)).await.expect("an entry");
        assert_eq!(entry.expect("it waits").attempts, 1);
        let recorded = server.store.record(entry_of(id), later(2)).await;
        recorded.expect("recorded");
    };
    assert_eq!(server.cost(try_again).await, 3);
}

#[tokio::test]
async fn one_of_two_successors_continues_the_queue_of_a_dead_node() {
    let server = TestServer::fresh().await;
    let mut queued = Vec::new();
    for octets in [1000, 300_000, 1000] {
        queued.push(queue(&server, noise(octets)).await);
    }
    let sent = queued.remove(2);
    let recorded = server.store.record(entry_of(sent), attempt(1, true)).await;
    recorded.expect("recorded");
    server.store.abandon().await;
    let nodes = [next_to(&server).await, next_to(&server).await];
    let living = [&nodes[0], &nodes[1]];
    pass(&server, &[0, 60], &living).await;
    for node in living {
        assert_eq!(due(node).await, [], "the node may live");
    }
    pass(&server, &[40], &living).await;
    let found = [due(&nodes[0]).await, due(&nodes[1]).await];
    assert!(found.iter().any(Vec::is_empty), "{found:?}");
    assert_eq!(found.concat(), queued);
    // The successor of the successor continues it, too.
    let (dead, left) = if found[0].is_empty() { (1, 0) } else { (0, 1) };
    nodes[dead].abandon().await;
    pass(&server, &[0, 100], &[&nodes[left]]).await;
    assert_eq!(due(&nodes[left]).await, queued);
}

#[tokio::test]
async fn the_queue_of_a_node_that_stops_in_order_is_continued_at_once() {
    let server = TestServer::fresh().await;
    let other = next_to(&server).await;
    pass(&server, &[0, 10], &[&server.store, &other]).await;
    let queued = queue(&server, noise(1000)).await;
    server.store.close().await.expect("closing");
    pass(&server, &[0], &[&other]).await;
    assert_eq!(due(&other).await, [queued]);
}

#[tokio::test]
async fn a_node_that_has_paused_sends_nothing_before_its_next_beat() {
    let server = TestServer::fresh().await;
    assert!(server.store.is_fenced(), "no other node knows of it");
    queue(&server, noise(1000)).await;
    assert!(!server.store.is_fenced());
    server.clock.advance(Duration::from_secs(46));
    assert!(server.store.is_fenced());
    server.store.sweep().await.expect("a beat");
    assert!(!server.store.is_fenced());
}

/// Makes all other nodes believe that the only one has ended.
async fn declare_dead(server: &TestServer) {
    let session = server.keyspace.session().await;
    let found = session
        .query_unpaged("SELECT node FROM node WHERE dc = 'dc1'", ())
        .await;
    let found = found.expect("a node").into_rows_result().expect("rows");
    let (node,) = found.single_row::<(Uuid,)>().expect("one node");
    let update = "UPDATE node USING TIMESTAMP 9000000000000000 SET stopped = true \
        WHERE dc = 'dc1' AND node = ?";
    let updated = session.query_unpaged(update, (node,)).await;
    updated.expect("an update");
}

#[tokio::test]
async fn a_living_node_leaves_the_messages_that_another_one_has_taken_over() {
    let server = TestServer::fresh().await;
    let queued = queue(&server, noise(1000)).await;
    // Then its entry is read before an attempt.
    pass(&server, &[60], &[&server.store]).await;
    server.store.settled().await;
    declare_dead(&server).await;
    let options = server.keyspace.options(Arc::clone(&server.clock));
    let other = Cassandra::open(&options).await.expect("opening");
    let changes = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&changes);
    other.join_queue_service(QueueDuty {
        on_change: Box::new(move || _ = count.fetch_add(1, Ordering::SeqCst)),
        ..QueueDuty::new(QueueRole::Send, FAR_SILENCE)
    });
    pass(&server, &[0], &[&other]).await;
    assert_eq!(due(&other).await, [queued]);
    assert_eq!(changes.load(Ordering::SeqCst), 1, "it is told to look");
    assert_eq!(due(&server.store).await, [queued], "it has not looked yet");
    let entry = server.store.entry(entry_of(queued)).await.expect("a read");
    assert_eq!(entry, None);
    assert_eq!(due(&server.store).await, []);
    let entry = other.entry(entry_of(queued)).await.expect("a read");
    assert!(entry.is_some());
}

#[tokio::test]
async fn another_node_can_hold_an_entry_of_this_one() {
    let server = TestServer::fresh().await;
    send_mail(&server.store);
    let other = next_to(&server).await;
    let both = [&server.store, &other];
    let queued = queue(&server, noise(1000)).await;
    pass(&server, &[0, 61], &both).await;
    let held = other.control(entry_of(queued), EntryState::Held, END_OF_TIME);
    held.await.expect("it is held");
    assert_eq!(due(&other).await, [], "it belongs to the first node");
    pass(&server, &[60, 60, 60], &both).await;
    let listed = server
        .store
        .due(None, END_OF_TIME, 9)
        .await
        .expect("a page");
    assert_eq!(listed.len(), 1);
    assert_eq!(listed[0].position.at, END_OF_TIME);
}

#[tokio::test]
async fn a_node_that_has_never_seen_the_owner_of_an_entry_can_hold_it() {
    let server = TestServer::fresh().await;
    let other = next_to(&server).await;
    // A node's first heartbeat comes with its first message.
    let queued = queue(&server, noise(1000)).await;
    pass(&server, &[0], &[&server.store]).await;
    let held = other.control(entry_of(queued), EntryState::Held, END_OF_TIME);
    held.await.expect("it is held");
    pass(&server, &[60, 60, 60], &[&server.store]).await;
    let listed = server
        .store
        .due(None, END_OF_TIME, 9)
        .await
        .expect("a page");
    assert_eq!(listed.len(), 1);
    assert_eq!(listed[0].position.at, END_OF_TIME);
}

#[tokio::test]
async fn no_message_for_other_servers_is_accepted_while_an_older_node_lives() {
    let server = TestServer::fresh().await;
    assert!(server.store.accepts_messages());
    let older = "INSERT INTO node (dc, node, addr, beat) \
        VALUES ('dc1', 00000000-0000-4000-8000-000000000001, '', 1) USING TIMESTAMP 1";
    server.keyspace.run(&[older]).await;
    pass(&server, &[0], &[&server.store]).await;
    assert!(!server.store.accepts_messages());
    let id = server.minter.mint(UnixTime::from_micros(7));
    let refused = submit(&server.store, id, Vec::new(), noise(9)).await;
    let error = refused.expect_err("an older node would not send it");
    assert_eq!(error.kind(), ErrorKind::Unavailable(Reason::Engine));
    pass(&server, &[90], &[&server.store]).await;
    assert!(server.store.accepts_messages(), "it is dead");
}
