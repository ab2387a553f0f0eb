//! IDLE: what wakes a waiting session.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use cassmail_faulty_store::{At, Verb};
use cassmail_mail::Clock as _;
use cassmail_wire::{Handler as _, ProtocolSession as _};

use crate::connection::Imap;
use crate::node::{OUTAGE, TestNode, create_account, message};

#[derive(Default)]
struct Alarm(AtomicBool);

impl Wake for Alarm {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// Asserts that a change wakes the task of an idling session, which then sends this response.
async fn assert_wakes<T>(imap: &mut Imap, change: impl Future<Output = T>, response: &str) {
    let alarm = Arc::new(Alarm::default());
    let waker = Waker::from(Arc::clone(&alarm));
    let changed = imap.handler.poll_changed(&mut Context::from_waker(&waker));
    assert!(changed.is_pending());

    change.await;

    assert!(alarm.0.load(Ordering::SeqCst), "{response}");
    assert_eq!(imap.listen().await.lines(), [response]);
}

#[tokio::test]
async fn idle_wakes_on_a_delivery_on_flags_and_on_a_removal_by_either_protocol() {
    let folder = tempfile::tempdir().unwrap();

    for node in TestNode::on_each_store(folder.path()).await {
        let mut other = node.select().await;
        let imap = &mut node.select().await;
        imap.run("IDLE").await;

        assert_wakes(imap, node.deliver(&message("one")), "* 1 EXISTS").await;
        assert_wakes(imap, node.deliver(&message("two")), "* 2 EXISTS").await;
        let store = other.ok("UID STORE 2 +FLAGS \\Deleted");
        assert_wakes(imap, store, "* 2 FETCH (UID 2 FLAGS (\\Deleted))").await;
        assert_wakes(imap, other.ok("EXPUNGE"), "* 2 EXPUNGE").await;
        let mut pop3 = node.pop3().await;
        assert_wakes(imap, pop3.send("DELE 1\r\nQUIT\r\n"), "* 1 EXPUNGE").await;

        assert!(imap.send("DONE\r\n").await.starts_with("a OK "));
        node.store.close().await.unwrap();
    }
}

#[tokio::test]
async fn mail_for_another_account_costs_an_idling_session_nothing() {
    let node = TestNode::new().await;
    let carol = create_account(&node.services, "carol").await;
    let mut imap = node.select().await;
    imap.run("IDLE").await;
    node.script.restart();

    node.deliver_to(carol, &message("one")).await.unwrap();

    assert_eq!(imap.send("").await, "");
    assert_eq!(node.script.operations(), 0);
}

#[tokio::test]
async fn news_that_an_outage_has_hidden_come_with_the_next_keepalive() {
    let node = TestNode::new().await;
    let mut imap = node.select().await;
    imap.run("IDLE").await;
    node.script.restart();
    node.script.fail(At::Nth(Verb::Refresh, 1), OUTAGE);

    node.deliver(&message("one")).await;
    assert_eq!(imap.send("").await, "");

    node.clock.advance(Duration::from_mins(2));
    imap.session.tick(node.clock.now());
    assert_eq!(
        imap.listen().await.lines(),
        ["* OK still here", "* 1 EXISTS"]
    );
}
