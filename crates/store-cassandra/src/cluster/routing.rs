//! Chooses the coordinator of each request, and avoids the nodes that have just failed.
//!
//! The driver avoids only nodes to which it has no connection. A node that has lost its peers keeps
//! its connections, and fails each request. So after a failure a node comes last for a while, and
//! the next attempt goes to another one. No node is ever excluded.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, Moment};
use parking_lot::Mutex;
use scylla::cluster::{ClusterState, NodeRef};
use scylla::errors::RequestAttemptError;
use scylla::policies::load_balancing::{
    DefaultPolicy, FallbackPlan, LoadBalancingPolicy, RoutingInfo,
};
use scylla::routing::Shard;
use scylla::statement::Consistency;

use crate::Options;
use crate::error::Verdict;

/// How long a node comes last after a failure: longer than all attempts of a read.
const AVOIDANCE_TIME: Duration = Duration::from_secs(15);

/// A node has failed if it answers none of its requests for this long. The driver does not tell
/// which node it was waiting for when its own time limit ends.
const MAX_SILENCE: Duration = Duration::from_secs(3);

/// The recent failures of coordinators, by their host IDs.
#[derive(Debug, Default)]
pub struct Coordinators(Mutex<BTreeMap<u128, CoordinatorState>>);

#[derive(Debug, Default)]
struct CoordinatorState {
    failed_at: Option<Moment>,
    /// When the node counts as failed unless it answers before; none if it owes no answer.
    answer_due_at: Option<Moment>,
}

impl CoordinatorState {
    /// The time of the failure for which the node is avoided now.
    fn recent_failure(&mut self, now: Moment) -> Option<Moment> {
        let missed_at = self.answer_due_at.take_if(|due_at| *due_at <= now);
        self.failed_at = self.failed_at.max(missed_at);
        self.failed_at.filter(|at| now.since(*at) < AVOIDANCE_TIME)
    }
}

impl Coordinators {
    /// The first of the `candidates` that has not failed recently. If all have, they take turns.
    pub fn choose<N>(
        &self,
        candidates: impl Iterator<Item = N>,
        id_of: impl Fn(&N) -> u128,
        now: Moment,
    ) -> Option<N> {
        let mut states = self.0.lock();
        let mut failed = Vec::new();
        for node in candidates {
            let state = states.entry(id_of(&node)).or_default();
            let Some(failed_at) = state.recent_failure(now) else {
                state.answer_due_at.get_or_insert(now.after(MAX_SILENCE));
                return Some(node);
            };
            failed.push((failed_at, node));
        }

        let (_, node) = failed.into_iter().min_by_key(|(failed_at, _)| *failed_at)?;
        states.entry(id_of(&node)).or_default().failed_at = Some(now);
        Some(node)
    }

    /// Notes the answer of a node to a request at this level.
    pub fn answered(
        &self,
        node: u128,
        level: Consistency,
        error: Option<&RequestAttemptError>,
        now: Moment,
    ) {
        let mut states = self.0.lock();
        let state = states.entry(node).or_default();
        state.answer_due_at = None;

        match (error.map(Verdict::of_attempt), level) {
            // A node answers for one replica even without its peers. And while a data center or a
            // replica is away, every node refuses the levels that need it.
            (None, Consistency::One | Consistency::LocalOne)
            | (
                Some(Verdict::TooFew),
                Consistency::EachQuorum | Consistency::Quorum | Consistency::All,
            )
            | (Some(Verdict::Full | Verdict::Refused), _) => {}
            (None, _) => state.failed_at = None,
            (Some(_), _) => state.failed_at = Some(now),
        }
    }

    fn recent_failure(&self, node: u128, now: Moment) -> Option<Moment> {
        self.0.lock().get_mut(&node)?.recent_failure(now)
    }
}

/// The driver's policy, which prefers replicas, with the nodes that have just failed at the end.
pub(super) struct RoutingPolicy {
    by_token: Arc<dyn LoadBalancingPolicy>,
    coordinators: Coordinators,
    clock: Arc<dyn Clock>,
}

