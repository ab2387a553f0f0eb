//! Resolves an address to the accounts that get its mail (aliases: RFC 5321 3.9.1), and to
//! addresses at other servers.

mod aliases;
mod bindings;
mod domains;
mod expansion;
mod inbound_rules;
mod rules;

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Address, Clock, Domain, LocalPart};
use cassmail_store::directory::{AddressEntry, AliasSenders, DomainEntry, SendingLimits};
use cassmail_store::{AccountLookup, AddressLookup, Records as _, Store, StoreError};
use futures_util::future::try_join;
use tokio::sync::Mutex;

use self::aliases::Reached;
use self::inbound_rules::{RuleOwners, RulesCache};
use crate::domain_table::DomainTable;
use crate::lookup_cache::{CacheTtl, LookupCache};
use crate::receiver::Receiver;
use expansion::{AccountForwards, Expansion};

/// How addresses are looked up.
#[derive(Debug, Clone)]
pub struct DirectoryOptions {
    /// Whether `Bob@` and `bob@` are the same mailbox.
    pub local_part_case: LocalPartCase,
    /// The character that separates a mailbox from a tag, as in `bob+lists@`; none switches tags
    /// off.
    pub tag_separator: Option<char>,
    /// Gets mail for postmaster and abuse in domains that have no postmaster of their own.
    pub postmaster: Option<Address>,
    /// How long lookups are cached; for addresses, [`Store::address_ttl`] comes first.
    pub cache_ttl: CacheTtl,
}

/// Whether the case of local parts matters (RFC 5321 2.4 leaves it to the host that receives).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LocalPartCase {
    /// `Bob@` and `bob@` are the same mailbox.
    Insensitive,
    /// `Bob@` and `bob@` are different mailboxes.
    Sensitive,
}

/// What is read together with an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Prefetch {
    /// Only the address is read, so the cost does not depend on whether it has an account.
    Nothing,
    /// The account is read, too. In a cluster that saves a request for most accounts, and costs one
    /// more for other addresses.
    Account,
    /// The account is read as for a delivery: without the view of its mailbox, whose cost grows
    /// with the mailbox.
    Recipient,
}

/// The result of resolving an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Resolution {
    /// At least one account or another server gets the mail.
    Found(Destinations),
    /// The domain is served here, but the address does not exist.
    Unknown,
    /// The domain is not served here.
    NotLocal,
    /// The address leads only to accounts or domains that are disabled.
    Disabled,
}

/// Where the mail for a recipient goes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Destinations {
    /// The accounts that get the mail, each once, including deputies.
    pub accounts: Vec<Receiver>,
    /// The addresses at other servers: the targets of forwards, or the recipient that a user has
    /// named.
    pub remote: Vec<Address>,
    /// Who may write to the recipient.
    pub senders: AliasSenders,
    /// If an account forwards the mail: the accounts that the address leads to before forwards are
    /// followed.
    pub forwarded_by: Option<Vec<AccountId>>,
    /// Who has rules for incoming mail; see [`Destinations::rule_owners`].
    pub rule_owners: RuleOwners,
}

impl Destinations {
    /// One address at another server.
    pub fn remote(address: Address) -> Self {
        Self {
            remote: vec![address],
            ..Self::default()
        }
    }

    /// Whether this account owns the address. An account that only gets a copy or a forward may not
    /// send as the owner.
    pub fn include(&self, account: AccountId) -> bool {
        if let Some(owners) = &self.forwarded_by {
            return owners.contains(&account);
        }
        let mut owners = self.accounts.iter().filter(|to| !to.is_deputy);
        owners.any(|to| to.account == account)
    }
}

/// Names that every domain has (RFC 5321 4.5.1, RFC 6409 6.4, RFC 2142).
const ROLES: [&str; 2] = ["postmaster", "abuse"];

/// Whether an address is one of the [`ROLES`].
pub fn is_role(address: &Address) -> bool {
    let name = address.local().as_str();
    ROLES.iter().any(|role| name.eq_ignore_ascii_case(role))
}

/// Maximum depth of nested aliases, and of chained forwards: more is a mistake.
const MAX_ALIAS_DEPTH: usize = 10;

/// How long the result of a search for a domain with a postmaster is cached. The search may read
/// every domain, and any client can ask for it.
const POSTMASTER_TTL: Duration = Duration::from_mins(5);

