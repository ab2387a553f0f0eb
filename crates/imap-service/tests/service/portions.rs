//! Commands on more messages than fit into one portion.

use cassmail_faulty_store::{At, Side, Verb};

use crate::node::{TestNode, message, numbered_lines};

/// More than the largest portion of any command.
const COUNT: usize = 1050;

async fn with_many() -> TestNode {
    TestNode::with_mail(&vec!["many"; COUNT]).await
}

#[tokio::test]
async fn fetch_and_search_reach_each_message_once() {
    let node = with_many().await;
    let mut imap = node.select().await;

    let reply = imap.ok("FETCH 1:* BODY[]").await;

    assert_eq!(reply.literals(), vec![message("many"); COUNT]);
    assert_eq!(reply.responses.len(), COUNT);
    let numbers: Vec<_> = (1..=COUNT).map(|number| number.to_string()).collect();
    let reply = imap.ok("SEARCH SEEN SUBJECT many").await;
    assert_eq!(reply.lines(), [format!("* SEARCH {}", numbers.join(" "))]);
}

#[tokio::test]
async fn store_and_expunge_reach_each_message_and_other_sessions_learn_of_all() {
    let node = with_many().await;
    let mut imap = node.select().await;
    let mut other = node.select().await;

    // With this keyword, the responses do not fit into one buffer either.
    let keyword = "k".repeat(60);
    let stored = imap
        .ok(&format!("STORE 1:* +FLAGS (\\Deleted {keyword})"))
        .await;
    for reply in [stored, other.ok("NOOP").await] {
        assert_eq!(reply.count_lines_with(" FETCH (UID "), COUNT);
    }

    for reply in [imap.ok("EXPUNGE").await, other.ok("NOOP").await] {
        assert_eq!(reply.lines(), vec!["* 1 EXPUNGE"; COUNT]);
    }
    assert_eq!(node.count().await, 0);
}

#[tokio::test]
async fn expunge_spares_a_message_that_is_undeleted_before_its_portion() {
    let node = with_many().await;
    let mut imap = node.select().await;
    let mut other = node.select().await;
    imap.ok("STORE 1:* +FLAGS.SILENT \\Deleted").await;
    let first_portion = node.script.hold(At::Every(Verb::Remove), Side::Before);
    let undelete = async {
        first_portion.reached().await;
        let store = other.ok("STORE * -FLAGS \\Deleted");
        tokio::join!(biased; store, async { first_portion.open() });
    };

    tokio::join!(imap.ok("EXPUNGE"), undelete);

    let reply = imap.ok("UID SEARCH ALL").await;
    assert_eq!(reply.lines(), [format!("* SEARCH {COUNT}")]);
}

#[tokio::test]
async fn copy_and_move_keep_the_order_and_name_all_copies() {
    let node = TestNode::new().await;
    let texts: Vec<_> = (0..250)
        .map(|number| message(&number.to_string()))
        .collect();
    for text in &texts {
        node.deliver(text).await;
    }
    let mut imap = node.select().await;

    let copied = imap.ok("COPY 1:* INBOX").await;
    assert!(copied.completion.contains(" 1:250 251:500] "));

    let moved = imap.ok("UID MOVE 251:* INBOX").await;
    for uids in ["251:350 501:600]", "351:450 601:700]", "451:500 701:750]"] {
        assert_eq!(moved.count_lines_with(uids), 1);
    }
    assert_eq!(imap.ok("UID FETCH 251:* BODY[]").await.literals(), texts);
}

#[tokio::test]
async fn a_portion_of_large_messages_ends_after_16_mib() {
    let node = TestNode::new().await;
    let text = numbered_lines(1024 * 1024).repeat(8);
    for _ in 0..3 {
        node.deliver(&text).await;
    }

    let reply = node.select().await.ok("MOVE 1:3 INBOX").await;

    for uids in [" 1:2 4:5]", " 3 6]"] {
        assert_eq!(reply.count_lines_with(uids), 1, "{reply:?}");
    }
    assert!(node.stored().await.iter().all(|stored| stored.text == text));
}
