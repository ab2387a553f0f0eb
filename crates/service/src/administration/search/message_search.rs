//! Searches the message trace for whole messages, each with all that has happened to it.
//!
//! A message is listed at the oldest of its events that match, so it is on one page only.

use std::collections::HashMap;

use cassmail_store::StoreResult;
use cassmail_store::traces::{EventId, EventKind, TraceEvent};

use super::{TraceCriteria, TraceSearch};

/// Maximum number of matching events that are read for one page.
const MAX_EVENTS: usize = 1000;

/// Maximum number of messages whose events are read for one page: each is a search of its own.
const MAX_LOOKUPS: usize = 200;

/// Messages that were found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageHistories {
    /// The newest first. Each has the event that has found it, and all its events in their order.
    pub messages: Vec<(TraceEvent, Vec<TraceEvent>)>,
    /// If set, there may be more, older than this event.
    pub more: Option<EventId>,
}

impl TraceSearch {
    /// Finds the messages that were accepted, refused or sent.
    pub async fn find_messages(&self, criteria: &TraceCriteria) -> StoreResult<MessageHistories> {
        let mut filter = self.filter(criteria).await?;
        filter.is_wanted = is_transfer;
        let max_events = criteria.limit.saturating_mul(4).min(MAX_EVENTS);
        let page = self.find_with(&filter, max_events).await?;

        let mut view = self.view(criteria.visible.clone(), true).await?;
        let time_range = self.range(criteria);
        let mut messages = Vec::new();
        for (lookups, event) in (1..).zip(oldest_of_each_message(page.events)) {
            let more = Some(event.id);
            let mut history = Vec::new();
            if let Some(id) = event.transferred() {
                history = self.history(id, view.as_mut()).await?;
            }
            if history.iter().all(|other| other.id != event.id) {
                history.insert(0, event.clone());
            }

            let is_on_later_page = history.iter().any(|other| {
                other.id < event.id && time_range.finds(other) && filter.matches(other)
            });
            if !is_on_later_page {
                messages.push((event, history));
            }
            if messages.len() >= criteria.limit || lookups >= MAX_LOOKUPS {
                return Ok(MessageHistories { messages, more });
            }
        }

        Ok(MessageHistories {
            messages,
            more: page.more,
        })
    }
}

/// Keeps the oldest event of each message, and all events without a message. The events come newest
/// first.
fn oldest_of_each_message(mut events: Vec<TraceEvent>) -> Vec<TraceEvent> {
    let oldest: HashMap<_, _> = events
        .iter()
        .map(|event| (event.transferred(), event.id))
        .collect();
    events
        .retain(|event| event.transferred().is_none() || oldest[&event.transferred()] == event.id);
    events
}

/// Whether a message has come or gone by SMTP, or was meant to.
fn is_transfer(event: &TraceEvent) -> bool {
    match &event.kind {
        EventKind::Refused(refused) => refused.reverse_path.is_some(),
        _ => {
            event.transferred().is_some()
                && event
                    .details()
                    .is_none_or(|details| details.copy_of.is_none())
        }
    }
}
