//! Postfix as a smarthost that requires a client certificate.

use cassmail_testbed::{
    Authority, Configuration, Conversation, EnclosedProgram, Enclosure, Port, Postfix, STARTUP,
    Server, free_port, set_mode, write_certificate,
};

use crate::skip::installed;

const BOB: &str = "bob@here.example";
const CHAIN: &str = "/etc/relay/chain.pem";
const KEY: &str = "/etc/relay/key.pem";

/// Starts a Postfix that speaks only this TLS version, and relays only for clients of this CA.
fn start_smarthost(
    enclosure: &Enclosure,
    ca: &Authority,
    version: &str,
    port: u16,
) -> EnclosedProgram {
    enclosure.write("/etc/relay/ca.pem", &ca.pem());
    write_certificate(&["127.0.0.1"], &enclosure.file(CHAIN), &enclosure.file(KEY));

    Postfix::new("relay.example")
        .certificate(CHAIN, KEY)
        .set("smtpd_tls_mandatory_protocols", version)
        .set_all(&[
            "inet_protocols=ipv4",
            "smtpd_peername_lookup=no",
            "default_transport=discard",
            "smtpd_tls_loglevel=1",
            "smtpd_tls_req_ccert=yes",
            "smtpd_tls_CAfile=/etc/relay/ca.pem",
            "smtpd_relay_restrictions=permit_tls_all_clientcerts,reject",
        ])
        .listen(port, "-o smtpd_tls_security_level=encrypt")
        .start(enclosure, port)
}

#[test]
fn postfix_relays_only_with_a_certificate_of_its_authority() {
    for version in ["TLSv1.2", "TLSv1.3"] {
        let Some(layers) = installed("postfix") else {
            return;
        };

        let folder = tempfile::tempdir().expect("a temporary folder");
        set_mode(folder.path(), 0o755);
        let enclosure = Enclosure::new(layers, folder.path().join("enclosure"));
        let ca = Authority::root("Relay CA");
        let port = free_port();
        let postfix = start_smarthost(&enclosure, &ca, version, port);

        let untrusted_certificate = Authority::root("Other").issue("here");
        let tables = format!(
            "ca_certificates = '{}'\n[outbound.smarthost]\nhost = '127.0.0.1:{port}'\n{}",
            enclosure.file(CHAIN).display(),
            untrusted_certificate.configure(folder.path(), "own")
        );
        let configuration = Configuration {
            outbound: true,
            ..Configuration::DEFAULT
        };
        let server = Server::configured_with(&configuration, &tables);
        server.add_domain_with(BOB);

        let mut session = Conversation::log_in(server.port(Port::Submissions), BOB).unwrap();
        let from = format!("<{BOB}>");
        let text = format!("From: {BOB}\r\n\r\nHello\r\n");
        session
            .hand_over(&from, "<ann@far.example>", text.as_bytes())
            .unwrap();

        STARTUP.until_contains("certificate", || server.answer(&["queue", "list"], ""));
        let check = || {
            server
                .command(&["outbound", "check", "ann@far.example"], "")
                .text()
        };
        assert!(check().contains("client certificate failed"), "{}", check());

        ca.issue("here").write(folder.path(), "own");
        server.administer(&["certificate", "reload"], "");
        assert!(
            check().contains("client certificate accepted"),
            "{}",
            check()
        );

        server.administer(&["queue", "retry", "--to", "far.example", "--yes"], "");
        let log = STARTUP.until_contains("status=sent", || Postfix::log(&postfix));
        let is_trusted = |line: &str| line.contains("Trusted TLS") && line.contains(version);
        assert!(log.lines().any(is_trusted), "{log}");
    }
}
