//! Searches the message trace.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::Directory;
use cassmail_dns::is_within;
use cassmail_mail::{
    AccountId, Address, Clock, Domain, MessageId, Network, RejectReason, UnixTime,
};
use cassmail_store::ReadScope;
use cassmail_store::directory::{AddressEntry, DomainEntry, domain_handover};
use cassmail_store::folders::FolderList;
use cassmail_store::traces::{
    EventId, EventKind, ResolvedRecipient, Search, TraceEvent, TraceKey, TraceQuery,
};
use cassmail_store::trash::{TrashEntry, trash_pages};
use cassmail_store::{Records as _, Store, StoreResult};
use cassmail_telemetry::{InboundAction, Label as _};
use futures_util::TryStreamExt as _;

use super::trace_view::TraceView;
use crate::mailbox::list_all_mail;

/// Events per read.
const PAGE_SIZE: usize = 200;

/// At most this many pages are read for one answer; the next one continues after them.
const MAX_PAGES_PER_SEARCH: usize = 50;

/// At most this many events of one message are shown.
const MAX_EVENTS_PER_MESSAGE: usize = 1000;

/// At most this many accounts of one message are checked.
const MAX_LOCATIONS: usize = 20;

/// An address can have had several accounts over time. At most this many are searched, the latest.
const MAX_GENERATIONS: u64 = 8;

/// A search in the message trace.
#[derive(Debug, Clone, Default)]
pub struct TraceCriteria {
    /// An address that sent, received or fetched the message, or owns its mailbox.
    pub address: Option<Address>,
    /// The value of the field `Message-ID`.
    pub header_id: Option<String>,
    /// The network of the client.
    pub source: Option<SourceRange>,
    /// Only events with an address in this domain, one of its subdomains or one of its aliases.
    /// Anybody can claim such an address; [`TraceSearch::find_of_customer`] is stricter.
    pub domain: Option<Domain>,
    /// Only what administrators of these domains may see; none: everything.
    pub visible: Option<BTreeSet<Domain>>,
    /// Only events with this name, see [`TraceSearch::name_of`].
    pub event: Option<String>,
    /// Only refusals for this reason.
    pub rule: Option<RejectReason>,
    /// Only messages that were marked, or only the other events.
    pub is_marked: Option<bool>,
    /// Only events from this time on.
    pub from: Option<UnixTime>,
    /// Only events before this time.
    pub until: Option<UnixTime>,
    /// Only events older than this one.
    pub before: Option<EventId>,
    /// At most this many events.
    pub limit: usize,
}

impl TraceCriteria {
    /// Whether the search reads few events that belong to none of these domains.
    fn is_narrow_for(&self, domains: &BTreeSet<Domain>) -> bool {
        let is_own = |address: &Address| domains.contains(address.domain());
        self.header_id.is_some() || self.address.as_ref().is_some_and(is_own)
    }
}

/// The result of a search.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TracePage {
    /// The newest first.
    pub events: Vec<TraceEvent>,
    /// If set, there may be more events, older than this one.
    pub more: Option<EventId>,
}

/// The trace of one message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageTrace {
    /// The oldest first.
    pub events: Vec<TraceEvent>,
    /// The accounts that got it, as far as they are known and few.
    pub locations: Vec<MessageLocation>,
}

/// An account that got a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageLocation {
    /// Its ID.
    pub account: AccountId,
    /// Its address; none if the account was removed.
    pub address: Option<Address>,
    /// Whether the message is listed there now, in any folder.
    pub is_listed: bool,
    /// Whether a folder besides the INBOX has it. The trace shows no names of folders.
    pub is_filed: bool,
    /// Whether it is in the trash of the account.
    pub is_in_trash: bool,
}

/// A network that is small enough to be searched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SourceRange(Network);

/// The text is not such a network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected an IP address or a network of at most /24 (IPv4) or /64 (IPv6), such as 192.0.2.0/24"
)]
pub struct SourceRangeError;

impl FromStr for SourceRange {
    type Err = SourceRangeError;

    fn from_str(text: &str) -> Result<Self, SourceRangeError> {
        let network: Network = text.parse().map_err(|_| SourceRangeError)?;
        let min_prefix = if network.address().is_ipv4() { 24 } else { 64 };
        let is_small = network.prefix() >= min_prefix;
        is_small.then_some(Self(network)).ok_or(SourceRangeError)
    }
}

