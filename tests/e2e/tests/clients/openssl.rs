//! Checks with `openssl s_client` which versions, cipher suites, curves, tickets and protocols the
//! server supports. docs/engineering/compatibility.md has the results.

use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

use cassmail_testbed::{Configuration, Port, Server, run, say};

use crate::skip::present;

/// A port, and how its TLS starts.
const DOORS: [(Port, Option<&str>); 4] = [
    (Port::Submissions, None),
    (Port::Pop3s, None),
    (Port::Mx, Some("smtp")),
    (Port::Pop3, Some("pop3")),
];

/// The supported suites (RFC 9325 4.2) with their names in OpenSSL; the certificate of these tests
/// is of the kind ECDSA.
const SUITES_OF_12: [&str; 3] = [
    "ECDHE-ECDSA-AES128-GCM-SHA256",
    "ECDHE-ECDSA-AES256-GCM-SHA384",
    "ECDHE-ECDSA-CHACHA20-POLY1305",
];

const SUITES_OF_13: [&str; 3] = [
    "TLS_AES_128_GCM_SHA256",
    "TLS_AES_256_GCM_SHA384",
    "TLS_CHACHA20_POLY1305_SHA256",
];

/// The result of a handshake.
struct HandshakeResult {
    is_well: bool,
    words: String,
}

impl HandshakeResult {
    fn has(&self, words: &str) -> bool {
        self.words.contains(words)
    }
}

/// Does a handshake; OpenSSL is told to accept weak parameters.
fn shake(
    server: &Server,
    (port, starttls): (Port, Option<&str>),
    options: &[&str],
) -> HandshakeResult {
    let address = format!("127.0.0.1:{}", server.port(port));
    let mut command = Command::new("openssl");
    command.args([
        "s_client",
        "-connect",
        &address,
        "-servername",
        "here.example",
    ]);
    // Loading the authorities of the system takes longer than the handshake.
    command.args(["-no-CAfile", "-no-CApath", "-no-CAstore"]);
    if let Some(protocol) = starttls {
        command.args(["-starttls", protocol]);
    }
    command.args(options);
    let ended = run(&mut command, b"", Duration::from_mins(1));
    let words = ended.text() + &ended.stderr;
    // OpenSSL names a suite even if the handshake failed after it.
    let is_known = words.contains("-----BEGIN CERTIFICATE-----") || words.contains("Reused, ");
    let is_well = is_known && !words.contains("Cipher is (NONE)");
    HandshakeResult { is_well, words }
}

#[test]
fn only_tls_12_and_13_are_spoken() {
    if !present("openssl") {
        return;
    }
    let server = Server::configured(&Configuration::default());
    let weak = "ALL:@SECLEVEL=0";
    for endpoint in DOORS {
        for (version, is_spoken) in [
            ("-tls1", false),
            ("-tls1_1", false),
            ("-tls1_2", true),
            ("-tls1_3", true),
        ] {
            let handshake = shake(&server, endpoint, &[version, "-cipher", weak]);
            say(&format!(
                "{:?} {version}: {}",
                endpoint.0, handshake.is_well
            ));
            assert_eq!(handshake.is_well, is_spoken, "{}", handshake.words);
            // The client would have used the version: the server refused it.
            assert!(
                is_spoken || handshake.has("alert handshake failure"),
                "{}",
                handshake.words
            );
        }
    }
}

