//! Chooses a level for each read at which empty replicas cannot hide a row.
//!
//! No read is sent on a view of the replicas that is older than two seconds. So nothing polls in an
//! idle process, and one that was paused or cut off does not act on what it knew before.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::Moment;
use cassmail_store::{ErrorKind, Reason, StoreError, StoreResult};
use parking_lot::Mutex;
use scylla::errors::ExecutionError;

use super::canary_check::CanaryCheck;
use super::incomplete::{IncompleteCenter, LOST_RANGES, NO_DATA, UNCHECKED_NODES};
use super::record::ReplicaRecord;
use super::view::{Completeness, Loss, ReplicaView};
use crate::cluster::connection::Connection;
use crate::cluster::profiles::ConsistencyProfile;
use crate::error::{Verb, server_error, unexpected_answer};
use crate::schema::with_retries;
use crate::{OpenError, Options};

/// How long a view is used. For this time, reads can be wrong after empty replicas were added.
const MAX_VIEW_AGE: Duration = Duration::from_secs(2);

/// The pauses between the attempts to read a new view: nodes come and go.
const RETRY_DELAYS: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(250)];

/// Time between two attempts to add a change of the replicas to the stored record.
const NOTE_INTERVAL: Duration = Duration::from_secs(15);

/// Time between two attempts to give a keyspace of an earlier version its canary rows.
const PLACEMENT_INTERVAL: Duration = Duration::from_mins(10);

/// What this process knows of the replicas.
pub(crate) struct ReplicaGuard {
    connection: Arc<dyn Connection>,
    options: Options,
    state: Mutex<GuardState>,
    /// Locked during a refresh, so that concurrent reads share it.
    refresher: tokio::sync::Mutex<Refresher>,
}

#[derive(Default)]
struct Refresher {
    canary_check: CanaryCheck,
    /// Why the last refresh has failed.
    error: Option<ExecutionError>,
}

#[derive(Default)]
struct GuardState {
    view: ReplicaView,
    /// Whether each quorum of this data center has all writes. Cached, since each read needs it.
    trusts_quorum: bool,
    /// Whether a node may have been replaced since an unconfirmed change, although the record has
    /// no outage: this process has started after the change, or a node is away. A replacement is
    /// a replica before it accepts clients.
    suspects_replacement: bool,
    /// The nodes of this data center that were away at the last refresh, while quorums overlap.
    away_nodes: BTreeSet<String>,
    expires_at: Moment,
    /// The number of refreshes that have ended.
    refreshes: u64,
    /// How often a new view has shown that reads on the previous one may have missed rows.
    setbacks: u64,
    next_note_at: Moment,
    next_placement_at: Moment,
}

/// The number of setbacks before some reads, and when these began.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setbacks {
    count: u64,
    counted_at: Moment,
}

/// Reads may have missed rows. Another attempt can find all of them.
#[derive(Debug, thiserror::Error)]
#[error("the replicas have just changed")]
pub(crate) struct ReplicasChanged;

impl ReplicasChanged {
    pub(crate) fn is_cause_of(error: &StoreError) -> bool {
        std::error::Error::source(error).is_some_and(<dyn std::error::Error>::is::<Self>)
    }
}

impl GuardState {
    /// The level at which a read finds all rows, or why there is none.
    fn safe_level(&self, wanted: ConsistencyProfile) -> Result<ConsistencyProfile, &'static str> {
        match self.view.loss {
            Loss::None if self.trusts_quorum => Ok(wanted),
            Loss::None if self.view.has_data() => Ok(ConsistencyProfile::Proof),
            Loss::None => Err(NO_DATA),
            Loss::Possible => Err(UNCHECKED_NODES),
            Loss::Certain => Err(LOST_RANGES),
        }
    }
}

impl ReplicaGuard {
    /// Reads the first view. Fails if no data center is known to have the data.
    pub(crate) async fn open(
        connection: Arc<dyn Connection>,
        options: &Options,
    ) -> Result<Self, OpenError> {
        let guard = Self {
            connection,
            options: options.clone(),
            state: Mutex::default(),
            refresher: tokio::sync::Mutex::default(),
        };

        with_retries(options, || guard.refresh())
            .await
            .map_err(OpenError::other("read the replication"))?;

        // Lost ranges can come back without any command, so the process stays, and defers.
        let view = guard.state.lock().view.clone();
        if !view.has_data() && view.loss == Loss::None {
            return Err(OpenError::NoData);
        }
        Ok(guard)
    }

    /// The level at which a read sees all that it would see at `wanted` with complete replicas.
    pub(crate) async fn level_for(
        &self,
        wanted: ConsistencyProfile,
    ) -> Result<ConsistencyProfile, ExecutionError> {
        // Callers never conclude from a single replica that a row does not exist.
        if matches!(
            wanted,
            ConsistencyProfile::Nearest | ConsistencyProfile::WalkNearest
        ) {
            return Ok(wanted);
        }
        self.refresh().await?;

        self.state.lock().safe_level(wanted).map_err(server_error)
    }

