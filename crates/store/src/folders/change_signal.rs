//! Wakes the sessions that wait for a change of their mail folder.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

use futures_util::task::AtomicWaker;

/// Tells one session that its folder has changed.
#[derive(Debug, Default)]
pub struct ChangeSignal {
    is_raised: AtomicBool,
    session: AtomicWaker,
}

impl ChangeSignal {
    /// Forgets the changes so far. Call it before the folder is read.
    pub fn clear(&self) {
        self.is_raised.store(false, Ordering::SeqCst);
    }

    /// Ready, once, if the folder has changed since the signal was cleared.
    pub fn poll(&self, cx: &Context<'_>) -> Poll<()> {
        self.session.register(cx.waker());
        if self.is_raised.swap(false, Ordering::SeqCst) {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }
}

/// The signals of all sessions that have one folder open.
#[derive(Debug, Default)]
pub struct ChangeSignals(Vec<Weak<ChangeSignal>>);

impl ChangeSignals {
    /// Adds the signal of another session, until that drops it.
    pub fn subscribe(&mut self) -> Arc<ChangeSignal> {
        self.0.retain(|signal| signal.strong_count() > 0);

        let signal = Arc::default();
        self.0.push(Arc::downgrade(&signal));
        signal
    }

    /// Wakes all sessions.
    pub fn raise(&self) {
        for signal in self.0.iter().filter_map(Weak::upgrade) {
            if !signal.is_raised.swap(true, Ordering::SeqCst) {
                signal.session.wake();
            }
        }
    }
}
