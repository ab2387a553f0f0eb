//! Hands an address to its next holder: what was given to the former account is deleted, and what
//! names the address is reported.

use std::collections::{BTreeMap, BTreeSet};
use std::slice;
use std::time::Duration;

use cassmail_mail::{Address, Domain};
use cassmail_store::directory::{Author, Binding, Profile};

use super::reference_search::ReferenceSearch;
use super::{Reference, ReferenceKind};
use crate::administration::{AdminResult, Administration, AdministrationError};

/// Maximum time of a search that can be given up, and what each address adds to it.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);
const SEARCH_TIME_PER_ADDRESS: Duration = Duration::from_millis(5);

/// Attempts to change an account. An import may create several of its former targets at once.
const MAX_ATTEMPTS: usize = 5;

/// The entries that lead to an address; none if the search has failed, or has taken too long.
pub type MailSources = Option<Vec<Reference>>;

impl Administration {
    /// The entries that lead to each of these addresses, from one search of bounded time.
    pub async fn mail_sources(&self, addresses: &[Address]) -> Vec<MailSources> {
        let addresses: Vec<_> = addresses
            .iter()
            .map(|address| self.directory.canonical(address))
            .collect();
        let references = tokio::select! {
            biased;
            found = self.references_to_any(addresses.iter().cloned().collect()) => found.ok(),
            () = self.clock.sleep(search_timeout(&addresses)) => None,
        };
        let Some(references) = references else {
            return vec![None; addresses.len()];
        };

        let mut by_target = BTreeMap::<_, Vec<_>>::new();
        for reference in references {
            by_target
                .entry(reference.meant.clone())
                .or_default()
                .push(reference);
        }
        addresses
            .into_iter()
            .map(|address| Some(self.leading_to(address, &by_target)))
            .collect()
    }

    fn leading_to(
        &self,
        address: Address,
        by_target: &BTreeMap<Address, Vec<Reference>>,
    ) -> Vec<Reference> {
        let mut found = Vec::new();
        let mut seen = BTreeSet::from([address.clone()]);
        let mut pending = vec![address];
        while let Some(address) = pending.pop() {
            for reference in by_target.get(&address).into_iter().flatten() {
                let holder = self.directory.canonical(&reference.holder);
                if reference.kind == ReferenceKind::Alias && seen.insert(holder.clone()) {
                    pending.push(holder);
                }
                found.push(reference.clone());
            }
        }
        found
    }

    /// Deletes the forwards and copies to the former account of an address. Call it before the
    /// address gets an account or an alias.
    pub(crate) async fn prepare_for_successor(&self, address: &Address) -> AdminResult<()> {
        match self.directory.entry(address).await? {
            Some((_, entry)) if entry.is_vacated() => {
                self.delete_ended_targets_at(slice::from_ref(address)).await
            }
            _ => Ok(()),
        }
    }

    /// Ends the copies to a removed alias. Call it before the address gets an account, whose owner
    /// is not the deputy whom the alias named.
    pub(crate) async fn end_copies_for_removed_alias(&self, address: &Address) -> AdminResult<()> {
        let entry = self.directory.entry(address).await?;
        if entry.is_none_or(|(_, entry)| entry.is_in_use()) {
            return Ok(());
        }

        let addresses = BTreeSet::from([self.directory.canonical(address)]);
        let mut search = ReferenceSearch::new(self).await?;
        for reference in search.meaning(&addresses).await? {
            if reference.kind != ReferenceKind::Copy {
                continue;
            }
            let (id, profile, _) = self.account(&reference.holder).await?;
            let ended = profile.deputies.iter().filter(|deputy| {
                deputy.address == reference.target
                    && matches!(deputy.binding, Binding::Address | Binding::Open)
            });
            self.change_profile(id, &profile, Profile::DEPUTIES.remove(ended))
                .await?;
        }
        Ok(())
    }

    /// Deletes the forwards and copies that were given to former accounts of free addresses.
    /// Otherwise targets without an account ID would reach the successor; on older nodes, all
    /// targets would.
    async fn delete_ended_targets_at(&self, addresses: &[Address]) -> AdminResult<()> {
        let addresses = addresses
            .iter()
            .map(|address| self.directory.canonical(address))
            .collect();
        let search = ReferenceSearch::new(self).await?.including_ended();
        let references = self.search_through_aliases(search, addresses).await?;
        self.delete_ended_among(references).await
    }

    /// Deletes the forwards and copies to accounts that were just removed, if that is quick. They
    /// have ended anyway, but an older node could still hand them to a successor.
    pub(crate) async fn tidy_up_after_removal(&self, addresses: &[Address]) {
        tokio::select! {
            biased;
            _ = self.delete_ended_targets_at(addresses) => {}
            () = self.clock.sleep(search_timeout(addresses)) => {}
        }
    }

    /// Deletes the ended forwards and copies to addresses in a domain. Call it before the domain is
    /// removed or renamed: its free addresses then mean something else.
    pub(crate) async fn delete_ended_targets_in(&self, domain: &Domain) -> AdminResult<()> {
        let references = ReferenceSearch::new(self)
            .await?
            .including_ended()
            .in_domain(domain)
            .await?;
        for reference in &references {
            if reference.kind == ReferenceKind::Copy {
                self.end_copies_for_removed_alias(&reference.meant).await?;
            }
        }
        self.delete_ended_among(references).await
    }

    async fn delete_ended_among(&self, references: Vec<Reference>) -> AdminResult<()> {
        for Reference { kind, holder, .. } in references {
            if let ReferenceKind::Forward | ReferenceKind::Copy = kind {
                self.delete_ended_targets_of(holder).await?;
            }
        }
        Ok(())
    }

    async fn delete_ended_targets_of(&self, holder: Address) -> AdminResult<()> {
        for _ in 0..MAX_ATTEMPTS {
            match self.try_to_delete_ended_targets(&holder).await {
                Err(AdministrationError::ConcurrentChange(_)) => {}
                Err(AdministrationError::NoSuchAccount(_)) => return Ok(()),
                result => return result,
            }
        }
        Err(AdministrationError::ConcurrentChange(holder))
    }

    async fn try_to_delete_ended_targets(&self, holder: &Address) -> AdminResult<()> {
        let (id, stored, _) = self.account(holder).await?;
        let current = self.directory.without_ended_targets(stored.clone()).await?;
        if current == stored {
            return Ok(());
        }

        // A target that another data center has removed must not come back.
        self.store.fetch_address(holder.clone()).await?;

        let ended_deputies = stored
            .deputies
            .iter()
            .filter(|deputy| !current.deputies.contains(deputy));
        let forwarding = (current.forwarding != stored.forwarding).then_some(current.forwarding);
        // A change that a person makes at the same time has to win.
        let change = Profile::FORWARDING
            .set_if_given(forwarding)
            .and(Profile::DEPUTIES.remove(ended_deputies))
            .by(Author::Server)
            .only_if_unchanged(&stored);
        self.change_profile(id, &stored, change).await
    }
}

fn search_timeout(addresses: &[Address]) -> Duration {
    SEARCH_TIMEOUT + SEARCH_TIME_PER_ADDRESS * u32::try_from(addresses.len()).unwrap_or(u32::MAX)
}
