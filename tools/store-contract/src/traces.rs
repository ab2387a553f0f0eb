//! Tests of the message trace.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, MessageId, ReversePath, UnixTime};
use cassmail_store::traces::{
    AcceptedMessage, EventId, EventKind, MailboxMessage, RefusedCommand, RejectReason, RemovedBy,
    ResolvedRecipient, SmtpDetails, TraceEvent, TraceKey, TraceQuery,
};

use crate::Fixture;
use crate::fixture::together;
use crate::samples::{address, hello};

const TRACE_TTL: Duration = Duration::from_hours(14 * 24);

/// The time of the tests in microseconds, just before that of the ids from [`Fixture::mint`].
const START_TIME: u64 = 1_700_000_000_000_000;

const SECOND: u64 = 1_000_000;

/// The time span of the searches: one day before and after the start.
fn range() -> (UnixTime, UnixTime) {
    let day = 24 * 3600 * SECOND;
    let at = UnixTime::from_micros;
    (at(START_TIME - day), at(START_TIME + day))
}

fn everything(limit: usize) -> TraceQuery {
    let (from, until) = range();
    TraceQuery {
        key: None,
        from,
        until,
        before: None,
        limit,
    }
}

fn by(key: TraceKey) -> TraceQuery {
    TraceQuery {
        key: Some(key),
        ..everything(1000)
    }
}

fn event(fixture: &Fixture, kind: EventKind) -> TraceEvent {
    TraceEvent {
        id: EventId(fixture.mint()),
        node: "mx1.example.org".to_owned(),
        session: Some(7),
        source: Some("192.0.2.77".parse().unwrap()),
        kind,
    }
}

fn alice() -> AccountId {
    AccountId::of(&address("alice@example.org"), 1)
}

fn accepted(fixture: &Fixture, message: MessageId) -> TraceEvent {
    let acceptance = AcceptedMessage {
        message,
        smtp_details: SmtpDetails {
            helo: "client.example".to_owned(),
            with: "ESMTPS".to_owned(),
            tls: Some("TLSv1.3".to_owned()),
        },
        user: None,
        reverse_path: ReversePath::Mailbox(address("Bob@example.net")),
        size: 12_345,
        header_id: Some(format!("{message}@example.net")),
        recipients: vec![ResolvedRecipient {
            named: Some(address("sales@example.org")),
            accounts: vec![alice()],
            copies: Vec::new(),
            forwarders: Vec::new(),
        }],
        checks: vec!["dkim=none".to_owned(), "accepted rule=none".to_owned()],
        details: None,
    };
    event(fixture, EventKind::Accepted(Box::new(acceptance)))
}

fn refused(fixture: &Fixture, message: MessageId) -> TraceEvent {
    let refusal = RefusedCommand {
        command: "RCPT".to_owned(),
        message: Some(message),
        user: None,
        reverse_path: Some(ReversePath::Null),
        recipients: Vec::new(),
        about: Some("<unknown@example.org>".to_owned()),
        recipient: Some(address("unknown@example.org")),
        reply: "550 5.1.1 Recipient address rejected: User unknown".to_owned(),
        reason: RejectReason::UnknownRecipient,
        checks: Vec::new(),
        details: None,
    };
    event(fixture, EventKind::Refused(Box::new(refusal)))
}

fn retrieved(fixture: &Fixture, message: MessageId) -> TraceEvent {
    let of = MailboxMessage {
        message,
        account: alice(),
        user: address("alice@example.org"),
    };
    event(fixture, EventKind::Retrieved { of, octets: 999 })
}

fn removed(fixture: &Fixture, messages: Vec<MessageId>) -> TraceEvent {
    let kind = EventKind::Removed {
        messages,
        account: alice(),
        user: address("alice@example.org"),
        by: RemovedBy::Retention,
    };
    TraceEvent {
        session: None,
        source: None,
        ..event(fixture, kind)
    }
}

async fn record(fixture: &Fixture, events: &[TraceEvent]) {
    let recorded = fixture.store().record(events.into(), TRACE_TTL).await;
    recorded.expect("a recorded trace");
}

async fn find(fixture: &Fixture, query: TraceQuery) -> Vec<TraceEvent> {
    fixture.store().find_traces(query).await.expect("a trace")
}

