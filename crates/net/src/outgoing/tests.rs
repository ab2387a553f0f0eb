use std::collections::VecDeque;
use std::future::{pending, ready};
use std::net::Ipv4Addr;

use cassmail_mail::ManualClock;
use cassmail_wire::{CertificateCheck, Load, TlsFailure};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};
use tokio::net::TcpListener;
use tokio::sync::{Notify, oneshot};

use super::*;
use crate::clock::ProcessClock;
use crate::drive::Timeouts;
use crate::server::{Server, ServerOptions};
use crate::shutdown::Shutdown;
use crate::tls::Authorities;
use crate::toy::{IDLE_TIMEOUT, Pem, Toy, ToyHandler, arrived, pem, poll_once, service};

const LOOPBACK: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// A client of `mx.example`, whose certificate it knows.
fn tls(pem: &Pem, clock: &ProcessClock) -> TlsClient {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("authorities.pem");
    std::fs::write(&file, &pem.chain).unwrap();
    TlsClient::new(&Authorities::File(file), clock).unwrap()
}

fn mx() -> ServerIdentity {
    ServerIdentity {
        name: "mx.example".to_owned(),
        certificate: CertificateCheck::Authorities,
        client_certificate: None,
    }
}

fn closed(reason: CloseReason) -> ConnectionEnd {
    ConnectionEnd::Closed(reason, None)
}

struct OutgoingTest {
    handler: ToyHandler,
    time: ManualClock,
    pem: Pem,
    connector: Connector,
}

impl OutgoingTest {
    fn new() -> Self {
        let (clock, time) = ProcessClock::manual();
        let (handler, pem) = (ToyHandler::new(), pem());
        let tls = tls(&pem, &clock);
        let context = DriverContext {
            clock,
            timeouts: Timeouts::default(),
            shutdown: handler.shutdown.signal(),
            budget: crate::budget::Budget::unlimited(),
        };
        Self {
            handler,
            time,
            pem,
            connector: Connector::new(context, tls),
        }
    }

    fn shutdown(&self) -> &Shutdown {
        &self.handler.shutdown
    }

    fn timeouts(&self) -> &Timeouts {
        &self.connector.context.timeouts
    }

    /// Drives a session with the server at the other end of the pipe.
    async fn drive(&self, pipe: DuplexStream) -> ConnectionEnd {
        let (server, handler) = (mx(), self.handler.clone());
        let driven = self.connector.drive(pipe, &server, Toy::new(), handler);
        driven.await.2
    }

    fn request(&self, to: SocketAddr) -> ConnectionRequest<Toy, ToyHandler> {
        request(to, &self.handler)
    }
}

fn request(to: SocketAddr, handler: &ToyHandler) -> ConnectionRequest<Toy, ToyHandler> {
    ConnectionRequest {
        to,
        from: None,
        tls: mx(),
        session: Toy::new(),
        handler: handler.clone(),
    }
}

#[tokio::test]
async fn a_server_is_served_like_a_client() {
    let test = OutgoingTest::new();
    let (mut server, pipe) = duplex(1000);
    server
        .write_all(b"ECHO a\r\nASK b\r\nQUIT\r\n")
        .await
        .unwrap();
    assert_eq!(test.drive(pipe).await, closed(CloseReason::Quit));
    assert_eq!(arrived(&mut server).await, "hello\r\na\r\nB\r\nbye\r\n");
    assert_eq!(test.handler.calls.entries(), ["asked b", "closed quit"]);
}

/// RFC 3207 4.2.
#[tokio::test]
async fn what_a_server_sends_in_clear_behind_starttls_is_discarded() {
    let test = OutgoingTest::new();
    let (mut server, pipe) = duplex(10_000);
    let talk = async {
        let mut clear = [0; 11];
        server
            .write_all(b"STARTTLS\r\nASK injected\r\nECHO injected\r\n")
            .await
            .unwrap();
        server.read_exact(&mut clear).await.unwrap();
        assert_eq!(&clear, b"hello\r\ngo\r\n");
        let (mut tls, _) = service(&test.pem).accept(server).await.unwrap();
        tls.write_all(b"ECHO safe\r\nQUIT\r\n").await.unwrap();
        let mut text = String::new();
        tls.read_to_string(&mut text).await.unwrap();
        text
    };
    let (end, text) = tokio::join!(test.drive(pipe), talk);
    assert_eq!(text, "TLSv1.3 TLS_AES_128_GCM_SHA256\r\nsafe\r\nbye\r\n");
    assert_eq!(end, closed(CloseReason::Quit));
    assert_eq!(test.handler.calls.entries(), ["closed quit"]);
}

