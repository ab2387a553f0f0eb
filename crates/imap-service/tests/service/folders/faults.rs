//! A store that fails at any one operation of a command for folders.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, InjectedFault};
use cassmail_store::{ErrorKind, MemoryStore};
use cassmail_store_embedded::{Embedded, Options};

use super::{Contents, append_to, contents};
use crate::node::{OUTAGE, TestNode, message};

const FAULTS: [InjectedFault; 2] = [OUTAGE, InjectedFault::After(ErrorKind::Indeterminate)];

/// More operations than any of these commands takes.
const MAX_OPERATIONS: u64 = 100;

const BEFORE: &str = "INBOX: new; Work: filed";

/// Runs a command with each fault from each of its operations on, and passes on what is left after
/// a failure. If nothing has changed then, the command has to succeed when it is repeated.
async fn check_failures(is_embedded: bool, command: &str, after: &str, check: impl Fn(&Contents)) {
    let mut failures = 0;
    for first in 1..MAX_OPERATIONS {
        for fault in FAULTS {
            let folder = tempfile::tempdir().unwrap();
            let node = if is_embedded {
                let store = Embedded::open(&Options::small(folder.path())).unwrap();
                TestNode::over(Arc::new(store)).await
            } else {
                TestNode::over(Arc::new(MemoryStore::shared())).await
            };
            let mut imap = node.file_a_message().await;
            node.script.restart();
            for operation in first..=MAX_OPERATIONS {
                node.script.fail(At::Operation(operation), fault);
            }

            let reply = imap.run(command).await;
            let has_met_fault = node.script.operations() >= first;
            node.script.restart();
            node.clock.advance(Duration::from_hours(1));
            let mut found = node.contents().await;
            let label = format!("{command}, {fault:?} from {first}: {reply:?}");

            if !reply.is_ok() {
                failures += 1;
                reply.assert_no("UNAVAILABLE");
                check(&found);
                let is_unchanged = found == contents(BEFORE);
                assert!(is_unchanged || reply.is_indeterminate(), "{label}");
                found = contents(after);
                if is_unchanged {
                    imap.ok(command).await;
                    found = node.contents().await;
                }
            }
            assert_eq!(found, contents(after), "{label}");
            node.store.close().await.unwrap();

            if !has_met_fault {
                return assert!(failures > 0, "{command}");
            }
        }
    }
    panic!("{command} does not end");
}

fn assert_has_all_mail(found: &Contents) {
    for subject in ["new", "filed"] {
        let mut subjects = found.values().flatten();
        assert!(subjects.any(|other| other == subject), "{found:?}");
    }
}

#[tokio::test]
async fn a_failed_move_to_another_folder_loses_no_message() {
    for is_embedded in [false, true] {
        let after = "Archive: new; Work: filed";
        check_failures(is_embedded, "MOVE 1 Archive", after, assert_has_all_mail).await;
    }
}

#[tokio::test]
async fn a_failed_copy_or_append_to_a_folder_changes_nothing_or_says_so() {
    for command in ["COPY 1 Sent", &append_to("Sent", &message("new"))] {
        let after = "INBOX: new; Sent: new; Work: filed";
        check_failures(false, command, after, assert_has_all_mail).await;
    }
}

#[tokio::test]
async fn a_failed_rename_loses_no_message() {
    let after = "INBOX: new; Job: filed";
    check_failures(false, "RENAME Work Job", after, assert_has_all_mail).await;
}

#[tokio::test]
async fn a_failed_delete_removes_only_from_its_folder() {
    let check = |found: &Contents| assert_eq!(found["INBOX"], ["new"]);
    check_failures(false, "DELETE Work", "INBOX: new", check).await;
}

#[tokio::test]
async fn a_folder_whose_creation_has_failed_is_missing_or_takes_mail() {
    for operation in 1..10 {
        for fault in FAULTS {
            let node = TestNode::new().await;
            let mut imap = node.select().await;
            node.script.restart();
            node.script.fail(At::Operation(operation), fault);
            imap.run("CREATE Work").await;
            node.script.restart();

            if imap.names("LIST \"\" Work").await.is_empty() {
                imap.ok("CREATE Work").await;
            }
            imap.append_to("Work", "one").await;
            assert_eq!(node.contents().await, contents("Work: one"));
        }
    }
}
