//! Asks the nodes that have coordinated reads which replication they use.
//!
//! `ALTER KEYSPACE` reaches one node after the other. So the node that tells a process the
//! replication can still have the old one, while a coordinator reads from empty replicas already.

use std::collections::HashMap;

use cassmail_mail::Moment;
use futures_util::future::join_all;
use parking_lot::Mutex;
use scylla::client::session::Session;
use uuid::Uuid;

use super::record::ReplicaCounts;
use super::stored::replication_on;

/// When each node has last answered a read, by its host ID.
#[derive(Default)]
pub(crate) struct LastReads(Mutex<HashMap<Uuid, Moment>>);

impl LastReads {
    /// Notes that this node has answered a read.
    pub(crate) fn note(&self, host: Uuid, now: Moment) {
        let mut times = self.0.lock();
        let last = times.entry(host).or_insert(now);
        *last = now.max(*last);
    }

    /// Whether each node that has answered a read since this time confirms the replication.
    pub(crate) async fn confirm(
        &self,
        session: &Session,
        keyspace: &str,
        replication: &ReplicaCounts,
        since: Moment,
    ) -> bool {
        let mut hosts = self.0.lock().clone();
        hosts.retain(|_, last| *last >= since);

        let confirms = async |host| {
            let answer = replication_on(session, keyspace, host).await;
            let is_confirmed = answer.as_ref() == Ok(replication);
            if !is_confirmed {
                tracing::warn!(
                    event = crate::REACH, %host, ?answer, expected = ?replication,
                    "Cassandra node does not confirm the replication, so a listing is not shown; \
                     if this goes on although nodetool describecluster shows one schema, restart \
                     cassmail"
                );
            }
            is_confirmed
        };
        let answers = join_all(hosts.into_keys().map(confirms)).await;
        !answers.contains(&false)
    }
}
