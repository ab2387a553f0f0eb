//! Threads for password hashes, with a limited queue.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, Moment};
use cassmail_outbound::CpuWork;
use cassmail_wire::Source;
use tokio::sync::Semaphore;

use super::PasswordError;
use crate::login::hash_pool::{HashPool, Memory};
use crate::login::turns::Turns;

/// A login waits for a worker at most this long. Most clients wait for a minute, and many ask their
/// user for the password after any refusal.
pub(super) const MAX_WAIT: Duration = Duration::from_secs(30);

/// The client of a login, which waits for the check of its password.
#[derive(Clone)]
pub(crate) struct WaitingClient {
    source: Source,
    clock: Arc<dyn Clock>,
    since: Moment,
}

impl WaitingClient {
    /// A client that begins to wait now.
    pub(crate) fn new(source: Source, clock: &Arc<dyn Clock>) -> Self {
        Self {
            source,
            clock: Arc::clone(clock),
            since: clock.now(),
        }
    }
}

/// Computes a few hashes at once, and lets more wait.
pub(super) struct HashWorkers {
    /// One permit for each hash of a login that is being computed or waits.
    pub(super) queue: Arc<Semaphore>,
    /// One permit for each hash that is being computed.
    pub(super) threads: Arc<Semaphore>,
    /// Sources take turns, so that guessers delay others by a few hashes each.
    sources: Turns<Source>,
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
            sources: Turns::new(threads),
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

    /// Runs the job of a login, unless the queue is full or its client has waited for too long.
    ///
    /// The wait needs no timer: late jobs take no time, so a job is never much later than those
    /// before it.
    pub(super) async fn run_queued<T: Send + 'static>(
        &self,
        client: &WaitingClient,
        job: impl FnOnce(&mut Memory) -> T + Send + 'static,
    ) -> Result<T, PasswordError> {
        let queued = Arc::clone(&self.queue).try_acquire_owned();
        let queued = queued.map_err(|_| PasswordError::Overloaded)?;
        let _turn = self.sources.wait(&client.source).await;
        let client = client.clone();
        let job = move |memory: &mut Memory| {
            let _queued = queued;
            (client.clock.now().since(client.since) < MAX_WAIT).then(|| job(memory))
        };
        self.run(job).await?.ok_or(PasswordError::Overloaded)
    }
}
