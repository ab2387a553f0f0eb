//! Connects to one host after the other: tries the next MX until the attempt is over.

use cassmail_mail::{EnhancedStatus, RemoteReply, TlsNeed};
use cassmail_smtp::client::{Limits, Login, Options, Session, Stage, TlsUse};
use cassmail_telemetry::Protection;
use cassmail_wire::{CloseReason, ConnectionEnd, ConnectionRequest, TlsFailure};

use super::{Ending, OutboundHandler};
use crate::deliver::open_attempt::OpenAttempt;
use crate::events::{host_skipped, tls_failed};
use crate::route::host::{Host, HostKind, source_address};
use crate::route::tls_rule::{RuleSource, unprotected};
use crate::smarthost_login::SmarthostLogin;

impl OutboundHandler {
    /// Requests a connection to the next MX or smarthost address. If there is none, finishes the
    /// attempt.
    pub(crate) async fn connect_next(mut self) {
        while let Some(position) = self.next_host() {
            if let Some(reply) = self.attempt.as_ref().and_then(OpenAttempt::current_refusal) {
                host_skipped(&self.label(), reply);
            }
            self.go_to(position);
            let Some(unconnected) = self.request() else {
                return;
            };
            self = unconnected;
        }
        self.finish_attempt().await;
        self.outbound.close(self.id);
    }

    /// Requests a connection to the current host. Returns the handler if that is not possible.
    fn request(mut self) -> Option<Self> {
        let (Some(host), Some(attempt)) = (&self.session.host, &self.attempt) else {
            return Some(self);
        };
        let login = match login(host) {
            Ok(login) => login,
            Err(reason) => {
                let reply = RemoteReply::missing(EnhancedStatus::new(4, 3, 0), &reason);
                self.refuse_all(Stage::Login, &reply);
                return Some(self);
            }
        };
        let outbound = self.outbound.clone();
        let activity = format!("waiting for an answer of {}", host.label());
        outbound.set_activity(self.id, &attempt.batch, activity);
        let options = Options {
            hostname: outbound.options.hostname.clone(),
            tls: host.tls.usage,
            login,
            limits: Limits::default().capped_at(outbound.options.smtp_timeout),
        };
        let request = ConnectionRequest {
            to: host.address,
            from: source_address(&outbound.options.source_addresses, host.address),
            tls: host.identity(),
            session: Session::new(options),
            handler: self,
        };
        // Cannot fail: the channel has room for every connection, and `Outbound` owns its receiver.
        let _ = outbound.requests.try_send(request);
        None
    }

    /// Records what the session has left open, and continues the attempt if it is not over.
    pub(crate) async fn ended(mut self, session: &Session, end: ConnectionEnd) {
        self.count_messages(session);
        self.count_tls(session, &end);
        if let Some(outcomes) = session.unrecorded() {
            self.record(outcomes).await;
        }
        if self.session.transaction.take().is_some() {
            // The session has ended in an impossible state.
            let reply = RemoteReply::missing(EnhancedStatus::new(4, 3, 0), "internal error");
            self.refuse_all(Stage::Text, &reply);
        }
        let is_stopped = self.outbound.is_stopping()
            || matches!(end, ConnectionEnd::Closed(CloseReason::Stopped, _));
        if is_stopped || self.attempt.is_none() {
            return self.leave().await;
        }
        if self.session.transactions == 0 && self.has_recipients() {
            self.judge_failed_session(session, end);
        }
        if matches!(
            self.session.ending,
            Some(Ending::Reconnect | Ending::ReconnectInClear)
        ) {
            let Some(unconnected) = self.reconnect() else {
                return;
            };
            self = unconnected;
        }
        if self.attempt.as_ref().is_some_and(OpenAttempt::has_refusals) {
            self.connect_next().await;
        } else {
            // Servers close used connections at any time. That is no failed attempt.
            self.leave().await;
        }
    }

    /// Finishes the attempt and frees the connection slot. Entries that no host has refused wait
    /// for another connection.
    async fn leave(mut self) {
        self.finish_attempt().await;
        self.outbound.close(self.id);
    }

    /// Requests a new connection to the current host, in clear if its TLS has failed.
    fn reconnect(mut self) -> Option<Self> {
        let is_tls_fallback = self.session.facts.is_tls_fallback
            || self.session.ending == Some(Ending::ReconnectInClear);
        self.begin_session(self.session.position, self.session.facts.is_backup);
        if let Some(host) = self.session.host.as_mut().filter(|_| is_tls_fallback) {
            host.tls.usage = TlsUse::Never;
            self.session.facts.is_tls_fallback = true;
            self.session.is_for_one_attempt = true;
        }
        self.request()
    }

