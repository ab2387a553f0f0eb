//! Which names are ordered, and how many.

use std::time::Duration;

use cassmail_store::Records as _;
use cassmail_store::directory::{DomainEntry, OwnStsMode, StsSetting};
use cassmail_store::sets::certificates;
use futures_util::FutureExt as _;

use crate::world::{DAY, HERE, HOSTNAME, HOUR, MINUTE, START, World, name};

const ELSEWHERE: [u8; 4] = [198, 51, 100, 1];
const AUTOCONFIG: &str = "autoconfig.clinic.example";
const MTA_STS: &str = "mta-sts.clinic.example";

#[test]
fn a_name_of_a_domain_is_ordered_once_it_points_here() {
    let mut world = World::new();
    world.add_domain("clinic.example");
    world.point(MTA_STS, ELSEWHERE);
    let node = world.start();
    world.run(HOUR);
    assert_eq!(world.orders().len(), 1);
    assert_eq!(node.problem(MTA_STS), "it does not point to this server");
    assert_eq!(node.problem(AUTOCONFIG), "the DNS has no address for it");
    assert!(node.acme.statuses().iter().all(|one| !one.is_failing));

    world.point(MTA_STS, HERE);
    // The name server of this machine has another address for the hostname than all others.
    world.point(AUTOCONFIG, ELSEWHERE);
    let aliases = &world.network.aliases;
    aliases.lock().insert(name(AUTOCONFIG), name(HOSTNAME));
    world.run(HOUR + MINUTE);
    assert!(node.certificate(MTA_STS).is_some() && node.certificate(AUTOCONFIG).is_some());
}

#[test]
fn the_hosts_of_a_policy_keep_their_certificates_when_the_hostname_changes() {
    let mut world = World::new();
    let mut domain = DomainEntry::new(name("clinic.example"));
    domain.mta_sts = Some(StsSetting {
        mode: OwnStsMode::Enforce,
        mx: vec![name(HOSTNAME), name("backup.example")],
        changed_at: START,
    });
    world
        .store
        .put_record(&domain)
        .now_or_never()
        .unwrap()
        .unwrap();
    world.point("backup.example", ELSEWHERE);
    world.point("new.clinic.example", HERE);
    let before = world.start();
    world.run(MINUTE);
    world.stop();
    let node = world.start_with(|setup| {
        setup.options.hostname = name("new.clinic.example");
        setup.options.has_names_of_domains = false;
    });
    world.run(Duration::ZERO);
    assert!(node.certificate(HOSTNAME).is_some());
    world.skip(DAY, 62);
    assert_ne!(node.certificate(HOSTNAME), before.certificate(HOSTNAME));
    assert!(
        world
            .orders()
            .iter()
            .all(|order| order.name != "backup.example")
    );
}

#[test]
fn a_former_hostname_keeps_its_certificate_while_it_points_here() {
    let mut world = World::new();
    world.point("new.clinic.example", HERE);
    let folder = tempfile::tempdir().unwrap();
    let before = world.start_with(|setup| setup.options.folder = folder.path().into());
    world.run(MINUTE);
    world.stop();
    let node = world.start_with(|setup| {
        setup.options.folder = folder.path().into();
        setup.options.hostname = name("new.clinic.example");
    });
    assert!(node.certificate(HOSTNAME).is_some());
    world.point("new.clinic.example", [127, 0, 1, 1]);
    world.skip(DAY, 62);
    assert_ne!(node.certificate(HOSTNAME), before.certificate(HOSTNAME));
    world.point("new.clinic.example", HERE);
    world.point(HOSTNAME, ELSEWHERE);
    world.skip(DAY, 92);
    assert_eq!(node.acme.statuses().len(), 1);
}

