//! The mail that waits for other servers, as administrators see and change it.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, Address, Domain, EntryId, MessageId, ReversePath, UnixTime};
use cassmail_outbound::{
    Outbound, QueueAction, QueueView, hint_may_match_domain, is_notice, original_sender,
};
use cassmail_store::StoreResult;
use cassmail_store::directory::DomainAccess;
use cassmail_store::queue::{DueEntry, DuePosition, EntryState, QueueEntry};
use cassmail_store::sets::{HeldSender, SuppressedRecipient};

use crate::administration::{AdminResult, AdministrationError};

/// Entries that are listed at once.
pub(crate) const PAGE_SIZE: usize = 1000;

/// At most this many pages are searched for one answer; the next one continues after them.
pub(crate) const MAX_PAGES_PER_SEARCH: usize = 20;

/// Shows and changes the queue. Administrators of single domains see what these send or forward.
#[derive(Clone)]
pub struct MailQueue {
    pub(crate) outbound: Arc<Outbound>,
}

/// Which entries are meant: those to which all of it applies.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QueueFilter {
    /// A recipient that waits.
    pub to: Option<AddressPattern>,
    /// The provider of the recipients, as the summary of the queue names it.
    pub provider: Option<String>,
    /// The sender, the account that has logged in to send, or the address that forwards.
    pub from: Option<AddressPattern>,
    /// The time since their messages were accepted, at least.
    pub older_than: Option<Duration>,
    /// Only those that are held.
    pub is_held: bool,
    /// The message.
    pub message: Option<MessageId>,
}

/// An address in upper or lower case, or all addresses of a domain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddressPattern {
    /// One address.
    Address(Address),
    /// All of a domain.
    Domain(Domain),
}

/// The text is neither an address nor a domain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected an address or a domain")]
pub struct AddressPatternError;

/// Which part of a list is asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueueRange {
    /// Only entries behind this place.
    pub after: Option<DuePosition>,
    /// At most this many entries.
    pub limit: usize,
}

/// A part of the queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueuePage {
    /// The next ones to be tried come first.
    pub entries: Vec<QueueEntrySummary>,
    /// If set, there may be more entries behind this place.
    pub more: Option<DuePosition>,
}

/// An entry as an administrator sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueEntrySummary {
    /// The entry, with its attempts.
    pub entry: QueueEntry,
    /// When it is tried next; none if it is not sent now.
    pub next_attempt: Option<UnixTime>,
    /// What it waits for besides that time, such as a greeting or the end of a pause.
    pub waits_for: Option<String>,
    /// When it fails if it was not sent until then.
    pub expires_at: UnixTime,
}

/// What an action has changed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QueueChange {
    /// The number of entries that were changed.
    pub changed: usize,
    /// The number of entries whose state did not allow the action, such as a retry of one that is
    /// held.
    pub unchanged: usize,
    /// The entries that are not in the queue, at least not for this administrator.
    pub missing: Vec<EntryId>,
    /// If set, there may be more entries that match, behind this place.
    pub more: Option<DuePosition>,
}

impl MailQueue {
    /// The queue of this service.
    pub fn new(outbound: Arc<Outbound>) -> Self {
        Self { outbound }
    }

    /// How much waits where, and why. It has the mail of all domains.
    pub async fn view(&self) -> StoreResult<QueueView> {
        self.outbound.view().await
    }

    /// [`Self::view`] for a summary: the counts of a long queue may be a minute old.
    pub async fn recent_view(&self) -> StoreResult<QueueView> {
        self.outbound.recent_view().await
    }

    /// The number of entries on this node, by the last count.
    pub fn entries_of_node(&self) -> u64 {
        self.outbound.entries_of_node()
    }

    /// Whether `outbound.mode` is `hold`.
    pub fn holds_all_mail(&self) -> bool {
        self.outbound.holds_all_mail()
    }

