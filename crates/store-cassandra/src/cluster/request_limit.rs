//! Limits how many requests run at once, and how many may wait for their permit.
//!
//! In a long queue, requests are answered after their clients have given up. So the queue has a
//! length at which new work is refused, before anything has happened; requests of work that was
//! already admitted wait for their permit, but not longer than the peer waits for it.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::future::{Either, select};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// For each request that may run, this many may wait before new work is refused.
const MAX_WAITING_PER_PERMIT: usize = 4;

pub(crate) struct RequestLimit {
    permits: Arc<Semaphore>,
    waiting: AtomicUsize,
    max_waiting: usize,
}

/// One waiting request; it counts until this is dropped.
struct WaitingRequest<'a>(&'a AtomicUsize);

impl RequestLimit {
    pub(crate) fn new(width: usize) -> Self {
        Self {
            permits: Arc::new(Semaphore::new(width)),
            waiting: AtomicUsize::new(0),
            max_waiting: width.saturating_mul(MAX_WAITING_PER_PERMIT),
        }
    }

    /// Whether new work has to be refused.
    pub(crate) fn is_crowded(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) >= self.max_waiting
    }

    /// Waits for a permit; none when `end` comes first.
    pub(crate) async fn permit(
        &self,
        end: impl Future<Output = ()>,
    ) -> Option<OwnedSemaphorePermit> {
        if let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned() {
            return Some(permit);
        }
        self.waiting.fetch_add(1, Ordering::Relaxed);
        let _waiting = WaitingRequest(&self.waiting);
        let permit = pin!(Arc::clone(&self.permits).acquire_owned());
        match select(permit, pin!(end)).await {
            Either::Left((permit, _)) => permit.ok(),
            Either::Right(_) => None,
        }
    }
}

impl Drop for WaitingRequest<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_request_above_the_limit_waits_for_a_permit() {
        let limit = RequestLimit::new(1);
        let first = limit.permit(pending()).now_or_never().expect("a permit");
        let mut second = Box::pin(limit.permit(pending()));
        assert!((&mut second).now_or_never().is_none());
        drop(first);
        assert!(second.now_or_never().expect("a permit").is_some());
    }

    #[test]
    fn a_request_that_waits_too_long_gets_no_permit() {
        let limit = RequestLimit::new(1);
        let _first = limit.permit(pending()).now_or_never();
        let late = limit.permit(ready(())).now_or_never().expect("an end");
        assert!(late.is_none());
    }

    #[test]
    fn new_work_is_refused_while_four_requests_wait_for_each_permit() {
        let limit = RequestLimit::new(1);
        let _first = limit.permit(pending()).now_or_never();
        let mut waiting = Vec::new();
        for _ in 0..4 {
            assert!(!limit.is_crowded());
            let mut permit = Box::pin(limit.permit(pending()));
            assert!((&mut permit).now_or_never().is_none());
            waiting.push(permit);
        }
        assert!(limit.is_crowded());
        drop(waiting);
        assert!(!limit.is_crowded());
    }
}