/// Looks addresses up in the store.
#[derive(Clone)]
pub struct Directory {
    store: Arc<dyn Store>,
    clock: Arc<dyn Clock>,
    options: DirectoryOptions,
    recipients: Arc<LookupCache<Resolution>>,
    owners: Arc<LookupCache<Option<AccountId>>>,
    /// Domains that are not served here. Users write to many addresses in few domains.
    foreign: Arc<LookupCache<(), Domain>>,
    domain_table: Arc<parking_lot::Mutex<DomainTable>>,
    /// Domains that were read while the table did not answer.
    domains: Arc<LookupCache<Arc<DomainEntry>, Domain>>,
    sending_limits: Arc<LookupCache<SendingLimits, AccountId>>,
    inbound_rules: Arc<parking_lot::Mutex<RulesCache>>,
    /// The postmaster of the first domain that has one.
    first_postmaster: Arc<LookupCache<Option<Address>, ()>>,
    /// Locked during the search for `first_postmaster`, so that clients share one search.
    postmaster_search: Arc<Mutex<()>>,
    /// The domain that `has_domains` last found, and checks first at its next call.
    any_domain: Arc<parking_lot::Mutex<Option<Domain>>>,
    can_forward: bool,
}

impl Directory {
    /// A directory over the store's data. Clones share one cache.
    pub fn new(store: Arc<dyn Store>, clock: Arc<dyn Clock>, options: DirectoryOptions) -> Self {
        let domain_ttl = options.cache_ttl.all(options.cache_ttl.domain);
        let address_ttl = match store.address_ttl() {
            Some(ttl) => options.cache_ttl.all(ttl),
            None => options.cache_ttl,
        };
        // A shared store can miss a domain in the seconds after its replication has changed.
        let foreign_ttl = match store.address_ttl() {
            Some(ttl) => options.cache_ttl.all(options.cache_ttl.domain.min(3 * ttl)),
            None => domain_ttl,
        };

        Self {
            store,
            clock,
            recipients: Arc::new(LookupCache::new(address_ttl)),
            owners: Arc::new(LookupCache::new(address_ttl)),
            foreign: Arc::new(LookupCache::new(foreign_ttl)),
            domain_table: Arc::default(),
            domains: Arc::new(LookupCache::new(domain_ttl)),
            sending_limits: Arc::new(LookupCache::new(options.cache_ttl)),
            first_postmaster: Arc::new(LookupCache::new(options.cache_ttl.all(POSTMASTER_TTL))),
            inbound_rules: Arc::new(parking_lot::Mutex::new(RulesCache::new())),
            postmaster_search: Arc::default(),
            any_domain: Arc::default(),
            can_forward: false,
            options,
        }
    }

    /// A directory with the same options over another store.
    #[must_use]
    pub fn over(&self, store: Arc<dyn Store>) -> Self {
        Self::new(store, self.clock.clone(), self.options.clone()).forwarding(self.can_forward)
    }

    /// Allows aliases to forward to other servers, if this one can send there. Otherwise such
    /// targets get nothing.
    #[must_use]
    pub fn forwarding(self, can_forward: bool) -> Self {
        Self {
            can_forward,
            ..self
        }
    }

    /// Whether aliases may have targets at other servers.
    pub fn can_forward(&self) -> bool {
        self.can_forward
    }

    /// Clears the cache. Call it after each change of the directory, also after one whose outcome
    /// is unknown.
    pub fn clear_cache(&self) {
        self.recipients.clear();
        self.owners.clear();
        self.foreign.clear();
        self.domain_table.lock().invalidate();
        self.domains.clear();
        self.sending_limits.clear();
        self.inbound_rules.lock().invalidate();
        self.first_postmaster.clear();
    }

    /// The form in which addresses are compared. They are stored in the spelling that
    /// [`Directory::entry`] returns.
    pub fn canonical(&self, address: &Address) -> Address {
        self.folded(address).canonical()
    }

    /// The form in which a new address is stored.
    pub fn new_name(&self, address: &Address) -> Address {
        let folded = self.folded(address);
        folded.with_local(folded.local().composed())
    }

    fn folded(&self, address: &Address) -> Address {
        match self.options.local_part_case {
            LocalPartCase::Insensitive => address.with_local(address.local().to_lowercase()),
            LocalPartCase::Sensitive => address.clone(),
        }
    }

