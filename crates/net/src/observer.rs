//! Reports the events of a listener to the metrics.

use std::time::Duration;

use cassmail_telemetry::{CertificateRefusal, Limit};
use cassmail_wire::{CloseReason, ConnectionRefusal, TlsVersion};

use crate::link::Traffic;

/// Receives the events of one listener. The binary connects it to the metrics; each listener has
/// its own, so that counters need not be looked up by name.
pub trait Observer: Send + Sync + 'static {
    /// Records an event. The tasks that serve connections call it: it must not block.
    fn observe(&self, event: Event);
}

/// An event at a listener. Each [`Event::Opened`] is followed by one [`Event::Closed`], even after
/// a panic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// A connection was accepted.
    Opened,
    /// An accepted connection has ended.
    Closed {
        /// Why it ended; none after a panic, or if it was dropped at the end of the process.
        reason: Option<CloseReason>,
        /// How long it was open.
        lasted: Duration,
        /// What it transferred.
        traffic: Traffic,
    },
    /// A connection was refused.
    Refused(ConnectionRefusal),
    /// The limit because of which a connection was refused.
    Limited(Limit),
    /// The handshake of a connection with implicit TLS succeeded. STARTTLS is reported by the
    /// session.
    TlsStarted(TlsVersion),
    /// A client had no valid certificate.
    CertificateRefused(CertificateRefusal),
    /// A session panicked; its connection was closed, the others go on. Must never happen.
    Panicked,
    /// The system could not accept a connection, since it has no files or no memory for it.
    AcceptFailed,
}

/// Counts nothing.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoObserver;

impl Observer for NoObserver {
    fn observe(&self, _event: Event) {}
}
