//! The query for trace events, and the collection of its results from pages in any order.

use std::collections::BTreeMap;

use cassmail_mail::UnixTime;

use super::{EventId, TraceEvent, TraceKey};

/// A search for events. Its time span must be bounded: a back-end may have to read each hour of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TraceQuery {
    /// The key of the events; none finds all.
    pub key: Option<TraceKey>,
    /// Only events from this time on.
    pub from: UnixTime,
    /// Only events before this time.
    pub until: UnixTime,
    /// Only events older than this one: the next page.
    pub before: Option<EventId>,
    /// At most this many events.
    pub limit: usize,
}

impl TraceQuery {
    /// Whether an event matches.
    pub fn finds(&self, event: &TraceEvent) -> bool {
        let at = event.at();
        at >= self.from
            && at < self.until
            && self.before.is_none_or(|before| event.id < before)
            && self.key.as_ref().is_none_or(|key| event.has(key))
    }

    /// Whether an event between these two may match.
    pub fn may_find_between(&self, oldest: EventId, newest: EventId) -> bool {
        newest.at() >= self.from
            && oldest.at() < self.until
            && self.before.is_none_or(|before| oldest < before)
    }
}

/// Collects the newest matching events, each once.
#[derive(Debug)]
pub struct Search {
    query: TraceQuery,
    found: BTreeMap<EventId, TraceEvent>,
}

impl Search {
    /// A search without results yet.
    pub fn new(query: TraceQuery) -> Self {
        Self {
            query,
            found: BTreeMap::new(),
        }
    }

    /// The query.
    pub fn query(&self) -> &TraceQuery {
        &self.query
    }

    /// Adds the events that match.
    pub fn offer(&mut self, events: impl IntoIterator<Item = TraceEvent>) {
        for event in events {
            if self.query.finds(&event) {
                self.found.insert(event.id, event);
            }
            if self.found.len() > self.query.limit {
                self.found.pop_first();
            }
        }
    }

    /// Whether the result is complete for events as old as `newest` or older.
    pub fn is_full_above(&self, newest: EventId) -> bool {
        let oldest = self.found.first_key_value().map(|(id, _)| *id);
        self.found.len() >= self.query.limit && oldest.is_none_or(|oldest| newest < oldest)
    }

    /// Whether the search has enough results that are all at or after this time, so that earlier
    /// events need not be read.
    pub fn is_full_since(&self, at: UnixTime) -> bool {
        let oldest = self.found.first_key_value().map(|(id, _)| *id);
        self.found.len() >= self.query.limit && oldest.is_none_or(|oldest| oldest.at() >= at)
    }

    /// The events, the newest first.
    pub fn finish(self) -> Vec<TraceEvent> {
        self.found.into_values().rev().collect()
    }
}
