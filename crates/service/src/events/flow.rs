//! Tells the status whether receiving, sending and fetching work, from the events of sessions.
//! Neither junk from strangers nor what one user has caused counts as a failure.

use cassmail_mail::RejectReason;
use cassmail_smtp::Verb;
use cassmail_smtp::server::Note;
use cassmail_store::traces::AcceptedMessage;
use cassmail_telemetry::{FlowFailure, FlowVerdict, InboundPart, chain};
use cassmail_wire::Peer;

use super::{Event, Events};
use crate::login::LoginFailure;
use crate::smtp::Transaction;

impl Events {
    /// Notes an event for the status.
    pub(super) fn note_flow(&self, peer: &Peer, event: &Event<'_>) {
        let metrics = &self.metrics;
        let now = || self.clock.wall().as_secs();
        let fetch_failed = |reason| metrics.fetching.fail(peer.session, now(), failure(reason));
        let fetches_mail = self.protocol.fetches_mail();

        match event {
            Event::MessageStored { message, .. } => self.note_acceptance(message),
            Event::SmtpRefused(note, transaction) => self.note_refusal(peer, note, *transaction),
            Event::MessageRetrieved(..) => metrics.fetching.succeed(peer.session, now()),
            Event::Pop3Closed(.., Some(_)) => metrics.fetching.clear(peer.session, now()),
            Event::StoreFailed(_, error) | Event::MessagesRemoved(.., Err(error))
                if fetches_mail =>
            {
                fetch_failed(chain(*error).to_string());
            }
            Event::LoginFailed(_, LoginFailure::Fault(error)) if fetches_mail => {
                fetch_failed(chain(&**error).to_string());
            }
            _ => {}
        }
    }

    fn note_acceptance(&self, message: &AcceptedMessage) {
        let now = self.clock.wall().as_secs();
        self.metrics.intake.accept(now);

        // Mail of users ends an alarm, but does not show that other servers get through.
        let receiving = &self.metrics.receiving;
        if message.user.is_none() {
            receiving.succeed(message.message, now);
        } else if matches!(receiving.verdict(now), FlowVerdict::Failing(_)) {
            receiving.clear(message.message, now);
        }
    }

    /// Notes an SMTP refusal, unless it is the problem of one user. It counts against receiving
    /// only if this server is its cause.
    fn note_refusal(&self, peer: &Peer, note: &Note, transaction: Option<&Transaction>) {
        let metrics = &self.metrics;
        let now = || self.clock.wall().as_secs();
        let reply = &note.reply;

        if is_problem_of_user(note, transaction) {
            return;
        }
        if transaction.is_some_and(|transaction| is_for_existing_address(note, transaction)) {
            metrics.intake.refuse(now(), reply.to_string());
        }

        // A stranger can send a message whose scan fails while the filter works.
        let is_up = |part| metrics.inbound_failing.of(part).get() == 0;
        let is_caused_by_message = reply.reason() == RejectReason::Filter
            && is_up(InboundPart::Filter)
            && is_up(InboundPart::VirusScanner);
        let is_mail_command =
            matches!(note.verb, Verb::Mail | Verb::Rcpt | Verb::Data | Verb::Bdat);

        if reply.is_server_error() && !is_caused_by_message && is_mail_command {
            let case = (peer.session, transaction.map(|transaction| transaction.id));
            metrics
                .receiving
                .fail(case, now(), failure(reply.to_string()));
        }
    }
}

/// Whether mail was refused because of a user's own message, or because of the state or the
/// settings of its recipient. Such a refusal says nothing about the mail of others.
fn is_problem_of_user(note: &Note, transaction: Option<&Transaction>) -> bool {
    let is_from_user = transaction.and_then(Transaction::user).is_some();
    let is_about_recipient = matches!(
        note.reply.reason(),
        RejectReason::MailboxFull | RejectReason::Disabled | RejectReason::Restricted
    );

    (is_from_user || is_about_recipient) && !note.reply.is_server_error()
}

/// Whether a refusal has kept mail from an account or an alias of this server.
fn is_for_existing_address(note: &Note, transaction: &Transaction) -> bool {
    match note.verb {
        Verb::Rcpt => transaction.has_refused_local_recipient(),
        Verb::Data | Verb::Bdat => transaction.has_local_recipient(),
        _ => false,
    }
}

fn failure(reason: String) -> FlowFailure {
    FlowFailure {
        reason,
        is_general: false,
    }
}
