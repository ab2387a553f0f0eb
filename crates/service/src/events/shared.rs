//! The events that all protocols which fetch mail share, for those outside this crate.

use std::fmt::Display;

use cassmail_mail::{Address, RejectReason};
use cassmail_store::StoreError;
use cassmail_telemetry::{Label as _, Metrics};
use cassmail_wire::Peer;

use super::{Event, Events, refused_for_mailbox};

impl Events {
    /// The metrics, for the events of one protocol.
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Logs a failure of the store, and counts it against fetching.
    pub fn store_failed(&self, peer: &Peer, user: &Address, error: &StoreError) {
        self.emit(peer, Event::StoreFailed(Some(user), error));
    }

    /// Tells the status that a session has got a message.
    pub fn note_fetch(&self, peer: &Peer) {
        self.activity.note(self.clock.now());
        let now = self.clock.wall().as_secs();
        self.metrics.fetching.succeed(peer.session, now);
    }

    /// Tells the status that the session of a user has ended.
    pub fn note_session_end(&self, peer: &Peer) {
        let now = self.clock.wall().as_secs();
        self.metrics.fetching.clear(peer.session, now);
    }

    /// Counts a refusal, and records it in the message trace. The caller logs it.
    pub fn count_and_trace_refusal(
        &self,
        peer: &Peer,
        user: Option<&Address>,
        reason: RejectReason,
        text: &dyn Display,
    ) {
        let is_fault = [RejectReason::Fault, RejectReason::Indeterminate].contains(&reason);
        self.metrics.refusal(self.protocol, !is_fault);

        self.record(peer, || {
            let command = self.protocol.text().to_ascii_uppercase();
            refused_for_mailbox(&command, None, user, reason, text.to_string())
        });
    }
}
