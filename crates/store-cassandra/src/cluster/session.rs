//! The session with Cassandra: prepares, counts, limits and sends statements.
//!
//! Every request runs in a task of its own, so that a caller who goes away does not leave a request
//! half way in the driver (which would close the connection after a thousand of them), and so that
//! closing can wait for all that was sent. A caller waits no longer than its peer does: a request
//! that is still under way then goes on by itself, and counts as uncertain.

use std::collections::{BTreeSet, HashMap};
use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cassmail_store::{ErrorKind, Reason, StoreError, StoreResult, Timeout};
use futures_util::future::{Either, select, try_join_all};
use scylla::client::PoolSize;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::cluster::ClusterState;
use scylla::cluster::metadata::Strategy;
use scylla::deserialize::row::DeserializeRow;
use scylla::errors::{ExecutionError, PrepareError, RequestAttemptError};
use scylla::response::query_result::QueryResult;
use scylla::response::{PagingState, PagingStateResponse};
use scylla::statement::batch::{Batch, BatchType};
use scylla::statement::prepared::PreparedStatement;
use tokio::sync::OwnedSemaphorePermit;

use crate::cluster::availability::Availability;
use crate::cluster::backoff::{Backoff, Jitter};
use crate::cluster::commit_logs::CommitLogs;
use crate::cluster::in_flight::{InFlight, InFlightGuard};
use crate::cluster::profiles::{Profile, Profiles};
use crate::cluster::request_limit::RequestLimit;
use crate::error::{
    AttemptError, OpenError, Verb, Verdict, closing, failed_read, unexpected_answer,
};
use crate::heal::breaker::Breaker;
use crate::rows::BoundRow;
use crate::schema::{self, checked_keyspace};
use crate::statements::Cql;
use crate::{Clock, Options};

/// Rows in a page.
const PAGE: i32 = 1000;

/// Pause before a failed request is tried again: the first one, then doubled up to the longest.
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// A further attempt gets at least this much time: one that is abandoned at once would only turn a
/// certain failure into an uncertain one.
const LEAST: Duration = Duration::from_secs(1);

/// Time between two keepalive requests on a connection.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(2);

/// A node that does not answer one within this time counts as gone, and others are asked.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(3);

/// Time limit of a read, all its attempts together. A range gets what a node may take for it, and a
/// little more.
const READ_TIMEOUT: Timeout = Timeout(Duration::from_secs(10));
const RANGE_TIMEOUT: Timeout = Timeout(Duration::from_secs(12));

/// Time limit for the permit of a read, before the limits above begin. It is long: the read belongs
/// to work that was already admitted, for which the peer waits.
const PERMIT_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

/// Time limit of a change if the caller has none from its peer.
pub(crate) const CHANGE_TIMEOUT: Timeout = Timeout(Duration::from_secs(20));

pub(crate) struct CqlSession {
    driver: Session,
    keyspace: String,
    prepared: Vec<PreparedStatement>,
    profiles: Profiles,
    request_limit: RequestLimit,
    jitter: Jitter,
    availability: Availability,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) in_flight: Arc<InFlight>,
    /// Requests sent, one counter for each statement.
    sent: Vec<AtomicU64>,
    pub(crate) breaker: Breaker,
    pub(crate) commit_logs: CommitLogs,
}

/// Statements that are sent as one request: several are a batch, all of one partition.
pub(crate) type CqlChange = Vec<(Cql, BoundRow)>;

/// The time on the monotonic clock after which work is given up.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Deadline(pub(crate) Duration);

impl CqlSession {
    /// Connects, checks the schema, prepares all statements, and checks the commit logs.
    pub(crate) async fn open(options: &Options) -> Result<Arc<Self>, OpenError> {
        checked_keyspace(&options.keyspace)?;
        let driver = connect(options).await?;
        check_replicas(&driver, options)?;
        // First, since statements may use tables that an older schema does not have.
        schema::check(&driver, options).await?;
        let prepared = prepare(&driver, options).await?;
        let seed = getrandom::u64().map_err(OpenError::other("get random numbers"))?;
        let session = Self {
            driver,
            keyspace: options.keyspace.clone(),
            prepared,
            profiles: Profiles::new(options),
            request_limit: RequestLimit::new(options.in_flight),
            jitter: Jitter::new(seed),
            availability: Availability::default(),
            clock: Arc::clone(&options.clock),
            in_flight: Arc::default(),
            sent: Cql::ALL.iter().map(|_| AtomicU64::new(0)).collect(),
            breaker: Breaker::default(),
            commit_logs: CommitLogs::new(options),
        };
        let session = Arc::new(session);
        session.check_commit_logs().await?;
        session.watch_commit_logs();
        Ok(session)
    }

