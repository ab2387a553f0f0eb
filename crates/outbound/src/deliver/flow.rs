//! Decides which results of attempts say whether this server can send.

use std::time::Duration;

use cassmail_mail::{Address, RecipientResult, RemoteReply, ReversePath};
use cassmail_store::queue::{EntryState, QueueEntry};
use cassmail_telemetry::FlowFailure;

use super::outcome::{AttemptFacts, Results};
use super::verdict::{Blame, NOT_SECURE_CODE};
use crate::queue::retry::released_at;
use crate::{Outbound, is_return_address};

/// Older messages say nothing: a few that are stuck fail all night, while no others are sent.
const MAX_AGE: Duration = Duration::from_hours(1);

impl Outbound {
    /// Notes the results of an attempt for the status.
    pub(super) fn note_flow(&self, entry: &QueueEntry, results: &Results, facts: &AttemptFacts) {
        // The report of a failure must not count as the success that ends it.
        let is_report = entry.account.is_none() && entry.reverse_path == ReversePath::Null;
        if is_report || facts.is_local || entry.state != EntryState::Active {
            return;
        }
        let (flow, now) = (&self.events.metrics.sending, self.clock.wall().as_secs());
        let failure =
            |(to, result): &(Address, RecipientResult)| self.flow_failure(entry, to, result, facts);
        if results
            .iter()
            .any(|(_, result)| matches!(result, RecipientResult::Sent(_)))
        {
            flow.succeed(entry.id, now);
        } else if let Some(failure) = results.iter().find_map(failure) {
            flow.fail(entry.id.message, now, failure);
        }
    }

    fn flow_failure(
        &self,
        entry: &QueueEntry,
        to: &Address,
        result: &RecipientResult,
        facts: &AttemptFacts,
    ) -> Option<FlowFailure> {
        let (reply, is_of_session) = match result {
            RecipientResult::Sent(_) => return None,
            // A refused login or greeting only defers, whatever its code.
            RecipientResult::Deferred(reply) => {
                (reply, reply.code().is_none_or(|code| code >= 500))
            }
            RecipientResult::Unanswered(reply) => (reply, false),
            RecipientResult::Rejected(reply) => (reply, reply.code() == Some(NOT_SECURE_CODE)),
        };
        let servers = self
            .options
            .server_for(to.domain())
            .zip(self.options.smarthost.as_ref());
        let is_smarthost = servers.is_some_and(|(used, all)| std::ptr::eq(used, all));
        let is_general = is_of_session && is_smarthost;
        // Strangers decide what is forwarded.
        let is_ours = entry.account.is_some()
            || (is_smarthost && facts.blame(to) == Blame::None && forbids_forwards(entry, reply));
        let may_be_greylisted = entry.attempts == 0 && matches!(reply.code(), Some(400..500));
        let is_telling = is_ours
            && !may_be_greylisted
            && self.time().since(released_at(entry)) < MAX_AGE
            && facts.blame(to) != Blame::Recipient
            && !is_about_recipient(reply);
        let reason = match facts.server.as_str() {
            "" => reply.to_string(),
            server => format!("{server}: {reply}"),
        };
        (is_general || is_telling).then_some(FlowFailure { reason, is_general })
    }
}

/// Whether a policy refuses the envelope of a forward, in which a stranger has chosen nothing.
fn forbids_forwards(entry: &QueueEntry, reply: &RemoteReply) -> bool {
    matches!(&entry.reverse_path, ReversePath::Mailbox(sender) if is_return_address(sender))
        && reply
            .status()
            .is_some_and(|status| (status.subject(), status.detail()) == (7, 1))
}

/// A wrong address or domain, or a full mailbox (RFC 3463 3.2, 3.3).
fn is_about_recipient(reply: &RemoteReply) -> bool {
    let status = reply
        .status()
        .map(|status| (status.subject(), status.detail()));
    matches!(status, Some((1, 1..7 | 10) | (2, 1..=4)))
}
