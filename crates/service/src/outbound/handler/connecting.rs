//! Connects a handler with one server after the other, until one takes the first message.

use std::collections::VecDeque;

use cassmail_mail::{EnhancedStatus, EntryId, RecipientResult, RemoteReply, TlsNeed};
use cassmail_smtp::client::{Limits, Login, Options, Session, Stage, TlsUse};
use cassmail_telemetry::Protection;
use cassmail_wire::{CloseReason, ConnectionEnd, ConnectionRequest};

use super::OutboundHandler;
use crate::outbound::Outbound;
use crate::outbound::batch::Batch;
use crate::outbound::route::{Host, HostKind, source};
use crate::outbound::smarthost_login::SmarthostLogin;
use crate::outbound::tls_rule::{RuleSource, unprotected};

/// One attempt has at most this many connections on which no message could be sent.
const USELESS_SESSIONS: usize = 2;

/// The code of a server that never accepts mail (RFC 7504 3).
const NO_MAIL_HOST: u16 = 521;

impl OutboundHandler {
    /// Requests a connection to the first of these servers.
    pub(in crate::outbound) async fn connect(mut self, hosts: VecDeque<Host>) {
        self.others = hosts;
        let last = RemoteReply::missing(EnhancedStatus::new(4, 4, 1), "no server");
        self.connect_next(last).await;
    }

    /// Requests a connection to the next server. If there is none, the attempt has failed for this
    /// reason.
    async fn connect_next(mut self, mut failure: RemoteReply) {
        while self.useless_sessions < USELESS_SESSIONS {
            let Some(host) = self.others.pop_front() else {
                break;
            };
            match login(&host) {
                Ok(login) => return self.request(host, login),
                Err(reason) => {
                    failure = RemoteReply::missing(EnhancedStatus::new(4, 3, 0), &reason);
                }
            }
        }
        if let Some(batch) = self.next.take() {
            let results = batch.all(|| failed(&failure));
            self.settle(batch, results).await;
        }
        self.outbound.close(self.id);
    }

    fn request(mut self, mut host: Host, login: Option<Login>) {
        let outbound = self.outbound.clone();
        if outbound.needs_clear(&host) {
            host.tls.usage = TlsUse::Never;
        }
        let options = Options {
            hostname: outbound.options.hostname.clone(),
            tls: host.tls.usage,
            login,
            limits: Limits::default().at_most(outbound.options.smtp_timeout),
        };
        let (to, identity) = (host.address, host.identity());
        self.host = Some(host);
        let request = ConnectionRequest {
            to,
            from: source(&outbound.options.source_addresses, to),
            tls: identity,
            session: Session::new(options),
            handler: self,
        };
        // There is room, and the receiver lives as long as the sender.
        let _ = outbound.requests.try_send(request);
    }

    /// Records what the session has left open, and connects to the next server if no message could
    /// be sent to this one.
    pub(in crate::outbound) async fn ended(mut self, session: &Session, end: ConnectionEnd) {
        self.count_messages(session);
        self.count_tls(session, &end);
        if let Some(results) = session.unrecorded() {
            self.record(results).await;
        }
        if let Some(batch) = self.current.take() {
            // The session has ended in an impossible state.
            let reply = RemoteReply::missing(EnhancedStatus::new(4, 3, 0), "internal error");
            let results = batch.all(|| RecipientResult::Deferred(reply.clone()));
            self.settle(batch, results).await;
        }
        let Some(waiting) = self.next.as_ref().map(Batch::ids) else {
            return self.outbound.close(self.id);
        };
        if self.outbound.is_stopping()
            || matches!(end, ConnectionEnd::Closed(CloseReason::Stopped, _))
        {
            return self.leave(&waiting);
        }
        let reply = self.failure(session, end);
        self.connect_next(reply).await;
    }

    fn count_messages(&self, session: &Session) {
        let host = self.host.as_ref();
        let Some(host) = host.filter(|host| host.kind != HostKind::Local) else {
            return;
        };
        let is_secure = session.tls().is_some();
        let protection = match (host.tls.source, host.tls.usage) {
            (RuleSource::Dane, _) if is_secure => Protection::Dane,
            (RuleSource::MtaSts, _) if is_secure => Protection::MtaSts,
            _ if is_secure => Protection::Tls,
            (RuleSource::Opportunity, TlsUse::Never) => Protection::ClearAfterFailure,
            _ => Protection::Clear,
        };
        let metrics = &self.outbound.events.metrics;
        let counter = metrics.outbound_tls_total.of(protection);
        counter.inc_by(session.messages());
    }

