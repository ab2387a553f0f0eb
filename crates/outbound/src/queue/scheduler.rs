//! Decides which entry is sent next, and on which connection.
//!
//! Providers with mail take turns, then the senders to a provider. Each provider has as many
//! connections as it can serve. An idle connection gets the next entry for the same servers, or is
//! closed to make room for a connection to others.
//!
//! A part of the queue is in memory. No provider and no sender may have more of it than is left for
//! the others, so there is always room for the mail of those who have little.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet, VecDeque};
use std::time::Duration;

use cassmail_mail::{EnhancedStatus, EntryId, LruMap, Moment, QueueHint, QueuePart, RemoteReply};
use cassmail_store::queue::{DueEntry, DuePosition};

use super::concurrency::{NotLoaded, NotLoadedReason, PauseElsewhere, ProviderWindow};
use super::connections::{ConnectionId, ConnectionState, Connections};
use super::fair_queue::{FairQueue, Rank, WaitingEntry};
use super::hint::HELD_HINT;
use crate::route::provider::first_provider;
use crate::route::servers::{Servers, provider_key};

/// An entry that is due at least this long after its message was accepted counts as a retry.
const MIN_RETRY_AGE: Duration = Duration::from_mins(4);

/// Minimum time for which entries are deferred when an administrator has paused their provider.
const PAUSED_PROVIDER_DELAY: Duration = Duration::from_mins(30);

/// Entries of a provider are loaded from the store only if its share is at least the limit of all
/// entries divided by this: loading many together is cheaper.
const REFILL_DIVISOR: usize = 200;

/// The limits of the scheduler.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SchedulerLimits {
    /// Maximum number of connections to all servers.
    pub(crate) connections: usize,
    /// Maximum number of connections to the servers of one provider.
    pub(crate) per_provider: usize,
    /// Maximum number of entries in memory.
    pub(crate) entries: usize,
    /// Maximum number of entries in memory for one provider.
    pub(crate) entries_per_provider: usize,
    /// Maximum number of cached providers, and of cached destinations.
    pub(crate) cache_capacity: usize,
}

/// What to do next. Entries that are sent are of one message and go to the same servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Dispatch {
    /// Open a connection and send these entries.
    Open(ConnectionId, Vec<EntryId>),
    /// Send these entries on this idle connection.
    Send(ConnectionId, Vec<EntryId>),
    /// Close this idle connection: others need its slot.
    Close(ConnectionId),
    /// Defer these entries, since their provider is paused for this time.
    Defer(Vec<EntryId>, Duration, RemoteReply),
}

/// Whether an entry is in memory now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    Added,
    /// The entry was in memory already.
    Known,
    /// The entry has to wait in the store.
    NoRoom,
}

/// The part of the queue that is in memory, and the open connections.
#[derive(Debug)]
pub(crate) struct Scheduler {
    limits: SchedulerLimits,
    entries: HashMap<EntryId, KnownEntry>,
    /// Providers with entries.
    providers: HashMap<u64, Provider>,
    /// Providers with waiting entries, the next one first.
    turns: VecDeque<u64>,
    /// The number of waiting entries that never failed.
    new_entries: usize,
    /// The concurrency limit and the pause of each provider.
    windows: LruMap<u64, ProviderWindow>,
    /// Providers that get no mail until an administrator allows it.
    paused: HashSet<u64>,
    /// The servers of destinations, as far as they are known.
    routes: LruMap<u64, Option<Servers>>,
    connections: Connections,
}

/// An entry, from its admission until its attempt is recorded.
#[derive(Debug, Clone, Copy)]
struct KnownEntry {
    due: DueEntry,
    /// The provider against whose limits the entry counts.
    provider: u64,
}

#[derive(Debug, Default)]
struct Provider {
    waiting: FairQueue,
    /// The number of its entries in memory, including those that are being sent.
    entries: usize,
}

/// Entries.
impl Scheduler {
    pub(crate) fn new(limits: SchedulerLimits) -> Self {
        Self {
            limits,
            entries: HashMap::new(),
            providers: HashMap::new(),
            turns: VecDeque::new(),
            new_entries: 0,
            windows: LruMap::with_capacity(limits.cache_capacity),
            paused: HashSet::new(),
            routes: LruMap::with_capacity(limits.cache_capacity),
            connections: Connections::default(),
        }
    }

