//! The part of the message trace that administrators of single domains may see.
//!
//! They see the mail that their accounts send, and their own recipients of all other mail. Anybody
//! can write a domain into the envelope, so only a login makes a message theirs. A domain is theirs
//! only since it was added. Its aliases are theirs, too.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{AccountId, Address, Domain, MessageId, ReversePath, UnixTime};
use cassmail_store::traces::{
    AcceptedMessage, EventKind, MessageDetails, RefusedCommand, ResolvedRecipient, TraceEvent,
};
use cassmail_store::{Store, StoreResult};

use super::TraceSearch;
use crate::administration::domains::handovers::Handovers;

/// Takes out of events what belongs to other domains. It caches its look-ups for one search.
pub(crate) struct TraceView<'a> {
    search: &'a TraceSearch,
    store: &'a dyn Store,
    domains: BTreeSet<Domain>,
    handovers: Handovers,
    /// Whether the search reads few events of others. Only then are events examined that name none
    /// of the domains, such as mail to an alias in another domain: each needs look-ups.
    is_narrow: bool,
    /// The address of each account; none if it is in another domain, or was removed.
    accounts: BTreeMap<AccountId, Option<Address>>,
    remote: BTreeMap<MessageId, RemoteRecipients>,
}

/// The recipients of a message at other servers that may be shown.
#[derive(Default)]
struct RemoteRecipients {
    /// Whether only these domains can have forwarded it.
    are_all_own: bool,
    /// Those that an own sender has named. The others may be forwards of other customers.
    named: Vec<Address>,
    /// The addresses that lead only to own accounts, so that their forwards are shown.
    aliases: Vec<Address>,
}

impl<'a> TraceView<'a> {
    pub(crate) fn new(
        search: &'a TraceSearch,
        store: &'a dyn Store,
        domains: BTreeSet<Domain>,
        is_narrow: bool,
    ) -> Self {
        Self {
            search,
            store,
            handovers: Handovers::default(),
            domains,
            is_narrow,
            accounts: BTreeMap::new(),
            remote: BTreeMap::new(),
        }
    }

    /// Hides the events from the time when another customer may have had one of the domains.
    pub(crate) async fn since_handovers(mut self) -> StoreResult<Self> {
        self.handovers = Handovers::of(self.store, &self.domains).await?;
        Ok(self)
    }

    /// The visible part of an event; none if it has none.
    pub(super) async fn part_of(
        &mut self,
        mut event: TraceEvent,
    ) -> StoreResult<Option<TraceEvent>> {
        let at = match &event.kind {
            // A report can come days after its message.
            EventKind::Notified(of) => of.message.minted_at(),
            _ => event.id.at(),
        };
        let mut is_of_other_user = false;
        let is_visible = match &mut event.kind {
            EventKind::Accepted(accepted) => {
                is_of_other_user = accepted.user.take_if(|user| !self.has(user, at)).is_some();
                if is_of_other_user {
                    accepted.smtp_details.helo.clear();
                }
                self.reduce_accepted(accepted, at).await?
            }
            EventKind::Refused(refused) => {
                is_of_other_user = refused.user.take_if(|user| !self.has(user, at)).is_some();
                self.reduce_refused(refused, at)
            }
            EventKind::Retrieved { of, .. } => self.has(&of.user, at),
            EventKind::Removed { user, .. }
            | EventKind::Moved { user, .. }
            | EventKind::Imported { user, .. } => self.has(user, at),
            EventKind::Sent(of) | EventKind::Deferred(of) | EventKind::Failed(of) => {
                // That of a forward which was not even tried is its sender's.
                event.source = None;
                of.alias.take_if(|alias| !self.has(alias, at));
                self.reduce_remote(
                    of.message,
                    (&of.reverse_path, of.alias.as_ref()),
                    &mut of.recipients,
                )
                .await?
            }
            EventKind::Notified(of) if of.recipients.iter().any(|one| self.has(one, at)) => {
                of.recipients.retain(|one| self.has(one, at));
                event.source = None;
                true
            }
            EventKind::Notified(of) => {
                self.reduce_remote(of.message, (&of.reverse_path, None), &mut of.recipients)
                    .await?
            }
        };
        if is_of_other_user {
            event.source = None;
        }
        match &mut event.kind {
            _ if !is_visible => return Ok(None),
            EventKind::Accepted(accepted) => self.reduce_details(&mut accepted.details).await?,
            EventKind::Refused(refused) => self.reduce_details(&mut refused.details).await?,
            _ => {}
        }
        Ok(Some(event))
    }

    async fn reduce_details(&mut self, details: &mut Option<MessageDetails>) -> StoreResult<()> {
        if let Some(MessageDetails {
            affected, sent_by, ..
        }) = details
        {
            if let Some(account) = *sent_by {
                *sent_by = self.own_address(account).await?.map(|_| account);
            }
            for one in std::mem::take(affected) {
                affected.extend(self.own_address(one.account).await?.map(|_| one));
            }
        }
        Ok(())
    }

