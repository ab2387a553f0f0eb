//! Each rule in each mode, and the end of deferrals.

use std::time::Duration;

use cassmail_service::InboundMode::{Enforce, Mark, Observe};

use super::{
    BACKUP, BOB, CAROL, LIST, LISTED, NAMELESS, PLAIN, SHOP, SPAM, UNVERIFIED, checking,
    checking_beside, last_mark, message, outcome, send,
};

#[tokio::test]
async fn each_rule_has_its_result_in_each_mode() {
    let by_list = "a@here.example\r\nList-Id: <list.example>";
    let many = "a@a.example, a@b.example, a@c.example, a@d.example, a@e.example";
    let two_fields = "a@list.example\r\nFrom: boss@here.example";
    for (client, sender, author, marks, enforces) in [
        (SHOP, "a@shop.example", "a@shop.example", PLAIN, PLAIN),
        (SHOP, "a@here.example", "a@here.example", PLAIN, PLAIN),
        (
            LIST,
            "a@list.example",
            "a@here.example",
            UNVERIFIED,
            "550 5.7.26",
        ),
        (LIST, "a@list.example", two_fields, UNVERIFIED, "550 5.7.26"),
        (LIST, "a@list.example", by_list, UNVERIFIED, UNVERIFIED),
        (
            LIST,
            "a@list.example",
            "a@also.example",
            UNVERIFIED,
            UNVERIFIED,
        ),
        (
            LIST,
            "a@list.example",
            "a@shop.example",
            UNVERIFIED,
            UNVERIFIED,
        ),
        (LIST, "a@list.example", many, UNVERIFIED, UNVERIFIED),
        (LIST, "a@list.example", "a@plain.example", PLAIN, PLAIN),
        (
            NAMELESS,
            "a@shop.example",
            "a@shop.example",
            UNVERIFIED,
            "550 5.7.26",
        ),
        (NAMELESS, "", "a@careful.example", UNVERIFIED, UNVERIFIED),
        (
            NAMELESS,
            "a@plain.example",
            "a@plain.example",
            PLAIN,
            "451 4.7.1",
        ),
        (
            NAMELESS,
            "a@lame.example",
            "a@lame.example",
            UNVERIFIED,
            "451 4.4.3",
        ),
        (NAMELESS, "a@lame.example", "a@plain.example", PLAIN, PLAIN),
        (LISTED, "a@shop.example", "a@shop.example", SPAM, SPAM),
        (
            LISTED,
            "a@plain.example",
            "a@plain.example",
            SPAM,
            "550 5.7.1",
        ),
        (BACKUP, "a@here.example", "a@here.example", PLAIN, PLAIN),
        ("10.0.0.7", "a@here.example", "a@here.example", PLAIN, PLAIN),
        (
            "127.0.0.1",
            "a@here.example",
            "a@here.example",
            PLAIN,
            PLAIN,
        ),
    ] {
        for (mode, expected) in [(Observe, PLAIN), (Mark, marks), (Enforce, enforces)] {
            let node = checking(mode).await;
            let found = outcome(&node, (client, sender), &message(author)).await;
            assert_eq!(found, expected, "{mode:?} {client} {sender} {author}");
        }
    }
}

#[tokio::test]
async fn a_greylisted_sender_is_accepted_from_another_address_at_another_node() {
    let node = checking(Enforce).await;
    let other = checking_beside(&node, Enforce, |_| {});
    let (sender, text) = ("a@plain.example", message("a@plain.example"));
    assert_eq!(outcome(&node, (NAMELESS, sender), &text).await, "451 4.7.1");
    other.advance(Duration::from_secs(119));
    assert_eq!(
        outcome(&other, ("192.0.2.31", sender), &text).await,
        "451 4.7.1"
    );
    other.advance(Duration::from_secs(1));
    assert_eq!(outcome(&other, ("192.0.2.32", sender), &text).await, PLAIN);
}

#[tokio::test]
async fn a_message_waits_for_the_dns_for_fifteen_minutes() {
    let node = checking(Enforce).await;
    let sender = (LIST, "a@lame.example");
    let outcomes = ["451 4.4.3", "451 4.4.3", "451 4.4.3", UNVERIFIED];
    for (attempt, expected) in outcomes.into_iter().enumerate() {
        let text = format!("Message-ID: <{attempt}@x>\r\n{}", message(sender.1));
        assert_eq!(outcome(&node, sender, &text).await, expected);
        node.advance(Duration::from_mins(5));
    }
}

