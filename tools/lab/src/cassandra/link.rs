//! Carries the connections between nodes, and can cut them or slow them down.
//!
//! A node of a cluster with two data centers connects to other nodes at their broadcast address.
//! The link listens there, identifies the calling node, and forwards the bytes to the address on
//! which the called node really listens. A cut stops everything between the two sides, in both
//! directions, and nothing else. Both sides keep running, and clients, which do not use the link,
//! reach both.
//!
//! A cut is silent, like a broken cable: connections stay open, their bytes wait, and new ones get
//! no answer. Not even the end of a connection is passed on. What waited arrives after the cut, as
//! with TCP. Bytes that are being delivered at the moment of the cut still arrive.
//!
//! Connections between the data centers also have the delay and share the rate of `shaper.rs`.
//!
//! `docs/adr/0011-a-cut-between-data-centers.md` explains this design and the alternatives.

use std::collections::BTreeSet;
use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use rustix::net::sockopt::set_socket_recv_buffer_size;

use super::layout::{Layout, Net, STORAGE_PORT};
use super::shaper::{MAX_PIECE_SIZE, Shaper, now};

/// Bytes that are forwarded at once within a data center.
const BUFFER_SIZE: usize = 16 << 10;

/// Maximum number of pieces of a connection that are under way: 128 MiB when it is busy, which is
/// more than a node sends within any realistic delay.
const MAX_PIECES_IN_FLIGHT: usize = 2048;

/// Bytes that the kernel accepts for a connection before its sender has to wait.
const RECEIVE_BUFFER_SIZE: usize = 128 << 10;

/// Stack size of the threads of each connection, which only copy.
const STACK_SIZE: usize = 128 << 10;

/// Time limit for the calling node to identify itself.
const GREETING_TIMEOUT: Duration = Duration::from_secs(10);

/// How often the link checks whether a caller that waits because of a cut has gone.
const CALLER_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The first four bytes between nodes, since Cassandra 1.
const MAGIC: [u8; 4] = 0xca55_2dfa_u32.to_be_bytes();

/// The octets that a caller sends first: magic, flags, length of an IPv4 address with its port, the
/// address (`HandshakeProtocol.Initiate` in Cassandra 4 and later).
const GREETING_SIZE: usize = 4 + 4 + 1 + 4;

/// The nodes that are cut off from the others, and the shape between the data centers.
pub(super) struct Link {
    layout: Layout,
    shaper: Mutex<Shaper>,
    away: Mutex<BTreeSet<usize>>,
    changed: Condvar,
}

/// The sending and the receiving node.
#[derive(Clone, Copy)]
struct NodePair(usize, usize);

impl Link {
    pub(super) fn new(layout: Layout) -> Self {
        Self {
            layout,
            shaper: Mutex::default(),
            away: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    pub(super) fn shaper(&self) -> MutexGuard<'_, Shaper> {
        lock(&self.shaper)
    }

    /// The direction for the shaper; none within a data center.
    fn direction(&self, NodePair(from, to): NodePair) -> Option<usize> {
        let center = self.layout.center_of(from);
        (center != self.layout.center_of(to)).then_some(center - 1)
    }

    /// Cuts off exactly these nodes; nodes that were cut off before and are not named are reachable
    /// again.
    pub(super) fn cut(&self, nodes: &[usize]) {
        *self.locked() = nodes.iter().copied().collect();
        self.changed.notify_all();
    }

    pub(super) fn away(&self) -> Vec<usize> {
        self.locked().iter().copied().collect()
    }

    fn locked(&self) -> MutexGuard<'_, BTreeSet<usize>> {
        lock(&self.away)
    }

    /// Whether the two are on different sides of the cut.
    fn is_cut(away: &BTreeSet<usize>, NodePair(caller, called): NodePair) -> bool {
        away.contains(&caller) != away.contains(&called)
    }

    /// Waits until the cut has ended.
    fn pass(&self, pair: NodePair) {
        let cut = |away: &mut BTreeSet<usize>| Self::is_cut(away, pair);
        drop(self.changed.wait_while(self.locked(), cut));
    }