    /// Adds an entry that is due, if there is room.
    pub(crate) fn add(&mut self, due: DueEntry) -> Admission {
        let DueEntry { position, hint } = due;
        if self.entries.contains_key(&position.id) {
            return Admission::Known;
        }
        let provider = self.servers(hint.destination).provider;
        if !self.has_room(provider, hint.sender_digest()) {
            let window = self.windows.entry(&provider);
            window.note_not_loaded(position, NotLoadedReason::NoRoom);
            return Admission::NoRoom;
        }
        self.enqueue(due);
        Admission::Added
    }

    /// Whether there is room for an entry. A sender may have half of what its provider may have.
    fn has_room(&self, provider: u64, sender: u64) -> bool {
        let (used, of_sender) = match self.providers.get(&provider) {
            Some(provider) => (provider.entries, provider.waiting.count(sender)),
            None => (0, 0),
        };
        of_sender < self.share(used).saturating_sub(used)
    }

    /// How many entries a provider may have in memory, if it has `used` now: half of what the
    /// others leave.
    fn share(&self, used: usize) -> usize {
        let others = self.entries.len().saturating_sub(used);
        let left = self.limits.entries.saturating_sub(others);
        left.div_ceil(2).min(self.limits.entries_per_provider)
    }

    /// How the entry was listed; none if it is not in memory.
    pub(crate) fn listed(&self, id: EntryId) -> Option<DueEntry> {
        self.entries.get(&id).map(|known| known.due)
    }

    /// Returns an entry that was taken and not tried to the waiting ones.
    pub(crate) fn put_back(&mut self, id: EntryId) {
        if let Some(known) = self.forget(id) {
            self.enqueue(known.due);
        }
    }

    /// Puts an entry back with a corrected hint.
    pub(crate) fn put_back_as(&mut self, id: EntryId, hint: QueueHint) {
        if let Some(KnownEntry { due, .. }) = self.forget(id) {
            self.enqueue(DueEntry { hint, ..due });
        }
    }

    /// Removes an entry that is completed, or due later. Returns whether the store has more entries
    /// for its provider, and there is room for them now.
    pub(crate) fn finish(&mut self, id: EntryId, now: Moment) -> bool {
        let known = self.forget(id);
        known.is_some_and(|known| self.can_take_not_loaded(known.provider, now))
    }

    fn enqueue(&mut self, due: DueEntry) {
        let DueEntry { position, hint } = due;
        let key = self.servers(hint.destination).provider;
        let provider = self.providers.entry(key).or_default();
        if provider.waiting.is_empty() {
            self.turns.push_back(key);
        }
        provider.entries += 1;
        let has_failed = has_failed(position);
        self.new_entries += usize::from(!has_failed);
        provider.waiting.push(WaitingEntry {
            sender: hint.sender_digest(),
            rank: Rank {
                has_failed,
                priority: Reverse(hint.priority()),
                due: position,
            },
            destination: hint.destination,
        });
        let known = KnownEntry { due, provider: key };
        self.entries.insert(position.id, known);
    }

    fn forget(&mut self, id: EntryId) -> Option<KnownEntry> {
        let known = self.entries.remove(&id)?;
        if let Some(provider) = self.providers.get_mut(&known.provider) {
            provider.entries -= 1;
            if provider.entries == 0 {
                self.providers.remove(&known.provider);
            }
        }
        Some(known)
    }
}

/// The next step.
impl Scheduler {
    /// Decides what to do next; none if everything has to wait for an event.
    pub(crate) fn next(&mut self, now: Moment) -> Option<Dispatch> {
        if self.is_blocked() {
            return None;
        }
        for _ in 0..self.turns.len() {
            let key = self.turns.pop_front()?;
            let next = self.next_of(key, now);
            let provider = self.providers.get(&key);
            if provider.is_some_and(|provider| !provider.waiting.is_empty()) {
                self.turns.push_back(key);
            }
            if next.is_some() {
                return next;
            }
        }
        None
    }

    /// Whether no provider can be served, however many wait.
    fn is_blocked(&self) -> bool {
        let is_full = self.connections.len() >= self.limits.connections;
        let has_idle = || self.connections.idle(|_| true).is_some();
        (is_full && !has_idle()) || (self.new_entries == 0 && !self.may_retry())
    }

    /// Entries that failed before get half of the connections, so that dead servers do not delay
    /// new mail.
    fn may_retry(&self) -> bool {
        self.connections.retries() < (self.limits.connections / 2).max(1)
    }

