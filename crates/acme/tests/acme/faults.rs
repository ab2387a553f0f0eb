//! An authority or a store that fails: the old certificate stays, and the reason is shown.

use cassmail_faulty_store::{At, InjectedFault};
use cassmail_store::{ErrorKind, Reason, StoreSecret};

use crate::authority::Behavior;
use crate::world::{DAY, HOSTNAME, HOUR, MINUTE, SECOND, World, name};

const AWAY: ErrorKind = ErrorKind::Unavailable(Reason::Engine);

#[test]
fn the_old_certificate_stays_while_the_authority_fails() {
    for (behavior, reason) in [
        (Behavior::Down, "cannot be reached: connection refused"),
        (Behavior::Slow, "did not finish the order in time"),
        (Behavior::Stuck, "did not finish the order in time"),
        (
            Behavior::RateLimited(60),
            "too many   [2Jorders (rateLimited)",
        ),
        (Behavior::Maintenance, "status 503"),
        (Behavior::Garbage, "cannot be used: it is not in PEM form"),
    ] {
        let mut world = World::new();
        let node = world.start();
        world.run(MINUTE);
        let old = node.certificate(HOSTNAME);
        world.authority().behavior = behavior;
        world.skip(61 * DAY, 1);
        world.run(8 * MINUTE);
        assert_eq!(node.certificate(HOSTNAME), old, "{behavior:?}");
        let status = node.status(HOSTNAME);
        assert!(node.problem(HOSTNAME).contains(reason), "{status:?}");
        assert!(status.is_failing);

        world.authority().behavior = Behavior::Normal;
        world.run(15 * MINUTE);
        assert_ne!(node.certificate(HOSTNAME), old, "{behavior:?}");
        assert_eq!(node.problem(HOSTNAME), "");
    }
}

#[test]
fn a_refused_nonce_costs_no_order() {
    let mut world = World::new();
    world.authority().behavior = Behavior::BadNonces;
    let node = world.start();
    world.run(5 * SECOND);
    assert_eq!(node.certificate(HOSTNAME).unwrap().serial, b"0");
}

#[test]
fn one_failed_answer_at_any_step_costs_no_order() {
    for status in [404, 503] {
        for number in 1.. {
            let mut world = World::new();
            world.authority().behavior = Behavior::FailsOnce(number, status);
            let node = world.start();
            world.run(10 * SECOND);
            assert_eq!(node.certificate(HOSTNAME).unwrap().serial, b"0", "{number}");
            if world.authority().requests < number {
                break;
            }
        }
    }
}

#[test]
fn retries_become_rarer_also_across_restarts() {
    let mut world = World::new();
    for _ in 0..2 * 64 {
        let node = world.start();
        world.authority().reached = None;
        world.run(30 * MINUTE);
        let problem = node.problem(HOSTNAME);
        assert!(problem.contains("at port 80: Timeout"), "{problem}");
        world.stop();
    }
    let orders = world.orders();
    let waits = orders.windows(2).map(|pair| pair[1].at.since(pair[0].at));
    let hours: Vec<_> = waits.map(|wait| wait.as_secs() / HOUR.as_secs()).collect();
    assert_eq!(hours, [0, 1, 2, 4, 8, 24, 24]);
}

#[test]
fn retry_after_is_obeyed_unless_an_administrator_asks() {
    let mut world = World::new();
    world.authority().behavior = Behavior::RateLimited((3 * DAY).as_secs());
    let node = world.start();
    world.run(MINUTE);
    world.skip(HOUR, 71);
    assert_eq!(world.orders().len(), 1);
    world.skip(HOUR, 2);
    assert_eq!(world.orders().len(), 2);
    world.authority().behavior = Behavior::Normal;
    assert!(node.acme.renew(&name("MAIL.clinic.example")));
    world.run(5 * SECOND);
    assert!(node.certificate(HOSTNAME).is_some());
}

#[test]
fn a_start_without_the_store_has_the_certificate() {
    let mut world = World::new();
    let first = world.start();
    world.run(MINUTE);
    world.stop();
    world.script.fail(At::All, InjectedFault::Before(AWAY));
    let node = world.start();
    assert!(node.certificate(HOSTNAME).is_some());
    world.run(HOUR);
    assert_eq!(node.certificate(HOSTNAME), first.certificate(HOSTNAME));
    assert_eq!(world.orders().len(), 1);
}

/// What a scene has to end with, whatever has failed in it.
#[track_caller]
fn assert_recovers(mut world: World, fault: &str) {
    world.run(15 * MINUTE);
    world.stop();
    world.script.restart();
    let orders = world.orders().len();
    assert!(orders <= 2, "{fault}");
    // It has no local copy.
    let other = world.start_with(|setup| setup.options.folder.push("other"));
    world.run(SECOND);
    assert!(other.certificate(HOSTNAME).is_some(), "{fault}");
    assert_eq!(world.orders().len(), orders, "{fault}");
}

#[test]
fn a_fault_at_any_step_costs_one_order_at_most() {
    let mut world = World::new();
    world.start();
    world.run(10 * SECOND);
    let requests = world.authority().requests;
    for step in 1..=world.script.operations() {
        for fault in [InjectedFault::Before(AWAY), InjectedFault::After(AWAY)] {
            let mut world = World::new();
            world.script.fail(At::Operation(step), fault);
            world.start();
            assert_recovers(world, &format!("{fault:?} at operation {step}"));
        }
    }
    for request in 1..=requests {
        let mut world = World::new();
        world.authority().lost_answer = Some(request);
        world.start();
        assert_recovers(world, &format!("no answer to request {request}"));
    }
    for quarters in 0..16 {
        let mut world = World::new();
        world.start();
        world.run(SECOND / 4 * quarters);
        world.stop();
        world.start();
        assert_recovers(world, &format!("a crash after {quarters}/4 s"));
    }
}

#[test]
fn a_node_with_another_secret_replaces_nothing_unless_an_administrator_asks() {
    let mut world = World::new();
    world.start();
    world.run(MINUTE);
    world.stop();
    let secret = Some(StoreSecret::of(b"another"));
    let node = world.start_with(|setup| setup.options.secret = secret);
    world.run(3 * HOUR);
    assert_eq!(world.orders().len(), 1);
    assert!(node.problem(HOSTNAME).contains("store.secret_file"));
    node.acme.renew(&name(HOSTNAME));
    world.run(MINUTE);
    assert!(node.certificate(HOSTNAME).is_some());
}