#[tokio::test]
async fn a_failed_handshake_is_explained() {
    let test = OutgoingTest::new();
    let (mut server, pipe) = duplex(10_000);
    let talk = async {
        server.write_all(b"STARTTLS\r\n").await.unwrap();
        server.read_exact(&mut [0; 11]).await.unwrap();
        service(&pem()).accept(server).await.map(drop).unwrap_err()
    };
    let (end, _) = tokio::join!(test.drive(pipe), talk);
    let ConnectionEnd::TlsFailed(TlsFailure::Untrusted, text) = end else {
        panic!("{end:?}");
    };
    assert!(text.contains("not from an authority"), "{text}");
}

#[tokio::test]
async fn a_handshake_that_the_server_does_not_answer_times_out() {
    let test = OutgoingTest::new();
    let (mut server, pipe) = duplex(10_000);
    let mut driving = pin!(test.drive(pipe));
    server.write_all(b"STARTTLS\r\n").await.unwrap();
    assert!(poll_once(driving.as_mut()).await.is_none());
    test.time.advance(test.timeouts().handshake);
    let end = ConnectionEnd::TlsFailed(TlsFailure::Handshake, "timed out".to_owned());
    assert_eq!(driving.await, end);
}

#[tokio::test]
async fn a_silent_server_is_waited_for_until_the_deadline_of_the_session() {
    let test = OutgoingTest::new();
    test.time.advance(IDLE_TIMEOUT);
    let (_server, pipe) = duplex(1000);
    let mut driving = pin!(test.drive(pipe));
    assert!(poll_once(driving.as_mut()).await.is_none());
    test.time.advance(IDLE_TIMEOUT);
    assert_eq!(driving.await, closed(CloseReason::TimedOut));
}

#[tokio::test]
async fn a_server_that_closes_at_once_ends_the_session() {
    let test = OutgoingTest::new();
    let (server, pipe) = duplex(1000);
    drop(server);
    assert_eq!(test.drive(pipe).await, closed(CloseReason::Dropped));
    assert_eq!(test.handler.calls.entries(), ["closed dropped"]);
}

#[tokio::test]
async fn a_server_is_heard_while_the_session_sends() {
    let test = OutgoingTest::new();
    let (server, pipe) = duplex(1000);
    let (mut input, mut output) = tokio::io::split(server);
    let talk = async {
        output.write_all(b"POUR 1000\r\n").await.unwrap();
        input.read_exact(&mut [0; 16_000]).await.unwrap();
        output
            .write_all(b"NOTE too large\r\nQUIT\r\n")
            .await
            .unwrap();
        input.read_to_end(&mut Vec::new()).await.unwrap()
    };
    let (end, rest) = tokio::join!(test.drive(pipe), talk);
    assert_eq!(end, closed(CloseReason::Quit));
    assert!(rest < 100_000, "{rest} octets after the refusal");
    let calls = test.handler.calls.entries();
    assert_eq!(calls, ["note too large", "closed quit"]);
}

#[tokio::test]
async fn the_last_reply_of_a_server_that_does_not_wait_for_the_output_is_heard() {
    let test = OutgoingTest::new();
    let (mut server, pipe) = duplex(1000);
    let mut driving = pin!(test.drive(pipe));
    server.write_all(b"POUR 1000\r\n").await.unwrap();
    assert!(poll_once(driving.as_mut()).await.is_none());
    server
        .write_all(b"NOTE too large\r\nASK and recorded\r\n")
        .await
        .unwrap();
    drop(server);
    assert_eq!(driving.await, closed(CloseReason::Dropped));
    let calls = test.handler.calls.entries();
    assert_eq!(
        calls,
        ["note too large", "asked and recorded", "closed dropped"]
    );
}