    fn count_messages(&self, session: &Session) {
        let host = self.session.host.as_ref();
        let Some(host) = host.filter(|host| host.kind != HostKind::Local) else {
            return;
        };
        let is_secure = session.tls().is_some();
        let protection = match host.tls.source {
            RuleSource::Dane if is_secure => Protection::Dane,
            RuleSource::MtaSts if is_secure => Protection::MtaSts,
            _ if is_secure => Protection::Tls,
            _ if self.session.facts.is_tls_fallback => Protection::ClearAfterFailure,
            _ => Protection::Clear,
        };
        let metrics = &self.outbound.events.metrics;
        let counter = metrics.outbound_tls_total.of(protection);
        counter.inc_by(session.messages());
    }

    /// Records as a refusal why a session has ended before its first transaction.
    fn judge_failed_session(&mut self, session: &Session, end: ConnectionEnd) {
        let Some(host) = self.session.host.clone() else {
            return;
        };
        if let Some(reason) = tls_failure(session, &end) {
            return self.judge_failed_tls(&host, &end, &reason);
        }
        let because = |detail, reason: &str| {
            let reason = format!("{}: {reason}", host.label());
            RemoteReply::missing(EnhancedStatus::new(4, 4, detail), &reason)
        };
        match (end, session.failure()) {
            (ConnectionEnd::NotConnected(cause, reason), _) => {
                let reply = because(1, &reason);
                self.refuse_all(Stage::Connect, &reply);
                let (now, mut state) = (self.outbound.now(), self.outbound.state());
                state
                    .hosts
                    .fail_to_connect(host.address, (cause, &reply), now);
            }
            (_, Some(failure)) => {
                let pause = self.refuse_all(failure.stage, &failure.reply);
                self.pause(pause, &failure.reply);
            }
            (_, None) => {
                let reply = because(2, "the connection ended before the first message");
                self.refuse_all(Stage::Hello, &reply);
            }
        }
    }

    /// Handles a TLS failure before the first transaction. The host is paused only if TLS is
    /// required.
    fn judge_failed_tls(&mut self, host: &Host, end: &ConnectionEnd, reason: &str) {
        let Some(batch) = self.attempt.as_ref().map(|attempt| &attempt.batch) else {
            return;
        };
        let need = match end {
            // The administrator can fix this, so mail with REQUIRETLS waits, too.
            ConnectionEnd::TlsFailed(TlsFailure::ClientCertificate, _) => TlsNeed::Usual,
            _ => batch.tls_need(),
        };
        let reply = |need, reason: &str| {
            let reason = format!("{}: {reason}", host.label());
            RemoteReply::missing(unprotected(need), &reason)
        };
        if let Some(name) = host.required_tls_name() {
            let reason = host.tls.explain(reason);
            self.refuse_all(Stage::StartTls, &reply(need, &reason));
            let (now, mut state) = (self.outbound.now(), self.outbound.state());
            let of_others = reply(TlsNeed::Usual, &reason);
            return state.hosts.fail_tls(host.address, &name, &of_others, now);
        }
        let falls_back = self.may_send_in_clear();
        tls_failed(&host.label(), reason, falls_back);
        if falls_back {
            self.session.ending = Some(Ending::ReconnectInClear);
        } else {
            self.refuse_all(
                Stage::StartTls,
                &reply(need, &format!("TLS failed: {reason}")),
            );
        }
    }
}

/// Why TLS has not worked in a session; none if the session has failed for another reason.
fn tls_failure(session: &Session, end: &ConnectionEnd) -> Option<String> {
    if let ConnectionEnd::TlsFailed(_, reason) = end {
        return Some(reason.clone());
    }
    let failure = session.failure()?;
    let has_quit = matches!(end, ConnectionEnd::Closed(CloseReason::Quit, _));
    match (failure.stage, failure.reply.code()) {
        (Stage::StartTls, Some(_)) if has_quit => Some(failure.reply.to_string()),
        (Stage::StartTls, None) => Some(failure.reply.text().to_owned()),
        // Some servers and firewalls break only after the handshake.
        (Stage::Hello, None) if session.tls().is_some() => Some(failure.reply.text().to_owned()),
        _ => None,
    }
}

/// The login for a smarthost, or why it cannot be made; none if the host needs no login.
fn login(host: &Host) -> Result<Option<Login>, String> {
    let HostKind::Configured(server) = &host.kind else {
        return Ok(None);
    };
    let login = server.login.as_ref().map(SmarthostLogin::begin);
    login.transpose()
}
