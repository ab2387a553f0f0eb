//! Removed mail leaves the files of the store and of new backups: on request, and within a week.

use std::fs;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use cassmail_mail::{AccountId, UnixTime};
use cassmail_skip::skip;
use cassmail_store::folders::MailFolders as _;
use cassmail_store::{Accounts as _, Health, Store as _};
use cassmail_store_embedded::{ErasureError, ErasureReport, Options};
use memchr::memmem;

use crate::options;
use crate::room::SmallDisk;
use crate::test_store::{Mail, TestStore, address, contents, segments};

const MAIL_SIZE: usize = 40_000;

const MIB: u64 = 1024 * 1024;

/// A store in which a fifth of the mail is removed: too little for the cleaner.
struct Scene {
    test: TestStore,
    account: AccountId,
    kept: Vec<Mail>,
    removed: Vec<Mail>,
}

impl Scene {
    async fn new(options: Options, removals: usize) -> Self {
        let test = TestStore::open_with(options).unwrap();
        let account = test.account("ann").await;
        test.store.erase_due(day(0)).await.unwrap();

        let mut kept = Vec::new();
        let mut removed = Vec::new();
        for _ in 0..removals {
            kept.extend(test.deliver_many(account, 4, MAIL_SIZE).await);
            removed.push(test.deliver(account, MAIL_SIZE).await);
        }
        test.remove(&removed).await;
        Self {
            test,
            account,
            kept,
            removed,
        }
    }

    async fn assert_erased(&self) {
        self.test.assert_has(self.account, &self.kept).await;
        self.test.assert_sound().await;
        self.test.store.close().await.unwrap();
        assert_eq!(found(self.test.folder(), &self.removed), 0);
    }
}

fn day(number: u64) -> UnixTime {
    UnixTime::from_secs(1_800_000_000 + number * 24 * 3600)
}

fn marker(mail: &Mail) -> &[u8] {
    &mail.body[..32]
}

/// How many of these messages are in any file below a folder.
fn found(folder: &Path, mails: &[Mail]) -> usize {
    let files = contents(folder);
    let is_found = |mail: &&Mail| {
        files
            .iter()
            .any(|(_, bytes)| memmem::find(bytes, marker(mail)).is_some())
    };
    mails.iter().filter(is_found).count()
}

/// A store with segments of the default size.
fn store_with_large_segments(folder: &Path) -> TestStore {
    let options = Options {
        segment_size: 256 * MIB,
        ..options(folder)
    };
    TestStore::open_with(options).unwrap()
}

#[tokio::test]
async fn a_store_that_older_versions_can_open_is_not_split() {
    let folder = tempfile::tempdir().unwrap();
    let test = store_with_large_segments(folder.path());
    let ann = test.account("ann").await;
    let mails = test.deliver_many(ann, 30, 400_000).await;

    test.remove(&mails[..1]).await;
    test.store.erase().await.unwrap();

    assert_eq!(segments(folder.path()).len(), 1);
}

#[tokio::test]
async fn an_erasure_spreads_neither_a_large_message_nor_new_mail_over_several_files() {
    const LARGE: usize = 12_000_000;
    let folder = tempfile::tempdir().unwrap();
    let test = store_with_large_segments(folder.path());
    test.store.begin_uids(day(0)).await.unwrap();
    let ann = test.account("ann").await;
    let small = test.deliver_many(ann, 2, 1000).await;
    test.deliver(ann, LARGE).await;
    let large_files = || {
        let sizes = segments(folder.path()).into_iter().flat_map(fs::metadata);
        sizes.filter(|file| file.len() > LARGE as u64).count()
    };

    test.remove(&small[..1]).await;
    test.store.erase().await.unwrap();
    assert_eq!(large_files(), 1);

    // The head goes on through the next erasure.
    test.deliver(ann, LARGE / 2).await;
    test.remove(&small[1..]).await;
    test.store.erase().await.unwrap();
    test.deliver(ann, LARGE / 2).await;
    test.store.close().await.unwrap();
    assert_eq!((large_files(), segments(folder.path()).len()), (2, 2));
}

#[tokio::test]
async fn the_second_erasure_of_old_mail_writes_only_the_part_that_had_the_message() {
    let folder = tempfile::tempdir().unwrap();
    let test = store_with_large_segments(folder.path());
    test.store.begin_uids(day(0)).await.unwrap();
    let ann = test.account("ann").await;
    let mails = test.deliver_many(ann, 100, 400_000).await;

    test.remove(&mails[..1]).await;
    assert!(test.store.erase().await.unwrap().copied_bytes > 37 * MIB);
    let parts = segments(folder.path());
    assert_eq!(parts.len(), 10);

    // The cleaner must not have joined the parts.
    test.remove(&mails[1..2]).await;
    assert!(test.store.erase().await.unwrap().copied_bytes < 4 * MIB);
    assert_eq!(parts.iter().filter(|part| part.exists()).count(), 9);

    let test = test.reopen().await;
    test.assert_has(ann, &mails[2..]).await;
    test.assert_sound().await;
}

