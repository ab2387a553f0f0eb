//! Certificates from a real authority, pebble, as OpenSSL sees them.

use std::net::Ipv4Addr;
use std::time::Duration;

use cassmail_testbed::{
    Configuration, NameServer, Pebble, Port, Record, Server, Wait, faketime, free_port, settings,
};

use crate::skip::{keeps, present, present_if};

const HOSTNAME: &str = "mail.here.example";
const AUTOCONFIG: &str = "autoconfig.here.example";
const MTA_STS: &str = "mta-sts.here.example";

const WAIT: Wait = Wait::up_to(Duration::from_mins(3)).every(Duration::from_millis(200));

/// A server without any configured certificate, and its authority.
struct Scene {
    server: Server,
    pebble: Pebble,
    https: u16,
}

impl Scene {
    fn new() -> Option<Self> {
        if !present("pebble") || !present("openssl") {
            return None;
        }
        let records = vec![
            (HOSTNAME, Record::Address(Ipv4Addr::LOCALHOST)),
            (AUTOCONFIG, Record::Address(Ipv4Addr::LOCALHOST)),
            (MTA_STS, Record::Address(Ipv4Addr::new(127, 0, 0, 2))),
        ];
        let names = NameServer::start(0, records).port();
        let (http, https) = (free_port(), free_port());
        let pebble = Pebble::start(names, http);
        let configuration = Configuration {
            hostname: HOSTNAME,
            certificate: false,
            store_secret: true,
            ..Configuration::DEFAULT
        };
        let more = format!(
            "[tls]\n{}[dns]\nname_servers = [\"127.0.0.1:{names}\"]\n\
             [web]\nlisten = [\"127.0.0.1:{https}\"]\nlisten_in_clear = [\"127.0.0.1:{http}\"]\n",
            pebble.configuration()
        );
        Some(Self {
            server: Server::configured_with(&configuration, &more),
            pebble,
            https,
        })
    }

    fn trusted(&self, port: u16, name: &str) -> Option<String> {
        self.pebble.trusted_at(port, name, &["-servername", name])
    }

    /// Waits until the web port has a trusted certificate for this name, other than the old one.
    #[track_caller]
    fn new_certificate(&self, name: &str, old: Option<&str>) -> String {
        let found = WAIT.until_ok(|| {
            let found = self.trusted(self.https, name);
            found.filter(|found| Some(found.as_str()) != old).ok_or(())
        });
        found.unwrap_or_else(|()| panic!("{}", self.line(name)))
    }

    /// The line of a name in the list of certificates.
    fn line(&self, name: &str) -> String {
        let list = self.server.answer(&["certificate", "list"], "");
        let line = list.lines().rfind(|line| line.starts_with(name));
        line.unwrap_or_default().to_owned()
    }

    #[track_caller]
    fn wait_for_line(&self, name: &str, words: &str) {
        WAIT.until_contains(words, || self.line(name));
    }
}

#[test]
fn all_ports_get_the_first_certificate_and_each_new_one_without_a_restart() {
    let Some(scene) = Scene::new() else {
        return;
    };
    let first = scene.new_certificate(HOSTNAME, None);
    scene
        .server
        .administer(&["certificate", "renew", HOSTNAME], "");
    let second = scene.new_certificate(HOSTNAME, Some(&first));
    scene.server.administer(&["certificate", "reload"], "");
    for (port, starttls) in [
        (Port::Mx, &["-starttls", "smtp"][..]),
        (Port::Submission, &["-starttls", "smtp"]),
        (Port::Pop3, &["-starttls", "pop3"]),
        (Port::Submissions, &[]),
        (Port::Pop3s, &[]),
    ] {
        // Many mail servers and devices name no server.
        for name in [&["-servername", HOSTNAME][..], &["-noservername"]] {
            let (number, options) = (scene.server.port(port), [starttls, name].concat());
            let served = scene.pebble.trusted_at(number, HOSTNAME, &options);
            assert_eq!(served.as_ref(), Some(&second), "{port:?} {name:?}");
        }
    }
    let list = scene.server.answer(&["certificate", "list"], "");
    assert_eq!(list.lines().count(), 1, "{list}");
    assert!(list.contains("days left\tnext order at "), "{list}");
    assert!(!scene.server.log().contains("PRIVATE KEY"));
}

#[test]
fn a_name_that_points_elsewhere_is_not_ordered_and_holds_up_no_other() {
    let Some(mut scene) = Scene::new().filter(|_| keeps()) else {
        return;
    };
    let own = scene.new_certificate(HOSTNAME, None);
    scene
        .server
        .administer(&["domain", "add", "here.example"], "");
    // It would find the domain in its next round, too.
    scene.server.start_again_after(Duration::ZERO);
    assert_eq!(scene.trusted(scene.https, HOSTNAME), Some(own));
    scene.new_certificate(AUTOCONFIG, None);
    // The server knows only its loopback address.
    scene.wait_for_line(
        MTA_STS,
        "not ordered: unknown whether it points to this server",
    );
    scene
        .server
        .administer(&["certificate", "renew", MTA_STS], "");
    scene
        .server
        .logged("could not verify the name at port 80", 0);
    let refused = scene
        .server
        .command(&["certificate", "renew", "far.example"], "");
    assert!(
        refused.stderr.contains("orders no certificate"),
        "{refused:?}"
    );
}

/// The certificates of pebble last five years.
#[test]
fn a_clock_that_is_set_forward_gets_at_most_one_more_certificate() {
    if !keeps() || !present_if("libfaketime", faketime().is_some()) {
        return;
    }
    let Some(mut scene) = Scene::new() else {
        return;
    };
    let first = scene.new_certificate(HOSTNAME, None);
    scene
        .server
        .start_again_after(Duration::from_hours(4 * 365 * 24));
    // With the settings of the manual, Cassandra refuses writes from such a clock. The lab turns
    // that guardrail off for a single node.
    if settings::cluster().is_some_and(|cluster| !cluster.other_points.is_empty()) {
        scene.wait_for_line(HOSTNAME, "not ordered: failed to save the order");
        assert_eq!(scene.trusted(scene.https, HOSTNAME), Some(first));
    } else {
        scene.new_certificate(HOSTNAME, Some(&first));
        scene.wait_for_line(HOSTNAME, "check the clock of this machine");
    }
}
