//! Mail for other servers, as only this store has it: the format that it needs, and what backups
//! and salvage make of it.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Delivery, EntryId, MessageId, Needs, Owner, QueueHint, QueuePart, RecipientResult,
    RemoteDelivery, RemoteReply, ReversePath, SenderOptions, UnixTime,
};
use cassmail_store::queue::{Attempt, EntryState, Notify, Queue as _, QueueEntry, RecipientState};
use cassmail_store::{Maildrops as _, Store as _};
use cassmail_store_embedded::SalvageDestination;
use cassmail_store_embedded::{Diagnosis, diagnose, restore_format, salvage};

use crate::test_store::{STORE_TIMEOUT, TestStore, drain, noise, owner};

const ANN: &str = "ann@far.example";
const BEN: &str = "ben@far.example";
const CLO: &str = "clo@other.example";

/// Queues a message with an entry for ann and ben, and one for clo.
pub(crate) async fn queue(test: &TestStore, owners: Vec<Owner>, octets: usize) -> MessageId {
    let id = test.mint();
    let part = |recipients: &[&str]| QueuePart {
        recipients: recipients.iter().map(|to| to.parse().unwrap()).collect(),
        hint: QueueHint {
            destination: 1,
            sender: 2,
        },
    };
    let remote = RemoteDelivery {
        account: Some(AccountId::from_key([7; 16])),
        skipped: 10,
        prepended: b"X-Signature: yes\r\n"[..].into(),
        needs: Needs {
            eight_bit: true,
            ..Needs::default()
        },
        options: SenderOptions::default(),
        parts: vec![part(&[ANN, BEN]), part(&[CLO])],
    };
    let delivery = Delivery {
        reverse_path: ReversePath::Mailbox("bob@example.org".parse().unwrap()),
        received_at: id.minted_at(),
        surrogate_size: None,
        remote: Some(Box::new(remote)),
        owners,
    };
    let mut writer = test.store.begin(id).await.unwrap();
    writer.write(noise(octets, 1)).await.unwrap();
    let stored = writer.commit(delivery, STORE_TIMEOUT).await.unwrap();
    stored.id()
}

/// All entries with the messages that are sent for them.
async fn queued(test: &TestStore) -> Vec<(QueueEntry, Bytes)> {
    let ever = UnixTime::from_micros(u64::MAX);
    let mut all = Vec::new();
    for due in test.store.due(None, ever, 1000).await.unwrap() {
        let id = due.position.id;
        let entry = test.store.entry(id).await.unwrap();
        let body = test.store.open_queued(id.message).await.unwrap();
        all.push((entry.unwrap(), drain(body).await.unwrap().into()));
    }
    all
}

async fn reject(test: &TestStore, id: EntryId, to: &str) {
    let status = "5.1.1".parse().unwrap();
    let result = RecipientResult::Rejected(RemoteReply::missing(status, "no such user"));
    let attempt = Attempt {
        number: 1,
        at: UnixTime::from_micros(1),
        server: "mx.far.example".to_owned(),
        results: vec![(to.parse().unwrap(), result)],
        due: UnixTime::from_micros(2),
        hint: QueueHint::default(),
    };
    test.store.record(id, Arc::new(attempt)).await.unwrap();
}

fn format_of(folder: &Path) -> String {
    fs::read_to_string(folder.join("FORMAT")).unwrap()
}

/// Older programs open format 1 alone, so they refuse a store whose queue they would not send.
#[tokio::test]
async fn the_first_queued_message_raises_the_format() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    test.deliver(alice, 5000).await;
    let test = test.reopen().await;
    let before = format_of(folder.path());
    assert!(before.contains("\nformat 1\n"), "{before}");
    let queueing = (0..8).map(|_| queue(&test, vec![owner(alice)], 5000));
    let ids = futures_util::future::join_all(queueing).await;
    let raised = before.replace("format 1", "format 2");
    assert_eq!(format_of(folder.path()), raised);
    let test = test.crash();
    assert_eq!(queued(&test).await.len(), 2 * ids.len());
    assert_eq!(test.ids(alice).await.len(), 1 + ids.len());
    test.assert_sound().await;
    test.store.close().await.unwrap();
    assert_eq!(format_of(folder.path()), raised);
}

