//! The queue of a data center that another one cannot reach: after an hour both send what was
//! waiting, and agree afterwards. Needs the cluster of `faults`, and disturbs it.

use std::time::Duration;

use cassmail_mail::MessageId;
use cassmail_store::Health;
use cassmail_store::queue::{Queue, QueueEntry};

use crate::disturbed::{DisturbedCluster, Side};
use crate::succession::{attempt, due, entry_of, submit};
use crate::support::{FAR_SILENCE, noise, send_mail};

/// After a cut, all stores are healthy again within this time.
const HEALING_TIMEOUT: Duration = Duration::from_mins(1);

async fn queue(side: &Side) -> MessageId {
    let id = side.mint();
    let queued = submit(&side.store, id, Vec::new(), noise(1000)).await;
    queued.expect("a receipt");
    id
}

/// Completes the entry of a message.
async fn send(side: &Side, message: MessageId) {
    let recorded = side.store.record(entry_of(message), attempt(1, true));
    recorded.await.expect("recorded");
}

async fn entry(side: &Side, message: MessageId) -> Option<QueueEntry> {
    let entry = side.store.entry(entry_of(message)).await;
    entry.expect("a read")
}

/// Lets time pass on both sides, with what they do every few seconds.
async fn pass(sides: [&Side; 2], time: Duration) {
    const STEP_DURATION: Duration = Duration::from_secs(20);
    for _ in 0..time.as_secs().div_ceil(STEP_DURATION.as_secs()) {
        for side in sides {
            side.clock.advance(STEP_DURATION);
            side.store.sweep().await.expect("a sweep");
            side.store.settled().await;
        }
    }
}

#[tokio::test]
#[ignore = "needs two data centers for itself: cargo xtask ci faults"]
async fn after_an_hour_a_data_center_continues_the_queue_of_one_that_is_cut_off() {
    let mut cluster = DisturbedCluster::named().await;
    let [near, far] = cluster.sides().await;
    let sides = [&near, &far];
    for side in sides {
        send_mail(&side.store);
    }
    let [sent_here, sent_there] = [queue(&far).await, queue(&far).await];
    pass(sides, Duration::from_secs(10)).await;
    cluster.cut().await;
    let alone = queue(&far).await;
    // Each side sees the last beat that has come from the other one.
    pass(sides, Duration::from_secs(10)).await;

    // The real time of the steps counts, too, and each request may time out during a cut.
    let margin = FAR_SILENCE / 4;
    pass(sides, FAR_SILENCE.saturating_sub(margin)).await;
    assert_eq!(due(&near.store).await, [], "most cuts are shorter");
    pass(sides, margin + Duration::from_mins(1)).await;
    assert_eq!(due(&near.store).await, [sent_here, sent_there]);
    let listed = due(&far.store).await;
    assert_eq!(listed, [sent_here, sent_there, alone], "it has not ended");
    send(&near, sent_here).await;
    send(&far, sent_there).await;

    cluster.heal().await;
    for side in sides {
        let is_well = |health: &Health| *health == Health::Healthy;
        side.until("well", HEALING_TIMEOUT, is_well).await;
    }
    pass(sides, Duration::from_secs(10)).await;
    for side in sides {
        for sent in [sent_here, sent_there] {
            assert_eq!(entry(side, sent).await, None, "{}", side.name);
        }
    }

    // A node that sees a message before a beat of its owner claims it, and waits two minutes.
    pass(sides, Duration::from_mins(3)).await;
    let mut waiting = Vec::new();
    for side in sides {
        for message in due(&side.store).await {
            waiting.extend(entry(side, message).await.map(|entry| entry.id.message));
        }
    }
    assert_eq!(waiting, [alone], "exactly one node sends it");
}
