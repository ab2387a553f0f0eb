//! Retention on machines whose clock is wrong: no mail is removed before the shortest time, which
//! is seven days here. The rule is thirty.

use std::collections::BTreeMap;
use std::time::Duration;

use cassmail_mail::{MessageId, Random};
use cassmail_service::{ClockDoubt, PassReport, RetentionMode};
use cassmail_store::RecordKind;
use jiff::SignedDuration;

use crate::account_policy::{pass, retaining};
use crate::node::{TestNode, address};

const HOUR: Duration = Duration::from_hours(1);
const DAY: Duration = Duration::from_hours(24);
const BOB: &str = "bob@here.example";

const RIGHT: SignedDuration = SignedDuration::ZERO;

fn days(count: i64) -> SignedDuration {
    SignedDuration::from_hours(24 * count)
}

/// Six years in days, as after a restart without a battery for the clock.
const SIX_YEARS_IN_DAYS: i64 = 6 * 365;

/// A service that has run for ten days, with a message of each of them.
async fn in_use() -> TestNode {
    let node = retaining(RetentionMode::Remove).await;
    node.retention_worker.trusted_clock().check().await.unwrap();
    for _ in 0..10 {
        deliver(&node).await;
        run_for(&node, DAY).await;
    }
    node
}

async fn deliver(node: &TestNode) {
    let answers = node.deliver(&[BOB], "Subject: hello\r\n\r\n").await;
    assert!(
        answers.contains("\r\n250 2.0.0 OK: stored as "),
        "{answers}"
    );
}

/// Lets time pass while the worker runs; returns the number of removed messages.
async fn run_for(node: &TestNode, time: Duration) -> u64 {
    let mut removed = 0;
    let mut left = time;
    while !left.is_zero() {
        let now = left.min(6 * HOUR);
        node.advance(now);
        removed += pass(&node.retention_worker).await.removed;
        left -= now;
    }
    removed
}

fn set_clock(node: &TestNode, wrong_by: SignedDuration) {
    *node.clock.wrong_by.lock() = wrong_by;
}

async fn doubt(node: &TestNode) -> Option<ClockDoubt> {
    let checked = node.retention_worker.trusted_clock().check().await.unwrap();
    let shown = node.metrics.clock_doubted.get();
    assert_eq!(shown, i64::from(checked.doubt.is_some()));
    checked.doubt
}

/// The IDs of bob's messages.
async fn ids(node: &TestNode) -> Vec<MessageId> {
    let account = node.directory.account(&address(BOB)).await;
    let listed = node.store.list(account.unwrap().unwrap().inbox()).await;
    listed.unwrap().iter().map(|entry| entry.id).collect()
}

#[tokio::test]
async fn a_clock_that_is_years_ahead_at_the_start_removes_nothing() {
    let mut node = in_use().await;
    for _ in 0..3 {
        node = node.restarted(HOUR, days(SIX_YEARS_IN_DAYS)).await;
        assert_eq!(doubt(&node).await, Some(ClockDoubt::Ahead));
        deliver(&node).await;
        assert_eq!(run_for(&node, 2 * HOUR).await, 0);
    }
    assert_eq!(ids(&node).await.len(), 13);
    // The clock was corrected between two starts, so retention continues by itself.
    let node = node.restarted(HOUR, RIGHT).await;
    assert_eq!(doubt(&node).await, None);
    assert_eq!(run_for(&node, 20 * DAY).await, 1);
}

#[tokio::test]
async fn mail_of_a_clock_that_is_years_behind_is_not_old_when_the_clock_is_corrected() {
    let node = in_use().await;
    let newest = *ids(&node).await.last().unwrap();
    let node = node.restarted(DAY, days(-SIX_YEARS_IN_DAYS)).await;
    assert_eq!(doubt(&node).await, Some(ClockDoubt::Behind));
    deliver(&node).await;
    let came = *ids(&node).await.last().unwrap();
    assert!(came > newest, "it is not dated before what was there");
    assert_eq!(run_for(&node, HOUR).await, 0);
    // The clock was corrected between two starts.
    let node = node.restarted(HOUR, RIGHT).await;
    assert_eq!(doubt(&node).await, None);
    run_for(&node, 28 * DAY).await;
    assert_eq!(ids(&node).await, [came]);
    run_for(&node, 2 * DAY).await;
    assert_eq!(ids(&node).await, []);
}