    /// Call it before the reads that [`Self::check_reads_since`] is to cover.
    pub(crate) fn setbacks(&self) -> Setbacks {
        Setbacks {
            count: self.state.lock().setbacks,
            counted_at: self.options.clock.now(),
        }
    }

    /// Reads the view anew, and fails if reads may have met empty replicas since `before`. It is
    /// for results that cannot be taken back, for which even [`MAX_VIEW_AGE`] is too long.
    pub(crate) async fn check_reads_since(&self, verb: Verb, before: Setbacks) -> StoreResult<()> {
        let expiry = self.options.clock.now().after(MAX_VIEW_AGE);
        let is_current = |state: &GuardState| state.expires_at >= expiry;

        // This may only share a refresh that had begun before, so its result does not count.
        let _ = self.refresh_unless(is_current).await;

        let mut delays = RETRY_DELAYS.into_iter();
        while let Err(error) = self.refresh_unless(is_current).await {
            let delay = delays
                .next()
                .ok_or_else(|| unexpected_answer(verb, error))?;
            self.options.clock.sleep(delay).await;
        }

        let replication = self.state.lock().view.actual.clone();
        let confirmation = self
            .connection
            .coordinators_confirm(&replication, before.counted_at);
        if !confirmation.await || self.state.lock().setbacks != before.count {
            return Err(unexpected_answer(verb, ReplicasChanged));
        }
        Ok(())
    }

    /// Whether reads need all replicas, as of the last read.
    pub(crate) fn needs_all(&self) -> bool {
        !self.state.lock().trusts_quorum
    }

    /// Whether a read should try all replicas first, and use its own level only if one is away.
    pub(crate) fn prefers_all_to(&self, level: ConsistencyProfile) -> bool {
        let needs_each_row = matches!(
            level,
            ConsistencyProfile::Read | ConsistencyProfile::Walk | ConsistencyProfile::Heal
        );
        needs_each_row && {
            let state = self.state.lock();
            state.suspects_replacement
                || state.view.record.forced.contains(&self.options.data_center)
        }
    }

    /// The level for a read that has to fail if it may miss a row, as a listing for IMAP does.
    pub(crate) fn strict_level(&self, level: ConsistencyProfile) -> ConsistencyProfile {
        if self.prefers_all_to(level) {
            ConsistencyProfile::Proof
        } else {
            level
        }
    }

    /// How often a data center was removed or found empty, as of the last read.
    pub(crate) fn losses(&self) -> usize {
        self.state.lock().view.losses()
    }

    /// Raises [`Self::losses`] to a count that another process has acted on. That one may have
    /// ended before it could store the record.
    pub(crate) fn adopt_losses(&self, losses: usize) {
        let view = &mut self.state.lock().view;
        view.record.losses += losses.saturating_sub(view.losses());
    }

    /// The data centers whose replicas may lack data, as of the last read.
    pub(crate) fn incomplete(&self) -> Vec<IncompleteCenter> {
        self.state.lock().view.incomplete()
    }

    /// The data centers that have ever been complete, also those that were removed.
    pub(crate) fn recorded_centers(&self) -> Vec<String> {
        self.state
            .lock()
            .view
            .record
            .all_centers()
            .cloned()
            .collect()
    }

    /// The data centers that were removed or renamed.
    pub(crate) fn former_centers(&self) -> BTreeSet<String> {
        let view = &self.state.lock().view;
        let mut centers = view.record.former.clone();
        centers.retain(|center| !view.actual.contains_key(center));
        centers
    }

    /// Fails while any data center is incomplete. Call it after the read that has not found a row,
    /// before something is deleted for that: the row may be on a replica that was dropped.
    pub(crate) fn check_complete(&self, verb: Verb) -> StoreResult<()> {
        let Some(center) = self.incomplete().pop() else {
            return Ok(());
        };
        let kind = ErrorKind::Unavailable(Reason::Engine);
        Err(StoreError::caused(
            kind,
            verb,
            format!("{center}. {}", center.remedy),
        ))
    }

    /// Why this data center should get no clients; none if it can serve them.
    pub(crate) fn obstacle(&self) -> Option<String> {
        let center = &self.options.data_center;
        let state = self.state.lock();
        let can_serve = state.trusts_quorum
            || (state.view.has_data() && state.view.completeness(center) != Completeness::Empty);
        (!can_serve).then(|| format!("data center {center} has no complete replicas"))
    }

    /// Reads the view again if it has expired.
    async fn refresh(&self) -> Result<(), ExecutionError> {
        self.refresh_unless(|state| self.options.clock.now() < state.expires_at)
            .await
    }

