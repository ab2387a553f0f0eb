//! Sends a queue while the server is killed once and the sender is killed once.
//!
//! Each message that the sender has accepted must be listed at the end, whole. It may be listed
//! more than once only if the sender may have missed the 250: it was on a connection when one side
//! was killed. Every connection carries one message at a time, so the number of connections limits
//! these duplicates.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError, sync_channel};
use std::thread;
use std::time::Duration;

use cassmail_testbed::{
    Configuration, Conversation, EnclosedProgram, Enclosure, Maildrop, Message, Port, STARTUP,
    Server, Wait, delivery, free_port, large, listens, stuffed,
};

use super::{Protocol, Relay, Route};

/// The time limit for a whole queue.
const QUEUE_TIMEOUT: Duration = Duration::from_mins(5);

/// The recipients.
const RECIPIENT: &str = "bob@here.example";

/// The result of a queue.
pub(super) struct QueueResult {
    sent: usize,
    listed: usize,
    repeated: usize,
    under_tls: usize,
    at_the_first_kill: usize,
    at_the_second_kill: usize,
}

impl fmt::Display for QueueResult {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{} sent, {} listed ({} under TLS), {} of them twice or more, 0 lost; the server was \
             killed at {}, the sender at {}",
            self.sent,
            self.listed,
            self.under_tls,
            self.repeated,
            self.at_the_first_kill,
            self.at_the_second_kill
        )
    }
}

pub(super) fn comes_in<R: Relay>(
    layers: PathBuf,
    protocol: Protocol,
    length: usize,
) -> QueueResult {
    let mut server = settled();
    let folder = tempfile::tempdir().expect("a temporary folder");
    let route = Route {
        own_port: free_port(),
        next_port: server.port(match protocol {
            Protocol::Smtp => Port::Mx,
            Protocol::Lmtp => Port::Lmtp,
        }),
        protocol,
    };
    let enclosure = Enclosure::new(layers, folder.path().to_owned());
    R::configure(&enclosure, route);
    let relay = R::launch(&enclosure, route);
    let queue: BTreeMap<String, Vec<u8>> = (0..length).map(message).collect();
    fill(route.own_port, &queue);
    R::release(&relay);

    let (at_the_first_kill, at_the_second_kill) = pushing::<R, _>(&relay, || {
        let first = wait_for(&server, length / 3);
        server.kill();
        server.start_again();
        let second = wait_for(&server, length * 2 / 3);
        relay.process.kill();
        (first, second)
    });
    // The system kills the remaining processes of an enclosure after its first one.
    STARTUP.until("the end of the relay", || !listens(route.own_port));
    let relay = R::launch(&enclosure, route);
    R::release(&relay);
    pushing::<R, _>(&relay, || {
        let wait = Wait::up_to(QUEUE_TIMEOUT).every(Duration::from_millis(200));
        let emptied = relay.process.wait_until(wait, || R::is_empty(&relay));
        emptied.expect("the queue becomes empty");
    });
    assert!(at_the_second_kill < length, "nothing was left to cut");
    let outcome = QueueResult {
        at_the_first_kill,
        at_the_second_kill,
        ..compare(&server, &queue)
    };
    let limit = 2 * R::MAX_CONNECTIONS;
    assert!(
        outcome.repeated <= limit,
        "more than {limit} came again: {outcome}"
    );
    outcome
}

/// A server with accounts and a configuration.
fn settled() -> Server {
    let server = Server::configured(&Configuration::default());
    server.add_domain_with(RECIPIENT);
    server
}

/// The mail of a queue: short, long, and with octets beyond ASCII.
fn message(number: usize) -> (String, Vec<u8>) {
    let octets = if number % 16 == 15 { 100_000 } else { 2_500 };
    let seed = u64::try_from(number).expect("numbers are small");
    let Message { name, octets } = large(&format!("queued-{number}"), octets, seed);
    (name, octets)
}

