//! Scans the queue in the store, and loads due entries into the scheduler.

use std::collections::HashMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cassmail_mail::{EntryId, MessageId, Moment, UnixTime};
use cassmail_store::StoreResult;
use cassmail_store::queue::{DueEntry, DuePosition};

use super::PAGE_SIZE;
use super::concurrency::{NotLoaded, NotLoadedReason};
use super::retry::MAX_RETRY_DELAY;
use super::scheduler::Admission;
use crate::Outbound;
use crate::events::queue_failed;
use crate::route::host_status::MIN_UNREACHABLE_TIME;

/// The time between two scans. New mail does not wait for a scan.
const SCAN_INTERVAL: Duration = Duration::from_secs(10);

/// The time between two scans from the front of the queue. They find entries that other processes
/// have left, and entries that a wrong clock has put before the cursor.
const FULL_SCAN_INTERVAL: Duration = Duration::from_mins(10);

/// How much earlier than the front of the queue a new entry may be due.
const FRONT_MARGIN: Duration = Duration::from_hours(1);

/// Where the next scan continues. The entries before have been seen, and most have left tombstones
/// that slow a scan down.
#[derive(Debug, Default)]
struct ScanCursor {
    after: Option<DuePosition>,
    began: Option<Moment>,
}

impl Outbound {
    /// Scans the queue until this process stops.
    pub(crate) async fn read_queue(&self) {
        let mut cursor = ScanCursor::default();
        while !self.is_stopping() {
            if let Err(error) = self.read_all(&mut cursor).await {
                queue_failed(&error);
            }
            let now = self.now();
            self.state().new_messages.forget_old(now);
            let min_time = self.clock.period(MIN_UNREACHABLE_TIME);
            let is_cut_off = self.state().hosts.is_cut_off(min_time, now);
            self.events.unreachable(is_cut_off);
            tokio::select! {
                () = self.clock.sleep(SCAN_INTERVAL) => {}
                () = self.has_not_loaded.notified() => {}
                () = self.stopped() => {}
            }
        }
    }

    async fn read_all(&self, cursor: &mut ScanCursor) -> StoreResult<()> {
        if self.may_send() {
            self.read_due(cursor).await?;
            self.read_not_loaded().await?;
        }
        // A fenced process may be allowed to send again.
        self.dispatch(&mut self.state());
        Ok(())
    }

    /// Reads all entries that are due and were not read before.
    async fn read_due(&self, cursor: &mut ScanCursor) -> StoreResult<()> {
        let (now, until) = (self.now(), self.time());
        let is_old = cursor
            .began
            .is_none_or(|began| now.since(began) >= FULL_SCAN_INTERVAL);
        let is_ahead = cursor.after.is_some_and(|after| after.at > until);
        if self.is_rescan_due.swap(false, Ordering::SeqCst) || is_old || is_ahead {
            *cursor = ScanCursor {
                after: None,
                began: Some(now),
            };
        }
        loop {
            let page = self.queue()?.due(cursor.after, until, PAGE_SIZE).await?;
            if cursor.after.is_none() {
                self.set_front(page.first().map_or(until, |first| first.position.at));
            }
            let Some(last) = page.last() else {
                return Ok(());
            };
            cursor.after = Some(last.position);
            let mut state = self.state();
            for &due in &page {
                // An entry without room is read again when there is some.
                state.scheduler.add(due);
            }
            self.dispatch(&mut state);
        }
    }

    fn set_front(&self, at: UnixTime) {
        let mut front = self.front.lock();
        *front = Some(at);
    }

    /// A position before nearly all entries. Before it are only the tombstones of sent entries, and
    /// perhaps a few entries from a time when the clock was wrong, which the next full scan finds.
    pub(crate) fn front(&self) -> Option<DuePosition> {
        let front = *self.front.lock();
        let margin = u64::try_from(FRONT_MARGIN.as_micros()).unwrap_or(u64::MAX);
        let message = MessageId::from_key([0; 16]);
        Some(DuePosition {
            at: UnixTime::from_micros(front?.as_micros().saturating_sub(margin)),
            id: EntryId { message, part: 0 },
        })
    }

    /// Loads entries that had no room in memory, and those of providers that answer again. One scan
    /// serves all providers, since their entries are mixed.
    async fn read_not_loaded(&self) -> StoreResult<()> {
        loop {
            let mut wanted = self.state().scheduler.take_not_loaded(self.now());
            if wanted.is_empty() {
                return Ok(());
            }
            let read = self.read_entries_of(&mut wanted).await;
            for (provider, not_loaded) in wanted {
                let mut state = self.state();
                let window = state.scheduler.window(provider);
                window.note_not_loaded(not_loaded.from, not_loaded.why);
            }
            read?;
        }
    }

    /// Loads the entries of these providers until there is no more room. Afterwards, `wanted` has
    /// the providers whose entries were not all read.
    async fn read_entries_of(&self, wanted: &mut HashMap<u64, NotLoaded>) -> StoreResult<()> {
        let (now, places) = (self.time(), wanted.values());
        let until = places.clone().map(|not_loaded| not_loaded.until(now)).max();
        let first = places.map(|not_loaded| not_loaded.from).min();
        let mut after = first.and_then(before);
        while !wanted.is_empty() && !self.state().scheduler.is_full() {
            let page = self
                .queue()?
                .due(after, until.unwrap_or(now), PAGE_SIZE)
                .await?;
            let Some(last) = page.last().map(|last| last.position) else {
                wanted.clear();
                break;
            };
            self.add_wanted(&page, wanted, now);
            for not_loaded in wanted.values_mut() {
                not_loaded.from = not_loaded.from.max(last);
            }
            after = Some(last);
        }
        Ok(())
    }

    /// Adds the entries of the wanted providers to the scheduler. A provider without room is
    /// removed from `wanted`, and its position is noted again.
    fn add_wanted(&self, page: &[DueEntry], wanted: &mut HashMap<u64, NotLoaded>, now: UnixTime) {
        let mut state = self.state();
        for &due in page {
            let at = due.position;
            let provider = state.scheduler.servers(due.hint.destination).provider;
            let Some(&not_loaded) = wanted.get(&provider) else {
                continue;
            };
            let is_wanted = not_loaded.from <= at && at.at <= not_loaded.until(now);
            if is_wanted && state.scheduler.add(due) == Admission::NoRoom {
                wanted.remove(&provider);
                state
                    .scheduler
                    .window(provider)
                    .note_not_loaded(at, not_loaded.why);
            }
        }
        self.dispatch(&mut state);
    }
}

impl NotLoaded {
    /// The latest due time of the entries that are loaded `now`.
    fn until(&self, now: UnixTime) -> UnixTime {
        match self.why {
            NotLoadedReason::NoRoom => now,
            NotLoadedReason::AnswersAgain | NotLoadedReason::NoAnswer => now.after(MAX_RETRY_DELAY),
        }
    }
}

/// A position directly before this one.
fn before(position: DuePosition) -> Option<DuePosition> {
    let at = position.at.as_micros().checked_sub(1)?;
    Some(DuePosition {
        at: UnixTime::from_micros(at),
        ..position
    })
}
