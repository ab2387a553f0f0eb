//! Decides which events of sessions say whether mail flows. Junk of strangers does not.

use cassmail_mail::RejectReason;
use cassmail_smtp::Verb;
use cassmail_telemetry::{FlowFailure, FlowVerdict, InboundPart, Protocol, chain};
use cassmail_wire::Peer;

use super::{Event, Events};
use crate::login::LoginFailure;
use crate::smtp::Transaction;

/// Refusals of users that a wrong setting can cause for all of them.
const OF_SETTINGS: [RejectReason; 3] = [
    RejectReason::NotYours,
    RejectReason::TooMany,
    RejectReason::Filter,
];

impl Events {
    /// Notes an event for the status.
    pub(super) fn note_flow(&self, peer: &Peer, event: &Event<'_>) {
        let (metrics, now) = (&self.metrics, || self.clock.wall().as_secs());
        let failure = |reason: String| FlowFailure {
            reason,
            is_general: false,
        };
        let fetch_failed = |reason| metrics.fetching.fail(peer.session, now(), failure(reason));
        let is_pop3 = self.protocol == Protocol::Pop3;
        match event {
            // Mail of users ends an alarm, but does not show that other servers get through.
            Event::MessageStored { message, .. }
                if message.user.is_none()
                    || matches!(metrics.receiving.verdict(now()), FlowVerdict::Failing(_)) =>
            {
                metrics.receiving.succeed(message.message, now());
            }
            Event::SmtpRefused(note, transaction) => {
                let reply = &note.reply;
                // A stranger can send a message whose scan fails while the filter works.
                let is_up = |part| metrics.inbound_failing.of(part).get() == 0;
                let is_of_message = reply.reason() == RejectReason::Filter
                    && is_up(InboundPart::Filter)
                    && is_up(InboundPart::VirusScanner);
                if reply.is_server_error()
                    && !is_of_message
                    && matches!(note.verb, Verb::Mail | Verb::Rcpt | Verb::Data | Verb::Bdat)
                {
                    let case = (peer.session, transaction.map(|open| open.id));
                    metrics
                        .receiving
                        .fail(case, now(), failure(reply.to_string()));
                } else if let Some(user) = transaction.and_then(Transaction::user)
                    && OF_SETTINGS.contains(&reply.reason())
                {
                    metrics
                        .sending
                        .fail(user, now(), failure(reply.to_string()));
                }
            }
            Event::Pop3Closed(.., Some(_)) => metrics.fetching.succeed(peer.session, now()),
            Event::StoreFailed(_, error) | Event::MessagesRemoved(.., Err(error)) if is_pop3 => {
                fetch_failed(chain(*error).to_string());
            }
            Event::LoginFailed(_, LoginFailure::Fault(error)) if is_pop3 => {
                fetch_failed(chain(&**error).to_string());
            }
            _ => {}
        }
    }
}
