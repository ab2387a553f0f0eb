//! Keeps scrubs and other copies away from a store that a copy reads or writes: a scrub would
//! delete bodies whose owners are still to come.

use cassmail_store::{ErrorKind, Reason, StoreError, StoreResult};

use crate::Cassandra;
use crate::job_lease::{ExclusiveJob, JobLease, Taken};

/// No scrub and no other copy works on the store as long as this is held.
pub struct CopyLease(JobLease);

/// A copy may not begin, or may not go on.
#[derive(Debug, thiserror::Error)]
pub enum LeaseError {
    /// Another job has the store.
    #[error(
        "a {0} is already running on this store; if it crashed, its lock expires within five \
         minutes"
    )]
    Taken(String),
    /// The store failed.
    #[error("the lock of the copy could not be renewed")]
    Store(#[from] StoreError),
}

impl From<Taken> for LeaseError {
    fn from(Taken(job): Taken) -> Self {
        Self::Taken(job)
    }
}

impl Cassandra {
    /// Leases the store for a copy, unless a scrub or another copy has it.
    ///
    /// From then on the store needs all data centers: a copy ends before it could heal one.
    pub async fn lease_for_copy(&self) -> Result<CopyLease, LeaseError> {
        let lease = self.core.lease(ExclusiveJob::Copy, random()?).await??;
        self.core.session.require_all_centers();
        Ok(CopyLease(lease))
    }
}

impl CopyLease {
    /// Renews the lease, and says whether another job has leased the store. Call it at least every
    /// minute.
    pub async fn hold(&mut self) -> Result<(), LeaseError> {
        Ok(self.0.hold().await??)
    }

    /// Lets other jobs use the store.
    pub async fn release(self) -> StoreResult<()> {
        self.0.release().await
    }
}

fn random() -> StoreResult<uuid::Uuid> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| {
        let engine = ErrorKind::Unavailable(Reason::Engine);
        StoreError::caused(engine, "get random numbers", error)
    })?;
    Ok(uuid::Builder::from_random_bytes(bytes).into_uuid())
}
