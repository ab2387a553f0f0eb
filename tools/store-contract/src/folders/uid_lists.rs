//! Tests of the verbs with which a mail folder keeps its UIDs in another store.

use std::num::NonZeroU32;

use cassmail_mail::{AccountId, MessageId, Uid, UidValidity};
use cassmail_store::folders::{AdoptedUids, ChosenValidity, UidEpoch, UidList};
use cassmail_store::{ErrorKind, StoreResult};

use super::{MAX_POLLS, NOW, add, assert_extends, folders, ids_of, owner_with, uid_of, uploaded};
use crate::Fixture;
use crate::fixture::cancelled_after;
use crate::samples::{address, hello};

const VALIDITY: UidValidity = UidValidity(NonZeroU32::new(7).unwrap());

impl Fixture {
    async fn uid_list(&self, account: AccountId) -> UidList {
        let store = self.store();
        let list = folders(&*store).uid_list(account.inbox()).await;
        list.expect("a list")
    }

    async fn adopt(&self, account: AccountId, adopted: AdoptedUids) -> StoreResult<()> {
        self.begin_uids(NOW).await;
        let store = self.store();
        folders(&*store).adopt_uids(account.inbox(), adopted).await
    }

    async fn set_validity(&self, account: AccountId, epoch: UidEpoch) -> StoreResult<()> {
        let chosen = ChosenValidity {
            epoch,
            validity: VALIDITY,
        };
        let store = self.store();
        folders(&*store).set_validity(account.inbox(), chosen).await
    }
}

fn uid(number: u32) -> Uid {
    Uid::new(number).expect("a UID")
}

fn adopted(uids: &[(MessageId, u32)], uid_next: u32) -> AdoptedUids {
    AdoptedUids {
        source: 0,
        uids: uids.iter().map(|&(id, number)| (id, uid(number))).collect(),
        uid_next: uid(uid_next),
    }
}

/// UidLists::has_imap_data.
pub async fn a_store_has_imap_data_from_the_first_login_on(fixture: Fixture) {
    let store = fixture.store();
    let alice = fixture.account("alice").await;
    fixture.deliver(alice, hello()).await;
    assert!(!folders(&*store).has_imap_data().await.unwrap());

    fixture.begin_uids(NOW).await;
    assert!(folders(&*store).has_imap_data().await.unwrap());
}

/// UidLists::uid_list changes nothing.
pub async fn a_uid_list_begins_no_epoch_and_gives_no_uid(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;

    let before_epoch = fixture.uid_list(alice).await;
    assert_eq!(before_epoch.validity, None);
    assert!(!fixture.has_served_imap().await);

    fixture.begin_uids(NOW).await;
    fixture.uid_list(alice).await;
    let list = fixture.uid_list(alice).await;
    assert_eq!((list.uid_next, list.messages[&id].uid), (Uid::FIRST, None));
}

/// UidLists::uid_list, Promise.
pub async fn a_uid_list_has_the_view_and_the_mail_that_arrived_later(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = fixture.deliver_many(alice, 3).await;
    fixture.view(alice).await;
    fixture.change_flags(alice, &ids[..1], add("Work")).await;
    fixture.remove(alice, &ids[2..]).await;
    let view = fixture.view(alice).await;
    let owners = vec![owner_with(alice, uploaded("\\Seen"))];
    let later = fixture.deliver_to(owners, hello()).await;

    let list = fixture.uid_list(alice).await;
    assert_eq!(list.validity, Some(view.validity()));
    assert!(!list.has_epoch_ended);
    assert_eq!(list.uid_next, view.uid_next());
    assert!(list.messages.keys().eq(&fixture.ids(alice).await));
    for message in view.messages() {
        let entry = &list.messages[&message.entry.id];
        assert_eq!(entry.uid, Some(message.uid));
        assert_eq!(entry.attributes, message.attributes);
    }
    assert_eq!(list.messages[&later].uid, None);
    assert_eq!(list.messages[&later].attributes, uploaded("\\Seen"));
}

/// UidLists::adopt_uids, Promise.
pub async fn adopted_uids_are_durable_and_other_mail_is_numbered_after_them(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = fixture.deliver_many(alice, 3).await;
    let unlisted = fixture.mint();

    let first = adopted(&[(ids[2], 5), (unlisted, 6)], 10);
    fixture.adopt(alice, first).await.unwrap();
    let second = adopted(&[(ids[1], 10)], 1_000_000);
    fixture.adopt(alice, second).await.unwrap();
    fixture.crash().await;

    let view = fixture.view(alice).await;
    assert_eq!(ids_of(&view), [ids[2], ids[1], ids[0]]);
    assert_eq!(uid_of(&view, ids[2]), Some(uid(5)));
    assert_eq!(uid_of(&view, ids[1]), Some(uid(10)));
    assert!(uid_of(&view, ids[0]) >= Some(uid(1_000_000)));
    assert_eq!(fixture.ids(alice).await, ids);
}

