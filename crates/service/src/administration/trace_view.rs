//! The part of the message trace that administrators of single domains may see.
//!
//! They see the mail that their accounts send, and their own recipients of all other mail. Anybody
//! can write a domain into the envelope, so only a login makes a message theirs.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{AccountId, Address, Domain, MessageId, ReversePath};
use cassmail_store::{
    AcceptedMessage, EventKind, RefusedCommand, ResolvedRecipient, Store, StoreResult, TraceEvent,
};

use super::trace_search::TraceSearch;

/// Takes out of events what belongs to other domains. It caches its look-ups for one search.
pub(super) struct TraceView<'a> {
    search: &'a TraceSearch,
    store: &'a dyn Store,
    domains: BTreeSet<Domain>,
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
            is_narrow,
            accounts: BTreeMap::new(),
            remote: BTreeMap::new(),
        }
    }

    /// The visible part of an event; none if it has none.
    pub(super) async fn part_of(
        &mut self,
        mut event: TraceEvent,
    ) -> StoreResult<Option<TraceEvent>> {
        let mut is_of_other_user = false;
        let is_visible = match &mut event.kind {
            EventKind::Accepted(accepted) => {
                is_of_other_user = accepted.user.take_if(|user| !self.has(user)).is_some();
                if is_of_other_user {
                    accepted.smtp_details.helo.clear();
                }
                self.reduce_accepted(accepted).await?
            }
            EventKind::Refused(refused) => {
                is_of_other_user = refused.user.take_if(|user| !self.has(user)).is_some();
                self.reduce_refused(refused)
            }
            EventKind::Retrieved { of, .. } => self.has(&of.user),
            EventKind::Removed { user, .. } | EventKind::Imported { user, .. } => self.has(user),
            EventKind::Sent(of) | EventKind::Deferred(of) | EventKind::Failed(of) => {
                self.reduce_remote(of.message, &of.reverse_path, &mut of.recipients)
                    .await?
            }
            EventKind::Notified(of) if of.recipients.iter().any(|one| self.has(one)) => {
                of.recipients.retain(|one| self.has(one));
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

    fn has(&self, address: &Address) -> bool {
        self.domains.contains(address.domain())
    }

    fn is_named(&self, recipient: &ResolvedRecipient) -> bool {
        recipient.named.as_ref().is_some_and(|one| self.has(one))
    }

    /// Returns whether something is left. The user of another domain was removed before.
    async fn reduce_accepted(&mut self, accepted: &mut AcceptedMessage) -> StoreResult<bool> {
        let is_own = accepted.user.is_some();
        if !(is_own || self.is_narrow || accepted.recipients.iter().any(|one| self.is_named(one))) {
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
            if !(is_own || self.is_named(&recipient)) {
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
    fn reduce_refused(&self, refused: &mut RefusedCommand) -> bool {
        if refused.user.is_some() {
            remove_list_entries(&mut refused.checks);
            return true;
        }
        let count = refused.recipients.len();
        refused.recipients.retain(|one| self.has(one));
        if refused.recipients.len() < count {
            remove_list_entries(&mut refused.checks);
        }
        if let Some(recipient) = &refused.recipient {
            return self.has(recipient);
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
        if !(self.is_narrow || matches!(sender, ReversePath::Mailbox(one) if self.has(one))) {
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
            EventKind::Accepted(accepted) => Some(accepted),
            _ => None,
        });
        let Some(accepted) = accepted else {
            return Ok(RemoteRecipients::Named(Vec::new()));
        };
        let mut are_all_own = true;
        for recipient in &accepted.recipients {
            are_all_own &= self.is_named(recipient);
            for id in recipient.receivers() {
                are_all_own = are_all_own && self.own_address(id).await?.is_some();
            }
        }
        if are_all_own {
            return Ok(RemoteRecipients::All);
        }
        let is_own = accepted.user.is_some_and(|user| self.has(&user));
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
        let address = address.filter(|address| self.has(address));
        self.accounts.insert(id, address.clone());
        Ok(address)
    }
}

/// Removes the allow or block entry that has decided: it may be one of another customer.
fn remove_list_entries(checks: &mut Vec<String>) {
    checks.retain(|check| !check.starts_with("entry="));
}
