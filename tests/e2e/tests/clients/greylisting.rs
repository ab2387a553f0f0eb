//! A sender without a name or a signature is deferred once, wherever it tries again.

use std::net::Ipv4Addr;
use std::thread;
use std::time::Duration;

use cassmail_testbed::{
    Configuration, Conversation, Maildrop, Port, Server, faketime, serve_names, settings,
};

use crate::skip::{in_two_centers, keeps, present_if};

const BOB: &str = "bob@here.example";

/// A little more than a sender is deferred.
const RETRY_AFTER: Duration = Duration::from_secs(125);

/// The nodes of a cluster need the same time as Cassandra, so there the delay is shortened instead.
const PERIOD_DIVISOR: u32 = 20;

/// RFC 6647 5.
#[test]
fn a_retry_from_another_address_in_the_other_data_center_is_accepted() {
    let Some((near, mut far)) = in_two_centers(&Configuration::default(), &enforcing()) else {
        return;
    };
    far.shorten_periods(PERIOD_DIVISOR);

    defers_at_first(&near);
    thread::sleep(RETRY_AFTER / PERIOD_DIVISOR);
    accepts_once(&far);
}

#[test]
fn a_retry_from_another_address_after_a_restart_is_accepted() {
    if !keeps() || !present_if("libfaketime", faketime().is_some()) {
        return;
    }
    let mut server = Server::configured_with(&Configuration::default(), &enforcing());
    defers_at_first(&server);
    if settings::cluster().is_some() {
        thread::sleep(RETRY_AFTER / PERIOD_DIVISOR);
        server.shorten_periods(PERIOD_DIVISOR);
    } else {
        server.start_again_after(RETRY_AFTER);
    }
    accepts_once(&server);
}

/// The settings, with a DNS that knows no name.
fn enforcing() -> String {
    let port = serve_names(Vec::new());
    format!("[inbound]\nmode = \"enforce\"\n[dns]\nname_servers = [\"127.0.0.1:{port}\"]\n")
}

fn defers_at_first(server: &Server) {
    server.add_domain_with(BOB);
    let reply = send(server, Ipv4Addr::new(198, 51, 100, 7));
    assert!(reply.starts_with("451 4.7.1"), "{reply}");
}

fn accepts_once(server: &Server) {
    let reply = send(server, Ipv4Addr::new(203, 0, 113, 9));
    assert!(reply.starts_with("250"), "{reply}");
    let mut maildrop = Maildrop::open(server.port(Port::Pop3), BOB).expect("a login");
    assert_eq!(maildrop.sizes().expect("a list").len(), 1);
}

fn send(server: &Server, client: Ipv4Addr) -> String {
    let conversation = Conversation::open_as_proxy_of(client, server.port(Port::Proxied));
    let text = b"From: ann@far.example\r\nSubject: Hello\r\n\r\nText\r\n";
    let reply = conversation.and_then(|mut open| open.offer_to(BOB, text));
    reply.expect("a reply")
}
