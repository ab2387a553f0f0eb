//! Manages the rules for incoming mail: entries, the style of marks, and vacation replies.

use std::net::IpAddr;

use cassmail_mail::{AccountId, Address, Domain, UnixTime};
use cassmail_store::directory::{
    AddressEntry, AddressFilter, Author, DomainEntry, MailboxSettings as _, Profile,
};
use cassmail_store::sets::{
    Access, InboundCounts, InboundRules, MarkStyle, RuleChange, SenderPattern, SetOwner, Vacation,
    change_inbound_rules, inbound_rules,
};
use cassmail_store::{ErrorKind, ReadScope};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::administration::older_nodes::NewerSetting;
use crate::administration::{
    AdminResult, Administration, AdministrationError, MAX_CONCURRENT_READS,
};
use crate::inbound::{Inbound, InboundMode, recent_counts};

/// Maximum number of entries of the server, of a domain and of an account.
const MAX_ENTRIES: usize = 1000;

/// Maximum size of the text of a vacation reply, in bytes.
const MAX_VACATION_SIZE: usize = 10_000;

/// A local client is probably a proxy if it brings this many messages, and this share of all.
const MIN_PROXY_MESSAGES: u64 = 10;
const MIN_PROXY_PERCENT: u64 = 80;

/// Whose rules an administrator means.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RulesScope {
    /// The whole server.
    Server,
    /// A domain.
    Domain(Domain),
    /// An account.
    Account(Address),
}

/// Who sets a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RuleAuthor {
    /// An administrator, who may change all rules.
    Administrator,
    /// The user of the account, who may not undo what an administrator has decided.
    User,
}

/// An allow or block entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboundEntry {
    /// For whose mail it counts.
    pub scope: RulesScope,
    /// The senders that it names.
    pub sender: SenderPattern,
    /// What it does.
    pub access: Access,
    /// Who has set it.
    pub author: RuleAuthor,
}

/// How users see that a message is marked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Marked {
    /// Its subject has a tag.
    Subject,
    /// It has only the header field.
    Header,
    /// It goes to the folder Junk, if its owner uses IMAP.
    Junk,
    /// It goes to this account.
    Account(Address),
}

/// The style of marks of the server, a domain or an account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MarkSetting {
    /// What is set for it.
    pub own: Option<Marked>,
    /// What applies.
    pub effective: Marked,
}

/// When a vacation reply is sent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct VacationPeriod {
    /// Its beginning; none: at once.
    pub from: Option<UnixTime>,
    /// Its end; none: until it is removed.
    pub until: Option<UnixTime>,
}

/// The state of the checks of incoming mail.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboundStatus {
    /// None if they are off on this node.
    pub mode: Option<InboundMode>,
    /// The names of the block lists, without keys.
    pub block_lists: Vec<String>,
    /// Whether rspamd is asked.
    pub has_filter: bool,
    /// The style of marks of the server.
    pub marked: Marked,
    /// The counts of all nodes in the last days.
    pub counts: InboundCounts,
    /// What keeps mail from being checked.
    pub warnings: Vec<String>,
}

impl Administration {
    /// The state of the checks.
    pub async fn inbound_status(&self) -> AdminResult<InboundStatus> {
        let inbound = self.inbound.as_deref();
        if let Some(inbound) = inbound {
            inbound.counts.save().await;
        }
        let counts = recent_counts(&*self.store, self.clock.wall()).await?;
        let mut warnings = inbound.map_or_default(|on| on.alerts.texts());
        warnings.extend(probable_proxy(&counts).map(|(client, percent)| {
            format!(
                "{percent} % of the mail comes from {client}, so senders cannot be checked; if \
                 that is a proxy, see listener.proxy_protocol_from"
            )
        }));
        Ok(InboundStatus {
            mode: inbound.map(|on| on.mode),
            block_lists: inbound.map_or_default(|on| on.block_lists.names()),
            has_filter: inbound.is_some_and(Inbound::has_filter),
            marked: self.marked(&RulesScope::Server).await?.effective,
            counts,
            warnings,
        })
    }

