//! The execution profiles: the consistency level of a statement, and how long it may take.
//!
//! The time limits are above the server's own (2 s for writes, 5 s for reads, 10 s for ranges), so
//! that the server's verdict comes first: a limit of the client tells nothing about what happened.
//! The driver retries nothing, since only cassmail's own loop knows how long the peer waits. Nor
//! does it send a write to another node when the first one is slow: it would keep the first verdict
//! back until the second one has come, too (tried: during a cut each attempt took 4.5 s instead of
//! 2). A range is always slow, so a second node would always read it, too.

use std::sync::Arc;
use std::time::Duration;

use scylla::client::execution_profile::{ExecutionProfile, ExecutionProfileHandle};
use scylla::policies::load_balancing::LoadBalancingPolicy;
use scylla::policies::retry::FallthroughRetryPolicy;
use scylla::policies::speculative_execution::SpeculativeExecutionPolicy;
use scylla::statement::Consistency;

use crate::Options;
use crate::cluster::routing::RoutingPolicy;
use crate::cluster::speculation::Speculation;

/// The consistency level of a statement, by its purpose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsistencyProfile {
    /// A quorum of this data center: it sees what every acknowledged write of the cluster left.
    Read,
    /// One replica of this data center: for data that is checked by itself, and read again if
    /// missing.
    Nearest,
    /// A range at a quorum of this data center.
    Walk,
    /// A range of one replica of this data center.
    WalkNearest,
    /// A quorum in every data center.
    Write,
    /// A quorum of all replicas, wherever they are: with three or more data centers it outlives the
    /// loss of one.
    Majority,
    /// A quorum in this data center: for what may be repeated or lost.
    WriteLocal,
    /// A read at a quorum in every data center: it repairs what one of them has missed.
    Heal,
    /// All replicas: nothing else proves that a row does not exist.
    Proof,
}

impl ConsistencyProfile {
    /// All of them, in the order of their numbers.
    const ALL: [Self; 9] = [
        Self::Read,
        Self::Nearest,
        Self::Walk,
        Self::WalkNearest,
        Self::Write,
        Self::Majority,
        Self::WriteLocal,
        Self::Heal,
        Self::Proof,
    ];

    /// How many replicas have to answer.
    pub fn consistency(self) -> Consistency {
        match self {
            Self::Nearest | Self::WalkNearest => Consistency::LocalOne,
            Self::Read | Self::Walk | Self::WriteLocal => Consistency::LocalQuorum,
            Self::Majority => Consistency::Quorum,
            Self::Write | Self::Heal => Consistency::EachQuorum,
            Self::Proof => Consistency::All,
        }
    }

    /// How long the driver waits for an answer.
    pub fn timeout(self) -> Duration {
        Duration::from_secs(match self {
            Self::WriteLocal => 5,
            Self::Write | Self::Majority => 6,
            Self::Read | Self::Nearest => 7,
            Self::Proof => 10,
            Self::Walk | Self::WalkNearest | Self::Heal => 12,
        })
    }

    /// Whether a second node is asked if the first one is slow.
    pub(super) fn is_speculative(self) -> bool {
        matches!(self, Self::Read | Self::Nearest)
    }
}

/// The driver's handle of each profile.
pub(crate) struct Profiles([ExecutionProfileHandle; ConsistencyProfile::ALL.len()]);

impl Profiles {
    pub(super) fn new(options: &Options, speculation: Arc<Speculation>) -> Self {
        let routes: Arc<dyn LoadBalancingPolicy> = Arc::new(RoutingPolicy::new(options));
        let speculation: Arc<dyn SpeculativeExecutionPolicy> = speculation;
        Self(ConsistencyProfile::ALL.map(|profile| {
            let speculation = profile.is_speculative().then(|| Arc::clone(&speculation));
            ExecutionProfile::builder()
                .consistency(profile.consistency())
                .request_timeout(Some(profile.timeout()))
                .load_balancing_policy(Arc::clone(&routes))
                .retry_policy(Arc::new(FallthroughRetryPolicy::new()))
                .speculative_execution_policy(speculation)
                .build()
                .into_handle()
        }))
    }

    pub(crate) fn handle(&self, profile: ConsistencyProfile) -> ExecutionProfileHandle {
        self.0[profile as usize].clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_a_profile_is_its_place_in_the_list() {
        for (place, profile) in ConsistencyProfile::ALL.into_iter().enumerate() {
            assert_eq!(profile as usize, place);
        }
    }
}
