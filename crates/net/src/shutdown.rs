//! Announces the shutdown and the load of the process to every session.

use std::future::{Future, pending};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use cassmail_wire::Load;
use parking_lot::Mutex;
use tokio::sync::watch;

/// The stages of a shutdown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShutdownStage {
    /// No shutdown yet.
    Serving,
    /// No new connections are accepted; sessions finish what they have begun.
    Finishing,
    /// The time for that is over; sessions that wait for their peer end at once.
    Leaving,
}

/// The state that all sessions see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ProcessState {
    stage: ShutdownStage,
    load: Load,
}

const INITIAL: ProcessState = ProcessState {
    stage: ShutdownStage::Serving,
    load: Load::Usual,
};

/// Controls the shutdown. Dropping it does not stop any session. A clone controls the same
/// sessions.
#[derive(Debug, Clone)]
pub struct Shutdown {
    state: watch::Sender<ProcessState>,
    followers: Arc<Mutex<Vec<Shutdown>>>,
}

impl Default for Shutdown {
    fn default() -> Self {
        Self {
            state: watch::Sender::new(INITIAL),
            followers: Arc::default(),
        }
    }
}

impl Shutdown {
    /// Moves on to a stage. An earlier stage has no effect.
    pub fn advance_to(&self, stage: ShutdownStage) {
        self.state.send_if_modified(|now| {
            let further = stage > now.stage;
            now.stage = stage.max(now.stage);
            further
        });
        for follower in &*self.followers.lock() {
            follower.advance_to(stage);
        }
    }

    /// A shutdown that goes through the stages of this one, for sessions with a load of their own.
    pub(crate) fn follower(&self) -> Self {
        let follower = Self::default();
        self.followers.lock().push(follower.clone());
        let stage = self.state.borrow().stage;
        follower.advance_to(stage);
        follower
    }

    /// Announces the stages to a task.
    pub fn signal(&self) -> ShutdownSignal {
        ShutdownSignal {
            state: self.state.subscribe(),
        }
    }

    /// Announces the load to the same sessions.
    pub(crate) fn load_sender(&self) -> LoadSender {
        LoadSender {
            state: self.state.clone(),
        }
    }
}

/// Announces the load of the process to the sessions.
#[derive(Debug)]
pub(crate) struct LoadSender {
    state: watch::Sender<ProcessState>,
}

impl Default for LoadSender {
    fn default() -> Self {
        Shutdown::default().load_sender()
    }
}

impl LoadSender {
    pub(crate) fn send(&self, load: Load) {
        self.state.send_if_modified(|now| {
            let is_new = now.load != load;
            now.load = load;
            is_new
        });
    }
}

/// Receives the stages of a shutdown.
#[derive(Debug, Clone)]
pub struct ShutdownSignal {
    state: watch::Receiver<ProcessState>,
}

impl ShutdownSignal {
    /// Waits for this stage or a later one. Cancel safe.
    pub async fn reaches(&mut self, stage: ShutdownStage) {
        if self.state.wait_for(|now| now.stage >= stage).await.is_err() {
            pending::<()>().await;
        }
    }

    /// Waits until the process has room for a new connection. Cancel safe.
    pub(crate) async fn has_room(&mut self) {
        if self
            .state
            .wait_for(|now| now.load < Load::Full)
            .await
            .is_err()
        {
            pending::<()>().await;
        }
    }

    /// Receives stages and loads for one session, from the first one on.
    pub(crate) fn receiver(&self) -> StateReceiver {
        let mut state = self.state.clone();
        state.mark_changed();
        StateReceiver {
            state,
            reported: INITIAL,
            wake: None,
        }
    }
}

/// A change that the session has not seen yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StateChange {
    Stage(ShutdownStage),
    Load(Load),
}