    /// Waits until the cut has ended, but at most for one interval; returns whether the way is
    /// open.
    fn pass_within_a_look(&self, pair: NodePair) -> bool {
        let cut = |away: &mut BTreeSet<usize>| Self::is_cut(away, pair);
        let waited = self
            .changed
            .wait_timeout_while(self.locked(), CALLER_POLL_INTERVAL, cut);
        !waited.unwrap_or_else(PoisonError::into_inner).1.timed_out()
    }
}

/// Listens for connections to all nodes of a cluster.
pub(super) fn listen(link: &Arc<Link>, net: Net) -> Result<()> {
    for node in link.layout.nodes() {
        let address = (net.outer(node), STORAGE_PORT);
        let listener = TcpListener::bind(address);
        let listener = listener.with_context(|| format!("failed to listen on {address:?}"))?;
        set_socket_recv_buffer_size(&listener, RECEIVE_BUFFER_SIZE)?;
        let link = Arc::clone(link);
        let accept = move || accept(&link, &listener, net, node);
        thread::Builder::new()
            .stack_size(STACK_SIZE)
            .spawn(accept)?;
    }
    Ok(())
}

fn accept(link: &Arc<Link>, listener: &TcpListener, net: Net, called: usize) {
    for stream in listener.incoming().flatten() {
        let link = Arc::clone(link);
        // After an error, the caller tries again.
        let carry = move || drop(carry(&link, stream, net, called));
        drop(thread::Builder::new().stack_size(STACK_SIZE).spawn(carry));
    }
}

/// Forwards one connection, from its first byte to its last.
fn carry(link: &Arc<Link>, mut caller: TcpStream, net: Net, called: usize) -> Result<()> {
    caller.set_nodelay(true)?;
    caller.set_read_timeout(Some(GREETING_TIMEOUT))?;
    let (name, greeting) = read_greeting(&mut caller)?;
    let pair = NodePair(node_of(net, name)?, called);
    wait_before_cut(link, &caller, pair)?;
    let mut node = TcpStream::connect((net.inner(called), STORAGE_PORT))?;
    node.set_nodelay(true)?;
    node.write_all(&greeting)?;
    caller.set_read_timeout(None)?;
    let back = (node.try_clone()?, caller.try_clone()?);
    let link_back = Arc::clone(link);
    let answers = move || copy(&link_back, &back.0, &back.1, NodePair(pair.1, pair.0));
    thread::Builder::new()
        .stack_size(STACK_SIZE)
        .spawn(answers)?;
    copy(link, &caller, &node, pair);
    Ok(())
}

fn read_greeting(caller: &mut TcpStream) -> Result<(Ipv4Addr, [u8; GREETING_SIZE])> {
    let mut greeting = [0; GREETING_SIZE];
    caller.read_exact(&mut greeting)?;
    Ok((name_in(greeting)?, greeting))
}

fn name_in(greeting: [u8; GREETING_SIZE]) -> Result<Ipv4Addr> {
    let [m0, m1, m2, m3, _, _, _, _, length, a, b, c, d] = greeting;
    if [m0, m1, m2, m3] != MAGIC || length != 6 {
        bail!("no node speaks like this");
    }
    Ok(Ipv4Addr::new(a, b, c, d))
}

fn node_of(net: Net, name: Ipv4Addr) -> Result<usize> {
    let node = Layout::TWO_CENTERS.nodes();
    let node = node.into_iter().find(|node| net.outer(*node) == name);
    node.with_context(|| format!("{name} is no node of this cluster"))
}

/// A caller that connects during a cut waits as for a lost answer, until it gives up.
fn wait_before_cut(link: &Link, caller: &TcpStream, pair: NodePair) -> Result<()> {
    caller.set_read_timeout(Some(Duration::from_millis(1)))?;
    while !link.pass_within_a_look(pair) {
        if has_left(caller) {
            bail!("the caller gave up");
        }
    }
    Ok(())
}

