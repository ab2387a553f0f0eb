//! Checks the whole store, fixes errors, and deletes bodies without an owner. Read this file first,
//! then `maildrops.rs`.
//!
//! A scrub walks whole tables in the order of their tokens, piece by piece, at a rate that leaves
//! room for mail. On a healthy store it reads little: keys and listing rows, no bodies. Only what
//! looks wrong is read again, at ALL.
//!
//! | walk | looks for | file |
//! |---|---|---|
//! | heal (if asked) | what a data center has missed: reads all tables everywhere | `healing.rs` |
//! | maildrops | unlisted buckets, rows without body, bodies without row | `maildrops.rs` |
//! | with the above | cached summaries without a row | `summaries.rs` |
//! | directories | buckets to retire, removals to finish | `directories.rs` |
//! | bodies | chunks whose owners are gone, chunks without a first one | `bodies.rs` |
//! | addresses, names | names that are not listed, or listed and not in use | `names.rs` |
//! | with the above | targets that their index lacks, or that only it has | `targets.rs` |
//! | queue | mail for other servers that no node sends | `queue.rs` |
//!
//! The rules, which no walk breaks:
//!
//! * Nothing is inferred from absence, but by reads at ALL, in two passes an hour or a day apart
//!   (`suspects.rs`); what an earlier scrub has found counts as the first pass.
//! * A piece of a walk is first checked and then acted on. One that is too much for a node is
//!   checked in parts. Once a read has failed for good, nothing is deleted any more in this run:
//!   what it would have shown is not known.
//! * Before anything is deleted, the scrub checks whether a copy or another scrub has begun
//!   (`job_lease.rs` of the crate).
//! * Deletions have the timestamp of just after what they delete, as always, so they
//!   cannot hit anything that is written later.
//! * A dry run writes nothing at all, not even its position or what it suspects.
//! * Mail is never deleted, except that of accounts whose removal was acknowledged. A message whose
//!   body is lost stays listed and is reported.

mod bodies;
mod directories;
mod folders;
mod healing;
mod key_counts;
mod maildrops;
mod names;
mod position;
mod queue;
mod report;
mod summaries;
mod suspects;
mod targets;

use std::fmt;
use std::num::NonZeroU32;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_store::{ErrorKind, Reason, StoreError, StoreResult};
use futures_util::future::BoxFuture;

use crate::cassandra::Core;
use crate::cluster::connection::Connection;
use crate::cluster::driver::Driver;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange, Deadline};
use crate::cluster::slices::{MAX_TOKEN, Slice, SliceSize, Span};
use crate::error::{OpenError, Verb};
use crate::job_lease::{ExclusiveJob, JobLease, Taken};
use crate::replicas::incomplete::IncompleteCenter;
use crate::statements::Cql;
use healing::HealedTable;
pub use position::LastScrub;
use position::ScrubPosition;
pub(crate) use position::{KEY, healed_since, read_last};
pub use report::{Count, Finding, Meaning, ScrubEnd, ScrubReport};
use scylla::deserialize::row::DeserializeRow;

const SCRUB: Verb = "scrub";

/// At most this many checks run at once.
const MAX_CONCURRENT_CHECKS: usize = 8;

/// A run gives up after more than this many failed reads.
const MAX_FAILURES: u32 = 50;

/// What a scrub does with what it finds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Effect {
    /// Fixes errors and deletes.
    #[default]
    Fix,
    /// Changes nothing at all, and says what it would do.
    DryRun,
}

/// How closely bodies are checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Bodies {
    /// The bodies have to exist.
    #[default]
    Present,
    /// The bodies are read, and have to be what was written.
    Verified,
}

/// Whether whole tables are repaired into a data center that was away.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Heal {
    /// Hints, repair and the nodes themselves do that.
    #[default]
    Nothing,
    /// Everything is read at a quorum in every data center, which repairs it.
    AllTables,
}

/// Where a scrub begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Begin {
    /// Where one with the same options was interrupted, or else at the start.
    #[default]
    WhereLeft,
    /// Where one with the same options was interrupted, and nowhere else.
    Resume,
    /// At the start.
    Restart,
}

/// How a scrub is done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Options {
    /// What it does with what it finds.
    pub effect: Effect,
    /// How closely it looks at bodies.
    pub bodies: Bodies,
    /// Whether it heals first.
    pub heal: Heal,
    /// Where it begins. A dry run always begins at the start.
    pub begin: Begin,
    /// At most this many rows and requests a second, together.
    pub rate: NonZeroU32,
}

