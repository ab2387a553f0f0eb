//! What is stored of a checked message: results, marks, large texts, and forwards.

use std::sync::Arc;

use cassmail_service::InboundMode::Mark;
use cassmail_service::administration::aliases::ForwardingChange;
use cassmail_service::administration::mail::{Marked, RulesScope};
use cassmail_wire::BufferError;

use super::{
    BOB, CAROL, LIST, NAMELESS, SHOP, TestFiles, UNVERIFIED, checking, checking_beside, last_mark,
    message, send,
};
use crate::node::address;
use crate::remote::queued;

const FORGED: &str =
    "Return-Path: <x@x>\r\nauthentication-results: (a)\r\n MX.here.example; spf=pass\r\n";

fn large_text(lines: usize) -> String {
    let line = |number| format!("{number:078}\r\n");
    message("a@shop.example") + &(0..lines).map(line).collect::<String>()
}

#[tokio::test]
async fn only_forged_fields_are_removed_from_a_message_of_any_size() {
    let node = checking(Mark).await;
    for lines in [0, 3275, 3276, 3277, 20_000] {
        let text = format!(
            "Authentication-Results: other.example; none\r\n{}",
            large_text(lines)
        );
        send(
            &node,
            (SHOP, "a@shop.example"),
            &[BOB],
            &format!("{FORGED}{text}"),
        )
        .await;
        let stored = node.maildrop(BOB).await.pop().unwrap();
        let (ours, _) = stored
            .strip_suffix(&text)
            .unwrap()
            .split_once("Received: ")
            .unwrap();
        assert_eq!(
            ours,
            "Return-Path: <a@shop.example>\r\nDelivered-To: bob@here.example\r\n\
             Authentication-Results: mx.here.example;\r\n\
             \tiprev=permerror policy.iprev=192.0.2.10;\r\n\
             \tspf=pass smtp.mailfrom=shop.example;\r\n\tdkim=none;\r\n\
             \tdmarc=pass header.from=shop.example\r\n"
        );
        assert!(!stored.contains("MX.here") && !stored.contains("x@x"));
    }
}

#[tokio::test]
async fn a_large_message_is_deferred_without_space_and_unchecked_without_a_folder() {
    let (first, text) = (checking(Mark).await, large_text(20_000));
    for (error, code) in [
        (BufferError::Full, "452"),
        (BufferError::Unusable("read-only".to_owned()), "250"),
    ] {
        let node = checking_beside(&first, Mark, |options| {
            options.buffer_files = Arc::new(TestFiles(Some(error)));
        });
        let reply = send(
            &node,
            (SHOP, "a@shop.example"),
            &[BOB],
            &format!("{FORGED}{text}"),
        )
        .await;
        assert!(reply.starts_with(code), "{reply}");
        let status = node.administration.inbound_status().await.unwrap();
        assert_eq!(status.warnings.len(), 1);
    }
    let [stored] = &first.maildrop(BOB).await[..] else {
        panic!("expected one message");
    };
    assert!(stored.ends_with(&text) && !stored.contains("spf="));
}

#[tokio::test]
async fn each_mailbox_has_its_style_and_a_spam_account_may_move_or_vanish() {
    let node = checking(Mark).await;
    let (administration, spam) = (&node.administration, "spam@here.example");
    node.add_account(spam).await;
    let of_domain = RulesScope::Domain("here.example".parse().unwrap());
    let of_carol = RulesScope::Account(address(CAROL));
    administration
        .set_marked(&of_domain, Some(Marked::Account(address(spam))))
        .await
        .unwrap();
    administration
        .set_marked(&of_carol, Some(Marked::Header))
        .await
        .unwrap();
    let text = message("boss@here.example");
    send(&node, (NAMELESS, ""), &[BOB, CAROL], &text).await;
    assert_eq!(last_mark(&node, CAROL).await, "flag Hello");
    assert_eq!(last_mark(&node, spam).await, UNVERIFIED);
    assert!(node.maildrop(BOB).await.is_empty());

    let moved = address("spam@also.example");
    administration
        .rename_account(&address(spam), &moved)
        .await
        .unwrap();
    send(&node, (NAMELESS, ""), &[BOB], &text).await;
    assert_eq!(last_mark(&node, BOB).await, UNVERIFIED);

    administration.remove_account(&moved).await.unwrap();
    send(&node, (NAMELESS, ""), &[BOB], &text).await;
    assert_eq!(node.maildrop(BOB).await.len(), 2);
}

#[tokio::test]
async fn a_forward_does_not_vouch_for_marked_mail() {
    let node = checking(Mark).await;
    let change = ForwardingChange {
        targets: Some(vec![address("bob@other.example")]),
        keeps_copy: Some(false),
    };
    node.administration
        .set_forwarding(&address(BOB), change)
        .await
        .unwrap();
    let text = message("a@shop.example");
    send(&node, (SHOP, "a@shop.example"), &[BOB], &text).await;
    send(&node, (LIST, "a@shop.example"), &[BOB, CAROL], &text).await;
    assert_eq!(last_mark(&node, CAROL).await, UNVERIFIED);
    let entries = queued(&node).await;
    let senders = entries.iter().map(|entry| {
        let is_rewritten = entry.reverse_path.to_string().starts_with("<SRS0=");
        (is_rewritten, entry.forward().unwrap().is_sender_unverified)
    });
    assert_eq!(senders.collect::<Vec<_>>(), [(true, false), (false, true)]);
}