    /// The entry of exactly this address, with its stored spelling. An entry that is in use comes
    /// first, else one that was removed.
    pub async fn entry(
        &self,
        address: &Address,
    ) -> Result<Option<(Address, AddressEntry)>, StoreError> {
        let found = self.read_entry(address, Prefetch::Nothing).await?;
        Ok(found.map(|(address, lookup)| (address, lookup.entry)))
    }

    async fn read_entry(
        &self,
        address: &Address,
        prefetch: Prefetch,
    ) -> Result<Option<(Address, AddressLookup)>, StoreError> {
        let mut gone = None;
        for address in self.folded(address).spellings() {
            let lookup = match prefetch {
                Prefetch::Nothing => self.store.resolve(address.clone()).await?.map(Into::into),
                Prefetch::Account => self.store.look_up_address(address.clone()).await?,
                Prefetch::Recipient => {
                    self.store
                        .look_up_address_for_delivery(address.clone())
                        .await?
                }
            };
            match lookup {
                Some(lookup) if lookup.entry.is_in_use() => return Ok(Some((address, lookup))),
                Some(lookup) => gone = gone.or(Some((address, lookup))),
                None => {}
            }
        }
        Ok(gone)
    }

    /// The accounts that get mail for an address.
    pub async fn resolve(&self, address: &Address) -> Result<Resolution, StoreError> {
        let now = self.clock.now();
        let generation = match self.recipients.get(address, now) {
            Ok(answer) => return Ok(answer),
            Err(generation) => generation,
        };
        let domain = address.domain();
        let Err(foreign_generation) = self.foreign.get(domain, now) else {
            return Ok(Resolution::NotLocal);
        };
        // Boxed, so that a cache hit does not pay for the size of this future.
        let answer = Box::pin(self.look_up(address, AccountForwards::Follow)).await?;
        if answer == Resolution::NotLocal {
            self.foreign
                .put(foreign_generation, domain, &(), false, now);
            return Ok(answer);
        }
        let is_found = matches!(answer, Resolution::Found(_));
        self.recipients
            .put(generation, address, &answer, is_found, now);
        Ok(answer)
    }

    /// Resolves an address for mail that the queue delivers here, without the cache and without the
    /// forwards of accounts: those were applied when the mail was accepted.
    pub async fn resolve_without_forwards(
        &self,
        address: &Address,
    ) -> Result<Resolution, StoreError> {
        self.look_up(address, AccountForwards::Ignore).await
    }

    /// Resolves an address for mail that must not go to other servers, without the cache. Accounts
    /// that forward only there keep it.
    pub async fn resolve_locally(&self, address: &Address) -> Result<Resolution, StoreError> {
        let local = self.clone().forwarding(false);
        local.look_up(address, AccountForwards::Follow).await
    }

    async fn look_up(
        &self,
        address: &Address,
        forwards: AccountForwards,
    ) -> Result<Resolution, StoreError> {
        match self.in_its_domain(address).await? {
            Some((address, domain)) => self.look_up_in(&address, &domain, forwards).await,
            None => Ok(Resolution::NotLocal),
        }
    }

    async fn look_up_in(
        &self,
        address: &Address,
        domain: &DomainEntry,
        forwards: AccountForwards,
    ) -> Result<Resolution, StoreError> {
        if domain.is_disabled {
            return Ok(Resolution::Disabled);
        }
        let expansion = Expansion::new(self, domain, forwards);
        match self.find(address, domain, Prefetch::Recipient).await? {
            Some(lookup) => expansion.of(lookup).await,
            None => Ok(Resolution::Unknown),
        }
    }

    /// The domain that serves an address, and the address there: an alias of a domain means the
    /// same address in that domain. None if the domain is not served here.
    async fn in_its_domain(
        &self,
        address: &Address,
    ) -> Result<Option<(Address, Arc<DomainEntry>)>, StoreError> {
        let Some(domain) = self.cached_domain(address.domain()).await? else {
            return Ok(None);
        };
        let Some(name) = &domain.alias_of else {
            return Ok(Some((address.clone(), domain)));
        };
        let original = self.cached_domain(name).await?;
        // Another data center may not have the record of that domain yet, but always has its
        // addresses.
        let original = original.unwrap_or_else(|| Arc::new(DomainEntry::new(name.clone())));
        let address = address.with_domain(original.name.clone());
        Ok(Some((address, original)))
    }