    /// The entries of a scope and of all in it, the narrowest last. All its accounts are read.
    pub async fn inbound_entries(&self, scope: &RulesScope) -> AdminResult<Vec<InboundEntry>> {
        let mut scopes = Vec::new();
        let domains = match scope {
            RulesScope::Server => {
                scopes.push(RulesScope::Server);
                self.domains().await?
            }
            RulesScope::Domain(name) => vec![self.hosted(name).await?],
            RulesScope::Account(address) => {
                scopes.push(RulesScope::Account(self.account(address).await?.1.address));
                Vec::new()
            }
        };
        for domain in domains.into_iter().filter(|one| one.alias_of.is_none()) {
            let accounts = self.accounts_with_rules(&domain.name).await?;
            scopes.extend(
                domain
                    .has_inbound_rules
                    .then_some(RulesScope::Domain(domain.name)),
            );
            scopes.extend(accounts.into_iter().map(RulesScope::Account));
        }
        let mut entries = Vec::new();
        for scope in scopes {
            entries.extend(self.own_inbound_entries(&scope).await?);
        }
        Ok(entries)
    }

    /// The entries of a scope alone.
    pub async fn own_inbound_entries(&self, scope: &RulesScope) -> AdminResult<Vec<InboundEntry>> {
        let rules = self.rules(scope).await?;
        let lists = [
            (RuleAuthor::Administrator, rules.entries),
            (RuleAuthor::User, rules.user_entries),
        ];
        let entries = lists.into_iter().flat_map(|(author, list)| {
            list.into_iter().map(move |(sender, access)| InboundEntry {
                scope: scope.clone(),
                sender,
                access,
                author,
            })
        });
        Ok(entries.collect())
    }

    async fn accounts_with_rules(&self, domain: &Domain) -> AdminResult<Vec<Address>> {
        let mut reads = Vec::new();
        for (_, entry) in self.addresses_of(domain, AddressFilter::Accounts).await? {
            if let AddressEntry::Account { id, .. } = entry {
                reads.push(self.store.account(id));
            }
        }
        let mut reads = stream::iter(reads).buffered(MAX_CONCURRENT_READS);
        let mut addresses = Vec::new();
        while let Some(account) = reads.try_next().await? {
            let profile = account.map(|(profile, _)| profile);
            addresses.extend(
                profile
                    .filter(|one| one.has_inbound_rules)
                    .map(|one| one.address),
            );
        }
        Ok(addresses)
    }

    /// Allows or blocks senders, in place of the entry that they may have had.
    pub async fn set_inbound_entry(&self, entry: InboundEntry) -> AdminResult<()> {
        let entries = self.own_inbound_entries(&entry.scope).await?;
        // A user must not use up the entries of administrators.
        let of_author = entries.iter().filter(|known| known.author == entry.author);
        match entries.iter().find(|known| known.sender == entry.sender) {
            Some(known) => known.check_change_by(entry.author)?,
            None if of_author.count() < MAX_ENTRIES => {}
            None => return Err(AdministrationError::TooManyEntries(MAX_ENTRIES)),
        }
        let change = match (entry.author, entry.sender) {
            (RuleAuthor::Administrator, sender) => RuleChange::Entry(sender, Some(entry.access)),
            // It would let forged mail in, also to the targets of a forward.
            (RuleAuthor::User, SenderPattern::Network(_)) => {
                return Err(AdministrationError::NetworkOfUser);
            }
            (RuleAuthor::User, sender) => RuleChange::UserEntry(sender, entry.access),
        };
        self.change_rule(&entry.scope, change).await
    }

