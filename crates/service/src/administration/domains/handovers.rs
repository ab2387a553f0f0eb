//! Keeps the history and the administrators of a domain from the next customer who gets it.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{Domain, UnixTime};
use cassmail_store::directory::{
    domain_handover, put_domain_handover, put_removed_in_cut, was_removed_in_cut,
};
use cassmail_store::{Store, StoreResult};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::administration::{AdminResult, Administration, MAX_CONCURRENT_READS};

/// Since when some domains belong to their present administrators.
#[derive(Default)]
pub(crate) struct Handovers(BTreeMap<Domain, Option<UnixTime>>);

impl Handovers {
    pub(crate) async fn of(store: &dyn Store, domains: &BTreeSet<Domain>) -> StoreResult<Self> {
        let mut reads = Vec::new();
        for domain in domains {
            reads.push(async move {
                let at = domain_handover(store, domain).await;
                at.map(|at| (domain.canonical(), at))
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
    /// Called before a domain is added, so that a repetition makes up for a failure.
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

    /// Called before a domain is removed, so that a repetition makes up for a failure.
    pub(super) async fn end_ownership(&self, domain: &Domain) -> AdminResult<()> {
        self.withdraw_from_logins(domain).await?;
        put_domain_handover(&*self.store, domain, self.clock.wall()).await?;
        if self.store.lagging_data_centers().is_some() {
            put_removed_in_cut(&*self.store, domain, true).await?;
        }
        Ok(())
    }

    /// Otherwise administrators and tokens would administer the next customer with this domain.
    async fn withdraw_from_logins(&self, domain: &Domain) -> AdminResult<()> {
        self.change_domain_access(|all| all.retain(|it| it.canonical() != domain.canonical()))
            .await
    }
}
