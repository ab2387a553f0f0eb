//! Finds the entries that name an address as a target, lets them follow a new name, and tells which
//! targets get no mail.
//!
//! The store has no index by target, so a search lists the addresses of all domains.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_directory::{Resolution, postmaster_of};
use cassmail_mail::{Address, Domain};
use cassmail_store::StoreError;
use cassmail_store::directory::{AddressEntry, AddressFilter, DomainEntry, Profile};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::administration::{AdminResult, Administration, MAX_CONCURRENT_READS};

/// An entry that names an address as a target of mail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reference {
    /// What kind of entry it is.
    pub kind: ReferenceKind,
    /// The address of the alias or account; for a setting of a domain, its `postmaster@`.
    pub holder: Address,
    /// The target as the entry has it.
    pub target: Address,
    /// The target in canonical form: without a tag, and in the domain that serves it.
    pub(crate) meant: Address,
}

/// The kinds of entries that have targets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReferenceKind {
    /// An alias.
    Alias,
    /// The catch-all of a domain.
    CatchAll,
    /// The postmaster of a domain, or that of the configuration.
    Postmaster,
    /// An account that forwards.
    Forward,
    /// An account with a deputy.
    Copy,
}

/// Why mail for an address is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DeadEnd {
    /// The address leads to no account and to no other server.
    Missing,
    /// The address leads only to accounts or domains that are disabled.
    Disabled,
}

impl Administration {
    /// Which of these targets of aliases or forwards get no mail. Those at other servers get some,
    /// if this one sends.
    pub async fn dead_ends(
        &self,
        targets: Vec<Address>,
    ) -> AdminResult<BTreeMap<Address, DeadEnd>> {
        self.find_dead_ends(targets, self.directory.can_forward())
            .await
    }

    /// Which of these addresses get no mail at this server. A postmaster or a catch-all cannot be
    /// at another one.
    pub async fn local_dead_ends(
        &self,
        addresses: Vec<Address>,
    ) -> AdminResult<BTreeMap<Address, DeadEnd>> {
        self.find_dead_ends(addresses, false).await
    }