#[tokio::test]
async fn a_clock_that_is_corrected_while_the_service_runs_needs_no_restart() {
    for wrong_by in [SIX_YEARS_IN_DAYS, -SIX_YEARS_IN_DAYS, 3, -3] {
        let node = in_use().await;
        let node = node.restarted(DAY, days(wrong_by)).await;
        deliver(&node).await;
        assert_eq!(run_for(&node, 3 * HOUR).await, 0);
        set_clock(&node, RIGHT);
        deliver(&node).await;
        assert_eq!(doubt(&node).await, None, "{wrong_by}");
        let listed = ids(&node).await;
        let ahead = listed.iter().filter(|id| {
            let now = node.retention_worker.trusted_clock().message_time();
            id.minted_at() > now
        });
        // Only mail from before the correction has a wrong date, and stays longer.
        assert_eq!(ahead.count(), usize::from(wrong_by > 0), "{wrong_by}");
        run_for(&node, 31 * DAY).await;
        let left = usize::from(wrong_by > 0);
        assert_eq!(ids(&node).await.len(), left, "{wrong_by}");
    }
}

#[tokio::test]
async fn a_clock_that_is_set_while_the_service_runs_removes_nothing() {
    for wrong_by in [SIX_YEARS_IN_DAYS, -SIX_YEARS_IN_DAYS] {
        let node = in_use().await;
        set_clock(&node, days(wrong_by));
        assert_eq!(pass(&node.retention_worker).await, PassReport::default());
        assert!(doubt(&node).await.is_some());
        assert_eq!(run_for(&node, DAY).await, 0);
        set_clock(&node, RIGHT);
        assert_eq!(doubt(&node).await, None);
        assert_eq!(run_for(&node, 19 * DAY).await, 1);
    }
}

#[tokio::test]
async fn after_a_long_time_off_the_clock_has_to_be_confirmed() {
    let node = in_use().await;
    let node = node.restarted(100 * DAY, RIGHT).await;
    assert_eq!(doubt(&node).await, Some(ClockDoubt::Ahead));
    assert_eq!(run_for(&node, DAY).await, 0);
    let confirmed = node
        .retention_worker
        .trusted_clock()
        .confirm()
        .await
        .unwrap();
    assert_eq!((confirmed.doubt, doubt(&node).await), (None, None));
    // The service has run for more than seven days since the oldest messages arrived.
    assert_eq!(run_for(&node, HOUR).await, 5);
    run_for(&node, 6 * DAY).await;
    assert_eq!(ids(&node).await, []);
    // The confirmation stays valid.
    let node = node.restarted(HOUR, RIGHT).await;
    assert_eq!(doubt(&node).await, None);
}

#[tokio::test]
async fn the_first_clock_of_a_store_may_be_wrong() {
    for wrong_by in [SIX_YEARS_IN_DAYS, -SIX_YEARS_IN_DAYS] {
        for is_restarted in [true, false] {
            let node = retaining(RetentionMode::Remove).await;
            let mut node = node.restarted(DAY, days(wrong_by)).await;
            deliver(&node).await;
            if is_restarted {
                node = node.restarted(HOUR, RIGHT).await;
            } else {
                set_clock(&node, RIGHT);
            }
            assert_eq!(
                doubt(&node).await,
                None,
                "the administrator has nothing to do"
            );
            assert_eq!(run_for(&node, 6 * DAY).await, 0);
            deliver(&node).await;
            let newest = node.retention_worker.trusted_clock().message_time();
            let listed = ids(&node).await;
            assert!(listed.iter().any(|id| newest.since(id.minted_at()) < HOUR));
        }
    }
}

