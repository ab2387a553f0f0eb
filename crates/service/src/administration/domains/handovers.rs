//! Separates the successive owners of a domain: the next customer does not see its history, and
//! the previous customer's administrators lose their access.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{Domain, UnixTime};
use cassmail_store::directory::{
    domain_handover, put_domain_handover, put_removed_in_cut, was_removed_in_cut,
};
use cassmail_store::{Store, StoreResult};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::administration::{AdminResult, Administration, MAX_CONCURRENT_READS};

/// The time at which each domain last changed its owner, if that is recorded.
#[derive(Default)]
pub(crate) struct Handovers(BTreeMap<Domain, Option<UnixTime>>);

impl Handovers {
    pub(crate) async fn of(store: &dyn Store, domains: &BTreeSet<Domain>) -> StoreResult<Self> {
        let mut reads = Vec::new();
        for domain in domains {
            reads.push(async move {
                let handover = domain_handover(store, domain).await;
                handover.map(|at| (domain.canonical(), at))
            });
        }

        let reads = stream::iter(reads).buffer_unordered(MAX_CONCURRENT_READS);
        Ok(Self(reads.try_collect().await?))
    }

    /// Whether a domain may have been another customer's at this time.
    pub(crate) fn is_before(&self, domain: &Domain, at: UnixTime) -> bool {
        let handover = self.0.get(&domain.canonical()).copied().flatten();
        handover.is_some_and(|handover| at < handover)
    }
}

impl Administration {
    /// Records the start of an ownership. Call it before the domain is added, so that the
    /// command can be repeated after a failure.
    pub(super) async fn begin_ownership(&self, domain: &Domain) -> AdminResult<()> {
        if was_removed_in_cut(&*self.store, domain).await? {
            self.store
                .check_data_centers("add the domain again")
                .await?;
            self.check_has_no_alias(domain).await?;
            self.withdraw_from_logins(domain).await?;
            put_removed_in_cut(&*self.store, domain, false).await?;
        }

        Ok(put_domain_handover(&*self.store, domain, self.clock.wall()).await?)
    }

    /// Records the end of an ownership. Call it before the domain is removed, so that the
    /// command can be repeated after a failure.
    pub(super) async fn end_ownership(&self, domain: &Domain) -> AdminResult<()> {
        self.withdraw_from_logins(domain).await?;
        put_domain_handover(&*self.store, domain, self.clock.wall()).await?;
        if self.store.lagging_data_centers().is_some() {
            put_removed_in_cut(&*self.store, domain, true).await?;
        }
        Ok(())
    }

    /// Removes a domain from the rights of all administrators and tokens. Otherwise they could
    /// administer the next customer who gets the domain.
    async fn withdraw_from_logins(&self, domain: &Domain) -> AdminResult<()> {
        self.change_domain_access(|domains| {
            domains.retain(|other| other.canonical() != domain.canonical());
        })
        .await
    }
}
