//! Tests of deliveries: messages are begun, written, committed and listed.

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Delivery, MaildropEntry, MessageId, Owner, ReversePath, SurrogateSize, Uidl,
    UnixTime,
};
use cassmail_store::{ErrorKind, Reason};

use crate::Fixture;
use crate::fixture::{cancelled_after, kind, submit, submit_as};
use crate::queue::{queued, remote};
use crate::samples::{
    STORE_TIMEOUT, as_delivered, assert_same_octets, cut, delivery, hello, noise, owner,
    owner_named, text,
};

/// Maildrops::open, Promise: the bytes are those that were written.
pub async fn a_message_is_read_as_it_was_written(fixture: Fixture) {
    comes_back(&fixture, &[hello()]).await;
}

/// MessageWriter::write: pieces are appended.
pub async fn pieces_are_read_as_one_body(fixture: Fixture) {
    for size in [2, 7, 64, 1000] {
        comes_back(&fixture, &cut(&text(3000), size)).await;
    }
}

/// MessageWriter::write: however small they are.
pub async fn pieces_of_one_byte_are_read_as_one_body(fixture: Fixture) {
    comes_back(&fixture, &cut(&text(4000), 1)).await;
}

/// MessageWriter::write: an empty piece has no effect.
pub async fn empty_pieces_change_nothing(fixture: Fixture) {
    let pieces = [Bytes::new(), text(500), Bytes::new(), Bytes::new()];
    comes_back(&fixture, &pieces).await;
}

/// MessageWriter::commit: without any piece.
pub async fn an_empty_message_is_read_empty(fixture: Fixture) {
    comes_back(&fixture, &[]).await;
    comes_back(&fixture, &[Bytes::new()]).await;
}

/// Maildrops::open, Promise: no byte value is special to a store.
pub async fn every_byte_value_is_stored_unchanged(fixture: Fixture) {
    let all: Bytes = (0..=u8::MAX).cycle().take(1024).collect();
    comes_back(&fixture, &[all]).await;
    let bare = Bytes::from_static(b"\0\n\r\r\n\n.\r\n..\r\n\xff\xfe no line end at the end");
    comes_back(&fixture, &[bare]).await;
}

/// Maildrops::open, Promise: also near the sizes at which stores switch their format.
pub async fn messages_near_format_limits_are_read_complete(fixture: Fixture) {
    for limit in [1, 512, 4096, 32 * 1024, 64 * 1024, 128 * 1024, 256 * 1024] {
        for octets in [limit - 1, limit, limit + 1] {
            comes_back(&fixture, &[text(octets)]).await;
            comes_back(&fixture, &[noise(octets, 3)]).await;
        }
    }
}

/// Maildrops::open, Promise: a message of many pieces, as read from a connection's buffer.
pub async fn a_message_of_300_kib_is_read_complete(fixture: Fixture) {
    comes_back(&fixture, &cut(&text(300 * 1024), 8 * 1024)).await;
    comes_back(&fixture, &[noise(300 * 1024, 5)]).await;
}

/// Maildrops::open, Promise: a message with an attachment.
pub async fn a_message_of_5_mib_is_read_complete(fixture: Fixture) {
    comes_back(&fixture, &cut(&text(5 << 20), 64 * 1024)).await;
}

/// Maildrops::open, Promise: a body that does not compress is not damaged.
pub async fn a_message_that_does_not_compress_is_read_complete(fixture: Fixture) {
    comes_back(&fixture, &cut(&noise(5 << 20, 11), 50_000)).await;
}

/// MessageWriter::commit, Promise: the receipt.
pub async fn the_receipt_has_the_id_of_the_message(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.mint();
    let mut writer = fixture.store().begin(id).await.unwrap();
    writer.write(hello()).await.unwrap();
    let delivery = delivery(id, vec![owner(alice)]);
    let stored = writer.commit(delivery, STORE_TIMEOUT).await.unwrap();
    assert_eq!(stored.id(), id);
}

