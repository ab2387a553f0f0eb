//! Opens stores for `cassmail copy`, and tells backups from stores that a server uses.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use anyhow::anyhow;
use cassmail_admin::{NodeState, StoreControl as _};
use cassmail_config::Settings;
use cassmail_mail::UnixTime;
use cassmail_net::ProcessClock;
use cassmail_store::copy::{CopyPass, clear_mark, has_move_ended, lacks_last_pass};
use cassmail_store::{Store, StoreResult};
use cassmail_store_cassandra::{CopyLease, LeaseError};
use cassmail_telemetry::event;

use super::cluster::MissingSchema;
use super::store_maintenance::{StoreByKind, StoreMaintenance};
use super::{OpenStore, open_store};
use crate::exit::{Failure, Outcome};
use crate::print;

/// The file that marks a backup until a server uses it. Contains the time of the backup, in
/// microseconds since 1970.
const BACKUP_FILE: &str = "BACKUP";

/// The file that marks the source of a copy after the last pass. Contains the name of the target.
const MOVED_FILE: &str = "MOVED";

/// Marks a folder as a backup that was taken at this time.
pub(super) fn label_backup(folder: &Path, micros: u64) -> io::Result<()> {
    fs::write(folder.join(BACKUP_FILE), micros.to_string())
}

/// Records that a server uses a store, which is then neither a backup nor the target of a copy.
/// Fails if the store has moved.
pub(crate) async fn take_into_service(opened: &OpenStore) -> Outcome {
    let file = opened.maintenance.data_dir.join(MOVED_FILE);
    if let StoreByKind::Embedded(_) = &opened.maintenance.store
        && let Ok(target) = fs::read_to_string(&file)
    {
        return Err(Failure::configuration(anyhow!(
            "this store has moved to {target}; serve that one. To go back to the mail and the \
             queue of that time, remove {}",
            file.display()
        )));
    }

    // The file rarely exists. If it cannot be removed, the last pass of a later copy reports it.
    let _ = fs::remove_file(opened.maintenance.data_dir.join(BACKUP_FILE));

    reset_uids_of_unfinished_move(opened)
        .await
        .map_err(Failure::unavailable)?;
    let was_copy_target = clear_mark(&*opened.store)
        .await
        .map_err(Failure::unavailable)?;
    if was_copy_target {
        tracing::warn!(
            event = event::SERVICE_ADVICE,
            "serving a copy whose last pass has not succeeded; it may lack recent changes, may \
             send mail again, and accepts no further pass"
        );
    }
    Ok(())
}

/// A last pass that has not succeeded leaves folders with the UIDVALIDITY of its source, which may
/// have given more UIDs since.
async fn reset_uids_of_unfinished_move(opened: &OpenStore) -> StoreResult<()> {
    let folders = opened.store.folders();
    if lacks_last_pass(&*opened.store).await? && folders.has_served_imap().await? {
        reset_uids(&opened.maintenance.store).await?;
    }
    Ok(())
}

async fn reset_uids(store: &StoreByKind) -> StoreResult<()> {
    match store {
        StoreByKind::Embedded(store) => store.reset_uids().await.map(drop),
        StoreByKind::Cassandra(store) => store.reset_uids().await,
        StoreByKind::Memory => Ok(()),
    }
}

/// A store that is open only for `cassmail copy`.
pub struct CopyStore {
    /// The operations that all kinds of store have.
    pub store: Arc<dyn Store>,
    maintenance: Arc<StoreMaintenance>,
    /// The lock of a store on Cassandra. An embedded store locks itself.
    lease: Option<tokio::sync::Mutex<CopyLease>>,
}

impl CopyStore {
    /// A pass with this store as its source.
    pub fn pass(&self, is_last: bool) -> Outcome<CopyPass> {
        let StoreByKind::Embedded(store) = &self.maintenance.store else {
            return Err(Failure::usage("--pass needs --from embedded:DIR"));
        };
        let file = self.maintenance.data_dir.join(BACKUP_FILE);
        if is_last && file.exists() {
            return Err(Failure::failed(anyhow!(
                "the source is a backup, which lacks the latest mail; the last pass needs the data \
                 folder of the stopped service. If it is the latest state that is left, remove {}; \
                 if the service has run after it, also run cassmail store reset-uids on it",
                file.display()
            )));
        }

        let label = fs::read_to_string(file).unwrap_or_default();
        let now = ProcessClock::system().wall_micros();
        if !is_last && label.is_empty() {
            // File system snapshots and backups of older versions have no label yet.
            label_backup(&self.maintenance.data_dir, now).map_err(Failure::unavailable)?;
        }

        Ok(CopyPass {
            source: store.id(),
            as_of: UnixTime::from_micros(label.parse().unwrap_or(now)),
            is_last,
        })
    }

