//! Copies from memory to the embedded store and back, and to a target that is not empty.

use std::sync::Arc;

use cassmail_mail::{IdMinter, NodeId, UnixTime};
use cassmail_store::copy::{CopyFault, MessageFault};
use cassmail_store::directory::{AddressEntry, Administrator, DomainEntry, Rights, Token, TokenId};
use cassmail_store::sets::SetOwner;
use cassmail_store::{MemoryStore, Records as _, Store};
use cassmail_store_embedded::{Embedded, Options};

use crate::contents::{StoreContents, ids};
use crate::sample_store::{
    MESSAGE_COUNT, SHARED_MESSAGE_COUNT, account, address, copied_to, deliver, fill_store, text,
    whole,
};

/// An embedded store in a temporary folder.
struct EmbeddedStore {
    store: Arc<dyn Store>,
    folder: tempfile::TempDir,
}

impl EmbeddedStore {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let store = Embedded::open(&Options::small(folder.path())).expect("opening");
        Self {
            store: Arc::new(store),
            folder,
        }
    }
}

async fn sample_store() -> Arc<dyn Store> {
    let store: Arc<dyn Store> = Arc::new(MemoryStore::new());
    fill_store(&*store).await;
    store
}

fn memory() -> Arc<dyn Store> {
    Arc::new(MemoryStore::new())
}

#[tokio::test]
async fn a_copy_to_the_embedded_store_and_back_is_complete() {
    let (source, embedded, back) = (sample_store().await, EmbeddedStore::new(), memory());
    let there = copied_to(&source, &embedded.store).await.expect("a copy");
    assert_eq!(there.faults, []);
    assert_eq!((there.messages, there.present), (MESSAGE_COUNT, 0));
    assert_eq!((there.domains, there.accounts), (2, 5));
    let expected = StoreContents::of(&*source).await;
    assert_eq!(StoreContents::of(&*embedded.store).await, expected);

    let returned = copied_to(&embedded.store, &back).await.expect("a copy");
    assert_eq!(returned.faults, []);
    // Messages that already have an ID of their own keep it.
    assert_eq!((returned.messages, returned.renamed), (MESSAGE_COUNT, 0));
    assert_eq!(StoreContents::of(&*back).await, expected);
    assert_eq!(ids(&*back).await, ids(&*embedded.store).await);
}

#[tokio::test]
async fn a_message_keeps_its_id_unless_it_has_several_owners() {
    let (source, target) = (sample_store().await, memory());
    let copied = copied_to(&source, &target).await.expect("a copy");
    assert_eq!(copied.renamed, SHARED_MESSAGE_COUNT);
    let (before, after) = (ids(&*source).await, ids(&*target).await);
    let kept = after.iter().filter(|id| before.contains(id)).count();
    let shared = usize::try_from(SHARED_MESSAGE_COUNT).expect("few");
    assert_eq!(kept, before.len() - shared);
    assert_eq!(after.len(), before.len());
}

#[tokio::test]
async fn a_repeated_copy_writes_nothing() {
    let (source, embedded) = (sample_store().await, EmbeddedStore::new());
    copied_to(&source, &embedded.store).await.expect("a copy");
    let before = (
        StoreContents::of(&*embedded.store).await,
        ids(&*embedded.store).await,
    );
    let again = copied_to(&source, &embedded.store).await.expect("a copy");
    assert_eq!(again.faults, []);
    assert_eq!((again.messages, again.present), (0, MESSAGE_COUNT));
    assert_eq!(again.renamed, SHARED_MESSAGE_COUNT);
    let after = (
        StoreContents::of(&*embedded.store).await,
        ids(&*embedded.store).await,
    );
    assert_eq!(after, before);
}

#[tokio::test]
async fn a_repeated_copy_adds_new_mail() {
    let (source, target) = (sample_store().await, memory());
    copied_to(&source, &target).await.expect("a copy");
    let zoe = account(&*source, "zoe@here.example").await;
    let minter = IdMinter::new(NodeId::from_random(2));
    let id = minter.mint(UnixTime::from_micros(1_700_000_001_000_000));
    deliver(&*source, id, text(99), vec![whole(zoe, None)]).await;
    let again = copied_to(&source, &target).await.expect("a copy");
    assert_eq!((again.messages, again.present), (1, MESSAGE_COUNT));
    assert_eq!(
        StoreContents::of(&*target).await,
        StoreContents::of(&*source).await
    );
}

