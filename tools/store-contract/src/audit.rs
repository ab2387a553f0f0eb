//! Tests of the audit log.

use std::time::Duration;

use cassmail_mail::{IdMinter, MessageId, NodeId, UnixTime};
use cassmail_store::{AuditOutcome, AuditRecord, AuditSpan};

use crate::Fixture;
use crate::fixture::together;

const DAY: Duration = Duration::from_hours(24);
const AUDIT_TTL: Duration = Duration::from_hours(400 * 24);

/// A day in 2023, at noon, in microseconds.
const NOON: u64 = 1_700_000_000_000_000;

fn minter() -> IdMinter {
    IdMinter::new(NodeId::from_random(0xa0d1))
}

fn at(minter: &IdMinter, micros: u64) -> MessageId {
    minter.mint(UnixTime::from_micros(micros))
}

fn record(id: MessageId, outcome: Option<u16>) -> AuditRecord {
    AuditRecord {
        id,
        who: "alice".to_owned(),
        from: "192.0.2.1".to_owned(),
        action: "PUT".to_owned(),
        resource: "/v1/domains/x.example".to_owned(),
        domains: "x.example".parse().into_iter().collect(),
        old: None,
        new: Some("{\"postmaster\":null}".to_owned()),
        outcome: outcome.map(|status| AuditOutcome {
            status,
            problem: None,
        }),
    }
}

fn span(from: u64, until: u64, limit: usize) -> AuditSpan {
    AuditSpan {
        from: UnixTime::from_micros(from),
        until: UnixTime::from_micros(until),
        behind: None,
        limit,
    }
}

fn days(count: u64) -> u64 {
    count * u64::try_from(DAY.as_micros()).unwrap()
}

async fn put(fixture: &Fixture, record: AuditRecord) {
    fixture.store().put_audit(record, AUDIT_TTL).await.unwrap();
}

async fn ids(fixture: &Fixture, span: AuditSpan) -> Vec<MessageId> {
    let read = fixture.store().audit(span).await.unwrap();
    read.into_iter().map(|record| record.id).collect()
}

/// Audit::audit: the latest first, of the requested time span.
pub async fn the_audit_log_lists_the_latest_record_first(fixture: Fixture) {
    let minter = minter();
    let times = [NOON, NOON + 1, NOON + days(1), NOON + days(40)];
    let made = times.map(|time| at(&minter, time));
    for id in made {
        put(&fixture, record(id, Some(204))).await;
    }
    let [a, b, c, d] = made;
    let end = NOON + days(41);
    assert_eq!(
        ids(&fixture, span(NOON - days(30), end, 10)).await,
        [d, c, b, a]
    );
    assert_eq!(
        ids(&fixture, span(NOON + 1, NOON + days(40), 10)).await,
        [c, b]
    );
    assert_eq!(
        ids(&fixture, span(NOON - days(30), NOON + days(40), 2)).await,
        [c, b]
    );
    assert_eq!(
        ids(&fixture, span(NOON + days(2), NOON + days(3), 10)).await,
        []
    );
    let read = fixture
        .store()
        .audit(span(NOON, NOON + 1, 10))
        .await
        .unwrap();
    assert_eq!(read, [record(a, Some(204))]);
}

/// Audit::audit, Promise: consecutive pages have each record once.
pub async fn pages_of_the_audit_log_have_each_record_once(fixture: Fixture) {
    let minter = minter();
    let mut made: Vec<_> = (0..25_u64)
        .map(|number| at(&minter, NOON + number / 5 * days(1)))
        .collect();
    let puts = made.iter().map(|&id| {
        let store = fixture.store();
        async move { store.put_audit(record(id, None), AUDIT_TTL).await.unwrap() }
    });
    together(puts).await;
    made.reverse();
    let mut read = Vec::new();
    let mut page = span(NOON - days(30), NOON + days(30), 4);
    loop {
        let ids = ids(&fixture, page).await;
        assert!(ids.len() <= 4);
        page.behind = ids.last().copied();
        if ids.is_empty() {
            break;
        }
        read.extend(ids);
    }
    assert_eq!(read, made);
}

/// Audit::put_audit, Promise: a record with an outcome is never replaced by one without.
pub async fn a_record_without_outcome_never_replaces_one_with_an_outcome(fixture: Fixture) {
    let id = at(&minter(), NOON);
    let all = span(NOON - days(30), NOON + days(1), 10);
    for (outcome, expected) in [
        (None, None),
        (Some(204), Some(204)),
        (None, Some(204)),
        (Some(204), Some(204)),
    ] {
        put(&fixture, record(id, outcome)).await;
        let read = fixture.store().audit(all).await.unwrap();
        assert_eq!(read, [record(id, expected)]);
    }
}

/// Audit::put_audit, Promise: durable with the answer.
pub async fn the_audit_log_survives_a_crash(mut fixture: Fixture) {
    let minter = minter();
    let [first, second] = [NOON, NOON + 5].map(|time| at(&minter, time));
    put(&fixture, record(first, None)).await;
    put(&fixture, record(second, None)).await;
    put(&fixture, record(second, Some(409))).await;
    fixture.crash().await;
    let read = fixture
        .store()
        .audit(span(NOON - days(30), NOON + days(1), 10))
        .await;
    let expected = [record(second, Some(409)), record(first, None)];
    assert_eq!(read.unwrap(), expected);
}
