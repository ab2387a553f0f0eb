//! Imports mailboxes of other servers.

use std::sync::Arc;
use std::time::Duration;

use cassmail_faulty_store::{At, FaultyStore, InjectedFault, Script, Verb};
use cassmail_mail::{Uidl, UnixTime};
use cassmail_service::administration::accounts::NewPassword;
use cassmail_service::{
    ImportOrder, ImportPlan, ImportState, Importer, MaildropLock, OldMailbox, Opening,
    RetentionMode, ReusedIds,
};
use cassmail_store::copy::{CopyOptions, Progress, copy};
use cassmail_store::directory::{Bound, Retention};
use cassmail_store::sets::{ImportDigest, removed_imports};
use cassmail_store::traces::EventKind;
use cassmail_store::{ErrorKind, MemoryStore, Reason, Store, Timeout};

use crate::account_policy::{pass, retaining};
use crate::node::{PASSWORD, TestNode, address};

const ANN: &str = "ann@here.example";

/// The clock of the tests, in seconds since 1970.
const NOW: u64 = 1_700_000_000;

/// A node with ann, whose mailbox awaits its import.
async fn with_ann(node: TestNode) -> (TestNode, Importer) {
    let request = cassmail_service::administration::accounts::AccountRequest {
        address: address(ANN),
        password: NewPassword::Clear(cassmail_mail::Secret::new(PASSWORD.to_owned())),
        state: cassmail_store::directory::AccountState::Enabled,
        quota: cassmail_store::directory::Quota::default(),
        awaits_import: true,
        logins_disabled: false,
    };
    node.administration.create_account(request).await.unwrap();
    let importer = Importer::new(node.administration.clone(), node.retention_worker.clone());
    (node, importer)
}

fn old(unique_ids: &[&str]) -> OldMailbox {
    let unique_ids = unique_ids.iter().map(|id| id.parse::<Uidl>().unwrap());
    OldMailbox {
        messages: unique_ids.map(Into::into).collect(),
        is_whole: true,
        ..OldMailbox::default()
    }
}

fn seconds(seconds: u64) -> UnixTime {
    UnixTime::from_micros(seconds * 1_000_000)
}

/// Imports the missing messages of a mailbox, of which each was received an hour before the last.
async fn import(importer: &Importer, unique_ids: &[&str]) -> ImportPlan {
    import_from(importer, &old(unique_ids)).await
}

async fn import_from(importer: &Importer, old: &OldMailbox) -> ImportPlan {
    let plan = importer.begin(&address(ANN), old).await.unwrap();
    let times = plan.messages.iter().map(|state| match state {
        ImportState::Listed(time) => Some(*time),
        _ => None,
    });
    let mut order = ImportOrder::new(times.collect(), seconds(NOW));
    for (place, message) in old.messages.iter().enumerate() {
        if plan.messages[place] == ImportState::Missing {
            let received_at = seconds(NOW - 3600 * (place as u64 + 1));
            let received_at = order.place(place, Some(received_at));
            let unique_id = plan.renamed.get(&place).unwrap_or(&message.unique_id);
            add(importer, unique_id, received_at).await;
        }
    }
    plan
}

async fn add(importer: &Importer, unique_id: &Uidl, received_at: UnixTime) {
    let ann = address(ANN);
    let message = importer.message(&ann, unique_id.clone(), received_at);
    let mut message = message.await.unwrap();
    let text = format!("Return-Path: <a@far.example>\r\nSubject: {unique_id}\r\n\r\n");
    for piece in [&text, "text\r\n"] {
        message.write(piece.to_owned().into()).await.unwrap();
    }
    importer.commit(message).await.unwrap();
}

/// The unique IDs that a mail program sees.
async fn listed(node: &TestNode) -> Vec<String> {
    let input = format!("USER {ANN}\r\nPASS {PASSWORD}\r\nUIDL\r\nQUIT\r\n");
    let answers = node.pop3(input.as_bytes()).await;
    let lines = answers.lines().skip_while(|line| !line.starts_with("1 "));
    let lines = lines.take_while(|line| *line != ".");
    lines
        .map(|line| line.split_once(' ').unwrap().1.to_owned())
        .collect()
}

