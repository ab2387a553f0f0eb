//! Hands the entries that the scheduler chooses to connections and tasks.

use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{Address, Delivery, EntryId, MessageId, RemoteDelivery, UnixTime};
use cassmail_store::queue::{DueEntry, DuePosition};
use tokio::sync::oneshot;

use super::connections::ConnectionId;
use super::new_messages::NewMessage;
use super::scheduler::Dispatch;
use super::task::Task;
use crate::Outbound;
use crate::options::OutboundMode;
use crate::outbound::State;
use crate::route::router::configured_servers;

/// How long an idle connection waits for the next message. A longer wait would keep others from
/// connecting, and a new connection costs little.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);

impl Outbound {
    /// Caches a message for its first attempt. `text` is all that was stored. Call this before
    /// [`Outbound::accepted`].
    pub fn cache_new_message(&self, id: MessageId, delivery: &Delivery, text: &Bytes) {
        if self.options.mode != OutboundMode::On {
            return;
        }
        let message = NewMessage::new(id, delivery, text, self.now(), self.seen_actions());
        if let Some(message) = message {
            self.state().new_messages.add(id, message);
        }
    }

    /// Schedules a new message for its remote recipients. Call this after a successful commit. It
    /// never waits or fails: entries that have no room in memory are read from the store later.
    pub fn accepted(&self, message: MessageId, received_at: UnixTime, delivery: &RemoteDelivery) {
        if self.options.mode != OutboundMode::On {
            return;
        }
        let mut state = self.state();
        for (part, queued) in (0..).zip(&delivery.parts) {
            let domain = queued.recipients.first().map(Address::domain);
            let need = delivery.needs.tls;
            let servers = domain.and_then(|domain| configured_servers(&self.options, domain, need));
            if let Some(servers) = servers {
                state
                    .scheduler
                    .set_servers(queued.hint.destination, servers);
            }
            let id = EntryId { message, part };
            let position = DuePosition {
                at: received_at,
                id,
            };
            let hint = queued.hint;
            state.scheduler.add(DueEntry { position, hint });
        }
        self.dispatch(&mut state);
    }

    /// Carries out everything that the scheduler decides now. Call this after each event.
    pub(crate) fn dispatch(&self, state: &mut State) {
        if !self.may_send() {
            return;
        }
        while let Some(next) = state.scheduler.next(self.now()) {
            match next {
                Dispatch::Open(id, entries) => {
                    state.tasks.push_back(Task::Open(id, entries));
                }
                Dispatch::Defer(entries, pause, reason) => {
                    self.schedule_deferral(state, entries, (pause, reason));
                }
                Dispatch::Close(id) => drop(state.idle.remove(&id)),
                Dispatch::Send(id, entries) => {
                    let handler = state.idle.remove(&id);
                    let handed = handler.map_or(Err(entries.clone()), |idle| idle.send(entries));
                    // The connection was dropped with its task.
                    if let Err(entries) = handed {
                        state.scheduler.close(id);
                        put_back(state, &entries);
                    }
                }
            }
        }
        if !state.tasks.is_empty() {
            self.has_tasks.notify_one();
        }
    }

    /// Waits for the next entries for an idle connection; none if it has to close.
    pub(crate) async fn next_entries(&self, id: ConnectionId) -> Option<Vec<EntryId>> {
        let (idle, mut entries) = oneshot::channel();
        {
            let mut state = self.state();
            if self.is_stopping() {
                return None;
            }
            state.idle.insert(id, idle);
            state.scheduler.set_idle(id);
            self.dispatch(&mut state);
        }
        tokio::select! {
            biased;
            entries = &mut entries => return entries.ok(),
            () = self.clock.sleep(IDLE_TIMEOUT) => {}
        }
        let may_close_idle = {
            let mut state = self.state();
            let may_close_idle = state.scheduler.may_close_idle(id);
            if may_close_idle {
                state.idle.remove(&id);
            }
            may_close_idle
        };
        // The connection got entries at the last moment.
        if may_close_idle {
            None
        } else {
            entries.await.ok()
        }
    }

    /// Frees the slot of a connection that has ended, or was not opened.
    pub(crate) fn close(&self, id: ConnectionId) {
        let mut state = self.state();
        state.idle.remove(&id);
        state.activities.remove(&id);
        state.scheduler.close(id);
        self.dispatch(&mut state);
    }

    /// Returns untried entries to the scheduler, where they wait for the next connection.
    pub(crate) fn put_back(&self, entries: &[EntryId]) {
        let mut state = self.state();
        put_back(&mut state, entries);
        self.dispatch(&mut state);
    }

    /// Removes an entry from the scheduler. The store must have all that is known about it.
    pub(crate) fn finish(&self, id: EntryId) {
        self.finish_all(&[id]);
    }

    /// Removes several entries from the scheduler, like [`Outbound::finish`].
    pub(crate) fn finish_all(&self, ids: &[EntryId]) {
        let mut state = self.state();
        let now = self.now();
        for &id in ids {
            state.new_messages.finish(id);
            if state.scheduler.finish(id, now) {
                self.has_not_loaded.notify_one();
            }
        }
        self.dispatch(&mut state);
    }
}

pub(crate) fn put_back(state: &mut State, entries: &[EntryId]) {
    for &id in entries {
        state.scheduler.put_back(id);
    }
}
