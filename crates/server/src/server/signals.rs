//! Receives the signals of the operating system from the very start of the process.
//!
//! A signal may arrive right after the start. `systemctl reload` after `systemctl restart` sends
//! SIGHUP, which ends a process that does not listen for it. A container that is stopped at once
//! sends SIGTERM, which the first process of a container does not get unless it listens. So signals
//! are listened for before anything else is done.

use std::future::Future;

use tokio::runtime::Builder;
use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::exit::{Failure, Outcome};

/// The signals that the server handles. A signal is kept until [`Signals::next`] is called.
pub(crate) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    hang_up: Signal,
}

/// What a signal asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SignalAction {
    /// Shut down: SIGTERM or SIGINT.
    Stop,
    /// Reload the configuration: SIGHUP.
    Reload,
}

impl Signals {
    /// Begins to receive signals. Call it before the runtime of the server exists: tokio accepts a
    /// signal a moment before it registers the receiver, and a running thread of a runtime would
    /// announce the signal in between, to no receiver.
    pub(crate) fn listen() -> Outcome<Self> {
        let failed = |error: std::io::Error| {
            Failure::software(anyhow::Error::new(error).context("failed to listen for signals"))
        };
        // This runtime only registers the signals; it runs no task.
        let runtime = Builder::new_current_thread().enable_io().build();
        let runtime = runtime.map_err(failed)?;
        let _context = runtime.enter();
        let listen = |kind| signal(kind).map_err(failed);
        Ok(Self {
            terminate: listen(SignalKind::terminate())?,
            interrupt: listen(SignalKind::interrupt())?,
            hang_up: listen(SignalKind::hangup())?,
        })
    }

    /// Waits for the next signal. Cancel safe.
    pub(crate) async fn next(&mut self) -> SignalAction {
        // All branches are cancel safe.
        tokio::select! {
            biased;
            _ = self.terminate.recv() => SignalAction::Stop,
            _ = self.interrupt.recv() => SignalAction::Stop,
            _ = self.hang_up.recv() => SignalAction::Reload,
        }
    }

    /// Runs a step of the start. Returns none if SIGTERM or SIGINT arrives first; the step is then
    /// dropped. SIGHUP is kept for [`Signals::next`].
    pub(crate) async fn unless_stopped<T>(&mut self, step: impl Future<Output = T>) -> Option<T> {
        // The first two branches are cancel safe; the caller has to be ready for the last to be
        // dropped.
        tokio::select! {
            biased;
            _ = self.terminate.recv() => None,
            _ = self.interrupt.recv() => None,
            done = step => Some(done),
        }
    }
}
