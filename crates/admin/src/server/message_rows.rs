//! Sums up the events of a message: who has sent it to whom, and what became of it.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{AccountId, Address, MessageId};
use cassmail_service::administration::search::TraceSearch;
use cassmail_store::traces::{
    EventKind, RefusedCommand, RemoteAttempt, ResolvedRecipient, TraceEvent,
};

use super::messages::bare;
use crate::api::messages::{MessageOutcome, MessageRow, RecipientsOutcome};

/// Sums up a message in one row. `history` has its events, the oldest first.
pub(super) fn row(id: Option<MessageId>, history: &[TraceEvent]) -> MessageRow {
    let mut summary = Summary::default();
    // The newest first, so that the last result for a recipient counts.
    for event in history.iter().rev() {
        summary.add(id, event);
    }

    let Summary {
        mut row,
        results,
        targets,
        ..
    } = summary;
    row.id = id.map(|id| id.to_string());
    if row.to.is_empty() {
        row.to = targets.into_iter().map(Address::to_string).collect();
    }

    let mut outcomes = BTreeMap::new();
    for (recipient, (outcome, reply)) in results {
        let group = outcomes
            .entry(outcome)
            .or_insert_with(|| RecipientsOutcome {
                outcome,
                recipients: Vec::new(),
                reply: reply.map(str::to_owned),
            });
        group.recipients.extend(recipient);
    }

    // A client that pipelines sends its data although all recipients were refused.
    outcomes.retain(|_, group| !group.recipients.is_empty() || row.to.is_empty());
    row.outcomes = outcomes.into_values().collect();
    row
}

#[derive(Default)]
struct Summary<'a> {
    row: MessageRow,
    /// The outcome and the reply for each recipient. The key `None` stands for a refusal that names
    /// no recipient.
    results: BTreeMap<Option<String>, (MessageOutcome, Option<&'a str>)>,
    /// The recipients at other servers.
    targets: BTreeSet<&'a Address>,
    /// The local addresses that have forwarded the message to `targets`.
    aliases: BTreeSet<&'a Address>,
    fetched_by: BTreeSet<AccountId>,
    removed_from: BTreeSet<AccountId>,
}

impl<'a> Summary<'a> {
    fn add(&mut self, id: Option<MessageId>, event: &'a TraceEvent) {
        self.row.at = event.at().as_micros();
        self.row.marked |= TraceSearch::is_marked(&event.kind);
        if let Some(author) = event.details().and_then(|details| details.author.as_ref()) {
            self.row.author = Some(author.canonical().to_string());
        }

        match &event.kind {
            EventKind::Accepted(accepted) => {
                self.row.from = bare(&accepted.reverse_path.to_string());
                for recipient in &accepted.recipients {
                    self.add_accepted(recipient);
                }
            }
            EventKind::Refused(refused) => self.add_refusal(refused),
            EventKind::Sent(attempt) => self.add_attempt(attempt, MessageOutcome::Sent),
            EventKind::Deferred(attempt) => self.add_attempt(attempt, MessageOutcome::Waiting),
            EventKind::Failed(attempt) => self.add_attempt(attempt, MessageOutcome::Failed),
            EventKind::Retrieved { of, .. } => self.fetched_by.extend([of.account]),
            EventKind::Removed { account, .. } => self.removed_from.extend([account]),
            EventKind::Notified(notice) if notice.is_vacation && Some(notice.report) == id => {
                self.row.vacation = true;
                self.row.author = notice.recipients.first().map(Address::to_string);
            }
            EventKind::Notified(_) | EventKind::Imported { .. } | EventKind::Moved { .. } => {}
        }
    }

    fn add_accepted(&mut self, recipient: &ResolvedRecipient) {
        let address = recipient.named.as_ref();
        let name = address.map_or_else(|| "postmaster".to_owned(), Address::to_string);
        self.row.to.push(name.clone());

        let has_fetched = |account| self.fetched_by.contains(account);
        let has_removed_unread =
            |account| self.removed_from.contains(account) && !has_fetched(account);
        let outcome = match &recipient.accounts[..] {
            // An address that only forwards has no outcome; each of its targets has one.
            [] if address.is_some_and(|address| self.aliases.contains(address)) => return,
            [] => MessageOutcome::Accepted,
            accounts if accounts.iter().all(has_fetched) => MessageOutcome::Fetched,
            accounts if accounts.iter().all(has_removed_unread) => MessageOutcome::Removed,
            _ => MessageOutcome::Delivered,
        };
        self.results.entry(Some(name)).or_insert((outcome, None));
    }

    fn add_refusal(&mut self, refusal: &'a RefusedCommand) {
        if let Some(sender) = &refusal.reverse_path {
            self.row.from = bare(&sender.to_string());
        }

        let outcome = if refusal.reply.starts_with('4') {
            MessageOutcome::Deferred
        } else {
            MessageOutcome::Rejected
        };
        let result = (outcome, Some(refusal.reply.as_str()));

        for recipient in refusal.recipient.iter().chain(&refusal.recipients) {
            let name = recipient.to_string();
            self.results.remove(&None);
            self.results.entry(Some(name.clone())).or_insert_with(|| {
                self.row.to.push(name);
                result
            });
        }
        if self.row.to.is_empty() {
            self.results.insert(None, result);
        }
    }

    fn add_attempt(&mut self, attempt: &'a RemoteAttempt, outcome: MessageOutcome) {
        let original = attempt.original_sender.as_ref().map(Address::to_string);
        self.row.from = original.unwrap_or_else(|| bare(&attempt.reverse_path.to_string()));
        self.aliases.extend(&attempt.alias);

        let reply = (outcome != MessageOutcome::Sent).then_some(attempt.reply.as_str());
        for target in &attempt.recipients {
            // The first attempt may have ended before the acceptance was recorded.
            if self.targets.insert(target) {
                self.results
                    .insert(Some(target.to_string()), (outcome, reply));
            }
        }
    }
}