#[tokio::test]
async fn unique_ids_and_order_are_those_of_the_old_server() {
    let (node, importer) = with_ann(TestNode::build().await).await;
    import(&importer, &["c", "a", "b"]).await;
    let report = importer.end(&address(ANN), Opening::Now).await.unwrap();
    assert_eq!((report.imported, report.usage.messages), (3, 3));
    assert!(report.is_open);
    assert_eq!(listed(&node).await, ["c", "a", "b"]);
    assert!(node.maildrop(ANN).await[0].starts_with("Return-Path: <a@far.example>\r\nSubject: c"));
}

#[tokio::test]
async fn a_second_run_adds_what_is_new_and_nothing_that_was_removed_here() {
    let (node, importer) = with_ann(TestNode::build().await).await;
    import(&importer, &["a", "b", "c"]).await;
    importer.end(&address(ANN), Opening::Now).await.unwrap();
    let input = format!("USER {ANN}\r\nPASS {PASSWORD}\r\nDELE 2\r\nQUIT\r\n");
    node.pop3(input.as_bytes()).await;
    let plan = import(&importer, &["new", "a", "b", "c", "last"]).await;
    assert_eq!(plan.messages[2], ImportState::Removed);
    let report = importer.end(&address(ANN), Opening::Later).await.unwrap();
    assert_eq!((report.imported, report.is_open), (2, true));
    assert_eq!(listed(&node).await, ["new", "a", "c", "last"]);
}

#[tokio::test]
async fn an_interrupted_run_continues() {
    let (node, importer) = with_ann(TestNode::build().await).await;
    let unique_id: Uidl = "a".parse().unwrap();
    add(&importer, &unique_id, seconds(NOW - 3600)).await;
    // The answer was lost, and the client sends it again.
    add(&importer, &unique_id, seconds(NOW - 3600)).await;
    let ann = address(ANN);
    let message = importer.message(&ann, "b".parse().unwrap(), seconds(NOW));
    let mut message = message.await.unwrap();
    message.write("half".into()).await.unwrap();
    drop(message);
    let plan = import(&importer, &["a", "b"]).await;
    let state = ImportState::Listed(seconds(NOW - 3600));
    assert_eq!(plan.messages, [state, ImportState::Missing]);
    importer.end(&address(ANN), Opening::Now).await.unwrap();
    assert_eq!(listed(&node).await, ["a", "b"]);
}

async fn remove_first(node: &TestNode) -> String {
    let input = format!("USER {ANN}\r\nPASS {PASSWORD}\r\nDELE 1\r\nQUIT\r\n");
    let answers = node.pop3(input.as_bytes()).await;
    answers.lines().last().unwrap().to_owned()
}

/// An open mailbox into which an import that has not ended has put `a` and `b`.
async fn during_an_import(node: TestNode) -> (TestNode, Importer) {
    let (node, importer) = with_ann(node).await;
    importer.end(&address(ANN), Opening::Now).await.unwrap();
    import(&importer, &["a", "b"]).await;
    (node, importer)
}

#[tokio::test]
async fn a_message_that_is_removed_during_an_import_does_not_come_back() {
    for is_killed in [false, true] {
        let (node, importer) = during_an_import(TestNode::build().await).await;
        assert!(remove_first(&node).await.starts_with("+OK"));
        if !is_killed {
            let report = importer.end(&address(ANN), Opening::Later).await;
            assert_eq!(report.unwrap().imported, 2);
        }
        let plan = import(&importer, &["a", "b"]).await;
        assert_eq!(plan.messages[0], ImportState::Removed);
        assert_eq!(listed(&node).await, ["b"]);
    }
}

/// An import that was paused past its lease, or ran on the other side of a cut, follows a plan
/// from before the removal.
#[tokio::test]
async fn a_removed_message_that_another_import_stores_again_is_not_listed() {
    let (node, importer) = during_an_import(TestNode::build().await).await;
    assert!(remove_first(&node).await.starts_with("+OK"));
    add(&importer, &"a".parse().unwrap(), seconds(NOW - 7200)).await;
    assert_eq!(node.maildrop(ANN).await.len(), 2);
    assert_eq!(listed(&node).await, ["b"]);
    assert_eq!(node.maildrop(ANN).await.len(), 1);
}

