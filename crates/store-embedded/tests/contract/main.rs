//! Runs the store contract against the embedded store, in a real folder with the real index. And
//! tests what only this store has: locks, formats, damaged files, backups, salvage, full disks,
//! SIGKILL.
//!
//! Read first: [`test_store`], the helpers of all tests beside the contract.

mod child;
mod copies;
mod damage;
mod encryption;
mod erasure;
mod folder;
mod folder_cache;
mod format_backup;
mod imap_format;
mod index;
mod kill;
mod killed_sessions;
mod large;
mod locking;
mod queue;
mod room;
mod salvage;
mod shared_bodies;
mod test_store;
mod uid_validity;
mod zeros;

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cassmail_store::Store;
use cassmail_store_contract::{Subject, contract_tests, encrypted_contract_tests};
use cassmail_store_embedded::{Embedded, Options, Pace};
use tempfile::TempDir;

struct FolderStore {
    store: Arc<Embedded>,
    folder: TempDir,
}

impl FolderStore {
    fn open(folder: &TempDir) -> Arc<Embedded> {
        Arc::new(Embedded::open(&options(folder.path())).expect("opening"))
    }
}

fn options(folder: &Path) -> Options {
    Options {
        // Small, so that segments fill up and are cleaned in these tests too.
        segment_size: 1024 * 1024,
        low_water: 0,
        pace: Pace {
            busy: Duration::from_millis(1),
            idle: Duration::from_millis(5),
        },
        ..Options::small(folder)
    }
}

impl Subject for FolderStore {
    const HISTORIES: u32 = 6;
    const HAS_QUEUE: bool = true;

    async fn fresh() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        Self {
            store: Self::open(&folder),
            folder,
        }
    }

    fn store(&self) -> Arc<dyn Store> {
        self.store.clone()
    }

    async fn reopen(&mut self) {
        self.store.close().await.expect("closing");
        self.store = Self::open(&self.folder);
    }

    async fn crash(&mut self) {
        self.store.abandon();
        self.store = Self::open(&self.folder);
    }

    async fn exhaust(&mut self) {
        self.store.set_low_water(u64::MAX);
    }

    async fn relieve(&mut self) {
        self.store.set_low_water(0);
    }

    /// Inverts all bytes after the preambles.
    async fn damage(&mut self) {
        const PREAMBLE_SIZE: usize = 64;
        let bodies = self.folder.path().join("bodies");
        for entry in fs::read_dir(bodies).expect("the folder of bodies") {
            let path = entry.expect("a segment").path();
            let mut octets = fs::read(&path).expect("a segment");
            for octet in &mut octets[PREAMBLE_SIZE..] {
                *octet = !*octet;
            }
            fs::write(&path, octets).expect("a segment");
        }
    }
}

contract_tests!(FolderStore);
encrypted_contract_tests!(FolderStore);
cassmail_store_contract::summary_contract_tests!(FolderStore);