    fn next_of(&mut self, key: u64, now: Moment) -> Option<Dispatch> {
        if let Some((remaining, reason)) = self.pause(key, now) {
            let entries = self.take_each(key, |_, _| true);
            return Some(Dispatch::Defer(entries, remaining, reason));
        }
        let max_connections = self
            .windows
            .entry(&key)
            .connections(self.limits.per_provider);
        let first = self.providers.get(&key)?.waiting.first(self.may_retry())?;
        let servers = self.servers(first.destination);
        let state = ConnectionState::Busy {
            has_failed: first.rank.has_failed,
        };
        let open = self.connections.of_provider(key);
        let idle = self.connections.idle(|other| other == servers);
        if let Some(id) = idle.filter(|_| open <= max_connections) {
            self.connections.set_state(id, state);
            return Some(Dispatch::Send(id, self.take(key, first)));
        }
        // An idle connection to other servers is closed to make room.
        if open >= max_connections {
            let idle = self.connections.close_idle(|other| other.provider == key);
            return idle.map(Dispatch::Close);
        }
        if self.connections.len() >= self.limits.connections {
            return self.connections.close_idle(|_| true).map(Dispatch::Close);
        }
        let id = self.connections.open(servers, first.rank.has_failed);
        Some(Dispatch::Open(id, self.take(key, first)))
    }

    /// The remaining time and the reason of a provider's pause; none if it gets mail.
    pub(crate) fn pause(&self, provider: u64, now: Moment) -> Option<(Duration, RemoteReply)> {
        if self.is_stopped(provider) {
            return Some((PAUSED_PROVIDER_DELAY, paused_by_administrator()));
        }
        self.refusal(provider, now)
    }

    /// The pause of a provider because of its refusals, ignoring pauses by administrators.
    pub(crate) fn refusal(&self, provider: u64, now: Moment) -> Option<(Duration, RemoteReply)> {
        let paused = self.windows.peek(&provider)?.paused(now);
        paused.map(|(remaining, reason)| (remaining, reason.clone()))
    }

    /// The providers that are paused because they have refused mail of this node.
    pub(crate) fn pauses_here(
        &self,
        now: Moment,
    ) -> impl Iterator<Item = (&str, Duration, &RemoteReply)> {
        self.windows.iter().filter_map(move |(_, window)| {
            let (remaining, reason) = window.paused_here(now)?;
            Some((&*window.name, remaining, reason))
        })
    }

    /// The first matching name among the providers that have got mail.
    pub(crate) fn provider_name(&self, is_meant: impl Fn(&str) -> bool) -> Option<String> {
        let mut names = self.windows.iter().map(|(_, window)| &*window.name);
        names.find(|name| is_meant(name)).map(str::to_owned)
    }

    /// Takes an entry with the others of its message that can share its transaction.
    fn take(&mut self, key: u64, first: WaitingEntry) -> Vec<EntryId> {
        let own = self.servers(first.destination);
        let routes = &self.routes;
        let shares = |destination: u64| {
            destination == first.destination
                || (own.is_smarthost && servers(routes, destination) == own)
        };
        let provider = self.providers.get_mut(&key);
        let taken = provider.map_or_else(Vec::new, |provider| {
            provider
                .waiting
                .take(first, QueuePart::MAX_RECIPIENTS, shares)
        });
        if !first.rank.has_failed {
            self.new_entries = self.new_entries.saturating_sub(taken.len());
        }
        taken
    }
}

/// Entries that are deferred together.
impl Scheduler {
    /// Takes all entries that wait for these servers.
    pub(crate) fn take_waiting(&mut self, of: Servers) -> Vec<EntryId> {
        let taken = self.take_each(of.provider, |_, servers| servers == of);
        self.end_turn(of.provider);
        taken
    }

    /// Takes all entries that wait for a destination.
    pub(crate) fn take_waiting_for(&mut self, destination: u64) -> Vec<EntryId> {
        let provider = self.servers(destination).provider;
        let taken = self.take_each(provider, |other, _| other == destination);
        self.end_turn(provider);
        taken
    }

    /// Takes the waiting entries of a provider whose destination and servers match.
    fn take_each(
        &mut self,
        provider: u64,
        is_meant: impl Fn(u64, Servers) -> bool,
    ) -> Vec<EntryId> {
        let routes = &self.routes;
        let Some(known) = self.providers.get_mut(&provider) else {
            return Vec::new();
        };
        let taken = known.waiting.take_each(|entry| {
            let destination = entry.destination;
            is_meant(destination, servers(routes, destination))
        });
        let new = taken.iter().filter(|entry| !entry.rank.has_failed).count();
        self.new_entries = self.new_entries.saturating_sub(new);
        taken.iter().map(|entry| entry.rank.due.id).collect()
    }