impl fmt::Display for SourceRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl SourceRange {
    fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(address)
    }
}

/// Searches the message trace.
#[derive(Clone)]
pub struct TraceSearch {
    store: Arc<dyn Store>,
    directory: Directory,
    clock: Arc<dyn Clock>,
    /// How long traces are kept; none if none are recorded.
    keep: Option<Duration>,
}

impl TraceSearch {
    /// Searches a store that keeps traces for `keep`; none if none are recorded.
    pub fn new(
        store: Arc<dyn Store>,
        directory: Directory,
        clock: Arc<dyn Clock>,
        keep: Option<Duration>,
    ) -> Self {
        Self {
            store,
            directory,
            clock,
            keep,
        }
    }

    /// For how long traces are kept; none if none are recorded.
    pub fn keep(&self) -> Option<Duration> {
        self.keep
    }

    /// The name of a kind of events in searches.
    pub fn name_of(kind: &EventKind) -> &'static str {
        match kind {
            EventKind::Accepted(_) => "accepted",
            EventKind::Refused(_) => "refused",
            EventKind::Retrieved { .. } => "retrieved",
            EventKind::Removed { .. } => "removed",
            EventKind::Moved { .. } => "moved",
            EventKind::Imported { .. } => "imported",
            EventKind::Sent(_) => "sent",
            EventKind::Deferred(_) => "deferred",
            EventKind::Failed(_) => "failed",
            EventKind::Notified(_) => "notified",
        }
    }

    /// Whether a message was accepted with a mark. The last of its checks is the decision.
    pub fn is_marked(kind: &EventKind) -> bool {
        let EventKind::Accepted(accepted) = kind else {
            return false;
        };
        let decision = accepted
            .checks
            .last()
            .and_then(|last| last.split(' ').next());
        decision == Some(InboundAction::Marked.text())
    }

    /// Finds events, the newest first.
    pub async fn find(&self, criteria: &TraceCriteria) -> StoreResult<TracePage> {
        let filter = self.filter(criteria).await?;
        self.find_with(&filter, criteria.limit).await
    }

    /// Finds events like [`Self::find`], but a hosted domain selects only the mail of its customer:
    /// that for its recipients and mailboxes, and that which its accounts have sent.
    pub async fn find_of_customer(&self, criteria: &TraceCriteria) -> StoreResult<TracePage> {
        let mut filter = self.filter(criteria).await?;
        if let Some(domain) = &criteria.domain
            && self.was_hosted(domain).await?
        {
            filter.domains.clear();
            filter.customer = Some(domain);
        }
        self.find_with(&filter, criteria.limit).await
    }

    /// Whether a domain is hosted, or was removed so recently that the trace still has its mail.
    async fn was_hosted(&self, domain: &Domain) -> StoreResult<bool> {
        if self.directory.domain(domain).await?.is_some() {
            return Ok(true);
        }
        let removed_at = domain_handover(&*self.store, domain).await?;
        let start_of_trace = self.range(&TraceCriteria::default()).from;
        Ok(removed_at.is_some_and(|removed_at| removed_at >= start_of_trace))
    }

    pub(crate) async fn filter<'a>(
        &self,
        criteria: &'a TraceCriteria,
    ) -> StoreResult<EventFilter<'a>> {
        let domains = self
            .with_aliases(criteria.domain.iter().cloned().collect())
            .await?;
        Ok(EventFilter {
            addresses: self.keys_of(criteria.address.as_ref()).await?,
            domains: domains.iter().map(Domain::canonical).collect(),
            customer: None,
            is_wanted: |_| true,
            criteria,
        })
    }

    pub(super) async fn find_with(
        &self,
        filter: &EventFilter<'_>,
        limit: usize,
    ) -> StoreResult<TracePage> {
        let criteria = filter.criteria;
        let is_narrow = criteria
            .visible
            .as_ref()
            .is_some_and(|domains| criteria.is_narrow_for(domains));
        let mut visible = self.view(criteria.visible.clone(), is_narrow).await?;
        let mut customer_view = filter.customer.map(|domain| {
            let spellings = domain.spellings().into_iter().collect();
            let is_narrow = criteria.is_narrow_for(&spellings);
            TraceView::new(self, &*self.store, spellings, is_narrow)
        });

        let keys = filter.keys();
        let mut query = self.range(criteria);
        let mut events = Vec::new();
        for _ in 0..MAX_PAGES_PER_SEARCH {
            let page = self.page(&keys, &query).await?;
            let last = page.last().map(|event| event.id);
            let is_last = page.len() < query.limit;
            for event in page {
                let id = event.id;
                if !filter.matches(&event) {
                    continue;
                }
                // Compared again, so that nothing is found by a part that is not shown.
                let shown = match &mut visible {
                    Some(view) => view.part_of(event).await?.filter(|it| filter.matches(it)),
                    None => Some(event),
                };
                let Some(event) = shown else { continue };
                if let Some(view) = &mut customer_view
                    && view.part_of(event.clone()).await?.is_none()
                {
                    continue;
                }

                events.push(event);
                if events.len() >= limit {
                    let more = Some(id);
                    return Ok(TracePage { events, more });
                }
            }
            if is_last {
                return Ok(TracePage { events, more: None });
            }
            query.before = last;
        }
        let more = query.before;
        Ok(TracePage { events, more })
    }

    /// The trace of a message, and the mailboxes where it is now.
    pub async fn message(&self, id: MessageId) -> StoreResult<MessageTrace> {
        self.with_locations(id, self.history(id, None).await?).await
    }

    /// The part of the trace of a message that administrators of these domains may see.
    pub async fn message_in(
        &self,
        id: MessageId,
        domains: BTreeSet<Domain>,
    ) -> StoreResult<MessageTrace> {
        let mut view = self.view(Some(domains), true).await?;
        self.with_locations(id, self.history(id, view.as_mut()).await?)
            .await
    }

    /// The visible events of a message and of its copies, the oldest first.
    pub(crate) async fn history(
        &self,
        id: MessageId,
        view: Option<&mut TraceView<'_>>,
    ) -> StoreResult<Vec<TraceEvent>> {
        let mut events = self.store.find_traces(self.of_message(id)).await?;
        for copy in copies_in(&events) {
            let of_copy = self.store.find_traces(self.of_message(copy)).await?;
            events.extend(
                of_copy
                    .into_iter()
                    .filter(|event| event.details().is_none()),
            );
        }
        events.sort_by_key(|event| event.id);
        events.dedup_by_key(|event| event.id);
        if let Some(view) = view {
            for event in std::mem::take(&mut events) {
                events.extend(view.part_of(event).await?);
            }
        }
        Ok(events)
    }

    /// The view for administrators of these domains; none for those of the server.
    pub(crate) async fn view(
        &self,
        domains: Option<BTreeSet<Domain>>,
        is_narrow: bool,
    ) -> StoreResult<Option<TraceView<'_>>> {
        let Some(domains) = domains else {
            return Ok(None);
        };
        let domains = self.with_aliases(domains).await?;
        let view = TraceView::new(self, &*self.store, domains, is_narrow);
        Ok(Some(view.since_handovers().await?))
    }

    async fn with_aliases(&self, mut domains: BTreeSet<Domain>) -> StoreResult<BTreeSet<Domain>> {
        if !domains.is_empty() {
            let mut all = self.store.list_records::<DomainEntry>().await?;
            all.retain(|one| {
                one.alias_of
                    .as_ref()
                    .is_some_and(|name| domains.contains(name))
            });
            domains.extend(all.into_iter().map(|one| one.name));
        }
        Ok(domains)
    }

    /// The query for all events of a message. None is older than its ID, but clocks differ.
    pub(crate) fn of_message(&self, id: MessageId) -> TraceQuery {
        let from = Some(UnixTime::from_secs(
            id.minted_at().as_secs().saturating_sub(2 * 3600),
        ));
        TraceQuery {
            key: Some(TraceKey::Message(id)),
            limit: MAX_EVENTS_PER_MESSAGE,
            ..self.range(&TraceCriteria {
                from,
                ..TraceCriteria::default()
            })
        }
    }

    async fn with_locations(
        &self,
        id: MessageId,
        events: Vec<TraceEvent>,
    ) -> StoreResult<MessageTrace> {
        let ids = [vec![id], copies_in(&events)].concat();
        let mut locations = Vec::new();
        for account in accounts_of(&events).into_iter().take(MAX_LOCATIONS) {
            locations.push(self.location(account, &ids).await?);
        }
        Ok(MessageTrace { events, locations })
    }

    /// The addresses of the accounts in these events, as far as they exist and are not too many.
    pub async fn addresses(
        &self,
        events: &[TraceEvent],
    ) -> StoreResult<BTreeMap<AccountId, Address>> {
        const MAX_ACCOUNT_LOOKUPS: usize = 200;
        let mut addresses = BTreeMap::new();
        for account in accounts_of(events).into_iter().take(MAX_ACCOUNT_LOOKUPS) {
            if let Some((profile, _)) = self.store.account(account).await? {
                addresses.insert(account, profile.address);
            }
        }
        Ok(addresses)
    }

    async fn location(
        &self,
        account: AccountId,
        ids: &[MessageId],
    ) -> StoreResult<MessageLocation> {
        let found = self.store.account(account).await?;
        let mut copies = list_all_mail(&*self.store, account).await?;
        copies.retain(|message| ids.contains(&message.origin()) || ids.contains(&message.entry.id));

        let is_listed = !copies.is_empty();
        Ok(MessageLocation {
            account,
            address: found.map(|(profile, _)| profile.address),
            is_listed,
            is_filed: copies.iter().any(|message| !message.folder.is_inbox()),
            is_in_trash: !is_listed && self.is_in_trash(account, ids).await?,
        })
    }

    async fn is_in_trash(&self, account: AccountId, ids: &[MessageId]) -> StoreResult<bool> {
        let is_wanted = |entry: &TrashEntry| {
            ids.contains(&entry.key.id) || ids.contains(&entry.attributes.origin_of(entry.key.id))
        };

        let list = FolderList::read(&*self.store, account, ReadScope::Local).await?;
        for folder in list.keys() {
            let mut pages = trash_pages(&*self.store, folder);
            while let Some(page) = pages.try_next().await? {
                if page.iter().any(is_wanted) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// The requested time, within the time that is kept. The clock of another node may be a little
    /// ahead.
    pub(crate) fn range(&self, criteria: &TraceCriteria) -> TraceQuery {
        const MAX_CLOCK_SKEW: Duration = Duration::from_mins(10);
        let now = self.clock.wall();
        let shifted = |by: Duration| u64::try_from(by.as_micros()).unwrap_or(u64::MAX);
        let keep = self.keep.unwrap_or(Duration::from_hours(14 * 24));
        let first = UnixTime::from_micros(now.as_micros().saturating_sub(shifted(keep)));
        let last = UnixTime::from_micros(now.as_micros().saturating_add(shifted(MAX_CLOCK_SKEW)));
        TraceQuery {
            key: None,
            from: criteria.from.map_or(first, |from| from.max(first)),
            until: criteria.until.map_or(last, |until| until.min(last)),
            before: criteria.before,
            limit: PAGE_SIZE,
        }
    }

    /// The keys of an address: its spellings, also in the aliases of its domain, which may be its
    /// former names; and the accounts that it is or was.
    async fn keys_of(&self, address: Option<&Address>) -> StoreResult<Vec<TraceKey>> {
        let Some(address) = address else {
            return Ok(Vec::new());
        };
        let domains = self.with_aliases([address.domain().clone()].into()).await?;
        let names = domains
            .into_iter()
            .flat_map(|domain| address.with_domain(domain).spellings());
        let mut keys: Vec<_> = names.map(|name| TraceKey::address(&name)).collect();
        if let Some((kept, entry)) = self.directory.entry(address).await? {
            let generations = entry.generation();
            let first = generations
                .saturating_sub(MAX_GENERATIONS)
                .saturating_add(1);
            let mut accounts: BTreeSet<_> = (first..=generations)
                .map(|life| AccountId::of(&kept, life))
                .collect();
            // The ID of a renamed account comes from its first address.
            if let AddressEntry::Account { id, .. } = entry {
                accounts.insert(id);
            }
            keys.extend(accounts.into_iter().map(TraceKey::Account));
        }
        Ok(keys)
    }

    /// The newest events that have any of the keys.
    async fn page(
        &self,
        keys: &[Option<TraceKey>],
        query: &TraceQuery,
    ) -> StoreResult<Vec<TraceEvent>> {
        let mut all = Search::new(query.clone());
        for key in keys {
            let query = TraceQuery {
                key: key.clone(),
                ..query.clone()
            };
            all.offer(self.store.find_traces(query).await?);
        }
        Ok(all.finish())
    }
}

/// The criteria of a search but for its time, with what was looked up for them.
pub(crate) struct EventFilter<'a> {
    /// The event has one of these keys; empty: any event.
    addresses: Vec<TraceKey>,
    /// The event has an address in or below one of these; empty: any event.
    domains: Vec<Domain>,
    /// The event is about the mail of this hosted domain. That needs lookups, so `matches` does
    /// not check it.
    customer: Option<&'a Domain>,
    pub(crate) is_wanted: fn(&TraceEvent) -> bool,
    criteria: &'a TraceCriteria,
}

impl EventFilter<'_> {
    /// The keys that find the fewest events; an address has several.
    fn keys(&self) -> Vec<Option<TraceKey>> {
        match &self.criteria.header_id {
            Some(text) => vec![Some(TraceKey::header_id(text))],
            None if !self.addresses.is_empty() => {
                self.addresses.iter().cloned().map(Some).collect()
            }
            None => vec![
                self.criteria
                    .source
                    .map(|range| TraceKey::source(range.0.address())),
            ],
        }
    }

    fn is_in_domains(&self, key: &TraceKey) -> bool {
        let TraceKey::Address(address) = key else {
            return false;
        };
        let name = address.domain().canonical();
        self.domains
            .iter()
            .any(|domain| is_within(name.as_str(), domain.as_str()))
    }

    pub(crate) fn matches(&self, event: &TraceEvent) -> bool {
        let keys = || event.keys();
        let has_address =
            self.addresses.is_empty() || keys().iter().any(|key| self.addresses.contains(key));
        let is_from = |range: SourceRange| event.source.is_some_and(|at| range.contains(at));
        let (wanted, kind) = (self.criteria, &event.kind);
        let has_rule = |rule| matches!(kind, EventKind::Refused(one) if one.reason == rule);
        let has_name = |name: &str| name == TraceSearch::name_of(kind);
        has_address
            && (self.is_wanted)(event)
            && (self.domains.is_empty() || keys().iter().any(|key| self.is_in_domains(key)))
            && wanted
                .header_id
                .as_ref()
                .is_none_or(|id| event.has(&TraceKey::header_id(id)))
            && wanted.source.is_none_or(is_from)
            && wanted.rule.is_none_or(has_rule)
            && wanted.event.as_deref().is_none_or(has_name)
            && wanted
                .is_marked
                .is_none_or(|is| is == TraceSearch::is_marked(kind))
    }
}