#[tokio::test]
async fn an_erasure_under_load_leaves_removed_mail_only_in_older_backups() {
    let folder = tempfile::tempdir().unwrap();
    let [data, older, newer] =
        ["data", "saved/older", "saved/newer"].map(|name| folder.path().join(name));
    let mut scene = Scene::new(options(&data), 15).await;
    let test = &scene.test;

    let leaver = test.account("ben").await;
    let of_leaver = [test.deliver(leaver, 200_000).await];
    test.store.backup(older.clone()).await.unwrap();
    let saved = scene.kept.clone();
    test.store.remove_account(address("ben")).await.unwrap();
    scene.removed.extend_from_slice(&of_leaver);

    let is_erased = AtomicBool::new(false);
    let erasure = async {
        test.store.erase().await.unwrap();
        is_erased.store(true, Ordering::Relaxed);
    };
    let load = async {
        for _ in (0..200).take_while(|_| !is_erased.load(Ordering::Relaxed)) {
            scene.kept.push(test.deliver(scene.account, 5000).await);
            test.remove(&[test.deliver(scene.account, 5000).await])
                .await;
        }
    };
    tokio::join!(erasure, load);

    let known = test.store.known_backups().await.unwrap();
    let known: Vec<_> = known.into_iter().map(|backup| backup.folder).collect();
    assert_eq!(known, [older.canonicalize().unwrap()]);

    test.store.backup(newer.clone()).await.unwrap();
    scene.assert_erased().await;
    assert_eq!(found(&newer, &scene.removed), 0);
    assert_eq!(found(&newer, &scene.kept), scene.kept.len());

    let restored = TestStore::open(&older);
    restored.assert_has(scene.account, &saved).await;
    restored.assert_has(leaver, &of_leaver).await;
    restored.assert_sound().await;
}

#[tokio::test]
async fn the_week_survives_restarts_and_kept_mail_is_copied_once() {
    let folder = tempfile::tempdir().unwrap();
    let mut scene = Scene::new(options(folder.path()), 15).await;

    scene.test = scene.test.crash();
    let report = scene.test.store.erase_due(day(5)).await.unwrap();
    assert_eq!(report, ErasureReport::default());

    scene.test = scene.test.crash();
    let report = scene.test.store.erase_due(day(6)).await.unwrap();
    assert!(report.erased_bytes >= 15 * MAIL_SIZE as u64, "{report:?}");

    scene
        .removed
        .push(scene.test.deliver(scene.account, 100).await);
    scene.test.remove(&scene.removed[15..]).await;
    let report = scene.test.store.erase_due(day(12)).await.unwrap();
    assert_eq!((report.segments, report.copied_bytes), (1, 0));
    scene.assert_erased().await;
}

#[tokio::test]
async fn damage_delays_an_erasure_until_its_message_is_removed() {
    let folder = tempfile::tempdir().unwrap();
    let mut scene = Scene::new(options(folder.path()), 2).await;
    scene.test = scene.test.reopen().await;

    // The header of the next record is hit, too.
    let segment = &segments(folder.path())[0];
    let mut bytes = fs::read(segment).unwrap();
    let start = memmem::find(&bytes, marker(&scene.removed[0])).unwrap();
    bytes[start + MAIL_SIZE - 100..][..200].fill(0);
    fs::write(segment, bytes).unwrap();

    let error = scene.test.store.erase().await.unwrap_err();
    assert!(matches!(error, ErasureError::Damaged(_)), "{error}");

    scene.test.remove(&[scene.kept.remove(4)]).await;
    scene.test.store.erase().await.unwrap();
    scene.assert_erased().await;
}

#[tokio::test]
#[ignore = "needs root: cargo xtask ci runs it"]
async fn with_seven_linked_backups_erasure_pauses_before_mail_stops() {
    let Some(disk) = SmallDisk::mount("96m") else {
        return skip("mounting a small file system is not allowed here");
    };
    let backup = |number: u64| disk.data().with_file_name(number.to_string());
    let options = Options {
        low_water: 2 * 1024 * 1024,
        ..options(&disk.data())
    };
    // These fill 60 % of the disk.
    let mut scene = Scene::new(options, 290).await;

    let mut pauses = 0;
    for number in 0..30 {
        let store = &scene.test.store;
        store.backup(backup(number)).await.unwrap();
        if number >= 7 {
            fs::remove_dir_all(backup(number - 7)).unwrap();
        }
        if number == 0 {
            assert!(matches!(
                store.erase().await,
                Err(ErasureError::NoRoom { .. })
            ));
        }

        match store.erase_due(day(number)).await {
            Err(ErasureError::NoRoom { .. }) => pauses += 1,
            result => drop(result.unwrap()),
        }
        assert_eq!(store.health(), Health::Healthy);
        scene
            .kept
            .push(scene.test.deliver(scene.account, MAIL_SIZE).await);
    }

    assert!(pauses > 0);
    scene.assert_erased().await;
}