fn newest_first(events: &[TraceEvent]) -> Vec<TraceEvent> {
    let mut events = events.to_vec();
    events.sort_by_key(|event| std::cmp::Reverse(event.id));
    events
}

/// Traces::find_traces: without any events.
pub async fn a_new_store_has_no_traces(fixture: Fixture) {
    assert_eq!(find(&fixture, everything(10)).await, []);
    let key = TraceKey::Message(fixture.mint());
    assert_eq!(find(&fixture, by(key)).await, []);
}

/// Traces::record, Promise: each event is found by each of its keys.
pub async fn an_event_is_found_unchanged_by_each_of_its_keys(fixture: Fixture) {
    let (message, other) = (fixture.mint(), fixture.mint());
    let events = [
        accepted(&fixture, message),
        refused(&fixture, other),
        retrieved(&fixture, message),
        removed(&fixture, vec![other, message]),
    ];
    record(&fixture, &events).await;
    assert_eq!(find(&fixture, everything(10)).await, newest_first(&events));
    for event in &events {
        for key in event.keys() {
            let with_key: Vec<_> = events.iter().filter(|other| other.has(&key)).collect();
            let with_key: Vec<_> = with_key.into_iter().cloned().collect();
            let found = find(&fixture, by(key.clone())).await;
            assert_eq!(found, newest_first(&with_key), "{key:?}");
        }
    }
    let unused = TraceKey::address(&address("unused@example.org"));
    assert_eq!(find(&fixture, by(unused)).await, []);
}

/// Traces::record, Retry: an event is identified by its id.
pub async fn a_trace_that_is_recorded_again_is_found_once(fixture: Fixture) {
    let message = fixture.mint();
    let events = [accepted(&fixture, message), retrieved(&fixture, message)];
    for _ in 0..3 {
        record(&fixture, &events).await;
    }
    record(&fixture, &events[1..]).await;
    assert_eq!(find(&fixture, everything(10)).await, newest_first(&events));
    let found = find(&fixture, by(TraceKey::Message(message))).await;
    assert_eq!(found, newest_first(&events));
}

/// Traces::find_traces, Promise: the newest first, whatever the order in which it was recorded;
/// consecutive pages.
pub async fn pages_of_traces_have_every_event_in_order(fixture: Fixture) {
    let message = fixture.mint();
    let mut events: Vec<_> = (0..150).map(|_| retrieved(&fixture, message)).collect();
    // Records them in several parts, out of order.
    let (late, early) = events.split_at(70);
    for part in [&early[20..], late, &early[..20]] {
        record(&fixture, part).await;
    }
    events.reverse();
    for key in [None, Some(TraceKey::Message(message))] {
        let mut joined = Vec::new();
        loop {
            let before = joined.last().map(|event: &TraceEvent| event.id);
            let page = find(
                &fixture,
                TraceQuery {
                    key: key.clone(),
                    before,
                    ..everything(40)
                },
            );
            let page = page.await;
            assert!(page.len() <= 40);
            if page.is_empty() {
                break;
            }
            joined.extend(page);
        }
        assert!(joined == events, "{key:?}");
    }
}

/// Traces::find_traces, Promise: only events that match the query.
pub async fn only_events_of_the_time_range_are_found(fixture: Fixture) {
    let message = fixture.mint();
    let events: Vec<_> = (0..9).map(|_| accepted(&fixture, message)).collect();
    record(&fixture, &events).await;
    // The ids that the fixture mints are one tick apart; ten ticks are a microsecond.
    let last = events[8].at();
    for key in [None, Some(TraceKey::Message(message))] {
        let at = |from: UnixTime, until: UnixTime| TraceQuery {
            key: key.clone(),
            from,
            until,
            ..everything(100)
        };
        let (from, until) = range();
        let after = UnixTime::from_micros(last.as_micros() + 1);
        assert_eq!(find(&fixture, at(from, after)).await.len(), 9);
        assert_eq!(find(&fixture, at(from, events[0].at())).await, []);
        assert_eq!(find(&fixture, at(after, until)).await, []);
    }
}