#[tokio::test]
async fn a_store_without_a_note_is_compared_with_its_newest_message() {
    for (wrong_by, expected) in [
        (days(SIX_YEARS_IN_DAYS), Some(ClockDoubt::Ahead)),
        (days(-SIX_YEARS_IN_DAYS), Some(ClockDoubt::Behind)),
        (RIGHT, None),
    ] {
        let node = in_use().await;
        // As a version that did not record the time has left it.
        let (kind, name) = (RecordKind::Keyed, "clock".to_owned());
        node.store.put_row(kind, name, Vec::new()).await.unwrap();
        let node = node.restarted(HOUR, wrong_by).await;
        assert_eq!(doubt(&node).await, expected);
        assert_eq!(run_for(&node, HOUR).await, 0);
    }
}

#[tokio::test]
async fn of_two_nodes_only_the_one_whose_clock_is_wrong_removes_nothing() {
    for wrong_by in [SIX_YEARS_IN_DAYS, -SIX_YEARS_IN_DAYS] {
        let node = in_use().await;
        let other = node.restarted(Duration::ZERO, days(wrong_by)).await;
        deliver(&other).await;
        let mut removed = 0;
        for _ in 0..20 {
            assert_eq!(run_for(&other, DAY).await, 0);
            removed += run_for(&node, DAY).await;
        }
        assert_eq!(removed, 1, "that of the first day");
        assert!(doubt(&other).await.is_some());
        assert_eq!(doubt(&node).await, None);
    }
}

/// An alert compares this metric with the time: it must fire, too, if no pass ends after an
/// upgrade.
#[tokio::test]
async fn the_last_pass_is_shown_from_the_start_on() {
    let node = retaining(RetentionMode::Remove).await;
    let shown = |node: &TestNode| node.metrics.retention_last_pass_seconds.get();
    let seconds = |node: &TestNode| {
        let now = node.retention_worker.trusted_clock().message_time();
        i64::try_from(now.as_secs()).unwrap()
    };
    let begun = seconds(&node);
    let mut total = PassReport::default();
    node.retention_worker.step(&mut total).await.unwrap();
    assert_eq!(shown(&node), begun, "the first pass has begun");
    node.advance(HOUR);
    pass(&node.retention_worker).await;
    let ended = seconds(&node);
    assert_eq!(shown(&node), ended);
    let node = node.restarted(HOUR, RIGHT).await;
    assert_eq!(shown(&node), 0);
    node.retention_worker.step(&mut total).await.unwrap();
    assert_eq!(shown(&node), ended);
    // Without retention there is no pass, so the metric is zero.
    let node = retaining(RetentionMode::Off).await;
    node.retention_worker.step(&mut total).await.unwrap();
    assert_eq!(shown(&node), 0);
}

#[tokio::test]
async fn no_clock_error_removes_mail_before_the_shortest_time() {
    const ERRORS: [i64; 10] = [0, 0, 0, 1, -1, 24 * 5, -24 * 5, 24 * 400, -24 * 400, 24 * 6];
    let mut removed = 0;
    for seed in 0..15 {
        let mut random = Random::new(seed);
        let mut node = retaining(RetentionMode::Remove).await;
        node.retention_worker.trusted_clock().check().await.unwrap();
        let mut came = BTreeMap::new();
        for step in 0..60 {
            match random.below_u64(8) {
                0 => {
                    let off = HOUR * u32::try_from(random.below_u64(24 * 10)).unwrap();
                    let wrong_by = SignedDuration::from_hours(*random.choose(&ERRORS).unwrap());
                    node = node.restarted(off, wrong_by).await;
                }
                1 => set_clock(
                    &node,
                    SignedDuration::from_hours(*random.choose(&ERRORS).unwrap()),
                ),
                2 => drop(
                    node.retention_worker
                        .trusted_clock()
                        .confirm()
                        .await
                        .unwrap(),
                ),
                3 => drop(run_for(&node, 3 * DAY).await),
                _ => drop(run_for(&node, 5 * HOUR).await),
            }
            let now = node.clock.elapsed();
            let listed = ids(&node).await;
            came.retain(|id, &mut at| {
                let is_there = listed.contains(id);
                let age = now.saturating_sub(at);
                assert!(
                    is_there || age >= 7 * DAY,
                    "seed {seed}, step {step}: {age:?}"
                );
                removed += usize::from(!is_there);
                is_there
            });
            deliver(&node).await;
            for id in ids(&node).await {
                came.entry(id).or_insert(now);
            }
        }
    }
    assert!(removed > 50, "{removed}: the test shows something");
}