#[tokio::test]
async fn a_message_that_two_imports_store_at_different_times_is_listed_once() {
    let (node, importer) = during_an_import(TestNode::build().await).await;
    add(&importer, &"a".parse().unwrap(), seconds(NOW - 1)).await;
    assert_eq!(node.maildrop(ANN).await.len(), 3);
    assert_eq!(listed(&node).await, ["a", "b"]);
    assert!(remove_first(&node).await.starts_with("+OK"));
    assert_eq!(listed(&node).await, ["b"]);
    assert_eq!(node.maildrop(ANN).await.len(), 1);
}

#[tokio::test]
async fn a_message_that_an_administrator_removes_during_an_import_does_not_come_back() {
    let (node, importer) = during_an_import(TestNode::build().await).await;
    let ann = address(ANN);
    let account = cassmail_mail::AccountId::of(&ann, 1);
    let first = node.store.list(account.inbox()).await.unwrap()[0].id;
    let removed = node.administration.remove_messages(&ann, vec![first]);
    removed.await.unwrap();
    let plan = import(&importer, &["a", "b"]).await;
    assert_eq!(plan.messages[0], ImportState::Removed);
}

#[tokio::test]
async fn a_copy_of_the_store_knows_which_imported_messages_were_removed() {
    let (node, _) = during_an_import(TestNode::build().await).await;
    assert!(remove_first(&node).await.starts_with("+OK"));
    let target: Arc<dyn Store> = Arc::new(MemoryStore::new());
    let options = CopyOptions {
        max_concurrent: 1,
        timeout: Timeout(Duration::from_secs(1)),
        now: UnixTime::from_secs(0),
    };
    let copied = copy(&node.store, &target, options, &Progress::default()).await;
    assert_eq!(copied.unwrap().faults, []);
    let account = cassmail_mail::AccountId::of(&address(ANN), 1);
    let removed = removed_imports(&*target, account).await.unwrap();
    assert_eq!(removed, [ImportDigest::of(&"a".parse().unwrap())].into());
}

#[tokio::test]
async fn a_removal_that_cannot_be_noted_is_refused_unless_the_store_is_full() {
    for (reason, reply, left) in [(Reason::Engine, "-ERR", 2), (Reason::Full, "+OK", 1)] {
        let script = Script::new();
        let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), &script));
        let (node, _) = during_an_import(TestNode::over(store, MaildropLock::Shared).await).await;
        let fault = InjectedFault::Before(ErrorKind::Unavailable(reason));
        script.fail(At::Every(Verb::PutItems), fault);
        assert!(remove_first(&node).await.starts_with(reply));
        assert_eq!(listed(&node).await.len(), left);
    }
}

/// Each look-up is a request on a cluster.
#[tokio::test]
async fn a_mailbox_is_looked_up_once_for_all_its_messages() {
    let script = Script::new();
    let store = Arc::new(FaultyStore::new(Arc::new(MemoryStore::new()), &script));
    let node = TestNode::over(store, MaildropLock::Shared).await;
    let (node, importer) = with_ann(node).await;
    let [first, second, third]: [Uidl; 3] = ["a", "b", "c"].map(|id| id.parse().unwrap());
    add(&importer, &first, seconds(NOW - 3600)).await;
    script.restart();
    add(&importer, &second, seconds(NOW - 3600)).await;
    add(&importer, &third, seconds(NOW - 3600)).await;
    // Begin, two pieces, commit.
    assert_eq!(script.operations(), 2 * 4);
    let ann = address(ANN);
    node.administration.remove_account(&ann).await.unwrap();
    assert!(importer.message(&ann, first, seconds(NOW)).await.is_err());
}

#[tokio::test]
async fn messages_disappear_with_those_of_the_old_server_until_the_mailbox_is_open() {
    let (node, importer) = with_ann(TestNode::build().await).await;
    import(&importer, &["a", "b", "c"]).await;
    let plan = import(&importer, &["a", "c"]).await;
    assert_eq!((plan.removed, plan.doubtful), (1, 0));
    let plan = import(&importer, &[]).await;
    assert_eq!((plan.removed, plan.doubtful), (2, 0));
    let plan = import(&importer, &["a", "c"]).await;
    assert_eq!(
        plan.messages,
        [ImportState::Missing; 2],
        "not removed by their owner"
    );
    importer.end(&address(ANN), Opening::Now).await.unwrap();
    assert_eq!(import(&importer, &["a"]).await.removed, 0);
    assert_eq!(listed(&node).await, ["a", "c"]);
}

