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

use super::record::{Completeness, IncompleteCenter, NO_DATA, ReplicaView};
use crate::cluster::connection::Connection;
use crate::cluster::profiles::ConsistencyProfile;
use crate::error::{Verb, server_error};
use crate::schema::with_retries;
use crate::{OpenError, Options};

/// How long a view is used. For this time, reads can be wrong after two replicas were added.
const MAX_VIEW_AGE: Duration = Duration::from_secs(2);

/// Time between two attempts to add a change of the replication to the stored record.
const NOTE_INTERVAL: Duration = Duration::from_mins(1);

/// What this process knows of the replicas.
pub(crate) struct ReplicaGuard {
    connection: Arc<dyn Connection>,
    options: Options,
    state: Mutex<GuardState>,
    /// Locked during a refresh, so that concurrent reads share it. Holds the last refresh's result.
    last_refresh: tokio::sync::Mutex<Result<(), ExecutionError>>,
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
    next_note_at: Moment,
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
            last_refresh: tokio::sync::Mutex::new(Ok(())),
        };

        with_retries(options, || guard.refresh())
            .await
            .map_err(OpenError::other("read the replication"))?;
        if !guard.state.lock().view.has_data() {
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

        let state = self.state.lock();
        if state.trusts_quorum {
            Ok(wanted)
        } else if state.view.has_data() {
            Ok(ConsistencyProfile::Proof)
        } else {
            Err(server_error(NO_DATA))
        }
    }

    /// Whether reads need all replicas, as of the last read.
    pub(crate) fn needs_all(&self) -> bool {
        !self.state.lock().trusts_quorum
    }

    /// Whether a read should try all replicas first, and use its own level only if one is away.
    pub(crate) fn prefers_all_to(&self, level: ConsistencyProfile) -> bool {
        matches!(
            level,
            ConsistencyProfile::Read | ConsistencyProfile::Walk | ConsistencyProfile::Heal
        ) && self.state.lock().suspects_replacement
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
        let refreshes_before = {
            let state = self.state.lock();
            if self.options.clock.now() < state.expires_at {
                return Ok(());
            }
            state.refreshes
        };

        let mut last_refresh = self.last_refresh.lock().await;
        if self.state.lock().refreshes == refreshes_before {
            let asked_at = self.options.clock.now();
            let answer = self.connection.replicas().await;
            *last_refresh = answer.map(|view| self.update(view, asked_at));
            self.state.lock().refreshes += 1;
        }
        last_refresh.clone()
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

    fn update(&self, answer: ReplicaView, asked_at: Moment) {
        let state = &mut *self.state.lock();
        let previous = state.view.clone();
        let stored_record = answer.record.clone();
        state.view.merge(answer);
        state.expires_at = asked_at.after(MAX_VIEW_AGE);

        let is_first_view = previous.actual.is_empty();
        self.watch_outages(state, is_first_view);
        state.trusts_quorum = state.view.trusts_quorum(&self.options.data_center);
        log_change(&previous.incomplete(), &state.view.incomplete());

        // Only now may the driver prefer the new replicas, which answer from their own data first.
        if !is_first_view && previous.actual != state.view.actual {
            let connection = Arc::clone(&self.connection);
            tokio::spawn(async move { connection.refresh_routes().await });
        }

        let is_note_due = state.view.record != previous.record || asked_at >= state.next_note_at;
        if state.view.record != stored_record && is_note_due {
            state.next_note_at = asked_at.after(NOTE_INTERVAL);
            tokio::spawn(note_changes(
                Arc::clone(&self.connection),
                state.view.clone(),
            ));
        }
    }
}

async fn note_changes(connection: Arc<dyn Connection>, seen: ReplicaView) {
    if let Err(error) = connection.note_replica_changes(seen).await {
        tracing::warn!(
            event = crate::REACH,
            ?error,
            "change of the replication not recorded; make no other before cassmail store \
             confirm-replicas has succeeded"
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
