//! Smarthosts and routes with `client_certificate`. The relay is another cassmail, with TLS 1.3.

use cassmail_testbed::{
    Authority, Configuration, Conversation, Device, PASSWORD, Port, STARTUP, Server, free_port,
    write_certificate,
};
use rcgen::ExtendedKeyUsagePurpose::ServerAuth;
use rcgen::date_time_ymd;

use super::{BOB, Clinic, has_metric, prints};

const CHECK: &str = "outbound check ann@far.example";

const SENDING: Configuration = Configuration {
    outbound: true,
    ..Configuration::DEFAULT
};

/// Starts a relay with the accounts ann@far.example and ann@near.example.
fn relay(ca: &Authority) -> Clinic {
    let configuration = Configuration {
        hostname: "relay.example",
        ..SENDING
    };
    let relay = Clinic::start(
        &configuration,
        "role = 'mx'",
        &ca.pem(),
        &ca.list(&["stolen"]),
    );

    for domain in ["far.example", "near.example"] {
        relay.server.administer(&["domain", "add", domain], "");
        let account = format!("ann@{domain},{PASSWORD}\n");
        relay
            .server
            .administer(&["account", "import", "-"], &account);
    }

    relay.new_server_certificate();
    relay
}

impl Clinic {
    fn new_server_certificate(&self) {
        let chain = self.server.folder().join("certificate.pem");
        let key = self.server.folder().join("key.pem");
        write_certificate(&["127.0.0.1"], &chain, &key);
        self.server.administer(&["certificate", "reload"], "");
    }

    /// Starts a server that trusts this relay, and shows the certificate of `device` to a smarthost
    /// at `port`. `routes` is appended to its configuration.
    fn sender(&self, device: &Device, port: u16, routes: &str) -> Server {
        let tables = format!(
            "ca_certificates = '{}/certificate.pem'\n\
             [outbound.smarthost]\nhost = '127.0.0.1:{port}'\n{}{routes}",
            self.server.folder().display(),
            device.configure(self.files.path(), "own"),
        );

        let server = Server::configured_with(&SENDING, &tables);
        server.add_domain_with(BOB);
        server
    }
}

fn send(server: &Server, domain: &str, parameters: &str) {
    let mut session = Conversation::log_in(server.port(Port::Submissions), BOB).unwrap();
    let from = format!("<{BOB}>{parameters}");
    let to = format!("<ann@{domain}>");
    let text = format!("From: {BOB}\r\n\r\nHello\r\n");

    let reply = session.hand_over(&from, &to, text.as_bytes()).unwrap();
    assert!(reply.starts_with("250"), "{reply}");
}

/// Waits until the only entry of the queue is deferred with these words.
#[track_caller]
fn is_deferred(server: &Server, words: &str) {
    let line = server.logged("outbound.deferred", 0);
    assert!(line.contains(words), "{line}");

    let listing = STARTUP.until_contains(words, || server.answer(&["queue", "list", "--json"], ""));
    let entry: serde_json::Value = serde_json::from_str(listing.lines().next().unwrap()).unwrap();
    prints(
        server,
        &format!("queue show {}", entry["id"].as_str().unwrap()),
        words,
    );
}

#[test]
fn a_refusal_after_the_handshake_defers_mail_until_the_certificate_is_replaced() {
    let ca = Authority::root("Relay CA");
    let relay = relay(&ca);
    assert!(prints(
        &relay.server,
        "config check",
        "unless the network is closed"
    ));

    let sender = relay.sender(&ca.issue("stolen"), relay.port, "");
    send(&sender, "far.example", "");
    is_deferred(&sender, "did not accept the client certificate stolen");
    prints(
        &sender,
        CHECK,
        "client certificate failed: the server did not accept",
    );

    ca.issue("new").write(relay.files.path(), "own");
    prints(
        &sender,
        "certificate reload",
        "changed: outbound.smarthost.client_certificate",
    );
    prints(&sender, CHECK, "client certificate accepted");

    sender.administer(&["queue", "retry", "--to", "far.example", "--yes"], "");
    relay.server.logged("smtp.message.stored", 0);
    assert!(
        !relay.server.log().contains("smtp.refused"),
        "nothing came in clear"
    );
}

