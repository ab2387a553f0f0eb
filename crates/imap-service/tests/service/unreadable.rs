//! Messages that are damaged or lack their key.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, InjectedFault, Verb};
use cassmail_store::encryption::KeyId;
use cassmail_store::{ErrorKind, MemoryStore, Reason};
use cassmail_wire::CloseReason;

use crate::log;
use crate::node::{OUTAGE, TestNode, message, numbered_lines};

const DAMAGE: InjectedFault = InjectedFault::Before(ErrorKind::Corrupt);

const MISSING_KEY: InjectedFault =
    InjectedFault::Before(ErrorKind::Unavailable(Reason::MissingKey(KeyId([7; 4]))));

/// A node on which bob has a damaged message, and then a sound one.
async fn with_damaged_mail() -> TestNode {
    let store = Arc::new(MemoryStore::new());
    let node = TestNode::over(store.clone()).await;
    node.deliver(&message("damaged")).await;
    store.damage_bodies();
    node.deliver(&message("sound")).await;
    node
}

/// A node on which bob has a message of three pieces, and then a small one.
async fn with_large_mail() -> (TestNode, String) {
    let node = TestNode::new().await;
    let text = message("large") + &numbered_lines(600_000) + "The end.\r\n";
    node.deliver(&text).await;
    node.deliver(&message("sound")).await;
    (node, text)
}

fn fail_only(node: &TestNode, at: At, fault: InjectedFault) {
    node.script.restart();
    node.script.fail(at, fault);
}

#[tokio::test]
async fn fetch_serves_the_other_messages_without_a_stand_in_and_ends_with_no() {
    let places = [At::Nth(Verb::Open, 2), At::Nth(Verb::Next, 2)];
    for (at, fault) in places
        .into_iter()
        .flat_map(|at| [(at, DAMAGE), (at, MISSING_KEY)])
    {
        for items in ["BODY[]", "BODY[HEADER]", "ENVELOPE", "BODYSTRUCTURE"] {
            let node = TestNode::with_mail(&["one", "two", "three"]).await;
            let mut imap = node.select().await;
            fail_only(&node, at, fault);

            let reply = imap.run(&format!("UID FETCH 1:* {items}")).await;

            reply.assert_no("CORRUPTION");
            let count = |number| reply.count_lines_with(&format!("* {number} FETCH"));
            assert_eq!([1, 2, 3].map(count), [1, 0, 1], "{reply:?}");
            assert_eq!(node.stored().await[1].flags, "");
        }
    }
}

#[tokio::test]
async fn a_damaged_message_stays_listed_and_is_logged_once() {
    let node = with_damaged_mail().await;

    for _ in 0..3 {
        let mut imap = node.select().await;
        imap.run("FETCH 1:* BODY[]").await.assert_no("CORRUPTION");

        let listing = imap.ok("FETCH 1:* (UID RFC822.SIZE FLAGS)").await;
        let expected = [
            "* 1 FETCH (UID 1 RFC822.SIZE 42 FLAGS ())",
            "* 2 FETCH (UID 2 RFC822.SIZE 38 FLAGS (\\Seen))",
        ];
        assert_eq!(listing.lines(), expected);
    }
    assert_eq!(log::lines_with("message cannot be read").len(), 1);
}

#[tokio::test]
async fn damage_within_a_literal_closes_the_connection_only_the_first_time() {
    let (node, text) = with_large_mail().await;
    let mut imap = node.select().await;
    fail_only(&node, At::Nth(Verb::Next, 3), DAMAGE);

    let output = imap.send("a FETCH 1:2 BODY[]\r\n").await;

    let (_, sent) = output.split_once("}\r\n").unwrap();
    assert!(sent.len() < text.len() && text.starts_with(sent));
    assert_eq!(imap.close_reason, Some(CloseReason::Fault));

    let mut imap = node.select().await;
    fail_only(&node, At::Nth(Verb::Next, 3), DAMAGE);

    let reply = imap.run("FETCH 1:2 BODY[]").await;

    reply.assert_no("CORRUPTION");
    assert!(!reply.is_cut_off);
    assert_eq!(reply.literals(), [message("sound")]);
    assert_eq!(node.stored().await[0].flags, "");
}

#[tokio::test]
async fn the_sound_header_of_a_message_that_is_known_to_be_damaged_is_refused() {
    let (node, _) = with_large_mail().await;
    fail_only(&node, At::Nth(Verb::Next, 3), DAMAGE);
    node.select().await.run("FETCH 1 BODY[]").await;

    let mut imap = node.select().await;
    fail_only(&node, At::Nth(Verb::Next, 3), DAMAGE);
    let reply = imap.run("FETCH 1 RFC822.HEADER").await;

    reply.assert_no("CORRUPTION");
    assert!(reply.literals().is_empty());
}

#[tokio::test]
async fn a_refused_message_arrives_again_once_when_it_can_be_read() {
    let node = TestNode::with_mail(&["one", "two"]).await;
    let mut first = node.select().await;
    first.ok("STORE 1 FLAGS \\Flagged").await;
    fail_only(&node, At::Nth(Verb::Open, 1), MISSING_KEY);
    first
        .run("FETCH 1:2 BODY.PEEK[]")
        .await
        .assert_no("CORRUPTION");
    let uids_later = async |minutes| {
        node.clock.advance(Duration::from_mins(minutes));
        node.select()
            .await
            .ok("UID SEARCH ALL")
            .await
            .lines()
            .concat()
    };

    fail_only(&node, At::Every(Verb::Open), MISSING_KEY);
    assert_eq!(uids_later(10).await, "* SEARCH 1 2");
    node.script.restart();
    assert_eq!(uids_later(1).await, "* SEARCH 1 2");
    assert_eq!(uids_later(9).await, "* SEARCH 2 3");

    let reply = first.ok("UID FETCH 3 (FLAGS BODY.PEEK[])").await;
    assert_eq!(reply.literals(), [message("one")]);
    assert_eq!(reply.count_lines_with("UID 3 FLAGS (\\Flagged)"), 1);
    assert_eq!(reply.count_lines_with("* 1 EXPUNGE"), 1);
    assert_eq!(uids_later(10).await, "* SEARCH 2 3");
}

