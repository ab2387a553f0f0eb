//! Manages aliases, and accounts that forward.

use std::collections::BTreeSet;

use cassmail_directory::is_role;
use cassmail_mail::{Address, Domain, LocalPart};
use cassmail_store::{AddressEntry, AddressFilter, AliasSenders, ErrorKind, Forwarding, NewAlias};

use super::accounts::{AdminResult, Administration, check_account_name, missing_is};
use super::cap_ledger::CapUse;
use super::error::AdministrationError;
use super::older_nodes::NewerSetting;

/// Maximum number of addresses to which an account forwards: they are read at each of its logins.
const MAX_FORWARD_TARGETS: usize = 20;

/// An alias as an administrator sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AliasSummary {
    /// The address of the alias.
    pub address: Address,
    /// The addresses that get its mail.
    pub targets: Vec<Address>,
    /// Who may write to it.
    pub senders: AliasSenders,
}

/// A new alias, or a change of one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AliasChange {
    /// The addresses that get its mail.
    pub targets: Vec<Address>,
    /// Who may write to it. `None`: no change; for a new alias, anyone.
    pub senders: Option<AliasSenders>,
}

/// A change of an alias that leaves its other targets as they are.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TargetsChange {
    /// Addresses that get its mail from now on.
    pub add: Vec<Address>,
    /// Addresses that no longer get it.
    pub remove: Vec<Address>,
    /// Who may write to it. `None`: no change.
    pub senders: Option<AliasSenders>,
}

/// A change of the forward of an account. `None`: no change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ForwardingChange {
    /// The addresses that get its mail; an empty list ends the forward.
    pub targets: Option<Vec<Address>>,
    /// Whether its own mailbox gets the mail, too. For a new forward it does not by default.
    pub keeps_copy: Option<bool>,
}

impl From<Vec<Address>> for AliasChange {
    fn from(targets: Vec<Address>) -> Self {
        Self {
            targets,
            senders: None,
        }
    }
}

impl AliasSummary {
    pub(super) fn of((address, entry): (Address, AddressEntry)) -> Option<Self> {
        match entry {
            AddressEntry::Alias {
                targets, senders, ..
            } => Some(Self {
                address,
                targets,
                senders,
            }),
            AddressEntry::Account { .. } | AddressEntry::Removed { .. } => None,
        }
    }
}

impl Administration {
    /// One alias.
    pub async fn alias(&self, address: &Address) -> AdminResult<AliasSummary> {
        let (address, entry) = self.kept(address).await?;
        let summary = entry.and_then(|entry| AliasSummary::of((address.clone(), entry)));
        summary.ok_or(AdministrationError::NoSuchAlias(address))
    }

    /// Creates an alias. If it exists with other targets, it is not changed: a caller who wants to
    /// add a target would remove all others. If it exists with the same targets, that is no error.
    pub async fn add_alias(
        &self,
        address: &Address,
        new: impl Into<AliasChange>,
    ) -> AdminResult<()> {
        let new = new.into();
        let names = |targets: &[Address]| -> BTreeSet<Address> {
            let names = targets
                .iter()
                .map(|target| self.directory.canonical(target));
            names.collect()
        };
        match self.kept(address).await? {
            (address, Some(AddressEntry::Alias { targets: there, .. }))
                if names(&there) != names(&new.targets) =>
            {
                Err(AdministrationError::AliasExists(address))
            }
            _ => self.put_alias(address, new).await,
        }
    }

    /// Creates an alias or replaces its targets. Mail for targets in other domains is forwarded to
    /// their servers.
    pub async fn put_alias(
        &self,
        address: &Address,
        change: impl Into<AliasChange>,
    ) -> AdminResult<()> {
        let AliasChange { targets, senders } = change.into();
        let (address, there) = self.kept_in_served_domain(address).await?;
        check_account_name(&address)?;
        if senders == Some(AliasSenders::LoggedIn) {
            if is_role(&address) {
                return Err(AdministrationError::RestrictedRole(address));
            }
            self.check_all_nodes_know(NewerSetting::RestrictedAlias)
                .await?;
        }
        let alias = NewAlias {
            targets: self.checked_targets(&address, targets).await?,
            senders: senders
                .or(there.map(|there| there.senders()))
                .unwrap_or_default(),
        };
        let mut turn = self.cap_turn(address.domain()).await?;
        // Read again in the turn: the alias may have been removed since.
        let is_new = turn.entry.caps.aliases.is_some() && self.kept(&address).await?.1.is_none();
        let change = CapUse {
            aliases: is_new.into(),
            ..CapUse::default()
        };
        self.admit(&mut turn, change).await?;
        match self.changed(self.store.put_alias(address.clone(), alias).await) {
            Err(error) if error.kind() == ErrorKind::Conflict => {
                Err(AdministrationError::AddressInUse(address))
            }
            Err(error) => Err(error.into()),
            Ok(()) => {
                turn.commit();
                Ok(())
            }
        }
    }