/// Maildrops::list, Promise: with the receipt it is listed, once.
pub async fn an_acknowledged_message_is_listed_once(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    let entry = MaildropEntry {
        id,
        size: octets(&hello()),
        surrogate_size: None,
        imported_uidl: None,
    };
    assert_eq!(fixture.list(alice).await, [entry]);
}

/// MessageWriter::commit, Promise: every owner lists it, once.
pub async fn every_owner_lists_the_message_once(fixture: Fixture) {
    listed_by_owners(&fixture, 10).await;
}

/// MessageWriter::commit, Promise: as many owners as a transaction may have recipients.
pub async fn a_thousand_owners_list_the_message(fixture: Fixture) {
    listed_by_owners(&fixture, 1000).await;
}

/// Maildrops::list: other accounts do not see it.
pub async fn a_message_is_listed_by_its_owners_only(fixture: Fixture) {
    let accounts = fixture.accounts(5).await;
    let id = fixture.deliver(accounts[2], hello()).await;
    for (at, &account) in accounts.iter().enumerate() {
        let expected: &[MessageId] = if at == 2 { &[id] } else { &[] };
        assert_eq!(fixture.ids(account).await, expected);
    }
}

/// Maildrops::list: the order of ids, not of commits.
pub async fn a_listing_is_in_the_order_of_ids(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids: Vec<_> = (0..50).map(|_| fixture.mint()).collect();
    // Every seventh id, modulo 50: each id once, in mixed order.
    for turn in 0..50 {
        let id = ids[turn * 7 % 50];
        commit(&fixture, id, &hello(), vec![owner(alice)]).await;
    }
    assert_eq!(fixture.ids(alice).await, ids);
}

/// Maildrops::list: a second call returns the same.
pub async fn a_listing_can_be_repeated(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for octets in 0..10 {
        fixture.deliver(alice, text(octets * 100)).await;
    }
    let first = fixture.list(alice).await;
    assert_eq!(first.len(), 10);
    assert_eq!(fixture.list(alice).await, first);
}

/// Maildrops::list: equal bodies are not merged.
pub async fn the_same_body_delivered_twice_is_two_messages(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let first = fixture.deliver(alice, hello()).await;
    let second = fixture.deliver(alice, hello()).await;
    assert_eq!(fixture.ids(alice).await, [first, second]);
    fixture.remove(alice, &[first]).await;
    assert_eq!(fixture.read(alice, second).await, hello());
}

/// Maildrops::list, Promise: the size of the body that open returns, for each owner.
pub async fn the_listed_size_is_that_of_the_body_that_is_read(fixture: Fixture) {
    let accounts = fixture.accounts(3).await;
    let owners = vec![
        owner(accounts[0]),
        owner_named(accounts[1], "a@example.org"),
        owner_named(accounts[2], "a.much.longer.name@sub.example.org"),
    ];
    for body in [Bytes::new(), hello(), text(40_000), noise(300_000, 9)] {
        let id = fixture.deliver_to(owners.clone(), body).await;
        for &account in &accounts {
            let given = fixture.read(account, id).await;
            assert_eq!(entry(&fixture, account, id).await.size, octets(&given));
        }
    }
}

/// Maildrops::open: with the Delivered-To line, spelled as the sender wrote the recipient.
pub async fn each_owner_gets_their_own_delivered_to_line(fixture: Fixture) {
    let accounts = fixture.accounts(2).await;
    let named = ["Alice+news@example.org", "sales@example.org"];
    let owners = accounts.iter().zip(named);
    let owners = owners.map(|(&account, name)| owner_named(account, name));
    let id = fixture.deliver_to(owners.collect(), hello()).await;
    for (account, name) in accounts.into_iter().zip(named) {
        let given = fixture.read(account, id).await;
        assert_eq!(given, as_delivered(&hello(), name));
    }
}

/// Maildrops::open: an imported message is returned unchanged.
pub async fn an_owner_without_recipient_gets_no_line(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let owners = vec![owner(alice), owner_named(bob, "bob@example.org")];
    let id = fixture.deliver_to(owners, hello()).await;
    assert_eq!(fixture.read(alice, id).await, hello());
}