    /// Removes a provider from the turns if it has no waiting entries.
    fn end_turn(&mut self, provider: u64) {
        let known = self.providers.get(&provider);
        if known.is_none_or(|known| known.waiting.is_empty()) {
            self.turns.retain(|&key| key != provider);
        }
    }
}

/// Connections.
impl Scheduler {
    /// Whether a connection may be opened, now that its route is known. False if its provider is
    /// paused, has enough connections, or has an idle one to the same servers.
    pub(crate) fn may_connect(&mut self, id: ConnectionId, servers: Servers, now: Moment) -> bool {
        if self.pause(servers.provider, now).is_some() {
            return false;
        }
        let before = self
            .connections
            .get(id)
            .map(|connection| connection.servers);
        if before == Some(servers) {
            return true;
        }
        let max_connections = self.windows.entry(&servers.provider);
        let max_connections = max_connections.connections(self.limits.per_provider);
        let is_counted = before.is_some_and(|before| before.provider == servers.provider);
        let has_place =
            is_counted || self.connections.of_provider(servers.provider) < max_connections;
        let has_idle = self.connections.idle(|other| other == servers).is_some();
        if has_place && !has_idle {
            self.connections.redirect(id, servers);
        }
        has_place && !has_idle
    }

    /// Marks a connection as ready for another message.
    pub(crate) fn set_idle(&mut self, id: ConnectionId) {
        self.connections.set_state(id, ConnectionState::Idle);
    }

    /// Marks a connection as closing after its idle timeout. Returns false if it has just got
    /// entries.
    pub(crate) fn may_close_idle(&mut self, id: ConnectionId) -> bool {
        let state = self.connections.get(id).map(|connection| connection.state);
        let is_busy = matches!(state, Some(ConnectionState::Busy { .. }));
        if !is_busy {
            self.connections.set_state(id, ConnectionState::Closing);
        }
        !is_busy
    }

    /// Removes a connection that has ended.
    pub(crate) fn close(&mut self, id: ConnectionId) {
        self.connections.close(id);
    }

    /// The number of connections to a provider that are not idle.
    pub(crate) fn connections_of(&self, provider: u64) -> usize {
        self.connections.busy_of_provider(provider)
    }
}

/// Routes and pauses of providers.
impl Scheduler {
    /// The servers of a destination.
    pub(crate) fn servers(&self, destination: u64) -> Servers {
        servers(&self.routes, destination)
    }

    /// Caches the servers of a destination. Its entries count for their provider from now on.
    pub(crate) fn set_servers(&mut self, destination: u64, servers: Servers) {
        *self.routes.entry(&destination) = Some(servers);
        if servers.provider == destination {
            return;
        }
        let alone = self.windows.peek_mut(&destination);
        let not_loaded = alone.map(ProviderWindow::take_all_not_loaded);
        for not_loaded in not_loaded.into_iter().flatten() {
            let window = self.windows.entry(&servers.provider);
            window.note_not_loaded(not_loaded.from, not_loaded.why);
        }
        let alone = self.providers.get_mut(&destination);
        let moved = alone.map_or_else(Vec::new, |provider| provider.waiting.drain());
        if !moved.is_empty() {
            self.turns.retain(|&key| key != destination);
        }
        for entry in moved {
            self.new_entries -= usize::from(!entry.rank.has_failed);
            if let Some(KnownEntry { due, .. }) = self.forget(entry.rank.due.id) {
                self.enqueue(due);
            }
        }
    }

    /// Forgets the servers of a destination, which have changed: its next entry finds the new ones.
    pub(crate) fn forget_servers(&mut self, destination: u64) {
        *self.routes.entry(&destination) = None;
    }

    /// The concurrency limit and the pause of a provider.
    pub(crate) fn window(&mut self, provider: u64) -> &mut ProviderWindow {
        self.windows.entry(&provider)
    }

    /// Counts a message that a provider has accepted.
    pub(crate) fn count_accepted(&mut self, provider: u64) {
        let max_connections = self.limits.per_provider;
        self.window(provider).accept(max_connections);
    }