/// One handshake for every suite of OpenSSL.
#[test]
fn only_suites_with_forward_secrecy_and_authenticated_encryption_are_spoken() {
    if !present("openssl") {
        return;
    }
    let server = Server::configured(&Configuration::default());
    let mut list = Command::new("openssl");
    list.args(["ciphers", "-tls1_2", "ALL:COMPLEMENTOFALL:@SECLEVEL=0"]);
    let listed = run(&mut list, b"", Duration::from_mins(1)).assert_success();
    let listed = listed.text();
    let of_12: BTreeSet<&str> = listed
        .trim()
        .split(':')
        .filter(|suite| !suite.starts_with("TLS_"))
        .collect();
    assert!(of_12.len() > 30, "{of_12:?}");
    let spoken: BTreeSet<&str> = of_12
        .iter()
        .copied()
        .filter(|suite| {
            let cipher = format!("{suite}:@SECLEVEL=0");
            shake(&server, DOORS[0], &["-tls1_2", "-cipher", &cipher]).is_well
        })
        .collect();
    say(&format!(
        "TLS 1.2: {} of {}: {spoken:?}",
        spoken.len(),
        of_12.len()
    ));
    assert_eq!(spoken, BTreeSet::from(SUITES_OF_12));
    for suite in SUITES_OF_13 {
        let handshake = shake(&server, DOORS[0], &["-tls1_3", "-ciphersuites", suite]);
        assert!(
            handshake.is_well && handshake.has(suite),
            "{}",
            handshake.words
        );
    }
    for suite in ["TLS_AES_128_CCM_SHA256", "TLS_AES_128_CCM_8_SHA256"] {
        let handshake = shake(&server, DOORS[0], &["-tls1_3", "-ciphersuites", suite]);
        assert!(!handshake.is_well, "{}", handshake.words);
    }
}

#[test]
fn sessions_are_resumed_in_both_versions() {
    if !present("openssl") {
        return;
    }
    let server = Server::configured(&Configuration::default());
    let file = server.folder().join("session.pem");
    let file = file.display().to_string();
    for version in ["-tls1_2", "-tls1_3"] {
        for endpoint in DOORS {
            // The ticket of TLS 1.3 arrives after the handshake, so the client has to wait for it.
            let out = [version, "-sess_out", &file, "-ign_eof"];
            let address = format!("127.0.0.1:{}", server.port(endpoint.0));
            let mut first = Command::new("openssl");
            first.args([
                "s_client",
                "-connect",
                &address,
                "-servername",
                "here.example",
            ]);
            if let Some(protocol) = endpoint.1 {
                first.args(["-starttls", protocol]);
            }
            first.args(out);
            let ended = run(&mut first, b"QUIT\r\n", Duration::from_mins(1));
            let words = ended.text();
            assert!(words.contains("New, TLSv1."), "{words}");
            let again = shake(&server, endpoint, &[version, "-sess_in", &file]);
            assert!(again.has("Reused, TLSv1."), "{}", again.words);
            say(&format!("{:?} {version}: resumed", endpoint.0));
        }
    }
}

#[test]
fn protocols_are_agreed_on_by_name_and_others_are_refused() {
    if !present("openssl") {
        return;
    }
    let server = Server::configured(&Configuration::default());
    for (endpoint, own, other) in [(DOORS[0], "smtp", "pop3"), (DOORS[1], "pop3", "smtp")] {
        let handshake = shake(&server, endpoint, &["-alpn", own]);
        assert!(
            handshake.has(&format!("ALPN protocol: {own}")),
            "{}",
            handshake.words
        );
        assert!(shake(&server, endpoint, &[]).is_well, "without ALPN");
        let handshake = shake(&server, endpoint, &["-alpn", &format!("http/1.1,{own}")]);
        assert!(
            handshake.has(&format!("ALPN protocol: {own}")),
            "{}",
            handshake.words
        );
        for alien in [other, "http/1.1"] {
            let handshake = shake(&server, endpoint, &["-alpn", alien]);
            assert!(!handshake.is_well, "{alien}: {}", handshake.words);
        }
    }
}

#[test]
fn tls_offers_no_weak_curves_and_no_compression() {
    if !present("openssl") {
        return;
    }
    let server = Server::configured(&Configuration::default());
    let handshake = shake(&server, DOORS[0], &["-tls1_2"]);
    assert!(
        handshake.has("Secure Renegotiation IS supported"),
        "{}",
        handshake.words
    );
    assert!(handshake.has("Compression: NONE"), "{}", handshake.words);
    assert!(
        handshake.has("Extended master secret: yes"),
        "{}",
        handshake.words
    );
    for (curve, is_spoken) in [
        ("X25519", true),
        ("P-256", true),
        ("P-384", true),
        ("P-521", false),
        ("X448", false),
        ("ffdhe2048", false),
    ] {
        let handshake = shake(&server, DOORS[0], &["-tls1_3", "-curves", curve]);
        assert_eq!(handshake.is_well, is_spoken, "{curve}: {}", handshake.words);
    }
}
