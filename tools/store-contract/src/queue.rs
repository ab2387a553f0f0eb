//! Tests of the queue for other servers. They are skipped for stores without one.

use std::slice::from_ref;
use std::sync::Arc;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Delivery, EntryId, MessageId, Needs, NotifyOn, Owner, QueueHint, QueuePart,
    RcptOptions, RecipientResult, RemoteDelivery, RemoteReply, SenderOptions, Sent, TlsNeed,
    UnixTime,
};
use cassmail_store::queue::{
    Attempt, DueEntry, DuePosition, EntryState, Notify, QueueEntry, RecipientState,
};
use cassmail_store::{ErrorKind, StoreResult};

use crate::Fixture;
use crate::fixture::{cancelled_after, drain, kind, submit_as, together};
use crate::samples::{
    STORE_TIMEOUT, address, assert_same_octets, delivery, hello, noise, owner, text,
};

const ANN: &str = "ann@far.example";
const BEN: &str = "ben@far.example";
const CLO: &str = "clo@other.example";

/// The latest time.
const END_OF_TIME: UnixTime = UnixTime::from_micros(u64::MAX);

const HINT: QueueHint = QueueHint {
    destination: 7,
    sender: u64::MAX,
};

/// Delivery::remote: each part is an entry, which is due when the message was received.
pub async fn each_part_of_a_message_is_queued(fixture: Fixture) {
    let id = fixture.mint();
    let mut remote = remote(&[&[ANN, BEN], &[CLO]]);
    remote.needs.eight_bit = true;
    remote.needs.tls = TlsNeed::Required;
    remote.parts[1].hint = HINT;
    remote.options.message.envelope_id = Some("7".parse().unwrap());
    let never = RcptOptions {
        notify: Some(NotifyOn::NEVER),
        original: None,
    };
    let clo = CLO.parse().unwrap();
    remote.options.recipients.insert(clo, never);
    let delivery = queued(id, Vec::new(), remote);
    submit_as(&*fixture.store(), id, &[hello()], delivery.clone())
        .await
        .unwrap();
    let entries = fixture.entries().await;
    let [first, second] = &entries[..] else {
        panic!("two entries: {entries:?}");
    };
    for (part, entry) in entries.iter().enumerate() {
        assert_eq!(entry.id, entry_of(id, part));
        assert_eq!(entry.reverse_path, delivery.reverse_path);
        assert_eq!(entry.account, delivery.remote.as_ref().unwrap().account);
        let received_at = delivery.received_at;
        assert_eq!((entry.received_at, entry.due), (received_at, received_at));
        assert_eq!(entry.needs, delivery.remote.as_ref().unwrap().needs);
        assert_eq!((entry.state, entry.attempts), (EntryState::Active, 0));
        assert!(entry.history.is_empty());
    }
    assert_eq!(waiting(first), [ANN, BEN]);
    assert_eq!(waiting(second), [CLO]);
    assert_eq!([first.hint, second.hint], [QueueHint::default(), HINT]);
    let options = &delivery.remote.as_ref().unwrap().options;
    assert_eq!(second.options, *options);
    assert_eq!(first.options.message, options.message);
    assert!(first.options.recipients.is_empty());
}

/// Delivery::remote: no mailbox is needed, and none of its owners has to exist.
pub async fn a_message_for_other_servers_needs_no_mailbox(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    crate::accounts::remove_account(&fixture, "alice").await;
    for owners in [Vec::new(), vec![owner(alice)]] {
        let id = fixture.queue(owners, &[&[ANN]], hello()).await;
        assert!(fixture.read_queued(id).await.is_ok());
    }
    assert!(fixture.list(alice).await.is_empty());
}

/// MessageWriter::commit, Promise: with the receipt it is in each mailbox and in the queue.
pub async fn a_message_is_listed_and_queued_in_one_step(mut fixture: Fixture) {
    let accounts = fixture.accounts(2).await;
    let owners: Vec<_> = accounts.iter().copied().map(owner).collect();
    let mut ids = Vec::new();
    for body in [hello(), noise(300_000, 1)] {
        ids.push(fixture.queue(owners.clone(), &[&[ANN], &[CLO]], body).await);
    }
    for _ in 0..2 {
        for &account in &accounts {
            assert_eq!(fixture.ids(account).await, ids);
        }
        assert_eq!(fixture.queued_messages().await, ids);
        fixture.crash().await;
    }
}

