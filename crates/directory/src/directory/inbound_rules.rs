//! Looks up the rules for incoming mail: whose apply to a recipient, and what they say.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Domain, LruMap, Moment};
use cassmail_store::StoreResult;
use cassmail_store::directory::{DomainEntry, Profile};
use cassmail_store::sets::{InboundRules, MarkStyle, SetOwner, inbound_rules};

use super::{Destinations, Directory, Resolution};
use crate::Receiver;

/// How long rules are cached. Changes in this process apply at once.
const TTL: Duration = Duration::from_secs(10);

/// Maximum number of owners whose rules are cached.
const CAPACITY: usize = 2000;

/// Rules as they were last read. They are kept after their TTL, for when the store fails.
pub(super) struct RulesCache {
    rules: LruMap<SetOwner, Option<CachedRules>>,
    /// Increases with each change.
    generation: u64,
}

#[derive(Clone)]
struct CachedRules {
    rules: Arc<InboundRules>,
    generation: u64,
    read_at: Moment,
}

impl RulesCache {
    pub(super) fn new() -> Self {
        Self {
            rules: LruMap::with_capacity(CAPACITY),
            generation: 0,
        }
    }

    pub(super) fn invalidate(&mut self) {
        self.generation += 1;
    }
}

/// The accounts and domains on the way of an address that have rules; mostly none.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RuleOwners {
    /// Each account, then its domain.
    by_account: BTreeMap<AccountId, Vec<SetOwner>>,
    /// The domains of these accounts.
    domains: BTreeMap<AccountId, Domain>,
    of_address: Option<SetOwner>,
}

impl RuleOwners {
    pub(super) fn new(domain: &DomainEntry) -> Self {
        Self {
            by_account: BTreeMap::new(),
            domains: BTreeMap::new(),
            of_address: owner_of(domain),
        }
    }

    pub(super) fn add(&mut self, id: AccountId, profile: &Profile, domain: Option<SetOwner>) {
        let own = profile.has_inbound_rules.then_some(SetOwner::Account(id));
        if own.is_some() || domain.is_some() {
            self.by_account
                .insert(id, own.into_iter().chain(domain).collect());
            self.domains
                .insert(id, profile.address.domain().canonical());
        }
    }

    /// Whether only the rules of the server apply.
    pub fn is_empty(&self) -> bool {
        self.by_account.is_empty() && self.of_address.is_none()
    }

    fn of(&self, account: Option<AccountId>) -> &[SetOwner] {
        let owners = account.and_then(|id| self.by_account.get(&id));
        owners.map_or(&[], Vec::as_slice)
    }
}

pub(super) fn owner_of(domain: &DomainEntry) -> Option<SetOwner> {
    domain.has_inbound_rules.then(|| domain.into())
}

impl Destinations {
    /// The account whose address this is, if it leads to no other one before forwards apply.
    pub fn sole_owner(&self) -> Option<AccountId> {
        match (&self.forwarded_by, &self.accounts[..]) {
            (Some(owners), _) => owners.first().copied().filter(|_| owners.len() == 1),
            (None, [only, deputies @ ..]) => {
                let is_alone =
                    self.remote.is_empty() && deputies.first().is_none_or(|one| one.is_deputy);
                is_alone.then_some(only.account)
            }
            (None, _) => None,
        }
    }

    /// The domain of an account on the way, if it or its domain has rules.
    pub fn domain_with_rules(&self, account: AccountId) -> Option<&Domain> {
        self.rule_owners.domains.get(&account)
    }

    /// Whether an account on the way may have rules of its own.
    pub fn has_rules(&self, account: AccountId) -> bool {
        self.rule_owners.of(Some(account)).first() == Some(&SetOwner::Account(account))
    }

    /// Whose entries apply to the mail for a mailbox, or for other servers, in the order of their
    /// precedence: the mailbox, the owner of the address, their domains, and the server.
    pub fn rule_owners(&self, mailbox: Option<AccountId>) -> Vec<SetOwner> {
        let known = &self.rule_owners;
        let all = known.of(mailbox).iter().chain(known.of(self.sole_owner()));
        let mut owners = Vec::new();
        for owner in all.chain(&known.of_address).chain([&SetOwner::Server]) {
            owners.retain(|earlier| earlier != owner);
            owners.push(owner.clone());
        }
        owners
    }
}

impl Directory {
    /// The rules of an owner. While the store fails, these are the last known ones.
    pub async fn inbound_rules(&self, owner: &SetOwner) -> StoreResult<Arc<InboundRules>> {
        let now = self.clock.now();
        let (known, generation) = {
            let mut cache = self.inbound_rules.lock();
            (cache.rules.entry(owner).clone(), cache.generation)
        };
        if let Some(known) = &known
            && known.generation == generation
            && now.since(known.read_at) < TTL
        {
            return Ok(Arc::clone(&known.rules));
        }
        let rules = match Box::pin(inbound_rules(&*self.store, owner.clone())).await {
            Ok(rules) => Arc::new(rules),
            Err(error) => known.ok_or(error)?.rules,
        };
        *self.inbound_rules.lock().rules.entry(owner) = Some(CachedRules {
            rules: Arc::clone(&rules),
            generation,
            read_at: now,
        });
        Ok(rules)
    }

    /// The style of marks in one of the mailboxes of an address: that of the account, else of its
    /// domain, else of the server.
    pub async fn mark_style(
        &self,
        to: &Destinations,
        mailbox: AccountId,
    ) -> StoreResult<MarkStyle> {
        for owner in to
            .rule_owners
            .of(Some(mailbox))
            .iter()
            .chain([&SetOwner::Server])
        {
            if let Some(style) = self.inbound_rules(owner).await?.mark_style {
                return Ok(style);
            }
        }
        Ok(MarkStyle::default())
    }

    /// The mailbox of the account that gets marked mail in a domain, without its forwards and
    /// deputies. None if it gets no mail, or is in another domain after a renaming: that may be of
    /// another customer.
    pub async fn spam_mailbox(
        &self,
        account: AccountId,
        domain: &Domain,
    ) -> StoreResult<Option<Receiver>> {
        let Some((profile, _)) = self.store.account(account).await? else {
            return Ok(None);
        };
        if profile.address.domain().canonical() != *domain {
            return Ok(None);
        }
        Ok(
            match self.resolve_without_forwards(&profile.address).await? {
                Resolution::Found(to) => to.accounts.into_iter().find(|one| one.account == account),
                Resolution::Unknown | Resolution::NotLocal | Resolution::Disabled => None,
            },
        )
    }
}