/// Whether the caller has closed the connection. It sends nothing before it gets an answer, so
/// behind the rest of its greeting only the end can follow.
fn has_left(caller: &TcpStream) -> bool {
    let mut rest = [0; 64];
    let waits =
        |error: std::io::Error| matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut);
    match caller.peek(&mut rest) {
        Ok(count) => count == 0,
        Err(error) => !waits(error),
    }
}

/// Forwards one direction, and then its end.
fn copy(link: &Link, from: &TcpStream, to: &TcpStream, pair: NodePair) {
    match link.direction(pair) {
        Some(direction) => copy_shaped(link, from, to, pair, direction),
        None => copy_directly(link, from, to, pair),
    }
    link.pass(pair);
    // Nodes close both directions together. If this fails, the connection is closed already.
    drop(to.shutdown(Shutdown::Both));
    drop(from.shutdown(Shutdown::Both));
}

fn copy_directly(link: &Link, mut from: &TcpStream, mut to: &TcpStream, pair: NodePair) {
    let mut buffer = vec![0; BUFFER_SIZE];
    while let Ok(count @ 1..) = from.read(&mut buffer) {
        link.pass(pair);
        if to.write_all(&buffer[..count]).is_err() {
            break;
        }
    }
}

/// Reads pieces at the rate of the link. A second thread writes those that arrive later.
fn copy_shaped(
    link: &Link,
    mut from: &TcpStream,
    to: &TcpStream,
    pair: NodePair,
    direction: usize,
) {
    // Locked during each write, so that a cut or a slow receiver also stops the reading.
    let pieces_in_flight = Mutex::new(0_usize);
    let write = |piece: &[u8]| {
        let mut to = to;
        link.pass(pair);
        if to.write_all(piece).is_err() {
            // The other direction notices this, and closes the connection.
            drop(to.shutdown(Shutdown::Both));
        }
    };
    thread::scope(|scope| {
        let (queue, queued) = mpsc::sync_channel::<(Instant, Vec<u8>)>(MAX_PIECES_IN_FLIGHT);
        scope.spawn(|| {
            for (arrival, piece) in queued {
                sleep_until(arrival);
                let mut in_flight = lock(&pieces_in_flight);
                write(&piece);
                *in_flight -= 1;
            }
        });
        let mut buffer = vec![0; MAX_PIECE_SIZE];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            let size = link.shaper().shape.piece_size();
            for piece in buffer[..count].chunks(size) {
                link.pass(pair);
                let mut in_flight = lock(&pieces_in_flight);
                let slot = link.shaper().reserve(direction, piece.len() as u64, now());
                if *in_flight == 0 && slot.arrival <= now() {
                    write(piece);
                    continue;
                }
                *in_flight += 1;
                drop(in_flight);
                let sent = queue.send((slot.arrival, piece.to_vec()));
                sent.expect("the writer ends only with the queue");
                sleep_until(slot.departure);
            }
        }
    });
}