/// Maildrops::open: after the first line, wherever the pieces are cut.
pub async fn the_delivered_to_line_follows_the_first_line_for_any_cut(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let body = Bytes::from_static(b"Return-Path: <>\r\nSubject: x\r\n\r\nhi\r\n");
    for at in 0..=body.len() {
        let pieces = [body.slice(..at), body.slice(at..)];
        named_comes_back(&fixture, alice, &pieces, "alice@example.org").await;
    }
    named_comes_back(&fixture, alice, &cut(&body, 1), "alice@example.org").await;
}

/// Maildrops::open: a body of a single line, and one without any line end.
pub async fn a_body_of_one_line_gets_its_delivered_to_line(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for body in ["Return-Path: <>\r\n", "no end of line", "\n", ""] {
        let pieces = [Bytes::from_static(body.as_bytes())];
        named_comes_back(&fixture, alice, &pieces, "alice@example.org").await;
    }
}

/// Maildrops::open: the recipient is written with the quotes that it needs.
pub async fn a_recipient_that_needs_quotes_is_named_with_them(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for name in [
        r#""a b"@example.org"#,
        r#""a\"b\\"@example.org"#,
        "b\u{fc}ro@example.org",
        "x@[IPv6:2001:db8::1]",
    ] {
        named_comes_back(&fixture, alice, &[hello()], name).await;
    }
}

/// Maildrops::list: unique IDs of messages that were received here.
pub async fn a_received_message_has_its_id_as_unique_id(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    let found = entry(&fixture, alice, id).await;
    assert_eq!(found.imported_uidl, None);
    assert_eq!(found.uidl(), Uidl::of(id));
}

/// Maildrops::list: unique IDs of messages that were imported.
pub async fn an_imported_message_keeps_its_unique_id(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for uidl in ["1", "!\"#$%&'()*+,-./:;<=>?@[]^_`{|}~\\", &"Z".repeat(70)] {
        let id = fixture
            .deliver_to(vec![imported(alice, uidl)], hello())
            .await;
        let found = entry(&fixture, alice, id).await;
        assert_eq!(found.uidl().as_str(), uidl);
        assert_eq!(found.size, octets(&hello()));
    }
}

/// Maildrops::list: the order of ids, also for an import into a mailbox that is in use.
pub async fn a_message_with_an_id_of_years_ago_is_listed_first(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let new = fixture.deliver(alice, hello()).await;
    let received_at = UnixTime::from_micros(1_275_660_208_000_000);
    let old = MessageId::imported(received_at, alice, &"old".parse().unwrap());
    commit(&fixture, old, &hello(), vec![imported(alice, "old")]).await;
    assert_eq!(fixture.ids(alice).await, [old, new]);
    fixture.remove(alice, &[new]).await;
    assert_eq!(fixture.ids(alice).await, [old]);
    assert_eq!(fixture.read(alice, old).await, hello());
    fixture.remove(alice, &[old]).await;
    assert_eq!(fixture.ids(alice).await, []);
}

/// Maildrops::list: an imported unique ID belongs to one owner only.
pub async fn owners_of_one_message_have_unique_ids_of_their_own(fixture: Fixture) {
    let accounts = fixture.accounts(3).await;
    let owners = vec![
        imported(accounts[0], "first"),
        owner(accounts[1]),
        imported(accounts[2], "third"),
    ];
    let id = fixture.deliver_to(owners, hello()).await;
    let expected = ["first", Uidl::of(id).as_str(), "third"].map(str::to_owned);
    for (account, expected) in accounts.into_iter().zip(expected) {
        let found = entry(&fixture, account, id).await;
        assert_eq!(found.uidl().as_str(), expected);
    }
}

