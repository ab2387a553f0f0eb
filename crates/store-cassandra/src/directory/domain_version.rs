//! A version of all domain records, so that nodes read them only when one has changed.
//!
//! Each data center has its own row in the table `item`: with one row, the side of a cut whose
//! write wins would see no change afterwards. The row is written before a domain, in case the
//! writer crashes, and after it, for nodes that have read the domains in between.

use cassmail_store::{Feature, StoreResult};
use xxhash_rust::xxh3::Xxh3;

use crate::cassandra::Core;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::error::Verb;
use crate::rows::row;
use crate::statements::Cql;

/// The partition of the rows.
const PARTITION: &str = "domain-changes";

/// A data center, the time of its last change of a domain, and that time as the cell has it.
type ChangeCells = (String, Option<Vec<u8>>, Option<i64>);

impl Core {
    /// Implements [`Store::domains_version`](cassmail_store::Store::domains_version).
    pub(crate) async fn domains_version(&self) -> StoreResult<Option<u64>> {
        const VERB: Verb = "check the domains for changes";
        let _guard = self.session.enter(VERB)?;
        if !self.all_nodes_know(Feature::AccountCopies) {
            return Ok(None);
        }
        let mut hash = Xxh3::new();
        for (_, changed_at, _) in self.domain_changes(VERB).await? {
            hash.update(&changed_at.unwrap_or_default());
        }
        Ok(Some(hash.digest()))
    }

    /// Gives the domains a new version.
    pub(super) async fn announce_domain_change(&self, verb: Verb) -> StoreResult<()> {
        const NO_TTL: i32 = 0;
        let center = self.membership.data_center();
        let changes = self.domain_changes(verb).await?;
        let own = changes.iter().find(|(name, ..)| name == center);
        let at = self.later_than(own.and_then(|&(.., written_at)| written_at));
        let row = row![PARTITION, center, at.0.to_be_bytes().to_vec(), at, NO_TTL];
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        let change = vec![(Cql::PutItem, row)];
        self.session.change(verb, deadline, change).await
    }

    async fn domain_changes(&self, verb: Verb) -> StoreResult<Vec<ChangeCells>> {
        let read = self.session.read(verb, Cql::ReadItems, row![PARTITION]);
        read.await
    }
}