impl Default for Options {
    fn default() -> Self {
        const DEFAULT_RATE: u32 = 2000;
        Self {
            effect: Effect::default(),
            bodies: Bodies::default(),
            heal: Heal::default(),
            begin: Begin::default(),
            rate: NonZeroU32::MIN.saturating_add(DEFAULT_RATE - 1),
        }
    }
}

/// How far a scrub has come.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Progress {
    /// In which walk it is.
    pub walk: &'static str,
    /// How much of all walks is done, from 0 to 1.
    pub done: f64,
    /// How many rows and requests it took so far.
    pub cost: u64,
}

/// Why a scrub could not begin or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum ScrubError {
    /// Another job has the store.
    #[error(
        "a {0} is already running on this store; if it crashed, its lock expires within five \
         minutes"
    )]
    Taken(String),
    /// There is no interrupted scrub to resume.
    #[error("there is no interrupted scrub with these options; start a new one without --resume")]
    NothingToResume,
    /// The replication has changed, and is not confirmed yet.
    #[error("a scrub has to wait: {0}. {remedy}", remedy = .0.remedy)]
    Incomplete(IncompleteCenter),
    /// The store failed.
    #[error("the scrub failed")]
    Store(#[from] StoreError),
}

impl From<Taken> for ScrubError {
    fn from(Taken(job): Taken) -> Self {
        Self::Taken(job)
    }
}

/// A connection for scrubs, separate from those of the servers, which need not run.
pub struct Scrub {
    core: Arc<Core>,
}

impl Scrub {
    /// Connects. Running nodes of cassmail do not notice it.
    pub async fn open(options: &crate::Options) -> Result<Self, OpenError> {
        Self::open_on(Driver::open(options).await?, options).await
    }

    /// Prepares scrubs on any connection, such as that of a simulation.
    pub async fn open_on(
        connection: Arc<dyn Connection>,
        options: &crate::Options,
    ) -> Result<Self, OpenError> {
        let core = Core::connect(connection, options).await?;
        Ok(Self { core })
    }

    /// Runs a scrub, and reports its progress regularly; `progress` may stop it, and the next one
    /// goes on there.
    ///
    /// The future is boxed, so that it is compiled here, and not in the unoptimized command line.
    pub fn run<'a>(
        &'a self,
        options: Options,
        progress: &'a mut (dyn FnMut(Progress) -> ControlFlow<()> + Send),
    ) -> BoxFuture<'a, Result<ScrubReport, ScrubError>> {
        Box::pin(async move {
            let mut run = Run::begin(&self.core, options).await?;
            let done = run.walk_all(progress).await;
            run.release().await;
            done?;
            Ok(run.report)
        })
    }

    /// Waits for what is under way, and ends the connection.
    pub async fn close(self) {
        let in_flight = &self.core.session.in_flight;
        in_flight.close();
        in_flight.until_idle().await;
    }
}

/// One walk over one table, or two that go together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TableWalk {
    Heal(HealedTable),
    Maildrops,
    Directories,
    Bodies,
    Addresses,
    Names,
    Queue,
}

impl TableWalk {
    fn all(options: Options) -> Vec<Self> {
        let heal = match options.heal {
            Heal::Nothing => &[][..],
            Heal::AllTables => HealedTable::ALL,
        };
        let heal = heal.iter().map(|&table| Self::Heal(table));
        let checks = [
            Self::Maildrops,
            Self::Directories,
            Self::Bodies,
            Self::Addresses,
            Self::Names,
            Self::Queue,
        ];
        heal.chain(checks).collect()
    }

    fn name(self) -> &'static str {
        match self {
            Self::Heal(table) => table.name(),
            Self::Maildrops => "maildrops",
            Self::Directories => "directories",
            Self::Bodies => "bodies",
            Self::Addresses => "addresses",
            Self::Names => "names",
            Self::Queue => "queue",
        }
    }
}

/// A scrub under way.
struct Run<'a> {
    core: &'a Arc<Core>,
    options: Options,
    /// None in a dry run.
    lease: Option<JobLease>,
    walks: Vec<TableWalk>,
    position: ScrubPosition,
    report: ScrubReport,
    /// Reads that failed in this run.
    failures: u32,
    /// Rows that were read.
    rows: u64,
}