#[tokio::test]
async fn a_server_that_never_reads_is_left_and_its_last_reply_is_heard() {
    let test = OutgoingTest::new();
    let (mut server, pipe) = duplex(1000);
    let mut driving = pin!(test.drive(pipe));
    server.write_all(b"POUR 1000\r\n").await.unwrap();
    assert!(poll_once(driving.as_mut()).await.is_none());
    server.write_all(b"NOTE busy\r\n").await.unwrap();
    test.time.advance(test.timeouts().write);
    assert!(poll_once(driving.as_mut()).await.is_none(), "more may come");
    test.time.advance(test.timeouts().linger);
    assert_eq!(driving.await, closed(CloseReason::SlowReader));
    let calls = test.handler.calls.entries();
    assert_eq!(calls, ["note busy", "closed slow-reader"]);
}

#[tokio::test]
async fn a_reset_does_not_hide_what_the_server_sent_before() {
    let test = OutgoingTest::new();
    let listener = TcpListener::bind(LOOPBACK).await.unwrap();
    let talk = async {
        let (mut server, _) = listener.accept().await.unwrap();
        server.read_exact(&mut [0; 7]).await.unwrap();
        server.write_all(b"POUR 10000\r\n").await.unwrap();
        server.read_exact(&mut [0; 16_000]).await.unwrap();
        server.write_all(b"NOTE too large\r\n").await.unwrap();
        // Closing with unread input resets the connection.
        drop(server);
    };
    let request = test.request(listener.local_addr().unwrap());
    let ((_, _, end), ()) = tokio::join!(test.connector.run(request), talk);
    assert_eq!(end, closed(CloseReason::Dropped));
    let calls = test.handler.calls.entries();
    assert_eq!(calls, ["note too large", "closed dropped"]);
}

#[tokio::test]
async fn a_panic_returns_the_session_and_its_handler() {
    let test = OutgoingTest::new();
    let (mut server, pipe) = duplex(1000);
    server.write_all(b"ASK a\r\nPANIC\r\n").await.unwrap();
    let panic = Some("the toy was told to".to_owned());
    let end = ConnectionEnd::Closed(CloseReason::Fault, panic);
    assert_eq!(test.drive(pipe).await, end);
    assert_eq!(test.handler.calls.entries(), ["asked a"]);
}

#[tokio::test]
async fn a_connection_that_does_not_open_is_given_up_after_half_a_minute() {
    let test = OutgoingTest::new();
    let mut opening = pin!(test.connector.open(pending::<io::Result<()>>()));
    test.time.advance(Duration::from_secs(29));
    assert!(poll_once(opening.as_mut()).await.is_none());
    test.time.advance(Duration::from_secs(30));
    let text = "connection timed out".to_owned();
    let end = ConnectionEnd::NotConnected(ConnectFailure::TimedOut, text);
    assert_eq!(opening.await, Err(end));
}

#[tokio::test]
async fn a_maximum_shortens_only_the_timeouts_that_are_longer() {
    let with_maximum = |seconds| {
        let connector = OutgoingTest::new().connector;
        let connector = connector.with_max_timeout(Duration::from_secs(seconds));
        let timeouts = connector.context.timeouts;
        [timeouts.connect, timeouts.handshake, timeouts.write].map(|timeout| timeout.as_secs())
    };
    assert_eq!(with_maximum(5), [5, 5, 5]);
    assert_eq!(with_maximum(40), [30, 30, 40]);
}

#[tokio::test]
async fn a_refused_connection_returns_the_session() {
    let test = OutgoingTest::new();
    // The port belongs to the test, but nothing listens there.
    let port = TcpSocket::new_v4().unwrap();
    port.bind(LOOPBACK).unwrap();
    let request = test.request(port.local_addr().unwrap());
    let (_, handler, end) = test.connector.run(request).await;
    let text = "connection refused".to_owned();
    let refused = ConnectionEnd::NotConnected(ConnectFailure::Refused, text);
    assert_eq!(end, refused);
    assert_eq!(handler.calls.entries(), [""; 0]);
}

