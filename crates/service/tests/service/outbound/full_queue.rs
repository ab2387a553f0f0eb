//! A long queue for servers that do not answer costs few requests to the store, which has other
//! work.

use std::time::Duration;

use cassmail_faulty_store::{At, Side, Verb};
use cassmail_mail::{Clock as _, UnixTime};
use cassmail_outbound::{OutboundMode, QueueAction};
use cassmail_service::administration::mail::{MailQueue, QueueFilter, QueueRange};
use cassmail_store::directory::DomainAccess;

use super::world::World;
use super::{ANN, HOUR, MINUTE};

const NO_DNS: &str = "a@broken.example";

/// Starts a process when this many messages for a recipient are due, `wait` after they were
/// accepted. No server can be reached.
async fn all_due(messages: usize, recipient: &str, wait: Duration) -> World {
    let world = World::adjusted(|options| options.mode = OutboundMode::Hold).await;
    world.servers.set_down("11.0.0.1", true);
    for _ in 0..messages {
        world.send(&[recipient]).await;
    }
    let queue = world.store.queue().unwrap();
    let all = UnixTime::from_micros(u64::MAX);
    let mut due = queue.due(None, all, messages).await.unwrap();
    world.node.clock.advance(wait);
    for entry in &mut due {
        entry.position.at = world.node.clock.wall();
    }
    queue.postpone(due).await.unwrap();
    world.node.clock.advance(HOUR);
    world.crash(|_| {})
}

async fn due_now(world: &World) -> usize {
    let queue = world.store.queue().unwrap();
    let due = queue.due(None, world.node.clock.wall(), 10_000).await;
    due.unwrap().len()
}

#[tokio::test]
async fn entries_for_a_dead_server_are_deferred_together_and_unread() {
    const MESSAGE_COUNT: usize = 2000;
    for (recipient, wait) in [(ANN, Duration::ZERO), (ANN, 5 * MINUTE), (NO_DNS, HOUR)] {
        let mut world = all_due(MESSAGE_COUNT, recipient, wait).await;
        world.settle();
        assert_eq!(due_now(&world).await, 0, "{recipient} {wait:?}");
        let verbs = [Verb::Entry, Verb::RecordAttempt, Verb::Postpone, Verb::Due];
        let requests = verbs.map(|verb| world.script.operations_of(verb));
        let is_cheap = requests.iter().all(|&requests| requests <= 30);
        assert!(is_cheap, "{recipient} {wait:?}: {requests:?}");
        let connections = world.servers.connections().len();
        assert!(connections <= 2, "{connections}");
    }
}

#[tokio::test]
async fn the_store_has_time_for_other_work_between_two_steps() {
    const TENTH_OF_A_SECOND: Duration = Duration::from_millis(100);
    let mut world = all_due(400, ANN, HOUR).await;
    let first = world.script.hold(At::Nth(Verb::Postpone, 1), Side::Before);
    world.pass(TENTH_OF_A_SECOND, TENTH_OF_A_SECOND);
    first.open();
    world.pass(18 * TENTH_OF_A_SECOND, TENTH_OF_A_SECOND);
    assert_eq!(world.script.operations_of(Verb::Postpone), 1);
    world.pass(TENTH_OF_A_SECOND, TENTH_OF_A_SECOND);
    assert_eq!(due_now(&world).await, 0);
}

#[tokio::test]
async fn a_retry_takes_effect_at_once_while_other_entries_are_deferred() {
    let mut world = all_due(300, ANN, HOUR).await;
    let first = world.script.hold(At::Nth(Verb::Postpone, 1), Side::Before);
    world.settle();
    world.servers.set_down("11.0.0.1", false);
    let (everything, all) = (QueueFilter::default(), DomainAccess::All);
    let range = QueueRange {
        after: None,
        limit: 1000,
    };
    let queue = MailQueue::new(world.outbound.clone());
    let retry = queue.change_matching(QueueAction::Retry, &everything, range, &all);
    assert_eq!(retry.await.unwrap().changed, 300);
    world.settle();
    assert_eq!(
        world.servers.copies(ANN),
        200,
        "all but those of the first step"
    );
    first.open();
    world.pass(5 * HOUR, HOUR);
    assert_eq!(world.servers.copies(ANN), 300);
}
