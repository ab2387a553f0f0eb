//! Decides which delivery results show whether this server can send mail, for the status.

use std::time::Duration;

use cassmail_mail::{Address, RecipientResult, RemoteReply, ReversePath};
use cassmail_store::queue::{EntryState, QueueEntry};
use cassmail_telemetry::FlowFailure;

use super::outcome::{AttemptFacts, Results};
use super::verdict::{Blame, NOT_SECURE_CODE};
use crate::queue::retry::released_at;
use crate::{Outbound, is_return_address};

/// Maximum age of a message whose own failures count. A few stuck messages fail all night while no
/// other mail is sent, which is no outage.
const MAX_AGE: Duration = Duration::from_hours(1);

impl Outbound {
    /// Notes the results of an attempt for the status.
    pub(super) fn note_flow(&self, entry: &QueueEntry, results: &Results, facts: &AttemptFacts) {
        // A delivered bounce must not count as the recovery from the failure that it reports.
        let is_dsn = entry.account.is_none() && entry.reverse_path == ReversePath::Null;
        if is_dsn || facts.is_local || entry.state != EntryState::Active {
            return;
        }

        let flow = &self.events.metrics.sending;
        let now = self.clock.wall().as_secs();
        let is_any_sent = results
            .iter()
            .any(|(_, result)| matches!(result, RecipientResult::Sent(_)));
        let mut failures = results
            .iter()
            .filter_map(|(to, result)| self.flow_failure(entry, to, result, facts));

        if is_any_sent {
            flow.succeed(entry.id, now);
        } else if let Some(failure) = failures.next() {
            flow.fail(entry.id.message, now, failure);
        }
    }

    /// The failure for one recipient; `None` unless the result points to a problem of this server.
    fn flow_failure(
        &self,
        entry: &QueueEntry,
        to: &Address,
        result: &RecipientResult,
        facts: &AttemptFacts,
    ) -> Option<FlowFailure> {
        let (reply, is_session_failure) = match result {
            RecipientResult::Sent(_) => return None,
            // A refused login or greeting only defers, whatever its code.
            RecipientResult::Deferred(reply) => {
                (reply, reply.code().is_none_or(|code| code >= 500))
            }
            RecipientResult::Unanswered(reply) => (reply, false),
            RecipientResult::Rejected(reply) => (reply, reply.code() == Some(NOT_SECURE_CODE)),
        };

        // If no session with the default smarthost is possible, other mail fails, too.
        let is_smarthost = self
            .options
            .server_for(to.domain())
            .zip(self.options.smarthost.as_ref())
            .is_some_and(|(server, smarthost)| std::ptr::eq(server, smarthost));
        let is_general = is_session_failure && is_smarthost;

        // Anybody can have spam forwarded, so a forward counts only if the smarthost forbids it.
        let is_ours = entry.account.is_some()
            || (is_smarthost && facts.blame(to) == Blame::None && forbids_forwards(entry, reply));
        let may_be_greylisted = entry.attempts == 0 && matches!(reply.code(), Some(400..500));
        let is_significant = is_ours
            && !may_be_greylisted
            && self.time().since(released_at(entry)) < MAX_AGE
            && facts.blame(to) != Blame::Recipient
            && !is_about_recipient(reply);

        let reason = match facts.server.as_str() {
            "" => reply.to_string(),
            server => format!("{server}: {reply}"),
        };
        (is_general || is_significant).then_some(FlowFailure { reason, is_general })
    }
}

/// Whether a forward is refused by policy (X.7.1), although its sender is a return address of this
/// server, which no outsider can choose.
fn forbids_forwards(entry: &QueueEntry, reply: &RemoteReply) -> bool {
    matches!(&entry.reverse_path, ReversePath::Mailbox(sender) if is_return_address(sender))
        && reply
            .status()
            .is_some_and(|status| (status.subject(), status.detail()) == (7, 1))
}

/// Whether a reply is about a wrong address or domain, or about the mailbox (RFC 3463 3.2, 3.3).
fn is_about_recipient(reply: &RemoteReply) -> bool {
    let status = reply
        .status()
        .map(|status| (status.subject(), status.detail()));
    matches!(status, Some((1, 1..7 | 10) | (2, 1..=4)))
}