impl RoutingPolicy {
    /// Never fails over to another data center: LOCAL_QUORUM would then mean its quorum.
    pub(super) fn new(options: &Options) -> Self {
        let by_token = DefaultPolicy::builder()
            .token_aware(true)
            .permit_dc_failover(false)
            .enable_shuffling_replicas(true)
            .prefer_datacenter(options.data_center.clone())
            .build();
        Self {
            by_token,
            coordinators: Coordinators::default(),
            clock: Arc::clone(&options.clock),
        }
    }

    fn answered(
        &self,
        request: &RoutingInfo<'_>,
        node: NodeRef<'_>,
        error: Option<&RequestAttemptError>,
    ) {
        let id = node.host_id.as_u128();
        self.coordinators
            .answered(id, request.consistency, error, self.clock.now());
    }
}

impl LoadBalancingPolicy for RoutingPolicy {
    fn pick<'a>(
        &'a self,
        request: &'a RoutingInfo<'_>,
        cluster: &'a ClusterState,
    ) -> Option<(NodeRef<'a>, Option<Shard>)> {
        let others = std::iter::once_with(|| self.by_token.fallback(request, cluster)).flatten();
        let candidates = self
            .by_token
            .pick(request, cluster)
            .into_iter()
            .chain(others)
            .filter(|(node, _)| node.is_connected());
        self.coordinators.choose(
            candidates,
            |(node, _)| node.host_id.as_u128(),
            self.clock.now(),
        )
    }

    fn fallback<'a>(
        &'a self,
        request: &'a RoutingInfo<'_>,
        cluster: &'a ClusterState,
    ) -> FallbackPlan<'a> {
        let now = self.clock.now();
        let mut plan: Vec<_> = self.by_token.fallback(request, cluster).collect();
        plan.sort_by_cached_key(|(node, _)| {
            self.coordinators
                .recent_failure(node.host_id.as_u128(), now)
        });
        Box::new(plan.into_iter())
    }

    fn on_request_success(&self, request: &RoutingInfo<'_>, _: Duration, node: NodeRef<'_>) {
        self.answered(request, node, None);
    }

    fn on_request_failure(
        &self,
        request: &RoutingInfo<'_>,
        _: Duration,
        node: NodeRef<'_>,
        error: &RequestAttemptError,
    ) {
        self.answered(request, node, Some(error));
    }

    fn name(&self) -> String {
        "RoutingPolicy".to_owned()
    }
}

impl fmt::Debug for RoutingPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.coordinators.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use scylla::errors::DbError;

    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment(Duration::from_secs(seconds))
    }

    fn choose(coordinators: &Coordinators, seconds: u64) -> u128 {
        coordinators
            .choose(1..=3, |node| *node, at(seconds))
            .unwrap()
    }

    fn refuse(coordinators: &Coordinators, node: u128, consistency: Consistency, seconds: u64) {
        let error = DbError::Unavailable {
            consistency,
            required: 2,
            alive: 1,
        };
        let error = RequestAttemptError::DbError(error, String::new());
        coordinators.answered(node, consistency, Some(&error), at(seconds));
    }

    #[test]
    fn each_attempt_goes_to_another_node_until_all_have_failed() {
        let coordinators = Coordinators::default();
        for (second, expected) in (0..).zip([1, 2, 3, 1, 2]) {
            assert_eq!(choose(&coordinators, second), expected);
            refuse(&coordinators, expected, Consistency::LocalQuorum, second);
        }
    }

    #[test]
    fn a_silent_node_is_avoided_for_a_while() {
        let coordinators = Coordinators::default();
        let chosen = [0, 2, 6, 18].map(|second| choose(&coordinators, second));
        assert_eq!(chosen, [1, 1, 2, 1]);
    }

    #[test]
    fn a_data_center_that_is_away_is_no_failure_of_the_coordinator() {
        let coordinators = Coordinators::default();
        refuse(&coordinators, 1, Consistency::EachQuorum, 0);
        assert_eq!(choose(&coordinators, 1), 1);
    }

    #[test]
    fn only_an_answer_of_a_quorum_shows_that_a_node_works_again() {
        let coordinators = Coordinators::default();
        refuse(&coordinators, 1, Consistency::LocalQuorum, 0);

        for (level, expected) in [(Consistency::LocalOne, 2), (Consistency::LocalQuorum, 1)] {
            coordinators.answered(1, level, None, at(1));
            assert_eq!(choose(&coordinators, 1), expected);
        }
    }
}
