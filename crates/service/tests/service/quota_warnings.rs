//! The warning to a user whose mailbox is nearly full.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script};
use cassmail_mail::{Clock as _, UnixTime};
use cassmail_store::directory::SelfService;
use cassmail_store::traces::{EventKind, TraceKey, TraceQuery};
use cassmail_store::{ErrorKind, MemoryStore, Reason};

use crate::node::{TestNode, address};
use crate::quota::{limit, messages, octets, stores};

const BOB: &str = "bob@here.example";
const DAY: Duration = Duration::from_hours(24);

/// A node that warns, on which Bob may have fifty messages.
async fn warning_node(store: MemoryStore, script: &Script) -> TestNode {
    let store = Arc::new(FaultyStore::new(Arc::new(store), script));
    let node = TestNode::adjusted_over(store, |options| options.quotas.warns_users = true).await;
    limit(&node, BOB, messages(50)).await;
    node
}

async fn deliver(node: &TestNode, count: usize) {
    for _ in 0..count {
        node.deliver(&[BOB], "Subject: hello\r\n\r\n").await;
    }
}

/// Delivers messages, and returns all warnings that Bob has then.
async fn warnings_after(node: &TestNode, count: usize) -> Vec<String> {
    deliver(node, count).await;
    node.smtp_service.send_quota_warnings().await;

    let mut texts = node.maildrop(BOB).await;
    texts.retain(|text| text.contains("Leave messages on the server"));
    texts
}

#[tokio::test]
async fn a_mailbox_is_warned_at_90_percent_and_again_after_a_week() {
    for store in stores() {
        let script = Script::new();
        let node = warning_node(store, &script).await;
        deliver(&node, 44).await;
        let operations = script.operations();
        node.smtp_service.send_quota_warnings().await;
        assert_eq!(script.operations(), operations);

        let warnings = warnings_after(&node, 1).await;
        assert!(warnings[0].contains("\r\nSubject: Your mailbox is 90 % full\r\n"));

        let other = TestNode::adjusted_beside(&node, |options| options.quotas.warns_users = true);
        other.advance(6 * DAY);
        assert_eq!(warnings_after(&other, 1).await.len(), 1);
        other.advance(DAY);
        assert_eq!(warnings_after(&other, 1).await.len(), 2);
    }
}

#[tokio::test]
async fn a_mailbox_above_a_lowered_quota_is_warned_once() {
    for store in stores() {
        let node = warning_node(store, &Script::new()).await;
        deliver(&node, 5).await;
        limit(&node, BOB, messages(3)).await;

        for _ in 0..3 {
            assert_eq!(warnings_after(&node, 1).await.len(), 1);
            node.advance(8 * DAY);
        }
    }
}

#[tokio::test]
async fn after_a_fault_at_any_step_the_next_message_brings_one_warning() {
    for step in 0..8 {
        let script = Script::new();
        let node = warning_node(MemoryStore::shared(), &script).await;
        deliver(&node, 45).await;

        let fault = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
        script.fail(At::Operation(script.operations() + step), fault);
        node.smtp_service.send_quota_warnings().await;
        script.restart();

        assert_eq!(warnings_after(&node, 1).await.len(), 1, "step {step}");
    }
}

#[tokio::test]
async fn without_the_setting_nobody_is_warned() {
    let node = TestNode::build().await;
    limit(&node, BOB, messages(3)).await;

    assert!(warnings_after(&node, 4).await.is_empty());
}

#[tokio::test]
async fn a_warning_does_not_take_the_last_place_of_a_mailbox() {
    for store in stores() {
        let node = warning_node(store, &Script::new()).await;
        limit(&node, BOB, messages(10)).await;

        assert!(warnings_after(&node, 9).await.is_empty());
        assert_eq!(warnings_after(&node, 1).await.len(), 1);
        assert_eq!(node.maildrop(BOB).await.len(), 11);
    }
}

/// A message of a little more than this many KiB.
fn message_of(kib: usize) -> String {
    let line = "x".repeat(126) + "\r\n";
    format!("Subject: scan\r\n\r\n{}", line.repeat(8 * kib))
}

/// A node that warns, on which Bob has used 80 of his 100 KiB.
async fn node_at_80_percent(store: MemoryStore) -> TestNode {
    let node = warning_node(store, &Script::new()).await;
    limit(&node, BOB, octets(100 * 1024)).await;
    node.deliver(&[BOB], &message_of(80)).await;
    node
}

async fn warned_at(node: &TestNode) -> Option<u64> {
    let administration = &node.administration;
    let account = administration.account_status(&address(BOB)).await.unwrap();
    administration.quota_warned_at(&account).await.unwrap()
}