/// MessageWriter::commit: a bounce has no reverse path and is a message like any other.
pub async fn a_report_is_delivered_like_any_message(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.mint();
    let mut writer = fixture.store().begin(id).await.unwrap();
    writer.write(hello()).await.unwrap();
    let report = Delivery {
        reverse_path: ReversePath::Null,
        ..delivery(id, vec![owner(alice)])
    };
    let stored = writer.commit(report, STORE_TIMEOUT).await.unwrap();
    assert_eq!(fixture.ids(alice).await, [stored.id()]);
    assert_eq!(fixture.read(alice, id).await, hello());
}

/// Maildrops::list, Promise: the size of the surrogate is that of each owner, for small and large
/// messages, also after a restart.
pub async fn the_size_of_a_surrogate_is_listed_as_it_was_committed(mut fixture: Fixture) {
    let accounts = fixture.accounts(3).await;
    let line = u64::try_from("Delivered-To: Bob+x@x.example\r\n".len()).unwrap();
    let mut expected = Vec::new();
    for (body, surrogate) in [
        (hello(), 0),
        (noise(300, 1), 290),
        (noise(300_000, 2), 299_999),
        (noise(3_000_000, 3), 5_000_000_000),
    ] {
        let shares = [
            (
                owner_named(accounts[0], "Bob+x@x.example"),
                surrogate + line,
            ),
            (owner_named(accounts[1], "b\u{f6}b@x.example"), surrogate),
            (owner(accounts[2]), surrogate),
        ];
        // With one owner, and with all together.
        for count in [1, 3] {
            let id = fixture.mint();
            let owners = shares[..count].iter().map(|(owner, _)| owner.clone());
            let delivery = Delivery {
                surrogate_size: Some(surrogate),
                ..delivery(id, owners.collect())
            };
            commit_as(&fixture, id, &body, delivery).await;
            let listed = accounts.iter().zip(&shares[..count]);
            expected.extend(listed.map(|(&account, (_, size))| (account, id, Some(*size))));
        }
    }
    assert_surrogates(&fixture, &expected).await;
    fixture.reopen().await;
    assert_surrogates(&fixture, &expected).await;
}

/// Maildrops::list: an owner whose address some clients cannot show needs a surrogate, whatever the
/// body is; for all others, a message without a surrogate lists none.
pub async fn a_message_without_a_surrogate_lists_none(fixture: Fixture) {
    let accounts = fixture.accounts(3).await;
    for body in [hello(), noise(300_000, 1)] {
        let id = fixture.mint();
        let owners = vec![
            owner_named(accounts[0], "Bob+x@x.example"),
            owner_named(accounts[1], "b\u{f6}b@x.example"),
            owner(accounts[2]),
        ];
        commit_as(&fixture, id, &body, delivery(id, owners)).await;
        let expected = [
            (accounts[0], id, None),
            (accounts[1], id, Some(octets(&body))),
            (accounts[2], id, None),
        ];
        assert_surrogates(&fixture, &expected).await;
    }
}

async fn commit_as(fixture: &Fixture, id: MessageId, body: &Bytes, delivery: Delivery) {
    let mut writer = fixture.store().begin(id).await.unwrap();
    writer.write(body.clone()).await.unwrap();
    let stored = writer.commit(delivery, STORE_TIMEOUT).await.unwrap();
    assert_eq!(stored.id(), id);
}

async fn assert_surrogates(fixture: &Fixture, expected: &[(AccountId, MessageId, Option<u64>)]) {
    for &(account, id, size) in expected {
        let listed = entry(fixture, account, id).await.surrogate_size;
        assert_eq!(listed.map(SurrogateSize::octets), size);
    }
}

/// Maildrops::begin, Promise: what is written belongs to no account until it is committed.
pub async fn nothing_is_visible_before_the_commit(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.mint();
    let mut writer = fixture.store().begin(id).await.unwrap();
    for piece in cut(&noise(1 << 20, 1), 64 * 1024) {
        writer.write(piece).await.unwrap();
    }
    assert!(fixture.list(alice).await.is_empty());
    let opened = fixture.store().open(alice.inbox(), id).await;
    assert_eq!(kind(opened), ErrorKind::Missing);
    let delivery = delivery(id, vec![owner(alice)]);
    let stored = writer.commit(delivery, STORE_TIMEOUT).await.unwrap();
    assert_eq!(fixture.ids(alice).await, [stored.id()]);
}

