//! The part of the message trace that administrators of single domains may see.
//!
//! They see the mail that their accounts send, and their own recipients of all other mail. Anybody
//! can write a domain into the envelope, so only a login makes a message theirs. A domain is theirs
//! only since it was added.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{AccountId, Address, Domain, MessageId, ReversePath, UnixTime};
use cassmail_store::{
    AcceptedMessage, EventKind, RefusedCommand, ResolvedRecipient, Store, StoreResult, TraceEvent,
};

use super::handovers::Handovers;
use super::trace_search::TraceSearch;

/// Takes out of events what belongs to other domains. It caches its look-ups for one search.
pub(super) struct TraceView<'a> {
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
enum RemoteRecipients {
    /// All: only these domains can have forwarded it.
    All,
    /// Those that the sender has named. The others may be forwards of other customers.
    Named(Vec<Address>),
}

impl<'a> TraceView<'a> {
    pub(super) fn new(
        search: &'a TraceSearch,
        store: &'a dyn Store,
        domains: BTreeSet<Domain>,
        is_narrow: bool,
    ) -> Self {
        Self {
            search,
            store,
            domains,
            handovers: Handovers::default(),
            is_narrow,
            accounts: BTreeMap::new(),
            remote: BTreeMap::new(),
        }
    }

    /// Also hides what happened in each domain before it was added.
    pub(super) async fn since_handovers(mut self) -> StoreResult<Self> {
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
            EventKind::Removed { user, .. } | EventKind::Imported { user, .. } => {
                self.has(user, at)
            }
            EventKind::Sent(of) | EventKind::Deferred(of) | EventKind::Failed(of) => {
                self.reduce_remote(of.message, &of.reverse_path, &mut of.recipients)
                    .await?
            }
            EventKind::Notified(of) if of.recipients.iter().any(|one| self.has(one, at)) => {
                of.recipients.retain(|one| self.has(one, at));
                event.source = None;
                true
            }
            EventKind::Notified(of) => {
                self.reduce_remote(of.message, &of.reverse_path, &mut of.recipients)
                    .await?
            }
        };
        if is_of_other_user {
            event.source = None;
        }
        Ok(is_visible.then_some(event))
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
            for accounts in [&mut recipient.accounts, &mut recipient.copies] {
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
        sender: &ReversePath,
        recipients: &mut Vec<Address>,
    ) -> StoreResult<bool> {
        let is_own_sender =
            matches!(sender, ReversePath::Mailbox(one) if self.domains.contains(one.domain()));
        if !(self.is_narrow || is_own_sender) {
            return Ok(false);
        }
        if !self.remote.contains_key(&message) {
            let found = self.remote_recipients(message).await?;
            self.remote.insert(message, found);
        }
        if let Some(RemoteRecipients::Named(named)) = self.remote.get(&message) {
            recipients.retain(|one| named.contains(one));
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
            return Ok(RemoteRecipients::Named(Vec::new()));
        };
        let mut are_all_own = true;
        for recipient in &accepted.recipients {
            are_all_own &= self.is_named(recipient, at);
            for id in recipient.receivers() {
                are_all_own = are_all_own && self.own_address(id).await?.is_some();
            }
        }
        if are_all_own {
            return Ok(RemoteRecipients::All);
        }
        let is_own = accepted.user.is_some_and(|user| self.has(&user, at));
        let named = accepted.recipients.into_iter().filter_map(|one| one.named);
        Ok(RemoteRecipients::Named(named.filter(|_| is_own).collect()))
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
