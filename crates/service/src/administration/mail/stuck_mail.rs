//! Finds the queue entries of this node that are held or have waited for hours, with their domains.

use std::time::Duration;

use cassmail_mail::{Domain, EntryId};
use cassmail_outbound::{hint_is_held_or_cancelled, is_notice};
use cassmail_store::StoreResult;
use cassmail_store::queue::EntryState;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use super::MailQueue;
use super::queue::{MAX_PAGES_PER_SEARCH, PAGE_SIZE, owner};
use crate::administration::MAX_CONCURRENT_READS;

/// Mail of this age counts as delayed; its sender gets a notice then, too.
const MIN_DELAY: Duration = Duration::from_hours(4);

/// Maximum number of due entries that are read to tell cancelled ones from held ones.
const MAX_CANCELLED_READS: usize = 128;

/// Maximum number of stuck entries that are read to find notices: those of ten days.
const MAX_NOTICE_READS: usize = 120;

/// A queue entry that is held or delayed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct StuckEntry {
    /// The domain that has sent or forwarded it.
    pub owner: Domain,
    /// The domain of its first recipient that waits.
    pub destination: Domain,
    /// Its ID.
    pub id: EntryId,
    /// Whether it is held; otherwise it has waited for four hours.
    pub is_held: bool,
}

impl MailQueue {
    /// The entries that may be stuck, without reading them. Like a search of the queue, it looks at
    /// the entries that are due first, at most at `limit` of them; returns also whether it saw all.
    pub async fn stuck_candidates(&self, limit: usize) -> StoreResult<(Vec<EntryId>, bool)> {
        let (now, mut after, mut ids) = (self.outbound.time(), None, Vec::new());
        let page_size = limit.clamp(1, PAGE_SIZE);
        for _ in 0..(limit / page_size).min(MAX_PAGES_PER_SEARCH) {
            let listed = self.outbound.list(after, page_size).await?;
            let stuck = listed.iter().filter(|due| {
                let age = now.since(due.position.id.message.minted_at());
                hint_is_held_or_cancelled(due.hint) || age >= MIN_DELAY
            });
            ids.extend(stuck.map(|due| due.position.id));
            if listed.len() < page_size {
                return Ok((ids, true));
            }
            after = listed.last().map(|due| due.position);
        }
        Ok((ids, false))
    }

    /// An entry, if it is stuck and belongs to a domain.
    pub async fn stuck_entry(&self, id: EntryId) -> StoreResult<Option<StuckEntry>> {
        let Some(entry) = self.outbound.entry(id).await? else {
            return Ok(None);
        };
        let is_delayed = self.outbound.time().since(id.message.minted_at()) >= MIN_DELAY;
        let is_held = entry.state == EntryState::Held;
        let is_stuck = is_held || (is_delayed && entry.state == EntryState::Active);
        let domains = owner(&entry).zip(entry.waiting().next());
        Ok(domains.filter(|_| is_stuck).map(|(owner, to)| StuckEntry {
            owner: owner.clone(),
            destination: to.domain().clone(),
            id,
            is_held,
        }))
    }

    /// The number of notices to administrators that have waited for four hours on this node.
    pub async fn delayed_notices(&self) -> StoreResult<u64> {
        let (mut ids, _) = self.stuck_candidates(PAGE_SIZE).await?;
        ids.truncate(MAX_NOTICE_READS);

        let reads = stream::iter(ids).map(|id| self.outbound.entry(id));
        let entries: Vec<_> = reads.buffered(MAX_CONCURRENT_READS).try_collect().await?;
        let notices = entries
            .iter()
            .flatten()
            .filter(|entry| entry.state == EntryState::Active && is_notice(entry));
        Ok(notices.count() as u64)
    }

    /// The number of entries that were just cancelled. Until they have left the queue, a view
    /// counts them as held.
    pub async fn cancelled_entries(&self) -> StoreResult<u64> {
        let now = self.outbound.time();
        let mut listed = self.outbound.list(None, PAGE_SIZE).await?;
        listed.retain(|due| due.position.at <= now && hint_is_held_or_cancelled(due.hint));
        listed.truncate(MAX_CANCELLED_READS);
        let reads = stream::iter(listed).map(|due| self.outbound.entry(due.position.id));
        let entries: Vec<_> = reads.buffered(MAX_CONCURRENT_READS).try_collect().await?;
        let states = entries.into_iter().flatten().map(|entry| entry.state);
        let cancelled = states.filter(|state| matches!(state, EntryState::Cancelled(_)));
        Ok(cancelled.count() as u64)
    }
}
