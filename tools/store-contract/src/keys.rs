//! Changes of the key for new mail, and missing keys, for an [`Encrypted`](crate::Encrypted)
//! subject.

use bytes::Bytes;
use cassmail_mail::{AccountId, MessageId, UnixTime, hex};
use cassmail_store::encryption::{KeyState, RotationError, retire_key, use_key};
use cassmail_store::sets::{
    ImportDigest, ImportOrigin, ItemSet, import_origins, put_import_origins, remove_import_origins,
};
use cassmail_store::{ErrorKind, ReadScope, Reason, StoreResult};

use crate::fixture::{drain, kind, submit, submit_as};
use crate::queue::{queued, remote};
use crate::samples::{STORE_TIMEOUT, assert_same_octets, delivery, hello, noise, owner};
use crate::{Fixture, key_id, set_keys};

/// Bytes of a body that has several pieces in each store.
const LARGE_SIZE: usize = 400_000;

fn hour(number: u64) -> UnixTime {
    UnixTime::from_secs(1_700_000_000 + number * 3600)
}

fn missing_key(number: u8) -> ErrorKind {
    ErrorKind::Unavailable(Reason::MissingKey(key_id(number)))
}

async fn rotate(fixture: &Fixture, number: Option<u8>) {
    use_key(&*fixture.store(), number.map(key_id), hour(0))
        .await
        .unwrap();
}

async fn try_read(fixture: &Fixture, account: AccountId, id: MessageId) -> StoreResult<Vec<u8>> {
    drain(fixture.store().open(account.inbox(), id).await?).await
}

/// MailEncryption: mail of several keys and in clear lies side by side.
pub async fn only_the_mail_of_a_missing_key_is_unavailable(fixture: Fixture) {
    let account = fixture.account("alice").await;
    let mut mails = Vec::new();
    for key in [Some(1), None, Some(2)] {
        rotate(&fixture, key).await;
        for body in [hello(), noise(LARGE_SIZE, 1)] {
            mails.push((key, fixture.deliver(account, body.clone()).await, body));
        }
    }

    set_keys(&*fixture.store(), &[2]);
    assert_eq!(fixture.ids(account).await.len(), mails.len());
    for (key, id, body) in &mails {
        let result = try_read(&fixture, account, *id).await;
        match key {
            Some(1) => assert_eq!(kind(result), missing_key(1)),
            _ => assert_same_octets(&result.unwrap(), body),
        }
    }

    set_keys(&*fixture.store(), &[1, 2]);
    for (_, id, body) in &mails {
        assert_same_octets(&fixture.read(account, *id).await, body);
    }
}

/// MailEncryption: the signature of a queued message is encrypted, too.
pub async fn no_byte_of_a_queued_message_is_read_without_its_key(fixture: Fixture) {
    let store = &*fixture.store();
    let id = fixture.mint();
    let delivery = queued(id, Vec::new(), remote(&[&["ann@far.example"]]));
    submit_as(store, id, &[hello()], delivery).await.unwrap();

    set_keys(store, &[2]);
    let opened = store.queue().unwrap().open_queued(id).await;
    assert_eq!(kind(opened), missing_key(1));
}

/// MailEncryption: a message is encrypted or refused.
pub async fn no_message_begins_without_the_current_key(fixture: Fixture) {
    let store = &*fixture.store();
    set_keys(store, &[]);
    assert_eq!(kind(store.begin(fixture.mint()).await), missing_key(1));
    assert_eq!(
        kind(store.begin_in_reserve(fixture.mint()).await),
        missing_key(1)
    );
}

/// MessageWriter::commit, Retry: the key does not decide whether two bodies are the same.
pub async fn a_commit_that_is_repeated_after_a_rotation_gets_a_receipt(fixture: Fixture) {
    let store = &*fixture.store();
    let account = fixture.account("alice").await;
    for next_key in [Some(2), None, Some(1)] {
        let [small, large, sent] = [(); 3].map(|()| fixture.mint());
        let commits = [
            (small, hello(), delivery(small, vec![owner(account)])),
            (
                large,
                noise(LARGE_SIZE, 1),
                delivery(large, vec![owner(account)]),
            ),
            (
                sent,
                hello(),
                queued(sent, Vec::new(), remote(&[&["ann@far.example"]])),
            ),
        ];
        for (id, body, delivery) in commits.clone() {
            submit_as(store, id, &[body], delivery).await.unwrap();
        }

        rotate(&fixture, next_key).await;
        for (id, body, delivery) in commits {
            let other_body = Bytes::from(body.to_ascii_uppercase());
            submit_as(store, id, &[body], delivery.clone())
                .await
                .unwrap();
            let result = submit_as(store, id, &[other_body], delivery).await;
            assert_eq!(kind(result), ErrorKind::Conflict);
        }
    }
    assert_eq!(fixture.ids(account).await.len(), 6);
}

