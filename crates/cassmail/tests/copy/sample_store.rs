//! Test data: a store with at least one entry of each kind.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{
    AccountId, Address, Attributes, Delivery, IdMinter, MessageId, NodeId, Owner, Random,
    ReversePath, UnixTime,
};
use cassmail_store::copy::{CopyError, CopyOptions, CopyReport, Progress, copy};
use cassmail_store::directory::{
    AccountState, Bound, Credentials, DomainEntry, MailboxSettings as _, Profile, Quota,
};
use cassmail_store::sets::{StoredKey, put_further_senders, put_signing_keys};
use cassmail_store::{NewAccount, Records as _, Store, Timeout};

pub(crate) const STORE_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

/// The time of all entries.
const CREATED_AT: UnixTime = UnixTime::from_micros(1_700_000_000_000_000);

/// Messages that get an ID of their own in a store that keeps one body for each ID.
pub(crate) const SHARED_MESSAGE_COUNT: u64 = 3;

/// The number of messages that all accounts list.
pub(crate) const MESSAGE_COUNT: u64 = 10;

/// Copies as the command does, some messages at the same time.
pub(crate) async fn copied_to(
    source: &Arc<dyn Store>,
    target: &Arc<dyn Store>,
) -> Result<CopyReport, CopyError> {
    let options = CopyOptions {
        max_concurrent: 4,
        timeout: STORE_TIMEOUT,
        now: UnixTime::from_secs(0),
    };
    copy(source, target, options, &Progress::default()).await
}

/// Fills an empty store.
pub(crate) async fn fill_store(store: &dyn Store) {
    let minter = IdMinter::new(NodeId::from_random(0x70_3a));
    let mint = || minter.mint(CREATED_AT);
    add_domains(store).await;
    let alice = account(store, "alice@here.example").await;
    // Bob's account was removed and created again twice.
    for _ in 0..2 {
        account(store, "bob@here.example").await;
        let bob = address("bob@here.example");
        store.remove_account(bob).await.expect("a removal");
    }
    let bob = account(store, "bob@here.example").await;
    let carol = account(store, "\"carol o'c\"@there.example").await;
    account(store, "empty@there.example").await;
    account(store, "gone@here.example").await;
    let gone = address("gone@here.example");
    store.remove_account(gone).await.expect("a removal");
    add_aliases(store).await;
    let senders = [address("alice@old.example")];
    let put = put_further_senders(store, alice, &senders).await;
    put.expect("a further sender");

    for n in 0..3 {
        deliver(
            store,
            mint(),
            text(n),
            vec![named(alice, "alice@here.example")],
        )
        .await;
    }
    let removed = mint();
    deliver(store, removed, text(7), vec![whole(alice, None)]).await;
    let done = store
        .remove(alice.inbox(), vec![removed], STORE_TIMEOUT)
        .await;
    assert_eq!(done.expect("a receipt").count(), 1);
    deliver(
        store,
        mint(),
        noise(90_000),
        vec![whole(bob, Some("old-7"))],
    )
    .await;
    // Messages for two owners: with different header lines, with the same content, and a large one.
    let both = vec![
        named(alice, "sales@here.example"),
        named(bob, "bob+tag@here.example"),
    ];
    deliver(store, mint(), text(50), both).await;
    let both = vec![whole(alice, Some("same")), whole(bob, Some("same"))];
    deliver(store, mint(), text(60), both).await;
    let both = vec![named(bob, "bob@here.example"), whole(carol, None)];
    deliver(store, mint(), noise(200_000), both).await;
    disable(store, bob).await;
}

