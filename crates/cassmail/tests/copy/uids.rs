//! IMAP clients notice nothing of a copy, or they get another UIDVALIDITY.

use std::path::Path;
use std::sync::Arc;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Verb};
use cassmail_mail::UnixTime;
use cassmail_store::copy::{
    CopyFault, CopyOptions, CopyPass, CopyReport, Progress, copy_and_hand_over, copy_pass,
};
use cassmail_store::{ErrorKind, MemoryStore, Store, StoreError};
use cassmail_store_embedded::{Embedded, Options};

use crate::imap_inbox::{Inbox, id};
use crate::sample_store::{STORE_TIMEOUT, account, address, copied_to, fill_store};

const OPTIONS: CopyOptions = CopyOptions {
    max_concurrent: 4,
    timeout: STORE_TIMEOUT,
    now: UnixTime::from_secs(0),
};

fn memory() -> Arc<dyn Store> {
    Arc::new(MemoryStore::new())
}

fn embedded(folder: &Path) -> Embedded {
    Embedded::open(&Options::small(folder)).expect("opening")
}

/// Makes a backup in a folder, and opens it.
async fn backup_of(store: &Embedded, folder: &Path) -> Arc<dyn Store> {
    store.backup(folder.to_owned()).await.expect("a backup");
    Arc::new(embedded(folder))
}

async fn copy(source: &Inbox, target: &Inbox) -> CopyReport {
    let report = copied_to(&source.store, &target.store).await;
    report.expect("a copy")
}

async fn pass(source: &Inbox, target: &Inbox, is_last: bool) -> CopyReport {
    let pass = Some(CopyPass {
        source: 1,
        as_of: OPTIONS.now,
        is_last,
    });
    let progress = Progress::default();
    let report = copy_pass(&source.store, &target.store, pass, OPTIONS, &progress).await;
    report.expect("a pass")
}

/// A used INBOX in memory, and its copy.
async fn copied_inbox() -> (Inbox, Inbox) {
    let source = Inbox::used_in(memory()).await;
    let target = source.copy_in(&memory());
    copy(&source, &target).await;
    (source, target)
}

#[tokio::test]
async fn clients_notice_nothing_of_a_copy_to_the_embedded_store_and_back() {
    let folder = tempfile::tempdir().unwrap();
    let source = Inbox::used_in(memory()).await;
    let there = source.copy_in(&(Arc::new(embedded(folder.path())) as _));
    let back = source.copy_in(&memory());

    let report = copy(&source, &there).await;
    assert_eq!(report.faults, []);
    assert_eq!((report.renamed, report.new_validities), (1, 0));
    assert_eq!(there.select().await, source.select().await);

    there.deliver(20).await;
    let served = there.select().await;
    source.select().await.assert_not_misled_by(&served);

    assert_eq!(copy(&there, &back).await.faults, []);
    assert_eq!(back.select().await, served);
}

#[tokio::test]
async fn mail_that_has_no_uid_gets_none_in_the_source_and_a_new_one_in_the_target() {
    let source = Inbox::used_in(memory()).await;
    let known = source.select().await;
    source.deliver(2).await;
    let before = source.uid_list().await;

    let target = source.copy_in(&memory());
    copy(&source, &target).await;

    assert_eq!(source.uid_list().await, before);
    let found = target.select().await;
    assert_eq!(found.validity, known.validity);
    assert_eq!(found.messages.len(), known.messages.len() + 1);
    known.assert_not_misled_by(&found);
}

#[tokio::test]
async fn an_emptied_folder_keeps_its_validity_and_its_uidnext() {
    let source = Inbox::used_in(memory()).await;
    for id in source.uid_list().await.messages.into_keys() {
        source.remove(id).await;
    }

    let target = source.copy_in(&memory());
    copy(&source, &target).await;

    assert_eq!(target.select().await, source.select().await);
}

#[tokio::test]
async fn a_source_that_never_served_imap_is_asked_once_and_leaves_the_format_of_the_target() {
    let folder = tempfile::tempdir().unwrap();
    let target = Arc::new(embedded(folder.path()));
    let script = Script::new();
    let source: Arc<dyn Store> = Arc::new(FaultyStore::new(memory(), &script));
    fill_store(&*source).await;

    let copied = copied_to(&source, &(Arc::clone(&target) as _)).await;

    assert_eq!(copied.unwrap().faults, []);
    let asked = [Verb::HasImapData, Verb::UidList].map(|verb| script.operations_of(verb));
    assert_eq!(asked, [1, 0]);
    assert!(target.format().0 < 6);
}

