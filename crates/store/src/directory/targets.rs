//! Searches by target: which aliases and accounts pass mail on to an address.

use cassmail_mail::{AccountId, Address, Domain};

use super::{AddressEntry, Forwarding, Profile};

/// An entry that may name a target.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Referrer {
    /// An alias, in its stored spelling.
    Alias(Address),
    /// An account with a forward or a deputy.
    Account(AccountId),
}

/// Some targets in one domain, in any spelling and case.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TargetPattern {
    domain: Domain,
    prefix: String,
}

impl TargetPattern {
    /// One address.
    pub fn address(address: &Address) -> Self {
        Self::followed_by(address, '@')
    }

    /// All addresses whose local part continues that of this one with a separator, as tags do.
    pub fn followed_by(address: &Address, separator: char) -> Self {
        let local = address.local().to_lowercase().composed();
        Self {
            domain: address.domain().canonical(),
            prefix: format!("{}{separator}", local.as_str()),
        }
    }

    /// All addresses of a domain.
    pub fn all_of(domain: &Domain) -> Self {
        Self {
            domain: domain.canonical(),
            prefix: String::new(),
        }
    }

    /// The canonical domain.
    pub fn domain(&self) -> &Domain {
        &self.domain
    }

    /// The start of the keys that match. The key of a target is the prefix of [`Self::address`].
    pub fn prefix(&self) -> &str {
        &self.prefix
    }
}

impl AddressEntry {
    /// The targets, if it is an alias.
    pub fn into_targets(self) -> Vec<Address> {
        match self {
            Self::Alias { targets, .. } => targets,
            Self::Account { .. } | Self::Removed { .. } => Vec::new(),
        }
    }
}

impl Profile {
    /// The targets of its forward, and its deputies, also those whose time has ended.
    pub fn into_targets(self) -> Vec<Address> {
        let forwards = self
            .forwarding
            .into_iter()
            .flat_map(Forwarding::into_addresses);
        let deputies = self.deputies.into_iter().map(|deputy| deputy.address);
        forwards.chain(deputies).collect()
    }
}
