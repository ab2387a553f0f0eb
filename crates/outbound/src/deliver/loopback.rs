//! Delivers mail for domains that were added to this server while the mail was queued.
//!
//! A client and a server session talk to each other in memory. So the mail follows all rules for
//! incoming mail, and counts as sent for the same reason as everywhere: the 250 that needs a
//! receipt of the store.

use std::net::SocketAddr;
use std::sync::Arc;

use cassmail_mail::Clock;
use cassmail_smtp::client;
use cassmail_smtp::server::{self, StartTlsOffer};
use cassmail_wire::{
    BareLf, CloseReason, ConnectionEnd, Handler, Peer, ProtocolSession, SessionId, Source, Step,
};

use super::handler::OutboundHandler;
use crate::Outbound;
use crate::queue::batch::Batch;
use crate::queue::connections::ConnectionId;
use crate::route::host::Host;
use crate::route::router::RemoteRoute;
use crate::route::servers::Servers;

/// The key under which the scheduler knows this server.
const LOCAL: Servers = Servers {
    provider: 1,
    hosts: 1,
    is_smarthost: false,
};

/// Creates the handlers of server sessions that accept mail for this server.
pub(crate) trait LocalServer {
    fn handler(&self, peer: Peer) -> impl Handler<Session = server::Session>;
}

impl<H: Handler<Session = server::Session>, F: Fn(Peer) -> H> LocalServer for F {
    fn handler(&self, peer: Peer) -> impl Handler<Session = server::Session> {
        self(peer)
    }
}

/// Delivers a batch to the mailboxes of this server.
pub(crate) async fn deliver(
    outbound: &Arc<Outbound>,
    id: ConnectionId,
    batch: Batch,
    local: &impl LocalServer,
) {
    let address = SocketAddr::from(([127, 0, 0, 1], 0));
    let peer = Peer {
        session: SessionId(0),
        address,
        // The limits have counted the message when it was accepted.
        source: Source::of(address.ip()).exempted(),
        local: address,
        tls: None,
        accepted_at: outbound.now(),
    };
    let hostname = outbound.options.hostname.clone();
    let mut options = server::Options::mx(hostname.clone());
    options.starttls = StartTlsOffer::NotOffered;
    options.bare_lf = BareLf::Convert;
    options.limits.message_octets = u64::MAX;
    let server = server::Session::new(Arc::new(options), &peer);
    let client = client::Session::new(client::Options {
        hostname,
        tls: client::TlsUse::Never,
        login: None,
        limits: client::Limits::default(),
    });
    let host = Host::local(address);
    let route = RemoteRoute {
        servers: LOCAL,
        provider: host.name.clone(),
        hosts: Arc::new([host]),
    };
    let mut handler = OutboundHandler::new(outbound.clone(), id, route, batch);
    handler.go_to(0);
    let mut client = Side::new(client, handler);
    let mut server = Side::new(server, local.handler(peer));
    connect(&mut client, &mut server, &*outbound.clock).await;
    let Side {
        session,
        handler,
        end,
        ..
    } = client;
    let end = ConnectionEnd::Closed(end.unwrap_or(CloseReason::Dropped), None);
    handler.ended(&session, end).await;
}

/// A session with its handler and its output.
struct Side<H: Handler> {
    session: H::Session,
    handler: H,
    output: Vec<u8>,
    end: Option<CloseReason>,
}

impl<H: Handler> Side<H> {
    fn new(session: H::Session, handler: H) -> Self {
        Self {
            session,
            handler,
            output: Vec::new(),
            end: None,
        }
    }

    /// Runs the session until it waits. Returns true if it only waits for its output to be sent.
    async fn advance(&mut self, clock: &dyn Clock) -> bool {
        while self.end.is_none() {
            match self.session.next(&mut self.output) {
                Step::Flush => return true,
                Step::Ask(question) => {
                    let answer = self.handler.answer(question).await;
                    self.session.tick(clock.now());
                    self.session.answer(answer);
                }
                Step::Body(piece) => {
                    self.handler.body(piece).await;
                    self.session.body_taken(clock.now());
                }
                Step::Note(note) => self.handler.note(note),
                Step::Idle { until } if until.is_some_and(|until| until <= clock.now()) => {
                    if !self.output.is_empty() {
                        return true;
                    }
                    self.session.tick(clock.now());
                }
                Step::Idle { .. } => return false,
                Step::StartTls => self.close(CloseReason::Fault),
                Step::Close(reason) => self.close(reason),
            }
        }
        false
    }

    fn close(&mut self, reason: CloseReason) {
        self.handler.closed(&self.session, reason);
        self.end = Some(reason);
    }

    /// Feeds the output of the other side to the session.
    fn receive(&mut self, input: &[u8], clock: &dyn Clock) {
        if self.end.is_none() && !input.is_empty() {
            self.session.tick(clock.now());
            self.session.receive(input);
        }
    }
}

/// Passes the output of each session to the other one, until both have ended.
async fn connect<C: Handler, S: Handler>(
    client: &mut Side<C>,
    server: &mut Side<S>,
    clock: &dyn Clock,
) {
    client.session.tick(clock.now());
    server.session.tick(clock.now());
    loop {
        let continues = client.advance(clock).await | server.advance(clock).await;
        let (to_server, to_client) = (
            std::mem::take(&mut client.output),
            std::mem::take(&mut server.output),
        );
        if to_server.is_empty() && to_client.is_empty() && !continues {
            break;
        }
        server.receive(&to_server, clock);
        client.receive(&to_client, clock);
    }
    // One session may still wait for the other, which has ended.
    client.session.peer_closed();
    client.advance(clock).await;
    server.session.peer_closed();
    server.advance(clock).await;
}
