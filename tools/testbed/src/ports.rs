//! Chooses ports and addresses of the loopback, so that tests do not use the same ones.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU8, AtomicU16, Ordering};
use std::sync::{Mutex, OnceLock};
use std::time::Duration;

/// The listeners of development mode; each value is the port without the offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Port {
    /// MX, with STARTTLS.
    Mx = 2525,
    /// Submission, which requires STARTTLS.
    Submission = 2587,
    /// Submission with TLS from the first octet.
    Submissions = 2465,
    /// POP3 with STLS.
    Pop3 = 2110,
    /// POP3 with TLS from the first octet.
    Pop3s = 2995,
    /// IMAP with STARTTLS; with a configuration only if it has `imap`.
    Imap = 2143,
    /// IMAP with TLS from the first octet; open whenever [`Port::Imap`] is.
    Imaps = 2993,
    /// Health and metrics.
    Admin = 2080,
    /// The web pages of development mode.
    Pages = 2480,
    /// The users' page of development mode, with TLS.
    UserPage = 2743,
    /// MX that converts bare line ends; only with a configuration.
    Printers = 3525,
    /// LMTP; only with a configuration.
    Lmtp = 3300,
    /// MX behind a proxy on the loopback; only with a configuration.
    Proxied = 3700,
    /// The HTTP API over TLS; only with a configuration that has a certificate.
    Api = 3443,
    /// The HTTP API in clear; only with a configuration.
    ApiInClear = 3480,
}

const PORTS: [Port; 15] = [
    Port::UserPage,
    Port::Pages,
    Port::Printers,
    Port::Lmtp,
    Port::Proxied,
    Port::Api,
    Port::ApiInClear,
    Port::Mx,
    Port::Submission,
    Port::Submissions,
    Port::Pop3,
    Port::Pop3s,
    Port::Imap,
    Port::Imaps,
    Port::Admin,
];

/// The number of offsets that are reserved for one test process.
const OFFSETS_PER_PROCESS: u16 = 980;

/// The distance between the offsets of two test processes. It is larger than that between the
/// ports, so no port belongs to two processes.
const OFFSET_STRIDE: u16 = 2_600;

/// With this many test processes, all ports are below 32768, where the ports of clients begin.
const MAX_PROCESSES: u16 = 11;

/// The offset of the first server of the first test process.
const FIRST_OFFSET: u16 = 500;

/// The first port above those of all offsets.
const FIRST_SINGLE_PORT: u16 = 31_200;

/// The number of single ports that are reserved for one test process.
const SINGLE_PORTS_PER_PROCESS: u16 = 140;

/// The number of recent offsets whose ports count as taken, since their servers may not listen yet.
const RESERVED_OFFSETS: usize = 8;

/// The ports in our range that browsers refuse: "bad ports" in the Fetch Standard.
const BLOCKED_BY_BROWSERS: [u16; 15] = [
    3659, 4045, 4190, 5060, 5061, 6000, 6566, 6665, 6666, 6667, 6668, 6669, 6679, 6697, 10080,
];

/// An offset for each [`Port`] whose ports are free.
///
/// # Panics
///
/// If there are more test processes than ports for them.
pub fn free_offset() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    static RESERVED: Mutex<VecDeque<u16>> = Mutex::new(VecDeque::new());

    let mut reserved = RESERVED
        .lock()
        .expect("an earlier call has found an offset");
    loop {
        let count = NEXT.fetch_add(1, Ordering::Relaxed);
        let offset = FIRST_OFFSET + process_number() * OFFSET_STRIDE + count % OFFSETS_PER_PROCESS;
        let is_reserved = reserved.iter().any(|other| share_a_port(offset, *other));
        if !is_reserved && PORTS.iter().all(|port| free(*port as u16 + offset)) {
            reserved.push_front(offset);
            reserved.truncate(RESERVED_OFFSETS);
            return offset;
        }
    }
}

/// Whether servers with these offsets have a port in common: IMAPS is only two below POP3S.
fn share_a_port(offset: u16, other: u16) -> bool {
    let ports_of = |offset| PORTS.map(|port| port as u16 + offset);
    let others = ports_of(other);
    ports_of(offset).iter().any(|port| others.contains(port))
}