/// MessageWriter::commit, Crash: if it is queued, all owners get it.
pub async fn a_crash_during_a_commit_lists_and_queues_it_or_neither(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for body in [hello(), noise(300_000, 1)] {
        for polls in 0..6 {
            let id = fixture.mint();
            let delivery = queued(id, vec![owner(alice)], remote(&[&[ANN], &[CLO]]));
            let mut writer = fixture.store().begin(id).await.unwrap();
            writer.write(body.clone()).await.unwrap();
            let commit = writer.commit(delivery.clone(), STORE_TIMEOUT);
            let committed = cancelled_after(polls, commit).await;
            fixture.crash().await;
            let is_listed = fixture.ids(alice).await.contains(&id);
            for part in 0..2 {
                let entry = fixture.entry(entry_of(id, part)).await;
                assert_eq!(entry.is_some(), is_listed);
            }
            assert!(is_listed || !matches!(committed, Some(Ok(_))));
            let again = submit_as(&*fixture.store(), id, from_ref(&body), delivery).await;
            assert_eq!(again.unwrap(), id);
            assert_same_octets(&fixture.read_queued(id).await.unwrap(), &as_sent(&body));
        }
    }
}

/// MessageWriter::commit, Retry: nothing changes, whatever was sent meanwhile.
pub async fn a_repeated_commit_does_not_queue_it_again(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture
        .queue(vec![owner(alice)], &[&[ANN], &[CLO]], hello())
        .await;
    fixture.record(id, 0, 1, vec![(ANN, sent())]).await;
    let before = fixture.entries().await;
    for parts in [&[&[ANN][..], &[CLO]][..], &[&[BEN]], &[]] {
        let delivery = queued(id, vec![owner(alice)], remote(parts));
        let again = submit_as(&*fixture.store(), id, &[hello()], delivery).await;
        assert_eq!(again.unwrap(), id);
        assert_eq!(fixture.entries().await, before);
    }
    let other = queued(id, Vec::new(), remote(&[&[ANN]]));
    let other = submit_as(&*fixture.store(), id, &[text(100)], other).await;
    assert_eq!(kind(other), ErrorKind::Conflict);
}

/// The queue owns a message like an account: removing it from the mailbox does not concern it.
pub async fn a_removed_mailbox_copy_leaves_the_queued_body(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for body in [hello(), noise(300_000, 1)] {
        let id = fixture
            .queue(vec![owner(alice)], &[&[ANN]], body.clone())
            .await;
        fixture.remove(alice, &[id]).await;
        fixture.reopen().await;
        assert_same_octets(&fixture.read_queued(id).await.unwrap(), &as_sent(&body));
    }
    crate::accounts::remove_account(&fixture, "alice").await;
    assert_eq!(fixture.queued_messages().await.len(), 2);
}

/// Queue::record: the queue releases its body, and mailboxes keep theirs.
pub async fn a_completed_message_leaves_the_mailbox_copy(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for body in [hello(), noise(300_000, 1)] {
        let id = fixture
            .queue(vec![owner(alice)], &[&[ANN]], body.clone())
            .await;
        fixture.record(id, 0, 1, vec![(ANN, sent())]).await;
        fixture.reopen().await;
        assert_same_octets(&fixture.read(alice, id).await, &body);
        assert_eq!(kind(fixture.read_queued(id).await), ErrorKind::Missing);
    }
}