#[tokio::test]
async fn a_date_is_copied_also_from_a_store_without_an_epoch() {
    let folder = tempfile::tempdir().unwrap();
    let store: Arc<dyn Store> = Arc::new(embedded(folder.path()));
    let account = account(&*store, "bob@here.example").await;
    let source = Inbox { store, account };
    source.upload(1).await;

    let target = source.copy_in(&memory());
    assert_eq!(copy(&source, &target).await.new_validities, 0);

    let list = source.uid_list().await;
    assert_eq!(list.validity, None);
    assert_eq!(target.uid_list().await.messages, list.messages);
}

#[tokio::test]
async fn each_pass_brings_flags_and_uids_and_only_the_last_one_the_validity() {
    let source = Inbox::used_in(memory()).await;
    let target = source.copy_in(&memory());

    assert_eq!(pass(&source, &target, false).await.new_validities, 0);
    let known = source.select().await;
    let after_first = target.uid_list().await;
    assert_eq!(after_first.uid_next, known.uid_next);
    assert_ne!(after_first.validity, Some(known.validity));

    source.set_flags(id(5), "Home").await;
    source.remove(id(1)).await;
    source.deliver(20).await;
    let renumbering = source
        .folders()
        .renumber(source.account.inbox(), vec![id(7)]);
    renumbering.await.unwrap();
    let known = source.select().await;

    let report = pass(&source, &target, true).await;
    assert_eq!((report.faults, report.new_validities), (vec![], 0));
    assert_eq!(target.select().await, known);
}

#[tokio::test]
async fn a_second_copy_brings_the_flags_and_uids_that_the_source_has_given_since() {
    let (source, target) = copied_inbox().await;
    source.set_flags(id(5), "").await;
    source.deliver(20).await;
    let known = source.select().await;

    assert_eq!(copy(&source, &target).await.new_validities, 0);
    assert_eq!(target.select().await, known);
}

#[tokio::test]
async fn a_second_copy_marks_no_message_as_deleted() {
    let (source, target) = copied_inbox().await;
    source.set_flags(id(5), "\\Deleted Home").await;

    assert_eq!(copy(&source, &target).await.faults, []);
    let flags = &target.uid_list().await.messages[&id(5)].attributes.flags;
    assert_eq!(flags.to_string(), "Home");
}

#[tokio::test]
async fn a_second_copy_changes_the_validity_if_the_target_has_mail_that_clients_saw_leave() {
    let (source, target) = copied_inbox().await;
    source.remove(id(5)).await;

    assert_eq!(copy(&source, &target).await.new_validities, 1);
    assert!(target.select().await.validity > source.select().await.validity);
}

#[tokio::test]
async fn a_second_copy_changes_the_validity_if_it_brings_back_a_removed_message() {
    let (source, target) = copied_inbox().await;
    target.remove(id(5)).await;
    let known = target.select().await;

    assert_eq!(copy(&source, &target).await.new_validities, 1);
    assert_ne!(target.select().await.validity, known.validity);
}

#[tokio::test]
async fn a_second_copy_changes_the_validity_once_if_both_stores_have_given_a_uid() {
    let (source, target) = copied_inbox().await;
    source.deliver(20).await;
    let at_source = source.select().await;
    target.deliver(21).await;
    target.set_flags(id(5), "Home").await;
    let at_target = target.select().await;
    assert_eq!(at_target.uid_next, at_source.uid_next);

    assert_eq!(copy(&source, &target).await.new_validities, 1);
    let merged = target.select().await;
    assert!(merged.validity > at_source.validity);
    assert!(merged.messages.starts_with(&at_target.messages));

    copy(&source, &target).await;
    assert_eq!(target.select().await, merged);
}

#[tokio::test]
async fn a_target_with_uids_of_its_own_keeps_them_and_gets_the_flags_of_new_mail() {
    let source = Inbox::used_in(memory()).await;
    let other = source.copy_in(&memory());
    account(&*other.store, "bob@here.example").await;
    let earlier = UnixTime::from_secs(1_790_000_000);
    other.folders().begin_uids(earlier).await.unwrap();
    other.deliver(30).await;
    let known = other.select().await;

    assert_eq!(copy(&source, &other).await.new_validities, 1);

    let found = other.select().await;
    assert_eq!(found.validity, known.validity);
    known.assert_not_misled_by(&found);
    let flags = &other.uid_list().await.messages[&id(5)].attributes.flags;
    assert_eq!(flags.to_string(), "\\Seen Work");
}