    /// Sets the providers that administrators have paused. Returns whether any was resumed; its
    /// deferred entries are due after `from`.
    pub(crate) fn set_paused(&mut self, providers: HashSet<u64>, from: DuePosition) -> bool {
        let before = std::mem::replace(&mut self.paused, providers);
        let mut is_any_resumed = false;
        for provider in before.difference(&self.paused) {
            self.windows.entry(provider).resume(from);
            for (_, window) in self
                .windows
                .iter_mut()
                .filter(|(_, window)| first_key(window) == *provider)
            {
                window.resume(from);
            }
            is_any_resumed = true;
        }
        is_any_resumed
    }

    /// Sets the pauses that other nodes have published, with the names of the providers. Returns
    /// whether any provider accepts mail again.
    pub(crate) fn set_pauses_elsewhere(
        &mut self,
        mut pauses: HashMap<u64, (String, PauseElsewhere)>,
        now: Moment,
    ) -> bool {
        let mut accepts_any = false;
        for (provider, window) in self.windows.iter_mut() {
            let pause = pauses.remove(provider).map(|(_, pause)| pause);
            accepts_any |= window.pause_elsewhere(pause, now);
        }
        for (provider, (name, pause)) in pauses {
            let window = self.windows.entry(&provider);
            window.name = name.into();
            window.pause_elsewhere(Some(pause), now);
        }
        accepts_any
    }

    /// Takes the providers whose entries have to be loaded from the store and have room now, with
    /// the positions of these entries. Entries that find no room have to be noted again.
    pub(crate) fn take_not_loaded(&mut self, now: Moment) -> HashMap<u64, NotLoaded> {
        let providers = self.windows.iter().map(|(&provider, _)| provider);
        let ready = providers.filter(|&provider| self.can_take_not_loaded(provider, now));
        let mut taken = HashMap::new();
        for provider in ready.collect::<Vec<_>>() {
            let is_paused = self.is_paused(provider, now);
            let window = self.windows.peek_mut(&provider);
            let not_loaded = window.and_then(|window| window.take_not_loaded(is_paused));
            taken.extend(not_loaded.map(|not_loaded| (provider, not_loaded)));
        }
        taken
    }

    /// Whether entries of a provider are to be loaded now. That waits until most of its entries in
    /// memory are sent: loading many together is cheaper.
    fn can_take_not_loaded(&self, provider: u64, now: Moment) -> bool {
        let is_paused = self.is_paused(provider, now);
        let window = self.windows.peek(&provider);
        if !window.is_some_and(|window| window.has_not_loaded(is_paused)) {
            return false;
        }
        let known = self.providers.get(&provider);
        let used = known.map_or(0, |provider| provider.entries);
        let share = self.share(used);
        share >= (self.limits.entries / REFILL_DIVISOR).max(1) && used <= share / 4
    }

    fn is_paused(&self, provider: u64, now: Moment) -> bool {
        let window = self.windows.peek(&provider);
        self.is_stopped(provider) || window.is_some_and(|window| window.paused(now).is_some())
    }

    /// Whether an administrator has paused the provider, or it stands for the held entries.
    fn is_stopped(&self, provider: u64) -> bool {
        let is_first_paused = |window: &ProviderWindow| self.paused.contains(&first_key(window));
        provider == HELD_HINT.destination
            || self.paused.contains(&provider)
            || (!self.paused.is_empty()
                && self.windows.peek(&provider).is_some_and(is_first_paused))
    }

    /// Whether no more entries have room, for any provider.
    pub(crate) fn is_full(&self) -> bool {
        self.entries.len() >= self.limits.entries
    }
}

/// The reason with which mail is deferred when an administrator has paused its provider.
pub(crate) fn paused_by_administrator() -> RemoteReply {
    RemoteReply::missing(EnhancedStatus::new(4, 3, 2), "paused by an administrator")
}

/// The key under which an administrator pauses a provider.
fn first_key(window: &ProviderWindow) -> u64 {
    provider_key(first_provider(&window.name))
}

fn servers(routes: &LruMap<u64, Option<Servers>>, destination: u64) -> Servers {
    let known = routes.peek(&destination).copied().flatten();
    known.unwrap_or_else(|| Servers::unknown(destination))
}

/// Whether an entry is a retry: retries are due minutes after the message was accepted, new mail is
/// due immediately.
fn has_failed(position: DuePosition) -> bool {
    position.at.since(position.id.message.minted_at()) >= MIN_RETRY_AGE
}

#[cfg(test)]
mod tests;
