//! Other domains learn once a day how TLS with their mail servers has worked.

use std::io::Read as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cassmail_mail::Clock as _;
use cassmail_store::sets::{StoredKey, put_signing_keys};
use flate2::read::GzDecoder;
use serde_json::{Value, json};

use super::remote_servers::{Behaviour, ServerCertificate};
use super::world::World;
use super::{HOUR, MINUTE};

/// Their domains want reports: by mail, and at a web server.
const POLLY: &str = "polly@polite.example";
const MODY: &str = "mody@modern.example";

/// Where the first one wants them.
const REPORTS: &str = "tls@polite.example";

const TESTING: &str = "version: STSv1\nmode: testing\nmx: mx.modern.example\nmax_age: 604800\n";

/// A world in which all servers have TLS, and `here.example` has published a signing key.
async fn world() -> World {
    let world = World::new().await;
    let offer = Behaviour::Replies("250-there\r\n250 STARTTLS");
    world.servers.set("EHLO", Some(offer));
    world.servers.set_certificate(ServerCertificate::Valid);
    // An Ed25519 key in its usual form (RFC 8410 7).
    let start = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
    let now = world.node.clock.wall().as_micros();
    let key = StoredKey {
        selector: "test".to_owned(),
        created_at: now,
        published_at: Some(now),
        key: STANDARD.encode([&start[..], &[7; 32]].concat()),
    };
    let domain = "here.example".parse().unwrap();
    let stored = put_signing_keys(&*world.store, &domain, vec![key]);
    stored.await.unwrap();
    world
}

/// Sends a message on a connection of its own.
async fn send(world: &mut World, recipient: &str) {
    world.send(&[recipient]).await;
    world.pass(MINUTE, MINUTE);
}

fn unpacked(file: &[u8]) -> Value {
    let mut json = String::new();
    GzDecoder::new(file).read_to_string(&mut json).unwrap();
    serde_json::from_str(&json).unwrap()
}

/// The report in a message.
fn attached(message: &str) -> Value {
    let (_, attached) = message.rsplit_once("\r\n\r\n").unwrap();
    let (encoded, _) = attached.split_once("--").unwrap();
    unpacked(&STANDARD.decode(encoded.replace("\r\n", "")).unwrap())
}

/// The numbers of good and failed connections of the first policy.
fn summary(report: &Value) -> [u64; 2] {
    let summary = &report["policies"][0]["summary"];
    let count = |name: &str| summary[name].as_u64().unwrap();
    [
        count("total-successful-session-count"),
        count("total-failure-session-count"),
    ]
}

/// RFC 8460 3, RFC 8460 4.2, RFC 8460 4.3, RFC 8460 5.3.
#[tokio::test]
async fn a_domain_gets_one_signed_report_by_mail_on_the_next_day_even_if_its_tls_is_broken() {
    let mut world = world().await;
    send(&mut world, POLLY).await;
    send(&mut world, POLLY).await;
    let no_tls = Behaviour::Replies("250 there");
    world.servers.set("EHLO", Some(no_tls));
    send(&mut world, POLLY).await;
    assert_eq!(world.servers.copies(POLLY), 3);
    world.pass(6 * HOUR + 30 * MINUTE, 5 * MINUTE);
    let has_report = |world: &World| world.servers.copies(REPORTS) == 1;
    world.settle_until(has_report).await;
    let message = world.servers.last_text();
    for field in [
        "DKIM-Signature: v=1; ",
        "From: postmaster@here.example\r\n",
        "TLS-Report-Domain: polite.example\r\n",
        "TLS-Required: No\r\n",
    ] {
        assert!(message.contains(field), "{field} {message}");
    }
    let report = attached(&message);
    assert_eq!(
        report["date-range"]["start-datetime"],
        "2023-11-14T00:00:00Z"
    );
    assert_eq!(summary(&report), [2, 1]);
    let policy = &report["policies"][0];
    assert_eq!(policy["policy"]["policy-type"], "no-policy-found");
    let expected = json!([{
        "result-type": "starttls-not-supported",
        "sending-mta-ip": "11.0.9.9",
        "receiving-mx-hostname": "mx.polite.example",
        "receiving-ip": "11.0.7.1",
        "failed-session-count": 1
    }]);
    assert_eq!(policy["failure-details"], expected);
    // The connection for the report is in no further report.
    world.pass(30 * HOUR, 10 * MINUTE);
    assert_eq!(world.servers.copies(REPORTS), 1);
}

/// RFC 8460 5.4, RFC 8460 5.5, RFC 8461 5.
#[tokio::test]
async fn a_report_to_a_web_server_is_repeated_until_the_server_has_it() {
    let mut world = world().await;
    *world.web.file.lock() = Some(TESTING);
    send(&mut world, MODY).await;
    world.servers.set_certificate(ServerCertificate::Expired);
    send(&mut world, MODY).await;
    assert_eq!(world.servers.copies(MODY), 2);
    world.pass(HOUR, 10 * MINUTE);
    *world.web.file.lock() = None;
    world.pass(6 * HOUR, 10 * MINUTE);
    let tries = world.web.posts.lock().len();
    assert!((2..20).contains(&tries), "{tries}");
    *world.web.file.lock() = Some(TESTING);
    world.pass(10 * HOUR, 10 * MINUTE);
    let posts = world.web.posts.lock().clone();
    assert_eq!(posts.len(), tries + 1);
    let ((first, sent), (last, file)) = (&posts[0], &posts[tries]);
    assert_eq!((first, sent), (last, file), "a repetition is the same");
    assert_eq!(last.host, "mta-sts.modern.example");
    assert_eq!(last.path, "/tls?v=1");
    assert_eq!(file.media_type, "application/tlsrpt+gzip");
    let report = unpacked(&file.content);
    assert_eq!(
        report["report-id"],
        "2023-11-14_modern.example@here.example"
    );
    assert_eq!(summary(&report), [1, 1]);
    let failures = &report["policies"][0]["failure-details"];
    assert_eq!(failures[0]["result-type"], "certificate-expired");
    let policy = &report["policies"][0]["policy"];
    assert_eq!(policy["policy-type"], "sts");
    assert_eq!(policy["policy-string"][1], "mode: testing");
    assert_eq!(policy["mx-host"], json!(["mx.modern.example"]));
}

#[tokio::test]
async fn the_counts_of_a_day_survive_restarts_and_are_added_up_over_nodes() {
    let mut one = world().await;
    *one.web.file.lock() = Some(TESTING);
    send(&mut one, MODY).await;
    one.pass(12 * MINUTE, MINUTE);
    let mut one = one.crash(|_| {});
    let mut other = one.beside();
    send(&mut one, MODY).await;
    send(&mut other, MODY).await;
    for _ in 0..8 * 6 {
        one.pass(10 * MINUTE, 10 * MINUTE);
        other.settle();
    }
    let posts = one.web.posts.lock();
    let [(_, file)] = &posts[..] else {
        panic!("{posts:?}");
    };
    assert_eq!(summary(&unpacked(&file.content)), [3, 0]);
}

#[tokio::test]
async fn there_are_no_reports_if_they_are_off() {
    let mut world = world().await.crash(|options| options.tls_reports = false);
    *world.web.file.lock() = Some(TESTING);
    send(&mut world, MODY).await;
    world.pass(12 * HOUR, 10 * MINUTE);
    assert_eq!(world.web.posts.lock().len(), 0);
}
