//! Tests whether a smarthost asks for the client certificate and accepts it, for `outbound check`.

use std::future::ready;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::Domain;
use cassmail_smtp::client::{Answer, Limits, Note, Options, Question, Session};
use cassmail_wire::{CloseReason, ConnectionEnd, ConnectionRequest, Handler};

use crate::options::OutboundOptions;
use crate::route::host::{Host, source_address};

/// A session that ends after TLS and EHLO, without a login or a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateProbe {
    host: Host,
    hostname: Domain,
    from: Option<IpAddr>,
}

impl CertificateProbe {
    /// Maximum time for each step: an administrator waits for the result.
    pub const TIMEOUT: Duration = Duration::from_secs(10);

    /// The probe for a host; `None` if no client certificate is configured for the host.
    pub(crate) fn of(host: &Host, options: &OutboundOptions) -> Option<Self> {
        host.client_certificate().map(|_| Self {
            host: host.clone(),
            hostname: options.hostname.clone(),
            from: source_address(&options.source_addresses, host.address),
        })
    }

    /// The connection to open.
    pub fn into_request(self) -> ConnectionRequest<Session, Self> {
        ConnectionRequest {
            to: self.host.address,
            from: self.from,
            tls: self.host.identity(),
            session: Session::new(Options {
                hostname: self.hostname.clone(),
                tls: self.host.tls.usage,
                login: None,
                limits: Limits::default().capped_at(Self::TIMEOUT),
            }),
            handler: self,
        }
    }

    /// Whether the server has asked for the certificate, or why the session has failed.
    pub fn result(session: &Session, end: ConnectionEnd) -> Result<bool, String> {
        match (end, session.failure(), session.tls()) {
            (ConnectionEnd::NotConnected(_, reason) | ConnectionEnd::TlsFailed(_, reason), ..) => {
                Err(reason)
            }
            (_, Some(failure), _) => Err(failure.reply.to_string()),
            (ConnectionEnd::Closed(CloseReason::Quit, _), _, Some(tls)) => {
                Ok(tls.is_certificate_requested)
            }
            _ => Err("connection lost".to_owned()),
        }
    }
}

impl Handler for CertificateProbe {
    type Session = Session;

    fn answer(&mut self, _: Question) -> impl Future<Output = Answer> + Send {
        ready(Answer::Next(None))
    }

    async fn body(&mut self, _: Bytes) {}

    fn note(&mut self, _: Note) {}

    fn closed(&mut self, _: &Session, _: CloseReason) {}
}