    /// Removes the entry of exactly these senders.
    pub async fn remove_inbound_entry(
        &self,
        scope: &RulesScope,
        sender: SenderPattern,
        by: RuleAuthor,
    ) -> AdminResult<()> {
        let entries = self.own_inbound_entries(scope).await?;
        let Some(known) = entries.iter().find(|known| known.sender == sender) else {
            let (sender, scope) = (sender.to_string(), scope.to_string());
            return Err(AdministrationError::NoSuchInboundEntry(sender, scope));
        };
        known.check_change_by(by)?;
        self.change_rule(scope, RuleChange::Entry(sender, None))
            .await
    }

    /// The style of marks.
    pub async fn marked(&self, scope: &RulesScope) -> AdminResult<MarkSetting> {
        let own = self.own_mark_style(scope).await?;
        let (mut effective, mut scope) = (own.clone(), scope.clone());
        while let (None, Some(above)) = (&effective, scope.above()) {
            effective = self.own_mark_style(&above).await?;
            scope = above;
        }
        let effective = effective.unwrap_or(Marked::Header);
        Ok(MarkSetting { own, effective })
    }

    async fn own_mark_style(&self, scope: &RulesScope) -> AdminResult<Option<Marked>> {
        Ok(match self.rules(scope).await?.mark_style {
            None => None,
            Some(MarkStyle::Subject) => Some(Marked::Subject),
            Some(MarkStyle::Header) => Some(Marked::Header),
            Some(MarkStyle::Junk) => Some(Marked::Junk),
            // Without that account, marked mail stays in its mailbox, with the tag.
            Some(MarkStyle::Account(id)) => Some(match self.store.account(id).await? {
                Some((profile, _)) => Marked::Account(profile.address),
                None => Marked::Subject,
            }),
        })
    }

    /// Changes the style of marks; with none, that of the level above applies.
    pub async fn set_marked(&self, scope: &RulesScope, marked: Option<Marked>) -> AdminResult<()> {
        let style = match marked {
            None => None,
            Some(Marked::Subject) => Some(MarkStyle::Subject),
            Some(Marked::Header) => Some(MarkStyle::Header),
            Some(Marked::Junk) => {
                self.check_all_nodes_know(NewerSetting::JunkFolder).await?;
                Some(MarkStyle::Junk)
            }
            Some(Marked::Account(spam)) => {
                Some(MarkStyle::Account(self.spam_account(scope, spam).await?))
            }
        };
        self.change_rule(scope, RuleChange::MarkStyle(style)).await
    }

    /// Refuses a style of marks with which a user would send marked mail to another account, or
    /// take it from the one that an administrator has chosen.
    pub async fn check_user_may_mark(
        &self,
        scope: &RulesScope,
        new: Option<&Marked>,
    ) -> AdminResult<()> {
        match (self.marked(scope).await?.effective, new) {
            (Marked::Account(_), _) | (_, Some(Marked::Account(_))) => {
                Err(AdministrationError::SpamAccountOfUser)
            }
            _ => Ok(()),
        }
    }

    /// Checks that a spam account is in the same domain: another one may be another customer's.
    async fn spam_account(&self, scope: &RulesScope, spam: Address) -> AdminResult<AccountId> {
        if !scope.has_domain_of(&spam) {
            return Err(AdministrationError::ForeignSpamAccount(spam));
        }
        Ok(self.account(&spam).await?.0)
    }

    /// Keeps marked mail within its domain after an account has moved from `old` to `moved`. Where
    /// it would go to another domain now, it stays in its mailbox, with the tag.
    pub(crate) async fn end_foreign_spam_accounts(
        &self,
        old: &Domain,
        moved: &Address,
    ) -> AdminResult<()> {
        if old.canonical() == moved.domain().canonical() {
            return Ok(());
        }
        let mut accounts = self.accounts_with_rules(old).await?;
        accounts.push(moved.clone());
        let domain = self.directory.domain(old).await?;
        let domain = domain.filter(|entry| entry.has_inbound_rules);
        let domain = domain.map(|_| RulesScope::Domain(old.clone()));
        for scope in accounts.into_iter().map(RulesScope::Account).chain(domain) {
            if let Some(Marked::Account(spam)) = self.own_mark_style(&scope).await?
                && !scope.has_domain_of(&spam)
            {
                self.set_marked(&scope, Some(Marked::Subject)).await?;
            }
        }
        Ok(())
    }

