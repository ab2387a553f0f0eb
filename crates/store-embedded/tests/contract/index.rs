//! Files of the index that were truncated or changed while the store was closed: a clear error or a
//! prefix of what was done, never a panic; and salvage restores the mail.

use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};
use std::time::Duration;

use cassmail_mail::AccountId;
use cassmail_store::{Accounts as _, Store as _};
use cassmail_store_embedded::SalvageDestination;
use cassmail_store_embedded::{Embedded, Options, Pace, salvage};

use crate::options;
use crate::test_store::{Mail, TestStore, address, chain, contents};

/// The journals of the index, the oldest first.
fn journals(folder: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(folder.join("index")).unwrap();
    let paths = files.map(|entry| entry.unwrap().path());
    let mut journals: Vec<_> = paths
        .filter(|path| path.extension().is_some_and(|ending| ending == "jnl"))
        .collect();
    journals.sort();
    journals
}

/// Leaves the files of a killed process after `count` mails, each in a group of its own.
async fn killed_store(folder: &Path, count: usize) -> (AccountId, Vec<Mail>) {
    // Without maintenance, the last batch is never confirmed.
    let never = Duration::from_hours(1);
    let pace = Pace {
        busy: never,
        idle: never,
    };
    let test = TestStore::open_with(Options {
        pace,
        ..options(folder)
    });
    let test = test.unwrap();
    let alice = test.account("alice").await;
    let mut mails = Vec::new();
    for _ in 0..count {
        mails.push(test.deliver(alice, 3000).await);
    }
    test.store.abandon();
    (alice, mails)
}

/// The length of the written part of a journal; the rest is preallocated.
fn written(octets: &[u8]) -> usize {
    octets
        .iter()
        .rposition(|&octet| octet != 0)
        .map_or(0, |last| last + 1)
}

#[tokio::test]
async fn a_truncated_journal_opens_with_all_earlier_batches() {
    let folder = tempfile::tempdir().unwrap();
    let (alice, mails) = killed_store(folder.path(), 12).await;
    let journal = journals(folder.path()).pop().unwrap();
    let end = written(&fs::read(&journal).unwrap());
    // The end of the last batch is missing; a crash may do this to a batch that was not synced.
    let file = OpenOptions::new().write(true).open(&journal).unwrap();
    file.set_len(end as u64 - 5).unwrap();
    let test = TestStore::open(folder.path());
    test.assert_has(alice, &mails[..11]).await;
    test.assert_sound().await;
    test.store.close().await.unwrap();
}

/// A power loss may leave the end of a batch and not its middle.
#[tokio::test]
async fn a_journal_with_a_torn_last_batch_opens_with_all_earlier_batches() {
    let folder = tempfile::tempdir().unwrap();
    let (alice, mails) = killed_store(folder.path(), 12).await;
    let journal = journals(folder.path()).pop().unwrap();
    let mut octets = fs::read(&journal).unwrap();
    let end = written(&octets);
    octets[end - 40..end - 20].fill(0);
    fs::write(&journal, octets).unwrap();
    let test = TestStore::open(folder.path());
    test.assert_has(alice, &mails[..11]).await;
    test.assert_sound().await;
    test.store.close().await.unwrap();
}

/// Flips bits at several places of a file, one at a time; opening returns an error or a sound
/// store.
async fn flip_here_and_there(folder: &Path, file: &Path, places: usize) {
    let whole = fs::read(file).unwrap();
    let before = contents(&folder.join("bodies"));
    let end = written(&whole);
    for n in 0..places {
        let at = n * (end - 1) / (places - 1);
        let mut octets = whole.clone();
        octets[at] ^= 0x04;
        fs::write(file, &octets).unwrap();
        match Embedded::open(&options(folder)) {
            Ok(store) => {
                // Damaged rows may be reported when they are read.
                let _ = store.check().await;
                store.abandon();
            }
            Err(error) => {
                let why = chain(&error);
                assert!(why.contains("index"), "{why}");
                assert!(contents(&folder.join("bodies")) == before, "{why}");
            }
        }
        fs::write(file, &whole).unwrap();
    }
}

#[tokio::test]
async fn a_damaged_journal_is_refused_with_a_reason() {
    let folder = tempfile::tempdir().unwrap();
    let (alice, mails) = killed_store(folder.path(), 12).await;
    let journal = journals(folder.path()).pop().unwrap();
    let whole = fs::read(&journal).unwrap();
    let before = contents(folder.path());
    let end = written(&whole);
    for n in 0..16 {
        // Before the last batches, which a crash may have torn.
        let at = n * (end / 2) / 16;
        let mut octets = whole.clone();
        octets[at] ^= 0x04;
        fs::write(&journal, &octets).unwrap();
        let error = Embedded::open(&options(folder.path()))
            .expect_err(&format!("damage at {at} is no torn end"));
        let why = chain(&error);
        assert!(why.contains("index"), "{why}");
        fs::write(&journal, &whole).unwrap();
        assert!(contents(folder.path()) == before, "{why} at {at}");
    }
    let test = TestStore::open(folder.path());
    test.assert_has(alice, &mails).await;
    test.store.close().await.unwrap();
}

#[tokio::test]
async fn damaged_tables_never_panic_and_can_be_salvaged() {
    let folder = tempfile::tempdir().unwrap();
    let test = TestStore::open(folder.path());
    let alice = test.account("alice").await;
    let mails = test.deliver_many(alice, 50, 3000).await;
    // Enough rows that fjall writes tables.
    for n in 0..24 {
        let targets: Vec<_> = (0..2000)
            .map(|m| address(&format!("target-{n}-{m}")))
            .collect();
        let alias = address(&format!("list-{n}"));
        test.store.put_alias(alias, targets.into()).await.unwrap();
    }
    let test = test.reopen().await.reopen().await;
    test.store.close().await.unwrap();
    let files: Vec<_> = contents(&folder.path().join("index"))
        .into_iter()
        .filter(|(path, octets)| {
            let is_journal = path.extension().is_some_and(|ending| ending == "jnl");
            !is_journal && !octets.is_empty()
        })
        .collect();
    assert!(
        files
            .iter()
            .any(|(path, _)| path.to_string_lossy().contains("tables"))
    );
    let picked = files.iter().step_by(files.len().div_ceil(5));
    for (path, _) in picked {
        flip_here_and_there(folder.path(), path, 3).await;
    }
    for (path, octets) in files.iter().step_by(files.len().div_ceil(4)) {
        fs::write(path, &octets[..octets.len() / 2]).unwrap();
        if let Ok(store) = Embedded::open(&options(folder.path())) {
            store.abandon();
        }
        fs::write(path, octets).unwrap();
    }
    let report = salvage(folder.path(), SalvageDestination::Inbox).unwrap();
    assert_eq!(report.messages, 50);
    let test = TestStore::open(folder.path());
    test.assert_has(alice, &mails).await;
    test.store.close().await.unwrap();
}
