//! POP3 and IMAP on the same mailbox.

use crate::connection::{Pop3, append};
use crate::node::{TestNode, message};
use crate::reply::number_after;

/// Returns a message, after checking its size against that of LIST.
async fn retrieve(pop3: &mut Pop3, number: usize) -> String {
    let listed = pop3.send(&format!("LIST {number}\r\n")).await;
    let size = number_after(&listed, &format!("+OK {number} ")).unwrap();

    let reply = pop3.send(&format!("RETR {number}\r\n")).await;
    let (_, text) = reply.split_once("\r\n").unwrap();
    let text = text
        .strip_suffix(".\r\n")
        .unwrap()
        .replace("\r\n..", "\r\n.");
    assert_eq!(text.len(), size as usize, "{text:?}");
    text
}

#[tokio::test]
async fn list_has_the_size_that_retr_sends_for_appended_copied_and_moved_mail() {
    for text in [
        "From: J\u{f6}rg <j\u{f6}rg@far.example>\r\nSubject: Gr\u{fc}\u{df}e\r\n\r\ntext\r\n",
        "Subject: bare\n\none\n.\ntwo\n",
        "Subject: Gr\u{fc}\u{df}e\n\nboth\n",
    ] {
        let node = TestNode::new().await;
        let mut imap = node.select().await;
        for command in [
            &append("", text),
            "COPY 1 INBOX",
            "COPY 1 INBOX",
            "MOVE 3 INBOX",
        ] {
            imap.ok(command).await;
        }

        let stored = text.replace("\r\n", "\n").replace('\n', "\r\n");
        let reply = imap.ok("FETCH 1:3 (RFC822.SIZE BODY[])").await;
        assert_eq!(reply.literals(), [&stored; 3]);
        let size = format!("RFC822.SIZE {} ", stored.len());
        assert_eq!(reply.count_lines_with(&size), 3);

        let mut pop3 = node.pop3().await;
        for number in 1..=3 {
            assert!(retrieve(&mut pop3, number).await.is_ascii());
        }
    }
}

#[tokio::test]
async fn pop3_can_send_an_appended_message_that_lacks_its_last_line_end() {
    let node = TestNode::new().await;
    let text = "Subject: open\r\n\r\nno line end";
    node.select().await.ok(&append("", text)).await;

    let reply = node.pop3().await.send("RETR 1\r\n").await;

    assert!(reply.ends_with(&format!("{text}\r\n.\r\n")), "{reply:?}");
}

#[tokio::test]
async fn pop3_neither_sets_flags_nor_hides_mail_that_is_marked_as_deleted() {
    let node = TestNode::with_mail(&["one"]).await;
    node.select().await.ok("STORE 1 +FLAGS \\Deleted").await;

    let mut pop3 = node.pop3().await;
    assert_eq!(retrieve(&mut pop3, 1).await, message("one"));
    pop3.send("QUIT\r\n").await;

    assert_eq!(node.stored().await[0].flags, "\\Deleted");
}

#[tokio::test]
async fn quit_does_not_remove_a_message_that_was_moved_after_its_dele() {
    let node = TestNode::with_mail(&["one"]).await;
    let mut pop3 = node.pop3().await;
    pop3.send("DELE 1\r\n").await;

    node.select().await.ok("MOVE 1 INBOX").await;

    assert!(pop3.send("QUIT\r\n").await.starts_with("+OK"));
    assert_eq!(node.count().await, 1);
}
