//! Accounts whose password was probably stolen, and disabled ones, send nothing.

use cassmail_outbound::QueueAction;
use cassmail_service::administration::mail::{MailQueue, QueueFilter, QueueRange};
use cassmail_store::directory::{AccountState, DomainAccess};

use super::remote_servers::Behaviour;
use super::world::World;
use super::{ANN, HOUR, MINUTE};
use crate::node::address;

const DAVE: &str = "dave@here.example";
const OTHER: &str = "a@other.example";
const ALL: QueueRange = QueueRange {
    after: None,
    limit: 1000,
};

/// A world in which mail of dave waits for a server that does not answer.
async fn with_waiting_mail() -> (World, MailQueue) {
    let mut world = World::new().await;
    world.node.add_account(DAVE).await;
    world.servers.set_down("11.0.2.1", true);
    world.send_as(DAVE, &[OTHER]).await;
    world.settle();
    let queue = MailQueue::new(world.outbound.clone());
    (world, queue)
}

/// The replies to a message of dave for a colleague, and for a recipient at another server.
async fn submit(world: &World) -> String {
    let submission = "EHLO pc.example\r\nAUTH PLAIN AGRhdmUAb3BlbiBzZXNhbWU=\r\n\
                      MAIL FROM:<dave@here.example>\r\nRCPT TO:<bob@here.example>\r\n\
                      RCPT TO:<ann@far.example>\r\nQUIT\r\n";
    let replies = world.node.submission(submission.as_bytes()).await;
    assert!(replies.contains("\r\n250 2.1.5 "), "{replies}");
    replies
}

async fn set_state(world: &World, state: AccountState) {
    let (administration, dave) = (&world.node.administration, address(DAVE));
    administration.set_state(&dave, state).await.unwrap();
}

/// Sends what is held of dave.
async fn release_mail(queue: &MailQueue) -> usize {
    let of_dave = QueueFilter {
        from: Some(DAVE.parse().unwrap()),
        ..QueueFilter::default()
    };
    let release = QueueAction::Release;
    let released = queue.change_matching(release, &of_dave, ALL, &DomainAccess::All);
    released.await.unwrap().changed
}

#[tokio::test]
async fn an_account_whose_recipients_are_rejected_is_held_until_it_is_released() {
    let (mut world, queue) = with_waiting_mail().await;
    let ghosts: Vec<String> = (0..15).map(|n| format!("g{n}@far.example")).collect();
    for ghost in &ghosts {
        let no = Behaviour::Replies("550 5.1.1 User unknown");
        world.servers.set(&format!("RCPT TO:<{ghost}>"), Some(no));
    }
    for ghost in &ghosts {
        assert!(!submit(&world).await.contains("\r\n450 "));
        world.send_as(DAVE, &[ghost]).await;
        world.settle();
    }
    let reply = submit(&world).await;
    assert!(reply.contains("\r\n450 4.7.1 Your mail is held"), "{reply}");
    let held = queue.held_senders(&DomainAccess::All).await.unwrap();
    assert_eq!(held[0].address, address(DAVE));
    let reason = "15 of its last 50 recipients at other servers were rejected";
    assert_eq!(held[0].reason, reason);
    assert_eq!(world.node.metrics.outbound_accounts_held.get(), 1);

    // A message that was accepted at the last moment, and the one that waits.
    world.send_as(DAVE, &[ANN]).await;
    world.servers.set_down("11.0.2.1", false);
    world.pass(HOUR, MINUTE);
    assert_eq!([ANN, OTHER].map(|to| world.servers.copies(to)), [0, 0]);

    let mut world = world.crash(|_| {});
    world.settle();
    assert!(submit(&world).await.contains("\r\n450 4.7.1 "));
    let queue = MailQueue::new(world.outbound.clone());
    queue.release_sender(&address(DAVE)).await.unwrap();
    assert!(!submit(&world).await.contains("\r\n450 "));
    world.pass(HOUR, MINUTE);
    assert_eq!(world.servers.copies(OTHER), 0, "it may be spam");
    assert_eq!(release_mail(&queue).await, 2);
    world.settle();
    assert_eq!([ANN, OTHER].map(|to| world.servers.copies(to)), [1, 1]);
}

#[tokio::test]
async fn an_account_whose_mail_a_provider_considers_spam_is_held() {
    let (mut world, queue) = with_waiting_mail().await;
    let spam = Behaviour::Replies("550 5.7.1 Message rejected as spam");
    world.servers.set(".", Some(spam));
    for count in 1..=10 {
        let held = queue.held_senders(&DomainAccess::All).await.unwrap();
        assert!(held.is_empty(), "after {count}");
        world.send_as(DAVE, &[ANN]).await;
        world.settle();
    }
    let held = queue.held_senders(&DomainAccess::All).await.unwrap();
    assert_eq!(held.len(), 1);
}

