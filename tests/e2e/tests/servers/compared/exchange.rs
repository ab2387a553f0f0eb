//! Sends the same bytes to two servers and collects their replies.

use std::io::{ErrorKind, Read, Write};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

use cassmail_testbed::{Port, Wire};

/// The bytes of a client, in pieces; it waits for a reply after each.
#[derive(Debug, Clone)]
pub(super) struct Input {
    pub(super) name: String,
    pub(super) port: Port,
    pub(super) turns: Vec<Vec<u8>>,
}

/// The prefix of this port's inputs in `differences.txt`.
pub(super) fn label(port: Port) -> String {
    format!("{port:?}").to_lowercase()
}

/// How long the client waits for a reply before it continues. A late reply is not lost: all replies
/// are compared in their order.
const FIRST_REPLY_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the client waits for another reply after it has got one.
const NEXT_REPLY_TIMEOUT: Duration = Duration::from_millis(15);

/// How long a server may take after its client has ended.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// Sessions that are played at the same time.
const MAX_CONCURRENT_SESSIONS: usize = 12;

/// All replies of a server to an input; `at` is the number of its port.
pub(super) fn replies(at: u16, input: &Input) -> Vec<u8> {
    let wire = Wire::connect(at).and_then(|wire| {
        if matches!(input.port, Port::Submissions | Port::Pop3s) {
            wire.into_tls()
        } else {
            Ok(wire)
        }
    });
    let mut wire = wire.expect("the server listens");
    let mut heard = Vec::new();
    let mut is_open = hear(&mut wire, &mut heard);
    for turn in &input.turns {
        let said = is_open && wire.write_all(turn).and_then(|()| wire.flush()).is_ok();
        is_open = said && hear(&mut wire, &mut heard);
    }
    // The server has closed the connection.
    if is_open && wire.end().is_ok() && wire.read_within(CLOSE_TIMEOUT).is_ok() {
        drop(wire.read_to_end(&mut heard));
    }
    heard
}

/// Reads until there is a complete line and nothing follows. Returns whether more may arrive.
fn hear(wire: &mut Wire, heard: &mut Vec<u8>) -> bool {
    let start = heard.len();
    let mut octets = [0; 16 * 1024];
    loop {
        let is_answered = heard[start..].ends_with(b"\n");
        let limit = if is_answered {
            NEXT_REPLY_TIMEOUT
        } else {
            FIRST_REPLY_TIMEOUT
        };
        wire.read_within(limit).expect("the connection is ours");
        match wire.read(&mut octets) {
            Ok(0) => return false,
            Ok(count) => heard.extend_from_slice(&octets[..count]),
            Err(error) => match error.kind() {
                ErrorKind::Interrupted => {}
                ErrorKind::WouldBlock | ErrorKind::TimedOut => return true,
                _ => return false,
            },
        }
    }
}

/// Calls a function for each item, several at a time; returns the results in order.
pub(super) fn each<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let worker = || {
        let mut done = Vec::new();
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            match items.get(at) {
                Some(item) => done.push((at, work(item))),
                None => return done,
            }
        }
    };
    let mut all = thread::scope(|scope| {
        let workers: Vec<_> = (0..MAX_CONCURRENT_SESSIONS)
            .map(|_| scope.spawn(worker))
            .collect();
        let done = workers.into_iter().map(ScopedJoinHandle::join);
        done.flat_map(|done| done.expect("the work is done"))
            .collect::<Vec<_>>()
    });
    all.sort_by_key(|(at, _)| *at);
    all.into_iter().map(|(_, result)| result).collect()
}