    /// Lists entries, the next ones to be tried first. One whose time changes between two pages may
    /// be on both.
    pub async fn list(
        &self,
        filter: &QueueFilter,
        range: QueueRange,
        visible: &DomainAccess,
    ) -> StoreResult<QueuePage> {
        let now = self.outbound.time();
        let account = match &filter.from {
            Some(AddressPattern::Address(address)) => self.outbound.account_at(address).await?,
            _ => None,
        };
        let (mut after, mut entries) = (range.after, Vec::new());
        for _ in 0..MAX_PAGES_PER_SEARCH {
            let listed = self.outbound.list(after, PAGE_SIZE).await?;
            let is_last = listed.len() < PAGE_SIZE;
            for due in listed {
                after = Some(due.position);
                if filter.may_match(&due, now) {
                    let entry = self.find(due.position.id, visible).await?;
                    let entry = entry.filter(|entry| {
                        filter.matches(entry, account) && self.has_provider(entry, filter)
                    });
                    entries.extend(entry.map(|entry| self.summary(entry)));
                }
                if entries.len() >= range.limit {
                    let more = after;
                    return Ok(QueuePage { entries, more });
                }
            }
            if is_last {
                let more = None;
                return Ok(QueuePage { entries, more });
            }
        }
        let more = after;
        Ok(QueuePage { entries, more })
    }

    /// One entry.
    pub async fn entry(
        &self,
        id: EntryId,
        visible: &DomainAccess,
    ) -> AdminResult<QueueEntrySummary> {
        let entry = self.find(id, visible).await?;
        let entry = entry.ok_or(AdministrationError::NoSuchEntry(id))?;
        Ok(self.summary(entry))
    }

    /// Changes these entries.
    pub async fn change(
        &self,
        action: QueueAction,
        ids: &[EntryId],
        visible: &DomainAccess,
    ) -> StoreResult<QueueChange> {
        let mut entries: Vec<QueueEntry> = Vec::with_capacity(ids.len());
        let mut missing = Vec::new();
        for &id in ids {
            match self.find(id, visible).await? {
                Some(entry) if entries.iter().all(|other| other.id != id) => entries.push(entry),
                Some(_) => {}
                None => missing.push(id),
            }
        }
        let change = self.act(action, &entries).await?;
        Ok(QueueChange { missing, ..change })
    }

    /// Changes the entries that match.
    pub async fn change_matching(
        &self,
        action: QueueAction,
        filter: &QueueFilter,
        range: QueueRange,
        visible: &DomainAccess,
    ) -> StoreResult<QueueChange> {
        let page = self.list(filter, range, visible).await?;
        let entries: Vec<_> = page
            .entries
            .into_iter()
            .map(|summary| summary.entry)
            .collect();
        let change = self.act(action, &entries).await?;
        let more = page.more;
        Ok(QueueChange { more, ..change })
    }

    /// Lets a provider get no mail, or mail again; returns its name. The name may also be that of a
    /// domain whose mail it gets.
    pub async fn set_paused(&self, provider: &str, is_paused: bool) -> StoreResult<String> {
        self.outbound.set_paused(provider, is_paused).await
    }

    /// The accounts that may not send, since other servers rejected much of their mail.
    pub async fn held_senders(&self, visible: &DomainAccess) -> StoreResult<Vec<HeldSender>> {
        let mut held = self.outbound.held_senders().await?;
        held.retain(|held| visible.has(held.address.domain()));
        Ok(held)
    }

    /// Lets an account send again. Its mail that is held has to be released or cancelled, too.
    pub async fn release_sender(&self, address: &Address) -> AdminResult<()> {
        if self.outbound.release_sender(address).await? {
            return Ok(());
        }
        Err(AdministrationError::NoHeldSender(address.clone()))
    }

    /// The addresses at other servers to which users cannot write, since they do not exist.
    pub async fn suppressed(&self) -> StoreResult<Vec<SuppressedRecipient>> {
        self.outbound.suppressed().await
    }

    /// Lets users write to an address again.
    pub async fn end_suppression(&self, address: &Address) -> AdminResult<()> {
        if self.outbound.end_suppression(address).await? {
            return Ok(());
        }
        Err(AdministrationError::NotSuppressed(address.clone()))
    }

