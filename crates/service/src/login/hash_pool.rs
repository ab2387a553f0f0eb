//! The thread pool that computes password hashes: a few fixed threads that reuse their memory.
//!
//! A hash needs about 19 MiB. If that were allocated and freed each time, in changing threads, the
//! allocator would end up holding hundreds of megabytes, and each allocation would cost thousands
//! of page faults. So the memory is kept while logins come, and freed when there was no hash for a
//! while: most logins need none.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::Duration;
use std::{io, thread};

use cassmail_outbound::CpuWork;
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// The memory of a hash. The next hash uses it again.
pub(crate) type Memory = Vec<argon2::Block>;

type HashJob = Box<dyn FnOnce(&mut Memory) + Send>;

/// A few threads that end when this is dropped.
#[derive(Debug)]
pub(crate) struct HashPool {
    /// None if hashes are computed in place, without threads.
    jobs: Option<SyncSender<HashJob>>,
}

/// What the threads share.
struct PoolState {
    receiver: Mutex<Receiver<HashJob>>,
    /// Memory that no hash uses now.
    spare: Mutex<Vec<Memory>>,
    kept_for: Duration,
}

/// How long memory is kept when no hash needs it.
const IDLE_MEMORY_TTL: Duration = Duration::from_secs(10);

impl HashPool {
    /// Starts this many threads, unless hashes are computed in place.
    ///
    /// # Errors
    /// The system has no more threads.
    pub(crate) fn start(threads: usize, cpu_work: CpuWork) -> io::Result<Self> {
        match cpu_work {
            CpuWork::OffThread => Self::start_keeping(threads, IDLE_MEMORY_TTL),
            CpuWork::InPlace => Ok(Self { jobs: None }),
        }
    }

    fn start_keeping(threads: usize, kept_for: Duration) -> io::Result<Self> {
        let threads = threads.max(1);
        let (jobs, receiver) = sync_channel(threads);
        let state = Arc::new(PoolState {
            receiver: Mutex::new(receiver),
            spare: Mutex::default(),
            kept_for,
        });
        for _ in 0..threads {
            let state = Arc::clone(&state);
            let builder = thread::Builder::new().name("password-hash".to_owned());
            builder.spawn(move || work(&state))?;
        }
        Ok(Self { jobs: Some(jobs) })
    }

    /// Runs a job in one of the threads; returns none if it panicked. Callers make sure that at
    /// most as many jobs run at once as there are threads, so this never blocks.
    ///
    /// Cancel safe: a job that has begun runs to its end, and its result is dropped.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Memory) -> T + Send + 'static,
    ) -> Option<T> {
        let Some(jobs) = &self.jobs else {
            return Some(job(&mut Memory::new()));
        };
        let (answer, computed) = oneshot::channel();
        let job: HashJob = Box::new(move |memory| drop(answer.send(job(memory))));
        jobs.try_send(job).ok()?;
        computed.await.ok()
    }
}

fn work(state: &PoolState) {
    loop {
        let next = state.receiver.lock().recv_timeout(state.kept_for);
        match next {
            Ok(job) => {
                let mut memory = state.spare.lock().pop().unwrap_or_default();
                // The caller sees that there is no answer; the thread goes on with other jobs.
                let _ = catch_unwind(AssertUnwindSafe(|| job(&mut memory)));
                state.spare.lock().push(memory);
            }
            Err(RecvTimeoutError::Timeout) => state.spare.lock().clear(),
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn after_a_panic_the_next_hash_is_computed() {
        let pool = HashPool::start(1, CpuWork::OffThread).unwrap();
        let panicked = pool.compute(|_| assert_eq!(1, 2)).await;
        assert_eq!(panicked, None);
        assert_eq!(pool.compute(|_| 7).await, Some(7));
    }

    #[tokio::test]
    async fn a_hash_in_place_is_computed_by_the_calling_thread() {
        let pool = HashPool::start(1, CpuWork::InPlace).unwrap();
        let computed_by = pool.compute(|_| thread::current().id()).await;
        assert_eq!(computed_by, Some(thread::current().id()));
    }

    async fn blocks(pool: &HashPool) -> usize {
        let job = |memory: &mut Memory| {
            let before = memory.len();
            memory.resize(8, argon2::Block::new());
            before
        };
        pool.compute(job).await.unwrap()
    }

    #[tokio::test]
    async fn hashing_reuses_its_memory_blocks() {
        let pool = HashPool::start(1, CpuWork::OffThread).unwrap();
        assert_eq!(blocks(&pool).await, 0);
        assert_eq!(blocks(&pool).await, 8);
    }

    #[tokio::test]
    async fn unused_memory_is_freed() {
        let pool = HashPool::start_keeping(1, Duration::from_millis(1)).unwrap();
        blocks(&pool).await;
        for _ in 0..10_000 {
            tokio::task::yield_now().await;
            thread::sleep(Duration::from_millis(2));
            if blocks(&pool).await == 0 {
                return;
            }
        }
        panic!("it is kept");
    }
}