/// Fills the queue over several connections, since the sender syncs each message.
fn fill(port: u16, queue: &BTreeMap<String, Vec<u8>>) {
    let messages: Vec<&Vec<u8>> = queue.values().collect();
    thread::scope(|scope| {
        for part in messages.chunks(queue.len().div_ceil(4).max(1)) {
            // Some servers accept at most a hundred messages in one session.
            scope.spawn(move || part.chunks(50).for_each(|few| hand_over(port, few)));
        }
    });
}

fn hand_over(port: u16, messages: &[&Vec<u8>]) {
    let mut conversation = Conversation::open(port).expect("a greeting");
    for message in messages {
        let sender = "<alice@sender.example> BODY=8BITMIME";
        let recipient = format!("<{RECIPIENT}>");
        let reply = conversation.hand_over(sender, &recipient, &stuffed(message));
        let reply = reply.expect("the queue takes mail");
        assert!(reply.starts_with("250"), "{reply}");
    }
}

/// Runs an action while the sender is told again and again to send its queue.
fn pushing<R: Relay, T>(home: &EnclosedProgram, work: impl FnOnce() -> T) -> T {
    let (ended, end) = sync_channel::<()>(1);
    thread::scope(|scope| {
        scope.spawn(move || push::<R>(home, &end));
        let done = work();
        drop(ended);
        done
    })
}

fn push<R: Relay>(home: &EnclosedProgram, end: &Receiver<()>) {
    loop {
        R::flush(home);
        if end.recv_timeout(Duration::from_millis(500)) == Err(RecvTimeoutError::Disconnected) {
            return;
        }
    }
}

/// Waits until this number of messages is listed; returns how many are.
fn wait_for(server: &Server, wanted: usize) -> usize {
    let wait = Wait::up_to(QUEUE_TIMEOUT).every(Duration::from_millis(5));
    wait.until_some(&format!("{wanted} messages"), || {
        let listed = open(server).sizes().expect("lists").len();
        (listed >= wanted).then_some(listed)
    })
}

fn open(server: &Server) -> Maildrop {
    Maildrop::open(server.port(Port::Pop3), RECIPIENT).expect("logs in")
}

fn compare(server: &Server, queue: &BTreeMap<String, Vec<u8>>) -> QueueResult {
    let fetched = open(server).retrieve_all().expect("fetches");
    let mut copies: BTreeMap<&str, usize> = queue.keys().map(|name| (name.as_str(), 0)).collect();
    for message in &fetched {
        let name = subject(message);
        let sent = queue.get(&name).expect("nothing else is there");
        assert!(
            message.ends_with(sent),
            "{name}: {}",
            delivery::difference(sent, &message[message.len().saturating_sub(sent.len())..])
        );
        *copies.get_mut(name.as_str()).expect("found above") += 1;
    }
    let lost: Vec<_> = copies.iter().filter(|(_, copies)| **copies == 0).collect();
    assert!(lost.is_empty(), "{} are lost: {lost:?}", lost.len());
    QueueResult {
        sent: queue.len(),
        listed: fetched.len(),
        repeated: copies.values().filter(|copies| **copies > 1).count(),
        under_tls: fetched
            .iter()
            .filter(|message| came_under_tls(message))
            .count(),
        at_the_first_kill: 0,
        at_the_second_kill: 0,
    }
}

/// The protocol in the last `Received` header.
fn came_under_tls(message: &[u8]) -> bool {
    let trace = String::from_utf8_lossy(&message[..message.len().min(1024)]).into_owned();
    trace
        .lines()
        .take(12)
        .any(|line| line.ends_with("with ESMTPS") || line.ends_with("with LMTPS"))
}

fn subject(message: &[u8]) -> String {
    let text = String::from_utf8_lossy(message);
    let subject = text.lines().find_map(|line| line.strip_prefix("Subject: "));
    subject.expect("every message has a subject").to_owned()
}
