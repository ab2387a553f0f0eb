//! A proxy in front of a Cassandra node. It lets writes to the logs of the queue take effect, and
//! answers them with a timeout, as a node does under overload.
//!
//! The proxy reads frames of version 4 of the native protocol, without compression.

use std::collections::HashSet;
use std::io::{Read, Result, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::thread;

use parking_lot::Mutex;

const ERROR: u8 = 0x00;
const PREPARE: u8 = 0x09;
const EXECUTE: u8 = 0x0a;

/// The body of an error: `Write_timeout`, no text, at `QUORUM`, 0 of 1 replicas, a simple write.
const WRITE_TIMEOUT: &[u8] = b"\0\0\x11\0\0\0\0\x04\0\0\0\0\0\0\0\x01\0\x06SIMPLE";

/// Part of the text of the statements that write a log.
const LOG_INSERT: &[u8] = b".outbound (";

pub(crate) struct TimeoutProxy {
    pub(crate) address: SocketAddr,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    is_on: AtomicBool,
    timeouts: AtomicUsize,
    /// The IDs of the prepared statements that write a log.
    log_inserts: Mutex<HashSet<Vec<u8>>>,
}

/// The requests of one connection whose answers matter, by their streams.
type Watched = Mutex<HashSet<([u8; 2], u8)>>;

impl TimeoutProxy {
    /// Listens on the node's own address: the driver connects to the address that the node reports,
    /// at the port of the contact point. It ends with the tests.
    pub(crate) fn start(node: SocketAddr) -> Self {
        let listener = TcpListener::bind((node.ip(), 0)).expect("a port is free");
        let address = listener.local_addr().expect("it has an address");
        let shared = Arc::new(Shared::default());
        let of_connections = Arc::clone(&shared);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let shared = Arc::clone(&of_connections);
                thread::spawn(move || shared.serve(&client, node));
            }
        });
        Self { address, shared }
    }

    /// Switches the timeouts on or off.
    pub(crate) fn set(&self, is_on: bool) {
        self.shared.is_on.store(is_on, SeqCst);
    }

    /// How many writes were answered with a timeout.
    pub(crate) fn timeouts(&self) -> usize {
        self.shared.timeouts.load(SeqCst)
    }
}

impl Shared {
    fn serve(&self, client: &TcpStream, node: SocketAddr) -> Result<()> {
        let (node, watched) = (&TcpStream::connect(node)?, Watched::default());
        thread::scope(|scope| {
            scope.spawn(|| forward(client, node, |frame| self.watch(frame, &watched)));
            forward(node, client, |frame| self.answer(frame, &watched))
        })
    }

    fn watch(&self, request: &Frame, watched: &Watched) {
        let matters = match request.opcode() {
            PREPARE => request
                .body
                .windows(LOG_INSERT.len())
                .any(|part| part == LOG_INSERT),
            EXECUTE => self.log_inserts.lock().contains(short_bytes(&request.body)),
            _ => false,
        };
        if matters {
            watched.lock().insert((request.stream(), request.opcode()));
        }
    }

    fn answer(&self, response: &mut Frame, watched: &Watched) {
        let answers = |opcode| watched.lock().remove(&(response.stream(), opcode));
        if answers(PREPARE) {
            // The ID follows the kind of the result.
            let id = short_bytes(&response.body[4..]).to_vec();
            self.log_inserts.lock().insert(id);
        } else if answers(EXECUTE) && self.is_on.load(SeqCst) {
            self.timeouts.fetch_add(1, SeqCst);
            // No flags, since the new body has no warnings.
            (response.header[1], response.header[4]) = (0, ERROR);
            response.body = WRITE_TIMEOUT.to_vec();
        }
    }
}

struct Frame {
    /// Version, flags, stream and opcode.
    header: [u8; 5],
    body: Vec<u8>,
}

impl Frame {
    fn stream(&self) -> [u8; 2] {
        [self.header[2], self.header[3]]
    }

    fn opcode(&self) -> u8 {
        self.header[4]
    }
}

/// The bytes after a length of two bytes.
fn short_bytes(body: &[u8]) -> &[u8] {
    &body[2..][..usize::from(u16::from_be_bytes([body[0], body[1]]))]
}

/// Passes frames on until one side closes its connection.
fn forward(mut from: &TcpStream, mut to: &TcpStream, change: impl Fn(&mut Frame)) -> Result<()> {
    to.set_nodelay(true)?;
    let (mut header, mut length) = ([0; 5], [0; 4]);
    while from.read_exact(&mut header).is_ok() {
        from.read_exact(&mut length)?;
        let mut body = vec![0; u32::from_be_bytes(length) as usize];
        from.read_exact(&mut body)?;
        let mut frame = Frame { header, body };
        change(&mut frame);
        let length = u32::try_from(frame.body.len()).expect("a small frame");
        to.write_all(&[&frame.header[..], &length.to_be_bytes(), &frame.body].concat())?;
    }
    to.shutdown(Shutdown::Both)
}
