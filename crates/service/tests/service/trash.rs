//! The trash: what goes into it, how it is restored, and when it expires.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Side, Verb};
use cassmail_service::administration::mail::TrashOwner;
use cassmail_service::{
    AdministrationError, Importer, MaildropLock, TrashRestore, TrashRestoreReport,
};
use cassmail_store::encryption::KeyId;
use cassmail_store::trash::Purge;
use cassmail_store::{ErrorKind, MemoryStore, Reason};
use jiff::SignedDuration;

use crate::account_policy::pass;
use crate::node::{PASSWORD, TestNode, address, let_others_work};

const BOB: &str = "bob@here.example";
const DAY: Duration = Duration::from_hours(24);
const MISSING_KEY: ErrorKind = ErrorKind::Unavailable(Reason::MissingKey(KeyId([7; 4])));

/// Bob has one message, and the trash keeps mail for 14 days.
async fn with_trash() -> (TestNode, Script) {
    let script = Script::new();
    let store = FaultyStore::new(Arc::new(MemoryStore::new()), &script);
    let node = TestNode::over(Arc::new(store), MaildropLock::Shared).await;
    node.administration.set_trash_days(14).await.unwrap();
    pass(&node.retention_worker).await;

    node.deliver(&[BOB], "Subject: results\r\n\r\nfine\r\n")
        .await;
    script.restart();
    (node, script)
}

/// Removes Bob's first message over POP3; returns whether that succeeded.
async fn remove_first(node: &TestNode) -> bool {
    let input = format!("USER bob\r\nPASS {PASSWORD}\r\nDELE 1\r\nQUIT\r\n");
    !node.pop3(input.as_bytes()).await.contains("-ERR")
}

async fn restore(node: &TestNode) -> TrashRestoreReport {
    let importer = Importer::new(node.administration.clone(), node.retention_worker.clone());
    importer
        .restore_trash(&address(BOB), &TrashRestore::default())
        .await
        .unwrap()
}

async fn trashed(node: &TestNode, account: &str) -> u64 {
    node.administration
        .trash_usage(TrashOwner::Account(address(account)), Purge::All)
        .await
        .unwrap()
        .messages
}

#[tokio::test]
async fn a_message_that_is_restored_and_removed_again_and_again_comes_once_each_time() {
    let (node, _) = with_trash().await;
    let original = node.maildrop(BOB).await;

    for _ in 0..5 {
        assert!(remove_first(&node).await);
        for expected in [(1, 0), (0, 1)] {
            let report = restore(&node).await;
            assert_eq!((report.restored, report.present), expected);
            assert_eq!(node.maildrop(BOB).await, original);
        }
    }
}

#[tokio::test]
async fn an_unreadable_message_is_restored_from_its_copy_in_the_trash() {
    for error in [MISSING_KEY, ErrorKind::Corrupt] {
        let (node, script) = with_trash().await;
        let original = node.maildrop(BOB).await;
        assert!(remove_first(&node).await);
        restore(&node).await;
        assert!(remove_first(&node).await);

        script.fail(At::Every(Verb::OpenTrashed), InjectedFault::Before(error));
        let report = restore(&node).await;
        assert_eq!(report.damaged.len() + report.missing_keys.len(), 1);

        script.restart();
        script.fail(At::Nth(Verb::OpenTrashed, 1), InjectedFault::Before(error));
        let report = restore(&node).await;

        assert_eq!(report.restored, 1);
        assert!(report.damaged.is_empty() && report.missing_keys.is_empty());
        assert_eq!(node.maildrop(BOB).await, original);
    }
}

#[tokio::test]
async fn a_restore_ends_with_an_error_if_the_key_for_new_mail_is_missing() {
    let (node, script) = with_trash().await;
    assert!(remove_first(&node).await);

    script.fail(At::Every(Verb::Begin), InjectedFault::Before(MISSING_KEY));
    let importer = Importer::new(node.administration.clone(), node.retention_worker.clone());
    let result = importer
        .restore_trash(&address(BOB), &TrashRestore::default())
        .await;

    assert!(
        matches!(result, Err(AdministrationError::Store(error)) if error.kind() == MISSING_KEY)
    );
}