    async fn refresh_unless(
        &self,
        is_fresh: impl Fn(&GuardState) -> bool,
    ) -> Result<(), ExecutionError> {
        let refreshes_before = {
            let state = self.state.lock();
            if is_fresh(&state) {
                return Ok(());
            }
            state.refreshes
        };

        let mut refresher = self.refresher.lock().await;
        if self.state.lock().refreshes == refreshes_before {
            // Boxed, since each read has this future, and few of them refresh.
            let read = Box::pin(self.read_view(&mut refresher.canary_check));
            refresher.error = read.await.err();
            self.state.lock().refreshes += 1;
        }
        refresher.error.clone().map_or(Ok(()), Err)
    }

    /// Reads the replicas, looks for empty nodes, and acts on the new view.
    async fn read_view(&self, canary_check: &mut CanaryCheck) -> Result<(), ExecutionError> {
        let clock = &self.options.clock;
        let asked_at = clock.now();
        let answer = self.connection.replicas().await?;
        let stored_record = answer.record.clone();

        let mut view = self.state.lock().view.clone();
        view.merge(answer);
        view.mark_replaced_centers(clock.wall());

        let center = &self.options.data_center;
        canary_check
            .run(&*self.connection, center, &mut view, clock.wall())
            .await;

        self.update(view, &stored_record, asked_at);
        Ok(())
    }

    /// Watches the nodes while the quorums overlap, which covers the first failure of one rack.
    fn watch_outages(&self, state: &mut GuardState, is_first_view: bool) {
        let center = &self.options.data_center;
        let factor = state.view.actual.get(center).copied().unwrap_or(0);
        // A quorum of one or two replicas is all of them.
        if state.view.completeness(center) != Completeness::Overlapping || factor <= 2 {
            state.suspects_replacement = false;
            state.away_nodes.clear();
            return;
        }

        let topology = self
            .connection
            .topology()
            .remove(center)
            .unwrap_or_default();
        let away_nodes = topology.away_nodes();
        let is_any_back = !state.away_nodes.is_subset(&away_nodes);
        if is_any_back || topology.may_share_rows(&away_nodes, factor) {
            state.view.record.outages.insert(center.clone());
        }
        state.suspects_replacement |= is_first_view || !away_nodes.is_empty();
        state.away_nodes = away_nodes;
    }

    fn update(&self, view: ReplicaView, stored_record: &ReplicaRecord, asked_at: Moment) {
        let state = &mut *self.state.lock();
        let previous_level = state.safe_level(ConsistencyProfile::Read);
        let previous = std::mem::replace(&mut state.view, view);
        state.expires_at = asked_at.after(MAX_VIEW_AGE);

        let is_first_view = previous.actual.is_empty();
        self.watch_outages(state, is_first_view);
        state.trusts_quorum = state.view.trusts_quorum(&self.options.data_center);
        log_change(&previous.incomplete(), &state.view.incomplete());

        let level = state.safe_level(ConsistencyProfile::Read);
        if previous_level.is_ok()
            && level != previous_level
            && level != Ok(ConsistencyProfile::Read)
        {
            state.setbacks += 1;
        }

        // Only now may the driver prefer the new replicas, which answer from their own data first.
        if !is_first_view && previous.actual != state.view.actual {
            let connection = Arc::clone(&self.connection);
            tokio::spawn(async move { connection.refresh_routes().await });
        }

        let is_news = state.view.record != previous.record;
        if state.view.record != *stored_record {
            self.note_changes_if_due(state, is_news, asked_at);
        } else if state.view.awaits_canaries() && asked_at >= state.next_placement_at {
            state.next_placement_at = asked_at.after(PLACEMENT_INTERVAL);
            tokio::spawn(place_canaries(Arc::clone(&self.connection)));
        }
    }

    /// Stores the record in the background, also in place of another comment.
    fn note_changes_if_due(&self, state: &mut GuardState, is_news: bool, now: Moment) {
        if !is_news && now < state.next_note_at {
            return;
        }
        state.next_note_at = now.after(NOTE_INTERVAL);

        let connection = Arc::clone(&self.connection);
        let seen = state.view.clone();
        tokio::spawn(async move {
            match connection.note_replica_changes(seen).await {
                Ok(()) => {}
                Err(error) if is_news => tracing::warn!(
                    event = crate::REACH,
                    ?error,
                    "change of the replicas not recorded yet, will try again; make no other \
                     before cassmail store confirm-replicas has succeeded"
                ),
                Err(error) => tracing::debug!(?error, "replicas not recorded, will try again"),
            }
        });
    }
}

async fn place_canaries(connection: Arc<dyn Connection>) {
    if let Err(error) = connection.place_canaries().await {
        tracing::info!(
            event = crate::REACH,
            ?error,
            "canary rows not written, will try again; until then, Cassandra nodes that start empty \
             may go unnoticed"
        );
    }
}

fn log_change(before: &[IncompleteCenter], now: &[IncompleteCenter]) {
    for center in now.iter().filter(|center| !before.contains(center)) {
        tracing::warn!(event = crate::REACH, "{center}. {}", center.remedy);
    }
    if now.is_empty() && !before.is_empty() {
        tracing::info!(
            event = crate::REACH,
            "the replicas of all data centers are complete"
        );
    }
}
