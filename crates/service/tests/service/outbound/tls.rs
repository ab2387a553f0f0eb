//! Domains and senders that require TLS.

use cassmail_mail::{EntryId, MessageId, TlsNeed};
use cassmail_smtp::server::Options;

use super::remote_servers::{Behaviour, ServerCertificate};
use super::world::World;
use super::{ANN, BOB, HOUR, MINUTE, smarthost, status_of};
use crate::node::{address, hostname, tls};

const EVE: &str = "eve@strict.example";

const POLICY: &str = "version: STSv1\nmode: enforce\nmx: mx.strict.example\nmax_age: 604800\n";

/// A world in which the policy of `strict.example` can be fetched.
async fn with_policy(policy: &'static str) -> World {
    let world = World::new().await;
    *world.web.file.lock() = Some(policy);
    world
}

fn offer(world: &World, reply: &'static str) {
    world.servers.set("EHLO", Some(Behaviour::Replies(reply)));
}

/// The last reason why a message waits.
async fn reason(world: &World, message: MessageId) -> String {
    let queue = world.store.queue().unwrap();
    let entry = queue.entry(EntryId { message, part: 0 }).await.unwrap();
    entry.unwrap().history.last().unwrap().reply.to_string()
}

/// RFC 8461 5.
#[tokio::test]
async fn mail_waits_until_a_server_has_the_tls_that_its_domain_requires() {
    let mut world = with_policy(POLICY).await;
    let message = world.send(&[EVE]).await;
    world.settle();
    assert_eq!(
        reason(&world, message).await,
        "4.7.5 mx.strict.example [11.0.5.1]: the server does not offer STARTTLS; the domain \
         requires TLS with a valid certificate (MTA-STS, see outbound.mta_sts)"
    );
    offer(&world, "250-there\r\n250 STARTTLS");
    world.servers.set_certificate(ServerCertificate::Expired);
    world.pass(HOUR, MINUTE);
    assert_eq!(world.servers.copies(EVE), 0);
    let text = reason(&world, message).await;
    assert!(
        text.contains("the certificate expired; the domain"),
        "{text}"
    );
    world.servers.set_certificate(ServerCertificate::Valid);
    world.pass(4 * HOUR, MINUTE);
    assert_eq!(world.servers.copies(EVE), 1);
    let metrics = world.node.metrics.encode();
    let verified = "cassmail_outbound_tls_total{how=\"mta_sts\"} 1\n";
    assert!(metrics.contains(verified), "{metrics}");
}

/// RFC 8461 3.3.
#[tokio::test]
async fn a_policy_is_fetched_once_from_the_web_server_of_its_domain() {
    let mut world = with_policy(POLICY).await;
    for _ in 0..3 {
        world.send(&[EVE, ANN]).await;
    }
    world.settle();
    let requests = world.web.requests.lock().clone();
    assert_eq!(requests.len(), 1);
    assert_eq!(requests[0].host, "mta-sts.strict.example");
    assert_eq!(requests[0].path, "/.well-known/mta-sts.txt");
    assert_eq!(requests[0].to, ["11.0.5.2:443".parse().unwrap()]);
}

/// RFC 8461 3.3.
#[tokio::test]
async fn without_its_policy_a_domain_gets_mail_as_others_do() {
    let mut world = World::new().await;
    world.send(&[EVE]).await;
    world.settle();
    assert_eq!(world.servers.copies(EVE), 1);
}

/// RFC 8461 5.1.
#[tokio::test]
async fn a_policy_holds_after_a_restart_and_while_it_cannot_be_fetched() {
    let mut world = with_policy(POLICY).await;
    world.send(&[EVE]).await;
    world.pass(HOUR, MINUTE);
    *world.web.file.lock() = None;
    let mut world = world.crash(|_| {});
    world.pass(20 * HOUR, 10 * MINUTE);
    assert_eq!(world.servers.copies(EVE), 0);
    // Nothing has renewed it for a week.
    world.pass(150 * HOUR, HOUR);
    world.send(&[EVE]).await;
    world.pass(MINUTE, MINUTE);
    assert_eq!(world.servers.copies(EVE), 1);
}

/// RFC 7672 2.2.
#[tokio::test]
async fn a_server_needs_the_certificate_that_the_dns_names() {
    const MAX: &str = "max@signed.example";
    let mut world = World::new().await;
    offer(&world, "250-there\r\n250 STARTTLS");
    let message = world.send(&[MAX]).await;
    world.settle();
    let text = reason(&world, message).await;
    assert!(text.contains("no common TLS version; the domain"), "{text}");
    world.servers.set_certificate(ServerCertificate::Valid);
    world.pass(HOUR, MINUTE);
    assert_eq!(world.servers.copies(MAX), 1);
    let metrics = world.node.metrics.encode();
    assert!(metrics.contains("cassmail_outbound_tls_total{how=\"dane\"} 1\n"));
}

