//! Common mail servers that send to the real binary, while either side is killed.
//!
//! Each is the package of Debian with its default settings. Only its addresses and its next server
//! are set, and its queue waits until it is full.

mod exim;
mod opensmtpd;
mod postfix;
mod queue;

use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use cassmail_testbed::{Deadline, EnclosedProgram, Enclosure, listens, settings};

use crate::skip::{installed, say};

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
    a_queue_comes_in::<postfix::Postfix>(Protocol::Smtp);
}

#[test]
fn postfix_brings_a_queue_in_by_lmtp() {
    a_queue_comes_in::<postfix::Postfix>(Protocol::Lmtp);
}

fn a_queue_comes_in<R: Relay>(protocol: Protocol) {
    if let Some(layers) = installed(R::PACKAGE) {
        let outcome = queue::comes_in::<R>(layers, protocol, settings::queue_length());
        say(&format!("{} by {protocol:?}: {outcome}", R::PACKAGE));
    }
}

/// The time limit of each command of a mail server.
pub(super) const COMMAND_TIMEOUT: Duration = Duration::from_mins(1);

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

    /// The command line of the program that runs as long as the server.
    fn program(route: Route) -> Vec<String>;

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

/// A running mail server. It can be killed and started again with its queue.
pub(super) struct Running<R> {
    enclosure: Enclosure,
    home: EnclosedProgram,
    route: Route,
    output: PathBuf,
    relay: PhantomData<R>,
}

impl<R: Relay> Running<R> {
    pub(super) fn start(layers: PathBuf, folder: PathBuf, route: Route) -> Self {
        let output = folder.join("output");
        let enclosure = Enclosure::new(layers, folder);
        R::configure(&enclosure, route);
        let home = launch::<R>(&enclosure, route, &output);
        Self {
            enclosure,
            home,
            route,
            output,
            relay: PhantomData,
        }
    }

    pub(super) fn home(&self) -> &EnclosedProgram {
        &self.home
    }

    /// Starts it again after it was killed.
    pub(super) fn start_again(&mut self) {
        let deadline = Deadline::after(COMMAND_TIMEOUT);
        // The system kills the remaining processes of an enclosure after its first one.
        while listens(self.route.own_port) {
            assert!(!deadline.passed(), "{} is still there", R::PACKAGE);
            thread::sleep(Duration::from_millis(10));
        }
        self.home = launch::<R>(&self.enclosure, self.route, &self.output);
        R::release(&self.home);
    }

    /// The mail server's output to the terminal.
    pub(super) fn output(&self) -> String {
        let output = std::fs::read(&self.output).unwrap_or_default();
        String::from_utf8_lossy(&output).into_owned()
    }
}

fn launch<R: Relay>(enclosure: &Enclosure, route: Route, output: &Path) -> EnclosedProgram {
    let words = R::program(route);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    enclosure.serve(&words, output, route.own_port)
}
