//! Caches the logs of messages that this node sends, so that most need not be read.
//!
//! The cached log of a message that was accepted a moment ago is current: no other node sends the
//! message before this one has been silent for a minute and a half. For an older message, the last
//! state that was read helps to record the next attempt. Bodies are not cached here: the code that
//! sends new messages has them.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{MessageId, Moment};
use parking_lot::Mutex;

use crate::queue::log::MessageLog;

/// For this long after its acceptance, the cached log of a message is used without a read.
const FRESH_LOG_TTL: Duration = Duration::from_mins(1);

/// Maximum number of cached logs.
const CACHE_CAPACITY: usize = 4096;

#[derive(Default)]
pub(crate) struct RecentMessages(Mutex<State>);

#[derive(Default)]
struct State {
    messages: HashMap<MessageId, RecentMessage>,
    /// The IDs in the order of insertion, the oldest first; also those that were removed already.
    order: VecDeque<MessageId>,
}

#[derive(Clone)]
pub(crate) struct RecentMessage {
    pub(crate) log: Arc<MessageLog>,
    /// When this node has accepted the message; none if the log was read or has changed since.
    accepted_at: Option<Moment>,
}

impl RecentMessage {
    /// Whether the cached log can be used without a read: no other node can have changed it.
    pub(crate) fn is_fresh(&self, now: Moment) -> bool {
        self.accepted_at
            .is_some_and(|accepted_at| now.since(accepted_at) < FRESH_LOG_TTL)
    }
}

impl RecentMessages {
    fn with<T>(&self, step: impl FnOnce(&mut State) -> T) -> T {
        step(&mut self.0.lock())
    }

    pub(crate) fn get(&self, id: MessageId) -> Option<RecentMessage> {
        self.with(|state| state.messages.get(&id).cloned())
    }

    /// Caches the log of a message that this node has just accepted.
    pub(crate) fn accept(&self, log: Arc<MessageLog>, now: Moment) {
        let accepted_at = Some(now);
        self.with(|state| state.put(RecentMessage { log, accepted_at }));
    }

    /// Caches the current log of a message.
    pub(crate) fn update(&self, log: Arc<MessageLog>) {
        self.with(|state| match state.messages.get_mut(&log.id) {
            Some(known) => known.log = log,
            None => state.put(RecentMessage {
                log,
                accepted_at: None,
            }),
        });
    }

    /// Caches the log of a message that was tried or postponed. From now on the log is read before
    /// each attempt: an administrator may have stopped the message on another node.
    pub(crate) fn update_after_change(&self, log: Arc<MessageLog>) {
        let id = log.id;
        self.update(log);
        self.with(|state| {
            if let Some(known) = state.messages.get_mut(&id) {
                known.accepted_at = None;
            }
        });
    }

    pub(crate) fn remove(&self, id: MessageId) {
        self.with(|state| state.messages.remove(&id));
    }

    pub(crate) fn clear(&self) {
        self.with(|state| *state = State::default());
    }
}

impl State {
    fn put(&mut self, message: RecentMessage) {
        let id = message.log.id;
        self.messages.insert(id, message);
        self.order.push_back(id);
        if self.order.len() > CACHE_CAPACITY
            && let Some(oldest) = self.order.pop_front()
        {
            self.messages.remove(&oldest);
        }
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::queue::log::tests::message;

    fn log(n: u128) -> Arc<MessageLog> {
        let id = MessageId::from_key(n.to_be_bytes());
        let message = message(&["ann@x.example"]);
        Arc::new(MessageLog::begin(id, 0, Uuid::nil(), message))
    }

    #[test]
    fn a_message_is_fresh_for_a_minute_or_until_it_is_changed() {
        let recent = RecentMessages::default();
        let (one, at) = (log(1), |seconds| Moment(Duration::from_secs(seconds)));
        recent.accept(one.clone(), at(10));
        recent.update(one.clone());
        let known = recent.get(one.id).unwrap();
        assert!(known.is_fresh(at(69)) && !known.is_fresh(at(70)));
        recent.update_after_change(one.clone());
        assert!(!recent.get(one.id).unwrap().is_fresh(at(10)));
        recent.update(log(2));
        assert!(
            !recent.get(log(2).id).unwrap().is_fresh(at(0)),
            "it was read"
        );
    }

    #[test]
    fn the_latest_messages_are_cached() {
        let recent = RecentMessages::default();
        let capacity = u128::try_from(CACHE_CAPACITY).unwrap();
        for n in 0..=capacity {
            recent.accept(log(n), Moment::default());
        }
        let is_known = |n| recent.get(log(n).id).is_some();
        assert_eq!([0, 1, capacity].map(is_known), [false, true, true]);
        for n in 10 + capacity..10 + 2 * capacity {
            recent.update(log(n));
            recent.remove(log(n).id);
        }
        recent.with(|state| {
            assert!(state.order.len() <= CACHE_CAPACITY && state.messages.is_empty());
        });
    }
}