    async fn find_dead_ends(
        &self,
        targets: Vec<Address>,
        may_be_remote: bool,
    ) -> AdminResult<BTreeMap<Address, DeadEnd>> {
        let read = async |target: Address| {
            let dead_end = match self.directory.resolve(&target).await? {
                Resolution::Found(_) => None,
                Resolution::NotLocal if may_be_remote => None,
                Resolution::NotLocal | Resolution::Unknown => Some(DeadEnd::Missing),
                Resolution::Disabled => Some(DeadEnd::Disabled),
            };
            Ok::<_, StoreError>(dead_end.map(|dead_end| (target, dead_end)))
        };
        let reads = stream::iter(targets.into_iter().map(read));
        let found: Vec<_> = reads.buffered(MAX_CONCURRENT_READS).try_collect().await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// The targets of the alias or the forward at an address; empty if it has none.
    pub async fn targets_of(&self, address: &Address) -> AdminResult<Vec<Address>> {
        Ok(match self.stored_entry(address).await?.1 {
            Some(AddressEntry::Alias { targets, .. }) => targets,
            Some(AddressEntry::Account { id, .. }) => {
                let forwarding = self
                    .store
                    .account(id)
                    .await?
                    .and_then(|(profile, _)| profile.forwarding);
                forwarding
                    .map(|forwarding| forwarding.targets)
                    .unwrap_or_default()
            }
            Some(AddressEntry::Removed { .. }) | None => Vec::new(),
        })
    }

    /// The entries that lead to an address, directly or through aliases. Forwards and copies are
    /// only searched in its own domain, since each account has to be read for them.
    pub async fn references_to(&self, address: &Address) -> AdminResult<Vec<Reference>> {
        let address = self.directory.canonical(address);
        let is_own = |domain: &Domain| domain.canonical() == *address.domain();
        let mut rest = self.all_references(is_own).await?;
        let (mut found, mut level) = (Vec::new(), BTreeSet::from([address.clone()]));
        while !level.is_empty() {
            let leading = rest.extract_if(.., |one| level.contains(&one.meant));
            let leading: Vec<_> = leading.collect();
            let aliases = leading
                .iter()
                .filter(|one| one.kind == ReferenceKind::Alias);
            level = aliases
                .map(|one| self.directory.canonical(&one.holder))
                .collect();
            found.extend(leading);
        }
        Ok(found)
    }

    /// The entries of other domains that name an address in this one.
    pub async fn references_into(&self, domain: &Domain) -> AdminResult<Vec<Reference>> {
        let is_in = |address: &Address| address.domain().canonical() == domain.canonical();
        let mut all = self.all_references(|_| true).await?;
        all.retain(|one| is_in(&one.target) && !is_in(&one.holder));
        Ok(all)
    }

    /// Gives each entry the target that `new_target` returns for it, if any. It can be repeated.
    pub(crate) async fn retarget(
        &self,
        new_target: impl Fn(&Reference) -> Option<Address>,
    ) -> AdminResult<()> {
        let all = self.all_references(|_| true).await?;
        let changes: Vec<_> = all
            .iter()
            .filter_map(|it| Some((it, new_target(it)?)))
            .collect();
        if !changes.is_empty() {
            // A target that another data center has removed would come back under its new name.
            let verb = "change the entries with the old name";
            self.changed(self.store.check_data_centers(verb).await)?;
        }
        for (reference, new) in changes {
            self.replace_target(reference, &new).await?;
        }
        Ok(())
    }

    /// Changes one entry. It is read again, since the search may have taken long.
    async fn replace_target(&self, reference: &Reference, new: &Address) -> AdminResult<()> {
        let Reference {
            kind,
            holder,
            target: old,
            ..
        } = reference;
        let replace = |target: &mut Address| {
            if target == old {
                target.clone_from(new);
            }
        };
        if let ReferenceKind::CatchAll | ReferenceKind::Postmaster = kind {
            let entry = self.served(holder.domain()).await?;
            let moved = |target: Option<&Address>| (target == Some(old)).then(|| Some(new.clone()));
            let change = DomainEntry::POSTMASTER
                .set_if_given(moved(entry.postmaster.as_ref()))
                .and(DomainEntry::CATCH_ALL.set_if_given(moved(entry.catch_all.as_ref())));
            return self.change_domain(&entry, change).await;
        }
        self.store.fetch_address(holder.clone()).await?;
        match self.store.resolve(holder.clone()).await? {
            Some(AddressEntry::Alias { targets, .. }) if targets.contains(old) => {
                let is_there = targets.iter().any(|it| it != old && self.is_same(it, new));
                let change = AddressEntry::TARGETS
                    .remove([old])
                    .and(AddressEntry::TARGETS.add((!is_there).then_some(new)));
                self.change_stored_alias(holder, change).await
            }
            Some(AddressEntry::Account { .. }) => {
                let (id, profile, _) = self.account(holder).await?;
                let mut forwarding = profile.forwarding.clone();
                forwarding.take_if(|it| !it.targets.contains(old));
                forwarding
                    .iter_mut()
                    .flat_map(|it| &mut it.targets)
                    .for_each(replace);
                let deputy = profile.deputies.iter().find(|it| it.address == *old);
                let mut renamed = deputy.cloned();
                renamed
                    .iter_mut()
                    .map(|it| &mut it.address)
                    .for_each(replace);
                let change = Profile::FORWARDING
                    .set_if_given(forwarding.map(Some))
                    .and(Profile::DEPUTIES.remove(deputy))
                    .and(Profile::DEPUTIES.add(&renamed));
                self.change_profile(id, &profile, change).await
            }
            _ => Ok(()),
        }
    }

    /// The targets of all aliases and domains, and of the accounts in the domains that
    /// `reads_accounts` selects.
    async fn all_references(
        &self,
        reads_accounts: impl Fn(&Domain) -> bool,
    ) -> AdminResult<Vec<Reference>> {
        let mut all = Vec::new();
        for domain in self.domains().await? {
            if domain.alias_of.is_some() {
                continue;
            }
            all.extend(self.references_of_domain(&domain).await?);
            let filter = if reads_accounts(&domain.name) {
                AddressFilter::InUse
            } else {
                AddressFilter::Aliases
            };
            let entries = self.addresses_of(&domain.name, filter).await?.into_iter();
            let reads = entries.map(|(address, entry)| self.references_of(address, entry));
            let mut reads = stream::iter(reads).buffered(MAX_CONCURRENT_READS);
            while let Some(references) = reads.try_next().await? {
                all.extend(references);
            }
        }
        Ok(all)
    }

    async fn references_of_domain(&self, domain: &DomainEntry) -> AdminResult<Vec<Reference>> {
        let Some(holder) = postmaster_of(domain) else {
            return Ok(Vec::new());
        };
        let postmaster = self.directory.postmaster_target(domain);
        let postmaster = postmaster.map(|target| (ReferenceKind::Postmaster, target.clone()));
        let catch_all = domain
            .catch_all
            .clone()
            .map(|target| (ReferenceKind::CatchAll, target));
        self.references(holder, postmaster.into_iter().chain(catch_all).collect())
            .await
    }

    async fn references_of(
        &self,
        holder: Address,
        entry: AddressEntry,
    ) -> AdminResult<Vec<Reference>> {
        let mut named = Vec::new();
        match entry {
            AddressEntry::Alias { targets, .. } => {
                named.extend(
                    targets
                        .into_iter()
                        .map(|target| (ReferenceKind::Alias, target)),
                );
            }
            AddressEntry::Account { id, .. } => {
                if let Some((profile, _)) = self.store.account(id).await? {
                    let forwards = profile.forwarding.into_iter().flat_map(|one| one.targets);
                    named.extend(forwards.map(|target| (ReferenceKind::Forward, target)));
                    let deputies = self.present_deputies(profile.deputies).into_iter();
                    named.extend(deputies.map(|deputy| (ReferenceKind::Copy, deputy.address)));
                }
            }
            AddressEntry::Removed { .. } => {}
        }
        self.references(holder, named).await
    }

    async fn references(
        &self,
        holder: Address,
        named: Vec<(ReferenceKind, Address)>,
    ) -> AdminResult<Vec<Reference>> {
        let mut references = Vec::with_capacity(named.len());
        for (kind, target) in named {
            references.push(Reference {
                kind,
                holder: holder.clone(),
                meant: self.meant_by(&target, holder.domain()).await?,
                target,
            });
        }
        Ok(references)
    }

    /// The canonical address that a target means. `hosted` is a domain that is known to be no
    /// alias.
    pub(crate) async fn meant_by(&self, target: &Address, hosted: &Domain) -> AdminResult<Address> {
        let mut meant = target.clone();
        if target.domain() != hosted
            && let Some(original) = self
                .directory
                .domain(target.domain())
                .await?
                .and_then(|entry| entry.alias_of)
        {
            meant = target.with_domain(original);
        }
        if let Some(untagged) = self.directory.without_tag(&meant)
            && self.stored_entry(&meant).await?.1.is_none()
        {
            meant = untagged;
        }
        Ok(self.directory.canonical(&meant))
    }
}
