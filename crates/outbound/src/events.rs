//! Counts, logs and traces the events of mail to other servers.

use std::sync::Arc;

use cassmail_dns::ProofError;
use cassmail_mail::{Address, Domain, MessageId, RecipientResult, RemoteReply, recipient_list};
use cassmail_smtp::client::Note;
use cassmail_store::StoreError;
use cassmail_store::queue::{Attempt, QueueEntry};
use cassmail_store::sets::HeldSender;
use cassmail_store::traces::{EventKind, RemoteAttempt, SenderNotice};
use cassmail_telemetry::{DeliveryResult, Metrics, chain, event as name};

use crate::context::TraceSink;
use crate::deliver::outcome::Results;
use crate::enqueue::return_address::original_sender;
use crate::queue::retry::released_at;
use crate::route::mta_sts::error::FetchError;
use crate::tls_reports::{ReportError, ReportUri};

/// The metrics and the message trace that events go to.
pub(crate) struct OutboundEvents {
    pub(crate) metrics: Arc<Metrics>,
    /// None if no message trace is kept.
    pub(crate) trace: Option<TraceSink>,
}

/// The kinds of delivery results.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResultKind {
    /// The other server has the message.
    Sent,
    /// The attempt has failed temporarily.
    Deferred,
    /// The message has failed permanently.
    Failed,
}

impl OutboundEvents {
    /// Counts the results of an attempt, as the other server gave them. An empty `server` means
    /// that none was asked; then only permanent failures are counted.
    pub(crate) fn count_results(&self, results: &Results, server: &str) {
        for (_, result) in results {
            let outcome = match result {
                RecipientResult::Deferred(_) if server.is_empty() => continue,
                RecipientResult::Sent(_) => DeliveryResult::Sent,
                RecipientResult::Rejected(_) => DeliveryResult::Rejected,
                RecipientResult::Deferred(_) => DeliveryResult::Deferred,
                RecipientResult::Unanswered(_) => {
                    self.metrics.outbound_unanswered_total.inc();
                    DeliveryResult::Deferred
                }
            };
            self.metrics.outbound_attempts_total.of(outcome).inc();
        }
    }

    /// Logs and traces a finished attempt, once for each distinct reply.
    pub(crate) fn attempted(&self, entry: &QueueEntry, attempt: &Attempt, is_open: bool) {
        let mut groups: Vec<(ResultKind, &RemoteReply, Vec<Address>)> = Vec::new();
        for (to, result) in &attempt.results {
            let (kind, reply) = split(result);
            let same = groups
                .iter_mut()
                .find(|group| (group.0, group.1) == (kind, reply));
            match same {
                Some((.., recipients)) => recipients.push(to.clone()),
                None => groups.push((kind, reply, vec![to.clone()])),
            }
        }
        for (kind, reply, recipients) in groups {
            if kind == ResultKind::Sent {
                let took = attempt.at.since(released_at(entry));
                self.metrics.outbound_duration_seconds.observe(took);
            }
            log(kind, entry, attempt, reply, &recipients);
            let next_at = (is_open && kind == ResultKind::Deferred).then_some(attempt.due);
            self.record(|| {
                let of = Box::new(RemoteAttempt {
                    server: attempt.server.clone(),
                    next_at,
                    ..traced(entry, recipients, reply.to_string())
                });
                match kind {
                    ResultKind::Sent => EventKind::Sent(of),
                    ResultKind::Deferred => EventKind::Deferred(of),
                    ResultKind::Failed => EventKind::Failed(of),
                }
            });
        }
    }

    /// Logs and traces that a DSN about these recipients was stored for the sender.
    pub(crate) fn notified(
        &self,
        entry: &QueueEntry,
        report: MessageId,
        recipients: &[(Address, RemoteReply)],
    ) {
        let recipients = recipients.iter().map(|(to, _)| to);
        tracing::info!(
            event = name::OUTBOUND_NOTIFIED, message.id = %entry.id.message,
            mail.from = %entry.reverse_path,
            mail.to = %recipient_list(recipients.clone().map(Some)),
            report.id = %report
        );
        self.record(|| {
            EventKind::Notified(Box::new(SenderNotice {
                message: entry.id.message,
                report,
                reverse_path: entry.reverse_path.clone(),
                recipients: recipients.cloned().collect(),
                is_vacation: false,
            }))
        });
    }

    /// Logs and traces that an undeliverable forwarded message was stored for a postmaster, under
    /// the ID `copy`.
    pub(crate) fn given_to_postmaster(
        &self,
        entry: &QueueEntry,
        copy: MessageId,
        failed: &[(Address, RemoteReply)],
    ) {
        tracing::info!(
            event = name::OUTBOUND_KEPT, message.id = %entry.id.message, copy.id = %copy,
            mail.to = %recipient_list(failed.iter().map(|(to, _)| Some(to))),
            "forwarded message not accepted, the postmaster gets it"
        );
        self.record_end(entry, failed, &format!("the postmaster has it as {copy}"));
    }

    /// Counts, logs and traces a failed message for which no one can get a DSN.
    pub(crate) fn given_up(&self, entry: &QueueEntry, failed: &[(Address, RemoteReply)]) {
        self.metrics.outbound_given_up_total.inc();
        let reason = "given up, since there is no sender to report it to";
        tracing::warn!(
            event = name::OUTBOUND_GIVEN_UP, message.id = %entry.id.message,
            mail.from = %entry.reverse_path,
            mail.to = %recipient_list(failed.iter().map(|(to, _)| Some(to))), "message {reason}"
        );
        self.record_end(entry, failed, reason);
    }

