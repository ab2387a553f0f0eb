//! Connects client sessions with the scripted servers in memory, in place of `cassmail-net`.

use std::mem::take;
use std::sync::Arc;

use cassmail_mail::Clock as _;
use cassmail_outbound::{Outbound, OutboundHandler};
use cassmail_sending_cases::{Host, Next, Reach, Servers, Session as ServerSession, all_hosts};
use cassmail_smtp::client::Session;
use cassmail_wire::{
    CertificateCheck, ConnectFailure, ConnectionEnd, ConnectionRequest, ConnectionRequests as _,
    Handler as _, ProtocolSession as _, Step, TlsFailure,
};

use super::SMTP_TIMEOUT;
use crate::node::{StillClock, tls};

type Request = ConnectionRequest<Session, OutboundHandler>;

/// Opens the connections that are requested, each in a task of its own.
pub(super) async fn connect(
    outbound: Arc<Outbound>,
    servers: Arc<Servers>,
    clock: Arc<StillClock>,
) {
    while let Some(mut request) = outbound.next().await {
        let (outbound, servers, clock) = (outbound.clone(), servers.clone(), clock.clone());
        tokio::spawn(async move {
            let end = run(&mut request, &servers, &clock).await;
            outbound.ended(request.session, request.handler, end).await;
        });
    }
}

async fn run(request: &mut Request, servers: &Arc<Servers>, clock: &StillClock) -> ConnectionEnd {
    let host = all_hosts().find(|host| host.address == request.to.ip());
    let host = host.expect("the DNS names only scripted hosts");
    let failure = match host.reach {
        Reach::Listens => return drive(request, host, servers.accept(host), clock).await,
        Reach::Refuses => ConnectFailure::Refused,
        Reach::Silent => {
            clock.sleep(SMTP_TIMEOUT).await;
            ConnectFailure::TimedOut
        }
        Reach::NoRoute | Reach::NoAddress | Reach::LookupFails => ConnectFailure::NoRoute,
    };
    ConnectionEnd::NotConnected(failure, format!("{failure:?}"))
}

/// Drives an open connection until it ends.
async fn drive(
    request: &mut Request,
    host: &Host,
    mut server: ServerSession,
    clock: &StillClock,
) -> ConnectionEnd {
    let (session, handler) = (&mut request.session, &mut request.handler);
    let mut output = Vec::new();
    session.tick(clock.now());
    loop {
        let step = session.next(&mut output);
        if !output.is_empty() {
            server.receive(&take(&mut output));
        }
        match step {
            Step::Flush => {}
            Step::Body(_) => panic!("a client receives no message"),
            Step::Note(note) => handler.note(note),
            Step::Ask(question) => {
                let answer = handler.answer(question).await;
                session.tick(clock.now());
                session.answer(answer);
            }
            Step::StartTls => {
                let is_trusted =
                    host.is_certified || request.tls.certificate == CertificateCheck::None;
                match handshake(&mut server, is_trusted, clock).await {
                    Ok(()) => session.tls_started(tls()),
                    Err(failure) => {
                        break ConnectionEnd::TlsFailed(failure, format!("{failure:?}"));
                    }
                }
            }
            Step::Idle { until } => {
                let input = server.take_output();
                if !input.is_empty() {
                    session.tick(clock.now());
                    session.receive(&input);
                } else if server.next() == Next::Close {
                    session.peer_closed();
                } else {
                    let until = until.expect("no question is open");
                    clock.sleep(until.since(clock.now())).await;
                    session.tick(clock.now());
                }
            }
            Step::Close(reason) => break ConnectionEnd::Closed(reason, None),
        }
    }
}

/// The result of a TLS handshake with a server whose certificate the client trusts or not.
async fn handshake(
    server: &mut ServerSession,
    is_trusted: bool,
    clock: &StillClock,
) -> Result<(), TlsFailure> {
    if server.next() == Next::StartTls {
        server.tls_started();
        return is_trusted.then_some(()).ok_or(TlsFailure::OtherCertificate);
    }
    server.receive(b"ClientHello");
    if server.next() == Next::Receive {
        clock.sleep(SMTP_TIMEOUT).await;
    }
    Err(TlsFailure::Handshake)
}