#[tokio::test]
async fn one_refused_message_does_not_hold_its_author() {
    let colleagues: Vec<String> = (0..20).map(|n| format!("c{n}@far.example")).collect();
    let colleagues: Vec<&str> = colleagues.iter().map(String::as_str).collect();
    for (command, reply) in [
        (".", "552 5.3.4 Message too big"),
        (".", "550 5.7.1 Message rejected as spam"),
        ("MAIL", "550 5.7.1 Your network is on our block list"),
    ] {
        let (mut world, queue) = with_waiting_mail().await;
        world.servers.set(command, Some(Behaviour::Replies(reply)));
        world.send_as(DAVE, &colleagues).await;
        world.settle();
        assert_eq!(world.mailbox(DAVE).await.len(), 1, "{reply}");
        assert_eq!(
            queue.held_senders(&DomainAccess::All).await.unwrap(),
            [],
            "{reply}"
        );
    }
}

#[tokio::test]
async fn users_cannot_write_to_an_address_that_was_rejected_on_two_days() {
    const GHOST: &str = "ghost@far.example";
    let (mut world, queue) = with_waiting_mail().await;
    let no = Behaviour::Replies("550 5.1.1 User unknown");
    world.servers.set(&format!("RCPT TO:<{GHOST}>"), Some(no));
    let name = async |world: &World| {
        let input = format!(
            "EHLO pc.example\r\nAUTH PLAIN AGRhdmUAb3BlbiBzZXNhbWU=\r\n\
             MAIL FROM:<{DAVE}>\r\nRCPT TO:<ghost@FAR.example>\r\nQUIT\r\n"
        );
        world.node.submission(input.as_bytes()).await
    };
    for _ in 0..3 {
        assert!(name(&world).await.contains("\r\n250 2.1.5 "));
        world.send_as(DAVE, &[GHOST]).await;
        world.pass(12 * HOUR, HOUR);
    }
    let refused = name(&world).await;
    assert!(refused.contains("\r\n550 5.1.1 "), "{refused}");
    assert_eq!(queue.suppressed().await.unwrap().len(), 1);
    queue.end_suppression(&address(GHOST)).await.unwrap();
    assert!(name(&world).await.contains("\r\n250 2.1.5 "));
}

#[tokio::test]
async fn mail_of_a_disabled_account_is_held() {
    let (mut world, queue) = with_waiting_mail().await;
    set_state(&world, AccountState::Disabled).await;
    world.servers.set_down("11.0.2.1", false);
    world.pass(HOUR, MINUTE);
    assert_eq!(world.servers.copies(OTHER), 0);
    set_state(&world, AccountState::Enabled).await;
    assert_eq!(release_mail(&queue).await, 1);
    world.settle();
    assert_eq!(world.servers.copies(OTHER), 1);
}

#[tokio::test]
async fn the_mail_of_an_account_is_found_whatever_sender_it_has_named() {
    let (world, queue) = with_waiting_mail().await;
    let of = async |from: &str| {
        let from = Some(from.parse().unwrap());
        let filter = QueueFilter {
            from,
            ..QueueFilter::default()
        };
        queue
            .list(&filter, ALL, &DomainAccess::All)
            .await
            .unwrap()
            .entries
            .len()
    };
    let before = (of(DAVE).await, of("bob@here.example").await);
    let submission = "EHLO pc.example\r\nAUTH PLAIN AGRhdmUAb3BlbiBzZXNhbWU=\r\n\
                      MAIL FROM:<Dave+tag@here.example>\r\nRCPT TO:<ann@far.example>\r\nDATA\r\n\
                      From: dave@here.example\r\n\r\nText\r\n.\r\nQUIT\r\n";
    world.node.submission(submission.as_bytes()).await;
    assert_eq!((of(DAVE).await - 1, of("bob@here.example").await), before);
}

#[tokio::test]
async fn rejections_without_a_reason_get_no_account_held_if_they_come_from_the_smarthost() {
    for (smarthost, held) in [(None, true), (Some(super::smarthost()), false)] {
        let mut world = World::adjusted(|options| options.smarthost.clone_from(&smarthost)).await;
        world.node.add_account(DAVE).await;
        let no = Behaviour::Replies("550 relay not permitted");
        world.servers.set("RCPT TO:<a@far.example>", Some(no));
        for _ in 0..15 {
            world.send_as(DAVE, &["a@far.example"]).await;
            world.settle();
        }
        assert_eq!(submit(&world).await.contains("Your mail is held"), held);
    }
}