    /// The vacation reply of an account, unless it has ended.
    pub async fn vacation(&self, address: &Address) -> AdminResult<Option<Vacation>> {
        let rules = self.rules(&RulesScope::Account(address.clone())).await?;
        Ok(rules
            .vacation
            .filter(|one| !one.has_ended(self.clock.wall())))
    }

    /// Lets an account reply to new mail. Senders who have had an earlier reply get this one, too.
    pub async fn set_vacation(
        &self,
        address: &Address,
        text: &str,
        VacationPeriod { from, until }: VacationPeriod,
    ) -> AdminResult<()> {
        let text = text
            .trim_start_matches('\u{feff}')
            .replace("\r\n", "\n")
            .replace('\r', "\n");
        let is_text = !text
            .chars()
            .any(|c| c.is_control() && !matches!(c, '\n' | '\t'));
        if !is_text || text.trim().is_empty() || text.len() > MAX_VACATION_SIZE {
            return Err(AdministrationError::BadVacationText(MAX_VACATION_SIZE));
        }
        let set_at = self.clock.wall();
        if until.is_some_and(|until| until <= set_at) {
            return Err(AdministrationError::PastDay);
        }
        if from.zip(until).is_some_and(|(from, until)| until <= from) {
            return Err(AdministrationError::EndBeforeStart);
        }
        let change = RuleChange::Vacation(Some(Vacation {
            text,
            set_at,
            from,
            until,
        }));
        self.change_rule(&RulesScope::Account(address.clone()), change)
            .await
    }

    /// Ends the vacation replies of an account, if it has some.
    pub async fn end_vacation(&self, address: &Address) -> AdminResult<()> {
        self.change_rule(
            &RulesScope::Account(address.clone()),
            RuleChange::Vacation(None),
        )
        .await
    }

    async fn rules(&self, scope: &RulesScope) -> AdminResult<InboundRules> {
        Ok(inbound_rules(&*self.store, self.rules_owner(scope, false).await?).await?)
    }

    async fn change_rule(&self, scope: &RulesScope, change: RuleChange) -> AdminResult<()> {
        let is_new = !change.is_removal();
        if is_new {
            self.check_all_nodes_know(NewerSetting::InboundRules)
                .await?;
        }
        let owner = self.rules_owner(scope, is_new).await?;
        Ok(self.changed(
            change_inbound_rules(&*self.store, owner, vec![change], self.author()).await,
        )?)
    }

    /// With `gets_rules`, its record first says that it has rules.
    async fn rules_owner(&self, scope: &RulesScope, gets_rules: bool) -> AdminResult<SetOwner> {
        // A write that has failed may have set the flag only in this data center.
        let always = gets_rules && self.are_changes_merged().await?;
        let needs_flag = |has_flag: bool| always || (gets_rules && !has_flag);
        match scope {
            RulesScope::Server => Ok(SetOwner::Server),
            RulesScope::Domain(name) => {
                let entry = self.hosted(name).await?;
                if needs_flag(entry.has_inbound_rules) {
                    self.change_domain(&entry, DomainEntry::HAS_INBOUND_RULES.set(true))
                        .await?;
                }
                Ok(SetOwner::from(&entry))
            }
            RulesScope::Account(address) => {
                let (id, profile, _) = self.account(address).await?;
                if needs_flag(profile.has_inbound_rules) {
                    let change = Profile::HAS_INBOUND_RULES.set(true);
                    self.change_profile(id, &profile, change).await?;
                }
                Ok(SetOwner::Account(id))
            }
        }
    }

