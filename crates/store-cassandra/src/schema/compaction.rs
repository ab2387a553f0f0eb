//! Chooses the compaction of new tables: Cassandra 4.1 lacks the unified one of the schema files.
//!
//! There, all such tables get leveled compaction, also those with bodies. Size-tiered compaction
//! would write less, but its files grow without a limit, and a full disk has no room to rewrite
//! them when the space of removed mail is reclaimed.

use scylla::client::session::Session;
use uuid::Uuid;

use crate::cluster::node_query::{QueryError, query_any_node, query_node};
use crate::cluster::release::Release;
use crate::error::OpenError;
use crate::statements::node_queries;

const UNIFIED_CLASS: &str = "'class': 'UnifiedCompactionStrategy'";
const LEVELED_OPTIONS: &str = "'class': 'LeveledCompactionStrategy', 'sstable_size_in_mb': 160";

/// The compaction strategy of the tables for which the schema files name unified compaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Compaction {
    Unified,
    Leveled,
}

impl Compaction {
    /// The compaction for this cluster. Refuses one that is partly upgraded from 4.1, since nodes
    /// do not fetch a schema from nodes of another major version.
    pub(super) async fn choose(session: &Session) -> Result<Self, OpenError> {
        let releases = releases(session)
            .await
            .map_err(OpenError::other("read the versions of the Cassandra nodes"))?;

        if !releases.iter().any(Release::is_4_1) {
            Ok(Self::Unified)
        } else if releases.iter().all(Release::is_4_1) {
            Ok(Self::Leveled)
        } else {
            Err(OpenError::MixedCassandraVersions)
        }
    }

    /// A statement of a schema file, with this compaction.
    pub(crate) fn applied_to(self, statement: String) -> String {
        if self == Self::Leveled
            && let Some((before, options)) = statement.split_once(UNIFIED_CLASS)
            && let Some((_, after)) = options.split_once('}')
        {
            return format!("{before}{LEVELED_OPTIONS}}}{after}");
        }
        statement
    }
}

/// The releases of all nodes, also of those that are down.
async fn releases(session: &Session) -> Result<Vec<Release>, QueryError> {
    type VersionRow = (Option<Uuid>, Option<String>);

    let rows = query_any_node(session, |node| async move {
        let own = query_node::<VersionRow>(session, &node, node_queries::OWN_VERSION).await?;
        let peers = query_node(session, &node, node_queries::PEER_VERSIONS).await?;
        Ok([own, peers].concat())
    })
    .await?;

    // The table of peers may keep parts of the rows of nodes that have left the ring.
    let state = session.get_cluster_state();
    let is_member = |id| state.get_nodes_info().iter().any(|node| node.host_id == id);
    Ok(rows
        .into_iter()
        .filter(|(id, _)| id.is_some_and(is_member))
        .filter_map(|(_, version)| version.as_deref().map(Release::parse))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::super::{FILES, statements};
    use super::*;

    #[test]
    fn no_statement_for_cassandra_4_1_has_unified_compaction() {
        for statement in FILES.iter().flat_map(|file| statements(file.text)) {
            let leveled = Compaction::Leveled.applied_to(statement.clone());

            for word in ["Unified", "scaling_parameters", "target_sstable_size"] {
                assert!(!leveled.contains(word), "{leveled}");
            }
            assert_eq!(leveled.matches('=').count(), statement.matches('=').count());
            assert_eq!(Compaction::Unified.applied_to(statement.clone()), statement);
        }
    }
}
