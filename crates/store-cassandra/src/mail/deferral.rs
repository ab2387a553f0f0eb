//! Checks whether there is room for more mail. While there is none, new mail is deferred; reading
//! and removing go on. Their space returns only when Cassandra rewrites its files, which the timer
//! of `deploy/cassandra` makes it do.
//!
//! Cassandra tells no client how much space is free, but its nodes tell each other how full their
//! disks are, measured by the two thresholds `data_disk_usage_percentage_*` of cassandra.yaml, and
//! show what they have heard. Mail stops at the first one. Where the second one is set, too, it
//! stops there: it was the advice once, with a first one far below it. Cassandra itself then
//! refuses all writes of an ordinary role, deletions included.
//!
//! An administrator can defer mail as well, on all nodes of cassmail at once, by a row in the table
//! of facts.

use std::error::Error;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use cassmail_store::StoreResult;
use parking_lot::Mutex;

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::connection::Paging;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::Verb;
use crate::rows::row;
use crate::statements::Cql;

/// Time between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

const DEFER: Verb = "defer new mail";

/// The key of the row, and its value: one of these words, and when it was written.
const MAIL: &str = "mail";
const DEFERRED: &str = "deferred";
const ACCEPTED: &str = "accepted";

/// What defers new mail.
#[derive(Debug, Default)]
pub(crate) struct Deferral {
    caller: AtomicBool,
    operator: AtomicBool,
    /// The Cassandra nodes whose disks are full.
    full_nodes: Mutex<Vec<IpAddr>>,
}

impl Deferral {
    pub(crate) fn is_full(&self) -> bool {
        let reasons = [&self.caller, &self.operator];
        reasons.iter().any(|reason| reason.load(Ordering::SeqCst)) || !self.full_nodes().is_empty()
    }

    pub(crate) fn full_nodes(&self) -> Vec<IpAddr> {
        self.full_nodes.lock().clone()
    }

    pub(crate) fn set_by_caller(&self, is_full: bool) {
        self.caller.store(is_full, Ordering::SeqCst);
    }

    fn set_by_operator(&self, is_deferred: bool) {
        if self.operator.swap(is_deferred, Ordering::SeqCst) == is_deferred {
            return;
        }
        if is_deferred {
            tracing::warn!(
                event = crate::MAINTAINED,
                "new mail deferred by an administrator; to accept it again: cassmail store defer \
                 off"
            );
        } else {
            tracing::info!(event = crate::MAINTAINED, "new mail accepted again");
        }
    }

    fn set_by_disks(&self, full: &[IpAddr]) {
        let is_full = !full.is_empty();
        if std::mem::replace(&mut *self.full_nodes.lock(), full.to_vec()) == full {
            return;
        }
        if is_full {
            tracing::warn!(
                event = crate::MAINTAINED,
                nodes = ?full,
                "low disk space on Cassandra nodes, deferring deliveries"
            );
        } else {
            let event = crate::MAINTAINED;
            tracing::info!(event, "disk space available again on all Cassandra nodes");
        }
    }
}

impl Cassandra {
    /// Defers new mail on all nodes of cassmail within half a minute, or accepts it again. For
    /// administrators who need room before a threshold is reached, or have set none.
    pub async fn defer_mail(&self, is_deferred: bool) -> StoreResult<()> {
        let _guard = self.core.session.enter(DEFER)?;
        let session = &self.core.session;
        let read = session.read::<(Option<String>,)>(DEFER, Cql::ReadMeta, row![MAIL]);
        let before = read.await?.pop().and_then(|(fact,)| fact);

        let at = self.core.later_than(before.as_deref().and_then(written_at));
        let state = if is_deferred { DEFERRED } else { ACCEPTED };
        let fact = format!("{state} {}", at.0);
        let change = vec![(Cql::PutMeta, row![MAIL, fact, at])];
        session
            .change(DEFER, session.deadline(CHANGE_TIMEOUT), change)
            .await
    }
}

/// When a fact was written, so that the next one wins whatever the clocks say.
fn written_at(fact: &str) -> Option<i64> {
    fact.split_once(' ')?.1.parse().ok()
}

impl Core {
    /// Checks for room now, and every half minute while the store is open.
    pub(crate) async fn watch_deferral(self: &Arc<Self>) {
        self.update_deferral().await;
        let core = Arc::downgrade(self);
        let clock = Arc::clone(&self.session.clock);
        tokio::spawn(async move {
            loop {
                clock.sleep(CHECK_INTERVAL).await;
                let Some(core) = core.upgrade() else { return };
                let Some(_guard) = core.session.in_flight.enter() else {
                    return;
                };
                core.update_deferral().await;
            }
        });
    }

    /// Checks for room. What Cassandra does not answer stays as it was.
    pub(crate) async fn update_deferral(&self) {
        match self.is_deferred().await {
            Ok(is_deferred) => self.deferral.set_by_operator(is_deferred),
            Err(error) => {
                tracing::debug!(%error, "could not read whether mail is deferred, will try again");
            }
        }
        match self.session.connection().full_disks().await {
            Ok(full) => self.deferral.set_by_disks(&full),
            Err(error) => {
                tracing::debug!(
                    %error,
                    "could not read the disk usage of Cassandra nodes, will try again"
                );
            }
        }
    }

    /// One attempt, which is not counted: it is not a request for mail.
    async fn is_deferred(&self) -> Result<bool, Box<dyn Error + Send + Sync>> {
        let connection = self.session.connection();
        let key = row![MAIL];
        let level = self
            .session
            .replicas
            .level_for(ConsistencyProfile::Read)
            .await?;
        let read = connection.read(level, Cql::ReadMeta, &key, Paging::Off);
        let facts = read.await?.rows.deserialize::<(Option<String>,)>()?;
        let fact = facts.into_iter().find_map(|(fact,)| fact);
        Ok(fact.is_some_and(|fact| fact.starts_with(DEFERRED)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fact_tells_when_it_was_written() {
        assert_eq!(written_at("deferred 17"), Some(17));
        assert_eq!(written_at("deferred"), None);
    }
}