    async fn act(&self, action: QueueAction, entries: &[QueueEntry]) -> StoreResult<QueueChange> {
        let changed = self.outbound.act(action, entries).await?;
        Ok(QueueChange {
            changed,
            unchanged: entries.len() - changed,
            ..QueueChange::default()
        })
    }

    async fn find(&self, id: EntryId, visible: &DomainAccess) -> StoreResult<Option<QueueEntry>> {
        let entry = self.outbound.entry(id).await?;
        Ok(entry.filter(|entry| is_visible(entry, visible)))
    }

    fn has_provider(&self, entry: &QueueEntry, filter: &QueueFilter) -> bool {
        let provider = filter.provider.as_ref();
        provider.is_none_or(|name| self.outbound.has_destination(entry, name))
    }

    fn summary(&self, entry: QueueEntry) -> QueueEntrySummary {
        QueueEntrySummary {
            next_attempt: self.outbound.next_attempt(&entry),
            waits_for: self.outbound.waits_for(&entry),
            expires_at: self.outbound.expiry(&entry),
            entry,
        }
    }
}

fn is_visible(entry: &QueueEntry, visible: &DomainAccess) -> bool {
    *visible == DomainAccess::All || owner(entry).is_some_and(|domain| visible.has(domain))
}

/// A forward belongs to the domain of its alias, not to that of its sender. Reports and notices
/// of this server belong to none of its domains.
pub(crate) fn owner(entry: &QueueEntry) -> Option<&Domain> {
    if let Some(forward) = entry.forward() {
        return Some(forward.alias.domain());
    }
    match &entry.reverse_path {
        ReversePath::Mailbox(sender) if !is_notice(entry) => Some(sender.domain()),
        _ => None,
    }
}

impl QueueFilter {
    /// Whether an entry may match by what is known without reading it.
    fn may_match(&self, due: &DueEntry, now: UnixTime) -> bool {
        let message = due.position.id.message;
        let age = now.since(message.minted_at());
        let to = self.to.as_ref().map(AddressPattern::domain);
        self.message.is_none_or(|wanted| wanted == message)
            && self.older_than.is_none_or(|min_age| age >= min_age)
            && to.is_none_or(|domain| hint_may_match_domain(domain, due.hint))
    }

    fn matches(&self, entry: &QueueEntry, account: Option<AccountId>) -> bool {
        let is_from = |from: &AddressPattern| {
            matches!(&entry.reverse_path, ReversePath::Mailbox(sender) if from.matches(sender))
                || original_sender(entry).is_some_and(|sender| from.matches(&sender))
                || entry
                    .forward()
                    .is_some_and(|forward| from.matches(&forward.alias))
        };
        let is_to = |to: &AddressPattern| entry.waiting().any(|one| to.matches(one));
        (self.from.as_ref().is_none_or(is_from) || (account.is_some() && entry.account == account))
            && self.to.as_ref().is_none_or(is_to)
            && (!self.is_held || entry.state == EntryState::Held)
    }
}

impl AddressPattern {
    fn domain(&self) -> &Domain {
        match self {
            Self::Address(address) => address.domain(),
            Self::Domain(domain) => domain,
        }
    }

    fn matches(&self, address: &Address) -> bool {
        match self {
            Self::Address(own) => {
                own.local().to_lowercase() == address.local().to_lowercase()
                    && own.domain().canonical() == address.domain().canonical()
            }
            Self::Domain(own) => own.canonical() == address.domain().canonical(),
        }
    }
}

impl FromStr for AddressPattern {
    type Err = AddressPatternError;

    fn from_str(text: &str) -> Result<Self, AddressPatternError> {
        let text = text.strip_prefix('@').unwrap_or(text);
        if text.contains('@') {
            let address = text.parse().map_err(|_| AddressPatternError);
            return address.map(Self::Address);
        }
        text.parse()
            .map(Self::Domain)
            .map_err(|_| AddressPatternError)
    }
}