    /// Admits an operation; it may be finished when the store is closed meanwhile.
    pub(crate) fn enter(&self, verb: Verb) -> StoreResult<InFlightGuard> {
        self.in_flight.enter().ok_or_else(|| closing(verb))
    }

    pub(crate) fn driver(&self) -> &Session {
        &self.driver
    }

    pub(crate) fn keyspace(&self) -> &str {
        &self.keyspace
    }

    /// As [`CqlSession::enter`], for what a peer can try again later: refused while too many
    /// requests wait.
    pub(crate) fn enter_limited(&self, verb: Verb) -> StoreResult<InFlightGuard> {
        if self.request_limit.is_crowded() {
            let kind = ErrorKind::Unavailable(Reason::Overloaded);
            return Err(StoreError::new(kind, verb));
        }
        self.enter(verb)
    }

    /// Whether Cassandra has not answered in this data center for a while.
    pub(crate) fn is_silent(&self) -> bool {
        self.availability.is_silent()
    }

    pub(crate) fn deadline(&self, timeout: Timeout) -> Deadline {
        Deadline(self.clock.elapsed().saturating_add(timeout.0))
    }

    /// How many requests were sent, by statement; a batch counts as its first one.
    pub(crate) fn requests(&self) -> impl Iterator<Item = (Cql, u64)> {
        let counts = Cql::ALL.iter().zip(&self.sent);
        counts.map(|(&cql, count)| (cql, count.load(Ordering::Relaxed)))
    }

    /// The data centers with replicas of the keyspace: a quorum in every data center means these.
    pub(crate) fn data_centers(&self) -> BTreeSet<String> {
        let state = self.driver.get_cluster_state();
        let Some(replicas) = replicas_of(&state, &self.keyspace) else {
            let nodes = state.get_nodes_info().iter();
            return nodes.filter_map(|node| node.datacenter.clone()).collect();
        };
        let replicated = replicas.iter().filter(|(_, count)| **count > 0);
        replicated.map(|(center, _)| center.clone()).collect()
    }

    /// Called for each request, so it does not copy the names.
    pub(crate) fn has_other_centers(&self) -> bool {
        let state = self.driver.get_cluster_state();
        match replicas_of(&state, &self.keyspace) {
            Some(replicas) => replicas.values().filter(|count| **count > 0).count() > 1,
            None => self.data_centers().len() > 1,
        }
    }