/// Queue::record: with the last entry of a message, not earlier.
pub async fn the_last_completed_entry_releases_the_body(fixture: Fixture) {
    let id = fixture
        .queue(Vec::new(), &[&[ANN, BEN], &[CLO]], hello())
        .await;
    fixture.record(id, 1, 1, vec![(CLO, rejected())]).await;
    assert_eq!(fixture.entry(entry_of(id, 1)).await, None);
    fixture.record(id, 0, 1, vec![(ANN, sent())]).await;
    assert!(fixture.read_queued(id).await.is_ok());
    fixture.record(id, 0, 2, vec![(BEN, sent())]).await;
    assert_eq!(kind(fixture.read_queued(id).await), ErrorKind::Missing);
    assert!(fixture.entries().await.is_empty());
    // Nothing is left under this ID, so another body is no conflict.
    let other = queued(id, Vec::new(), remote(&[&[ANN]]));
    let other = submit_as(&*fixture.store(), id, &[text(100)], other).await;
    assert_eq!(other.unwrap(), id);
}

/// Queue::due: in order; entries of the same time in the order of their IDs.
pub async fn entries_are_listed_in_the_order_of_their_times(fixture: Fixture) {
    let mut expected = Vec::new();
    for at in [500, 3, 70_000, 3] {
        let id = fixture.queue(Vec::new(), &[&[ANN], &[CLO]], hello()).await;
        for part in 0..2 {
            expected.push(due(at, entry_of(id, part)));
        }
    }
    fixture.postpone(expected.clone()).await;
    expected.sort_by_key(|entry| entry.position);
    assert_eq!(fixture.due(None, END_OF_TIME, 100).await, expected);
}

/// Queue::due: by `until`, behind `after`.
pub async fn only_entries_of_the_time_range_are_listed(fixture: Fixture) {
    let id = fixture
        .queue(Vec::new(), &[&[ANN], &[BEN], &[CLO]], hello())
        .await;
    let entries = [0, 1, 2].map(|part| due(10 + part as u64, entry_of(id, part)));
    fixture.postpone(entries.to_vec()).await;
    let until = |micros| fixture.due(None, UnixTime::from_micros(micros), 100);
    assert_eq!(until(9).await, []);
    assert_eq!(until(11).await, entries[..2]);
    let behind = |at: usize| fixture.due(Some(entries[at].position), END_OF_TIME, 100);
    assert_eq!(behind(0).await, entries[1..]);
    assert_eq!(behind(2).await, []);
}

/// Queue::due, Promise: consecutive pages have every entry whose time did not change.
pub async fn pages_of_the_queue_have_every_entry_once(fixture: Fixture) {
    let mut ids = Vec::new();
    for _ in 0..25 {
        ids.push(fixture.queue(Vec::new(), &[&[ANN]], hello()).await);
    }
    let mut listed = Vec::new();
    let mut after = None;
    loop {
        let page = fixture.due(after, END_OF_TIME, 4).await;
        assert!(page.len() <= 4);
        let Some(last) = page.last() else { break };
        after = Some(last.position);
        listed.extend(page.iter().map(|entry| entry.position.id.message));
        // Entries of earlier pages are sent, and new ones arrive.
        fixture.record(listed[0], 0, 1, vec![(ANN, sent())]).await;
        if listed.len() < 12 {
            ids.push(fixture.queue(Vec::new(), &[&[ANN]], hello()).await);
        }
    }
    assert_eq!(listed, ids);
}

/// Queue::open_queued: the lines in front, then the message without its first line.
pub async fn a_queued_message_is_read_as_it_is_sent(fixture: Fixture) {
    for body in [
        hello(),
        text(40_000),
        noise(300_000, 1),
        noise(3_000_000, 2),
    ] {
        let id = fixture.queue(Vec::new(), &[&[ANN]], body.clone()).await;
        let sent = fixture.read_queued(id).await.unwrap();
        assert_same_octets(&sent, &as_sent(&body));
        let entry = fixture.entry(entry_of(id, 0)).await.unwrap();
        assert_eq!(entry.size, u64::try_from(sent.len()).unwrap());
    }
}

