//! A move in passes: the target becomes like the source, and no other target loses anything.

use std::sync::Arc;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Verb};
use cassmail_mail::{
    Delivery, EntryId, MessageId, Needs, QueueHint, QueuePart, RecipientResult, RemoteDelivery,
    RemoteReply, ReversePath, SenderOptions, UnixTime,
};
use cassmail_store::copy::{
    CopyError, CopyFault, CopyOptions, CopyPass, CopyReport, PassRefusal, Progress, clear_mark,
    copy_pass,
};
use cassmail_store::encryption::KeyId;
use cassmail_store::queue::{Attempt, EntryState};
use cassmail_store::{ErrorKind, MemoryStore, Reason, Store};
use cassmail_store_embedded::{Embedded, Options};

use crate::contents::StoreContents;
use crate::history::History;
use crate::sample_store::{STORE_TIMEOUT, address, copied_to, text};

fn memory() -> Arc<dyn Store> {
    Arc::new(MemoryStore::new())
}

/// A source that has changed since its first pass, and the target of that pass.
async fn after_first_pass() -> (History, Arc<dyn Store>) {
    let mut source = History::new(7);
    let target = memory();

    source.advance(40).await;
    source.copy(&target, source.pass(false)).await.unwrap();
    source.advance(40).await;
    (source, target)
}

fn refusal(result: Result<CopyReport, CopyError>) -> PassRefusal {
    match result {
        Err(CopyError::Refused(refusal)) => refusal,
        other => panic!("not refused: {other:?}"),
    }
}

#[tokio::test]
async fn after_any_changes_a_pass_makes_the_target_like_the_source() {
    for seed in 0..60 {
        History::new(seed).move_to(&memory(), 3).await;
    }

    let folder = tempfile::tempdir().unwrap();
    let embedded: Arc<dyn Store> =
        Arc::new(Embedded::open(&Options::small(folder.path())).unwrap());
    History::new(60).move_to(&embedded, 8).await;
}

#[tokio::test]
async fn a_pass_that_fails_at_any_step_is_completed_by_a_later_one() {
    let (source, target) = after_first_pass().await;
    let script = Script::new();
    let faulty = |target| -> Arc<dyn Store> { Arc::new(FaultyStore::new(target, &script)) };
    source
        .copy(&faulty(target), source.pass(false))
        .await
        .unwrap();

    for step in 1..=script.operations() {
        let (mut source, target) = after_first_pass().await;
        script.restart();
        script.fail(
            At::Operation(step),
            InjectedFault::After(ErrorKind::Indeterminate),
        );

        let _ = source
            .copy(&faulty(Arc::clone(&target)), source.pass(false))
            .await;
        source.move_to(&target, 1).await;
    }
}

#[tokio::test]
async fn a_pass_changes_only_the_unused_target_of_its_own_source() {
    let (source, target) = after_first_pass().await;
    let before = StoreContents::of(&*target).await;
    let first = source.pass(false);
    let last = source.pass(true);
    let refused = async |pass| refusal(source.copy(&target, pass).await);

    assert_eq!(
        refused(CopyPass { source: 2, ..last }).await,
        PassRefusal::OtherSource
    );
    let as_of = UnixTime::from_secs(1);
    assert_eq!(
        refused(CopyPass { as_of, ..first }).await,
        PassRefusal::OlderSource
    );
    assert_eq!(
        refusal(copied_to(&source.store, &target).await),
        PassRefusal::Marked
    );

    assert!(clear_mark(&*target).await.unwrap());
    assert_eq!(refused(last).await, PassRefusal::NotMarked);
    assert_eq!(refused(first).await, PassRefusal::NotEmpty);

    assert_eq!(StoreContents::of(&*target).await, before);
}

#[tokio::test]
async fn the_last_pass_reads_back_only_what_it_writes_and_clears_the_mark() {
    let (source, target) = after_first_pass().await;
    let options = CopyOptions {
        max_concurrent: 1,
        timeout: STORE_TIMEOUT,
        now: UnixTime::from_secs(0),
    };
    let before = StoreContents::of(&*target).await.messages() as u64;
    let last = source.pass(true);
    let progress = Progress::default();

    let report = copy_pass(&source.store, &target, Some(last), options, &progress)
        .await
        .unwrap();

    assert!(report.present > 0 && report.messages > 0, "{report:?}");
    assert_eq!(report.present + report.removed, before);
    assert_eq!(progress.snapshot().verified, report.messages);
    assert_eq!(
        refusal(source.copy(&target, last).await),
        PassRefusal::NotMarked
    );
}

#[tokio::test]
async fn a_plain_copy_brings_last_logins_and_pauses() {
    for seed in 0..10 {
        let mut source = History::new(seed);
        let target = memory();
        source.advance(100).await;

        copied_to(&source.store, &target).await.unwrap();

        assert_eq!(
            StoreContents::of(&*target).await,
            StoreContents::of(&*source.store).await
        );
    }
}

