//! Reads large messages in parts, from a store that reads only from their beginning.

use std::sync::Arc;

use cassmail_faulty_store::{At, Side, Verb};
use cassmail_store_embedded::{Embedded, Options};
use cassmail_wire::Handler as _;

use crate::connection::append;
use crate::node::{TestNode, message, numbered_lines};

const MIB: usize = 1024 * 1024;

const HEADER: &str = "Subject: parts\r\nContent-Type: multipart/mixed; boundary=cut\r\n\r\n";

fn multipart(parts: &[&str]) -> String {
    let parts = parts.join("\r\n--cut\r\n\r\n");
    format!("{HEADER}--cut\r\n\r\n{parts}\r\n--cut--\r\n")
}

#[tokio::test]
async fn sequential_partial_fetches_do_not_open_the_message_again() {
    let attachment = numbered_lines(MIB);
    let text = multipart(&["first", &attachment]);

    // The place of a part is known only after the whole message was read once.
    for (section, expected, reads) in [("", &text, 1), ("2", &attachment, 2)] {
        let node = TestNode::new().await;
        node.deliver(&text).await;
        let mut imap = node.select().await;
        node.script.restart();

        let mut fetched = String::new();
        for offset in (0..expected.len()).step_by(50_000) {
            let command = format!("UID FETCH 1 BODY.PEEK[{section}]<{offset}.50000>");
            fetched += imap.ok(&command).await.literals()[0];
        }

        assert!(fetched == *expected);
        assert_eq!(node.script.operations_of(Verb::Open), reads);
        imap.ok("NOOP").await;
        assert_eq!(imap.handler.buffered(), 0);
    }
}

#[tokio::test]
async fn the_sections_of_a_small_message_need_one_read() {
    let node = TestNode::new().await;
    node.deliver(&multipart(&["first", "second"])).await;
    let mut imap = node.select().await;
    node.script.restart();

    let reply = imap
        .ok("FETCH 1 (BODYSTRUCTURE BODY[2] BODY[1] BODY[HEADER])")
        .await;

    assert_eq!(reply.literals(), ["second", "first", HEADER]);
    assert_eq!(node.script.operations_of(Verb::Open), 1);
}

#[tokio::test]
async fn a_message_of_5_mib_has_its_sections_in_any_order() {
    let lines = numbered_lines(5 * MIB);
    let (first, second) = lines.split_at(3 * MIB);
    let text = multipart(&[first, second, "last"]);
    let folder = tempfile::tempdir().unwrap();
    let embedded = Embedded::open(&Options::small(folder.path())).unwrap();
    let nodes = [
        TestNode::new().await,
        TestNode::over(Arc::new(embedded)).await,
    ];

    for node in nodes {
        let mut imap = node.select().await;
        imap.ok(&append("", &text)).await;

        let sections = "BODY[3] BODY[2] BODY[HEADER] BODY[1]<2000000.70> BODY[] BODY[1]<5.70>";
        let reply = imap.ok(&format!("FETCH 1 ({sections})")).await;

        let expected = [
            "last",
            second,
            HEADER,
            &first[2_000_000..][..70],
            &text,
            &first[5..75],
        ];
        assert!(reply.literals() == expected, "{:?}", reply.lines());
        assert!(imap.handler.buffered() < MIB);
        node.store.close().await.unwrap();
    }
}

#[tokio::test]
async fn a_message_that_is_expunged_while_it_is_sent_arrives_whole() {
    let node = TestNode::new().await;
    let text = message("large") + &numbered_lines(MIB);
    node.deliver(&text).await;
    let mut imap = node.select().await;
    let mut other = node.select().await;
    other.ok("STORE 1 +FLAGS \\Deleted").await;
    let slow_read = node.script.hold(At::Nth(Verb::Next, 2), Side::Before);
    let expunge = async {
        slow_read.reached().await;
        other.ok("EXPUNGE").await;
        slow_read.open();
    };

    let (reply, ()) = tokio::join!(imap.ok("UID FETCH 1 BODY[]"), expunge);

    assert!(reply.literals() == [text]);
    assert_eq!(reply.lines().last(), Some(&"* 1 EXPUNGE"));
}
