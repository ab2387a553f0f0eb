//! A second cassmail sends to here.example under its MTA-STS policy.

use std::time::Duration;

use cassmail_testbed::{Configuration, Conversation, PASSWORD, Port, Server, letter, stuffed};

use super::scene::{BOB, Scene, dns_table, in_scene};
use crate::inbound::scene::assert_has;

const ANN: &str = "ann@far.example";

/// RFC 8461 3.1, 3.2, 3.3, 8.3.
#[test]
fn a_second_cassmail_obeys_the_policy_until_it_is_withdrawn() {
    in_scene(|scene| {
        let zone = set_and_publish(scene, "enforce");
        assert_has(&scene.records(), &["present\tTXT\t_mta-sts.here.example"]);
        let mut sender = sender(scene);
        let expected = "mx.here.example\t198.18.0.25:25\tTLS always (MTA-STS)\n";
        assert_eq!(route(&sender), expected, "{}", sender.log());
        send(&sender);
        assert_has(
            &scene.first_message(),
            &["by mx.here.example with ESMTPS\r", ANN],
        );

        let moved = zone.replace("MX 10 mx.here.example.", "MX 10 new.here.example.");
        scene.publish(&format!("{moved}new.here.example. A 198.18.0.25\n"));
        assert_has(
            &scene.records(),
            &["but the MX records name new.here.example"],
        );
        // A restart empties its cache of the DNS.
        sender.start_again_after(Duration::ZERO);
        let refused = route(&sender);
        assert!(
            refused.contains("MTA-STS") && !refused.contains(":25"),
            "{refused}"
        );

        scene.publish(&zone);
        assert_has(&scene.records(), &["present\tTXT\t_mta-sts.here.example"]);
        set_and_publish(scene, "off");
        let newcomer = self::sender(scene);
        assert_eq!(
            route(&newcomer),
            "mx.here.example\t198.18.0.25:25\tTLS if offered\n"
        );
    });
}

/// Sets a mode, and publishes the records for it; returns them.
fn set_and_publish(scene: &mut Scene, mode: &str) -> String {
    scene
        .server
        .administer(&["domain", "set", "here.example", "--mta-sts", mode], "");
    let zone = scene.proposed_zone();
    scene.publish(&zone);
    zone
}

/// The server of far.example, which trusts the authority of the scene.
fn sender(scene: &Scene) -> Server {
    let configuration = Configuration {
        hostname: "mx.far.example",
        outbound: true,
        outbound_settings: "allowed_networks = [\"198.18.0.0/16\"]",
        ..Configuration::DEFAULT
    };
    let authority = format!("ca_certificates = \"{}\"\n", scene.authority().display());
    let server = Server::configured_with(&configuration, &(authority + &dns_table()));
    server.administer(&["domain", "add", "far.example"], "");
    server.administer(&["account", "import", "-"], &format!("{ANN},{PASSWORD}\n"));
    server
}

/// The hosts to which a server sends mail for Bob, or why there are none.
fn route(sender: &Server) -> String {
    let ended = sender.command(&["outbound", "check", BOB], "");
    ended.text() + &ended.stderr
}

fn send(sender: &Server) {
    let message = stuffed(&letter(ANN, "policy", 2_000, 1));
    let (from, to) = (format!("<{ANN}>"), format!("<{BOB}>"));
    let conversation = Conversation::log_in(sender.port(Port::Submissions), ANN);
    let reply = conversation.and_then(|mut open| open.hand_over(&from, &to, &message));
    assert_has(&reply.expect("a reply to the message"), &["250 2.0.0"]);
}