    /// The entries stay in the queue, since this process ends.
    fn leave(&self, waiting: &[EntryId]) {
        for &id in waiting {
            self.outbound.finish(id);
        }
        self.outbound.close(self.id);
    }

    /// Why no message could be sent to the server. Notes what that says about it.
    fn failure(&mut self, session: &Session, end: ConnectionEnd) -> RemoteReply {
        let Some(host) = self.host.clone() else {
            return RemoteReply::missing(EnhancedStatus::new(4, 3, 0), "no server");
        };
        if let Some(reason) = self
            .tls_failure(session, &end)
            .filter(|_| host.tls.is_strict())
        {
            return self.distrust(&host, &reason);
        }
        let now = self.outbound.now();
        let mut state = self.outbound.state();
        let because = |subject, detail, reason: &str| {
            let reason = format!("{}: {reason}", host.label());
            RemoteReply::missing(EnhancedStatus::new(4, subject, detail), &reason)
        };
        match end {
            ConnectionEnd::NotConnected(cause, reason) => {
                let reply = because(4, 1, &reason);
                let failure = (cause, &reply);
                state.hosts.fail_to_connect(host.address, failure, now);
                reply
            }
            ConnectionEnd::TlsFailed(_, reason) => {
                let reply = because(7, 5, &reason);
                // Mail to such a server is better sent in clear than not at all.
                state.hosts.fail_tls(host.address, now);
                self.others.push_front(host);
                reply
            }
            ConnectionEnd::Closed(reason, _) => {
                self.useless_sessions += 1;
                let Some(failure) = session.failure() else {
                    return because(4, 2, reason.as_str());
                };
                let is_early = matches!(failure.stage, Stage::Greeting | Stage::Hello);
                if is_early && failure.reply.code().is_some_and(|code| code < 500) {
                    let flow = state.scheduler.flow(self.servers.provider);
                    flow.refuse(&failure.reply, now);
                } else {
                    state.hosts.fail(host.address, &failure.reply, now);
                }
                failure.reply.clone()
            }
        }
    }

    /// Why the server does not have the TLS that the next message may need; none if it has.
    fn tls_failure(&self, session: &Session, end: &ConnectionEnd) -> Option<String> {
        match end {
            ConnectionEnd::TlsFailed(_, reason) => Some(reason.clone()),
            _ if self.ignores_require_tls => {
                let reason = "it does not support REQUIRETLS, which the sender needs";
                Some(reason.to_owned())
            }
            ConnectionEnd::Closed(CloseReason::Quit, _) => {
                let failure = session.failure()?;
                let is_without_tls = failure.stage == Stage::StartTls;
                is_without_tls.then(|| match failure.reply.code() {
                    Some(_) => failure.reply.to_string(),
                    None => failure.reply.text().to_owned(),
                })
            }
            _ => None,
        }
    }

    /// Notes that a server does not have the TLS that the next message needs.
    fn distrust(&mut self, host: &Host, reason: &str) -> RemoteReply {
        let need = self.next.as_ref().map(Batch::tls_need).unwrap_or_default();
        let reply = |need, reason: &str| {
            let reason = format!("{}: {reason}", host.label());
            RemoteReply::missing(unprotected(need), &reason)
        };
        if std::mem::take(&mut self.ignores_require_tls) {
            return reply(need, reason);
        }
        self.useless_sessions += 1;
        let reason = host.tls.explain(reason);
        let (now, mut state) = (self.outbound.now(), self.outbound.state());
        let of_others = reply(TlsNeed::Usual, &reason);
        let hosts = &mut state.hosts;
        hosts.fail_to_prove(host.address, &host.name, &of_others, now);
        reply(need, &reason)
    }
}

impl Outbound {
    fn needs_clear(&self, host: &Host) -> bool {
        let state = self.state();
        let is_optional = host.tls.usage == TlsUse::IfOffered;
        is_optional && state.hosts.needs_clear(host.address, self.now())
    }
}

/// The result if no server took the connection. Only one that never accepts mail rejects the
/// message, or one without the TLS that its sender requires; other refusals are those of this
/// server, and may end.
fn failed(reply: &RemoteReply) -> RecipientResult {
    let is_final = match reply.code() {
        Some(code) => code == NO_MAIL_HOST,
        None => reply.is_permanent(),
    };
    if is_final {
        RecipientResult::Rejected(reply.clone())
    } else {
        RecipientResult::Deferred(reply.clone())
    }
}

/// The login for a configured server, or why there is none.
fn login(host: &Host) -> Result<Option<Login>, String> {
    let HostKind::Configured(server) = &host.kind else {
        return Ok(None);
    };
    let login = server.login.as_ref().map(SmarthostLogin::begin);
    login.transpose()
}