#[tokio::test]
async fn a_second_restore_or_a_purge_at_any_step_of_a_restore_leaves_at_most_one_copy() {
    for (step, purges) in (1..30).flat_map(|step| [(step, false), (step, true)]) {
        let (node, script) = with_trash().await;
        assert!(remove_first(&node).await);

        script.restart();
        let barrier = script.hold(At::Operation(step), Side::Before);
        let interference = async {
            let_others_work().await;
            if script.operations() == step && purges {
                node.administration
                    .empty_trash(TrashOwner::All, Purge::All)
                    .await
                    .unwrap();
            } else if script.operations() == step {
                node.advance(Duration::from_secs(1));
                restore(&node).await;
            }
            barrier.open();
        };
        let (report, ()) = tokio::join!(restore(&node), interference);

        let mailbox = node.administration.mailbox(&address(BOB)).await.unwrap();
        let expected = if purges { report.restored } else { 1 };
        assert_eq!(mailbox.usage.messages, expected, "{step} {purges}");
    }
}

/// A restored message counts as imported, so its removal has an additional step: it is recorded
/// first.
#[tokio::test]
async fn whichever_step_of_a_session_fails_the_next_login_leaves_the_message_listed_or_trashed() {
    for step in 1..20 {
        let (node, script) = with_trash().await;
        assert!(remove_first(&node).await);
        restore(&node).await;
        node.advance(DAY);

        script.restart();
        let failure = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
        script.fail(At::Operation(step), failure);
        remove_first(&node).await;
        assert_eq!(script.operations_of(Verb::Remove), 0);

        script.restart();
        let mailbox = node.administration.mailbox(&address(BOB)).await.unwrap();
        assert_eq!(
            mailbox.usage.messages + trashed(&node, BOB).await,
            2,
            "{step}"
        );
    }
}

#[tokio::test]
async fn mail_expires_after_its_own_days_whatever_the_clock_does() {
    for jump in [0, 20, 2000] {
        let (node, _) = with_trash().await;
        node.advance(DAY * 3);
        assert!(remove_first(&node).await);
        node.administration.set_trash_days(0).await.unwrap();
        *node.clock.wrong_by.lock() = SignedDuration::from_hours(24 * jump);

        for day in 0..16 {
            pass(&node.retention_worker).await;
            assert_eq!(
                trashed(&node, BOB).await,
                u64::from(day < 14),
                "day {day}, jump {jump}"
            );
            node.advance(DAY + Duration::from_mins(1));
        }
    }
}

#[tokio::test]
async fn new_days_apply_on_another_node_and_removals_by_administrators_are_permanent() {
    let (node, _) = with_trash().await;
    let other = TestNode::beside(&node);
    let bob = address(BOB);

    let id = other.administration.messages(&bob, None, 1).await.unwrap()[0].id;
    other
        .administration
        .remove_messages(&bob, vec![id])
        .await
        .unwrap();

    for (days, expected) in [(0, 0), (1, 1), (0, 1)] {
        other.administration.set_trash_days(days).await.unwrap();
        node.advance(Duration::from_secs(10));
        node.deliver(&[BOB], "\r\n").await;
        assert!(remove_first(&node).await);
        assert_eq!(trashed(&node, BOB).await, expected);
    }
}

#[tokio::test]
async fn the_trash_follows_a_renamed_account_and_not_its_address() {
    let (node, _) = with_trash().await;
    let bob = address(BOB);
    let robert = "robert@here.example";
    assert!(remove_first(&node).await);

    node.administration
        .rename_account(&bob, &address(robert))
        .await
        .unwrap();
    node.administration.remove_alias(&bob).await.unwrap();
    node.add_account(BOB).await;

    assert_eq!(
        (trashed(&node, BOB).await, trashed(&node, robert).await),
        (0, 1)
    );
}

#[tokio::test]
async fn while_the_days_cannot_be_read_the_last_known_ones_apply() {
    let (node, script) = with_trash().await;
    node.advance(DAY);
    let failure = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));
    script.fail(At::Every(Verb::Items), failure);

    assert!(remove_first(&node).await);
    script.restart();
    assert_eq!(trashed(&node, BOB).await, 1);
}

#[tokio::test]
async fn the_days_of_a_domain_replace_those_of_the_server() {
    for (of_server, of_domain, expected) in [(14, Some(0), 0), (14, None, 1), (0, Some(3), 1)] {
        let node = TestNode::build().await;
        node.administration.set_trash_days(of_server).await.unwrap();
        node.administration
            .set_trash_days_of(address(BOB).domain(), of_domain)
            .await
            .unwrap();
        node.deliver(&[BOB], "Subject: results\r\n\r\n").await;

        assert!(remove_first(&node).await);
        assert_eq!(trashed(&node, BOB).await, expected);
    }
}