/// A version from before the queue can be installed again until there is a queued message.
#[tokio::test]
async fn released_data_keeps_its_format_until_a_message_is_queued() {
    let place = tempfile::tempdir().unwrap();
    let upgrade = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/upgrade");
    let mut unpack = Command::new("tar");
    unpack.args(["--no-same-owner", "-xzf"]);
    unpack.arg(upgrade.join("c6aedb4/embedded/data.tar.gz"));
    assert!(
        unpack
            .arg("-C")
            .arg(place.path())
            .status()
            .unwrap()
            .success()
    );
    let folder = place.path().join("data");
    let test = TestStore::open(&folder);
    let ann = AccountId::of(&"ann@one.example".parse().unwrap(), 1);
    let before = test.ids(ann).await;
    assert!(!before.is_empty());
    let test = test.reopen().await;
    assert!(format_of(&folder).contains("\nformat 1\n"));
    let id = queue(&test, vec![owner(ann)], 5000).await;
    assert!(format_of(&folder).contains("\nformat 2\n"));
    let test = test.reopen().await;
    let ids = test.ids(ann).await;
    assert!(ids.contains(&id) && before.iter().all(|id| ids.contains(id)));
    test.assert_sound().await;
    test.store.close().await.unwrap();
}

/// With the number of a format without a queue, an older program would open the store.
#[tokio::test]
async fn a_lost_format_file_is_restored_with_the_queue() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    queue(&test, Vec::new(), 5000).await;
    let before = queued(&test).await;
    test.store.close().await.unwrap();
    fs::remove_file(folder.path().join("FORMAT")).unwrap();
    assert_eq!(diagnose(folder.path()).unwrap(), Diagnosis::FormatLost);
    restore_format(folder.path()).unwrap();
    assert!(format_of(folder.path()).contains("\nformat 5\n"));
    let test = TestStore::open(folder.path());
    assert!(queued(&test).await == before);
    test.store.close().await.unwrap();
}

/// The entries as they are when some may have been sent already.
fn held(mut entries: Vec<(QueueEntry, Bytes)>) -> Vec<(QueueEntry, Bytes)> {
    for (entry, _) in &mut entries {
        entry.state = EntryState::Held;
    }
    entries
}

#[tokio::test]
async fn salvage_restores_queued_mail_and_holds_it() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    queue(&test, vec![owner(alice)], 3000).await;
    queue(&test, Vec::new(), 300_000).await;
    let before = queued(&test).await;
    // What was tried is lost with the index.
    reject(&test, before[0].0.id, ANN).await;
    test.store.close().await.unwrap();
    fs::rename(folder.path().join("index"), folder.path().join("away")).unwrap();

    let report = salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    assert_eq!(
        (report.messages, report.incomplete, report.queued),
        (2, 0, 4)
    );
    let test = TestStore::open(folder.path());
    assert!(queued(&test).await == held(before));
    test.assert_sound().await;
    for (entry, _) in queued(&test).await {
        for to in &entry.recipients {
            assert_eq!(to.state, RecipientState::Waiting(None));
        }
    }
    test.store.close().await.unwrap();
    assert!(format_of(folder.path()).contains("\nformat 2\n"));
}

#[tokio::test]
async fn queued_mail_is_held_in_a_backup_and_goes_on_in_the_original() {
    let folder = tempfile::tempdir().unwrap();
    let place = tempfile::tempdir().unwrap();
    let copy = place.path().join("copy");
    let test = TestStore::open(folder.path());
    queue(&test, Vec::new(), 3000).await;
    let cancelled = queue(&test, Vec::new(), 300_000).await;
    let first = queued(&test).await[0].0.id;
    reject(&test, first, ANN).await;
    let state = EntryState::Cancelled(Notify::Sender);
    let cancelled = EntryId {
        message: cancelled,
        part: 1,
    };
    let due = UnixTime::from_micros(9);
    test.store.control(cancelled, state, due).await.unwrap();
    let before = queued(&test).await;
    test.store.backup(copy.clone()).await.unwrap();
    assert!(queued(&test).await == before);

    let restored = TestStore::open(&copy);
    let mut expected = held(before);
    for (entry, _) in &mut expected {
        if entry.id == cancelled {
            entry.state = state;
        }
    }
    assert!(queued(&restored).await == expected);
    restored.assert_sound().await;
    assert!(format_of(&copy).contains("\nformat 2\n"));
    restored.store.close().await.unwrap();
    test.store.close().await.unwrap();
}
