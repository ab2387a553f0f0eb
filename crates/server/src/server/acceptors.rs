//! Accepts the connections of a listener: creates the protocol session and its handler.

use std::sync::Arc;

use arc_swap::ArcSwap;
use cassmail_imap_service::{ImapHandler, ImapService};
use cassmail_net::{Event, Observer};
use cassmail_service::{Pop3Handler, Pop3Service, SmtpHandler, SmtpService};
use cassmail_smtp::Reply;
use cassmail_smtp::server::Role;
use cassmail_telemetry::{Limit, Metrics, Protocol};
use cassmail_wire::sasl::ScramOffer;
use cassmail_wire::{Acceptor, CloseReason, ConnectionRefusal, Peer};

/// Accepts SMTP clients.
pub(crate) struct SmtpAcceptor {
    pub(crate) smtp: Arc<SmtpService>,
    /// The options of new sessions; a reload replaces them.
    pub(crate) options: ArcSwap<cassmail_smtp::server::Options>,
}

impl Acceptor for SmtpAcceptor {
    type Session = cassmail_smtp::server::Session;
    type Handler = SmtpHandler;

    fn accept(&self, mut peer: Peer) -> (Self::Session, SmtpHandler) {
        let options = self.options.load_full();
        if options.role == Role::Lmtp {
            // All mail from one relay comes from the same address, so limits per source do not
            // apply.
            peer.source = peer.source.exempted();
        }
        let future_release = match options.role {
            Role::Submission => self.smtp.future_release(),
            Role::Mx | Role::Lmtp => None,
        };
        let role = options.role;
        let mut session = cassmail_smtp::server::Session::new(options, &peer);
        if let Some(offer) = future_release {
            session.offer_future_release(offer);
        }
        let handler = self.smtp.handler(peer);
        match role {
            Role::Mx => (session, handler.with_relay_networks().with_sender_checks()),
            Role::Submission | Role::Lmtp => (session, handler),
        }
    }

    fn refuse(&self, why: ConnectionRefusal) -> Vec<u8> {
        let mut reply = Vec::new();
        Reply::connection_refused(why).encode(&mut reply);
        reply
    }
}

/// Accepts POP3 clients.
pub(crate) struct Pop3Acceptor {
    pub(crate) pop3: Arc<Pop3Service>,
    /// The options of new sessions; a reload replaces them.
    pub(crate) options: ArcSwap<cassmail_pop3::Options>,
}

impl Acceptor for Pop3Acceptor {
    type Session = cassmail_pop3::Session;
    type Handler = Pop3Handler;

    fn accept(&self, peer: Peer) -> (Self::Session, Pop3Handler) {
        let mut options = self.options.load_full();
        if !self.pop3.can_offer_scram() {
            Arc::make_mut(&mut options).sasl.scram = ScramOffer::Absent;
        }
        let session = cassmail_pop3::Session::new(options, &peer);
        (session, self.pop3.handler(peer))
    }

    fn refuse(&self, why: ConnectionRefusal) -> Vec<u8> {
        cassmail_pop3::connection_refused(why)
    }
}

/// Accepts IMAP clients.
pub(crate) struct ImapAcceptor {
    pub(crate) imap: Arc<ImapService>,
    /// The options of new sessions; a reload replaces them.
    pub(crate) options: ArcSwap<cassmail_imap::Options>,
}

impl Acceptor for ImapAcceptor {
    type Session = cassmail_imap::Session;
    type Handler = ImapHandler;

    fn accept(&self, peer: Peer) -> (Self::Session, ImapHandler) {
        let mut options = self.options.load_full();
        if !self.imap.can_offer_scram() {
            Arc::make_mut(&mut options).sasl.scram = ScramOffer::Absent;
        }
        let session = cassmail_imap::Session::new(options, &peer);
        (session, self.imap.handler(peer))
    }

    fn refuse(&self, why: ConnectionRefusal) -> Vec<u8> {
        cassmail_imap::connection_refused(why)
    }
}

/// Counts the events of the listeners of one protocol.
pub(crate) struct MetricsObserver {
    pub(crate) protocol: Protocol,
    pub(crate) metrics: Arc<Metrics>,
}

impl Observer for MetricsObserver {
    fn observe(&self, event: Event) {
        match event {
            Event::Opened => self.metrics.session_opened(self.protocol),
            Event::Closed { reason, .. } => {
                self.metrics.session_closed(self.protocol);
                match reason {
                    Some(CloseReason::TlsFailed) => self.metrics.tls_failed(),
                    Some(CloseReason::SlowReader) => self.metrics.limited(Limit::SlowReader),
                    _ => {}
                }
            }
            Event::Refused(_) => self.metrics.turned_away(),
            Event::Limited(limit) => self.metrics.limited(limit),
            Event::CertificateRefused(reason) => {
                self.metrics.tls_client_refusals_total.of(reason).inc();
            }
            // A panic is counted by the hook that logs it.
            Event::TlsStarted(_) | Event::Panicked | Event::AcceptFailed => {}
        }
    }
}
