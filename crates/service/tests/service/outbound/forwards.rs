//! Aliases that forward to other servers.

use cassmail_mail::{ReversePath, UnixTime};

use super::remote_servers::Behaviour;
use super::world::World;
use super::{ANN, BOB, HOUR, MINUTE, smarthost};
use crate::node::address;

const SALES: &str = "sales@here.example";

/// The sender of all messages that `TestNode::deliver` brings.
const SENDER: &str = "a@far.example";

/// A sender whose server is not that of `ANN`.
const OTHER: &str = "a@other.example";

const MESSAGE: &str = "From: a@far.example\r\nSubject: hello\r\n\r\nIt works.\r\n";

/// A world in which an alias forwards.
async fn with_alias(targets: &[&str]) -> World {
    let mut world = World::new().await;
    let targets: Vec<_> = targets.iter().map(|target| address(target)).collect();
    let (administration, sales) = (&world.node.administration, address(SALES));
    administration.add_alias(&sales, targets).await.unwrap();
    world.settle();
    world
}

async fn make_bob_postmaster(world: &World) {
    let (alias, bob) = (address("postmaster@here.example"), address(BOB));
    let added = world.node.administration.add_alias(&alias, vec![bob]);
    added.await.unwrap();
}

/// What the MX port answers to a message for the alias.
async fn deliver(world: &World, sender: &str, author: &str) -> String {
    deliver_to(world, sender, author, &[SALES]).await
}

async fn deliver_to(world: &World, sender: &str, author: &str, recipients: &[&str]) -> String {
    let recipients = recipients
        .iter()
        .map(|to| ["RCPT TO:<", to, ">\r\n"].concat());
    let input = format!(
        "EHLO client.example\r\nMAIL FROM:<{sender}>\r\n{}\
         DATA\r\nFrom: {author}\r\n\r\nhello\r\n.\r\nQUIT\r\n",
        recipients.collect::<String>()
    );
    world.node.mx(input.as_bytes()).await
}

fn is_stored(answers: &str) -> bool {
    answers.contains("\r\n250 2.0.0 OK: stored as ")
}

/// The senders of what waits for other servers.
async fn senders(world: &World) -> Vec<String> {
    let queue = world.store.queue().unwrap();
    let ever = UnixTime::from_micros(u64::MAX);
    let mut senders = Vec::new();
    for due in queue.due(None, ever, 100).await.unwrap() {
        let entry = queue.entry(due.position.id).await.unwrap().unwrap();
        senders.push(match entry.reverse_path {
            ReversePath::Mailbox(sender) => sender.to_string(),
            ReversePath::Null => String::new(),
        });
    }
    senders
}

#[tokio::test]
async fn bounces_to_a_forwarded_message_go_on_to_its_sender() {
    let mut world = with_alias(&[ANN]).await;
    world.servers.set_down("11.0.0.1", true);
    assert!(is_stored(&world.node.deliver(&[SALES], MESSAGE).await));
    world.settle();
    let sender = senders(&world).await.remove(0);
    assert!(
        sender.starts_with("SRS0=") && sender.ends_with("=far.example=a@here.example"),
        "{sender}"
    );
    world.servers.set_down("11.0.0.1", false);
    world.pass(10 * MINUTE, MINUTE);
    assert_eq!(world.servers.copies(ANN), 1);
    assert!(
        world
            .servers
            .last_text()
            .contains("\r\nFrom: a@far.example\r\n")
    );

    let bounce = async |from: &str, to: &str| {
        let input = format!(
            "EHLO client.example\r\nMAIL FROM:<{from}>\r\nRCPT TO:<{to}>\r\n\
             DATA\r\nSubject: returned\r\n\r\n.\r\nQUIT\r\n"
        );
        world.node.mx(input.as_bytes()).await
    };
    assert!(is_stored(&bounce("", &sender).await));
    assert!(is_stored(
        &bounce("double-bounce@other.example", &sender).await
    ));
    let forged = bounce("", &sender.replace("=a@", "=b@")).await;
    assert!(forged.contains("\r\n550 5.1.1 "), "{forged}");
    assert_eq!(senders(&world).await, ["", ""], "in the name of no domain");
    for _ in 2..100 {
        assert!(is_stored(&bounce("", &sender).await));
    }
    let flood = bounce("", &sender.to_uppercase()).await;
    assert!(flood.contains("\r\n450 4.7.1 "), "{flood}");
    world.settle();
    assert_eq!(world.servers.copies(SENDER), 100);
}