/// Whether to go on.
type WalkResult = Result<ControlFlow<()>, ScrubError>;

impl<'a> Run<'a> {
    async fn begin(core: &'a Arc<Core>, options: Options) -> Result<Self, ScrubError> {
        let _guard = core.session.enter(SCRUB)?;
        let lease = match options.effect {
            Effect::DryRun => None,
            Effect::Fix => Some(core.lease(ExclusiveJob::Scrub, random()?).await??),
        };
        let mut run = Self {
            core,
            options,
            lease,
            walks: TableWalk::all(options),
            position: ScrubPosition::default(),
            report: ScrubReport::default(),
            failures: 0,
            rows: 0,
        };
        if let Err(error) = run.find_begin().await {
            run.release().await;
            return Err(error);
        }
        Ok(run)
    }

    /// A failure must not hide the report of what was deleted. The lease expires by itself.
    async fn release(&mut self) {
        if let Some(lease) = self.lease.take()
            && let Err(error) = lease.release().await
        {
            let text = "lock of the scrub not released, it expires within five minutes";
            tracing::warn!(event = crate::MAINTAINED, ?error, "{text}");
        }
    }

    async fn walk_all(
        &mut self,
        progress: &mut (dyn FnMut(Progress) -> ControlFlow<()> + Send),
    ) -> Result<(), ScrubError> {
        while let Some(&walk) = self.walks.get(self.position.walk) {
            let went = self.walk(walk, progress).await?;
            if went.is_break() {
                return Ok(());
            }
            self.position.next_walk();
            self.save().await?;
        }
        self.save_key_counts().await;
        self.report.end = ScrubEnd::Finished;
        Ok(())
    }

    /// Continues a walk to its end, unless it has to stop or too many reads fail.
    async fn walk(
        &mut self,
        walk: TableWalk,
        progress: &mut (dyn FnMut(Progress) -> ControlFlow<()> + Send),
    ) -> WalkResult {
        let mut span = Span::default();
        let mut from = self.position.token;
        while from != MAX_TOKEN {
            if let Some(lease) = &mut self.lease {
                lease.hold().await??;
            }
            self.check_replicas()?;
            let began = self.core.clock().now();
            let to = span.end(from);
            let before = self.requests();
            match self.step(walk, from, to).await {
                Ok(end) => {
                    from = end;
                    self.position.token = end;
                    span.widen();
                }
                Err(ScrubError::Store(error)) => {
                    // A range that cannot be read as a whole may be read in parts.
                    if span.narrow().is_break() {
                        self.failed(&error);
                        // The position stays until something behind it was read: when a data center
                        // is away, the next scrub goes on here.
                        from = to;
                    }
                }
                Err(error) => return Err(error),
            }
            // Before it gives up; otherwise the next run would end at the same place.
            self.save().await?;
            if self.failures > MAX_FAILURES {
                self.report.end = ScrubEnd::GaveUp;
                return Ok(ControlFlow::Break(()));
            }
            if progress(self.progress(walk)).is_break() {
                return Ok(ControlFlow::Break(()));
            }
            let cost = self.requests() - before;
            self.rest(began, cost).await;
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Does one piece of a walk; returns how far it went.
    async fn step(&mut self, walk: TableWalk, from: i64, to: i64) -> Result<i64, ScrubError> {
        match walk {
            TableWalk::Heal(table) => self.heal(table, from, to).await,
            TableWalk::Maildrops => self.maildrops(from, to).await,
            TableWalk::Directories => self.directories(from, to).await,
            TableWalk::Bodies => self.bodies(from, to).await,
            TableWalk::Addresses => self.addresses(from, to).await,
            TableWalk::Names => self.names(from, to).await,
            TableWalk::Queue => self.queue(from, to).await,
        }
    }

    fn progress(&self, walk: TableWalk) -> Progress {
        Progress {
            walk: walk.name(),
            done: self.position.part_of(self.walks.len()),
            cost: self.requests(),
        }
    }

    /// How many rows come in one piece: a few seconds' worth.
    fn piece(&self) -> i32 {
        const SECONDS_PER_PIECE: u32 = 5;
        const MAX_ROWS_PER_PIECE: u32 = 2000;
        let rows = self
            .options
            .rate
            .get()
            .saturating_mul(SECONDS_PER_PIECE)
            .min(MAX_ROWS_PER_PIECE);
        i32::try_from(rows).unwrap_or(i32::MAX)
    }

    /// Requests and rows so far.
    fn requests(&self) -> u64 {
        let sent = self.core.session.requests().map(|(_, count)| count);
        sent.sum::<u64>() + self.rows
    }

    /// Reads about as many rows as one piece has, and only whole partitions.
    async fn slice<R>(
        &mut self,
        cql: Cql,
        range: (i64, i64),
        token: impl Fn(&R) -> i64,
    ) -> StoreResult<Slice<R>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        self.slice_of((self.piece(), self.piece()), cql, range, token)
            .await
    }

    /// Reads about this number of rows, in pages of this size. They cost as much as requests.
    async fn slice_of<R>(
        &mut self,
        (rows, page): (i32, i32),
        cql: Cql,
        range: (i64, i64),
        token: impl Fn(&R) -> i64,
    ) -> StoreResult<Slice<R>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        let (session, size) = (&self.core.session, SliceSize { rows, page });
        let slice = session.read_slice(SCRUB, cql, size, range, token).await?;
        self.rows += u64::try_from(slice.cost).unwrap_or(u64::MAX);
        Ok(slice)
    }