#[tokio::test]
async fn the_postmaster_is_always_reached_and_others_then_get_a_mark() {
    let node = checking(Enforce).await;
    let to = ["postmaster@here.example", CAROL];
    let reply = send(&node, (NAMELESS, ""), &to, &message("boss@here.example")).await;
    assert!(reply.starts_with("250"), "{reply}");
    assert_eq!(last_mark(&node, BOB).await, UNVERIFIED);
    assert_eq!(last_mark(&node, CAROL).await, UNVERIFIED);
}

#[tokio::test]
async fn the_status_says_what_enforce_would_do_and_names_a_probable_proxy() {
    let node = checking(Mark).await;
    for author in ["boss@here.example", "a@careful.example", "a@plain.example"] {
        outcome(&node, (NAMELESS, ""), &message(author)).await;
    }
    let status = node.administration.inbound_status().await.unwrap();
    let counts = status.counts;
    assert_eq!((counts.accepted, counts.marked), (3, 2));
    assert_eq!((counts.would_refuse, counts.would_greylist), (1, 1));
    assert_eq!(status.block_lists, ["bl.example"]);
    assert!(status.warnings.is_empty());

    let other = checking_beside(&node, Mark, |_| {});
    for _ in 0..27 {
        outcome(&other, ("172.18.0.1", ""), &message("a@plain.example")).await;
    }
    let warnings = other
        .administration
        .inbound_status()
        .await
        .unwrap()
        .warnings;
    assert!(
        warnings[0].starts_with("90 % of the mail comes from 172.18.0.1"),
        "{warnings:?}"
    );
}

#[tokio::test]
async fn an_author_cannot_be_hidden_from_the_checks_and_shown_to_readers() {
    let node = checking(Mark).await;
    let many = "a@list.example,".repeat(33) + "boss@here.example";
    let long = format!("({}) boss@here.example", "x\r\n ".repeat(2000));
    for (author, expected) in [
        ("Boss <boss@=?utf-8?q?here.example?=>", UNVERIFIED),
        ("=?utf-8?q?Boss_=3Cboss=40here.example=3E?=", UNVERIFIED),
        ("boss@\"here.example\"", UNVERIFIED),
        ("boss@here\\.example", UNVERIFIED),
        (&many, UNVERIFIED),
        (&long, UNVERIFIED),
        ("=?utf-8?q?M=C3=BCller?=, Hans <h@list.example>", PLAIN),
        ("MAILER-DAEMON", PLAIN),
    ] {
        let found = outcome(&node, (LIST, "a@list.example"), &message(author)).await;
        assert_eq!(found, expected, "{author}");
    }
    let text = message("boss@here.example").replace("From", "Sender");
    assert_eq!(outcome(&node, (LIST, ""), &text).await, UNVERIFIED);
}

#[tokio::test]
async fn an_own_domain_is_protected_while_only_its_policy_is_unknown() {
    let node = checking(Enforce).await;
    let own = "mail.also.example".parse().unwrap();
    node.administration.add_domain(own, None).await.unwrap();
    let text = message("boss@mail.also.example");
    for (sender, expected) in [("a@list.example", UNVERIFIED), ("a@lame.example", PLAIN)] {
        assert_eq!(outcome(&node, (LIST, sender), &text).await, expected);
    }
}

/// RFC 5782 5.
#[tokio::test]
async fn a_block_list_that_lists_all_or_refuses_questions_is_ignored() {
    let first = checking(Enforce).await;
    for list in ["all.example", "closed.example"] {
        let node = checking_beside(&first, Enforce, |options| {
            options.block_lists = vec![list.parse().unwrap()];
        });
        let sender = "a@shop.example";
        assert_eq!(
            outcome(&node, (LISTED, sender), &message(sender)).await,
            PLAIN
        );
        let status = node.administration.inbound_status().await.unwrap();
        assert!(status.warnings.concat().contains(list), "{status:?}");
    }
}

#[tokio::test]
async fn an_address_in_a_display_name_is_marked_and_never_refused() {
    let node = checking(Enforce).await;
    let text = message("boss@here.example via Forms <a@list.example>");
    assert_eq!(
        outcome(&node, (LIST, "a@list.example"), &text).await,
        UNVERIFIED
    );
}

#[tokio::test]
async fn the_status_warns_while_each_look_up_fails() {
    let node = checking(Enforce).await;
    let (lame, list) = (("192.0.2.60", "a@dead.example"), (LIST, "a@list.example"));
    for (sender, warnings) in [(lame, 0), (lame, 0), (lame, 1), (list, 0)] {
        assert_eq!(outcome(&node, sender, &message(sender.1)).await, PLAIN);
        let status = node.administration.inbound_status().await.unwrap();
        assert_eq!(status.warnings.len(), warnings, "{status:?}");
    }
}