/// MessageWriter: dropping it without a commit leaves nothing that is listed.
pub async fn a_dropped_writer_leaves_nothing(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for size in [0, 100, 1 << 20] {
        let mut writer = fixture.store().begin(fixture.mint()).await.unwrap();
        writer.write(noise(size, 1)).await.unwrap();
        drop(writer);
    }
    assert!(fixture.list(alice).await.is_empty());
    fixture.reopen().await;
    assert!(fixture.list(alice).await.is_empty());
}

/// Maildrops::begin, Retry: starts over.
pub async fn a_message_can_be_begun_again_with_the_same_id(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.mint();
    let mut dropped = fixture.store().begin(id).await.unwrap();
    dropped.write(text(100_000)).await.unwrap();
    drop(dropped);
    commit(&fixture, id, &hello(), vec![owner(alice)]).await;
    assert_eq!(fixture.read(alice, id).await, hello());
}

/// Maildrops::begin, Cancel: nothing is left.
pub async fn a_cancelled_begin_leaves_nothing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for polls in 0..4 {
        let id = fixture.mint();
        let store = fixture.store();
        drop(cancelled_after(polls, store.begin(id)).await);
        assert!(fixture.list(alice).await.is_empty());
        commit(&fixture, id, &hello(), vec![owner(alice)]).await;
        fixture.remove(alice, &[id]).await;
    }
}

/// MessageWriter::write, Cancel: the message cannot be committed, since a piece is missing.
pub async fn a_message_whose_write_was_cancelled_cannot_be_committed(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    for size in [10, 1 << 20] {
        let id = fixture.mint();
        let mut writer = fixture.store().begin(id).await.unwrap();
        writer.write(hello()).await.unwrap();
        drop(writer.write(noise(size, 1)));
        let _ = writer.write(text(10)).await;
        let committed = writer.commit(delivery(id, vec![owner(alice)]), STORE_TIMEOUT);
        assert!(committed.await.is_err());
        assert!(fixture.list(alice).await.is_empty());
    }
}

/// MessageWriter::commit, Cancel: a commit that has begun is finished for all owners.
pub async fn a_cancelled_commit_is_listed_for_all_or_for_none(mut fixture: Fixture) {
    let accounts = fixture.accounts(3).await;
    let mut ids = Vec::new();
    for polls in 0..8 {
        let id = fixture.mint();
        let mut writer = fixture.store().begin(id).await.unwrap();
        writer.write(text(10_000)).await.unwrap();
        let owners = accounts.iter().map(|&account| owner(account)).collect();
        let commit = writer.commit(delivery(id, owners), STORE_TIMEOUT);
        let _ = cancelled_after(polls, commit).await;
        ids.push(id);
    }
    // Closing finishes running operations, so that all listings show the same state.
    fixture.reopen().await;
    let listed = fixture.ids(accounts[0]).await;
    assert!(listed.iter().all(|id| ids.contains(id)));
    for &account in &accounts {
        assert_eq!(fixture.ids(account).await, listed);
        for &id in &listed {
            assert_same_octets(&fixture.read(account, id).await, &text(10_000));
        }
    }
}

/// Store::queue: without a queue, such messages cannot be committed, and their mailboxes do not get
/// them either.
pub async fn without_a_queue_remote_recipients_are_refused(fixture: Fixture) {
    let store = fixture.store();
    assert_eq!(store.queue().is_some(), fixture.has_queue);
    if fixture.has_queue {
        return;
    }
    let alice = fixture.account("alice").await;
    for owners in [Vec::new(), vec![owner(alice)]] {
        for body in [hello(), noise(300_000, 1)] {
            let id = fixture.mint();
            let delivery = queued(id, owners.clone(), remote(&[&["ann@far.example"]]));
            let refused = submit_as(&*store, id, &[body], delivery).await;
            assert_eq!(kind(refused), ErrorKind::Unavailable(Reason::Engine));
        }
    }
    assert!(fixture.list(alice).await.is_empty());
}