    /// Marks this source as moved, so that no server starts on it: new mail would never reach the
    /// target.
    pub fn retire(&self, target: &str) -> io::Result<()> {
        fs::write(self.maintenance.data_dir.join(MOVED_FILE), target)
    }

    /// Gives all folders of this source another UIDVALIDITY, when the target continues with theirs.
    pub async fn end_epoch(&self) -> StoreResult<()> {
        reset_uids(&self.maintenance.store).await
    }

    /// Ends the epoch of a snapshot that a pass has labelled, as `store backup` does for its own:
    /// clients may know later UIDs.
    pub async fn end_epoch_of_backup(&self) -> StoreResult<()> {
        let is_embedded = matches!(self.maintenance.store, StoreByKind::Embedded(_));
        if is_embedded && self.maintenance.data_dir.join(BACKUP_FILE).exists() {
            self.end_epoch().await?;
        }
        Ok(())
    }

    /// Whether a last pass from this source to the target of this name has ended, and no server has
    /// used the source since.
    pub async fn has_moved_to(&self, target: &Self, name: &str) -> Outcome<bool> {
        let moved_to = fs::read_to_string(self.maintenance.data_dir.join(MOVED_FILE));
        match &self.maintenance.store {
            StoreByKind::Embedded(source) if moved_to.is_ok_and(|moved_to| moved_to == name) => {
                has_move_ended(&*target.store, source.id())
                    .await
                    .map_err(Failure::unavailable)
            }
            _ => Ok(false),
        }
    }

    /// Fails if a server uses this target: a pass would remove the mail that the server accepts.
    pub async fn check_unused(&self) -> Outcome {
        let nodes = self
            .maintenance
            .running_nodes()
            .await
            .map_err(|reason| Failure::unavailable(anyhow!(reason)))?;

        match nodes
            .iter()
            .find(|node| !node.is_this && node.state == NodeState::Alive)
        {
            None => Ok(()),
            Some(node) => Err(Failure::failed(anyhow!(
                "the node {} runs on the target; stop all nodes there until after the last pass",
                node.id
            ))),
        }
    }

    /// Keeps scrubs and other copies away. On Cassandra, this needs all data centers.
    pub async fn lock(&mut self) -> Outcome {
        if let StoreByKind::Cassandra(store) = &self.maintenance.store {
            let lease = store.lease_for_copy().await.map_err(Failure::unavailable)?;
            self.lease = Some(tokio::sync::Mutex::new(lease));
        }
        Ok(())
    }

    /// Renews the lock, and returns when another process has taken it.
    pub async fn keep_lock(&self) -> Failure {
        /// Time between two renewals of the lease.
        const RENEWAL_INTERVAL: Duration = Duration::from_secs(20);

        let Some(lease) = &self.lease else {
            return std::future::pending().await;
        };
        loop {
            tokio::time::sleep(RENEWAL_INTERVAL).await;
            match lease.lock().await.hold().await {
                Err(taken @ LeaseError::Taken(_)) => return Failure::unavailable(taken),
                // If the cluster does not answer for long, the copy itself fails.
                Ok(()) | Err(LeaseError::Store(_)) => {}
            }
        }
    }

    /// Releases the lock and closes the store.
    pub async fn close(self) -> Outcome {
        if let Some(lease) = self.lease
            && lease.into_inner().release().await.is_err()
        {
            print::remark(
                "warning: the lock of the copy was not released; it expires within five minutes",
            );
        }
        self.store.close().await.map_err(Failure::unavailable)
    }
}

/// Opens a store for a copy. Call [`CopyStore::lock`] before it begins.
pub async fn open_for_copy(settings: &Settings) -> Outcome<CopyStore> {
    super::mail_keys::load(settings)?;
    let OpenStore {
        store, maintenance, ..
    } = open_store(settings, MissingSchema::Refuse).await?;
    Ok(CopyStore {
        store,
        maintenance,
        lease: None,
    })
}