    /// Reads all rows with the statement's own profile.
    pub(crate) async fn read<R>(
        self: &Arc<Self>,
        verb: Verb,
        cql: Cql,
        row: BoundRow,
    ) -> StoreResult<Vec<R>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        self.read_at(cql.profile(), verb, cql, row).await
    }

    /// Reads all rows, page by page.
    pub(crate) async fn read_at<R>(
        self: &Arc<Self>,
        profile: Profile,
        verb: Verb,
        cql: Cql,
        row: BoundRow,
    ) -> StoreResult<Vec<R>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        self.read_in_pages(PAGE, profile, verb, cql, row).await
    }

    /// As [`CqlSession::read_at`], with the number of rows in a page: fewer for large rows.
    pub(crate) async fn read_in_pages<R>(
        self: &Arc<Self>,
        page: i32,
        profile: Profile,
        verb: Verb,
        cql: Cql,
        row: BoundRow,
    ) -> StoreResult<Vec<R>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        let size = page;
        let row = Arc::new(row);
        let mut all = Vec::new();
        let mut next = Some(PagingState::start());
        while let Some(from) = next {
            let asked = (cql, size);
            let (page, rest) = self.read_page(profile, verb, asked, &row, from).await?;
            let rows = page
                .into_rows_result()
                .map_err(|error| unexpected_answer(verb, error))?;
            all.reserve(rows.rows_num());
            for read in rows
                .rows::<R>()
                .map_err(|error| unexpected_answer(verb, error))?
            {
                all.push(read.map_err(|error| unexpected_answer(verb, error))?);
            }
            next = match rest {
                PagingStateResponse::HasMorePages { state } => Some(state),
                PagingStateResponse::NoMorePages => None,
            };
        }
        Ok(all)
    }

    /// Reads a page, in several attempts if there is time: nodes come and go.
    async fn read_page(
        self: &Arc<Self>,
        profile: Profile,
        verb: Verb,
        (cql, size): (Cql, i32),
        row: &Arc<BoundRow>,
        from: PagingState,
    ) -> StoreResult<(QueryResult, PagingStateResponse)> {
        const ATTEMPTS: u32 = 3;
        let mut permit = self.permit(self.deadline(PERMIT_TIMEOUT)).await;
        if permit.is_none() {
            return Err(failed_read(verb, AttemptError::Crowded));
        }
        let timeout = if cql.is_range() {
            RANGE_TIMEOUT
        } else {
            READ_TIMEOUT
        };
        let deadline = self.deadline(timeout);
        let mut backoff = backoff();
        let mut attempt = 1;
        loop {
            let (row, from) = (Arc::clone(row), from.clone());
            let send = move |session: Arc<Self>| async move {
                session.read_once(profile, (cql, size), &row, from).await
            };
            let read = match permit.take() {
                Some(permit) => {
                    self.attempt_with_permit(permit, profile, verb, deadline, send)
                        .await
                }
                None => self.attempt(profile, verb, deadline, send).await,
            };
            let failure = match read? {
                Ok(page) => return Ok(page),
                Err(failure) => failure,
            };
            // A range that is too much for a node is too much the next time, too.
            let is_too_much = cql.is_range() && failure.verdict() == Verdict::Late;
            let is_last = attempt == ATTEMPTS || is_too_much || !failure.verdict().is_temporary();
            if is_last || !self.pause(&mut backoff, deadline).await {
                return Err(failed_read(verb, failure));
            }
            attempt += 1;
        }
    }

    /// Reads a page of `size` rows, or all rows if they must not be read in part.
    async fn read_once(
        &self,
        profile: Profile,
        (cql, size): (Cql, i32),
        row: &BoundRow,
        from: PagingState,
    ) -> Result<(QueryResult, PagingStateResponse), ExecutionError> {
        self.count(cql);
        let mut statement = self.statement(cql, profile);
        if cql.is_whole() {
            let all = self.driver.execute_unpaged(&statement, row).await?;
            return Ok((all, PagingStateResponse::NoMorePages));
        }
        statement.set_page_size(size);
        let page = self.driver.execute_single_page(&statement, row, from);
        page.await
    }

    /// One attempt; waits for it until the deadline. The outer error says that nothing was sent.
    pub(crate) async fn attempt<T, S, W>(
        self: &Arc<Self>,
        profile: Profile,
        verb: Verb,
        deadline: Deadline,
        send: S,
    ) -> StoreResult<Result<T, AttemptError>>
    where
        T: Send + 'static,
        S: FnOnce(Arc<Self>) -> W + Send + 'static,
        W: Future<Output = Result<T, ExecutionError>> + Send + 'static,
    {
        match self.permit(deadline).await {
            Some(permit) => {
                let attempt = self.attempt_with_permit(permit, profile, verb, deadline, send);
                attempt.await
            }
            None => Ok(Err(AttemptError::Crowded)),
        }
    }

    async fn permit(&self, deadline: Deadline) -> Option<OwnedSemaphorePermit> {
        let end = self.clock.sleep(self.left(deadline));
        self.request_limit.permit(end).await
    }

    async fn attempt_with_permit<T, S, W>(
        self: &Arc<Self>,
        permit: OwnedSemaphorePermit,
        profile: Profile,
        verb: Verb,
        deadline: Deadline,
        send: S,
    ) -> StoreResult<Result<T, AttemptError>>
    where
        T: Send + 'static,
        S: FnOnce(Arc<Self>) -> W + Send + 'static,
        W: Future<Output = Result<T, ExecutionError>> + Send + 'static,
    {
        let guard = self.in_flight.enter_part().ok_or_else(|| closing(verb))?;
        let session = Arc::clone(self);
        let sent = tokio::spawn(async move {
            let (_guard, _permit) = (guard, permit);
            let done = send(Arc::clone(&session)).await;
            session.note_answer(profile, &done);
            done
        });
        Ok(match self.before(deadline, sent).await {
            Some(Ok(done)) => done.map_err(AttemptError::from),
            Some(Err(error)) => Err(AttemptError::Lost(error)),
            None => Err(AttemptError::Abandoned),
        })
    }

    /// Notes what an attempt says about this data center. A failure says nothing if other data
    /// centers were needed too, or if a range may be too large, unless not even the node that was
    /// asked has answered.
    fn note_answer<T>(&self, profile: Profile, done: &Result<T, ExecutionError>) {
        let may_fail_alone = match profile {
            Profile::Read | Profile::Nearest | Profile::WriteLocal => false,
            Profile::Walk | Profile::WalkNearest => true,
            Profile::Write | Profile::Majority | Profile::Heal | Profile::Proof => {
                self.has_other_centers()
            }
        };
        match done {
            Ok(_) if matches!(profile, Profile::Nearest | Profile::WalkNearest) => {}
            Ok(_) => self.availability.answered(),
            Err(error) => {
                let is_unanswered = matches!(error, ExecutionError::RequestTimeout(_))
                    || Verdict::of(error) == Verdict::Unreached;
                let is_local = !may_fail_alone && Verdict::of(error).is_temporary();
                if is_unanswered || is_local {
                    self.availability.failed(self.clock.elapsed());
                }
            }
        }
    }

    fn left(&self, deadline: Deadline) -> Duration {
        deadline.0.saturating_sub(self.clock.elapsed())
    }

    /// The result of `work` if it comes before the deadline; `work` has to go on by itself after
    /// it. Waits a little longer: if the machine was suspended over the deadline, the answer may be
    /// there.
    async fn before<T>(&self, deadline: Deadline, work: impl Future<Output = T>) -> Option<T> {
        let mut work = pin!(work);
        for wait in [self.left(deadline), LEAST] {
            match select(work.as_mut(), self.clock.sleep(wait)).await {
                Either::Left((done, _)) => return Some(done),
                Either::Right(_) => {}
            }
        }
        None
    }

    /// The pause with jitter, so that nodes do not all try again at the same time.
    pub(crate) fn with_jitter(&self, pause: Duration) -> Duration {
        self.jitter.apply(pause)
    }

    /// Waits before the next attempt; false if there is no time for one.
    pub(crate) async fn pause(&self, backoff: &mut Backoff, deadline: Deadline) -> bool {
        let pause = self.with_jitter(backoff.next());
        if self.left(deadline) <= pause.saturating_add(LEAST) {
            return false;
        }
        self.clock.sleep(pause).await;
        true
    }

    pub(crate) async fn send(
        &self,
        profile: Profile,
        change: &CqlChange,
    ) -> Result<(), ExecutionError> {
        match &change[..] {
            [] => Ok(()),
            [(cql, row)] => {
                self.count(*cql);
                let statement = self.statement(*cql, profile);
                self.driver.execute_unpaged(&statement, row).await?;
                Ok(())
            }
            [(first, _), ..] => {
                self.count(*first);
                let mut batch = Batch::new(BatchType::Unlogged);
                batch.set_is_idempotent(true);
                batch.set_execution_profile_handle(Some(self.profiles.handle(profile)));
                for (cql, _) in change {
                    batch.append_statement(self.prepared[*cql as usize].clone());
                }
                let rows: Vec<&BoundRow> = change.iter().map(|(_, row)| row).collect();
                self.driver.batch(&batch, rows).await?;
                Ok(())
            }
        }
    }

    /// Reads a partition at a quorum in every data center, in small pages, and ignores the rows:
    /// read repair does the work.
    pub(crate) async fn read_back(&self, cql: Cql, row: &BoundRow) -> Result<(), ExecutionError> {
        const SMALL_PAGE: i32 = 32;
        let mut next = Some(PagingState::start());
        while let Some(from) = next {
            let read = self.read_once(Profile::Heal, (cql, SMALL_PAGE), row, from);
            next = match read.await?.1 {
                PagingStateResponse::HasMorePages { state } => Some(state),
                PagingStateResponse::NoMorePages => None,
            };
        }
        Ok(())
    }

    fn statement(&self, cql: Cql, profile: Profile) -> PreparedStatement {
        let mut statement = self.prepared[cql as usize].clone();
        statement.set_execution_profile_handle(Some(self.profiles.handle(profile)));
        statement
    }

    fn count(&self, cql: Cql) {
        self.sent[cql as usize].fetch_add(1, Ordering::Relaxed);
    }
}

