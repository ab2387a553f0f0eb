//! Locks each message while it is written: the same message may come twice at once.

use std::collections::HashMap;
use std::sync::Arc;

use cassmail_mail::MessageId;
use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

#[derive(Default)]
pub(crate) struct MessageLocks {
    waiting: Mutex<HashMap<MessageId, Arc<tokio::sync::Mutex<()>>>>,
}

/// Locks a message until it is dropped.
pub(crate) struct MessageLock<'a> {
    locks: &'a MessageLocks,
    id: MessageId,
    _guard: OwnedMutexGuard<()>,
}

impl MessageLocks {
    pub(crate) async fn wait_for(&self, id: MessageId) -> MessageLock<'_> {
        let own = Arc::clone(self.lock().entry(id).or_default());
        MessageLock {
            locks: self,
            id,
            _guard: own.lock_owned().await,
        }
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, HashMap<MessageId, Arc<tokio::sync::Mutex<()>>>> {
        self.waiting.lock()
    }
}

impl Drop for MessageLock<'_> {
    fn drop(&mut self) {
        let mut waiting = self.locks.lock();
        // The map and this guard hold one each; a waiting task would hold one more.
        if waiting
            .get(&self.id)
            .is_some_and(|own| Arc::strong_count(own) <= 2)
        {
            waiting.remove(&self.id);
        }
    }
}
