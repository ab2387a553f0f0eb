//! Sums up the events of a message: who has sent it to whom, and what became of it.

use std::collections::{BTreeMap, BTreeSet};

use cassmail_mail::{AccountId, Address, MessageId};
use cassmail_service::administration::search::TraceSearch;
use cassmail_store::traces::{
    EventKind, RefusedCommand, RemoteAttempt, ResolvedRecipient, TraceEvent,
};

use super::messages::bare;
use crate::api::messages::{MessageOutcome, MessageRow, RecipientsOutcome};

/// The row for the events of a message, which are the oldest first.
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
    /// The outcome and the reply for each recipient; none stands for a refusal without any.
    results: BTreeMap<Option<String>, (MessageOutcome, Option<&'a str>)>,
    /// The recipients at other servers, and the addresses that have forwarded to them.
    targets: BTreeSet<&'a Address>,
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
            EventKind::Sent(of) => self.add_attempt(of, MessageOutcome::Sent),
            EventKind::Deferred(of) => self.add_attempt(of, MessageOutcome::Waiting),
            EventKind::Failed(of) => self.add_attempt(of, MessageOutcome::Failed),
            EventKind::Retrieved { of, .. } => self.fetched_by.extend([of.account]),
            EventKind::Removed { account, .. } => self.removed_from.extend([account]),
            EventKind::Notified(notice) if notice.is_vacation && Some(notice.report) == id => {
                self.row.vacation = true;
                self.row.author = notice.recipients.first().map(Address::to_string);
            }
            EventKind::Notified(_) | EventKind::Imported { .. } => {}
        }
    }

    fn add_accepted(&mut self, recipient: &ResolvedRecipient) {
        let (named, accounts) = (recipient.named.as_ref(), &recipient.accounts);
        let name = named.map_or_else(|| "postmaster".to_owned(), Address::to_string);
        self.row.to.push(name.clone());
        let outcome = match accounts[..] {
            [] if named.is_some_and(|named| self.aliases.contains(named)) => return,
            [] => MessageOutcome::Accepted,
            _ if accounts.iter().all(|one| self.fetched_by.contains(one)) => {
                MessageOutcome::Fetched
            }
            _ if accounts
                .iter()
                .all(|one| self.removed_from.contains(one) && !self.fetched_by.contains(one)) =>
            {
                MessageOutcome::Removed
            }
            _ => MessageOutcome::Delivered,
        };
        self.results.entry(Some(name)).or_insert((outcome, None));
    }

    fn add_refusal(&mut self, refused: &'a RefusedCommand) {
        if let Some(sender) = &refused.reverse_path {
            self.row.from = bare(&sender.to_string());
        }
        let outcome = if refused.reply.starts_with('4') {
            MessageOutcome::Deferred
        } else {
            MessageOutcome::Rejected
        };
        let result = (outcome, Some(refused.reply.as_str()));
        for name in refused
            .recipient
            .iter()
            .chain(&refused.recipients)
            .map(Address::to_string)
        {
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

    fn add_attempt(&mut self, of: &'a RemoteAttempt, outcome: MessageOutcome) {
        let original = of.original_sender.as_ref().map(Address::to_string);
        self.row.from = original.unwrap_or_else(|| bare(&of.reverse_path.to_string()));
        self.aliases.extend(&of.alias);
        let reply = (outcome != MessageOutcome::Sent).then_some(of.reply.as_str());
        for target in &of.recipients {
            // The first attempt may have ended before the acceptance was recorded.
            if self.targets.insert(target) {
                self.results
                    .insert(Some(target.to_string()), (outcome, reply));
            }
        }
    }
}