#[test]
fn an_expired_certificate_defers_even_requiretls_before_connecting() {
    let ca = Authority::root("Relay CA");
    let relay = relay(&ca);
    let expired = ca.issue_with("old", |params| params.not_after = date_time_ymd(2001, 1, 1));
    // A connection to this port would fail with another text.
    let sender = relay.sender(&expired, free_port(), "");

    send(&sender, "far.example", " REQUIRETLS");

    is_deferred(&sender, "the client certificate old has expired");
    prints(&sender, "status", "certificate has expired or expires");
    has_metric(
        &sender,
        "not_after_seconds{setting=\"client_certificate\"} 978307200",
    );
}

#[test]
fn a_certificate_without_client_auth_is_sent_after_a_warning() {
    let ca = Authority::root("Relay CA");
    let relay = relay(&ca);
    let device = ca.issue_with("web", |params| {
        params.extended_key_usages = vec![ServerAuth];
    });
    let sender = relay.sender(&device, relay.port, "");

    assert!(prints(
        &sender,
        "config check",
        "lacks the usage clientAuth"
    ));

    send(&sender, "far.example", "");
    relay.server.logged("not_for_clients", 0);
}

#[test]
fn the_checks_find_an_unrequested_certificate_version_1_and_a_wrong_key() {
    let ca = Authority::root("Relay CA");
    let relay = relay(&ca);
    let sender = relay.sender(&ca.issue("a"), relay.server.port(Port::Mx), "");

    prints(&sender, CHECK, "client certificate not requested");

    ca.issue("a")
        .with_version_1()
        .write(relay.files.path(), "own");
    assert!(!prints(&sender, "config check", "has version 1"));

    relay.write("own.pem", ca.pem());
    assert!(!prints(&sender, "config check", "does not belong"));
}

#[test]
fn routes_to_one_host_share_neither_certificates_nor_their_failures() {
    let ca = Authority::root("Relay CA");
    let relay = relay(&ca);
    let route = |domain| {
        let port = relay.port;
        format!("[[outbound.route]]\ndomains = ['{domain}']\nhost = '127.0.0.1:{port}'\n")
    };
    let certificate = ca.issue("near").configure(relay.files.path(), "near");
    let routes = route("near.example") + &certificate + &route("plain.example");
    let sender = relay.sender(&ca.issue("stolen"), relay.port, &routes);

    send(&sender, "far.example", "");
    is_deferred(&sender, "client certificate stolen");

    send(&sender, "near.example", "");
    sender.logged("outbound.sent", 0);

    send(&sender, "plain.example", "");
    relay.server.logged("none_sent", 0);
}

#[test]
fn a_relay_that_does_not_prove_its_name_gets_no_certificate() {
    let ca = Authority::root("Relay CA");
    let relay = relay(&ca);
    let sender = relay.sender(&ca.issue("stolen"), relay.port, "");

    relay.new_server_certificate();

    prints(&sender, CHECK, "not from an authority");
    assert!(!relay.server.logged("net.tls.failed", 0).contains("revoked"));
}

#[test]
fn with_a_bad_certificate_at_the_start_mail_waits() {
    let ca = Authority::root("Relay CA");
    let relay = relay(&ca);
    let sender = relay.sender(&ca.issue("bad").with_version_1(), relay.port, "");

    send(&sender, "far.example", "");
    is_deferred(&sender, "the client certificate is not usable");
    assert!(!prints(&sender, CHECK, "client certificate failed"));
    let as_json = format!("{CHECK} --json");
    assert!(!prints(&sender, &as_json, "\"failed: "));

    ca.issue("new").write(relay.files.path(), "own");
    sender.administer(&["certificate", "reload"], "");
    assert!(prints(&sender, CHECK, "client certificate accepted"));

    relay.write("own.pem", "");
    assert!(!prints(&sender, "certificate reload", "own.pem"));
    assert!(prints(&sender, &as_json, "\"accepted\""));
}
