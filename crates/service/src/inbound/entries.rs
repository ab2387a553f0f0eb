//! Finds the allow or block entry that fits a sender.
//!
//! Block entries fit what is claimed, allow entries only what is proved. Of one owner's entries, a
//! block entry goes first. The entries of users go before those of administrators, but never undo
//! their block, and excuse no forged colleague.

use std::collections::HashMap;
use std::net::IpAddr;

use cassmail_directory::{Destinations, Directory};
use cassmail_dns::is_within;
use cassmail_mail::{AccountId, Address, ReversePath};
use cassmail_store::StoreResult;
use cassmail_store::sets::{Access, SenderPattern, SetOwner};

use super::decision::{Content, MessageFacts};
use super::{EntryOwner, Inbound, InboundMode};

/// An entry that fits.
pub(super) type Entry = (SenderPattern, Access);

/// What is known about a sender besides the envelope.
#[derive(Clone, Copy)]
pub(super) enum Evidence<'a> {
    /// Nothing yet: the message of a stranger has not arrived.
    Envelope,
    /// The message of a stranger.
    Message(&'a MessageFacts<'a>),
    /// The sender has logged in with this address.
    Login(&'a Address),
}

/// Searches the entries for one sender.
pub(super) struct EntrySearch<'a> {
    directory: &'a Directory,
    client: IpAddr,
    mail_from: Option<Address>,
    authors: Vec<Address>,
    evidence: Evidence<'a>,
    searched: HashMap<SetOwner, FittingEntries>,
}

/// The entries of one owner that fit.
#[derive(Clone)]
struct FittingEntries {
    of_administrator: Option<Entry>,
    of_user: Option<Entry>,
}

/// The mailboxes of a recipient, and none for its forwards if it has some.
pub(super) fn targets(to: &Destinations) -> impl Iterator<Item = Option<AccountId>> {
    let mailboxes = to.accounts.iter().map(|one| Some(one.account));
    mailboxes.chain((!to.remote.is_empty()).then_some(None))
}

impl<'a> EntrySearch<'a> {
    pub(super) fn new(
        directory: &'a Directory,
        (client, reverse_path): (IpAddr, &ReversePath),
        evidence: Evidence<'a>,
    ) -> Self {
        let authors = match evidence {
            Evidence::Envelope => &[],
            Evidence::Message(message) => &message.results.author_addresses[..],
            Evidence::Login(user) => std::slice::from_ref(user),
        };
        Self {
            directory,
            client,
            mail_from: match reverse_path {
                ReversePath::Mailbox(sender) => Some(SenderPattern::spelling(sender)),
                ReversePath::Null => None,
            },
            authors: authors.iter().map(SenderPattern::spelling).collect(),
            evidence,
            searched: HashMap::new(),
        }
    }

    /// The entry for one of the [`targets`] of a recipient.
    pub(super) async fn find(
        &mut self,
        to: &Destinations,
        target: Option<AccountId>,
    ) -> StoreResult<Option<Entry>> {
        // Users block their own address against forgers.
        if let Evidence::Login(user) = self.evidence
            && let Some(own) = self.directory.account(user).await?
            && [target, to.sole_owner()].contains(&Some(own))
        {
            return Ok(None);
        }
        let mut of_user = None;
        for owner in to.rule_owners(target) {
            let fitting = self.fitting_entries(to, owner).await?;
            of_user = of_user.or(fitting.of_user);
            match fitting.of_administrator {
                Some(block @ (_, Access::Block)) => return Ok(Some(block)),
                Some(allow) => return Ok(of_user.or(Some(allow))),
                None => {}
            }
        }
        Ok(of_user)
    }

    /// The narrowest allow entry of a user that would let this message through, unless it is
    /// blocked.
    pub(super) fn remedy(&self) -> Option<SenderPattern> {
        let Evidence::Message(message) = self.evidence else {
            return None;
        };
        let author = self.authors.first().cloned().map(SenderPattern::Address);
        let domains = message
            .results
            .proved_domains()
            .filter_map(|name| name.parse().ok());
        let mut candidates = author.into_iter().chain(domains.map(SenderPattern::Domain));
        let found = candidates.find(|pattern| self.fits(&(pattern.clone(), Access::Allow)));
        found.filter(|_| message.content != Content::Dangerous && !self.may_forge_colleague())
    }

    fn may_forge_colleague(&self) -> bool {
        matches!(self.evidence, Evidence::Message(message)
            if !message.own_domains.is_empty() || message.results.has_unknown_authors)
    }