    /// Waits until `cost` is within the allowed rate.
    async fn rest(&self, began: Moment, cost: u64) {
        let due = Duration::from_secs(1).mul_f64(
            f64::from(u32::try_from(cost).unwrap_or(u32::MAX)) / f64::from(self.options.rate.get()),
        );
        let spent = self.core.clock().now().since(began);
        let left = due.saturating_sub(spent);
        if !left.is_zero() {
            self.core.clock().sleep(left).await;
        }
    }

    /// A read failed: from now on nothing is deleted in this run.
    fn failed(&mut self, error: &StoreError) {
        self.failures += 1;
        if let Some(TableWalk::Heal(_)) = self.walks.get(self.position.walk) {
            self.position.heals_since = None;
        }
        self.report.add(Count::FailedReads, 1);
        tracing::warn!(?error, "scrub could not read, counted as failed read");
    }

    /// Returns the results of checks that succeeded, and counts those that failed.
    fn succeeded<T>(&mut self, checks: Vec<StoreResult<T>>) -> Vec<T> {
        let mut results = Vec::with_capacity(checks.len());
        for check in checks {
            match check {
                Ok(result) => results.push(result),
                Err(error) => self.failed(&error),
            }
        }
        results
    }

    fn may_fix(&self) -> bool {
        self.options.effect == Effect::Fix
    }

    /// Asked before every deletion of a piece; a copy that has begun ends the scrub.
    async fn may_delete(&mut self) -> Result<bool, ScrubError> {
        if !self.may_fix() || self.failures > 0 {
            return Ok(false);
        }
        match &mut self.lease {
            Some(lease) => lease.hold().await??,
            None => return Ok(false),
        }
        self.check_replicas()?;
        Ok(true)
    }

    /// A scrub judges by the rows that it does not find, so it needs complete replicas.
    fn check_replicas(&self) -> Result<(), ScrubError> {
        match self.core.session.replicas.incomplete().pop() {
            Some(center) => Err(ScrubError::Incomplete(center)),
            None => Ok(()),
        }
    }

    fn deadline(&self) -> Deadline {
        self.core.session.deadline(CHANGE_TIMEOUT)
    }

    /// Makes a change in every data center or not at all; returns whether it was acknowledged.
    async fn change(&mut self, change: CqlChange) -> bool {
        let deadline = self.deadline();
        let session = &self.core.session;
        let fallback = crate::heal::breaker::Fallback::Refused;
        let done = session.change_or_fall_back(fallback, SCRUB, deadline, change);
        let done = done.await.map(drop);
        self.done(&done)
    }

    /// Counts a change that failed; returns whether it succeeded.
    fn done(&mut self, done: &StoreResult<()>) -> bool {
        if let Err(error) = done {
            self.report.add(Count::FailedChanges, 1);
            tracing::warn!(
                ?error,
                "scrub could not fix an error, counted as failed change"
            );
        }
        done.is_ok()
    }
}

/// The random part of the key of a lease.
fn random() -> StoreResult<uuid::Uuid> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| {
        StoreError::caused(ErrorKind::Unavailable(Reason::Engine), SCRUB, error)
    })?;
    Ok(uuid::Builder::from_random_bytes(bytes).into_uuid())
}

impl fmt::Debug for Scrub {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scrub").finish_non_exhaustive()
    }
}
