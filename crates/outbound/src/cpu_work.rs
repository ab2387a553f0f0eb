//! Chooses the thread for work that keeps a processor busy: password hashes and signatures.

use tokio::task::JoinError;

/// Where work runs that takes milliseconds or more of processor time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum CpuWork {
    /// On other threads than those that serve connections.
    #[default]
    OffThread,
    /// In the task that needs the result. A simulation needs this, since it can repeat only what
    /// happens in one thread.
    InPlace,
}

impl CpuWork {
    /// Runs `work`. Fails if its thread panics, or if the process ends.
    pub(crate) async fn run<T: Send + 'static>(
        self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        match self {
            Self::OffThread => tokio::task::spawn_blocking(work).await,
            Self::InPlace => Ok(work()),
        }
    }
}