    /// Traces what has become of a failed message that got no DSN.
    fn record_end(&self, entry: &QueueEntry, failed: &[(Address, RemoteReply)], end: &str) {
        self.record(|| {
            let recipients = failed.iter().map(|(to, _)| to.clone()).collect();
            EventKind::Failed(Box::new(traced(entry, recipients, end.to_owned())))
        });
    }

    /// Sets the gauge that says that no other server can be reached, and logs each change.
    pub(crate) fn unreachable(&self, is_unreachable: bool) {
        let before = self
            .metrics
            .outbound_unreachable
            .set(i64::from(is_unreachable));
        if is_unreachable && before == 0 {
            tracing::error!(
                event = name::OUTBOUND_UNREACHABLE,
                "no other server can be reached on port 25, mail waits; ask your provider to open \
                 the port, or use a smarthost (outbound.smarthost)"
            );
        } else if !is_unreachable && before == 1 {
            tracing::info!(
                event = name::OUTBOUND_UNREACHABLE,
                "other servers can be reached again"
            );
        }
    }

    /// Logs that DANE is now on or off, which depends on whether the name server validates DNSSEC.
    pub(crate) fn dane_changed(&self, dnssec: Result<(), ProofError>) {
        self.metrics.outbound_dane.set(i64::from(dnssec.is_ok()));
        match dnssec {
            Ok(()) => tracing::info!(event = name::OUTBOUND_DANE, "DANE is on"),
            Err(reason) => tracing::info!(
                event = name::OUTBOUND_DANE, %reason,
                "DANE is off, mail to domains that use it is less protected; it needs a name \
                 server on this machine that validates DNSSEC"
            ),
        }
    }

    fn record(&self, kind: impl FnOnce() -> EventKind) {
        if let Some(trace) = &self.trace {
            trace(kind());
        }
    }
}

/// Logs that an account may not send any more.
pub(crate) fn sender_held(held: &HeldSender) {
    tracing::error!(
        event = name::OUTBOUND_SENDER_HELD, mail.user = %held.address, reason = held.reason,
        "mail of this account is held, its password was probably stolen; change it, then: cassmail \
         queue senders --release {}", held.address
    );
}

/// Logs that the queue could not be read or changed.
pub(crate) fn queue_failed(error: &StoreError) {
    tracing::warn!(event = name::OUTBOUND_QUEUE_FAILED, error = %chain(error));
}

/// Logs that the MTA-STS policy of a domain cannot be fetched. `is_known` says whether an earlier
/// policy is still valid.
pub(crate) fn sts_policy_failed(domain: &Domain, error: &FetchError, is_known: bool) {
    let text = if is_known {
        "MTA-STS policy not renewed, the known one stays in force"
    } else {
        "MTA-STS policy not fetched, mail to this domain is sent without it"
    };
    tracing::info!(event = name::OUTBOUND_POLICY_FAILED, %domain, error = %chain(error), "{text}");
}

/// Logs that the TLS report for a domain was posted, or queued as mail.
pub(crate) fn tls_report_sent(domain: &Domain, to: &ReportUri) {
    tracing::info!(event = name::OUTBOUND_TLS_REPORT, %domain, %to, "TLS report sent");
}

/// Logs that the TLS report for a domain could not be sent.
pub(crate) fn tls_report_failed(domain: &Domain, error: &ReportError) {
    tracing::info!(
        event = name::OUTBOUND_TLS_REPORT, %domain, error = %chain(error),
        "TLS report not sent, will try again until the end of the day"
    );
}

/// Logs an unusual event of an SMTP client session.
pub(crate) fn connection_note(server: &str, note: &Note) {
    tracing::info!(event = name::OUTBOUND_CONNECTION, server, note = %note);
}

/// Logs that a host has not accepted a message, and that the next MX is tried.
pub(crate) fn host_skipped(server: &str, reply: &RemoteReply) {
    tracing::info!(event = name::OUTBOUND_CONNECTION, server, %reply, "the next host is tried");
}

/// Logs that opportunistic TLS with a host has failed.
pub(crate) fn tls_failed(server: &str, reason: &str, falls_back: bool) {
    let text = if falls_back {
        "TLS failed, the message is sent in clear"
    } else {
        "TLS failed, the message waits and is sent in clear if it fails again"
    };
    tracing::warn!(event = name::OUTBOUND_CONNECTION, server, reason, "{text}");
}

/// The record of a result that no server has given.
fn traced(entry: &QueueEntry, recipients: Vec<Address>, reply: String) -> RemoteAttempt {
    RemoteAttempt {
        message: entry.id.message,
        reverse_path: entry.reverse_path.clone(),
        recipients,
        server: String::new(),
        reply,
        next_at: None,
        alias: entry.forward().map(|forward| forward.alias.clone()),
        original_sender: original_sender(entry),
    }
}

/// The kind of a result, and its reply.
pub(crate) fn split(result: &RecipientResult) -> (ResultKind, &RemoteReply) {
    match result {
        RecipientResult::Sent(sent) => (ResultKind::Sent, sent.reply()),
        RecipientResult::Deferred(reply) | RecipientResult::Unanswered(reply) => {
            (ResultKind::Deferred, reply)
        }
        RecipientResult::Rejected(reply) => (ResultKind::Failed, reply),
    }
}

fn log(
    kind: ResultKind,
    entry: &QueueEntry,
    attempt: &Attempt,
    reply: &RemoteReply,
    recipients: &[Address],
) {
    let event = match kind {
        ResultKind::Sent => name::OUTBOUND_SENT,
        ResultKind::Deferred => name::OUTBOUND_DEFERRED,
        ResultKind::Failed => name::OUTBOUND_FAILED,
    };
    tracing::info!(
        event, message.id = %entry.id.message, mail.from = %entry.reverse_path,
        mail.to = %recipient_list(recipients.iter().map(Some)), attempt = attempt.number,
        server = attempt.server, reply = %reply
    );
}