#[test]
fn a_private_address_of_the_hostname_says_nothing_about_the_public_dns() {
    let mut world = World::new();
    world.add_domain("clinic.example");
    world.point(HOSTNAME, [127, 0, 1, 1]);
    world.point(AUTOCONFIG, HERE);
    world.authority().unreachable_names = vec![HOSTNAME.to_owned()];
    let node = world.start();
    world.run(4 * HOUR);
    assert!(node.problem(AUTOCONFIG).contains("dns.name_servers"));
    assert!(world.orders().len() < 4 * 4);
    world.authority().unreachable_names.clear();
    world.run(25 * MINUTE);
    assert!(node.certificate(HOSTNAME).is_some());
}

#[test]
fn the_hostname_waits_for_the_dns_without_an_order() {
    let mut world = World::new();
    world.network.addresses.lock().clear();
    let node = world.start();
    world.run(3 * HOUR);
    assert!(world.orders().is_empty() && node.status(HOSTNAME).is_failing);
    world.point(HOSTNAME, HERE);
    world.run(MINUTE);
    assert!(node.certificate(HOSTNAME).is_some());
}

#[test]
fn a_name_that_fails_holds_up_no_other() {
    let mut world = World::new();
    let names = ["a.clinic.example", "b.clinic.example"];
    for text in names {
        world.point(text, HERE);
    }
    world.authority().unreachable_names = vec![HOSTNAME.to_owned(), names[0].to_owned()];
    let node = world.start_with(|setup| setup.options.names = names.map(name).into());
    world.run(MINUTE);
    assert_eq!(world.orders()[0].name, HOSTNAME);
    assert!(node.status(names[0]).is_failing && node.certificate(names[1]).is_some());
}

#[test]
fn the_certificates_of_a_removed_domain_are_dropped() {
    let mut world = World::new();
    world.add_domain("clinic.example");
    world.point(MTA_STS, HERE);
    let node = world.start();
    world.run(MINUTE);
    assert!(node.certificate(MTA_STS).is_some());
    let domain = name("clinic.example");
    let removed = world
        .store
        .remove_record::<DomainEntry>(&domain)
        .now_or_never();
    removed.unwrap().unwrap();
    world.run(11 * MINUTE);
    assert_eq!(node.certificate(MTA_STS), None);
    world.skip(DAY, 98);
    let stored = certificates::find(&*world.store, &[name(MTA_STS)]).now_or_never();
    assert!(stored.unwrap().unwrap().is_empty());
    assert!(
        world.orders()[2..]
            .iter()
            .all(|order| order.name == HOSTNAME)
    );
}

fn with_domains(count: usize, domain: impl Fn(usize) -> String) -> World {
    let world = World::new();
    for domain in (0..count).map(domain) {
        world.add_domain(&domain);
        world.point(&format!("autoconfig.{domain}"), HERE);
        world.point(&format!("mta-sts.{domain}"), HERE);
    }
    world
}

/// Let's Encrypt allows 300 orders in three hours, and refills one in 36 seconds.
#[test]
fn a_thousand_domains_are_ordered_fifty_names_an_hour() {
    let mut world = with_domains(1000, |number| format!("customer{number}.com"));
    world.start();
    assert_eq!(
        world.script.operations(),
        0,
        "a start does not ask the store"
    );
    world.run(5 * MINUTE);
    assert_eq!(world.orders().len(), 50);
    assert_eq!(world.orders()[0].name, HOSTNAME);
    // Neither a restart nor a second node gets more.
    world.stop();
    let node = world.start();
    world.start();
    world.skip(25 * MINUTE, 2);
    assert_eq!(world.orders().len(), 50);
    assert!(node.problem("mta-sts.customer999.com").contains("used up"));
    world.skip(10 * MINUTE, 1);
    world.run(2 * MINUTE);
    assert!((100..=101).contains(&world.orders().len()));
}

/// Let's Encrypt allows 50 certificates a week for a registered domain.
#[test]
fn the_subdomains_of_one_domain_leave_its_owner_some_certificates() {
    let mut world = with_domains(40, |number| format!("customer{number}.hoster.co.uk"));
    world.start();
    world.run(5 * MINUTE);
    world.skip(DAY, 6);
    assert_eq!(world.orders().len(), 1 + 30);
    world.skip(DAY, 3);
    assert_eq!(world.orders().len(), 1 + 60);
}
