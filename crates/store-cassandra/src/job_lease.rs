//! Lets only one scrub or copy use the store at a time.
//!
//! A scrub deletes bodies without an owner, and a copy writes bodies before their owners; two
//! scrubs would store two positions. So each job writes a row of its own into the table of facts
//! and then looks whether there is another one: of two that begin at once at least one sees the
//! other, and gives way. A row expires after some minutes and is written again meanwhile, so the
//! lease of a dead process does not last long. Every row has a key of its own, so that no clock is
//! compared with another.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_store::StoreResult;
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::rows::{Micros, bigint, row};
use crate::statements::Cql;

const LEASE: Verb = "lock the store for a job";

/// What the keys of all leases begin with.
const PREFIX: &str = "claim/";

/// A lease that is not written again expires after this many seconds.
const LEASE_TTL: i32 = 300;

/// Time between two writes of a lease.
const RENEWAL_INTERVAL: Duration = Duration::from_mins(1);

/// A job that needs the store for itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ExclusiveJob {
    Scrub,
    Copy,
}

impl ExclusiveJob {
    fn name(self) -> &'static str {
        match self {
            Self::Scrub => "scrub",
            Self::Copy => "copy",
        }
    }
}

/// Another job has the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Taken(pub(crate) String);

/// Holds the store for a job until it is dropped, and some minutes longer if it is not released.
pub(crate) struct JobLease {
    core: Arc<Core>,
    job: ExclusiveJob,
    key: String,
    written: Moment,
    at: Micros,
}

impl Core {
    /// Leases the store for a job, unless another job has it.
    pub(crate) async fn lease(
        self: &Arc<Self>,
        job: ExclusiveJob,
        random: Uuid,
    ) -> StoreResult<Result<JobLease, Taken>> {
        let mut lease = JobLease {
            core: Arc::clone(self),
            job,
            key: format!("{PREFIX}{}/{random}", job.name()),
            written: Moment::default(),
            at: Micros(0),
        };
        lease.write().await?;
        match lease.others().await? {
            None => Ok(Ok(lease)),
            Some(taken) => {
                lease.release().await?;
                Ok(Err(taken))
            }
        }
    }
}

impl JobLease {
    /// Renews the lease, and says whether another job has leased the store meanwhile. Call it
    /// before every step that would harm the other job.
    pub(crate) async fn hold(&mut self) -> StoreResult<Result<(), Taken>> {
        let now = self.core.clock().now();
        if now.since(self.written) >= RENEWAL_INTERVAL {
            self.write().await?;
        }
        Ok(self.others().await?.map_or(Ok(()), Err))
    }

    async fn write(&mut self) -> StoreResult<()> {
        let now = self.core.clock().now();
        let wall = Micros(bigint(self.core.clock().wall().as_micros()));
        self.at = wall.max(self.at.plus(1));
        let row = row![&*self.key, self.job.name(), self.at, LEASE_TTL];
        self.change(Cql::PutLease, row).await?;
        self.written = now;
        Ok(())
    }

    async fn others(&self) -> StoreResult<Option<Taken>> {
        type FactCells = (String, Option<String>);
        let session = &self.core.session;
        let facts = session
            .read::<FactCells>(LEASE, Cql::ReadFacts, row![])
            .await?;
        let leases = facts.into_iter().filter(|(key, _)| key.starts_with(PREFIX));
        let mut others = leases.filter(|(key, _)| *key != self.key);
        Ok(others.find_map(|(_, job)| job).map(Taken))
    }

    pub(crate) async fn release(self) -> StoreResult<()> {
        self.change(Cql::DropLease, row![self.at.plus(1), &*self.key])
            .await
    }

    async fn change(&self, cql: Cql, row: crate::rows::BoundRow) -> StoreResult<()> {
        let session = &self.core.session;
        let deadline = session.deadline(CHANGE_TIMEOUT);
        let change = vec![(cql, row)];
        let done = session.change_or_fall_back(Fallback::Refused, LEASE, deadline, change);
        done.await.map(drop)
    }
}