    /// Whether an entry is meant for this kind of sender. Administrators block networks and their
    /// own names against strangers. So among colleagues, only an account can block, and only an
    /// address.
    async fn applies(
        &self,
        to: &Destinations,
        owner: &SetOwner,
        entry: &Entry,
    ) -> StoreResult<bool> {
        let Evidence::Login(user) = self.evidence else {
            return Ok(true);
        };
        let (pattern, access) = entry;
        let user_domain = user.domain().canonical();

        let owner = match (owner, pattern) {
            (SetOwner::Server, _) | (_, SenderPattern::Network(_)) => return Ok(false),
            (SetOwner::Account(_), SenderPattern::Address(_)) => return Ok(true),
            (SetOwner::Domain(domain), _) => EntryOwner::Domain(&domain.name),
            (SetOwner::Account(id), _) => match to.domain_with_rules(*id) {
                Some(domain) => EntryOwner::AccountIn(domain),
                None => return Ok(true),
            },
        };
        let owner_domain = owner.domain();
        if owner_domain == user_domain {
            return Ok(false);
        }
        if *access == Access::Allow {
            return Ok(true);
        }

        if owner.guards(&owner_domain, pattern) {
            return Ok(false);
        }
        let aliases = self.directory.aliases_of_domain(&owner_domain).await?;
        Ok(!aliases.iter().any(|alias| owner.guards(alias, pattern)))
    }

    /// The first block entry that fits and applies, or else the first such allow entry.
    async fn deciding_entry(
        &self,
        to: &Destinations,
        owner: &SetOwner,
        entries: &[Entry],
    ) -> StoreResult<Option<Entry>> {
        let mut allow_entry = None;
        for entry @ (_, access) in entries {
            if self.fits(entry) && self.applies(to, owner, entry).await? {
                match access {
                    Access::Block => return Ok(Some(entry.clone())),
                    Access::Allow => allow_entry = allow_entry.or(Some(entry)),
                }
            }
        }
        Ok(allow_entry.cloned())
    }

    async fn fitting_entries(
        &mut self,
        to: &Destinations,
        owner: SetOwner,
    ) -> StoreResult<FittingEntries> {
        if let Some(known) = self.searched.get(&owner) {
            return Ok(known.clone());
        }
        let rules = self.directory.inbound_rules(&owner).await?;
        let fitting = FittingEntries {
            of_administrator: self.deciding_entry(to, &owner, &rules.entries).await?,
            of_user: self
                .deciding_entry(to, &owner, &rules.user_entries)
                .await?
                .filter(|(_, access)| *access == Access::Block || !self.may_forge_colleague()),
        };
        self.searched.insert(owner, fitting.clone());
        Ok(fitting)
    }

    fn fits(&self, (pattern, access): &Entry) -> bool {
        match (pattern, access, self.evidence) {
            (SenderPattern::Network(network), ..) => network.contains(self.client),
            (_, Access::Block, _) | (.., Evidence::Login(_)) => self.is_claimed(pattern),
            // The message may still prove it.
            (.., Evidence::Envelope) => true,
            (SenderPattern::Address(address), _, Evidence::Message(message)) => {
                let results = message.results;
                results.is_confirmed()
                    && results.authors.len() == 1
                    && !self.authors.is_empty()
                    && self.authors.iter().all(|author| author == address)
            }
            (SenderPattern::Domain(domain), _, Evidence::Message(message)) => {
                let results = message.results;
                let confirmed = results
                    .authors
                    .iter()
                    .filter(|one| one.is_confirmed == Ok(true));
                let confirmed = confirmed.map(|author| author.domain.as_str());
                let mut proved = results.proved_domains().chain(confirmed);
                proved.any(|proved| is_within(proved, domain.as_str()))
            }
        }
    }

    fn is_claimed(&self, pattern: &SenderPattern) -> bool {
        let mut addresses = self.mail_from.iter().chain(&self.authors);
        // A malformed `From` has domains without addresses.
        let authors = match self.evidence {
            Evidence::Message(message) => &message.results.authors[..],
            Evidence::Envelope | Evidence::Login(_) => &[],
        };
        match pattern {
            SenderPattern::Network(_) => false,
            SenderPattern::Address(address) => addresses.any(|claimed| claimed == address),
            SenderPattern::Domain(domain) => {
                let of_authors = authors.iter().map(|author| &author.domain);
                let mut claimed = addresses.map(Address::domain).chain(of_authors);
                claimed.any(|claimed| is_within(claimed.as_str(), domain.as_str()))
            }
        }
    }
}

impl Inbound {
    /// Whether all targets block the client, its sender or its user, whatever the message proves.
    pub(crate) async fn is_blocked(
        &self,
        sender: (IpAddr, &ReversePath),
        user: Option<&Address>,
        to: &Destinations,
    ) -> StoreResult<bool> {
        if self.mode == InboundMode::Observe {
            return Ok(false);
        }
        let evidence = user.map_or(Evidence::Envelope, Evidence::Login);
        let mut search = EntrySearch::new(&self.directory, sender, evidence);
        for target in targets(to) {
            if !matches!(search.find(to, target).await?, Some((_, Access::Block))) {
                return Ok(false);
            }
        }
        Ok(targets(to).next().is_some())
    }
}