    fn has(&self, address: &Address, at: UnixTime) -> bool {
        self.domains.contains(address.domain()) && !self.handovers.is_before(address.domain(), at)
    }

    fn is_named(&self, recipient: &ResolvedRecipient, at: UnixTime) -> bool {
        recipient
            .named
            .as_ref()
            .is_some_and(|one| self.has(one, at))
    }

    /// Returns whether something is left. The user of another domain was removed before.
    async fn reduce_accepted(
        &mut self,
        accepted: &mut AcceptedMessage,
        at: UnixTime,
    ) -> StoreResult<bool> {
        let is_own = accepted.user.is_some();
        if !(is_own
            || self.is_narrow
            || accepted.recipients.iter().any(|one| self.is_named(one, at)))
        {
            return Ok(false);
        }
        let mut is_whole = true;
        for mut recipient in std::mem::take(&mut accepted.recipients) {
            let mut first = None;
            for accounts in [
                &mut recipient.accounts,
                &mut recipient.copies,
                &mut recipient.forwarders,
            ] {
                for id in std::mem::take(accounts) {
                    let address = self.own_address(id).await?;
                    is_whole &= address.is_some();
                    accounts.extend(address.is_some().then_some(id));
                    first = first.or(address);
                }
            }
            if !(is_own || self.is_named(&recipient, at)) {
                is_whole = false;
                let Some(address) = first else { continue };
                recipient.named = Some(address);
            }
            accepted.recipients.push(recipient);
        }
        if !is_whole {
            remove_list_entries(&mut accepted.checks);
        }
        Ok(is_own || !accepted.recipients.is_empty())
    }

    /// Returns whether something is left. The user of another domain was removed before.
    fn reduce_refused(&self, refused: &mut RefusedCommand, at: UnixTime) -> bool {
        if refused.user.is_some() {
            remove_list_entries(&mut refused.checks);
            return true;
        }
        let count = refused.recipients.len();
        refused.recipients.retain(|one| self.has(one, at));
        if refused.recipients.len() < count {
            remove_list_entries(&mut refused.checks);
        }
        if let Some(recipient) = &refused.recipient {
            return self.has(recipient, at);
        }
        // It may be a malformed recipient in another domain.
        refused.about = None;
        !refused.recipients.is_empty()
    }

    /// Returns whether a recipient is left.
    async fn reduce_remote(
        &mut self,
        message: MessageId,
        (sender, alias): (&ReversePath, Option<&Address>),
        recipients: &mut Vec<Address>,
    ) -> StoreResult<bool> {
        let is_own_sender =
            matches!(sender, ReversePath::Mailbox(one) if self.domains.contains(one.domain()));
        if !(self.is_narrow || is_own_sender || alias.is_some()) {
            return Ok(false);
        }
        if !self.remote.contains_key(&message) {
            let found = self.remote_recipients(message).await?;
            self.remote.insert(message, found);
        }
        let shown = &self.remote[&message];
        if !(shown.are_all_own || alias.is_some_and(|alias| shown.aliases.contains(alias))) {
            recipients.retain(|one| shown.named.contains(one));
        }
        Ok(!recipients.is_empty())
    }

    async fn remote_recipients(&mut self, message: MessageId) -> StoreResult<RemoteRecipients> {
        let events = self
            .store
            .find_traces(self.search.of_message(message))
            .await?;
        let accepted = events.into_iter().find_map(|event| match event.kind {
            EventKind::Accepted(accepted) => Some((accepted, event.id.at())),
            _ => None,
        });
        let Some((accepted, at)) = accepted else {
            return Ok(RemoteRecipients::default());
        };
        let mut aliases = Vec::new();
        for recipient in &accepted.recipients {
            let mut is_own = self.is_named(recipient, at);
            for id in recipient
                .receivers()
                .chain(recipient.forwarders.iter().copied())
            {
                is_own = is_own && self.own_address(id).await?.is_some();
            }
            aliases.extend(recipient.named.clone().filter(|_| is_own));
        }
        let are_all_own = aliases.len() == accepted.recipients.len();
        let is_own = accepted.user.is_some_and(|user| self.has(&user, at));
        let named = accepted.recipients.into_iter().filter_map(|one| one.named);
        Ok(RemoteRecipients {
            are_all_own,
            named: named.filter(|_| is_own).collect(),
            aliases,
        })
    }

    async fn own_address(&mut self, id: AccountId) -> StoreResult<Option<Address>> {
        if let Some(known) = self.accounts.get(&id) {
            return Ok(known.clone());
        }
        let address = self
            .store
            .account(id)
            .await?
            .map(|(profile, _)| profile.address);
        // At any time: no account outlasts its domain, but one can be older than its new name.
        let address = address.filter(|address| self.domains.contains(address.domain()));
        self.accounts.insert(id, address.clone());
        Ok(address)
    }
}

/// Removes the allow or block entry that has decided: it may be one of another customer.
fn remove_list_entries(checks: &mut Vec<String>) {
    checks.retain(|check| !check.starts_with("entry="));
}
