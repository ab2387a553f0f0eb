//! Vacation replies.

use std::time::Duration;

use cassmail_mail::Clock as _;
use cassmail_service::InboundMode::Mark;
use cassmail_service::administration::mail::VacationPeriod;

use super::{BOB, CAROL, LIST, NAMELESS, SHOP, checking, message, send};
use crate::node::{TestNode, address};
use crate::outbound::smarthost;
use crate::outbound::world::World;
use crate::remote::submit;

async fn with_absent(accounts: &[&str]) -> TestNode {
    let node = checking(Mark).await;
    for account in accounts {
        node.administration
            .set_vacation(&address(account), "Away.", VacationPeriod::default())
            .await
            .unwrap();
    }
    node
}

#[tokio::test]
async fn a_sender_gets_one_reply_in_seven_days() {
    let node = with_absent(&[BOB]).await;
    for replies in [1, 1, 2, 2] {
        send(&node, (SHOP, CAROL), &[BOB], &message(CAROL)).await;
        assert_eq!(node.maildrop(CAROL).await.len(), replies);
        node.advance(Duration::from_hours(4 * 24));
    }
    let reply = &node.maildrop(CAROL).await[0];
    assert!(reply.starts_with("Return-Path: <>\r\n") && reply.ends_with("\r\n\r\nAway.\r\n"));
    assert!(reply.contains("\r\nAuto-Submitted: auto-replied\r\n"));
}

#[tokio::test]
async fn no_reply_is_sent_before_the_first_day() {
    let (node, day) = (checking(Mark).await, Duration::from_hours(24));
    let period = VacationPeriod {
        from: Some(node.clock.wall().after(day)),
        until: None,
    };
    let bob = address(BOB);
    let set = node.administration.set_vacation(&bob, "Away.", period);
    set.await.unwrap();
    for replies in [0, 1] {
        send(&node, (SHOP, CAROL), &[BOB], &message(CAROL)).await;
        assert_eq!(node.maildrop(CAROL).await.len(), replies);
        node.advance(day);
    }
}

#[tokio::test]
async fn no_reply_goes_to_a_sender_who_may_be_forged_or_has_not_addressed_the_account() {
    let node = with_absent(&[BOB]).await;
    for (client, text) in [
        (NAMELESS, message("a@plain.example")),
        (LIST, message("a@list.example")),
        ("10.0.0.7", message(CAROL)),
        (SHOP, message("a@careful.example")),
        (SHOP, format!("List-Id: <a>\r\n{}", message(CAROL))),
        (SHOP, message(CAROL).replace(BOB, "team@here.example")),
    ] {
        assert!(
            send(&node, (client, CAROL), &[BOB], &text)
                .await
                .starts_with("250")
        );
        assert!(node.maildrop(CAROL).await.is_empty(), "{client} {text}");
    }
}

#[tokio::test]
async fn two_absent_accounts_do_not_answer_each_other() {
    let node = with_absent(&[BOB, CAROL]).await;
    submit(
        &node,
        &[CAROL],
        &format!("From: {BOB}\r\nTo: {CAROL}\r\n\r\n"),
    )
    .await;
    assert_eq!(node.maildrop(BOB).await.len(), 1);
    assert_eq!(node.maildrop(CAROL).await.len(), 1);
}

#[tokio::test]
async fn an_author_gets_one_reply_although_each_message_has_another_envelope() {
    let node = with_absent(&[BOB]).await;
    for (number, author) in ["no-reply", "support", "support", "support"]
        .iter()
        .enumerate()
    {
        let text = message(&format!("{author}@here.example"));
        send(
            &node,
            (SHOP, &format!("carol+{number}@here.example")),
            &[BOB],
            &text,
        )
        .await;
        assert_eq!(node.maildrop(CAROL).await.len(), number.min(1));
    }
}

#[tokio::test]
async fn a_smarthost_gets_a_reply_with_the_address_of_the_account() {
    for (smarthost, sender) in [(None, ""), (Some(smarthost()), BOB)] {
        let mut world = World::adjusted(|options| options.smarthost = smarthost).await;
        world
            .node
            .administration
            .set_vacation(&address(BOB), "Away.", VacationPeriod::default())
            .await
            .unwrap();
        send(
            &world.node,
            ("127.0.0.1", "a@far.example"),
            &[BOB],
            &message("a@far.example"),
        )
        .await;
        world.settle();
        assert!(world.servers.last_mail().contains(&format!("<{sender}>")));
    }
}