#[tokio::test]
async fn mailboxes_get_a_forwarded_message_from_its_sender() {
    let mut world = with_alias(&[ANN, BOB]).await;
    assert!(is_stored(&world.node.deliver(&[SALES], MESSAGE).await));
    world.settle();
    assert_eq!(world.servers.copies(ANN), 1);
    let mailbox = world.mailbox(BOB).await;
    assert_eq!(mailbox.len(), 1);
    assert!(mailbox[0].starts_with("Return-Path: <a@far.example>\r\n"));
}

/// Otherwise others would believe that this server vouches for the author (DMARC).
#[tokio::test]
async fn mail_from_outside_is_not_forwarded_in_the_name_of_own_users() {
    let mut world = with_alias(&[ANN]).await;
    world.servers.set_down("11.0.0.1", true);
    assert!(is_stored(&deliver(&world, SENDER, BOB).await));
    world.settle();
    assert_eq!(senders(&world).await, [SENDER]);
    let refused = deliver(&world, BOB, BOB).await;
    assert!(
        refused.contains("\r\n550 5.7.1 From address rejected"),
        "{refused}"
    );

    // Another server of the same operator knows its users.
    let mut lmtp = world.node.lmtp_dialogue();
    let input = format!(
        "LHLO client.example\r\nMAIL FROM:<{BOB}>\r\nRCPT TO:<{SALES}>\r\n\
         DATA\r\nFrom: {BOB}\r\n\r\nhello\r\n.\r\n"
    );
    let answers = lmtp.say(input.as_bytes()).await;
    assert!(is_stored(&answers), "{answers}");
    assert_eq!(senders(&world).await.len(), 2);
}

/// RFC 5321 6.1, RFC 5321 6.2.
#[tokio::test]
async fn a_forward_that_fails_is_reported_or_ends_in_a_mailbox() {
    let rcpt = format!("RCPT TO:<{ANN}>");
    for (sender, command, reply, is_reported) in [
        (OTHER, &*rcpt, "550 5.1.1 User unknown", true),
        (OTHER, &rcpt, "554 5.7.1 Relay access denied", true),
        (OTHER, &rcpt, "451 4.7.1 Greylisted", true),
        (
            OTHER,
            "11.0.0.1 MAIL",
            "530 5.7.0 Authentication required",
            true,
        ),
        (OTHER, "11.0.0.1 .", "550 5.7.13 Account disabled", true),
        (OTHER, "11.0.0.1 .", "550 5.7.1 Rejected as spam", false),
        (OTHER, "11.0.0.1 .", "550 5.7.26 Unauthenticated", false),
        ("", &rcpt, "550 5.1.1 User unknown", false),
    ] {
        let mut world = with_alias(&[ANN]).await;
        make_bob_postmaster(&world).await;
        world.servers.set(command, Some(Behaviour::Replies(reply)));
        assert!(is_stored(&deliver(&world, sender, OTHER).await));
        world.pass(124 * HOUR, 4 * HOUR);
        let kept = world.mailbox(BOB).await;
        let ends = (
            world.servers.copies(OTHER),
            kept.len(),
            world.waiting().await,
        );
        assert_eq!(
            ends,
            (is_reported.into(), (!is_reported).into(), 0),
            "{reply}"
        );
        if is_reported {
            let report = world.servers.last_text();
            assert!(report.contains("<postmaster@here.example>"), "{report}");
            assert!(report.contains(&format!("\r\n  {SALES}\r\n")), "{report}");
            assert!(report.contains(&format!("Original-Recipient: rfc822; {SALES}")));
        } else {
            assert!(kept[0].contains(&format!("X-Forward-Failed: {ANN}: {reply}\r\n")));
            assert!(kept[0].ends_with("\r\nhello\r\n"));
        }
    }
}

