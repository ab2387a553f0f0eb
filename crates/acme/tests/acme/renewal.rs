//! When certificates are ordered and renewed.

use cassmail_store::sets::certificates;
use futures_util::FutureExt as _;

use crate::authority::Behavior;
use crate::world::{DAY, HOSTNAME, HOUR, MINUTE, SECOND, START, World, name};

#[test]
fn the_first_certificate_is_there_within_seconds_and_its_key_is_sealed() {
    let mut world = World::new();
    let node = world.start();
    assert!(!node.status(HOSTNAME).has_certificate);
    world.run(5 * SECOND);
    assert!(node.certificate(HOSTNAME).is_some());
    let status = node.status(HOSTNAME);
    assert!(status.has_certificate && status.problem.is_none() && !status.is_failing);
    let stored = certificates::find(&*world.store, &[name(HOSTNAME)]).now_or_never();
    let stored = stored.unwrap().unwrap();
    assert!(!stored[&name(HOSTNAME)].key.contains("PRIVATE KEY"));
}

#[test]
fn a_certificate_is_renewed_when_a_third_of_any_lifetime_is_left() {
    for days in [6, 45, 90] {
        let mut world = World::new();
        world.authority().lifetime = days * DAY;
        let node = world.start();
        world.run(MINUTE);
        world.skip(days * HOUR, 15);
        assert_eq!(world.orders().len(), 1, "{days}");
        world.skip(days * HOUR, 2);
        assert_eq!(world.orders().len(), 2, "{days}");
        assert_eq!(node.certificate(HOSTNAME).unwrap().serial, b"1");
    }
}

#[test]
fn the_authority_can_ask_for_an_earlier_renewal() {
    for behavior in [Behavior::Normal, Behavior::AlreadyReplaced] {
        let mut world = World::new();
        world.authority().behavior = behavior;
        world.authority().window = Some([START.after(58 * DAY), START.after(60 * DAY)]);
        let node = world.start();
        world.run(MINUTE);
        world.skip(DAY, 10);
        let first = node.certificate(HOSTNAME);
        assert_eq!(world.orders().len(), 1);
        // It has to revoke the certificate.
        world.authority().window = Some([START, START.after(DAY)]);
        world.skip(HOUR, 7);
        assert!(world.orders()[1].replaces);
        assert_ne!(node.certificate(HOSTNAME), first, "{behavior:?}");
    }
}

#[test]
fn a_window_behind_the_expiry_is_not_awaited() {
    let mut world = World::new();
    world.authority().window = Some([START.after(100 * DAY), START.after(101 * DAY)]);
    world.start();
    world.run(MINUTE);
    world.skip(DAY, 74);
    assert_eq!(world.orders().len(), 1);
    world.skip(DAY, 2);
    assert_eq!(world.orders().len(), 2);
}

#[test]
fn restarts_order_nothing_and_another_authority_is_asked_at_once() {
    let mut world = World::new();
    for _ in 0..5 {
        let node = world.start();
        world.run(HOUR);
        assert_eq!(node.certificate(HOSTNAME).unwrap().serial, b"0");
        world.stop();
    }
    let node = world.start_with(|setup| setup.options.directory += "?production");
    world.run(MINUTE);
    assert_eq!(node.certificate(HOSTNAME).unwrap().serial, b"1");
}

#[test]
fn a_trial_with_a_staging_authority_replaces_no_trusted_certificate_and_delays_none() {
    let mut world = World::new();
    let mut run_with = |behavior, directory: &str| {
        world.stop();
        world.authority().behavior = behavior;
        let node = world.start_with(|setup| setup.options.directory += directory);
        world.run(MINUTE);
        let is_trusted = node.certificate(HOSTNAME).unwrap().is_trusted;
        (
            is_trusted,
            node.status(HOSTNAME).is_failing,
            world.orders().len(),
        )
    };
    assert_eq!(run_with(Behavior::Staging, "?staging"), (false, true, 1));
    assert_eq!(run_with(Behavior::Normal, ""), (true, false, 2));
    assert_eq!(run_with(Behavior::Staging, "?staging"), (true, true, 3));
    assert_eq!(run_with(Behavior::Normal, ""), (true, false, 3));
}

#[test]
fn a_configured_certificate_goes_first_until_it_is_about_to_expire() {
    let mut world = World::new();
    let end = START.after(10 * DAY);
    let node = world.start_with(|setup| *setup.served.configured_until.lock() = end);
    world.skip(DAY, 7);
    assert!(world.orders().is_empty() && node.acme.statuses().is_empty());
    assert!(!node.acme.renew(&name(HOSTNAME)));
    world.skip(DAY, 2);
    assert!(node.certificate(HOSTNAME).is_some());
}

#[test]
fn a_clock_that_is_ahead_does_not_use_up_the_limits() {
    let mut world = World::new();
    let node = world.start_with(|setup| setup.start = START.after(365 * DAY));
    world.skip(HOUR, 7 * 24);
    // Let's Encrypt issues five equal certificates in a week.
    assert!(world.orders().len() < 5);
    assert!(node.certificate(HOSTNAME).is_some());
    assert!(node.problem(HOSTNAME).contains("check the clock"));

    // The waits that it has stored do not hold up a right clock.
    world.stop();
    let before = world.orders().len();
    let node = world.start();
    world.skip(DAY, 62);
    assert_eq!(world.orders().len(), before + 1);
    assert_eq!(node.problem(HOSTNAME), "");
}

#[test]
fn a_clock_that_is_behind_is_named() {
    let mut world = World::new();
    let node = world.start_with(|setup| setup.start = cassmail_mail::UnixTime::default());
    world.skip(HOUR, 48);
    assert_eq!(world.orders().len(), 1);
    assert!(node.problem(HOSTNAME).contains("check the clock"));
}