/// Queue::open_queued, Promise: an open reader continues.
pub async fn a_reader_continues_after_the_last_entry_is_completed(fixture: Fixture) {
    let body = noise(2_000_000, 1);
    let id = fixture.queue(Vec::new(), &[&[ANN]], body.clone()).await;
    let store = fixture.store();
    let mut reader = store.queue().unwrap().open_queued(id).await.unwrap();
    let first = reader.next().await.unwrap().unwrap();
    fixture.record(id, 0, 1, vec![(ANN, sent())]).await;
    let rest = drain(reader).await.unwrap();
    assert_same_octets(&[&first[..], &rest].concat(), &as_sent(&body));
}

/// Queue::open_queued, Errors: `Missing` when the queue does not own the message.
pub async fn opening_a_message_that_is_not_queued_is_missing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for id in [fixture.mint(), fixture.deliver(alice, hello()).await] {
        assert_eq!(kind(fixture.read_queued(id).await), ErrorKind::Missing);
    }
}

/// Queue::open_queued, Errors: `Corrupt` when the bytes do not verify.
pub async fn a_damaged_queued_body_is_corrupt(mut fixture: Fixture) {
    let mut ids = Vec::new();
    for body in [hello(), noise(300_000, 1)] {
        ids.push(fixture.queue(Vec::new(), &[&[ANN]], body).await);
    }
    fixture.damage().await;
    for id in ids {
        assert_eq!(kind(fixture.read_queued(id).await), ErrorKind::Corrupt);
        // The message can still be given up.
        fixture.record(id, 0, 1, vec![(ANN, rejected())]).await;
    }
    assert!(fixture.entries().await.is_empty());
}

/// Queue::record: the results, and when the entry is due again.
pub async fn an_attempt_changes_the_recipients_that_were_tried(fixture: Fixture) {
    let id = fixture
        .queue(Vec::new(), &[&[ANN, BEN, CLO]], hello())
        .await;
    let results = vec![(ANN, sent()), (BEN, deferred())];
    fixture.record(id, 0, 1, results).await;
    let entry = fixture.entry(entry_of(id, 0)).await.unwrap();
    let states: Vec<_> = entry.recipients.iter().map(|to| to.state.clone()).collect();
    let expected = [
        RecipientState::Sent(reply(250)),
        RecipientState::Waiting(Some(reply(450))),
        RecipientState::Waiting(None),
    ];
    assert_eq!(states, expected);
    assert_eq!(waiting(&entry), [BEN, CLO]);
    let attempt = attempt(1, Vec::new());
    assert_eq!((entry.due, entry.hint), (attempt.due, attempt.hint));
    assert_eq!(entry.attempts, 1);
    let kept = &entry.history[0];
    assert_eq!((kept.at, &kept.server), (attempt.at, &attempt.server));
    assert_eq!(kept.reply, reply(450));
    assert_eq!(fixture.due(None, END_OF_TIME, 9).await, [entry.due_entry()]);
}

/// Queue::record, Promise: results of recipients that were completed before are ignored.
pub async fn results_of_completed_recipients_are_ignored(fixture: Fixture) {
    let id = fixture
        .queue(Vec::new(), &[&[ANN, BEN, CLO]], hello())
        .await;
    let results = vec![(ANN, sent()), (BEN, rejected())];
    fixture.record(id, 0, 1, results).await;
    let before = fixture.entry(entry_of(id, 0)).await.unwrap();
    let results = vec![
        (ANN, rejected()),
        (BEN, deferred()),
        ("x@x.example", sent()),
    ];
    fixture.record(id, 0, 2, results).await;
    let after = fixture.entry(entry_of(id, 0)).await.unwrap();
    assert_eq!(after.recipients, before.recipients);
    assert_eq!(after.attempts, 2);
}

/// Queue::record, Retry: an attempt whose number was recorded changes nothing.
pub async fn an_attempt_that_is_recorded_again_changes_nothing(fixture: Fixture) {
    let id = fixture.queue(Vec::new(), &[&[ANN, BEN]], hello()).await;
    fixture.record(id, 0, 1, vec![(ANN, deferred())]).await;
    fixture.record(id, 0, 2, vec![(ANN, sent())]).await;
    let before = fixture.entries().await;
    for (number, result) in [(1, deferred()), (2, sent()), (2, rejected()), (1, sent())] {
        fixture.record(id, 0, number, vec![(BEN, result)]).await;
        assert_eq!(fixture.entries().await, before);
    }
}