/// Maildrops::begin: simultaneous writers share nothing.
pub async fn messages_that_are_written_alternately_do_not_mix(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bodies: Vec<_> = (1..=5).map(|seed| noise(200_000, seed)).collect();
    let ids: Vec<_> = bodies.iter().map(|_| fixture.mint()).collect();
    let mut writers = Vec::new();
    for &id in &ids {
        writers.push(fixture.store().begin(id).await.unwrap());
    }
    let pieces: Vec<_> = bodies.iter().map(|body| cut(body, 10_000)).collect();
    for at in 0..pieces[0].len() {
        for (writer, pieces) in writers.iter_mut().zip(&pieces) {
            writer.write(pieces[at].clone()).await.unwrap();
        }
    }
    for (writer, &id) in writers.into_iter().zip(&ids) {
        let delivery = delivery(id, vec![owner(alice)]);
        let stored = writer.commit(delivery, STORE_TIMEOUT).await.unwrap();
        assert_eq!(stored.id(), id);
    }
    for (id, body) in ids.into_iter().zip(bodies) {
        assert_same_octets(&fixture.read(alice, id).await, &body);
    }
}

async fn comes_back(fixture: &Fixture, pieces: &[Bytes]) {
    let alice = fixture.account("alice").await;
    let id = fixture.mint();
    let stored = submit(&*fixture.store(), id, pieces, vec![owner(alice)]).await;
    assert_eq!(stored.unwrap(), id);
    let body = pieces.concat();
    assert_same_octets(&fixture.read(alice, id).await, &body);
    assert_eq!(entry(fixture, alice, id).await.size, octets(&body));
}

async fn named_comes_back(fixture: &Fixture, account: AccountId, pieces: &[Bytes], name: &str) {
    let owners = vec![owner_named(account, name)];
    let id = fixture.mint();
    let stored = submit(&*fixture.store(), id, pieces, owners).await;
    assert_eq!(stored.unwrap(), id);
    let expected = as_delivered(&pieces.concat(), name);
    assert_same_octets(&fixture.read(account, id).await, &expected);
    assert_eq!(entry(fixture, account, id).await.size, octets(&expected));
}

async fn listed_by_owners(fixture: &Fixture, count: usize) {
    let accounts = fixture.accounts(count).await;
    let name = |at: usize| format!("user{at}@example.org");
    let owners = accounts.iter().enumerate();
    let owners = owners.map(|(at, &account)| owner_named(account, &name(at)));
    let id = fixture.deliver_to(owners.collect(), hello()).await;
    for (at, &account) in accounts.iter().enumerate() {
        let expected = as_delivered(&hello(), &name(at));
        let listed = fixture.list(account).await;
        assert_eq!(listed.len(), 1);
        assert_eq!((listed[0].id, listed[0].size), (id, octets(&expected)));
        assert_eq!(fixture.read(account, id).await, expected);
    }
}

async fn commit(fixture: &Fixture, id: MessageId, body: &Bytes, owners: Vec<Owner>) {
    let pieces = std::slice::from_ref(body);
    let stored = submit(&*fixture.store(), id, pieces, owners).await;
    assert_eq!(stored.unwrap(), id);
}

/// The entry of a message in a listing.
async fn entry(fixture: &Fixture, account: AccountId, id: MessageId) -> MaildropEntry {
    let listed = fixture.list(account).await;
    let mut of_id = listed.into_iter().filter(|entry| entry.id == id);
    let entry = of_id.next().expect("it is listed");
    assert_eq!(of_id.next(), None, "listed once");
    entry
}

fn imported(account: AccountId, uidl: &str) -> Owner {
    Owner {
        uidl: Some(uidl.parse().expect("a unique id")),
        ..owner(account)
    }
}

fn octets(body: &[u8]) -> u64 {
    u64::try_from(body.len()).expect("fits")
}