#[tokio::test]
async fn a_message_that_is_deferred_below_90_percent_causes_one_warning() {
    let declared = format!(
        "EHLO client.example\r\nMAIL FROM:<a@far.example> SIZE=30720\r\nRCPT TO:<{BOB}>\r\nQUIT\r\n"
    );

    for is_declared in [false, true] {
        for store in stores() {
            let node = node_at_80_percent(store).await;
            let first_attempt_at = node.clock.wall().as_secs();
            assert!(warnings_after(&node, 0).await.is_empty());
            assert_eq!(warned_at(&node).await, None);

            for _ in 0..3 {
                let replies = if is_declared {
                    node.mx(declared.as_bytes()).await
                } else {
                    node.deliver(&[BOB], &message_of(30)).await
                };
                assert!(replies.contains("\r\n452 4.2.2 "), "{replies}");

                let warnings = warnings_after(&node, 0).await;
                assert_eq!(warnings.len(), 1);
                for part in ["is 80 % full", " KiB of 100 KiB\r\n", "new message of 30"] {
                    assert!(warnings[0].contains(part), "{part}: {}", warnings[0]);
                }
                assert_eq!(warned_at(&node).await, Some(first_attempt_at));
                node.advance(8 * DAY);
            }
        }
    }
}

#[tokio::test]
async fn a_warning_below_90_percent_does_not_hold_back_the_one_at_90_percent() {
    for store in stores() {
        let node = node_at_80_percent(store).await;
        for _ in 0..2 {
            node.deliver(&[BOB], &message_of(30)).await;
            let warnings = warnings_after(&node, 1).await;
            assert_eq!(warnings.len(), 1);
            assert!(warnings[0].contains("Subject: A new message did not fit"));
        }

        node.deliver(&[BOB], &message_of(10)).await;
        assert_eq!(warnings_after(&node, 0).await.len(), 2);
        assert_eq!(warnings_after(&node, 1).await.len(), 2);
    }
}

#[tokio::test]
async fn a_message_that_would_never_fit_or_was_delivered_anyway_causes_no_warning() {
    for store in stores() {
        let node = node_at_80_percent(store).await;
        let replies = node.deliver(&[BOB], &message_of(101)).await;
        assert!(replies.contains("\r\n552 "), "{replies}");

        // Carol has room, so that the alias accepts the recipient.
        let members = vec![address(BOB), address("carol@here.example")];
        let alias = address("team@here.example");
        node.administration
            .add_alias(&alias, members)
            .await
            .unwrap();
        let input = format!(
            "EHLO client.example\r\nMAIL FROM:<a@far.example> SIZE=30720\r\nRCPT TO:<{alias}>\r\n\
             DATA\r\nSubject: small\r\n\r\n.\r\nQUIT\r\n"
        );
        let replies = node.mx(input.as_bytes()).await;
        assert!(replies.contains("\r\n250 2.0.0 "), "{replies}");

        assert!(warnings_after(&node, 0).await.is_empty());
    }
}

#[tokio::test]
async fn a_warning_leads_to_the_users_page_if_that_is_open() {
    const URL: &str = "https://mx.here.example/";

    for (level, has_link) in [(SelfService::default(), true), (SelfService::Off, false)] {
        let node = TestNode::adjusted(|options| {
            options.quotas.warns_users = true;
            options.quotas.user_page_url = Some(URL.to_owned());
        })
        .await;
        let domain = "here.example".parse().unwrap();
        let administration = &node.administration;
        administration
            .set_self_service(&domain, level)
            .await
            .unwrap();
        limit(&node, BOB, messages(3)).await;

        let warnings = warnings_after(&node, 3).await;
        assert!(warnings[0].contains("\r\nMessages: 3 of 3\r\n"));
        assert_eq!(warnings[0].contains(URL), has_link);
    }
}

#[tokio::test]
async fn a_warning_is_in_the_message_trace_of_its_mailbox() {
    let node = warning_node(MemoryStore::shared(), &Script::new()).await;
    warnings_after(&node, 45).await;
    assert!(node.recorder.flush().await);

    let query = TraceQuery {
        key: Some(TraceKey::address(&address(BOB))),
        from: UnixTime::from_micros(0),
        until: UnixTime::from_micros(u64::MAX),
        before: None,
        limit: 1,
    };
    let newest = node.store.find_traces(query).await.unwrap().remove(0);
    let EventKind::Accepted(warning) = newest.kind else {
        panic!("{newest:?}");
    };
    assert_eq!(warning.checks, ["quota warning"]);
}

#[tokio::test]
async fn a_user_of_imap_is_told_to_empty_folders() {
    let node = warning_node(MemoryStore::new(), &Script::new()).await;
    node.record_imap_login(BOB).await;

    assert!(warnings_after(&node, 45).await.is_empty());

    let warning = node.maildrop(BOB).await.pop().unwrap();
    assert!(warning.contains("Empty Trash and Junk"), "{warning}");
}