/// Queue::record, Retry: neither does one of an entry that is completed.
pub async fn an_attempt_of_a_completed_entry_changes_nothing(fixture: Fixture) {
    let id = fixture.queue(Vec::new(), &[&[ANN], &[CLO]], hello()).await;
    fixture.record(id, 0, 1, vec![(ANN, sent())]).await;
    let before = fixture.entries().await;
    for (message, part) in [(id, 0), (id, 7), (fixture.mint(), 0)] {
        for number in [1, 2] {
            let results = vec![(ANN, deferred()), (CLO, sent())];
            fixture.record(message, part, number, results).await;
        }
    }
    assert_eq!(fixture.entries().await, before);
    assert!(fixture.read_queued(id).await.is_ok());
}

/// QueueEntry::history: the first attempt and the last ones.
pub async fn the_first_and_the_last_attempts_are_kept(fixture: Fixture) {
    let id = fixture.queue(Vec::new(), &[&[ANN]], hello()).await;
    for number in 1..=12 {
        fixture.record(id, 0, number, vec![(ANN, deferred())]).await;
    }
    let entry = fixture.entry(entry_of(id, 0)).await.unwrap();
    assert_eq!(entry.attempts, 12);
    let kept: Vec<_> = entry.history.iter().map(|kept| kept.at).collect();
    let expected = [1, 5, 6, 7, 8, 9, 10, 11, 12].map(|number| attempt(number, Vec::new()).at);
    assert_eq!(kept, expected);
}

/// Queue::record, Queue::postpone and Queue::control, Promise: durable with the answer.
pub async fn changes_of_entries_survive_a_crash(mut fixture: Fixture) {
    let id = fixture
        .queue(Vec::new(), &[&[ANN, BEN], &[CLO], &[ANN]], hello())
        .await;
    fixture.record(id, 0, 1, vec![(ANN, deferred())]).await;
    fixture.postpone(vec![due(77, entry_of(id, 1))]).await;
    fixture.control(entry_of(id, 2), EntryState::Held, 88).await;
    let before = fixture.entries().await;
    fixture.crash().await;
    assert_eq!(fixture.entries().await, before);
    fixture.record(id, 1, 1, vec![(CLO, sent())]).await;
    fixture.crash().await;
    assert_eq!(fixture.entry(entry_of(id, 1)).await, None);
    assert_eq!(fixture.entries().await.len(), 2);
}

/// Queue::record, Crash: all of it or nothing; then Retry: in the end it is recorded once.
pub async fn a_crash_during_a_record_leaves_all_of_it_or_nothing(mut fixture: Fixture) {
    for polls in 0..6 {
        let id = fixture.queue(Vec::new(), &[&[ANN, BEN]], hello()).await;
        let part = entry_of(id, 0);
        let before = fixture.entry(part).await.unwrap();
        let attempt = Arc::new(attempt(1, vec![(ANN, sent()), (BEN, deferred())]));
        let mut after = before.clone();
        after.record(&attempt);
        let store = fixture.store();
        let recording = store.queue().unwrap().record(part, Arc::clone(&attempt));
        let recorded = cancelled_after(polls, recording).await;
        drop(store);
        fixture.crash().await;
        let found = fixture.entry(part).await.unwrap();
        assert!(found == after || found == before, "{found:?}");
        assert!(found == after || !matches!(recorded, Some(Ok(()))));
        let store = fixture.store();
        store.queue().unwrap().record(part, attempt).await.unwrap();
        assert_eq!(fixture.entry(part).await, Some(after));
    }
}