/// Traces::record: large simultaneous batches of all kinds.
pub async fn many_traces_recorded_at_once_are_all_found(fixture: Fixture) {
    let batch = || {
        let message = fixture.mint();
        let pair = [accepted(&fixture, message), retrieved(&fixture, message)];
        let more = std::iter::repeat_with(|| refused(&fixture, fixture.mint()));
        pair.into_iter().chain(more.take(200)).collect::<Vec<_>>()
    };
    let batches: Vec<_> = std::iter::repeat_with(batch).take(5).collect();
    let records = batches.iter().map(|batch| {
        let store = fixture.store();
        let events: Arc<[TraceEvent]> = batch.as_slice().into();
        async move {
            store
                .record(events, TRACE_TTL)
                .await
                .expect("a recorded trace");
        }
    });
    together(records).await;
    let all = find(&fixture, everything(5000)).await;
    let expected: Vec<_> = batches.iter().flatten().cloned().collect();
    assert!(all == newest_first(&expected), "{} found", all.len());
    let to_sales = TraceKey::address(&address("sales@example.org"));
    assert_eq!(find(&fixture, by(to_sales)).await.len(), 5);
    let to_unknown = TraceKey::address(&address("unknown@example.org"));
    assert_eq!(find(&fixture, by(to_unknown)).await.len(), 1000);
}

/// Traces::record: a message may have a thousand recipients; each of them can be searched.
pub async fn a_trace_with_a_thousand_recipients_is_found_by_each(fixture: Fixture) {
    let message = fixture.mint();
    let mut event = accepted(&fixture, message);
    let EventKind::Accepted(acceptance) = &mut event.kind else {
        panic!("an acceptance");
    };
    let recipient = |n: u32| ResolvedRecipient {
        named: Some(address(&format!("user{n}@example.org"))),
        accounts: vec![AccountId::of(&address("list@example.org"), u64::from(n))],
        copies: Vec::new(),
        forwarders: Vec::new(),
    };
    acceptance.recipients = (0..1000).map(recipient).collect();
    record(&fixture, std::slice::from_ref(&event)).await;
    for n in [0, 500, 999] {
        let named = TraceKey::address(&address(&format!("user{n}@example.org")));
        assert!(find(&fixture, by(named)).await == [event.clone()], "{n}");
    }
}

/// Traces::record, Promise: stays if the store is closed in an orderly way.
pub async fn traces_survive_an_orderly_close(mut fixture: Fixture) {
    let message = fixture.mint();
    let before = [accepted(&fixture, message), retrieved(&fixture, message)];
    record(&fixture, &before).await;
    fixture.reopen().await;
    let after = [removed(&fixture, vec![message])];
    record(&fixture, &after).await;
    let expected = newest_first(&[&before[..], &after].concat());
    assert_eq!(find(&fixture, everything(10)).await, expected);
    let found = find(&fixture, by(TraceKey::Message(message))).await;
    assert_eq!(found, expected);
}

/// Traces::record, Crash: what is older stays, mail is not touched, and tracing continues.
pub async fn after_a_crash_mail_is_complete_and_tracing_continues(mut fixture: Fixture) {
    let account = fixture.account("alice").await;
    let before = [accepted(&fixture, fixture.mint())];
    record(&fixture, &before).await;
    let id = fixture.deliver(account, hello()).await;
    record(&fixture, &[retrieved(&fixture, id)]).await;
    fixture.crash().await;
    assert_eq!(fixture.ids(account).await, [id]);
    let after = [removed(&fixture, vec![id])];
    record(&fixture, &after).await;
    let found = find(&fixture, everything(10)).await;
    assert_eq!(found[0], after[0]);
    assert!(found.len() <= 3);
}

/// Traces::expire_traces, Promise: what is younger stays. Retry: harmless.
pub async fn expiry_keeps_younger_events(fixture: Fixture) {
    let message = fixture.mint();
    let events = [accepted(&fixture, message), retrieved(&fixture, message)];
    record(&fixture, &events).await;
    for _ in 0..2 {
        let expired = fixture.store().expire_traces(events[0].at()).await;
        expired.expect("an expiry");
        let found = find(&fixture, by(TraceKey::Message(message))).await;
        assert_eq!(found, newest_first(&events));
    }
}
