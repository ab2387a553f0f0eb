//! Tests of the epoch of UIDs, and of the UIDVALIDITY that is derived from it.

use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::folders::UidEpoch;

use super::{MAX_POLLS, NOW, assert_extends, folders, owner_with, uploaded};
use crate::Fixture;
use crate::fixture::{cancelled_after, together};
use crate::samples::{address, hello};

const HOUR: Duration = Duration::from_hours(1);

impl Fixture {
    pub(super) async fn begin_uids(&self, now: UnixTime) -> UidEpoch {
        folders(&*self.store()).begin_uids(now).await.unwrap()
    }

    pub(super) async fn has_served_imap(&self) -> bool {
        folders(&*self.store()).has_served_imap().await.unwrap()
    }
}

/// MailFolders::begin_uids, Promise and Retry.
pub async fn the_epoch_stays_after_a_retry_a_crash_and_a_restart(mut fixture: Fixture) {
    let epoch = fixture.begin_uids(NOW).await;
    assert_eq!(fixture.begin_uids(NOW.after(HOUR)).await, epoch);

    fixture.crash().await;
    assert_eq!(fixture.begin_uids(NOW.after(2 * HOUR)).await, epoch);

    fixture.reopen().await;
    assert_eq!(fixture.begin_uids(NOW.before(HOUR)).await, epoch);
}

/// MailFolders::begin_uids, Promise: a new store begins another epoch than each earlier one.
pub async fn a_new_store_begins_its_epoch_at_the_first_login(fixture: Fixture) {
    let of_earlier_store = UidEpoch::beginning(NOW.before(Duration::from_secs(1)), None);
    assert!(fixture.begin_uids(NOW).await > of_earlier_store);
}

/// MailFolders::begin_uids, Retry.
pub async fn first_logins_at_the_same_time_get_one_epoch(fixture: Fixture) {
    let logins = (0..8).map(|hours| {
        let store = fixture.store();
        let now = NOW.after(hours * HOUR);
        async move { folders(&*store).begin_uids(now).await.unwrap() }
    });
    let epochs = together(logins).await;
    assert_eq!(epochs, [fixture.begin_uids(NOW).await; 8]);
}

/// MailFolders::begin_uids, Crash and Cancel.
pub async fn after_an_interruption_the_epoch_has_begun_or_not(mut fixture: Fixture) {
    // A store may change its format in the background, which a simulated crash would not stop.
    let alice = fixture.account("alice").await;
    let owners = vec![owner_with(alice, uploaded(""))];
    fixture.deliver_to(owners, hello()).await;

    let mut acknowledged = Vec::new();
    for (polls, hours) in (0..MAX_POLLS).zip(0..) {
        let store = fixture.store();
        let beginning = folders(&*store).begin_uids(NOW.after(hours * HOUR));
        acknowledged.extend(cancelled_after(polls, beginning).await);
        fixture.crash().await;
    }

    let has_begun = fixture.has_served_imap().await;
    let later = NOW.after(100 * HOUR);
    let epoch = fixture.begin_uids(later).await;
    assert_eq!(epoch.begins_at() < later, has_begun);
    for earlier in acknowledged {
        assert_eq!(earlier.unwrap(), epoch);
    }
}

/// MailFolders::has_served_imap; MailFolders::attributes changes nothing.
pub async fn a_store_has_served_imap_from_the_first_login_on(mut fixture: Fixture) {
    let alice = fixture.account("alice").await;
    let id = fixture.deliver(alice, hello()).await;
    fixture.attributes(alice, id).await;
    assert!(!fixture.has_served_imap().await);

    fixture.begin_uids(NOW).await;
    assert!(fixture.has_served_imap().await);

    fixture.crash().await;
    assert!(fixture.has_served_imap().await);
}

/// UidEpoch::default_validity.
pub async fn a_new_account_at_an_old_address_has_another_validity(fixture: Fixture) {
    let first = fixture.account("alice").await;
    let before = fixture.view(first).await;

    let store = fixture.store();
    let removal = store.remove_account(address("alice@example.org"));
    removal.await.unwrap();
    let second = fixture.account("alice").await;

    assert_ne!(fixture.view(second).await.validity(), before.validity());
}

/// OpenFolder::refresh, Promise: UIDs belong to the account, not to its address.
pub async fn a_renamed_account_keeps_its_validity_and_its_uids(fixture: Fixture) {
    let alice = fixture.account("alice").await;
    fixture.deliver(alice, hello()).await;
    let before = fixture.view(alice).await;

    let store = fixture.store();
    let renaming = store.rename_account(address("alice@example.org"), address("ann@example.org"));
    renaming.await.unwrap();

    assert_extends(&before, &fixture.view(alice).await);
}