#[tokio::test]
async fn an_outage_within_a_literal_closes_the_connection_and_condemns_no_message() {
    let (node, text) = with_large_mail().await;
    let mut imap = node.select().await;
    fail_only(&node, At::Nth(Verb::Next, 2), OUTAGE);

    assert!(imap.run("FETCH 1 BODY[]").await.is_cut_off);

    assert_eq!(imap.close_reason, Some(CloseReason::Fault));
    assert_eq!(node.stored().await[0].flags, "");
    node.script.restart();
    let reply = node.select().await.ok("FETCH 1 BODY[]").await;
    assert_eq!(reply.literals(), [text]);
    assert_eq!(node.script.operations_of(Verb::Open), 1);
}

#[tokio::test]
async fn search_treats_a_damaged_message_as_empty() {
    let node = with_damaged_mail().await;
    let mut imap = node.select().await;

    for (keys, result) in [
        ("BODY text", "* SEARCH 2"),
        ("NOT BODY text", "* SEARCH 1"),
        ("UNSEEN", "* SEARCH 1 2"),
    ] {
        assert_eq!(imap.ok(&format!("SEARCH {keys}")).await.lines(), [result]);
    }
}

#[tokio::test]
async fn search_finds_what_comes_before_the_damage() {
    let (node, _) = with_large_mail().await;
    let mut imap = node.select().await;
    fail_only(&node, At::Nth(Verb::Next, 3), DAMAGE);

    let reply = imap.ok("SEARCH SUBJECT large NOT BODY \"The end\"").await;

    assert_eq!(reply.lines(), ["* SEARCH 1"]);
}

#[tokio::test]
async fn a_damaged_message_can_be_expunged_but_neither_copied_nor_moved() {
    let node = with_damaged_mail().await;
    let mut imap = node.select().await;

    for command in ["COPY 1:2 INBOX", "MOVE 1:2 INBOX"] {
        imap.run(command).await.assert_no("CORRUPTION");
        assert_eq!(imap.ok("UID SEARCH ALL").await.lines(), ["* SEARCH 1 2"]);
    }

    imap.ok("STORE 1 +FLAGS \\Deleted").await;
    assert_eq!(imap.ok("EXPUNGE").await.lines(), ["* 1 EXPUNGE"]);
    assert_eq!(node.count().await, 1);
}

#[tokio::test]
async fn a_repaired_message_is_served_again_by_both_protocols() {
    for fault in [DAMAGE, MISSING_KEY] {
        let (node, text) = with_large_mail().await;
        let mut imap = node.select().await;
        fail_only(&node, At::Every(Verb::Open), fault);
        imap.run("FETCH 1 BODY[]").await.assert_no("CORRUPTION");

        node.script.restart();

        assert_eq!(imap.ok("FETCH 1 BODY[]").await.literals(), [text]);
        let status = node.pop3().await.send("STAT\r\n").await;
        assert!(status.starts_with("+OK 2 "), "{status}");
    }
}

#[tokio::test]
async fn pop3_leaves_out_the_damage_that_imap_has_found() {
    let node = with_damaged_mail().await;

    node.select().await.run("FETCH 1 BODY[]").await;

    assert_eq!(node.pop3().await.send("STAT\r\n").await, "+OK 1 38\r\n");
    let report = node.services.live_status.unreadable_mail().await.unwrap();
    assert_eq!(report.addresses, ["bob@here.example"]);
}

#[tokio::test]
async fn imap_sends_no_text_of_a_message_in_which_pop3_has_found_damage() {
    let (node, _) = with_large_mail().await;
    fail_only(&node, At::Nth(Verb::Next, 3), DAMAGE);
    node.pop3().await.send("RETR 1\r\n").await;

    let mut imap = node.select().await;
    fail_only(&node, At::Nth(Verb::Next, 3), DAMAGE);

    imap.run("FETCH 1 BODY[]").await.assert_no("CORRUPTION");
}

#[tokio::test]
async fn damage_in_another_folder_is_remembered_and_reported_until_that_message_is_gone() {
    let (node, _) = with_large_mail().await;
    let mut imap = node.select().await;
    for command in ["MOVE 1:2 Archive", "SELECT Archive"] {
        imap.ok(command).await;
    }
    let reported = async || {
        node.services
            .live_status
            .unreadable_mail()
            .await
            .unwrap()
            .total
    };

    fail_only(&node, At::Nth(Verb::Next, 3), DAMAGE);
    assert!(imap.run("FETCH 1:* BODY[]").await.is_cut_off);
    node.pop3().await;
    assert_eq!(reported().await, 1);

    let mut imap = node.select().await;
    imap.ok("SELECT Archive").await;
    fail_only(&node, At::Nth(Verb::Next, 3), DAMAGE);
    let reply = imap.run("FETCH 1:* BODY[]").await;
    assert_eq!(reply.literals(), [message("sound")]);

    imap.ok("STORE 1 FLAGS \\Deleted").await;
    imap.ok("EXPUNGE").await;
    assert_eq!(reported().await, 0);
}