#[tokio::test]
async fn other_mail_in_the_target_is_unchanged() {
    let (source, target) = (sample_store().await, memory());
    let other = DomainEntry::new("other.example".parse().expect("a domain"));
    target.put_record(&other).await.expect("a domain");
    let minter = IdMinter::new(NodeId::from_random(2));
    let mint = || minter.mint(UnixTime::from_micros(1_700_000_000_500_000));
    let olga = account(&*target, "olga@other.example").await;
    deliver(&*target, mint(), text(1), vec![whole(olga, Some("x"))]).await;
    // Alice already exists there, with mail of her own, and the same address and credentials.
    let alice = account(&*target, "alice@here.example").await;
    let own = mint();
    deliver(&*target, own, text(2), vec![whole(alice, None)]).await;
    let before = StoreContents::of(&*target).await;

    let copied = copied_to(&source, &target).await.expect("a copy");
    assert_eq!(copied.faults, []);
    let after = StoreContents::of(&*target).await;
    let olga = address("olga@other.example");
    assert_eq!(after.mail[&olga], before.mail[&olga]);
    let alice_at = address("alice@here.example");
    let of_alice = &after.mail[&alice_at];
    let kept = of_alice
        .iter()
        .filter(|mail| before.mail[&alice_at].contains(mail));
    assert_eq!(kept.count(), 1);
    let expected = StoreContents::of(&*source).await.messages() + before.messages();
    assert_eq!(after.messages(), expected);
    let domains = target.list_records().await.expect("domains");
    assert!(domains.contains(&other));
}

#[tokio::test]
async fn an_address_of_another_account_in_the_target_is_reported_and_kept() {
    let (source, target) = (sample_store().await, memory());
    let targets = vec![address("x@far.example")];
    let alice = address("alice@here.example");
    target
        .put_alias(alice.clone(), targets.into())
        .await
        .expect("an alias");
    let bob = account(&*target, "bob@here.example").await;
    let here = DomainEntry::new("here.example".parse().expect("a domain"));
    target.put_record(&here).await.expect("a domain");

    let copied = copied_to(&source, &target).await.expect("a copy");
    let mut faults = copied.faults;
    faults.sort_by_key(ToString::to_string);
    let bob_at = address("bob@here.example");
    let expected = [
        CopyFault::Address(alice.clone()),
        CopyFault::Address(bob_at.clone()),
        CopyFault::Domain(here.name.clone()),
    ];
    assert_eq!(faults, expected);
    let entry = target.resolve(alice.clone()).await.expect("a read");
    assert!(matches!(entry, Some(AddressEntry::Alias { .. })));
    assert_eq!(target.list(bob.inbox()).await.expect("a listing"), []);
    let found = target.get_record::<DomainEntry>(&here.name).await;
    assert_eq!(found.expect("a read"), Some(here));
    let gone = [alice, bob_at];
    let others = StoreContents::of(&*source).await.without(&gone).mail;
    assert_eq!(
        StoreContents::of(&*target).await.without(&gone).mail,
        others
    );
}

#[tokio::test]
async fn damaged_mail_is_reported_and_all_other_mail_is_copied() {
    let source = Arc::new(MemoryStore::new());
    fill_store(&*source).await;
    source.damage_bodies();
    let minter = IdMinter::new(NodeId::from_random(3));
    let id = minter.mint(UnixTime::from_micros(1_700_000_002_000_000));
    let zoe = account(&*source, "zoe@here.example").await;
    deliver(&*source, id, text(5), vec![whole(zoe, None)]).await;
    let (source, target): (Arc<dyn Store>, _) = (source, memory());
    let copied = copied_to(&source, &target).await.expect("a copy");
    assert_eq!(copied.messages, 1);
    let damaged = copied.faults.iter().filter(|fault| {
        let CopyFault::Message { what, .. } = fault else {
            return false;
        };
        *what == MessageFault::DamagedAtSource
    });
    assert_eq!(u64::try_from(damaged.count()).expect("few"), MESSAGE_COUNT);
    assert_eq!(target.list(zoe.inbox()).await.expect("a listing").len(), 1);
}