/// Queue::record, Cancel, for the last recipient: the body is released once.
pub async fn a_cancelled_completion_can_be_repeated(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for polls in 0..6 {
        let id = fixture.queue(vec![owner(alice)], &[&[ANN]], hello()).await;
        let attempt = Arc::new(attempt(1, vec![(ANN, sent())]));
        let store = fixture.store();
        let queue = store.queue().unwrap();
        let recording = queue.record(entry_of(id, 0), Arc::clone(&attempt));
        let _ = cancelled_after(polls, recording).await;
        queue.record(entry_of(id, 0), attempt).await.unwrap();
        assert_eq!(fixture.entry(entry_of(id, 0)).await, None);
        assert_eq!(fixture.read(alice, id).await, hello());
    }
}

/// Queue::record, at the same time for all entries of a message.
pub async fn entries_that_are_completed_at_once_release_the_body(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture
        .queue(vec![owner(alice)], &[&[ANN][..]; 20], hello())
        .await;
    let records = (0..20).map(|part| {
        let store = fixture.store();
        async move {
            let attempt = Arc::new(attempt(1, vec![(ANN, sent())]));
            store
                .queue()
                .unwrap()
                .record(entry_of(id, part), attempt)
                .await
        }
    });
    for recorded in together(records).await {
        recorded.unwrap();
    }
    assert!(fixture.entries().await.is_empty());
    assert_eq!(kind(fixture.read_queued(id).await), ErrorKind::Missing);
    assert_eq!(fixture.read(alice, id).await, hello());
}

/// Queue::postpone: no attempt is recorded, and entries that are completed are no error.
pub async fn postponing_changes_only_the_time_and_the_hint(fixture: Fixture) {
    let id = fixture.queue(Vec::new(), &[&[ANN], &[CLO]], hello()).await;
    fixture.record(id, 1, 1, vec![(CLO, sent())]).await;
    let before = fixture.entry(entry_of(id, 0)).await.unwrap();
    let postponed = DueEntry {
        hint: HINT,
        ..due(77, entry_of(id, 0))
    };
    let gone = [
        due(78, entry_of(id, 1)),
        due(79, entry_of(fixture.mint(), 0)),
    ];
    for _ in 0..2 {
        fixture.postpone([&gone[..], &[postponed]].concat()).await;
        let expected = QueueEntry {
            due: postponed.position.at,
            hint: HINT,
            ..before.clone()
        };
        assert_eq!(fixture.entries().await, [expected]);
    }
}

/// Queue::control: the state and the time; such entries are listed like others.
pub async fn a_held_or_cancelled_entry_is_listed_at_its_new_time(fixture: Fixture) {
    let id = fixture.queue(Vec::new(), &[&[ANN]], hello()).await;
    let part = entry_of(id, 0);
    for (at, state) in [
        (70, EntryState::Held),
        (80, EntryState::Cancelled(Notify::Sender)),
        (30, EntryState::Cancelled(Notify::None)),
        (30, EntryState::Active),
    ] {
        for _ in 0..2 {
            fixture.control(part, state, at).await;
            assert_eq!(fixture.due(None, END_OF_TIME, 9).await, [due(at, part)]);
            assert_eq!(fixture.entry(part).await.unwrap().state, state);
        }
    }
}

/// Queue::record, Promise: an entry that is not active stays due at its time. An attempt may have
/// been running when an administrator cancelled the entry.
pub async fn an_attempt_does_not_change_when_a_cancelled_entry_is_due(fixture: Fixture) {
    let id = fixture.queue(Vec::new(), &[&[ANN]], hello()).await;
    let part = entry_of(id, 0);
    let cancelled = EntryState::Cancelled(Notify::Sender);
    fixture.control(part, cancelled, 5).await;
    fixture.record(id, 0, 1, vec![(ANN, deferred())]).await;
    let entry = fixture.entry(part).await.unwrap();
    assert_eq!((entry.state, entry.attempts), (cancelled, 1));
    assert_eq!(entry.due, UnixTime::from_micros(5));
}

/// Queue::control, Errors: `Missing` when the entry does not exist or is completed.
pub async fn controlling_a_completed_entry_is_missing(fixture: Fixture) {
    let id = fixture.queue(Vec::new(), &[&[ANN], &[CLO]], hello()).await;
    fixture.record(id, 0, 1, vec![(ANN, sent())]).await;
    let store = fixture.store();
    for part in [
        entry_of(id, 0),
        entry_of(id, 2),
        entry_of(fixture.mint(), 0),
    ] {
        let queue = store.queue().unwrap();
        let held = queue.control(part, EntryState::Held, END_OF_TIME).await;
        assert_eq!(kind(held), ErrorKind::Missing);
    }
}