#[tokio::test]
async fn the_way_back_into_the_old_store_keeps_the_validity_only_if_no_mail_was_removed() {
    for is_removed in [false, true] {
        let old = Inbox::used_in(memory()).await;
        // The shared message would return under its new ID, as a second one.
        old.remove(id(7)).await;
        let new = old.copy_in(&memory());
        copy(&old, &new).await;
        new.deliver(20).await;
        if is_removed {
            new.remove(id(5)).await;
        }
        let known = new.select().await;

        copy(&new, &old).await;

        let found = old.select().await;
        assert_eq!(found.validity != known.validity, is_removed);
        known.assert_not_misled_by(&found);
    }
}

#[tokio::test]
async fn a_copy_of_a_backup_has_its_flags_and_another_validity() {
    let folder = tempfile::tempdir().unwrap();
    let live = Arc::new(embedded(&folder.path().join("data")));
    let source = Inbox::used_in(Arc::clone(&live) as _).await;
    let known = source.select().await;
    let backup = source.copy_in(&backup_of(&live, &folder.path().join("backup")).await);

    for was_copied_before in [false, true] {
        let target = source.copy_in(&memory());
        if was_copied_before {
            copy(&source, &target).await;
        }

        assert_eq!(copy(&backup, &target).await.new_validities, 2);
        let found = target.select().await;
        assert_ne!(found.validity, known.validity);
        assert_eq!(found.messages.len(), known.messages.len());
        for (_, unique_id, attributes) in &known.messages {
            let copy = found.messages.iter().find(|(_, id, _)| id == unique_id);
            let (new_uid, _, new_attributes) = copy.unwrap();
            assert_eq!(new_attributes, attributes);
            assert!(*new_uid >= known.uid_next);
        }
    }
    assert!(backup.uid_list().await.has_epoch_ended);
}

#[tokio::test]
async fn a_last_pass_from_a_backup_replaces_the_uids_of_the_earlier_passes() {
    let folder = tempfile::tempdir().unwrap();
    let live = Arc::new(embedded(&folder.path().join("data")));
    let source = Inbox::used_in(Arc::clone(&live) as _).await;
    let known = source.select().await;
    let backup = source.copy_in(&backup_of(&live, &folder.path().join("backup")).await);

    let target_store = embedded(&folder.path().join("target"));
    let target = source.copy_in(&(Arc::new(target_store) as _));
    pass(&backup, &target, false).await;
    assert_eq!(pass(&backup, &target, true).await.faults, []);

    let found = target.select().await;
    assert_ne!(found.validity, known.validity);
    assert_eq!(found.messages.len(), known.messages.len());
    for (uid, ..) in found.messages {
        assert!(uid >= known.uid_next);
    }
}

#[tokio::test]
async fn a_copy_of_a_newer_backup_brings_its_flags() {
    let folder = tempfile::tempdir().unwrap();
    let live = Arc::new(embedded(&folder.path().join("data")));
    let source = Inbox::used_in(Arc::clone(&live) as _).await;
    let target = source.copy_in(&memory());

    for keyword in ["Work", "Home"] {
        source.set_flags(id(5), keyword).await;
        let backup = source.copy_in(&backup_of(&live, &folder.path().join(keyword)).await);

        assert_eq!(copy(&backup, &target).await.faults, []);
        let flags = &target.uid_list().await.messages[&id(5)].attributes.flags;
        assert_eq!(flags.to_string(), keyword);
    }
}

#[tokio::test]
async fn a_restored_store_hands_on_no_uids_that_it_would_replace() {
    let folder = tempfile::tempdir().unwrap();
    let live = Arc::new(embedded(folder.path()));
    let source = Inbox::used_in(Arc::clone(&live) as _).await;
    let known = source.select().await;
    assert!(live.reset_uids().await.unwrap());
    live.close().await.unwrap();

    let restored = source.copy_in(&(Arc::new(embedded(folder.path())) as _));
    let later = UnixTime::from_secs(1_800_000_100);
    restored.folders().begin_uids(later).await.unwrap();
    let target = source.copy_in(&memory());
    copy(&restored, &target).await;

    let found = target.select().await;
    assert_eq!(found.messages.len(), known.messages.len());
    assert!(
        found
            .messages
            .iter()
            .all(|&(uid, ..)| uid >= known.uid_next)
    );
}

#[tokio::test]
async fn a_reset_and_a_restore_change_the_validity_of_a_copied_folder() {
    let folder = tempfile::tempdir().unwrap();
    let [data, backup] = ["data", "backup"].map(|name| folder.path().join(name));
    let source = Inbox::used_in(memory()).await;
    let known = source.select().await;
    let target = Arc::new(embedded(&data));
    copy(&source, &source.copy_in(&(Arc::clone(&target) as _))).await;

    target.backup(backup.clone()).await.unwrap();
    assert!(target.reset_uids().await.unwrap());
    target.close().await.unwrap();

    for folder in [data, backup] {
        let restarted = source.copy_in(&(Arc::new(embedded(&folder)) as _));
        let later = UnixTime::from_secs(1_800_000_100);
        restarted.folders().begin_uids(later).await.unwrap();

        let found = restarted.select().await;
        assert!(found.validity > known.validity);
        assert_eq!(found.messages, known.messages);
    }
}