/// Without replicas in its own data center, cassmail could never get a quorum there.
fn check_replicas(driver: &Session, options: &Options) -> Result<(), OpenError> {
    let state = driver.get_cluster_state();
    // A missing keyspace is reported later.
    let Some(replicas) = replicas_of(&state, &options.keyspace) else {
        return Ok(());
    };
    match replicas.get(&options.data_center) {
        Some(count) if *count > 0 => Ok(()),
        _ => Err(OpenError::NoReplicas {
            keyspace: options.keyspace.clone(),
            data_center: options.data_center.clone(),
        }),
    }
}

/// How many replicas a keyspace has in each data center, if it has the strategy that `init` uses.
fn replicas_of<'a>(state: &'a ClusterState, keyspace: &str) -> Option<&'a HashMap<String, usize>> {
    match &state.get_keyspace(keyspace)?.strategy {
        Strategy::NetworkTopologyStrategy {
            datacenter_repfactors,
        } => Some(datacenter_repfactors),
        _ => None,
    }
}

/// The pauses between the attempts of one request.
pub(crate) fn backoff() -> Backoff {
    Backoff::new(FIRST_PAUSE, LONGEST_PAUSE)
}

/// Connects to the nodes of the own data center.
pub(crate) async fn connect(options: &Options) -> Result<Session, OpenError> {
    let connections = std::num::NonZeroUsize::MIN.saturating_add(1);
    let profile = Profiles::new(options).handle(Profile::Write);
    let mut builder = SessionBuilder::new()
        .known_nodes(&options.contact_points)
        .pool_size(PoolSize::PerHost(connections))
        .default_execution_profile_handle(profile)
        .keyspaces_to_fetch([options.keyspace.clone()])
        // Routing needs the replication and the names of the tables, not their columns.
        .fetch_full_schema_metadata(false)
        .connection_timeout(Duration::from_secs(5))
        .keepalive_interval(KEEPALIVE_INTERVAL)
        .keepalive_timeout(KEEPALIVE_TIMEOUT)
        .schema_agreement_interval(Duration::from_millis(50))
        .tcp_nodelay(true)
        .tls_context(
            options
                .encryption
                .as_ref()
                .map(|encryption| Arc::clone(&encryption.config)),
        );
    if let Some(login) = &options.login {
        builder = builder.user(&login.user, &login.password);
    }
    builder.build().await.map_err(|error| OpenError::Connect {
        contact_points: options.contact_points.join(", "),
        // The text already names the causes, so they are not shown again.
        source: explained(&error.to_string(), options).into(),
    })
}