/// Queue: it works while the store is full, since that frees space.
pub async fn the_queue_works_while_the_store_is_full(mut fixture: Fixture) {
    let id = fixture.queue(Vec::new(), &[&[ANN], &[CLO]], hello()).await;
    fixture.exhaust().await;
    assert_eq!(fixture.read_queued(id).await.unwrap(), as_sent(&hello()));
    fixture.record(id, 0, 1, vec![(ANN, deferred())]).await;
    fixture.postpone(vec![due(77, entry_of(id, 0))]).await;
    fixture.control(entry_of(id, 0), EntryState::Held, 78).await;
    fixture.record(id, 0, 2, vec![(ANN, sent())]).await;
    fixture.record(id, 1, 1, vec![(CLO, sent())]).await;
    assert!(fixture.entries().await.is_empty());
}

/// Store::close, Promise, for the operations of Queue.
pub async fn a_closed_store_refuses_the_verbs_of_the_queue(fixture: Fixture) {
    let id = fixture.queue(Vec::new(), &[&[ANN]], hello()).await;
    let part = entry_of(id, 0);
    let store = fixture.store();
    store.close().await.unwrap();
    let queue = store.queue().unwrap();
    let attempt = Arc::new(attempt(1, vec![(ANN, sent())]));
    for refused in [
        kind(queue.due(None, END_OF_TIME, 1).await),
        kind(queue.entry(part).await),
        kind(queue.open_queued(id).await),
        kind(queue.record(part, attempt).await),
        kind(queue.postpone(vec![due(1, part)]).await),
        kind(queue.control(part, EntryState::Held, END_OF_TIME).await),
    ] {
        assert_eq!(refused, crate::fixture::CLOSING);
    }
}

/// Queue::is_fenced: no other process can do the work of the only one.
pub async fn the_only_process_is_not_fenced(fixture: Fixture) {
    fixture.queue(Vec::new(), &[&[ANN]], hello()).await;
    assert!(!fixture.store().queue().unwrap().is_fenced());
}

/// The operations of the queue, with the checks that most tests need.
impl Fixture {
    /// Commits a message for mailboxes and for other servers.
    async fn queue(&self, owners: Vec<Owner>, parts: &[&[&str]], body: Bytes) -> MessageId {
        let id = self.mint();
        let delivery = queued(id, owners, remote(parts));
        let stored = submit_as(&*self.store(), id, &[body], delivery).await;
        stored.expect("a receipt")
    }

    async fn due(
        &self,
        after: Option<DuePosition>,
        until: UnixTime,
        limit: usize,
    ) -> Vec<DueEntry> {
        let store = self.store();
        let listed = store.queue().expect("a queue").due(after, until, limit);
        listed.await.expect("a page")
    }

    async fn entry(&self, id: EntryId) -> Option<QueueEntry> {
        let store = self.store();
        let read = store.queue().expect("a queue").entry(id).await;
        read.expect("an entry or none")
    }

    /// All entries, in the order in which they are due. Each is listed as it is read.
    async fn entries(&self) -> Vec<QueueEntry> {
        let mut entries = Vec::new();
        for due in self.due(None, END_OF_TIME, 1000).await {
            let entry = self.entry(due.position.id).await;
            let entry = entry.expect("what is listed exists");
            assert_eq!(entry.due_entry(), due);
            entries.push(entry);
        }
        entries
    }

    /// The messages that have entries, each once.
    async fn queued_messages(&self) -> Vec<MessageId> {
        let entries = self.entries().await;
        let mut messages: Vec<_> = entries.iter().map(|entry| entry.id.message).collect();
        messages.sort();
        messages.dedup();
        messages
    }