#[tokio::test]
async fn the_source_address_is_as_requested() {
    let test = OutgoingTest::new();
    let listener = TcpListener::bind(LOOPBACK).await.unwrap();
    let to = listener.local_addr().unwrap();
    let from = |from: IpAddr| ConnectionRequest {
        from: Some(from),
        ..test.request(to)
    };
    let (mut ours, (accepted, _)) = (
        connect(to, Some(LOOPBACK.ip())).await.unwrap(),
        listener.accept().await.unwrap(),
    );
    assert_eq!(accepted.peer_addr().unwrap().ip(), LOOPBACK.ip());
    assert!(ours.nodelay().unwrap());
    ours.shutdown().await.unwrap();
    let other_family = Ipv4Addr::LOCALHOST.to_ipv6_mapped();
    let (_, _, end) = test.connector.run(from(other_family.into())).await;
    let ConnectionEnd::NotConnected(ConnectFailure::Local, text) = end else {
        panic!("{end:?}");
    };
    assert!(
        text.contains("cannot connect from ::ffff:127.0.0.1"),
        "{text}"
    );
}

#[tokio::test]
async fn a_shutdown_stops_a_connection_that_is_not_open_yet() {
    let test = OutgoingTest::new();
    let mut opening = pin!(test.connector.open(pending::<io::Result<()>>()));
    assert!(poll_once(opening.as_mut()).await.is_none());
    test.shutdown().advance_to(ShutdownStage::Finishing);
    assert_eq!(opening.await, Err(closed(CloseReason::Stopped)));
    let late = test.connector.open(ready(Ok(())));
    assert_eq!(late.await, Err(closed(CloseReason::Stopped)));
}

#[tokio::test]
async fn a_shutdown_tells_the_session() {
    let test = OutgoingTest::new();
    let (mut server, pipe) = duplex(1000);
    let mut driving = pin!(test.drive(pipe));
    assert!(poll_once(driving.as_mut()).await.is_none());
    test.shutdown().advance_to(ShutdownStage::Finishing);
    assert!(poll_once(driving.as_mut()).await.is_none());
    assert_eq!(arrived(&mut server).await, "hello\r\nstopping\r\n");
    drop(server);
    assert_eq!(driving.await, closed(CloseReason::Stopped));
}

#[tokio::test]
async fn a_handler_that_does_not_answer_is_interrupted_after_the_shutdown() {
    let test = OutgoingTest::new();
    let (mut server, pipe) = duplex(1000);
    let mut driving = pin!(test.drive(pipe));
    server.write_all(b"ASK never\r\n").await.unwrap();
    assert!(poll_once(driving.as_mut()).await.is_none());
    test.shutdown().advance_to(ShutdownStage::Leaving);
    assert!(poll_once(driving.as_mut()).await.is_none());
    test.time.advance(RECORDING_TIMEOUT);
    assert_eq!(driving.await, closed(CloseReason::Stopped));
    assert_eq!(test.handler.calls.entries(), ["asked never"]);
}

/// Requests connections, and collects how they ended.
#[derive(Default)]
struct ToyRequests {
    waiting: Mutex<VecDeque<ConnectionRequest<Toy, ToyHandler>>>,
    ended: Mutex<Vec<ConnectionEnd>>,
    changed: Notify,
    /// Panics once.
    panics: Mutex<bool>,
}

impl ToyRequests {
    fn of(requests: impl IntoIterator<Item = ConnectionRequest<Toy, ToyHandler>>) -> Arc<Self> {
        let waiting = Mutex::new(requests.into_iter().collect());
        Arc::new(Self {
            waiting,
            ..Self::default()
        })
    }

    /// Waits until this many connections have ended.
    async fn ended(&self, number: usize) -> Vec<ConnectionEnd> {
        loop {
            let changed = self.changed.notified();
            let ended = self.ended.lock().clone();
            if ended.len() >= number {
                return ended;
            }
            changed.await;
        }
    }
}

impl ConnectionRequests for ToyRequests {
    type Session = Toy;
    type Handler = ToyHandler;

    async fn next(&self) -> Option<ConnectionRequest<Toy, ToyHandler>> {
        let panics = std::mem::take(&mut *self.panics.lock());
        assert!(!panics, "the requests were told to");
        let next = self.waiting.lock().pop_front();
        match next {
            Some(request) => Some(request),
            None => pending().await,
        }
    }