/// A source with two entries in its queue, and the ID of the first.
async fn with_queue() -> (History, EntryId) {
    let source = History::new(1);
    let part = |to| QueuePart {
        recipients: vec![address(to)],
        hint: QueueHint::default(),
    };
    let remote = RemoteDelivery {
        account: None,
        skipped: 30,
        prepended: b"Signed: yes\r\n"[..].into(),
        needs: Needs::default(),
        options: SenderOptions::default(),
        parts: vec![part("ann@far.example"), part("bob@near.example")],
    };
    let now = source.pass(true).as_of;
    let delivery = Delivery {
        reverse_path: ReversePath::Mailbox(address("carl@here.example")),
        received_at: now,
        surrogate_size: None,
        owners: Vec::new(),
        remote: Some(Box::new(remote)),
    };

    let mut writer = source
        .store
        .begin(MessageId::from_key([1; 16]))
        .await
        .unwrap();
    writer.write(text(1)).await.unwrap();
    let _stored = writer.commit(delivery, STORE_TIMEOUT).await.unwrap();

    let queue = source.store.queue().unwrap();
    let first = queue.due(None, now, 1).await.unwrap()[0].position.id;
    (source, first)
}

#[tokio::test]
async fn what_the_source_completes_after_a_failed_last_pass_is_not_sent_again() {
    for step in 1..1000 {
        let (source, first) = with_queue().await;
        let target = memory();
        let last = source.pass(true);
        source.copy(&target, source.pass(false)).await.unwrap();

        // The last pass fails at this step.
        let script = Script::new();
        script.fail(
            At::Operation(step),
            InjectedFault::Before(ErrorKind::Indeterminate),
        );
        let faulty: Arc<dyn Store> = Arc::new(FaultyStore::new(Arc::clone(&target), &script));
        if source.copy(&faulty, last).await.is_ok() {
            return;
        }

        // The source completes its first entry, and the last pass is repeated.
        let attempt = Attempt {
            number: 1,
            at: last.as_of,
            server: String::new(),
            results: vec![(
                address("ann@far.example"),
                RecipientResult::Rejected(RemoteReply::new(550, None, "no")),
            )],
            due: last.as_of,
            hint: QueueHint::default(),
        };
        source
            .store
            .queue()
            .unwrap()
            .record(first, attempt.into())
            .await
            .unwrap();
        source.copy(&target, last).await.unwrap();

        let queue = target.queue().unwrap();
        let mut active = Vec::new();
        for due in queue.due(None, last.as_of, 10).await.unwrap() {
            let entry = queue.entry(due.position.id).await.unwrap().unwrap();
            if entry.state == EntryState::Active {
                active.extend(entry.waiting().cloned());
            }
        }
        assert_eq!(active, [address("bob@near.example")], "step {step}");
    }
    panic!("no pass has succeeded");
}

#[tokio::test]
async fn only_the_last_pass_brings_the_queue_and_held_mail_stays_held() {
    let (source, first) = with_queue().await;
    let target = memory();
    let queue = source.store.queue().unwrap();
    let now = source.pass(true).as_of;
    queue.control(first, EntryState::Held, now).await.unwrap();

    let entries = async |store: &Arc<dyn Store>| {
        let queue = store.queue().unwrap();
        let mut entries = Vec::new();
        for due in queue.due(None, now, 10).await.unwrap() {
            let mut entry = queue.entry(due.position.id).await.unwrap().unwrap();
            entry.id = first;
            entries.push(entry);
        }
        entries.sort_by_key(|entry| entry.recipients[0].address.clone());
        entries
    };

    source.copy(&target, source.pass(false)).await.unwrap();
    assert_eq!(entries(&target).await, []);

    let report = source.copy(&target, source.pass(true)).await.unwrap();
    assert_eq!((report.queued, report.faults), (2, Vec::new()));
    assert_eq!(entries(&target).await, entries(&source.store).await);
}

#[tokio::test]
async fn a_queue_entry_without_its_key_is_named_and_the_others_are_copied() {
    let (mut source, first) = with_queue().await;
    let target = memory();
    source.copy(&target, source.pass(false)).await.unwrap();

    let key = KeyId([7; 4]);
    let script = Script::new();
    let missing_key = ErrorKind::Unavailable(Reason::MissingKey(key));
    script.fail(
        At::Nth(Verb::OpenQueued, 1),
        InjectedFault::Before(missing_key),
    );
    source.store = Arc::new(FaultyStore::new(source.store, &script));

    let last = source.pass(true);
    let report = source.copy(&target, last).await.unwrap();
    assert_eq!(report.faults, [CopyFault::QueuedWithoutKey(first, key)]);
    let copied = target.queue().unwrap().due(None, last.as_of, 10).await;
    assert_eq!(copied.unwrap().len(), 1);
}
