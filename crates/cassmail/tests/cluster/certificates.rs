//! Two nodes and a real certificate authority, pebble.

use std::net::Ipv4Addr;

use cassmail_testbed::{Configuration, Pebble, Port, Record, Server, free_port, serve_names};

use crate::daily_jobs::WAIT;

const HOSTNAME: &str = "mail.here.example";

#[test]
fn one_node_orders_the_other_answers_the_challenge_and_both_serve_the_certificate() {
    let (unreached, reached) = (free_port(), free_port());
    let address = vec![(HOSTNAME, Record::Address(Ipv4Addr::LOCALHOST))];
    let pebble = Pebble::start(serve_names(address), reached);
    // The nodes do not find their name, so none orders before the test says which.
    let no_names = serve_names(Vec::new());
    let more = |port| {
        format!(
            "{}[dns]\nname_servers = [\"127.0.0.1:{no_names}\"]\n\
             [web]\nlisten_in_clear = [\"127.0.0.1:{port}\"]\n",
            pebble.configuration()
        )
    };
    let configuration = Configuration {
        hostname: HOSTNAME,
        store_secret: true,
        ..Configuration::DEFAULT
    };
    let ordering = Server::configured_with(&configuration, &more(unreached));
    let answering = ordering.next_to(&configuration, &more(reached));
    let answering = answering.expect("the store is on a cluster");
    let served = |node: &Server| pebble.trusted_at(node.port(Port::Pop3s), HOSTNAME, &[]);
    let mut old = None;
    for _ in ["the first certificate", "its renewal"] {
        ordering.administer(&["certificate", "renew", HOSTNAME], "");
        WAIT.until("both nodes serve the new certificate", || {
            let new = served(&ordering);
            new.is_some() && new != old && new == served(&answering)
        });
        old = served(&answering);
    }
    let orders = |node: &Server| node.log().matches("acme.order").count();
    assert_eq!([orders(&ordering), orders(&answering)], [2, 0]);
}