fn copies_in(events: &[TraceEvent]) -> Vec<MessageId> {
    let details = events.iter().filter_map(TraceEvent::details);
    details
        .flat_map(|details| &details.copies)
        .copied()
        .collect()
}

fn accounts_of(events: &[TraceEvent]) -> BTreeSet<AccountId> {
    let mut accounts = BTreeSet::new();
    for event in events {
        match &event.kind {
            EventKind::Accepted(accepted) => {
                let reached = accepted.recipients.iter();
                accounts.extend(reached.flat_map(ResolvedRecipient::receivers));
            }
            EventKind::Retrieved { of, .. } => drop(accounts.insert(of.account)),
            EventKind::Removed { account, .. }
            | EventKind::Moved { account, .. }
            | EventKind::Imported { account, .. } => {
                accounts.insert(*account);
            }
            EventKind::Refused(_)
            | EventKind::Sent(_)
            | EventKind::Deferred(_)
            | EventKind::Failed(_)
            | EventKind::Notified(_) => {}
        }
    }
    accounts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_is_an_address_or_a_network_that_is_not_too_large() {
        let range = |text: &str| text.parse::<SourceRange>();
        let net = range("192.0.2.64/26").unwrap();
        assert!(net.contains("192.0.2.77".parse().unwrap()));
        assert!(!net.contains("192.0.2.7".parse().unwrap()));
        assert!(!net.contains("2001:db8::1".parse().unwrap()));
        let one = range("2001:db8::1").unwrap();
        assert!(one.contains("2001:db8::1".parse().unwrap()));
        assert!(!one.contains("2001:db8::2".parse().unwrap()));
        for wrong in [
            "",
            "x",
            "192.0.2.0/23",
            "192.0.2.0/33",
            "2001:db8::/48",
            "192.0.2.0/",
        ] {
            assert_eq!(range(wrong), Err(SourceRangeError), "{wrong}");
        }
    }
}
