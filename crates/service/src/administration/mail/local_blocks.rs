//! Finds the block entries that also refuse senders of this server, so that commands can warn.

use std::collections::{HashMap, HashSet};

use cassmail_mail::Domain;
use cassmail_store::directory::DomainEntry;
use cassmail_store::sets::{Access, SenderPattern};

use super::{InboundEntry, RulesScope};
use crate::administration::{AdminResult, Administration};
use crate::inbound::EntryOwner;

impl Administration {
    /// For each entry, whether it blocks logins, relays or local users of a hosted domain. Whether
    /// a blocked address exists is not looked up: it may be that of another customer.
    pub async fn blocks_local_senders(&self, entries: &[InboundEntry]) -> AdminResult<Vec<bool>> {
        let mut hosted = HostedNames::default();
        if entries.iter().any(|entry| blocking_owner(entry).is_some()) {
            for domain in self.domains().await? {
                hosted.add(&domain);
            }
        }

        Ok(entries
            .iter()
            .map(|entry| hosted.are_blocked_by(entry))
            .collect())
    }
}

/// The owner of a block entry. None for allow entries, for the entries of the server, and for an
/// account's entry for itself, since these never block a sender of this server.
fn blocking_owner(entry: &InboundEntry) -> Option<EntryOwner<'_>> {
    match (entry.access, &entry.scope) {
        (Access::Allow, _) | (_, RulesScope::Server) => None,
        (_, RulesScope::Domain(domain)) => Some(EntryOwner::Domain(domain)),
        (_, RulesScope::Account(account)) => {
            let itself = SenderPattern::Address(SenderPattern::spelling(account));
            (entry.sender != itself).then_some(EntryOwner::AccountIn(account.domain()))
        }
    }
}

/// The hosted domains, and all domains above them.
#[derive(Default)]
struct HostedNames {
    domains: HashSet<String>,
    parents: HashSet<String>,
    /// For each domain, its own name and those of its aliases.
    own_names: HashMap<Domain, Vec<Domain>>,
}

impl HostedNames {
    fn add(&mut self, entry: &DomainEntry) {
        let domain = entry.name.canonical();
        let owner = entry.alias_of.as_ref().unwrap_or(&domain).canonical();
        self.own_names
            .entry(owner)
            .or_default()
            .push(domain.clone());

        let mut name = domain.as_str();
        self.domains.insert(name.to_owned());
        while let Some((_, parent)) = name.split_once('.') {
            self.parents.insert(parent.to_owned());
            name = parent;
        }
    }

    fn are_blocked_by(&self, entry: &InboundEntry) -> bool {
        let Some(owner) = blocking_owner(entry) else {
            return false;
        };
        let mut own_names = self.own_names.get(&owner.domain()).into_iter().flatten();
        self.fits(&entry.sender) && !own_names.any(|name| owner.guards(name, &entry.sender))
    }

    fn fits(&self, pattern: &SenderPattern) -> bool {
        match pattern {
            SenderPattern::Network(_) => false,
            SenderPattern::Address(address) => self.domains.contains(address.domain().as_str()),
            SenderPattern::Domain(domain) => {
                self.domains.contains(domain.as_str()) || self.parents.contains(domain.as_str())
            }
        }
    }
}