    async fn read_queued(&self, message: MessageId) -> StoreResult<Vec<u8>> {
        let store = self.store();
        let queue = store.queue().expect("a queue");
        drain(queue.open_queued(message).await?).await
    }

    async fn record(
        &self,
        message: MessageId,
        part: usize,
        number: u32,
        results: Vec<(&str, RecipientResult)>,
    ) {
        let store = self.store();
        let attempt = Arc::new(attempt(number, results));
        let queue = store.queue().expect("a queue");
        let recorded = queue.record(entry_of(message, part), attempt).await;
        recorded.expect("it is recorded");
    }

    async fn postpone(&self, entries: Vec<DueEntry>) {
        let store = self.store();
        let postponed = store.queue().expect("a queue").postpone(entries).await;
        postponed.expect("they are postponed");
    }

    async fn control(&self, id: EntryId, state: EntryState, at: u64) {
        let store = self.store();
        let queue = store.queue().expect("a queue");
        let controlled = queue.control(id, state, UnixTime::from_micros(at)).await;
        controlled.expect("it is changed");
    }
}

fn entry_of(message: MessageId, part: usize) -> EntryId {
    let part = u32::try_from(part).expect("few");
    EntryId { message, part }
}

fn due(at: u64, id: EntryId) -> DueEntry {
    let at = UnixTime::from_micros(at);
    DueEntry {
        position: DuePosition { at, id },
        hint: QueueHint::default(),
    }
}

fn waiting(entry: &QueueEntry) -> Vec<String> {
    entry.waiting().map(ToString::to_string).collect()
}

/// The lines in front of a message, such as its signature.
const SIGNATURE: &[u8] = b"DKIM-Signature: v=1; b=abc\r\n";

/// The length of the line that is not sent.
fn return_path(body: &[u8]) -> usize {
    let line = body.split_inclusive(|&octet| octet == b'\n').next();
    line.map_or(0, <[u8]>::len)
}

/// The body as other servers get it.
fn as_sent(body: &[u8]) -> Vec<u8> {
    [SIGNATURE, &body[return_path(body)..]].concat()
}

/// A delivery to these recipients, with an entry for each list.
pub(crate) fn remote(parts: &[&[&str]]) -> RemoteDelivery {
    let part = |recipients: &&[&str]| QueuePart {
        recipients: recipients.iter().copied().map(address).collect(),
        hint: QueueHint::default(),
    };
    RemoteDelivery {
        account: Some(AccountId::of(&address("bob@example.net"), 1)),
        skipped: u64::try_from(return_path(&hello())).expect("short"),
        prepended: SIGNATURE.into(),
        needs: Needs::default(),
        options: SenderOptions::default(),
        parts: parts.iter().map(part).collect(),
    }
}

pub(crate) fn queued(id: MessageId, owners: Vec<Owner>, remote: RemoteDelivery) -> Delivery {
    Delivery {
        remote: Some(Box::new(remote)),
        ..delivery(id, owners)
    }
}

/// An attempt; its times follow from its number.
pub(crate) fn attempt(number: u32, results: Vec<(&str, RecipientResult)>) -> Attempt {
    let at = 1_000_000 * u64::from(number);
    let results = results.into_iter();
    Attempt {
        number,
        at: UnixTime::from_micros(at),
        server: "mx.far.example [192.0.2.1]:25".to_owned(),
        results: results.map(|(to, result)| (address(to), result)).collect(),
        due: UnixTime::from_micros(at + 900_000),
        hint: QueueHint {
            destination: u64::from(number),
            sender: 1,
        },
    }
}

fn reply(code: u16) -> RemoteReply {
    let status = (code != 250).then(|| "4.2.1".parse().expect("a status code"));
    RemoteReply::new(code, status, "as the other server says")
}

pub(crate) fn sent() -> RecipientResult {
    RecipientResult::Sent(Sent::asserted_accepted(reply(250)))
}

pub(crate) fn deferred() -> RecipientResult {
    RecipientResult::Deferred(reply(450))
}

pub(crate) fn rejected() -> RecipientResult {
    RecipientResult::Rejected(reply(550))
}