#[tokio::test]
async fn the_uids_of_a_folder_wait_until_all_of_its_messages_can_be_read() {
    let source = Inbox::used_in(memory()).await;
    let script = Script::new();
    let damaged = FaultyStore::new(Arc::clone(&source.store), &script);
    let damaged = source.copy_in(&(Arc::new(damaged) as _));
    // The first body is that of the other account.
    let fault = InjectedFault::Before(ErrorKind::Corrupt);
    script.fail(At::Nth(Verb::Open, 2), fault);
    let target = source.copy_in(&memory());

    let report = copy(&damaged, &target).await;
    assert_eq!((report.faults.len(), report.new_validities), (1, 2));
    let known = source.select().await;
    assert_ne!(target.uid_list().await.validity, Some(known.validity));

    assert_eq!(copy(&source, &target).await.faults, []);
    assert_eq!(target.select().await, known);
}

#[tokio::test]
async fn another_date_in_the_target_is_a_fault_and_changes_the_validity() {
    let (source, target) = copied_inbox().await;
    source.deliver(20).await;
    target.upload(20).await;

    let report = copy(&source, &target).await;

    let fault = CopyFault::UidList(address("bob@here.example"));
    assert_eq!((report.faults, report.new_validities), (vec![fault], 2));
}

#[tokio::test]
async fn a_fault_in_another_mailbox_takes_back_the_validity_of_an_earlier_copy() {
    let (source, target) = copied_inbox().await;
    let script = Script::new();
    let damaged = FaultyStore::new(Arc::clone(&source.store), &script);
    let damaged = source.copy_in(&(Arc::new(damaged) as _));
    let fault = InjectedFault::Before(ErrorKind::Corrupt);
    script.fail(At::Nth(Verb::Open, 1), fault);

    let report = copy(&damaged, &target).await;

    assert_eq!((report.faults.len(), report.new_validities), (1, 2));
    let known = source.select().await;
    assert_ne!(target.select().await.validity, known.validity);
}

#[tokio::test]
async fn a_plain_copy_hands_no_validity_over_that_the_source_cannot_give_up() {
    let source = Inbox::used_in(memory()).await;
    let target = source.copy_in(&memory());
    let failure = StoreError::new(ErrorKind::Indeterminate, "end the epoch");
    let end_epoch = Box::pin(std::future::ready(Err(failure)));

    let progress = Progress::default();
    copy_and_hand_over(
        &source.store,
        &target.store,
        None,
        OPTIONS,
        &progress,
        end_epoch,
    )
    .await
    .unwrap_err();

    let known = source.select().await;
    assert_ne!(target.select().await.validity, known.validity);
}

/// Copies a used INBOX, with a failure after one operation of the target. Returns none if the copy
/// has fewer operations.
async fn interrupted_copy(operation: u64) -> Option<(Inbox, Inbox)> {
    let source = Inbox::used_in(memory()).await;
    let target = source.copy_in(&memory());
    let script = Script::new();
    let fault = InjectedFault::After(ErrorKind::Indeterminate);
    script.fail(At::Operation(operation), fault);

    let faulty = FaultyStore::new(Arc::clone(&target.store), &script);
    let _ = copied_to(&source.store, &(Arc::new(faulty) as _)).await;
    (script.operations() >= operation).then_some((source, target))
}

#[tokio::test]
async fn after_an_interruption_at_any_operation_a_repetition_keeps_the_uids() {
    let mut operation = 1;
    while let Some((source, target)) = interrupted_copy(operation).await {
        assert_eq!(copy(&source, &target).await.faults, []);
        assert_eq!(target.select().await, source.select().await);
        operation += 1;
    }
    assert!(operation > 30, "{operation} operations");
}

#[tokio::test]
async fn a_target_that_is_served_between_an_interruption_and_a_repetition_misleads_no_client() {
    let mut operation = 1;
    while let Some((source, target)) = interrupted_copy(operation).await {
        operation += 1;
        if target
            .store
            .account(target.account)
            .await
            .unwrap()
            .is_none()
        {
            continue;
        }
        let at_source = source.select().await;
        let between = target.select().await;
        at_source.assert_not_misled_by(&between);

        copy(&source, &target).await;

        let found = target.select().await;
        assert_eq!(found.messages.len(), at_source.messages.len());
        at_source.assert_not_misled_by(&found);
        between.assert_not_misled_by(&found);
    }
}
