//! Which host gets a message after a refusal, and which other mail a refusal delays.

use cassmail_mail::EntryId;
use cassmail_service::administration::mail::MailQueue;

use super::remote_servers::Behaviour::{self, HangsUp, Replies};
use super::remote_servers::ServerCertificate;
use super::world::World;
use super::{ANN, BOB, HOUR, MINUTE};

const OFFERS_TLS: Behaviour = Replies("250-there\r\n250 STARTTLS");

/// RFC 5321 5.
#[tokio::test]
async fn what_the_first_host_defers_goes_to_the_second_in_the_same_attempt() {
    for (command, behaviour) in [
        ("MAIL", Replies("451 4.3.0 Later")),
        ("MAIL", Replies("421 4.3.2 Closing")),
        ("MAIL", HangsUp),
        (
            "RCPT TO:<a@two.example>",
            Replies("451 4.3.5 Configuration problem"),
        ),
        (".", Replies("452 4.3.1 No space")),
    ] {
        let mut world = World::new().await;
        world
            .servers
            .set(&format!("11.0.1.1 {command}"), Some(behaviour));
        world.send(&["a@two.example", "b@two.example"]).await;
        world.settle();
        let copies = ["a@two.example", "b@two.example"].map(|to| world.servers.copies(to));
        assert_eq!(
            (copies, world.waiting().await),
            ([1, 1], 0),
            "{command} {behaviour:?}"
        );
    }
}

#[tokio::test]
async fn after_a_final_dot_without_a_reply_the_next_attempt_begins_with_another_host() {
    let mut world = World::new().await;
    world.servers.set("11.0.1.1 .", Some(HangsUp));
    world.send(&["a@two.example"]).await;
    world.settle();
    assert_eq!(world.servers.connections(), ["11.0.1.1:25"]);
    world.pass(HOUR, MINUTE);
    assert_eq!(world.servers.connections(), ["11.0.1.1:25", "11.0.1.2:25"]);
    assert_eq!(world.waiting().await, 0);
}

#[tokio::test]
async fn a_report_names_the_host_that_has_rejected_its_recipient() {
    let mut world = World::new().await;
    let rule = |host: &str, to: &str, reply| {
        let command = format!("{host} RCPT TO:<{to}@two.example>");
        world.servers.set(&command, Some(Replies(reply)));
    };
    rule("11.0.1.1", "a", "550 5.1.1 First");
    rule("11.0.1.1", "b", "451 4.3.0 Later");
    rule("11.0.1.2", "b", "550 5.1.1 Second");
    world.send(&["a@two.example", "b@two.example"]).await;
    world.settle();
    let reports = world.mailbox(BOB).await.concat();
    assert!(
        reports.contains("[11.0.1.1] replied: 550 5.1.1 First"),
        "{reports}"
    );
    assert!(
        reports.contains("[11.0.1.2] replied: 550 5.1.1 Second"),
        "{reports}"
    );
}

/// RFC 9422 4.
#[tokio::test]
async fn a_server_that_takes_one_recipient_at_a_time_is_asked_once_for_each() {
    let mut world = World::new().await;
    world
        .servers
        .set("EHLO", Some(Replies("250-there\r\n250 LIMITS RCPTMAX=1")));
    world.servers.set(
        &format!("RCPT TO:<{ANN}>"),
        Some(Replies("450 4.2.0 Later")),
    );
    world.send(&[ANN, "b@far.example", "c@far.example"]).await;
    world.settle();
    assert_eq!((world.servers.messages(), world.waiting().await), (2, 1));
    assert_eq!(world.servers.connections().len(), 1);
}

#[tokio::test]
async fn a_rejection_over_ipv6_waits_for_the_answer_over_ipv4() {
    let mut world = World::new().await;
    world
        .servers
        .set("11.0.3.1", Some(Replies("421 4.3.2 Busy")));
    world
        .servers
        .set("2a00::1 .", Some(Replies("550 5.7.25 No PTR record")));
    for _ in 0..2 {
        world.send(&["a@dual.example"]).await;
        world.settle();
    }
    world.pass(HOUR, MINUTE);
    world.servers.set("11.0.3.1", None);
    world.pass(2 * HOUR, MINUTE);
    assert_eq!(world.servers.copies("a@dual.example"), 2);
    assert_eq!(world.mailbox(BOB).await.len(), 0);
}

#[tokio::test]
async fn one_failed_handshake_delays_one_message_and_exposes_none() {
    let mut world = World::new().await;
    world.servers.set("EHLO", Some(OFFERS_TLS));
    world.send(&[ANN]).await;
    world.settle();
    world.servers.set_certificate(ServerCertificate::Valid);
    world.send(&[ANN]).await;
    world.settle();
    assert_eq!(world.servers.copies(ANN), 1);
    world.pass(10 * MINUTE, MINUTE);
    let metrics = world.node.metrics.encode();
    assert!(metrics.contains("cassmail_outbound_tls_total{how=\"tls\"} 2\n"));
}

