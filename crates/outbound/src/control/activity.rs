//! Tells administrators what an entry waits for, where its recorded attempts do not say it.

use cassmail_mail::EntryId;
use cassmail_store::queue::{EntryState, QueueEntry};

use crate::Outbound;
use crate::queue::batch::Batch;
use crate::queue::connections::ConnectionId;
use crate::queue::hint::hint_of;

/// A step before the first transaction of a connection, which can take minutes.
#[derive(Debug)]
pub(crate) struct Activity {
    entries: Vec<EntryId>,
    text: String,
}

impl Outbound {
    /// Sets what a connection does for a batch, until it is ready or closed.
    pub(crate) fn set_activity(&self, id: ConnectionId, batch: &Batch, text: String) {
        let entries = batch.ids();
        self.state()
            .activities
            .insert(id, Activity { entries, text });
    }

    /// What keeps this node from sending an entry now, besides the time of its next attempt.
    pub fn waits_for(&self, entry: &QueueEntry) -> Option<String> {
        if entry.state != EntryState::Active {
            return None;
        }
        let (now, mut state) = (self.now(), self.state());
        let mut activities = state.activities.values();
        if let Some(activity) = activities.find(|activity| activity.entries.contains(&entry.id)) {
            return Some(activity.text.clone());
        }
        let provider = state.scheduler.servers(hint_of(entry).destination).provider;
        if let Some((_, reason)) = state.scheduler.pause(provider, now) {
            return Some(format!("its servers are paused: {reason}"));
        }
        let failure = state.scheduler.window(provider).last_failure();
        let failure = failure.filter(|_| entry.history.is_empty());
        failure.map(|failure| format!("its servers have failed: {failure}"))
    }
}