    /// The accounts that get mail for `<Postmaster>` without a domain: those of the configured
    /// postmaster, else those of the first domain that has one.
    pub async fn resolve_postmaster(&self) -> Result<Resolution, StoreError> {
        let found = self.find_postmaster().await?;
        Ok(found.map_or(Resolution::Unknown, |(_, to)| Resolution::Found(to)))
    }

    /// The address that `<Postmaster>` stands for, and where its mail goes.
    pub async fn find_postmaster(&self) -> Result<Option<(Address, Destinations)>, StoreError> {
        if let Some(configured) = &self.options.postmaster
            && let Resolution::Found(to) = self.resolve(configured).await?
        {
            return Ok(Some((configured.clone(), to)));
        }
        let _searching = self.postmaster_search.lock().await;
        if let Ok(cached) = self.first_postmaster.get(&(), self.clock.now()) {
            let Some(postmaster) = cached else {
                return Ok(None);
            };
            if let Resolution::Found(to) = self.resolve(&postmaster).await? {
                return Ok(Some((postmaster, to)));
            }
        }
        self.search_postmaster().await
    }

    /// Reads one domain after the other until one has a postmaster, and caches which one it is.
    async fn search_postmaster(&self) -> Result<Option<(Address, Destinations)>, StoreError> {
        let generation = self.first_postmaster.generation();
        let mut found = None;
        for domain in self.store.list_records::<DomainEntry>().await? {
            if let Resolution::Found(to) = Box::pin(self.resolve_postmaster_of(&domain)).await? {
                found = postmaster_of(&domain).zip(Some(to));
                break;
            }
        }
        let postmaster = found.as_ref().map(|(address, _)| address.clone());
        let (is_found, now) = (postmaster.is_some(), self.clock.now());
        self.first_postmaster
            .put(generation, &(), &postmaster, is_found, now);
        Ok(found)
    }

    /// The accounts that get mail for postmaster of a domain.
    pub async fn resolve_postmaster_of(
        &self,
        domain: &DomainEntry,
    ) -> Result<Resolution, StoreError> {
        let Some(postmaster) = postmaster_of(domain) else {
            return Ok(Resolution::Unknown);
        };
        if domain.alias_of.is_some() {
            return self.look_up(&postmaster, AccountForwards::Follow).await;
        }
        self.look_up_in(&postmaster, domain, AccountForwards::Follow)
            .await
    }

    /// The account for a login name: the account at this address, or the only one to which an alias
    /// delivers. So a device keeps working when its account gets another address.
    pub async fn account(&self, address: &Address) -> Result<Option<AccountId>, StoreError> {
        let found = self.login_account(address, Prefetch::Nothing).await?;
        Ok(found.map(|(id, _)| id))
    }

    /// Like [`Directory::account`], with the account itself if this call has read it.
    pub async fn login_account(
        &self,
        address: &Address,
        prefetch: Prefetch,
    ) -> Result<Option<(AccountId, Option<AccountLookup>)>, StoreError> {
        // Stores of earlier versions may have an account for each spelling.
        let key = self.folded(address);
        let now = self.clock.now();
        let generation = match self.owners.get(&key, now) {
            Ok(owner) => return Ok(owner.map(|id| (id, None))),
            Err(generation) => generation,
        };

        let mut reached = match self.login_entry(address, prefetch).await? {
            Some((_, lookup)) => self.follow_all(lookup, Prefetch::Account).await?,
            None => Reached::default(),
        };
        let owner = match reached.accounts[..] {
            [only] => Some(only),
            _ => None,
        };

        self.owners
            .put(generation, &key, &owner, owner.is_some(), now);
        Ok(owner.map(|id| (id, reached.lookups.remove(&id).map(|lookup| *lookup))))
    }

    /// Like [`Directory::account`], but asks the store. For when a cached answer has proved wrong.
    pub async fn account_uncached(
        &self,
        address: &Address,
    ) -> Result<Option<AccountId>, StoreError> {
        self.owners.remove(&self.folded(address));
        self.account(address).await
    }

