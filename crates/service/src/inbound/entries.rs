//! Finds the allow or block entry that fits a sender.
//!
//! Block entries fit what is claimed, allow entries only what is proved. Of one owner's entries, a
//! block entry goes first. The entries of users go before those of administrators, but never undo
//! their block.

use std::collections::HashMap;
use std::net::IpAddr;

use cassmail_directory::{Destinations, Directory};
use cassmail_dns::is_within;
use cassmail_mail::{AccountId, Address, ReversePath};
use cassmail_sender_auth::AuthResults;
use cassmail_store::{Access, SenderPattern, SetOwner, StoreResult};

use super::{Inbound, InboundMode};

/// An entry that fits.
pub(super) type Entry = (SenderPattern, Access);

/// Searches the entries for one sender.
pub(super) struct EntrySearch<'a> {
    directory: &'a Directory,
    client: IpAddr,
    mail_from: Option<Address>,
    authors: Vec<Address>,
    /// None before the message has arrived.
    results: Option<&'a AuthResults>,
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
        results: Option<&'a AuthResults>,
    ) -> Self {
        let authors = results.iter().flat_map(|known| &known.author_addresses);
        Self {
            directory,
            client,
            mail_from: match reverse_path {
                ReversePath::Mailbox(sender) => Some(SenderPattern::spelling(sender)),
                ReversePath::Null => None,
            },
            authors: authors.map(SenderPattern::spelling).collect(),
            results,
            searched: HashMap::new(),
        }
    }

    /// The entry for one of the [`targets`] of a recipient.
    pub(super) async fn find(
        &mut self,
        to: &Destinations,
        target: Option<AccountId>,
    ) -> StoreResult<Option<Entry>> {
        let mut of_user = None;
        for owner in to.rule_owners(target) {
            let fitting = self.fitting_entries(owner).await?;
            of_user = of_user.or(fitting.of_user);
            match fitting.of_administrator {
                Some(block @ (_, Access::Block)) => return Ok(Some(block)),
                Some(allow) => return Ok(of_user.or(Some(allow))),
                None => {}
            }
        }
        Ok(of_user)
    }

    async fn fitting_entries(&mut self, owner: SetOwner) -> StoreResult<FittingEntries> {
        if let Some(known) = self.searched.get(&owner) {
            return Ok(known.clone());
        }
        let rules = self.directory.inbound_rules(&owner).await?;
        let first = |entries: &[Entry]| {
            let fitting = entries.iter().filter(|entry| self.fits(entry));
            fitting
                .min_by_key(|(_, access)| *access == Access::Allow)
                .cloned()
        };
        let fitting = FittingEntries {
            of_administrator: first(&rules.entries),
            of_user: first(&rules.user_entries),
        };
        self.searched.insert(owner, fitting.clone());
        Ok(fitting)
    }

    fn fits(&self, (pattern, access): &Entry) -> bool {
        match (pattern, access, self.results) {
            (SenderPattern::Network(network), ..) => network.contains(self.client),
            (SenderPattern::Address(address), Access::Block, _) => self
                .mail_from
                .iter()
                .chain(&self.authors)
                .any(|claimed| claimed == address),
            (SenderPattern::Domain(domain), Access::Block, results) => {
                let authors = results.iter().flat_map(|known| &known.authors);
                let of_sender = self.mail_from.iter().map(Address::domain);
                let mut claimed = authors.map(|author| &author.domain).chain(of_sender);
                claimed.any(|claimed| is_within(claimed.as_str(), domain.as_str()))
            }
            // The message may still prove it.
            (_, Access::Allow, None) => true,
            (SenderPattern::Address(address), Access::Allow, Some(results)) => {
                results.is_confirmed()
                    && results.authors.len() == 1
                    && !self.authors.is_empty()
                    && self.authors.iter().all(|author| author == address)
            }
            (SenderPattern::Domain(domain), Access::Allow, Some(results)) => {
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
}

impl Inbound {
    /// The entry that blocks the client or its sender, if one does for all targets of a recipient,
    /// whatever the message will prove.
    pub(crate) async fn blocking_entry(
        &self,
        sender: (IpAddr, &ReversePath),
        to: &Destinations,
    ) -> StoreResult<Option<SenderPattern>> {
        if self.mode == InboundMode::Observe {
            return Ok(None);
        }
        let mut search = EntrySearch::new(&self.directory, sender, None);
        let mut blocking = None;
        for target in targets(to) {
            let Some((pattern, Access::Block)) = search.find(to, target).await? else {
                return Ok(None);
            };
            blocking = Some(pattern);
        }
        Ok(blocking)
    }
}
