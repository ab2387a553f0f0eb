//! Threads for password hashes, with a limited queue.

use std::sync::Arc;

use cassmail_outbound::CpuWork;
use tokio::sync::Semaphore;

use super::PasswordError;
use crate::login::hash_pool::{HashPool, Memory};

/// Computes a few hashes at once, and lets a few more wait.
pub(super) struct HashWorkers {
    /// One permit for each hash of a login that is being computed or waits.
    pub(super) queue: Arc<Semaphore>,
    /// One permit for each hash that is being computed.
    pub(super) threads: Arc<Semaphore>,
    pool: HashPool,
}

impl HashWorkers {
    pub(super) fn start(
        threads: usize,
        queue: usize,
        cpu_work: CpuWork,
    ) -> Result<Self, PasswordError> {
        let pool = HashPool::start(threads, cpu_work);
        Ok(Self {
            queue: Arc::new(Semaphore::new(threads.saturating_add(queue))),
            threads: Arc::new(Semaphore::new(threads)),
            pool: pool.map_err(|error| PasswordError::Hash(error.to_string()))?,
        })
    }

    /// Runs a job as soon as a thread is free, however many wait: for administrators and upgrades.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Memory) -> T + Send + 'static,
    ) -> Result<T, PasswordError> {
        let thread = Arc::clone(&self.threads).acquire_owned().await;
        let computed = self.pool.compute(move |memory| {
            let _thread = thread;
            job(memory)
        });
        let failed = || PasswordError::Hash("the worker thread failed".to_owned());
        computed.await.ok_or_else(failed)
    }

    /// Runs the job of a login, unless the queue is full.
    pub(super) async fn run_queued<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Memory) -> T + Send + 'static,
    ) -> Result<T, PasswordError> {
        let queued = Arc::clone(&self.queue).try_acquire_owned();
        let queued = queued.map_err(|_| PasswordError::Overloaded)?;
        let job = move |memory: &mut Memory| {
            let _queued = queued;
            job(memory)
        };
        self.run(job).await
    }
}
