//! Searches of the message trace in an hour with as many batches as a large cluster writes.

use std::time::Duration;

use cassmail_mail::{AccountId, Address, Clock, MessageId, UnixTime};
use cassmail_simulation::cassandra::{Cql, Layout};
use cassmail_store::traces::{
    EventId, EventKind, RemovedBy, TraceEvent, TraceKey, TraceQuery, Traces,
};

use crate::support::{TestCluster, TestServer};

/// Enough for three reads of the index.
const BATCHES: usize = 2100;

const HOUR: Duration = Duration::from_hours(1);

fn user() -> Address {
    "ann@example.org".parse().expect("an address")
}

/// Records a batch with one event.
async fn record(server: &TestServer, id: MessageId) -> EventId {
    let kind = EventKind::Removed {
        messages: Vec::new(),
        account: AccountId::of(&user(), 1),
        user: user(),
        by: RemovedBy::Owner,
    };
    let event = TraceEvent {
        id: EventId(id),
        node: "mx.example.org".to_owned(),
        session: None,
        source: None,
        kind,
    };
    let recorded = server.store.record([event].into(), HOUR).await;
    recorded.expect("recording");
    EventId(id)
}

#[tokio::test]
async fn a_search_reads_an_hour_only_as_far_back_as_it_has_to() {
    let cluster = TestCluster::new(1, Layout::SINGLE);
    let server = cluster.server(0).await;
    let hour = cluster.clock.wall().as_secs() / HOUR.as_secs() * HOUR.as_secs();
    let hour = UnixTime::from_micros(hour * 1_000_000);
    // The wall clock was set back between this event and its batch.
    let ahead = cluster.clock.wall().after(Duration::from_mins(5));
    let ahead = record(&server, MessageId::bound_at(ahead)).await;
    let mut events = Vec::new();
    let other = cluster.server(0).await;
    for _ in 0..BATCHES {
        events.push(record(&other, other.mint()).await);
    }
    events.push(ahead);
    events.reverse();
    let all = TraceQuery {
        key: None,
        from: hour,
        until: ahead.at().after(Duration::from_secs(1)),
        before: None,
        limit: 10,
    };
    let check = async |query, expected: &[EventId], reads| {
        let before = cluster.model.requests(Cql::ReadTraceGroup);
        let found = server.store.find_traces(query).await.expect("a search");
        let found: Vec<_> = found.iter().map(|event| event.id).collect();
        assert_eq!(found, expected);
        assert_eq!(cluster.model.requests(Cql::ReadTraceGroup) - before, reads);
    };
    for key in [None, Some(TraceKey::address(&user()))] {
        let mut query = TraceQuery { key, ..all.clone() };
        check(query.clone(), &events[..10], 1).await;
        query.before = Some(events[994]);
        check(query.clone(), &events[995..1005], 2).await;
        query.before = Some(events[BATCHES - 3]);
        check(query.clone(), &events[BATCHES - 2..], 3).await;
        (query.before, query.from) = (None, events[4].at());
        check(query, &events[..5], 1).await;
    }
}

#[tokio::test]
async fn events_from_before_and_after_an_upgrade_are_found_in_their_order() {
    let cluster = TestCluster::upgrading(1, Layout::SINGLE);
    let server = cluster.server(0).await;
    let earlier = record(&server, server.mint()).await;
    assert_eq!(
        cluster.count("trace_group", "id"),
        0,
        "older nodes would not find it"
    );

    server.store.finish_upgrade(&[]).await.expect("the end");
    let later = record(&server, server.mint()).await;
    assert_eq!(
        cluster.count("trace_group", "id"),
        cluster.count("trace_index", "id")
    );

    let query = TraceQuery {
        key: Some(TraceKey::address(&user())),
        from: earlier.at(),
        until: later.at().after(HOUR),
        before: None,
        limit: 10,
    };
    let found = server.store.find_traces(query).await.expect("a search");
    assert!(found.iter().map(|event| event.id).eq([later, earlier]));
}
