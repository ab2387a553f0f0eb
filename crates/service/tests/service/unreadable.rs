//! Damaged mail in POP3 and in restores.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Side, Verb};
use cassmail_mail::{AccountId, Attributes, Delivery, MaildropEntry, Owner, ReversePath, Uidl};
use cassmail_service::{Importer, MaildropLock, RestoreOutcome, RestoreRequest};
use cassmail_store::{ErrorKind, Maildrops as _, MemoryStore, Reason, Timeout};

use crate::node::{PASSWORD, TestNode, address, let_others_work};

const BOB: &str = "bob@here.example";

const OUTAGE: InjectedFault = InjectedFault::Before(ErrorKind::Unavailable(Reason::Engine));

/// A node on which Bob has damaged messages, followed by a sound one.
struct Scene {
    node: TestNode,
    store: Arc<MemoryStore>,
    script: Script,
    bob: AccountId,
    /// Has the messages from before their damage.
    backup: TestNode,
}

impl Scene {
    async fn with_damaged(messages: usize) -> Self {
        let store = Arc::new(MemoryStore::new());
        let script = Script::new();
        let faulty = Arc::new(FaultyStore::new(store.clone(), &script));
        let node = TestNode::over(faulty, MaildropLock::Shared).await;
        let bob = node
            .directory
            .account(&address(BOB))
            .await
            .unwrap()
            .unwrap();

        for _ in 0..messages {
            node.deliver(&[BOB], "Subject: old\r\n\r\n").await;
        }
        let backup = back_up(&store, bob).await;
        store.damage_bodies();
        node.deliver(&[BOB], "Subject: new\r\n\r\n").await;

        script.restart();
        Self {
            node,
            store,
            script,
            bob,
            backup,
        }
    }

    async fn session(&self, commands: &str) -> String {
        let input = format!("USER bob\r\nPASS {PASSWORD}\r\n{commands}");
        self.node.pop3(input.as_bytes()).await
    }

    async fn assert_lists(&self, messages: &str) {
        let replies = self.session("").await;
        assert!(replies.contains(&format!("has {messages} (")), "{replies}");
    }

    async fn stored(&self) -> Vec<Uidl> {
        let entries = self.store.list(self.bob.inbox()).await.unwrap();
        entries.iter().map(MaildropEntry::uidl).collect()
    }

    /// `None` if the restore fails.
    async fn restore(&self) -> Option<Vec<RestoreOutcome>> {
        let node = &self.node;
        let importer = Importer::new(node.administration.clone(), node.retention_worker.clone());
        let bob = address(BOB);
        let request = RestoreRequest::default();

        let restored = importer.restore(&bob, &*self.backup.store, &request).await;
        Some(
            restored
                .ok()?
                .iter()
                .map(|message| message.outcome)
                .collect(),
        )
    }
}

/// Copies a mailbox to another node, with its message IDs.
async fn back_up(store: &MemoryStore, account: AccountId) -> TestNode {
    let backup = TestNode::build().await;
    for entry in store.list(account.inbox()).await.unwrap() {
        let mut body = store.open(account.inbox(), entry.id).await.unwrap();
        let mut writer = backup.store.begin(entry.id).await.unwrap();
        while let Some(piece) = body.next().await.unwrap() {
            writer.write(piece).await.unwrap();
        }

        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: entry.id.minted_at(),
            surrogate_size: None,
            remote: None,
            owners: vec![Owner {
                folder: account.inbox(),
                recipient: None,
                uidl: None,
                attributes: Attributes::of_new_mail(),
            }],
        };
        let commit = writer.commit(delivery, Timeout(Duration::from_secs(1)));
        let _receipt = commit.await.unwrap();
    }
    backup
}

#[tokio::test]
async fn one_failed_read_leaves_all_damaged_mail_out_of_pop3_and_out_of_nothing_else() {
    let scene = Box::pin(Scene::with_damaged(40)).await;
    scene.assert_lists("41 messages").await;
    assert_eq!(scene.script.operations_of(Verb::Open), 0);

    scene.session("TOP 20 0\r\n").await;
    scene.assert_lists("1 message").await;

    let mailbox = scene.node.administration.mailbox(&address(BOB)).await;
    assert_eq!(mailbox.unwrap().usage.messages, 41);
}

