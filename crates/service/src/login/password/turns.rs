//! Lets each domain have one job at a time in a queue that all domains share.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use cassmail_mail::Domain;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

/// A lock for each domain that has a job.
#[derive(Default)]
pub(super) struct DomainTurns(Mutex<HashMap<Domain, Weak<tokio::sync::Mutex<()>>>>);

impl DomainTurns {
    /// Waits until the earlier jobs of this domain have dropped their guards.
    pub(super) async fn wait(&self, domain: &Domain) -> OwnedMutexGuard<()> {
        self.lock_of(domain).lock_owned().await
    }

    fn lock_of(&self, domain: &Domain) -> Arc<tokio::sync::Mutex<()>> {
        let mut locks = self.0.lock();
        locks.retain(|_, lock| lock.strong_count() > 0);
        locks
            .get(domain)
            .and_then(Weak::upgrade)
            .unwrap_or_else(|| {
                let lock = Arc::default();
                locks.insert(domain.clone(), Arc::downgrade(&lock));
                lock
            })
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[test]
    fn a_domain_waits_for_its_own_jobs_only() {
        let turns = DomainTurns::default();
        let turn = |name: &str| turns.wait(&name.parse().unwrap()).now_or_never();
        let first = turn("a.example");
        assert!(first.is_some() && turn("a.example").is_none() && turn("b.example").is_some());
        drop(first);
        assert!(turn("a.example").is_some());
    }
}
