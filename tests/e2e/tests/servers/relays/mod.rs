//! Common mail servers that send to the real binary, while either side is killed.
//!
//! Each is the package of Debian with its default settings. Only its addresses and its next server
//! are set, and its queue waits until it is full.

mod exim;
mod opensmtpd;
mod postfix;
mod queue;

use cassmail_testbed::{EnclosedProgram, Enclosure, Postfix, say, settings};

use crate::skip::installed;

#[test]
fn exim_brings_a_queue_in_through_a_kill_on_either_side() {
    a_queue_comes_in::<exim::Exim>(Protocol::Smtp);
}

#[test]
fn exim_brings_a_queue_in_by_lmtp() {
    a_queue_comes_in::<exim::Exim>(Protocol::Lmtp);
}

#[test]
fn opensmtpd_brings_a_queue_in_through_a_kill_on_either_side() {
    a_queue_comes_in::<opensmtpd::OpenSmtpd>(Protocol::Smtp);
}

#[test]
fn opensmtpd_brings_a_queue_in_by_lmtp() {
    a_queue_comes_in::<opensmtpd::OpenSmtpd>(Protocol::Lmtp);
}

#[test]
fn postfix_brings_a_queue_in_through_a_kill_on_either_side() {
    a_queue_comes_in::<Postfix>(Protocol::Smtp);
}

#[test]
fn postfix_brings_a_queue_in_by_lmtp() {
    a_queue_comes_in::<Postfix>(Protocol::Lmtp);
}

fn a_queue_comes_in<R: Relay>(protocol: Protocol) {
    if let Some(layers) = installed(R::PACKAGE) {
        let outcome = queue::comes_in::<R>(layers, protocol, settings::queue_length());
        say(&format!("{} by {protocol:?}: {outcome}", R::PACKAGE));
    }
}

/// The protocol to the next server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Smtp,
    Lmtp,
}

/// The addresses at which a server listens and to which it sends.
#[derive(Debug, Clone, Copy)]
pub(super) struct Route {
    pub(super) own_port: u16,
    pub(super) next_port: u16,
    pub(super) protocol: Protocol,
}

/// A mail server.
pub(super) trait Relay {
    /// Debian's name for it.
    const PACKAGE: &'static str;

    /// The default limit of connections to one server. On each of them one reply can be lost.
    const MAX_CONNECTIONS: usize;

    /// Starts the configured server, also again after it was killed.
    fn launch(enclosure: &Enclosure, route: Route) -> EnclosedProgram;

    /// Writes the settings that differ from the defaults. The queue waits.
    fn configure(enclosure: &Enclosure, route: Route);

    /// Starts the delivery of the queue. This is needed after each start, since some servers forget
    /// it.
    fn release(home: &EnclosedProgram);

    /// Tries all mail in the queue now, also what has failed before.
    fn flush(home: &EnclosedProgram);

    /// Whether the queue is empty.
    fn is_empty(home: &EnclosedProgram) -> bool;
}