#[tokio::test]
async fn a_login_reads_only_a_few_of_the_messages_that_are_still_damaged() {
    let scene = Box::pin(Scene::with_damaged(40)).await;
    scene.session("RETR 1\r\n").await;

    scene.script.restart();
    scene.assert_lists("1 message").await;
    assert_eq!(scene.script.operations_of(Verb::Open), 4);
}

#[tokio::test]
async fn a_read_that_takes_longer_than_a_login_may_wait_continues_without_it() {
    let scene = Box::pin(Scene::with_damaged(2)).await;
    scene.session("RETR 1\r\n").await;
    scene.script.restart();
    let slow_read = scene.script.hold(At::Nth(Verb::Open, 1), Side::Before);

    scene.assert_lists("1 message").await;
    scene.assert_lists("1 message").await;
    assert_eq!(scene.script.operations_of(Verb::Open), 1);

    slow_read.open();
    let_others_work().await;
    assert_eq!(scene.script.operations_of(Verb::Open), 2);
}

#[tokio::test]
async fn quit_keeps_damaged_mail_that_was_deleted_before_or_after_the_failed_read() {
    let scene = Box::pin(Scene::with_damaged(2)).await;
    let stored = scene.stored().await;

    let commands = "DELE 1\r\nRETR 2\r\nDELE 2\r\nRETR 3\r\nDELE 3\r\nQUIT\r\n";
    let replies = scene.session(commands).await;
    assert!(replies.ends_with("not removed\r\n"), "{replies}");
    assert_eq!(scene.stored().await, stored[..2]);
}

#[tokio::test]
async fn an_outage_neither_hides_a_message_nor_lets_a_pipelined_dele_remove_it() {
    let scene = Box::pin(Scene::with_damaged(0)).await;
    scene.script.fail(At::Every(Verb::Open), OUTAGE);

    scene.session("RETR 1\r\nDELE 1\r\nQUIT\r\n").await;
    scene.assert_lists("1 message").await;
}

#[tokio::test]
async fn a_mailbox_is_reported_until_its_damaged_mail_is_gone() {
    let scene = Box::pin(Scene::with_damaged(1)).await;
    scene.session("RETR 1\r\n").await;
    let report = scene.node.live_status.unreadable_mail().await.unwrap();
    assert_eq!((report.addresses, report.total), (vec![BOB.to_owned()], 1));

    scene.restore().await.unwrap();
    let report = scene.node.live_status.unreadable_mail().await.unwrap();
    assert_eq!((report.addresses, report.total), (Vec::new(), 0));
}

#[tokio::test]
async fn a_restore_that_fails_anywhere_loses_nothing_and_can_be_repeated() {
    let scene = Box::pin(Scene::with_damaged(1)).await;
    assert_eq!(scene.restore().await.unwrap(), [RestoreOutcome::Restored]);

    let faults = [OUTAGE, InjectedFault::After(ErrorKind::Indeterminate)];
    for operation in 1..=scene.script.operations() {
        for fault in faults {
            let scene = Box::pin(Scene::with_damaged(1)).await;
            let before = scene.stored().await;
            scene.script.fail(At::Operation(operation), fault);
            scene.restore().await;

            scene.script.restart();
            assert!(scene.stored().await.contains(&before[0]));
            scene.assert_lists("2 messages").await;

            scene.node.advance(Duration::from_secs(1));
            scene.restore().await.unwrap();
            let replies = scene
                .session("RETR 1\r\nRETR 2\r\nDELE 1\r\nDELE 2\r\nQUIT\r\n")
                .await;
            assert_eq!(replies.matches("Subject: old").count(), 1, "{replies}");
            scene.assert_lists("0 messages").await;
        }
    }
}

#[tokio::test]
async fn a_restored_copy_that_is_damaged_in_turn_is_replaced_again() {
    let scene = Box::pin(Scene::with_damaged(1)).await;
    let unique_id = scene.stored().await.remove(0);

    // The clock stands still, so both copies would have the same time of receipt.
    scene.restore().await.unwrap();
    scene.store.damage_bodies();
    assert_eq!(scene.restore().await.unwrap(), [RestoreOutcome::Restored]);
    assert_eq!(scene.restore().await.unwrap(), [RestoreOutcome::Present]);

    let stored = scene.stored().await;
    assert_eq!(stored.len(), 2);
    assert!(stored.contains(&unique_id));
}