    async fn ended(&self, _: Toy, _: ToyHandler, end: ConnectionEnd) {
        self.ended.lock().push(end);
        self.changed.notify_waiters();
    }
}

/// A server without listeners that opens these connections until it is told to stop.
fn run(requests: &Arc<ToyRequests>) -> (ManualClock, Shutdown, Stop) {
    let (clock, time) = ProcessClock::manual();
    let mut server = Server::new(ServerOptions {
        clock: clock.clone(),
        ..ServerOptions::default()
    });
    let connector = server.connector(tls(&pem(), &clock));
    server.connect(&connector, requests);
    let shutdown = server.shutdown();
    let (stop, stopped) = oneshot::channel();
    let running = tokio::spawn(server.run_until(async { stopped.await.unwrap() }));
    let stop = async {
        stop.send(()).unwrap();
        running.await.unwrap()
    };
    (time, shutdown, Box::pin(stop))
}

type Stop = std::pin::Pin<Box<dyn Future<Output = crate::server::ShutdownReport>>>;

#[tokio::test]
async fn requested_connections_are_opened_and_each_is_given_back() {
    let listener = TcpListener::bind(LOOPBACK).await.unwrap();
    let to = listener.local_addr().unwrap();
    let handler = ToyHandler::new();
    let requests = ToyRequests::of([request(to, &handler), request(to, &handler)]);
    let (_, _, stop) = run(&requests);
    let (mut first, _) = listener.accept().await.unwrap();
    let (mut second, _) = listener.accept().await.unwrap();
    first.write_all(b"QUIT\r\n").await.unwrap();
    assert_eq!(requests.ended(1).await, [closed(CloseReason::Quit)]);

    let talk = async {
        let mut text = String::new();
        second.read_to_string(&mut text).await.unwrap();
        drop(second);
        text
    };
    let (report, text) = tokio::join!(stop, talk);
    assert_eq!(text, "hello\r\nstopping\r\n");
    assert_eq!((report.open, report.cut_off), (1, 0));
    let stopped = closed(CloseReason::Stopped);
    assert_eq!(
        requests.ended(2).await,
        [closed(CloseReason::Quit), stopped]
    );
}

#[tokio::test]
async fn what_is_open_at_the_end_of_a_shutdown_is_given_back() {
    let listener = TcpListener::bind(LOOPBACK).await.unwrap();
    let handler = ToyHandler::new();
    let requests = ToyRequests::of([request(listener.local_addr().unwrap(), &handler)]);
    let (time, shutdown, stop) = run(&requests);
    let (mut server, _) = listener.accept().await.unwrap();
    server.write_all(b"ASK never\r\n").await.unwrap();
    while handler.calls.entries().is_empty() {
        tokio::task::yield_now().await;
    }
    shutdown.advance_to(ShutdownStage::Leaving);
    let mut stop = pin!(stop);
    let report = loop {
        if let Some(report) = poll_once(stop.as_mut()).await {
            break report;
        }
        time.advance(Duration::from_secs(1));
        tokio::task::yield_now().await;
    };
    assert_eq!(report.cut_off, 0);
    assert_eq!(requests.ended(1).await, [closed(CloseReason::Stopped)]);
}

#[tokio::test]
async fn a_panic_of_the_requests_only_delays_the_next_one() {
    let listener = TcpListener::bind(LOOPBACK).await.unwrap();
    let handler = ToyHandler::new();
    let requests = ToyRequests::of([request(listener.local_addr().unwrap(), &handler)]);
    *requests.panics.lock() = true;
    let (time, _, _stop) = run(&requests);
    while *requests.panics.lock() {
        tokio::task::yield_now().await;
    }
    time.advance(PANIC_RETRY_DELAY);
    listener.accept().await.unwrap();
}

#[tokio::test]
async fn no_connection_is_opened_while_the_process_has_no_room() {
    let test = OutgoingTest::new();
    let requests = ToyRequests::of([test.request(LOOPBACK)]);
    let load = test.shutdown().load_sender();
    load.send(Load::Full);
    let mut next = pin!(next_request(&*requests, &test.connector.context));
    assert!(poll_once(next.as_mut()).await.is_none());
    load.send(Load::High);
    assert!(next.await.is_some());
}