    /// The entry of a login name. The domain is looked up for every name, so that the time of an
    /// answer does not tell which names exist.
    async fn login_entry(
        &self,
        address: &Address,
        prefetch: Prefetch,
    ) -> Result<Option<(Address, AddressLookup)>, StoreError> {
        let both = try_join(
            self.cached_domain(address.domain()),
            self.read_entry(address, prefetch),
        );
        let (domain, found) = both.await?;
        match domain.and_then(|domain| domain.alias_of.clone()) {
            Some(original) => {
                self.read_entry(&address.with_domain(original), prefetch)
                    .await
            }
            None => Ok(found),
        }
    }

    /// The account at exactly this address, read from the store, without following aliases. Changes
    /// use this lookup: what an administrator may do depends on the domain of the address, and an
    /// alias may deliver to another domain.
    pub async fn account_at(&self, address: &Address) -> Result<Option<AccountId>, StoreError> {
        Ok(match self.entry(address).await? {
            Some((_, AddressEntry::Account { id, .. })) => Some(id),
            _ => None,
        })
    }

    /// The entry that serves an address. The first of these that exists: its own, that of the
    /// address without the tag, that of the postmaster (for postmaster and abuse), that of the
    /// catch-all.
    async fn find(
        &self,
        address: &Address,
        domain: &DomainEntry,
        prefetch: Prefetch,
    ) -> Result<Option<AddressLookup>, StoreError> {
        let own = [Some(address.clone()), self.without_tag(address)];
        if let Some(entry) = self.first_in_use(own, prefetch).await? {
            return Ok(Some(entry));
        }
        let fallbacks = [
            self.role_fallback(address, domain),
            domain.catch_all.clone(),
        ];
        let mut fallback = self.first_in_use(fallbacks, prefetch).await?;
        // An alias restricts only mail that names it.
        if let Some(lookup) = &mut fallback
            && let AddressEntry::Alias { senders, .. } = &mut lookup.entry
        {
            *senders = AliasSenders::Anyone;
        }
        Ok(fallback)
    }

    /// The target of the catch-all, if that is what gets the mail for an address.
    pub async fn catch_all_for(&self, address: &Address) -> Result<Option<Address>, StoreError> {
        let Some((address, domain)) = self.in_its_domain(address).await? else {
            return Ok(None);
        };
        if domain.catch_all.is_none() {
            return Ok(None);
        }

        let without_catch_all = DomainEntry {
            catch_all: None,
            ..DomainEntry::clone(&domain)
        };
        let holder = self
            .find(&address, &without_catch_all, Prefetch::Recipient)
            .await?;
        Ok(domain.catch_all.clone().filter(|_| holder.is_none()))
    }

    async fn first_in_use(
        &self,
        candidates: [Option<Address>; 2],
        prefetch: Prefetch,
    ) -> Result<Option<AddressLookup>, StoreError> {
        for candidate in candidates.into_iter().flatten() {
            let found = self.read_entry(&candidate, prefetch).await?;
            if let Some((_, lookup)) = found
                && lookup.entry.is_in_use()
            {
                return Ok(Some(lookup));
            }
        }
        Ok(None)
    }

    /// The character before a tag; none if tags are off.
    pub fn tag_separator(&self) -> Option<char> {
        self.options.tag_separator
    }

    /// `bob@` for `bob+lists@`; none if the address has no tag.
    pub fn without_tag(&self, address: &Address) -> Option<Address> {
        let separator = self.options.tag_separator?;
        let (mailbox, _tag) = address.local().as_str().split_once(separator)?;
        Some(address.with_local(LocalPart::from_name(mailbox).ok()?))
    }

    fn role_fallback(&self, address: &Address, domain: &DomainEntry) -> Option<Address> {
        self.postmaster_target(domain)
            .filter(|_| is_role(address))
            .cloned()
    }

    /// The address that gets a domain's mail for postmaster and abuse, if these do not exist.
    pub fn postmaster_target<'a>(&'a self, domain: &'a DomainEntry) -> Option<&'a Address> {
        domain
            .postmaster
            .as_ref()
            .or(self.options.postmaster.as_ref())
    }
}

/// The address `postmaster@` of a domain.
pub fn postmaster_of(domain: &DomainEntry) -> Option<Address> {
    let role = ROLES[0].parse::<LocalPart>().ok()?;
    Some(Address::new(role, domain.name.clone()))
}
