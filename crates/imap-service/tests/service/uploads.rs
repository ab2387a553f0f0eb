//! APPEND: uploads that overlap, arrive in pieces, or are given up.

use cassmail_wire::ProtocolSession as _;
use futures_util::future::join_all;

use crate::connection::append;
use crate::node::{TestNode, message};
use crate::reply::{Reply, between};

fn appended_uid(reply: &Reply) -> usize {
    let code = between(&reply.completion, "[APPENDUID ", "]").unwrap();
    code.split_once(' ').unwrap().1.parse().unwrap()
}

#[tokio::test]
async fn parallel_appends_get_ascending_uids_that_name_their_messages() {
    let node = TestNode::new().await;
    let upload = async |session: usize| {
        let mut imap = node.select().await;
        imap.after_answer = Box::new(move || session);

        let mut uploads = Vec::new();
        for number in 0..10 {
            let text = message(&format!("{number} of {session}"));
            uploads.push((appended_uid(&imap.ok(&append("", &text)).await), text));
        }
        assert!(uploads.is_sorted());
        uploads
    };

    let mut uploads = join_all((1..=5).map(upload)).await.concat();

    uploads.sort();
    let (uids, texts): (Vec<_>, Vec<_>) = uploads.into_iter().unzip();
    assert_eq!(uids, (1..=50).collect::<Vec<_>>());
    let reply = node.select().await.ok("UID FETCH 1:* BODY[]").await;
    assert_eq!(reply.literals(), texts);
}

#[tokio::test]
async fn an_upload_that_began_first_and_ends_last_gets_the_higher_uid() {
    let node = TestNode::new().await;
    let mut slow = node.select().await;
    slow.send("a APPEND INBOX {4+}\r\nsl").await;

    let fast = node.select().await.ok(&append("", "fast")).await;
    let last = Reply::parse(&slow.send("ow\r\n").await);

    assert_eq!([&fast, &last].map(appended_uid), [1, 2]);
    assert_eq!(
        slow.ok("FETCH 1:2 BODY[]").await.literals(),
        ["fast", "slow"]
    );
}

#[tokio::test]
async fn line_ends_become_crlf_also_if_each_byte_arrives_alone() {
    let node = TestNode::new().await;
    let mut imap = node.select().await;

    for letter in format!("a {}\r\n", append("", "A: b\r\n\nc\r\r\n\n")).chars() {
        imap.send(&letter.to_string()).await;
    }

    assert_eq!(node.stored().await[0].text, "A: b\r\n\r\nc\r\r\n\r\n");
}

#[tokio::test]
async fn an_upload_that_is_cut_off_or_longer_than_announced_leaves_nothing() {
    for input in [
        "a APPEND INBOX {4+}\r\nte",
        "a APPEND INBOX {4+}\r\ntext and more\r\n",
    ] {
        let node = TestNode::new().await;
        let mut imap = node.select().await;

        imap.send(input).await;
        imap.session.peer_closed();
        imap.listen().await;

        assert!(imap.close_reason.is_some());
        assert_eq!(node.count().await, 0);
    }
}