/// Gives a session each stage once, and each change of the load.
pub(crate) struct StateReceiver {
    state: watch::Receiver<ProcessState>,
    reported: ProcessState,
    /// Kept while the session lives, so that a wait for the peer does not have to register again.
    wake: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl StateReceiver {
    /// The next change that was not returned yet. Costs one atomic read if there is none.
    pub(crate) fn next_change(&mut self) -> Option<StateChange> {
        if !self.state.has_changed().unwrap_or(false) {
            return None;
        }
        let state = *self.state.borrow_and_update();
        if state.stage > self.reported.stage {
            self.reported.stage = state.stage;
            if state.load != self.reported.load {
                self.state.mark_changed();
            }
            return Some(StateChange::Stage(state.stage));
        }
        let is_other = std::mem::replace(&mut self.reported.load, state.load) != state.load;
        is_other.then_some(StateChange::Load(state.load))
    }

    /// Ready with the next change.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<StateChange> {
        loop {
            if let Some(change) = self.next_change() {
                return Poll::Ready(change);
            }
            ready!(self.poll_beyond(cx, self.reported));
        }
    }

    /// Ready at the last stage; leaves all other changes for later.
    pub(crate) fn poll_leaving(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            let state = *self.state.borrow();
            if state.stage >= ShutdownStage::Leaving {
                return Poll::Ready(());
            }
            ready!(self.poll_beyond(cx, state));
        }
    }

    /// Ready when the state may differ from `seen`.
    fn poll_beyond(&mut self, cx: &mut Context<'_>, seen: ProcessState) -> Poll<()> {
        let wake = self.wake.get_or_insert_with(|| {
            let mut state = self.state.clone();
            Box::pin(async move {
                if state.wait_for(|now| *now != seen).await.is_err() {
                    pending::<()>().await;
                }
            })
        });
        ready!(wake.as_mut().poll(cx));
        self.wake = None;
        Poll::Ready(())
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use super::*;

    async fn poll(signal: &mut StateReceiver) -> Poll<StateChange> {
        poll_fn(|cx| Poll::Ready(signal.poll(cx))).await
    }

    #[tokio::test]
    async fn each_stage_is_reported_once_and_never_reverted() {
        let shutdown = Shutdown::default();
        let mut signal = shutdown.signal().receiver();
        assert_eq!(poll(&mut signal).await, Poll::Pending);
        shutdown.advance_to(ShutdownStage::Finishing);
        assert_eq!(
            poll(&mut signal).await,
            Poll::Ready(StateChange::Stage(ShutdownStage::Finishing))
        );
        assert_eq!(poll(&mut signal).await, Poll::Pending);
        shutdown.advance_to(ShutdownStage::Leaving);
        shutdown.advance_to(ShutdownStage::Finishing);
        assert_eq!(
            poll(&mut signal).await,
            Poll::Ready(StateChange::Stage(ShutdownStage::Leaving))
        );
        assert_eq!(poll(&mut signal).await, Poll::Pending);
    }

    #[tokio::test]
    async fn a_late_receiver_gets_the_current_stage() {
        let shutdown = Shutdown::default();
        shutdown.advance_to(ShutdownStage::Finishing);
        let mut late = shutdown.signal().receiver();
        assert_eq!(
            poll(&mut late).await,
            Poll::Ready(StateChange::Stage(ShutdownStage::Finishing))
        );
    }

    #[tokio::test]
    async fn a_change_of_the_load_does_not_hide_a_stage() {
        let shutdown = Shutdown::default();
        let mut receiver = shutdown.signal().receiver();
        shutdown.load_sender().send(Load::High);
        assert_eq!(
            poll(&mut receiver).await,
            Poll::Ready(StateChange::Load(Load::High))
        );
        assert_eq!(poll(&mut receiver).await, Poll::Pending);
        shutdown.load_sender().send(Load::Full);
        shutdown.advance_to(ShutdownStage::Finishing);
        let finishing = StateChange::Stage(ShutdownStage::Finishing);
        assert_eq!(poll(&mut receiver).await, Poll::Ready(finishing));
        assert_eq!(
            poll(&mut receiver).await,
            Poll::Ready(StateChange::Load(Load::Full))
        );
        shutdown.load_sender().send(Load::Usual);
        assert_eq!(
            poll(&mut receiver).await,
            Poll::Ready(StateChange::Load(Load::Usual))
        );
        assert_eq!(poll(&mut receiver).await, Poll::Pending);
    }

    #[tokio::test]
    async fn dropping_the_shutdown_stops_no_session() {
        let mut signal = Shutdown::default().signal().receiver();
        assert_eq!(poll(&mut signal).await, Poll::Pending);
    }
}
