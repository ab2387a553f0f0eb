//! Locks for resources: changes of one resource run one after the other in this process, so that it
//! cannot change after the check of If-Match.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use tokio::sync::{Mutex, MutexGuard};

/// The locks for all resources. Two resources may share one.
pub(crate) struct ResourceLocks(Vec<Mutex<()>>);

impl ResourceLocks {
    pub(crate) fn new() -> Self {
        const LOCK_COUNT: usize = 64;
        Self((0..LOCK_COUNT).map(|_| Mutex::new(())).collect())
    }

    /// Waits for the lock of the resource with this name.
    pub(crate) async fn lock(&self, name: &str) -> MutexGuard<'_, ()> {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(name);
        let index = usize::try_from(hash).unwrap_or_default() % self.0.len();
        self.0[index].lock().await
    }
}