#[tokio::test]
async fn refused_spam_is_reported_only_if_no_mailbox_can_have_it() {
    for (targets, reports) in [(&[ANN, BOB][..], 0), (&[ANN], 1)] {
        let mut world = with_alias(targets).await;
        world.servers.set(
            "11.0.0.1 .",
            Some(Behaviour::Replies("550 5.7.1 Rejected as spam")),
        );
        assert!(is_stored(&deliver(&world, OTHER, OTHER).await));
        world.settle();
        assert_eq!(world.servers.copies(OTHER), reports);
        assert_eq!(world.mailbox(BOB).await.len(), 1 - reports);
    }
}

/// RFC 5321 4.5.5.
#[tokio::test]
async fn a_report_that_cannot_be_delivered_is_given_up_and_counted() {
    let mut world = with_alias(&[ANN]).await;
    world
        .servers
        .set("MAIL", Some(Behaviour::Replies("550 5.7.1 Blocked")));
    assert!(is_stored(&deliver(&world, OTHER, OTHER).await));
    world.settle();
    let given_up = world.node.metrics.outbound_given_up_total.get();
    assert_eq!((given_up, world.waiting().await), (1, 0));
}

#[tokio::test]
async fn spam_for_an_alias_does_not_delay_its_other_mail() {
    let mut world = with_alias(&[ANN]).await;
    world
        .servers
        .set(".", Some(Behaviour::Replies("550 5.7.1 Rejected as spam")));
    for _ in 0..25 {
        assert!(is_stored(&world.node.deliver(&[SALES], MESSAGE).await));
        world.settle();
    }
    world.servers.set(".", None);
    assert!(is_stored(&world.node.deliver(&[SALES], MESSAGE).await));
    world.settle();
    assert_eq!(world.servers.copies(ANN), 1);
}

#[tokio::test]
async fn users_write_to_a_forwarding_alias_as_to_its_targets() {
    let mut world = with_alias(&[ANN]).await;
    world.node.add_account("dave@here.example").await;
    world.servers.set_down("11.0.0.1", true);
    let submit = async |author: &str| {
        let input = format!(
            "EHLO pc.example\r\nAUTH PLAIN AGRhdmUAb3BlbiBzZXNhbWU=\r\n\
             MAIL FROM:<dave@here.example>\r\nRCPT TO:<{SALES}>\r\n\
             DATA\r\nFrom: {author}\r\n\r\n.\r\nQUIT\r\n"
        );
        world.node.submission(input.as_bytes()).await
    };
    assert!(submit(BOB).await.contains("\r\n550 5.7.1 From address"));
    assert!(is_stored(&submit("dave@here.example").await));
    world.settle();
    assert_eq!(senders(&world).await, ["dave@here.example"]);
}

/// RFC 7489 3.1.2.
#[tokio::test]
async fn no_sender_is_chosen_that_dmarc_would_take_for_the_author() {
    for (sender, author, leaves_as) in [
        (SENDER, "ceo@hr.here.example", Some(SENDER)),
        (SENDER, "Doe, John <john@far.example>", Some("SRS0=")),
        (BOB, SENDER, Some("SRS0=")),
        ("", SENDER, Some("")),
        ("", "ceo@here.example", None),
        (
            "",
            "daemon@relay.here.example",
            Some("MAILER-DAEMON@relay.here.example"),
        ),
        (SENDER, "ceo@x_y.here.example", Some(SENDER)),
        ("x@mx.here.example", "ceo@here.example", None),
    ] {
        let world = with_alias(&[ANN]).await;
        let answers = deliver(&world, sender, author).await;
        let senders = senders(&world).await;
        match leaves_as {
            Some(expected) => assert!(senders[0].starts_with(expected), "{author}: {senders:?}"),
            None => assert!(answers.contains("\r\n550 5.7.1 "), "{sender}: {answers}"),
        }
    }
}

