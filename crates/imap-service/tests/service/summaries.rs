//! Cached summaries spare reads of bodies, and change no answer.

use std::sync::Arc;

use cassmail_faulty_store::{At, Side, Verb};
use cassmail_store::MemoryStore;
use cassmail_wire::Handler as _;

use crate::connection::let_others_work;
use crate::node::{OUTAGE, TestNode, message, numbered_lines};

const INDEX: &str = "FETCH 1:* (ENVELOPE BODYSTRUCTURE BODY.PEEK[HEADER.FIELDS (Subject)])";

/// Runs a command in a new session, and lets its writes end. The script counts only its operations.
async fn run(node: &TestNode, command: &str) -> String {
    let mut imap = node.select().await;
    node.script.restart();
    let output = imap.send(&format!("a {command}\r\n")).await;
    let_others_work().await;
    assert_eq!(imap.handler.buffered(), 0);
    output
}

#[tokio::test]
async fn a_thousand_summaries_take_ten_writes_and_ten_reads() {
    let node = TestNode::with_mail(&["many"; 1000]).await;

    let first = run(&node, INDEX).await;
    assert_eq!(node.script.operations_of(Verb::Open), 1000);
    assert_eq!(node.script.operations_of(Verb::CacheSummaries), 10);

    assert!(run(&node, INDEX).await == first);
    assert_eq!(node.script.operations_of(Verb::Open), 0);
    assert_eq!(node.script.operations_of(Verb::Summaries), 10);
    assert_eq!(node.script.operations_of(Verb::CacheSummaries), 0);

    run(&node, "SEARCH SUBJECT many").await;
    assert_eq!(node.script.operations_of(Verb::Open), 0);
    assert_eq!(node.script.operations_of(Verb::Summaries), 10);
}

#[tokio::test]
async fn each_store_gives_the_same_answers_from_its_summaries() {
    let folder = tempfile::tempdir().unwrap();
    let [in_memory, embedded] = TestNode::on_each_store(folder.path()).await;
    for text in [
        message("one"),
        format!("Received: by a\r\n{}", message("two")),
    ] {
        in_memory.deliver(&text).await;
        embedded.deliver(&text).await;
    }

    for (command, reads) in [
        ("SEARCH SUBJECT two", 2),
        ("SEARCH NOT SUBJECT two", 0),
        ("SORT (REVERSE SUBJECT) UTF-8 ALL", 0),
        ("SEARCH HEADER Received a", 2),
        (INDEX, 2),
        (INDEX, 0),
        (
            "FETCH 1:* (BODY BODY.PEEK[HEADER.FIELDS (Received)] BODY.PEEK[1])",
            2,
        ),
    ] {
        assert_eq!(
            run(&in_memory, command).await,
            run(&embedded, command).await
        );
        assert_eq!(
            embedded.script.operations_of(Verb::Open),
            reads,
            "{command}"
        );
    }
    embedded.store.close().await.unwrap();
}

#[tokio::test]
async fn a_fetch_of_the_header_reads_no_more_for_its_summary() {
    let node = TestNode::new().await;
    node.deliver(&(message("large") + &numbered_lines(600_000)))
        .await;

    for (items, pieces) in [("ENVELOPE", 1), ("ENVELOPE", 0), ("BODY", 3), ("FULL", 0)] {
        run(&node, &format!("FETCH 1 {items}")).await;
        assert_eq!(node.script.operations_of(Verb::Next), pieces, "{items}");
    }
}

#[tokio::test]
async fn a_search_reads_only_the_messages_that_their_summaries_leave_open() {
    let node = TestNode::with_mail(&["one", "two", "three"]).await;

    for (keys, result, reads) in [
        ("SUBJECT two", "2", 3),
        ("SUBJECT three", "3", 0),
        ("SUBJECT t BODY three", "3", 2),
        ("OR SUBJECT t BODY one", "1 2 3", 1),
    ] {
        let output = run(&node, &format!("SEARCH {keys}")).await;
        assert_eq!(output.lines().next().unwrap(), format!("* SEARCH {result}"));
        assert_eq!(node.script.operations_of(Verb::Open), reads, "{keys}");
    }
}

#[tokio::test]
async fn a_failing_cache_changes_no_answer() {
    let node = TestNode::with_mail(&["one", "two"]).await;

    for command in [INDEX, "SEARCH SUBJECT two"] {
        let expected = run(&node, command).await;
        let mut imap = node.select().await;
        node.script.fail(At::Every(Verb::Summaries), OUTAGE);
        node.script.fail(At::Every(Verb::CacheSummaries), OUTAGE);

        assert_eq!(imap.send(&format!("a {command}\r\n")).await, expected);
    }
}

#[tokio::test]
async fn writes_that_hang_delay_no_answer_and_do_not_pile_up() {
    let node = TestNode::with_mail(&["one"]).await;
    let mut imap = node.select().await;
    let _hanging = node
        .script
        .hold(At::Every(Verb::CacheSummaries), Side::Before);

    for _ in 0..40 {
        imap.ok(INDEX).await;
    }

    let_others_work().await;
    assert_eq!(node.script.operations_of(Verb::CacheSummaries), 32);
}

#[tokio::test]
async fn the_summary_of_a_message_that_is_known_to_be_damaged_is_not_used() {
    let store = Arc::new(MemoryStore::new());
    let node = TestNode::over(store.clone()).await;
    node.deliver(&message("damaged")).await;
    run(&node, INDEX).await;
    store.damage_bodies();
    let mut imap = node.select().await;

    imap.run("FETCH 1 BODY[]").await.assert_no("CORRUPTION");

    imap.run(INDEX).await.assert_no("CORRUPTION");
    assert_eq!(
        imap.ok("SEARCH SUBJECT damaged").await.lines(),
        ["* SEARCH"]
    );
}
