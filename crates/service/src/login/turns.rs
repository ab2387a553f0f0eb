//! Limits the jobs of each domain or source in a queue that all share, so that they take turns.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A semaphore for each key that has a job.
pub(super) struct Turns<K> {
    jobs_per_key: usize,
    semaphores: Mutex<HashMap<K, Weak<Semaphore>>>,
}

impl<K: Eq + Hash + Clone> Turns<K> {
    pub(super) fn new(jobs_per_key: usize) -> Self {
        Self {
            jobs_per_key,
            semaphores: Mutex::default(),
        }
    }

    /// Waits until enough earlier jobs of this key have dropped their permits.
    pub(super) async fn wait(&self, key: &K) -> Option<OwnedSemaphorePermit> {
        self.semaphore_of(key).acquire_owned().await.ok()
    }

    fn semaphore_of(&self, key: &K) -> Arc<Semaphore> {
        let mut semaphores = self.semaphores.lock();
        if let Some(semaphore) = semaphores.get(key).and_then(Weak::upgrade) {
            return semaphore;
        }
        // Only instead of growing, so that a job takes constant time on average.
        if semaphores.len() == semaphores.capacity() {
            semaphores.retain(|_, semaphore| semaphore.strong_count() > 0);
            let in_use = semaphores.len();
            semaphores.reserve(in_use);
        }
        let semaphore = Arc::new(Semaphore::new(self.jobs_per_key));
        semaphores.insert(key.clone(), Arc::downgrade(&semaphore));
        semaphore
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn a_key_waits_for_its_own_jobs_only() {
        let turns = Turns::new(1);
        let turn = |key: char| turns.wait(&key).now_or_never();
        let first = turn('a');
        assert!(first.is_some() && turn('a').is_none() && turn('b').is_some());
        drop(first);
        assert!(turn('a').is_some());
    }

    #[test]
    fn keys_without_a_job_are_forgotten() {
        let turns = Turns::new(1);
        for key in 0..1000 {
            assert!(turns.wait(&key).now_or_never().is_some());
        }
        assert!(turns.semaphores.lock().len() < 10);
    }
}