/// RFC 7672 2.2.2.
#[tokio::test]
async fn mail_waits_while_the_dns_cannot_prove_certificates_that_must_be_there() {
    const MAX: &str = "max@forged.signed.example";
    let mut world = World::new().await;
    let message = world.send(&[MAX]).await;
    world.settle();
    assert_eq!(world.servers.connections().len(), 0);
    let text = reason(&world, message).await;
    assert!(
        text.starts_with("4.7.5 forged.signed.example: the DNS"),
        "{text}"
    );
    world.send_with(TlsNeed::Optional, BOB, &[MAX]).await;
    world.settle();
    assert_eq!(world.servers.copies(MAX), 1);
}

/// RFC 8689 3.
#[tokio::test]
async fn a_sender_can_do_without_the_tls_that_a_domain_requires() {
    let mut world = with_policy(POLICY).await;
    world.send_with(TlsNeed::Optional, BOB, &[EVE]).await;
    world.settle();
    assert_eq!(world.servers.copies(EVE), 1);
}

/// RFC 8689 2, RFC 8689 4.2.
#[tokio::test]
async fn requiretls_is_passed_on_to_a_verified_server_that_supports_it() {
    let mut world = with_policy(POLICY).await;
    world.servers.set_certificate(ServerCertificate::Valid);
    offer(&world, "250-there\r\n250-STARTTLS\r\n250 REQUIRETLS");
    world.send(&[EVE]).await;
    world.settle();
    assert_eq!(world.servers.last_mail(), "MAIL FROM:<bob@here.example>");
    world.send_with(TlsNeed::Required, BOB, &[EVE]).await;
    world.settle();
    let expected = "MAIL FROM:<bob@here.example> REQUIRETLS";
    assert_eq!(world.servers.last_mail(), expected);
    assert_eq!(world.servers.copies(EVE), 2);
    assert_eq!(world.servers.connections().len(), 2);
}

/// RFC 8689 6.
#[tokio::test]
async fn requiretls_holds_for_forwarded_mail() {
    let mut world = with_policy(POLICY).await;
    world.servers.set_certificate(ServerCertificate::Valid);
    offer(&world, "250-there\r\n250-STARTTLS\r\n250 REQUIRETLS");
    let (administration, sales) = (&world.node.administration, address("sales@here.example"));
    let targets = vec![address(EVE)];
    administration.add_alias(&sales, targets).await.unwrap();
    let options = Options::mx(hostname());
    let input = "EHLO client.example\r\nMAIL FROM:<a@far.example> REQUIRETLS\r\n\
                 RCPT TO:<sales@here.example>\r\nDATA\r\nFrom: a@far.example\r\n\r\n.\r\n\
                 QUIT\r\n";
    let client = world.node.smtp_dialogue(options, Some(tls()));
    let answers = client.whole(input.as_bytes()).await;
    assert!(
        answers.contains("\r\n250 2.0.0 OK: stored as "),
        "{answers}"
    );
    world.settle();
    assert!(world.servers.last_mail().ends_with(" REQUIRETLS"));
    assert_eq!(world.servers.copies(EVE), 1);
}

/// RFC 8689 4.2.1, RFC 8689 5.
#[tokio::test]
async fn a_message_that_requires_tls_is_returned_if_it_cannot_be_kept() {
    let mut world = with_policy(POLICY).await;
    world.servers.set_certificate(ServerCertificate::Valid);
    offer(&world, "250-there\r\n250 STARTTLS");
    for (recipient, reason) in [
        (EVE, "it does not support REQUIRETLS"),
        (ANN, "the domain has published nothing"),
    ] {
        world.send_with(TlsNeed::Required, BOB, &[recipient]).await;
        world.pass(MINUTE, MINUTE);
        assert_eq!(world.servers.copies(recipient), 0);
        let report = world.mailbox(BOB).await.pop().unwrap();
        assert_eq!(status_of(&report), "5.7.30");
        let text = report.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains(reason), "{report}");
        assert!(text.contains("Subject: hello") && !text.contains(".dot"));
    }
    assert_eq!(world.waiting().await, 0);
    // Other mail gets there.
    world.send(&[EVE]).await;
    world.settle();
    assert_eq!(world.servers.copies(EVE), 1);
}

#[tokio::test]
async fn requiretls_is_refused_at_once_if_the_smarthost_has_no_tls() {
    let world = World::adjusted(|options| options.smarthost = Some(smarthost())).await;
    world.node.add_account("dave@here.example").await;
    let submission = "EHLO pc.example\r\nAUTH PLAIN AGRhdmUAb3BlbiBzZXNhbWU=\r\n\
                      MAIL FROM:<dave@here.example> REQUIRETLS\r\nRCPT TO:<ann@far.example>\r\n";
    let answers = world.node.submission(submission.as_bytes()).await;
    assert!(answers.contains("\r\n550 5.7.30 "), "{answers}");
}
