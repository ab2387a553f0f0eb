//! Finds the marked and the refused mail of one account in the message trace.

use cassmail_mail::{Address, RejectReason, ReversePath, UnixTime};
use cassmail_store::sets::{SenderPattern, StoredRenaming, user_page_items};
use cassmail_store::traces::{EventKind, RefusedCommand, ResolvedRecipient, TraceEvent};

use super::{UserPageResult, UserPageService, UserSession};
use crate::administration::search::TraceCriteria;

/// Maximum number of messages that are shown.
const MAX_MESSAGES: usize = 50;

/// Maximum number of marks and of refusals that are examined. Many concern others, or logins.
const MAX_EVENTS: usize = 1000;

/// The reasons of refusals that are about the sender of a message.
const REASONS: [RejectReason; 4] = [
    RejectReason::Blocked,
    RejectReason::Unverified,
    RejectReason::BlockList,
    RejectReason::Filter,
];

/// A message for an account that the checks have marked or refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilteredMail {
    /// When it arrived.
    pub at: UnixTime,
    /// Its author, or else its sender in MAIL; both may be forged. None for a delivery report.
    pub sender: Option<Address>,
    /// The allow entry that would have let it through.
    pub remedy: Option<SenderPattern>,
    /// Why it was refused; none if it was accepted with a mark.
    pub refusal: Option<RejectReason>,
}

impl UserPageService {
    /// The marked and refused mail of an account, the newest first; none if the trace is off.
    pub async fn filtered_mail(
        &self,
        session: &UserSession,
    ) -> UserPageResult<Option<Vec<FilteredMail>>> {
        if self.trace_search.keep().is_none() {
            return Ok(None);
        }
        self.count_request(session)?;
        let renamings = user_page_items::<StoredRenaming>(self.store(), session.account).await?;
        let renamed_at = renamings
            .values()
            .map(|one| UnixTime::from_micros(one.at))
            .max();
        // Events without details are known only by the address, which was somebody else's before.
        let is_certain =
            |event: &&TraceEvent| event.details().is_some() || Some(event.at()) >= renamed_at;
        let own = TraceCriteria {
            address: Some(session.address.clone()),
            from: Some(session.created_at),
            limit: MAX_EVENTS,
            ..TraceCriteria::default()
        };
        let marked = TraceCriteria {
            is_marked: Some(true),
            ..own.clone()
        };
        let refused = TraceCriteria {
            event: Some("refused".to_owned()),
            ..own
        };
        let mut found = Vec::new();
        for criteria in [marked, refused] {
            let events = self.trace_search.find(&criteria).await?.events;
            found.extend(
                events
                    .iter()
                    .filter(is_certain)
                    .filter_map(|event| self.filtered(session, event)),
            );
        }
        found.sort_by_key(|mail| std::cmp::Reverse(mail.at));
        found.truncate(MAX_MESSAGES);
        Ok(Some(found))
    }

    /// None if the event is not about mail for the account: the search also finds it as a sender.
    fn filtered(&self, session: &UserSession, event: &TraceEvent) -> Option<FilteredMail> {
        let (path, refusal) = match &event.kind {
            EventKind::Accepted(message) => (&message.reverse_path, None),
            EventKind::Refused(command) if is_about_sender(command) => {
                (command.reverse_path.as_ref()?, Some(command.reason))
            }
            _ => return None,
        };
        let (author, remedy) = match event.details() {
            Some(details) => {
                let own = details
                    .affected
                    .iter()
                    .find(|one| one.account == session.account)?;
                (details.author.as_ref(), own.remedy.clone())
            }
            None if self.is_recipient(session, event) => (None, None),
            None => return None,
        };
        let sender = match path {
            ReversePath::Mailbox(sender) => author.or(Some(sender)),
            ReversePath::Null => author,
        };
        Some(FilteredMail {
            at: event.at(),
            sender: sender.map(Address::canonical),
            remedy,
            refusal,
        })
    }

    /// For the events of older versions, which do not name the accounts that were affected.
    fn is_recipient(&self, session: &UserSession, event: &TraceEvent) -> bool {
        let directory = &self.smtp.directory;
        match &event.kind {
            EventKind::Accepted(message) => {
                let mut receivers = message
                    .recipients
                    .iter()
                    .flat_map(ResolvedRecipient::receivers);
                receivers.any(|account| account == session.account)
            }
            EventKind::Refused(command) => {
                let mut recipients = command.recipient.iter().chain(&command.recipients);
                recipients
                    .any(|one| directory.canonical(one) == directory.canonical(&session.address))
            }
            _ => false,
        }
    }
}

fn is_about_sender(command: &RefusedCommand) -> bool {
    command.reply.starts_with('5') && REASONS.contains(&command.reason)
}