/// The error of the driver in one line, with a hint that the driver cannot give: a node that
/// requires encryption or a certificate just ends the connection.
fn explained(error: &str, options: &Options) -> String {
    let lines: Vec<&str> = error.lines().map(str::trim).collect();
    let error = lines.join(" ");
    let is_silent = error.contains("Connection broken");
    let hint = match &options.encryption {
        None if is_silent => {
            "; if the nodes require encryption, set store.cassandra.ca_certificate"
        }
        Some(encryption) if is_silent && !encryption.shows_certificate => {
            "; if the nodes require client certificates (require_client_auth), set \
             store.cassandra.certificate and key"
        }
        _ => "",
    };
    error + hint
}

/// Prepares all at once: each is prepared on every node, and there are some fifty.
async fn prepare(driver: &Session, options: &Options) -> Result<Vec<PreparedStatement>, OpenError> {
    let all = Cql::ALL
        .iter()
        .map(|cql| prepare_one(driver, options, *cql));
    try_join_all(all).await
}

async fn prepare_one(
    driver: &Session,
    options: &Options,
    cql: Cql,
) -> Result<PreparedStatement, OpenError> {
    let prepared = driver.prepare(cql.text_in(&options.keyspace)).await;
    let mut prepared = prepared.map_err(|error| match error {
        PrepareError::AllAttemptsFailed { ref first_attempt } if is_invalid(first_attempt) => {
            OpenError::NoSchema {
                keyspace: options.keyspace.clone(),
            }
        }
        error => OpenError::other("prepare a statement")(error),
    })?;
    prepared.set_is_idempotent(true);
    prepared.set_page_size(PAGE);
    Ok(prepared)
}

/// Whether the keyspace or a table is missing.
fn is_invalid(error: &RequestAttemptError) -> bool {
    use scylla::errors::DbError;
    matches!(error, RequestAttemptError::DbError(DbError::Invalid, _))
}