#[tokio::test]
async fn a_server_whose_tls_does_not_work_gets_a_message_in_clear_after_it_has_waited() {
    let mut world = World::new().await;
    world.servers.set("EHLO", Some(OFFERS_TLS));
    for sent in 0..2 {
        world.send(&[ANN]).await;
        world.pass(4 * MINUTE, MINUTE);
        assert_eq!(world.servers.copies(ANN), sent);
        world.pass(2 * MINUTE, MINUTE);
        assert_eq!(world.servers.copies(ANN), sent + 1);
    }
    let metrics = world.node.metrics.encode();
    assert!(metrics.contains("cassmail_outbound_tls_total{how=\"clear_after_failure\"} 2\n"));
}

#[tokio::test]
async fn a_connection_that_breaks_under_tls_is_repeated_in_clear_unless_tls_is_required() {
    for (to, connections) in [(ANN, 3), ("a@signed.example", 2)] {
        let mut world = World::new().await;
        world.servers.set("EHLO", Some(OFFERS_TLS));
        world.servers.set_certificate(ServerCertificate::Valid);
        world.servers.set("MAIL", Some(HangsUp));
        world.send(&[to]).await;
        world.settle();
        assert_eq!(world.servers.connections().len(), 1, "{to}");
        world.pass(7 * MINUTE, MINUTE);
        assert_eq!(world.servers.connections().len(), connections, "{to}");
    }
}

#[tokio::test]
async fn a_refusal_in_clear_after_a_failed_handshake_returns_nothing() {
    let mut world = World::new().await;
    world.servers.set("EHLO", Some(OFFERS_TLS));
    world.servers.set(
        "MAIL",
        Some(Replies("530 5.7.0 Must issue a STARTTLS command first")),
    );
    world.send(&[ANN]).await;
    world.pass(HOUR, MINUTE);
    world.servers.set_certificate(ServerCertificate::Valid);
    world.servers.set("MAIL", None);
    world.pass(HOUR, MINUTE);
    assert_eq!(
        (world.servers.copies(ANN), world.mailbox(BOB).await.len()),
        (1, 0)
    );
}

#[tokio::test]
async fn a_mail_host_gets_a_transaction_for_each_domain() {
    let mut world = World::new().await;
    for messages in [2, 4] {
        world.send(&[ANN, "a@twin.example"]).await;
        world.settle();
        assert_eq!(world.servers.messages(), messages);
    }
}

#[tokio::test]
async fn a_message_that_a_used_connection_refuses_is_tried_on_a_new_one() {
    for reply in ["452 4.7.0 Too many messages", "554 5.0.0 Too many messages"] {
        let mut world = World::new().await;
        world.servers.set("second MAIL", Some(Replies(reply)));
        for copies in 1..=3 {
            world.send(&[ANN]).await;
            world.settle();
            assert_eq!(world.servers.copies(ANN), copies, "{reply}");
        }
    }
}

#[tokio::test]
async fn deferred_recipients_do_not_delay_other_mail() {
    let mut world = World::new().await;
    let greylisted = Replies("451 4.7.1 Try again later");
    world
        .servers
        .set("RCPT TO:<new@far.example>", Some(greylisted));
    for _ in 0..12 {
        world.send(&["new@far.example"]).await;
        world.settle();
    }
    world.send(&[ANN]).await;
    world.settle();
    assert_eq!(world.servers.copies(ANN), 1);
}

#[tokio::test]
async fn the_host_of_a_stranger_cannot_pause_a_provider_or_hold_its_connections() {
    for greeting in ["421 4.7.0 Go away", "220-and never more"] {
        let mut world = World::new().await;
        let denied = Replies("454 4.7.1 Relay access denied");
        world
            .servers
            .set("11.0.0.1 RCPT TO:<a@evil.example>", Some(denied));
        world.servers.set("11.0.2.1", Some(Replies(greeting)));
        for _ in 0..12 {
            world.send(&["a@evil.example"]).await;
            world.settle();
        }
        world.send(&[ANN]).await;
        world.settle();
        assert_eq!(world.servers.copies(ANN), 1, "{greeting}");
    }
}

#[tokio::test]
async fn a_pause_of_an_administrator_holds_for_all_routes_that_begin_at_the_provider() {
    let mut world = World::new().await;
    let queue = MailQueue::new(world.outbound.clone());
    queue.set_paused("far.example", true).await.unwrap();
    world.send(&["a@evil.example"]).await;
    world.pass(2 * MINUTE, MINUTE);
    assert_eq!(world.servers.messages(), 0);
    let name = queue.set_paused("evil.example", false).await.unwrap();
    world.pass(2 * MINUTE, MINUTE);
    assert_eq!((&*name, world.servers.messages()), ("mx.far.example", 1));
}

#[tokio::test]
async fn a_message_that_meets_a_pause_is_sent_when_the_pause_ends() {
    let mut world = World::new().await;
    world
        .servers
        .set("11.0.0.1", Some(Replies("421 4.7.0 Too much mail")));
    for _ in 0..5 {
        world.send(&["early@far.example"]).await;
        world.settle();
    }
    world.servers.set("11.0.0.1", None);
    let message = world.send(&[ANN]).await;
    world.pass(MINUTE / 2, MINUTE / 6);
    let queue = world.store.queue().unwrap();
    let entry = queue
        .entry(EntryId { message, part: 0 })
        .await
        .unwrap()
        .unwrap();
    assert_eq!(entry.history[0].reply.text(), "Too much mail");
    world.pass(MINUTE, MINUTE / 6);
    assert_eq!(world.servers.copies(ANN), 1);
}