/// Versions up to 0730511 recorded no origins.
#[tokio::test]
async fn messages_of_unknown_origin_are_neither_removed_nor_imported_again() {
    let (node, importer) = with_ann(TestNode::build().await).await;
    for (unique_id, age) in [("a", 3), ("b", 2), ("c", 1)] {
        add(&importer, &unique_id.parse().unwrap(), seconds(NOW - age)).await;
    }
    let ann = address(ANN);
    let first = node.administration.messages(&ann, None, 1).await.unwrap()[0].id;
    node.administration
        .remove_messages(&ann, vec![first])
        .await
        .unwrap();
    let plan = import(&importer, &["b"]).await;
    assert_eq!((plan.removed, plan.doubtful), (0, 1));

    let mut archive = old(&["a", "b", "new-id"]);
    archive.is_whole = false;
    archive.source = "an mbox".to_owned();
    archive.messages[2].former_id = "c".parse().ok();
    for (message, subject) in archive.messages.iter_mut().zip(["a", "b", "c"]) {
        let text = format!("Return-Path: <a@far.example>\nSubject: {subject}\n\n");
        message.digest = Some(cassmail_service::MessageDigest::of(text.as_bytes()));
    }
    let plan = import_from(&importer, &archive).await;
    let [b, c] = [2, 1].map(|age| ImportState::Listed(seconds(NOW - age)));
    assert_eq!(plan.messages, [ImportState::Removed, b, c]);
}

/// A store may take a message with the ID of a removed one for a repetition.
#[tokio::test]
async fn a_message_that_is_imported_again_gets_another_id() {
    let (node, importer) = with_ann(TestNode::build().await).await;
    let ann = address(ANN);
    let mut ids = std::collections::HashSet::new();
    for _ in 0..3 {
        import(&importer, &["a"]).await;
        let listed = node.administration.messages(&ann, None, 9).await.unwrap();
        assert!(ids.insert(listed[0].id));
        import(&importer, &[]).await;
    }
}

/// An incomplete list would make the mail program forget what it has.
#[tokio::test]
async fn nothing_can_be_fetched_before_the_import_has_ended() {
    let (node, importer) = with_ann(TestNode::build().await).await;
    import(&importer, &["a"]).await;
    let input = format!("USER {ANN}\r\nPASS {PASSWORD}\r\nSTAT\r\nQUIT\r\n");
    let answers = node.pop3(input.as_bytes()).await;
    assert!(answers.contains("-ERR [SYS/TEMP] "), "{answers}");
    let waited: Duration = node.clock.slept.lock().iter().sum();
    assert_eq!(waited, Duration::from_secs(45));
    let delivered = node.deliver(&[ANN], "Subject: new\r\n\r\n").await;
    assert!(delivered.contains("\r\n250 2.0.0 "), "{delivered}");
    importer.end(&address(ANN), Opening::Now).await.unwrap();
    assert_eq!(listed(&node).await.len(), 2);
}

/// The rule removes mail after 30 days.
#[tokio::test]
async fn retention_removes_no_imported_mail() {
    let (node, importer) = with_ann(retaining(RetentionMode::Remove).await).await;
    let unique_ids: [Uidl; 2] = ["old", "new"].map(|id| id.parse().unwrap());
    let day = 24 * 3600;
    add(&importer, &unique_ids[1], seconds(NOW - day)).await;
    let retention = async || {
        let line = node.administration.account_summary(&address(ANN)).await;
        line.unwrap().retention
    };
    assert_eq!(retention().await, Retention::default());
    add(&importer, &unique_ids[0], seconds(NOW - 40 * day)).await;
    assert_eq!(retention().await.days, Some(Bound::None));
    let report = importer.end(&address(ANN), Opening::Now).await.unwrap();
    assert_eq!(report.usage.messages, 2);
    pass(&node.retention_worker).await;
    assert_eq!(listed(&node).await, ["old", "new"]);
}