/// BodyEncryptor: one key for a whole message.
pub async fn a_message_keeps_the_key_with_which_it_began(fixture: Fixture) {
    let store = &*fixture.store();
    let account = fixture.account("alice").await;
    let id = fixture.mint();
    let body = noise(2 * LARGE_SIZE, 1);

    let mut writer = store.begin(id).await.unwrap();
    writer.write(body.slice(..LARGE_SIZE)).await.unwrap();
    rotate(&fixture, Some(2)).await;
    writer.write(body.slice(LARGE_SIZE..)).await.unwrap();
    let stored = writer.commit(delivery(id, vec![owner(account)]), STORE_TIMEOUT);
    assert_eq!(stored.await.unwrap().id(), id);

    set_keys(store, &[1]);
    assert_same_octets(&fixture.read(account, id).await, &body);
}

/// retire_key: mail may still be written with a key that was current within a day.
pub async fn a_key_is_retired_a_day_after_it_was_current(fixture: Fixture) {
    let store = &*fixture.store();
    let retire = |number, at| retire_key(store, key_id(number), hour(at));
    assert!(matches!(retire(1, 0).await, Err(RotationError::Current(_))));
    assert!(matches!(
        retire(2, 0).await,
        Err(RotationError::NeverUsed(_))
    ));

    rotate(&fixture, Some(2)).await;
    assert!(matches!(
        retire(1, 23).await,
        Err(RotationError::RecentlyCurrent(..))
    ));
    retire(1, 24).await.unwrap();

    let state = KeyState::read(store, ReadScope::Local).await.unwrap();
    assert_eq!(state.required(), [key_id(2)].into());
}

/// retire_key: a lost key does not keep the service down for a day.
pub async fn a_lost_key_is_replaced_and_retired_at_once(fixture: Fixture) {
    let store = &*fixture.store();
    let account = fixture.account("alice").await;
    let unreadable = fixture.deliver(account, hello()).await;

    set_keys(store, &[2]);
    rotate(&fixture, Some(2)).await;
    retire_key(store, key_id(1), hour(0)).await.unwrap();

    let new = submit(store, fixture.mint(), &[hello()], vec![owner(account)]).await;
    fixture.remove(account, &[unreadable]).await;
    assert_eq!(fixture.ids(account).await, [new.unwrap()]);
}

/// import_origins: the digest of a body would confirm a guessed text.
pub async fn the_digest_of_an_imported_body_is_encrypted(fixture: Fixture) {
    let store = &*fixture.store();
    let account = fixture.account("alice").await;
    let origins = [ImportOrigin {
        message: ImportDigest(1),
        source: ImportDigest(2),
        key: ImportDigest(0x1234_5678_9abc_def0),
        is_inbox: false,
        header: Some(0x1234_5678),
    }];
    let stored_items = || store.items(ItemSet::ImportOrigins(account), ReadScope::Local);

    put_import_origins(store, account, &origins).await.unwrap();
    let (key, value) = stored_items().await.unwrap().pop_first().unwrap();
    assert!(!(key + &hex(&value)).contains("9abcdef0"));

    rotate(&fixture, Some(2)).await;
    set_keys(store, &[2]);
    let without_key = ImportOrigin {
        key: ImportOrigin::UNKNOWN_KEY,
        ..origins[0]
    };
    assert_eq!(import_origins(store, account).await.unwrap(), [without_key]);

    set_keys(store, &[1, 2]);
    assert_eq!(import_origins(store, account).await.unwrap(), origins);

    remove_import_origins(store, account, &origins)
        .await
        .unwrap();
    assert!(stored_items().await.unwrap().is_empty());
}