    /// Adds and removes targets of an alias.
    pub async fn change_alias(&self, address: &Address, change: TargetsChange) -> AdminResult<()> {
        let mut targets = self.alias(address).await?.targets;
        for removed in change.remove {
            let Some(at) = targets.iter().position(|it| self.is_same(it, &removed)) else {
                return Err(AdministrationError::NoSuchTarget(removed, address.clone()));
            };
            targets.remove(at);
        }
        targets.extend(change.add);
        let senders = change.senders;
        self.put_alias(address, AliasChange { targets, senders })
            .await
    }

    /// Changes where an account forwards its new mail.
    pub async fn set_forwarding(
        &self,
        address: &Address,
        change: ForwardingChange,
    ) -> AdminResult<()> {
        let (id, mut profile, _) = self.account(address).await?;
        let before = profile.clone();
        let old = profile.forwarding.take();
        let old_copy = old.as_ref().map(|old| old.keeps_copy);
        let keeps_copy = change.keeps_copy.or(old_copy).unwrap_or(false);
        let targets = match change.targets {
            Some(targets) if targets.is_empty() => {
                return self.replace_profile(id, before, profile).await;
            }
            Some(targets) if targets.len() > MAX_FORWARD_TARGETS => {
                return Err(AdministrationError::TooManyTargets(MAX_FORWARD_TARGETS));
            }
            Some(targets) => self.checked_targets(&profile.address, targets).await?,
            None => old.ok_or(AdministrationError::NoTarget)?.targets,
        };
        self.check_all_nodes_know(NewerSetting::AccountForward)
            .await?;
        profile.forwarding = Some(Forwarding {
            targets,
            keeps_copy,
        });
        self.replace_profile(id, before, profile).await
    }

    /// The targets of an alias or a forward, each once.
    pub(crate) async fn checked_targets(
        &self,
        of: &Address,
        targets: Vec<Address>,
    ) -> AdminResult<Vec<Address>> {
        let targets = self.distinct(targets);
        if targets.is_empty() {
            return Err(AdministrationError::NoTarget);
        }
        for target in &targets {
            self.check_target(target).await?;
            if self.is_same(target, of) {
                return Err(AdministrationError::AliasToItself(of.clone()));
            }
        }
        Ok(targets)
    }

    /// The addresses in their order, without other spellings of earlier ones.
    pub(super) fn distinct(&self, mut addresses: Vec<Address>) -> Vec<Address> {
        let mut seen = BTreeSet::new();
        addresses.retain(|address| seen.insert(self.directory.canonical(address)));
        addresses
    }

    async fn check_target(&self, target: &Address) -> AdminResult<()> {
        match self.served_target(target).await {
            Err(AdministrationError::ForeignTarget(_)) if self.directory.can_forward() => {
                if target.domain().is_literal() {
                    return Err(AdministrationError::LiteralDomain(target.domain().clone()));
                }
                self.check_all_nodes_know(NewerSetting::RemoteTarget).await
            }
            Err(AdministrationError::ForeignTarget(target)) => {
                Err(AdministrationError::CannotForward(target))
            }
            other => other,
        }
    }

    /// A page of a domain's aliases, beginning after `after`.
    pub async fn aliases(
        &self,
        domain: &Domain,
        after: Option<LocalPart>,
        limit: usize,
    ) -> AdminResult<Vec<AliasSummary>> {
        let domain = self.served(domain).await?;
        if domain.alias_of.is_some() {
            // Aliases that are left since the domain was renamed have no effect.
            return Ok(Vec::new());
        }
        let found = self
            .store
            .addresses(domain.name, AddressFilter::Aliases, after, limit);
        Ok(found
            .await?
            .into_iter()
            .filter_map(AliasSummary::of)
            .collect())
    }

    /// Removes an alias.
    pub async fn remove_alias(&self, address: &Address) -> AdminResult<()> {
        let (address, _) = self.kept(address).await?;
        let missing = || AdministrationError::NoSuchAlias(address.clone());
        let removed = self.changed(self.store.remove_alias(address.clone()).await);
        self.cap_ledger.forget(address.domain()).await;
        missing_is(removed, missing)
    }
}