#[tokio::test]
async fn the_trace_has_one_event_for_each_run() {
    let (node, importer) = with_ann(TestNode::build().await).await;
    import(&importer, &["a", "b"]).await;
    importer.end(&address(ANN), Opening::Later).await.unwrap();
    importer.end(&address(ANN), Opening::Later).await.unwrap();
    assert!(node.recorder.flush().await);
    let criteria = cassmail_service::administration::search::TraceCriteria {
        address: Some(address(ANN)),
        limit: 10,
        ..cassmail_service::administration::search::TraceCriteria::default()
    };
    let found = node.trace_search.find(&criteria).await.unwrap();
    let [event] = &found.events[..] else {
        panic!("{:?}", found.events);
    };
    assert!(matches!(
        event.kind,
        EventKind::Imported { messages: 2, .. }
    ));
}

/// A source whose only message has the unique ID 1, and the text of that message.
fn source_of(year: u64, is_whole: bool) -> (OldMailbox, String) {
    let text = format!("Subject: {year}\r\n\r\ntext\r\n");
    let mut source = old(&["1"]);
    (source.source, source.is_whole) = (year.to_string(), is_whole);
    source.messages[0].digest = Some(cassmail_service::MessageDigest::of(text.as_bytes()));
    (source, text)
}

/// As on two nodes, both find the unique ID free.
#[tokio::test]
async fn of_two_imports_at_once_one_fails_and_a_repetition_adds_what_is_missing() {
    for (is_whole, apart) in [(false, 1), (false, 0), (true, 1)] {
        let (node, importer) = with_ann(TestNode::build().await).await;
        let (ann, store) = (address(ANN), &*node.store);
        let account = node.directory.account(&ann).await.unwrap().unwrap();
        let sources = [2019, 2020].map(|year| source_of(year, is_whole));
        let mut origins = Vec::new();
        for (source, _) in &sources {
            importer.begin(&ann, source).await.unwrap();
            origins.extend(
                cassmail_store::sets::import_origins(store, account)
                    .await
                    .unwrap(),
            );
            cassmail_store::sets::remove_import_origins(store, account, &origins)
                .await
                .unwrap();
        }
        cassmail_store::sets::put_import_origins(store, account, &origins)
            .await
            .unwrap();
        let mut has_failed = false;
        for ((_, text), time) in sources.iter().zip([NOW - 9, NOW - 9 + apart]) {
            let message = importer.message(&ann, "1".parse().unwrap(), seconds(time));
            let mut message = message.await.unwrap();
            message.write(text.clone().into()).await.unwrap();
            has_failed |= importer.commit(message).await.is_err();
            has_failed |= importer.end(&ann, Opening::Now).await.is_err();
        }
        assert!(has_failed);
        let first = importer.begin(&ann, &sources[0].0).await.unwrap();
        assert_eq!(first.messages, [ImportState::Listed(seconds(NOW - 9))]);
        let second = import_from(&importer, &sources[1].0).await;
        assert_eq!(second.messages, [ImportState::Missing]);
        importer.end(&ann, Opening::Now).await.unwrap();
        assert_eq!(listed(&node).await.len(), 2);
    }
}

/// Versions up to 0730511 recorded no headers.
#[tokio::test]
async fn a_counter_of_an_unknown_removed_message_is_uncertain_until_that_is_decided() {
    for decision in [ReusedIds::Import, ReusedIds::Skip] {
        let (node, importer) = with_ann(TestNode::build().await).await;
        add(&importer, &"1".parse().unwrap(), seconds(NOW - 9)).await;
        let (ann, administration) = (address(ANN), &node.administration);
        let first = administration.messages(&ann, None, 1).await.unwrap()[0].id;
        administration
            .remove_messages(&ann, vec![first])
            .await
            .unwrap();
        let (mut source, _) = source_of(2020, false);
        for (reused_ids, uncertain) in [(None, 1), (None, 1), (Some(decision), 0), (None, 0)] {
            source.reused_ids = reused_ids;
            assert_eq!(
                import_from(&importer, &source).await.uncertain.len(),
                uncertain
            );
        }
        importer.end(&ann, Opening::Now).await.unwrap();
        let is_imported = listed(&node).await == ["1-2"];
        assert_eq!(is_imported, decision == ReusedIds::Import);
    }
}