async fn add_domains(store: &dyn Store) {
    let here = DomainEntry {
        postmaster: Some(address("alice@here.example")),
        catch_all: Some(address("bob@here.example")),
        quota: Quota {
            messages: Some(Bound::from(1000)),
            octets: Some(Bound::None),
        },
        ..DomainEntry::new("here.example".parse().expect("a domain"))
    };
    let there = DomainEntry::new("there.example".parse().expect("a domain"));
    let key = |selector: &str| StoredKey {
        selector: selector.to_owned(),
        created_at: CREATED_AT.as_micros(),
        published_at: None,
        key: "a key".to_owned(),
    };
    let keys = vec![key("old"), key("new")];
    let put = put_signing_keys(store, &here.name, keys).await;
    put.expect("signing keys");
    for entry in [here, there] {
        store.put_record(&entry).await.expect("a domain");
    }
    // A removed domain, whose addresses stay.
    let once = DomainEntry::new("once.example".parse().expect("a domain"));
    store.put_record(&once).await.expect("a domain");
    account(store, "late@once.example").await;
    store
        .remove_record::<DomainEntry>(&once.name)
        .await
        .expect("a removal");
}

async fn add_aliases(store: &dyn Store) {
    let targets = vec![address("alice@here.example"), address("x@far.example")];
    for name in ["sales@here.example", "old@here.example"] {
        let put = store.put_alias(address(name), targets.clone().into()).await;
        put.expect("an alias");
    }
    let old = address("old@here.example");
    store.remove_alias(old).await.expect("a removal");
    // An alias with the address of a removed account.
    account(store, "was@here.example").await;
    let was = address("was@here.example");
    store.remove_account(was.clone()).await.expect("a removal");
    store
        .put_alias(was, targets.into())
        .await
        .expect("an alias");
}

pub(crate) async fn account(store: &dyn Store, name: &str) -> AccountId {
    let new = NewAccount::new(
        address(name),
        Credentials {
            scram_sha_256: Some(format!("4096:{name}:c3RvcmVk:c2VydmVy")),
            ..Credentials::of_hash(format!("$argon2id$v=19$m=8,t=1,p=1$c2FsdA${name}"))
        },
        CREATED_AT,
    );
    store.create_account(new).await.expect("an account")
}

async fn disable(store: &dyn Store, id: AccountId) {
    let quota = Profile::QUOTA_OCTETS.set(Some(Bound::from(1 << 30)));
    let change = Profile::STATE.set(AccountState::Disabled).and(quota);
    store.change_profile(id, change).await.expect("a change");
}

pub(crate) async fn deliver(store: &dyn Store, id: MessageId, body: Bytes, owners: Vec<Owner>) {
    let mut writer = store.begin(id).await.expect("a writer");
    for piece in body.chunks(100_000) {
        writer
            .write(body.slice_ref(piece))
            .await
            .expect("free disk space");
    }
    let delivery = Delivery {
        reverse_path: ReversePath::Null,
        received_at: id.minted_at(),
        surrogate_size: None,
        remote: None,
        owners,
    };
    let stored = writer.commit(delivery, STORE_TIMEOUT).await;
    assert_eq!(stored.expect("a receipt").id(), id);
}

pub(crate) fn named(account: AccountId, recipient: &str) -> Owner {
    Owner {
        folder: account.inbox(),
        recipient: Some(address(recipient)),
        uidl: None,
        attributes: Attributes::of_new_mail(),
    }
}

pub(crate) fn whole(account: AccountId, uidl: Option<&str>) -> Owner {
    Owner {
        folder: account.inbox(),
        recipient: None,
        uidl: uidl.map(|uidl| uidl.parse().expect("a unique id")),
        attributes: Attributes::of_new_mail(),
    }
}

pub(crate) fn address(text: &str) -> Address {
    text.parse().expect("an address")
}

/// A small message; each number makes a different one.
pub(crate) fn text(n: usize) -> Bytes {
    let text = format!("Return-Path: <x@far.example>\r\nSubject: {n}\r\n\r\nHello {n}!\r\n");
    text.into()
}

/// Octets that do not compress.
fn noise(octets: usize) -> Bytes {
    Random::new(1).bytes(octets).into()
}