fn sleep_until(time: Instant) {
    thread::sleep(time.saturating_duration_since(now()));
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::super::shaper::Shape;
    use super::*;

    #[test]
    fn a_cut_is_between_sides_and_not_within_them() {
        let away = BTreeSet::from([4, 5, 6]);
        assert!(Link::is_cut(&away, NodePair(1, 4)));
        assert!(Link::is_cut(&away, NodePair(6, 3)));
        assert!(!Link::is_cut(&away, NodePair(4, 5)));
        assert!(!Link::is_cut(&away, NodePair(1, 2)));
    }

    #[test]
    fn a_node_is_identified_by_its_greeting() {
        let greeting = [0xca, 0x55, 0x2d, 0xfa, 0, 0, 0, 0, 6, 127, 0, 9, 5];
        let name = name_in(greeting).unwrap();
        assert_eq!(node_of(Net(9), name).unwrap(), 5);
        assert!(node_of(Net(8), name).is_err());
        assert!(name_in([0; GREETING_SIZE]).is_err());
    }

    /// A link between two nodes of a cluster that does not exist; the test plays the nodes.
    struct LinkTest {
        link: Arc<Link>,
        node: TcpListener,
        net: Net,
    }

    impl LinkTest {
        fn set(net: Net) -> Self {
            let link = Arc::new(Link::new(Layout::TWO_CENTERS));
            listen(&link, net).unwrap();
            let node = TcpListener::bind((net.inner(4), STORAGE_PORT)).unwrap();
            Self { link, node, net }
        }

        /// Node 1 connects to node 4.
        fn call(&self) -> TcpStream {
            let mut caller = TcpStream::connect((self.net.outer(4), STORAGE_PORT)).unwrap();
            let name = self.net.outer(1).octets();
            let greeting = [&MAGIC[..], &[0, 0, 0, 0, 6], &name, b"rest"].concat();
            caller.write_all(&greeting).unwrap();
            caller
        }

        fn answer(&self) -> TcpStream {
            let (mut stream, _) = self.node.accept().unwrap();
            let mut greeting = [0; GREETING_SIZE + 4];
            stream.read_exact(&mut greeting).unwrap();
            assert!(greeting.ends_with(b"rest"));
            stream
        }
    }

    fn is_silent(stream: &TcpStream) -> bool {
        stream.set_read_timeout(Some(CALLER_POLL_INTERVAL)).unwrap();
        let heard = stream.peek(&mut [0]);
        stream.set_read_timeout(None).unwrap();
        heard.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
    }

    #[test]
    fn what_is_sent_during_a_cut_arrives_after_healing() {
        let link_test = LinkTest::set(Net(251));
        let mut caller = link_test.call();
        let mut called = link_test.answer();
        link_test.link.cut(&[4, 5, 6]);
        caller.write_all(b"there").unwrap();
        called.write_all(b"back").unwrap();
        assert!(is_silent(&called) && is_silent(&caller));
        link_test.link.cut(&[]);
        let (mut there, mut back) = ([0; 5], [0; 4]);
        called.read_exact(&mut there).unwrap();
        caller.read_exact(&mut back).unwrap();
        assert_eq!((&there, &back), (b"there", b"back"));
    }

    #[test]
    fn only_connections_between_data_centers_are_shaped() {
        let link = Link::new(Layout::TWO_CENTERS);
        let pairs = [NodePair(1, 3), NodePair(3, 4), NodePair(4, 3)];
        assert_eq!(pairs.map(|it| link.direction(it)), [None, Some(0), Some(1)]);
    }

    #[test]
    fn bytes_keep_their_order_and_are_counted_while_the_shape_changes() {
        let link_test = LinkTest::set(Net(255));
        let mut caller = link_test.call();
        let mut called = link_test.answer();
        let mut sent = Vec::new();
        for (byte, shape) in (0..).zip([Shape::new(200, 1), Shape::default(), Shape::new(20, 0)]) {
            link_test.link.shaper().shape = shape;
            caller.write_all(&[byte; 2000]).unwrap();
            sent.extend([byte; 2000]);
            while link_test.link.shaper().bytes < (b"rest".len() + sent.len()) as u64 {
                thread::yield_now();
            }
        }
        drop(caller);
        let mut received = Vec::new();
        called.read_to_end(&mut received).unwrap();
        assert_eq!(received, sent);
        assert_eq!(link_test.link.shaper().bytes, 6004);
    }

    #[test]
    fn the_end_of_a_connection_is_not_told_across_a_cut() {
        let link_test = LinkTest::set(Net(252));
        let caller = link_test.call();
        let mut called = link_test.answer();
        link_test.link.cut(&[4]);
        drop(caller);
        assert!(is_silent(&called));
        link_test.link.cut(&[]);
        assert_eq!(called.read(&mut [0]).unwrap(), 0);
    }

    #[test]
    fn connections_opened_during_a_cut_are_answered_after_healing() {
        let link_test = LinkTest::set(Net(253));
        link_test.link.cut(&[1, 2, 3]);
        let mut caller = link_test.call();
        assert!(is_silent(&caller));
        link_test.link.cut(&[]);
        link_test.answer().write_all(b"yes").unwrap();
        let mut heard = [0; 3];
        caller.read_exact(&mut heard).unwrap();
        assert_eq!(&heard, b"yes");
    }
}
