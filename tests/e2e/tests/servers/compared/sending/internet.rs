//! The scripted servers on sockets, with TLS, and a name server with their records.

use std::io::{self, Read, Write};
use std::net::{IpAddr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use cassmail_sending_cases::{
    Case, Host, Next, Reach, Record, Servers, Session, all_hosts, cases, zone,
};
use cassmail_testbed::{NameServer, Record as DnsRecord};
use rustls::crypto::aws_lc_rs;
use rustls::{ServerConfig, ServerConnection, StreamOwned};

/// The port of the name server on the loopback. Postfix can use no other one.
pub(super) const DNS_PORT: u16 = 53;

/// The running servers, which end with the process.
pub(super) struct Internet {
    pub(super) servers: Arc<Servers>,
    pub(super) names: NameServer,
    /// The certificate of all hosts, in PEM form. Senders trust it for smarthosts.
    pub(super) certificate: String,
}

impl Internet {
    pub(super) fn start() -> Self {
        let (certificate, tls) = certificate();
        let servers = Arc::<Servers>::default();
        for host in all_hosts().filter(|host| host.reach == Reach::Listens) {
            listen(host, servers.clone(), tls.clone());
        }
        let records = zone().iter().map(|(name, data)| (&**name, record(data)));
        Self {
            servers,
            names: NameServer::start(DNS_PORT, records.collect()),
            certificate,
        }
    }
}

fn record(record: &'static Record) -> DnsRecord {
    match record {
        Record::Address(IpAddr::V4(address)) => DnsRecord::Address(*address),
        Record::Address(IpAddr::V6(address)) => DnsRecord::Ipv6Address(*address),
        Record::MailHost(preference, host) => DnsRecord::MailHost(*preference, host),
        Record::Alias(target) => DnsRecord::Alias(target),
        Record::Text(text) => DnsRecord::Text(text),
        Record::Failure => DnsRecord::Failure,
    }
}

/// A self-signed certificate for the certified hosts, and the TLS of a server that shows it.
fn certificate() -> (String, Arc<ServerConfig>) {
    let names = |case: &'static Case| {
        let certified = case.hosts.iter().filter(|host| host.is_certified);
        certified.map(|host| case.host_name(host))
    };
    let names: Vec<_> = cases().iter().flat_map(names).collect();
    let made = rcgen::generate_simple_self_signed(names).expect("certificates can be made");
    let tls = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .expect("the library has versions of TLS")
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], made.signing_key.into())
        .expect("the key fits");
    (made.cert.pem(), Arc::new(tls))
}

fn listen(host: &'static Host, servers: Arc<Servers>, tls: Arc<ServerConfig>) {
    let listener = TcpListener::bind((host.address, host.port)).expect("the network has the host");
    thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let (session, tls) = (servers.accept(host), tls.clone());
            // A client may break its connection at any time.
            thread::spawn(move || drop(serve(session, &socket, tls)));
        }
    });
}

fn serve(mut session: Session, mut socket: &TcpStream, tls: Arc<ServerConfig>) -> io::Result<()> {
    socket.set_nodelay(true)?;
    if talk(&mut session, &mut socket)? == Next::StartTls {
        let connection = ServerConnection::new(tls).map_err(io::Error::other)?;
        let mut stream = StreamOwned::new(connection, socket);
        session.tls_started();
        talk(&mut session, &mut stream)?;
        stream.conn.send_close_notify();
        stream.flush()?;
    }
    // Closing with unread input would reset the connection, and the last replies might be lost.
    socket.shutdown(Shutdown::Write)?;
    io::copy(&mut socket, &mut io::sink()).map(drop)
}

/// Drives a session until it wants TLS, or until one side closes the connection.
fn talk(session: &mut Session, stream: &mut (impl Read + Write)) -> io::Result<Next> {
    let mut input = [0; 4096];
    loop {
        stream.write_all(&session.take_output())?;
        if session.next() != Next::Receive {
            return Ok(session.next());
        }
        match stream.read(&mut input)? {
            0 => return Ok(Next::Close),
            length => session.receive(&input[..length]),
        }
    }
}