/// UidLists::adopt_uids, Promise: the other store has renumbered a message, and removed later ones.
pub async fn a_higher_uid_replaces_that_of_a_message_and_uidnext_rises_alone(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;

    for step in [
        adopted(&[(id, 1)], 2),
        adopted(&[(id, 2)], 3),
        adopted(&[], 50),
    ] {
        fixture.adopt(alice, step).await.unwrap();
    }

    let view = fixture.view(alice).await;
    assert_eq!(uid_of(&view, id), Some(uid(2)));
    assert_eq!((view.messages().len(), view.uid_next()), (1, uid(50)));
}

/// UidLists::adopt_uids, Errors and Retry.
pub async fn uids_that_do_not_follow_those_of_the_folder_change_nothing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let ids = fixture.deliver_many(alice, 2).await;
    let first = adopted(&[(ids[0], 5)], 10);
    fixture.adopt(alice, first.clone()).await.unwrap();
    let before = fixture.uid_list(alice).await;

    for refused in [
        first,
        adopted(&[(ids[0], 15), (ids[1], 9)], 20),
        adopted(&[(ids[1], 20)], 20),
        adopted(&[], 9),
    ] {
        let refusal = fixture.adopt(alice, refused).await.unwrap_err();
        assert_eq!(refusal.kind(), ErrorKind::Conflict);
        assert_eq!(fixture.uid_list(alice).await, before);
    }
}

/// UidLists::adopt_uids, Crash and Cancel.
pub async fn after_an_interruption_a_view_has_all_adopted_uids_or_none(mut fixture: Fixture) {
    fixture.begin_uids(NOW).await;

    for (polls, account) in fixture.accounts(MAX_POLLS).await.into_iter().enumerate() {
        let ids = fixture.deliver_many(account, 2).await;
        let store = fixture.store();
        let uids = adopted(&[(ids[0], 501), (ids[1], 500)], 502);
        let adopting = folders(&*store).adopt_uids(account.inbox(), uids);
        let outcome = cancelled_after(polls, adopting).await;
        fixture.crash().await;

        let view = fixture.view(account).await;
        let has_first = uid_of(&view, ids[0]) == Some(uid(501));
        let has_second = uid_of(&view, ids[1]) == Some(uid(500));
        assert_eq!((view.messages().len(), has_first), (2, has_second));
        assert!(has_first || outcome.is_none());

        fixture.deliver(account, hello()).await;
        assert_extends(&view, &fixture.view(account).await);
    }
}

/// UidLists::set_validity, Promise and Retry.
pub async fn a_chosen_validity_is_durable_and_concerns_one_folder(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let bob = fixture.account("bob").await;
    let epoch = fixture.begin_uids(NOW).await;

    fixture.set_validity(alice, epoch).await.unwrap();
    fixture.set_validity(alice, epoch).await.unwrap();
    fixture.crash().await;

    assert_eq!(fixture.uid_list(alice).await.validity, Some(VALIDITY));
    assert_eq!(fixture.view(alice).await.validity(), VALIDITY);
    let of_epoch = epoch.default_validity(bob.inbox());
    assert_eq!(fixture.view(bob).await.validity(), of_epoch);
}

/// UidLists::set_validity, Promise: it replaces the former value, and holds in one epoch.
pub async fn a_validity_that_was_chosen_in_another_epoch_does_not_hold(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let epoch = fixture.begin_uids(NOW).await;

    fixture.set_validity(alice, epoch).await.unwrap();
    let other = UidEpoch(epoch.0 - 1);
    fixture.set_validity(alice, other).await.unwrap();

    let of_epoch = epoch.default_validity(alice.inbox());
    assert_eq!(fixture.uid_list(alice).await.validity, Some(of_epoch));
    assert_eq!(fixture.view(alice).await.validity(), of_epoch);
}

/// UidLists, Errors.
pub async fn the_uid_list_of_a_removed_account_is_missing(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let epoch = fixture.begin_uids(NOW).await;
    let store = fixture.store();
    let removal = store.remove_account(address("alice@example.org"));
    removal.await.unwrap();

    for outcome in [
        folders(&*store).uid_list(alice.inbox()).await.map(drop),
        fixture.adopt(alice, adopted(&[], 5)).await,
        fixture.set_validity(alice, epoch).await,
    ] {
        assert_eq!(outcome.unwrap_err().kind(), ErrorKind::Missing);
    }
}
