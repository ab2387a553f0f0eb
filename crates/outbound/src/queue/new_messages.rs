//! Caches small new messages until their first attempt, so that nothing has to be read from the
//! store. The cache may be lost: the store has everything.

use std::collections::{HashMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{Delivery, EntryId, MessageId, Moment};
use cassmail_store::queue::QueueEntry;
use cassmail_store::{BodyReader, StoreFuture};

/// Maximum bytes of all cached messages.
const MAX_TOTAL_SIZE: usize = 32 * 1024 * 1024;

/// How long a message is cached. Older entries are read from the store: another process may have
/// taken them over.
const MESSAGE_TTL: Duration = Duration::from_secs(30);

/// The cache of messages before their first attempt.
#[derive(Debug, Default)]
pub(crate) struct NewMessages {
    messages: HashMap<MessageId, NewMessage>,
    size: usize,
}

#[derive(Debug)]
pub(crate) struct NewMessage {
    /// The entries that were not tried yet.
    entries: Vec<QueueEntry>,
    /// The number of entries whose first attempt has not ended.
    open: usize,
    /// The text as it is sent, in pieces.
    text: [Bytes; 2],
    accepted_at: Moment,
    /// The number of changes by administrators when the message was accepted.
    seen_actions: u64,
}

/// Reads a text from memory.
#[derive(Debug)]
pub(crate) struct TextPieces(VecDeque<Bytes>);

impl NewMessage {
    /// None if the message has no remote recipients. `text` is all that was stored.
    pub(crate) fn new(
        id: MessageId,
        delivery: &Delivery,
        text: &Bytes,
        now: Moment,
        seen_actions: u64,
    ) -> Option<Self> {
        let remote = delivery.remote.as_ref()?;
        let entries = QueueEntry::of_message(id, delivery, text.len() as u64);
        let skipped = usize::try_from(remote.skipped).unwrap_or(usize::MAX);
        let sent = text.slice(skipped.min(text.len())..);
        Some(Self {
            open: entries.len(),
            entries,
            text: [Bytes::copy_from_slice(&remote.prepended), sent],
            accepted_at: now,
            seen_actions,
        })
    }

    fn size(&self) -> usize {
        self.text.iter().map(Bytes::len).sum()
    }
}

impl NewMessages {
    /// Caches a message, if there is room.
    pub(crate) fn add(&mut self, id: MessageId, message: NewMessage) {
        let size = self.size + message.size();
        if size <= MAX_TOTAL_SIZE {
            self.size = size;
            self.messages.insert(id, message);
        }
    }

    /// Takes an entry for its first attempt; none if it is too old, or if an administrator has
    /// changed the queue since.
    pub(crate) fn take_entry(
        &mut self,
        id: EntryId,
        actions: u64,
        now: Moment,
    ) -> Option<QueueEntry> {
        let message = self.messages.get_mut(&id.message)?;
        let place = message.entries.iter().position(|entry| entry.id == id)?;
        let entry = message.entries.swap_remove(place);
        let is_young = now.since(message.accepted_at) < MESSAGE_TTL;
        (is_young && message.seen_actions == actions).then_some(entry)
    }

    /// The text of a message.
    pub(crate) fn text(&self, id: MessageId) -> Option<TextPieces> {
        let message = self.messages.get(&id)?;
        Some(TextPieces(message.text.iter().cloned().collect()))
    }

    /// Ends the attempt for an entry. After the last entry, the message leaves the cache.
    pub(crate) fn finish(&mut self, id: EntryId) {
        let Some(message) = self.messages.get_mut(&id.message) else {
            return;
        };
        message.open = message.open.saturating_sub(1);
        if message.open == 0 {
            self.forget(id.message);
        }
    }

    /// Removes the messages that are older than [`MESSAGE_TTL`].
    pub(crate) fn forget_old(&mut self, now: Moment) {
        let is_old = |message: &NewMessage| now.since(message.accepted_at) >= MESSAGE_TTL;
        let all = self.messages.iter();
        let old = all
            .filter(|(_, message)| is_old(message))
            .map(|(&id, _)| id);
        for id in old.collect::<Vec<_>>() {
            self.forget(id);
        }
    }

    fn forget(&mut self, id: MessageId) {
        if let Some(message) = self.messages.remove(&id) {
            self.size = self.size.saturating_sub(message.size());
        }
    }
}

impl BodyReader for TextPieces {
    fn next(&mut self) -> StoreFuture<'_, Option<Bytes>> {
        let next = self.0.pop_front();
        Box::pin(async move { Ok(next) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::entry;

    /// A message with this number and size.
    fn message(number: u8, size: usize) -> (EntryId, NewMessage) {
        let mut entry = entry("a@far.example");
        entry.id.message = MessageId::from_key([number; 16]);
        let message = NewMessage {
            open: 1,
            text: [Bytes::new(), vec![b'x'; size].into()],
            accepted_at: Moment::default(),
            seen_actions: 7,
            entries: vec![entry.clone()],
        };
        (entry.id, message)
    }

    #[test]
    fn an_entry_in_memory_is_used_once_and_not_after_an_action_or_half_a_minute() {
        let now = Moment::default();
        let taken = |actions, now| {
            let (mut messages, (id, message)) = (NewMessages::default(), message(1, 1));
            messages.add(id.message, message);
            let first = messages.take_entry(id, actions, now).is_some();
            assert!(messages.take_entry(id, actions, now).is_none());
            first
        };
        assert!(taken(7, now));
        assert!(!taken(8, now));
        assert!(!taken(7, now.after(MESSAGE_TTL)));
    }

    #[test]
    fn the_memory_for_new_messages_is_limited_and_freed() {
        let mut messages = NewMessages::default();
        let mut ids = Vec::new();
        for number in 0..3 {
            let (id, message) = message(number, MAX_TOTAL_SIZE / 2);
            messages.add(id.message, message);
            ids.push(id);
        }
        let has = |messages: &NewMessages| -> Vec<bool> {
            let texts = ids.iter().map(|id| messages.text(id.message));
            texts.map(|text| text.is_some()).collect()
        };
        assert_eq!(has(&messages), [true, true, false]);
        messages.finish(ids[0]);
        assert_eq!(
            (has(&messages), messages.size),
            (vec![false, true, false], MAX_TOTAL_SIZE / 2)
        );
        messages.forget_old(Moment::default().after(MESSAGE_TTL));
        assert_eq!((messages.messages.len(), messages.size), (0, 0));
    }
}