/// RFC 5321 6.3.
#[tokio::test]
async fn a_loop_with_two_targets_ends_in_its_second_round() {
    let mut world = with_alias(&[ANN, "b@other.example", BOB]).await;
    assert!(is_stored(&world.node.deliver(&[SALES], MESSAGE).await));
    world.settle();
    let returned = format!(
        "Received: by far.example\r\n{}\r\n",
        world.servers.last_text()
    );
    for alias in [SALES, "SALES@here.example"] {
        let answers = world.node.deliver(&[alias], &returned).await;
        assert!(answers.contains("\r\n554 5.4.6 "), "{answers}");
    }
    world.settle();
    assert_eq!(
        (world.servers.messages(), world.mailbox(BOB).await.len()),
        (2, 1)
    );
}

#[tokio::test]
async fn one_source_has_a_daily_limit_of_forwards() {
    let targets: Vec<String> = (0..100).map(|n| format!("t{n}@far.example")).collect();
    let world = with_alias(&targets.iter().map(String::as_str).collect::<Vec<_>>()).await;
    for _ in 0..100 {
        assert!(is_stored(&world.node.deliver(&[SALES], MESSAGE).await));
    }
    let answers = world
        .node
        .mx(format!("HELO x.example\r\nMAIL FROM:<>\r\nRCPT TO:<{SALES}>\r\n").as_bytes())
        .await;
    assert!(answers.contains("\r\n450 4.7.1 "), "{answers}");
}

#[tokio::test]
async fn mail_for_postmaster_without_a_domain_is_forwarded_by_the_same_rules() {
    let world = World::new().await;
    let (administration, alias) = (
        &world.node.administration,
        address("postmaster@here.example"),
    );
    administration
        .add_alias(&alias, vec![address(ANN)])
        .await
        .unwrap();
    let forged = deliver_to(&world, BOB, BOB, &["Postmaster"]).await;
    assert!(forged.contains("\r\n550 5.7.1 "), "{forged}");
    assert!(is_stored(
        &deliver_to(&world, OTHER, OTHER, &["Postmaster"]).await
    ));
    assert!(senders(&world).await[0].starts_with("SRS0="));
}

#[tokio::test]
async fn a_loop_of_one_alias_does_not_cost_other_recipients_their_copy() {
    let mut world = with_alias(&[ANN]).await;
    let returned = format!("X-Forwarded-By: {SALES}\r\n{MESSAGE}");
    assert!(is_stored(
        &world.node.deliver(&[SALES, BOB], &returned).await
    ));
    world.settle();
    assert_eq!(
        (world.servers.messages(), world.mailbox(BOB).await.len()),
        (0, 1)
    );
}

#[tokio::test]
async fn aliases_of_two_domains_with_one_target_need_a_message_each() {
    let world = with_alias(&[ANN]).await;
    let (administration, team) = (&world.node.administration, "team@second.example");
    let domain = address(team).domain().clone();
    administration
        .add_domain(domain, Some(address(BOB)))
        .await
        .unwrap();
    administration
        .add_alias(&address(team), vec![address(ANN)])
        .await
        .unwrap();
    let answers = deliver_to(&world, OTHER, OTHER, &[SALES, team]).await;
    assert!(
        answers.contains("\r\n452 4.5.3 ") && is_stored(&answers),
        "{answers}"
    );
}

#[tokio::test]
async fn a_forward_that_the_smarthost_refuses_with_its_report_ends_in_a_mailbox() {
    let mut world = with_alias(&[ANN])
        .await
        .crash(|options| options.smarthost = Some(smarthost()));
    make_bob_postmaster(&world).await;
    world.servers.set(
        "MAIL",
        Some(Behaviour::Replies("553 5.7.1 Sender not owned by user")),
    );
    assert!(is_stored(&deliver(&world, OTHER, OTHER).await));
    world.settle();
    assert_eq!(
        (world.mailbox(BOB).await.len(), world.waiting().await),
        (1, 0)
    );
}
