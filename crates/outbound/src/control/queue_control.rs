//! Holds, releases, retries and cancels queue entries for administrators, and lists them.

use cassmail_mail::{Domain, EntryId, QueueHint, UnixTime};
use cassmail_store::queue::{DueEntry, DuePosition, EntryState, Notify, QueueEntry};
use cassmail_store::{ErrorKind, StoreResult};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::Outbound;
use crate::options::OutboundMode;
use crate::queue::hint::{HELD_HINT, hint_of};

/// Maximum number of entries that are changed at the same time: the store writes them together.
const MAX_CONCURRENT_CHANGES: usize = 64;

/// What an administrator does with waiting entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QueueAction {
    /// Holds the entries until they are released. They still expire.
    Hold,
    /// Sends held entries.
    Release,
    /// Sends deferred entries now.
    Retry,
    /// Removes the entries from the queue, with or without a bounce.
    Cancel(Notify),
}

impl QueueAction {
    /// Whether it changes an entry in this state.
    fn applies_to(self, state: EntryState) -> bool {
        match self {
            Self::Hold | Self::Retry => state == EntryState::Active,
            Self::Release => state == EntryState::Held,
            Self::Cancel(_) => !matches!(state, EntryState::Cancelled(_)),
        }
    }

    fn new_state(self) -> EntryState {
        match self {
            Self::Hold => EntryState::Held,
            Self::Release | Self::Retry => EntryState::Active,
            Self::Cancel(notify) => EntryState::Cancelled(notify),
        }
    }
}

impl Outbound {
    /// Applies an action to those entries whose state allows it, and returns their number. The
    /// changes are durable when it returns; after an error, some entries may be changed.
    pub async fn act(&self, action: QueueAction, entries: &[QueueEntry]) -> StoreResult<usize> {
        let entries = entries.iter().filter(|one| action.applies_to(one.state));
        let entries: Vec<_> = entries.collect();
        if matches!(action, QueueAction::Release | QueueAction::Retry) {
            self.end_pauses(&entries);
        }
        let changes: Vec<_> = entries.iter().map(|one| self.change(action, one)).collect();
        let changes = stream::iter(changes).buffer_unordered(MAX_CONCURRENT_CHANGES);
        let changed: StoreResult<Vec<bool>> = changes.try_collect().await;
        self.counts.lock().is_outdated = true;
        self.wake();
        Ok(changed?
            .into_iter()
            .filter(|&is_changed| is_changed)
            .count())
    }

    /// Changes one entry; returns whether it still existed.
    async fn change(&self, action: QueueAction, entry: &QueueEntry) -> StoreResult<bool> {
        let (id, at) = (entry.id, self.time());
        if action != QueueAction::Retry {
            // The entry becomes due now, so that the process that sends it sees the change.
            let controlled = self.queue()?.control(id, action.new_state(), at).await;
            match controlled.map_err(|error| (error.kind(), error)) {
                Ok(()) => {}
                Err((ErrorKind::Missing, _)) => return Ok(false),
                Err((_, error)) => return Err(error),
            }
        }
        let hint = match action {
            QueueAction::Hold | QueueAction::Cancel(_) => HELD_HINT,
            _ => hint_of(entry),
        };
        let position = DuePosition { at, id };
        let due = DueEntry { position, hint };
        self.queue()?.postpone(vec![due]).await?;
        Ok(true)
    }

    /// Ends the pauses of all hosts and of the providers of these entries, even if they have just
    /// failed.
    fn end_pauses(&self, entries: &[&QueueEntry]) {
        let mut state = self.state();
        state.hosts.end_pauses();
        for entry in entries {
            let destination = hint_of(entry).destination;
            let provider = state.scheduler.servers(destination).provider;
            state.scheduler.window(provider).end_pause();
        }
    }

    /// Lists the queue in the order in which its entries are due.
    pub async fn list(
        &self,
        after: Option<DuePosition>,
        limit: usize,
    ) -> StoreResult<Vec<DueEntry>> {
        let all = UnixTime::from_micros(u64::MAX);
        self.queue()?.due(after, all, limit).await
    }

    /// Reads a queue entry; none if it has left the queue.
    pub async fn entry(&self, id: EntryId) -> StoreResult<Option<QueueEntry>> {
        let entry = self.queue()?.entry(id).await?;
        Ok(entry.filter(|entry| !entry.is_completed()))
    }

    /// When an entry is tried next; none if it is held or cancelled, or if sending is off.
    pub fn next_attempt(&self, entry: &QueueEntry) -> Option<UnixTime> {
        let is_sent = entry.state == EntryState::Active && self.options.mode == OutboundMode::On;
        is_sent.then_some(entry.due)
    }

    /// When an entry is bounced if it was not sent until then.
    pub fn expiry(&self, entry: &QueueEntry) -> UnixTime {
        self.rules().retry.expiry(entry)
    }
}

/// Whether an entry with this hint is held or cancelled. It has to be read to know which.
pub fn hint_is_held_or_cancelled(listed: QueueHint) -> bool {
    listed == HELD_HINT
}

/// Whether an entry with this hint may have recipients in a domain. If so, it has to be read to
/// know.
pub fn hint_may_match_domain(domain: &Domain, listed: QueueHint) -> bool {
    listed == HELD_HINT || listed.is_for(domain)
}
