//! Records that the actual replicas are complete, once a repair has made them so.

use scylla::statement::Consistency;

use super::record::ReplicaCounts;
use super::stored;
use crate::check::repairs::repaired_permille_since;
use crate::cluster::contact::connect;
use crate::schema::{self, checked_keyspace};
use crate::{OpenError, Options};

/// What shows that the replicas are complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepairEvidence {
    /// Cassandra's history has full repairs of all tables and ranges since the last change.
    History,
    /// The operator says so: after a restore or another tool's repair, or to accept a loss.
    Operator,
}

/// Why the replicas were not confirmed.
#[derive(Debug, thiserror::Error)]
pub enum ConfirmError {
    /// Only this percentage of the ring has been repaired.
    #[error(
        "only {0} % of the ring has had a full repair since the keyspace or a table was last \
         altered, so nothing was confirmed; run cassmail-cassandra repair on each Cassandra node \
         of all data centers, then this command again"
    )]
    NotRepaired(u64),
    /// The keyspace cannot be used, or the cluster has failed.
    #[error(transparent)]
    Store(#[from] OpenError),
}

/// Records the actual replication as complete, and returns it.
pub async fn confirm_replicas(
    options: &Options,
    evidence: RepairEvidence,
) -> Result<ReplicaCounts, ConfirmError> {
    checked_keyspace(&options.keyspace)?;
    let session = connect(options).await?;
    let view = stored::read_agreed(&session, options).await?;
    // Otherwise the check needs all replicas, and the confirmation is what ends that need.
    if view.record_at.is_none() || view.trusts_quorum(&options.data_center) {
        schema::check(&session, options).await?;
    }

    if evidence == RepairEvidence::History && !view.incomplete().is_empty() {
        if !view.has_data() {
            return Err(OpenError::NoData.into());
        }
        // A single replica has no other to be repaired with.
        if view.actual.values().sum::<usize>() > 1 {
            let permille =
                repaired_permille_since(&session, options, view.unchanged_since()).await?;
            if permille < 1000 {
                return Err(ConfirmError::NotRepaired(permille / 10));
            }
        }
    }

    // Other tools restore in place, without `init`. A loss can be accepted while nodes are down.
    if evidence == RepairEvidence::Operator {
        let void_marks = |level| schema::void_address_marks(&session, options, Some(level));
        if void_marks(Consistency::EachQuorum).await.is_err() {
            void_marks(Consistency::One).await?;
        }
    }

    // Servers may know of changes that they could not store. Only a new record overrules those.
    if !view.is_confirmed() || evidence == RepairEvidence::Operator {
        if stored::read_agreed(&session, options).await?.actual != view.actual {
            let reason = "the replication has changed meanwhile";
            return Err(OpenError::other("confirm the replicas")(reason).into());
        }
        stored::write(&session, options, &view.confirmed()).await?;
    }
    Ok(view.actual)
}