    /// Chooses the style of the server before a domain is added, unless it has one. Only a new
    /// store tags subjects: programs may match those of the mail that an old one receives.
    pub(crate) async fn choose_mark_style(&self) -> AdminResult<()> {
        if self.rules(&RulesScope::Server).await?.mark_style.is_some() {
            return Ok(());
        }
        let is_new = self.domains().await?.is_empty();
        let style = if is_new {
            MarkStyle::Subject
        } else {
            MarkStyle::Header
        };
        let change = RuleChange::MarkStyle(Some(style));
        let put =
            change_inbound_rules(&*self.store, SetOwner::Server, vec![change], Author::Server);
        match self.changed(put.await) {
            Err(error) if error.kind() == ErrorKind::Conflict => Ok(()),
            other => Ok(other?),
        }
    }

    /// Gives a renamed domain the rules of its old name; returns whether it has all of them now.
    ///
    /// Its own ones stay. If it has accounts, it gets none: they could refuse or expose their mail.
    pub(crate) async fn inherit_rules(&self, old: &DomainEntry, new: &Domain) -> AdminResult<bool> {
        if !old.has_inbound_rules {
            return Ok(true);
        }
        let [old_set, set] = [old, &self.hosted(new).await?].map(|it| SetOwner::from(it).rules());
        let mut missing = self.store.items(old_set, ReadScope::Local).await?;
        let own = self.store.items(set.clone(), ReadScope::Local).await?;
        missing.retain(|key, value| own.get(key) != Some(value));
        let accounts = self
            .store
            .addresses(new.clone(), AddressFilter::Accounts, None, 1);
        if !accounts.await?.is_empty() {
            return Ok(missing.is_empty());
        }
        let differs = missing.keys().any(|key| own.contains_key(key));
        missing.retain(|key, _| !own.contains_key(key));
        self.rules_owner(&RulesScope::Domain(new.clone()), true)
            .await?;
        self.changed(self.store.put_items(set, missing).await)?;
        Ok(!differs)
    }

    /// Removes all rules of an owner.
    pub(crate) async fn forget_rules(&self, owner: SetOwner) -> AdminResult<()> {
        Ok(owner.rules().clear(&*self.store).await?)
    }
}

impl InboundEntry {
    fn check_change_by(&self, author: RuleAuthor) -> AdminResult<()> {
        if (self.author, author) == (RuleAuthor::Administrator, RuleAuthor::User) {
            return Err(AdministrationError::EntryOfAdministrator(
                self.sender.to_string(),
            ));
        }
        Ok(())
    }
}

impl RulesScope {
    fn has_domain_of(&self, address: &Address) -> bool {
        let domain = match self {
            Self::Server => None,
            Self::Domain(name) => Some(name),
            Self::Account(own) => Some(own.domain()),
        };
        domain.map(Domain::canonical) == Some(address.domain().canonical())
    }

    fn above(&self) -> Option<Self> {
        match self {
            Self::Server => None,
            Self::Domain(_) => Some(Self::Server),
            Self::Account(address) => Some(Self::Domain(address.domain().clone())),
        }
    }
}

impl std::fmt::Display for RulesScope {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Server => f.write_str("the server"),
            Self::Domain(name) => name.fmt(f),
            Self::Account(address) => address.fmt(f),
        }
    }
}

/// The local client that brings nearly all mail, with its share in per cent.
fn probable_proxy(counts: &InboundCounts) -> Option<(IpAddr, u64)> {
    let (&client, &count) = counts
        .by_local_client
        .iter()
        .max_by_key(|(_, count)| **count)?;
    let percent = count.saturating_mul(100).checked_div(counts.accepted)?;
    (count >= MIN_PROXY_MESSAGES && percent >= MIN_PROXY_PERCENT).then_some((client, percent))
}
