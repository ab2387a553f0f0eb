//! A store that fails, blocks or stops at any one of its operations: no mail is lost, each failure
//! has one report, and a message is sent twice only if its result could not be recorded.

use std::time::Duration;

use cassmail_faulty_store::{At, InjectedFault, Side, Verb};
use cassmail_outbound::OutboundOptions;
use cassmail_store::ErrorKind::{Indeterminate, Unavailable};
use cassmail_store::Reason;
use cassmail_store::encryption::KeyId;

use super::remote_servers::Behaviour;
use super::world::World;

const ANN: &str = "ann@far.example";
const GHOST: &str = "ghost@far.example";
const OTHER: &str = "a@other.example";
const NOWHERE: &str = "a@nowhere.example";

/// A short lifetime, so that the tests are short.
fn adjust(options: &mut OutboundOptions) {
    options.lifetime = Duration::from_hours(2);
    options.delay_notice = None;
}

/// Two recipients get the message, one is refused, and one domain does not exist.
async fn scene() -> World {
    let world = World::adjusted(adjust).await;
    let no = Behaviour::Replies("550 5.1.1 User unknown");
    world.servers.set(&format!("RCPT TO:<{GHOST}>"), Some(no));
    world.script.restart();
    world
}

async fn play(world: &mut World) {
    world.send(&[ANN, GHOST, OTHER, NOWHERE]).await;
    world.settle();
}

/// Checks the result after all faults are over: `max_extra_copies` messages may have arrived twice.
async fn check(mut world: World, max_extra_copies: usize, scene: &str) {
    world.pass(Duration::from_mins(20), Duration::from_mins(1));
    world.pass(Duration::from_hours(3), Duration::from_mins(10));
    let copies = [ANN, OTHER].map(|recipient| world.servers.copies(recipient));
    assert!(
        copies.iter().all(|&copies| copies > 0),
        "{scene}: {copies:?}"
    );
    assert!(
        copies.iter().sum::<usize>() <= 2 + max_extra_copies,
        "{scene}: {copies:?}"
    );
    let reports = world.mailbox("bob@here.example").await;
    for recipient in [GHOST, NOWHERE] {
        let field = format!("\r\nFinal-Recipient: rfc822; {recipient}\r\n");
        let about = reports.iter().filter(|report| report.contains(&field));
        assert_eq!(about.count(), 1, "{scene}: {recipient} in {reports:?}");
    }
    assert_eq!(reports.len(), 2, "{scene}");
    assert_eq!(world.waiting().await, 0, "{scene}");
}

async fn operations() -> u64 {
    let mut world = scene().await;
    play(&mut world).await;
    let operations = world.script.operations();
    check(world, 0, "no fault").await;
    assert!(operations > 15, "there is something to fail");
    operations
}

#[tokio::test]
async fn an_operation_that_fails_once_loses_and_repeats_nothing() {
    let operations = operations().await;
    for fault in [
        InjectedFault::Before(Unavailable(Reason::Engine)),
        InjectedFault::Before(Indeterminate),
        InjectedFault::After(Indeterminate),
    ] {
        for k in 1..=operations {
            let mut world = scene().await;
            world.script.fail(At::Operation(k), fault);
            play(&mut world).await;
            let scene = format!("{fault:?} at {k}");
            check(world, 0, &scene).await;
        }
    }
}

#[tokio::test]
async fn an_operation_that_takes_long_loses_and_repeats_nothing() {
    for k in 1..=operations().await {
        for side in [Side::Before, Side::After] {
            let mut world = scene().await;
            let barrier = world.script.hold(At::Operation(k), side);
            play(&mut world).await;
            world.pass(Duration::from_mins(20), Duration::from_mins(1));
            barrier.open();
            check(world, 0, &format!("blocked {side:?} {k}")).await;
        }
    }
}

#[tokio::test]
async fn a_crash_repeats_at_most_what_was_not_recorded() {
    for k in 1..=operations().await {
        for side in [Side::Before, Side::After] {
            let mut world = scene().await;
            let barrier = world.script.hold(At::Operation(k), side);
            play(&mut world).await;
            let world = world.crash(adjust);
            drop(barrier);
            check(world, 1, &format!("crash {side:?} {k}")).await;
        }
    }
}

#[tokio::test]
async fn a_message_without_its_key_outlasts_its_lifetime_whatever_defers_it() {
    for reply in [None, Some(Behaviour::Replies("450 4.2.0 Greylisted"))] {
        let mut world = scene().await;
        let recipient = format!("RCPT TO:<{ANN}>");
        world
            .servers
            .set(&recipient, Some(Behaviour::Replies("450 4.2.0 Later")));
        world.send(&[ANN]).await;
        world.settle();

        let mut world = world.crash(adjust);
        let missing_key = Unavailable(Reason::MissingKey(KeyId([7; 4])));
        world.script.fail(
            At::Every(Verb::OpenQueued),
            InjectedFault::Before(missing_key),
        );
        world.servers.set(&recipient, reply);
        world.pass(Duration::from_hours(6), Duration::from_mins(10));
        assert_eq!(world.waiting().await, 1);
        assert_eq!(world.servers.copies(ANN), 0);

        world.script.restart();
        world.servers.set(&recipient, None);
        world.pass(Duration::from_hours(6), Duration::from_mins(10));
        assert_eq!(world.servers.copies(ANN), 1);
        assert_eq!(world.mailbox("bob@here.example").await, [""; 0]);
    }
}
