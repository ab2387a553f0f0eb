//! Chooses a level for each read at which empty replicas cannot hide a row.
//!
//! No read is sent on a view of the replicas that is older than two seconds. So nothing polls in an
//! idle process, and one that was paused or cut off does not act on what it knew before.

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

/// Time between two attempts to note in the record that replicas were dropped.
const LOWERING_INTERVAL: Duration = Duration::from_mins(1);

/// What this process knows of the replicas.
pub(crate) struct ReplicaGuard {
    connection: Arc<dyn Connection>,
    options: Options,
    state: Mutex<GuardState>,
    /// Locked during a refresh, so that reads share one. Has the result of the last one.
    last_refresh: tokio::sync::Mutex<Result<(), ExecutionError>>,
}

#[derive(Default)]
struct GuardState {
    view: ReplicaView,
    expires_at: Moment,
    /// The number of refreshes that have ended.
    refreshes: u64,
    next_lowering_at: Moment,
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
        // Nobody believes a single replica that lacks a row.
        if matches!(
            wanted,
            ConsistencyProfile::Nearest | ConsistencyProfile::WalkNearest
        ) {
            return Ok(wanted);
        }
        self.refresh().await?;

        let view = &self.state.lock().view;
        if view.trusts_quorum(&self.options.data_center) {
            Ok(wanted)
        } else if view.has_data() {
            Ok(ConsistencyProfile::Proof)
        } else {
            Err(server_error(NO_DATA))
        }
    }

    /// The data centers whose replicas may lack data, as of the last read.
    pub(crate) fn incomplete(&self) -> Vec<IncompleteCenter> {
        self.state.lock().view.incomplete()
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

    /// Why this data center should get no clients; none if it has been complete.
    pub(crate) fn obstacle(&self) -> Option<String> {
        let center = &self.options.data_center;
        let is_empty = self.state.lock().view.completeness(center) == Completeness::Empty;
        is_empty.then(|| format!("data center {center} has no complete replicas"))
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

    fn update(&self, answer: ReplicaView, asked_at: Moment) {
        let state = &mut *self.state.lock();
        let previous = state.view.clone();
        state.view.merge(answer);
        state.expires_at = asked_at.after(MAX_VIEW_AGE);
        log_change(&previous.incomplete(), &state.view.incomplete());

        // Only now may the driver prefer the new replicas, which answer from their own data first.
        let has_changed = !previous.actual.is_empty() && previous.actual != state.view.actual;
        let is_lowering_due =
            asked_at >= state.next_lowering_at && state.view.lowered_record().is_some();
        if has_changed || is_lowering_due {
            state.next_lowering_at = asked_at.after(LOWERING_INTERVAL);
            tokio::spawn(follow_replication(Arc::clone(&self.connection)));
        }
    }
}

async fn follow_replication(connection: Arc<dyn Connection>) {
    if let Err(error) = connection.follow_replication().await {
        tracing::warn!(
            event = crate::REACH,
            ?error,
            "change of the replication not recorded; add no replicas before cassmail store \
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
