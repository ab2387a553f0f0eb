//! Searches take turns, and read no more than they need.

use std::cell::RefCell;
use std::time::Duration;

use cassmail_faulty_store::{At, Side, Verb};
use futures_util::future::join_all;

use crate::connection::let_others_work;
use crate::node::{TestNode, create_account, message, numbered_lines};

const SEARCH: &str = "SEARCH BODY text";

#[tokio::test]
async fn many_searches_of_one_account_do_not_delay_another_account() {
    let node = TestNode::with_mail(&["one"]).await;
    let carol = create_account(&node.services, "carol").await;
    node.deliver_to(carol, &message("one")).await.unwrap();
    let slow_read = node.script.hold(At::Nth(Verb::Open, 1), Side::Before);
    let of_bob = join_all((0..6).map(|_| async { node.select().await.ok(SEARCH).await }));
    let of_carol = async {
        let_others_work().await;
        node.select_as("carol").await.ok(SEARCH).await;
        assert_eq!(node.script.operations_of(Verb::Open), 2);
        slow_read.open();
    };

    let (replies, ()) = tokio::join!(of_bob, of_carol);

    assert!(replies.iter().all(|reply| reply.lines() == ["* SEARCH 1"]));
}

#[tokio::test]
async fn a_short_search_waits_only_one_slice_for_long_ones_that_have_all_slots() {
    let node = TestNode::with_mail(&["one"]).await;
    let users = ["ann", "carol", "dave", "eve", "bob"];
    for user in &users[..4] {
        let account = create_account(&node.services, user).await;
        for _ in 0..20 {
            node.deliver_to(account, &message("many")).await.unwrap();
        }
    }

    let slow_reads = node.script.hold(At::Every(Verb::Open), Side::Before);
    let finished = RefCell::new(Vec::new());
    let search = async |user| {
        let reply = node.select_as(user).await.ok(SEARCH).await;
        let matches = reply.lines()[0].split(' ').skip(2).count();
        finished.borrow_mut().push(matches);
    };
    let end_slice = async {
        let_others_work().await;
        assert_eq!(node.script.operations_of(Verb::Open), 4);
        node.clock.advance(Duration::from_secs(1));
        slow_reads.open();
    };

    tokio::join!(join_all(users.map(search)), end_slice);

    assert_eq!(finished.take(), [1, 20, 20, 20, 20]);
}

#[tokio::test]
async fn a_search_reads_only_what_can_change_its_result() {
    let node = TestNode::with_mail(&["small"]).await;
    node.deliver(&(message("large") + &numbered_lines(600_000)))
        .await;
    let mut imap = node.select().await;

    for (keys, pieces) in [
        ("UNSEEN LARGER 1000", 0),
        ("LARGER 1000 SUBJECT large", 1),
        ("2 NOT BODY absent", 3),
    ] {
        node.script.restart();
        let reply = imap.ok(&format!("SEARCH {keys}")).await;
        assert_eq!(reply.lines(), ["* SEARCH 2"]);
        assert_eq!(node.script.operations_of(Verb::Next), pieces, "{keys}");
    }
}