#[tokio::test]
async fn a_target_that_returns_changed_mail_is_detected() {
    let target = Arc::new(MemoryStore::new());
    let source = sample_store().await;
    let as_store: Arc<dyn Store> = target.clone();
    copied_to(&source, &as_store).await.expect("a copy");
    target.damage_bodies();
    let again = copied_to(&source, &as_store).await.expect("a copy");
    let other = |fault: &&CopyFault| {
        matches!(
            fault,
            CopyFault::Message {
                what: MessageFault::DifferentBytes,
                ..
            }
        )
    };
    let found = again.faults.iter().filter(other).count();
    assert_eq!(u64::try_from(found).expect("few"), MESSAGE_COUNT);
}

#[tokio::test]
async fn a_store_that_is_locked_is_not_copied() {
    let embedded = EmbeddedStore::new();
    let second = Embedded::open(&Options::small(embedded.folder.path()));
    assert!(second.is_err());
}

fn administrator(hash: &str) -> Administrator {
    Administrator {
        second_factor: None,
        used_recovery_codes: Vec::new(),
        kept_tokens: Vec::new(),
        name: "alice".parse().unwrap(),
        password_hash: hash.to_owned(),
        rights: Rights::all(),
        created_at: UnixTime::from_micros(7),
    }
}

fn token(label: &str) -> Token {
    Token {
        id: TokenId::of([7; 16]),
        label: label.to_owned(),
        sha_256: "digest".to_owned(),
        rights: Rights::all(),
        owner: None,
        owner_created_at: None,
        password_epoch: None,
        created_by: Vec::new(),
        created_at: UnixTime::from_micros(7),
        expires_at: None,
    }
}

#[tokio::test]
async fn administrators_and_tokens_are_copied_and_those_of_the_target_are_kept() {
    let (source, target) = (memory(), memory());
    source.put_record(&administrator("hash")).await.unwrap();
    source.put_record(&token("here")).await.unwrap();
    for _ in 0..2 {
        assert_eq!(
            copied_to(&source, &target).await.expect("a copy").faults,
            []
        );
        assert!(target.list_records::<Administrator>().await.unwrap() == [administrator("hash")]);
        assert!(target.list_records::<Token>().await.unwrap() == [token("here")]);
    }
    target.put_record(&administrator("other")).await.unwrap();
    target.put_record(&token("there")).await.unwrap();
    let faults = copied_to(&source, &target).await.expect("a copy").faults;
    let expected = [
        CopyFault::Administrator("alice".parse().unwrap()),
        CopyFault::Token(TokenId::of([7; 16])),
    ];
    assert_eq!(faults, expected);
    assert!(target.list_records::<Administrator>().await.unwrap() == [administrator("other")]);
    assert!(target.list_records::<Token>().await.unwrap() == [token("there")]);
}

#[tokio::test]
async fn each_set_of_a_domain_is_copied_into_the_generation_of_the_target() {
    let domain = |generation| DomainEntry {
        generation,
        ..DomainEntry::new("x.example".parse().unwrap())
    };
    for there in [None, Some(domain(8))] {
        let (source, target) = (memory(), memory());
        source.put_record(&domain(7)).await.unwrap();
        for set in SetOwner::from(&domain(7)).sets() {
            set.put(&*source, "key", &true).await.unwrap();
        }
        if let Some(there) = &there {
            target.put_record(there).await.unwrap();
        }
        assert_eq!(copied_to(&source, &target).await.unwrap().faults, []);
        for set in SetOwner::from(&there.unwrap_or(domain(0))).sets() {
            assert_eq!(set.get(&*target, "key").await.unwrap(), Some(true));
        }
    }
}