/// A free port for a listener that is no [`Port`], or for a server of another project.
///
/// The system does not choose it: until the server listens, it could give the same port to another
/// test or to a client.
///
/// # Panics
///
/// If no port is free.
pub fn free_port() -> u16 {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let first = FIRST_SINGLE_PORT + process_number() * SINGLE_PORTS_PER_PROCESS;
    (0..SINGLE_PORTS_PER_PROCESS)
        .map(|_| first + NEXT.fetch_add(1, Ordering::Relaxed) % SINGLE_PORTS_PER_PROCESS)
        .find(|port| free(*port))
        .expect("a port is free")
}

/// An address of the loopback for a server whose port is fixed, such as 25 for mail from other
/// servers; none if the current user may not listen there.
///
/// # Panics
///
/// If the port is taken on all addresses.
pub fn free_address(port: u16) -> Option<Ipv4Addr> {
    static NEXT: AtomicU8 = AtomicU8::new(1);
    // Test processes that run at the same time have different process IDs.
    let [.., high, low] = std::process::id().to_be_bytes();
    loop {
        let next = NEXT.fetch_add(1, Ordering::Relaxed);
        assert!(next < u8::MAX, "port {port} is taken on all addresses");
        let address = Ipv4Addr::new(127, high | 128, low, next);
        match TcpListener::bind((address, port)) {
            Ok(_) => return Some(address),
            Err(error) if error.kind() == ErrorKind::PermissionDenied => return None,
            Err(_) => {}
        }
    }
}

/// Whether a server listens on a port of the loopback.
pub fn listens(port: u16) -> bool {
    TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok()
}

/// Whether a server sends a greeting on this port.
pub(crate) fn greets(port: u16) -> bool {
    let Ok(mut stream) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)) else {
        return false;
    };
    let mut greeting = [0; 3];
    let waited = stream.set_read_timeout(Some(Duration::from_secs(10)));
    waited.is_ok() && stream.read_exact(&mut greeting).is_ok() && &greeting == b"220"
}

/// The number of this process, which holds a lock on its ports until it ends.
fn process_number() -> u16 {
    static OWN: OnceLock<(u16, File)> = OnceLock::new();
    let (number, _) = OWN.get_or_init(|| {
        let mut numbers = 0..MAX_PROCESSES;
        let own = numbers.find_map(|number| Some((number, lock(number)?)));
        own.expect("few processes of tests run at the same time")
    });
    *number
}

fn lock(number: u16) -> Option<File> {
    let name = format!("cassmail-test-ports-{number}");
    let file = File::create(std::env::temp_dir().join(name)).ok()?;
    file.try_lock().ok()?;
    Some(file)
}

fn free(port: u16) -> bool {
    !BLOCKED_BY_BROWSERS.contains(&port) && TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn servers_that_start_together_share_no_port() {
        let offsets: Vec<u16> = (0..RESERVED_OFFSETS / 2).map(|_| free_offset()).collect();
        let ports_of = |offset: &u16| PORTS.map(|port| port as u16 + offset);
        let ports: BTreeSet<u16> = offsets.iter().flat_map(ports_of).collect();
        assert_eq!(ports.len(), offsets.len() * PORTS.len());
    }

    #[test]
    fn single_ports_differ_and_are_neither_of_an_offset_nor_of_clients() {
        let ports: BTreeSet<u16> = (0..50).map(|_| free_port()).collect();
        assert_eq!(ports.len(), 50);
        let last_offset = FIRST_OFFSET + (MAX_PROCESSES - 1) * OFFSET_STRIDE + OFFSETS_PER_PROCESS;
        let highest = PORTS.map(|port| port as u16).into_iter().max().unwrap();
        let between = highest + last_offset..32_768;
        assert!(ports.iter().all(|port| between.contains(port)), "{ports:?}");
        assert!(between.contains(&(FIRST_SINGLE_PORT + MAX_PROCESSES * SINGLE_PORTS_PER_PROCESS)));
    }
}
