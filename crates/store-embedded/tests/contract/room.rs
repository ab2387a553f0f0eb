//! Disk space: freed when mail is removed, and the behaviour of a full disk.

use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use cassmail_mail::AccountId;
use cassmail_skip::skip;
use cassmail_store::{Accounts as _, ErrorKind, Health, Reason, Store as _};
use cassmail_store_embedded::Options;
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use tempfile::TempDir;

use crate::options;
use crate::test_store::{Mail, TestStore, address, segments, until};

const MIB: u64 = 1024 * 1024;

/// The disk space that the segments take.
fn taken(folder: &Path) -> u64 {
    let blocks = segments(folder)
        .into_iter()
        .filter_map(|path| path.metadata().ok())
        .map(|file| file.blocks() * 512);
    blocks.sum()
}

#[tokio::test]
async fn removing_everything_leaves_at_most_the_head() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let mut mails = test.deliver_many(alice, 640, 50_000).await;
    mails.extend(test.deliver_many(alice, 20, 500_000).await);
    assert!(taken(folder.path()) > 38 * MIB);
    test.remove(&mails).await;
    until("room is given back", || taken(folder.path()) <= MIB).await;
    assert!(segments(folder.path()).len() <= 1);
    test.assert_has(alice, &[]).await;
    test.assert_sound().await;
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn removing_an_account_frees_its_disk_space() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let bob = test.account("bob").await;
    let mut kept = Vec::new();
    for _ in 0..20 {
        test.deliver_many(alice, 30, 30_000).await;
        kept.push(test.deliver(bob, 5000).await);
    }
    assert!(taken(folder.path()) > 16 * MIB);
    test.store.remove_account(address("alice")).await.unwrap();
    until("room is given back", || taken(folder.path()) <= 2 * MIB).await;
    test.assert_has(bob, &kept).await;
    test.assert_sound().await;
    test.store.close().await.unwrap();
}

/// A small file system; unmounted when this is dropped, also if the test fails.
pub(crate) struct SmallDisk {
    folder: TempDir,
}

impl SmallDisk {
    /// None if mounting is not permitted.
    pub(crate) fn mount(size: &str) -> Option<Self> {
        let folder = tempfile::tempdir().unwrap();
        let mounted = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={size}"), "tmpfs"])
            .arg(folder.path())
            .output();
        let is_mounted = mounted.is_ok_and(|done| done.status.success());
        is_mounted.then_some(Self { folder })
    }

    pub(crate) fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    fn others(&self) -> PathBuf {
        self.folder.path().join("others")
    }

    /// Fills the disk completely, as another program might.
    fn fill(&self) {
        let stat = statvfs(self.folder.path()).unwrap();
        let others = File::create(self.others()).unwrap();
        let free = stat.f_bavail * stat.f_frsize;
        fallocate(&others, FallocateFlags::empty(), 0, free).unwrap();
    }

    fn has_ballast(&self) -> bool {
        self.data().join("ballast").exists()
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let mut umount = Command::new("umount");
        let done = umount.arg("-l").arg(self.folder.path()).status();
        let done = done.expect("umount");
        assert!(done.success() || std::thread::panicking());
    }
}

/// Delivers until mail has been refused and the store says that it is full. Returns what it took.
///
/// A refusal alone does not settle the health: cleaning may free some space right after it.
async fn deliver_until_full(test: &TestStore, account: AccountId) -> Vec<Mail> {
    let mut accepted = Vec::new();
    let mut refused = 0;
    for _ in 0..1000 {
        // Many deliveries at once, so that all of them meet the full disk.
        let sizes = (0..16).map(|n| if n == 0 { 400_000 } else { 6000 });
        let deliveries = sizes.map(|octets| test.try_deliver(account, octets));
        for done in futures_util::future::join_all(deliveries).await {
            match done {
                Ok(mail) => accepted.push(mail),
                Err(error) => {
                    let full = ErrorKind::Unavailable(Reason::Full);
                    assert_eq!(error.kind(), full, "{error}");
                    refused += 1;
                }
            }
        }
        if refused >= 20 && test.store.health() == Health::Full {
            return accepted;
        }
    }
    panic!("the store is not full after {refused} refusals");
}

#[tokio::test]
#[ignore = "needs root: cargo xtask ci runs it"]
async fn a_full_disk_refuses_mail_loses_none_and_serves_again() {
    let Some(disk) = SmallDisk::mount("24m") else {
        return skip("mounting a small file system is not allowed here");
    };
    let mut test = TestStore::open_with(Options {
        low_water: 2 * MIB,
        ..options(&disk.data())
    })
    .unwrap();
    let alice = test.account("alice").await;
    let mut kept = Vec::new();
    for round in 0..3_usize {
        kept.extend(deliver_until_full(&test, alice).await);
        assert!(kept.len() > 100);
        test.assert_has(alice, &kept).await;
        test.assert_sound().await;
        test = match round {
            0 => test,
            1 => test.crash(),
            _ => test.reopen().await,
        };
        let rest = kept.split_off(kept.len() / 4);
        test.remove(&rest).await;
        let store = &test.store;
        until("service returns", || store.health() == Health::Healthy).await;
        test.assert_has(alice, &kept).await;
    }
    kept.push(test.deliver(alice, 6000).await);
    test.assert_has(alice, &kept).await;
    test.assert_sound().await;
    test.store.close().await.unwrap();
}

#[tokio::test]
#[ignore = "needs root: cargo xtask ci runs it"]
async fn a_store_on_a_disk_that_others_filled_opens_and_mail_can_be_removed() {
    let Some(disk) = SmallDisk::mount("24m") else {
        return skip("mounting a small file system is not allowed here");
    };
    let test = TestStore::open_with(Options {
        low_water: 2 * MIB,
        ..options(&disk.data())
    })
    .unwrap();
    let alice = test.account("alice").await;
    let mut mails = test.deliver_many(alice, 200, 20_000).await;
    until("room is kept", || disk.has_ballast()).await;

    test.store.abandon();
    disk.fill();
    let test = test.opened_again().unwrap();
    assert!(!disk.has_ballast());
    test.remove(&mails.split_off(150)).await;
    test.assert_has(alice, &mails).await;

    fs::remove_file(disk.others()).unwrap();
    until("room is kept again", || disk.has_ballast()).await;
    disk.fill();
    until("the room is given up", || !disk.has_ballast()).await;
    test.remove(&mails.split_off(20)).await;
    test.assert_has(alice, &mails).await;

    fs::remove_file(disk.others()).unwrap();
    let store = &test.store;
    until("service returns", || store.health() == Health::Healthy).await;
    mails.push(test.deliver(alice, 6000).await);
    test.assert_has(alice, &mails).await;
    test.assert_sound().await;
    test.store.close().await.unwrap();
}
