//! Decides what follows from the results of an attempt: which recipients are deferred and until
//! when, which are bounced, and which DSNs are due.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{
    Address, DeliverBy, EnhancedStatus, LateMail, NotifyOn, RecipientResult, RemoteReply, UnixTime,
};
use cassmail_smtp::client::{Capabilities, Extension};
use cassmail_store::queue::{Attempt, DueEntry, DuePosition, EntryState, Notify, QueueEntry};

use super::notices::is_notice;
use super::verdict::Blame;
use crate::queue::retry::{FIRST_RETRY_DELAY, MAX_RETRY_DELAY, RetryRule, released_at};

/// The results of an attempt, for the recipients that were tried.
pub(crate) type Results = Vec<(Address, RecipientResult)>;

/// The rules for entries whose attempts fail.
#[derive(Debug, Clone, Copy)]
pub(crate) struct QueueRules {
    pub(crate) retry: RetryRule,
    /// When a message has waited this long, its sender gets a DSN about the delay.
    pub(crate) delay_notice: Option<Duration>,
    /// Whether deferred recipients are bounced after the lifetime.
    pub(crate) expires: bool,
}

impl QueueRules {
    /// When a deferred entry is due again that was listed but not read, since its servers do not
    /// answer. None if it has to be read: a DSN may be due, or it is new, and its trace has to say
    /// why it waits.
    pub(crate) fn next_unread(
        &self,
        listed: DueEntry,
        now: UnixTime,
        pause: Duration,
        random: u64,
    ) -> Option<DueEntry> {
        let accepted_at = listed.position.id.message.minted_at();
        if now.since(accepted_at) < FIRST_RETRY_DELAY {
            return None;
        }
        let may_need_notice = self.delay_notice.is_some_and(|delay| {
            // The DSN comes with the first attempt after this time, a few hours later at most.
            let notice_at = accepted_at.after(delay);
            now >= notice_at && listed.position.at <= notice_at.after(MAX_RETRY_DELAY)
        });
        let at = self.retry.next_unread(accepted_at, now, pause, random)?;
        let position = DuePosition {
            at,
            ..listed.position
        };
        (!may_need_notice).then_some(DueEntry { position, ..listed })
    }
}

/// Facts about an attempt, besides its results.
#[derive(Debug, Clone, Default)]
pub(crate) struct AttemptFacts {
    /// The server that was asked; empty if there was none.
    pub(crate) server: String,
    /// How long the provider is paused.
    pub(crate) pause: Duration,
    /// What the rejections of recipients say about the sender and the message.
    pub(crate) blames: HashMap<Address, Blame>,
    /// Whether the recipients have mailboxes here.
    pub(crate) is_local: bool,
    /// The SMTP extensions of the server.
    pub(crate) capabilities: Arc<Capabilities>,
}

impl AttemptFacts {
    pub(crate) fn blame(&self, to: &Address) -> Blame {
        self.blames.get(to).copied().unwrap_or_default()
    }
}

/// What follows from an attempt: its record, and the recipients for each kind of DSN.
#[derive(Debug)]
pub(crate) struct AttemptOutcome {
    pub(crate) attempt: Attempt,
    /// The recipients that are bounced.
    pub(crate) failed: Vec<(Address, RemoteReply)>,
    /// Failed recipients of a forwarded message that a server has taken for spam or forged. A
    /// bounce may be backscatter, so it is the last resort.
    pub(crate) suspect: Vec<(Address, RemoteReply)>,
    /// The recipients for a DSN about a delay.
    pub(crate) delayed: Vec<(Address, RemoteReply)>,
    /// The recipients for a DSN about success.
    pub(crate) arrived: Vec<(Address, RemoteReply)>,
}

impl AttemptOutcome {
    /// Decides the outcome of an attempt that ends `now`: when deferred recipients are due again,
    /// or that they have expired. Recipients without a result were not tried.
    pub(crate) fn new(
        entry: &QueueEntry,
        results: Results,
        facts: &AttemptFacts,
        rules: &QueueRules,
        (now, random): (UnixTime, u64),
    ) -> Self {
        let is_expired = rules.expires && now >= rules.retry.expiry(entry);
        let untried = entry.waiting().count() > results.len();
        let results: Results = results
            .into_iter()
            .map(|(to, result)| {
                (
                    to,
                    if is_expired {
                        after_expiry(result)
                    } else {
                        result
                    },
                )
            })
            .collect();
        let mut outcome = Self {
            failed: Vec::new(),
            suspect: Vec::new(),
            delayed: Vec::new(),
            arrived: Vec::new(),
            attempt: Attempt {
                number: entry.attempts.saturating_add(1),
                at: now,
                server: facts.server.clone(),
                results,
                due: if untried {
                    now
                } else if entry.attempts == 0 && !facts.pause.is_zero() {
                    // No server has refused the entry, so it goes first when the pause ends.
                    now.after(facts.pause).min(rules.retry.expiry(entry))
                } else {
                    rules.retry.next(entry, now, facts.pause, random)
                },
                hint: entry.hint,
            },
        };
        outcome.choose_dsns(entry, facts, rules);
        outcome
    }

    /// Chooses the recipients for each kind of DSN, as NOTIFY asks (RFC 3461 5.2.5,
    /// RFC 3461 5.2.6).
    fn choose_dsns(&mut self, entry: &QueueEntry, facts: &AttemptFacts, rules: &QueueRules) {
        if entry.state == EntryState::Cancelled(Notify::None) || is_notice(entry) {
            return;
        }
        // The sender of forwarded mail may be forged, above all that of spam. They get no DSN about
        // a delay.
        let is_forwarded = entry.account.is_none();
        let is_delayed = !is_forwarded && is_delay_dsn_due(entry, rules, self.attempt.at);
        for (to, result) in &self.attempt.results {
            let notify = entry.options.notify(to);
            match result {
                RecipientResult::Rejected(reply)
                    if is_forwarded && facts.blame(to).doubts_sender() =>
                {
                    self.suspect.push((to.clone(), reply.clone()));
                }
                RecipientResult::Rejected(reply) if notify.failure => {
                    self.failed.push((to.clone(), reply.clone()));
                }
                RecipientResult::Deferred(reply) | RecipientResult::Unanswered(reply)
                    if is_delayed && notify.delay =>
                {
                    self.delayed.push((to.clone(), reply.clone()));
                }
                RecipientResult::Sent(sent) if is_success_dsn_due(entry, notify, facts) => {
                    self.arrived.push((to.clone(), sent.reply().clone()));
                }
                _ => {}
            }
        }
    }

    /// Whether recipients are left.
    pub(crate) fn is_open(&self, entry: &QueueEntry) -> bool {
        let is_final = |result: &RecipientResult| {
            matches!(
                result,
                RecipientResult::Sent(_) | RecipientResult::Rejected(_)
            )
        };
        let results = self.attempt.results.iter();
        results.filter(|(_, result)| is_final(result)).count() < entry.waiting().count()
    }
}

/// The result at the end of the lifetime: a deferral becomes a rejection.
fn after_expiry(result: RecipientResult) -> RecipientResult {
    match result {
        RecipientResult::Deferred(reply) => RecipientResult::Rejected(reply),
        RecipientResult::Unanswered(reply) => {
            let status = EnhancedStatus::new(4, 4, 2);
            let reason = format!("{}; the message may have been delivered", reply.text());
            RecipientResult::Rejected(RemoteReply::missing(status, &reason))
        }
        result => result,
    }
}

/// Whether the sender gets a DSN when another server has accepted the message: if they have asked
/// for one and that server sends none (RFC 3461 5.2.2), or if it does not support their deadline
/// (RFC 2852).
fn is_success_dsn_due(entry: &QueueEntry, notify: NotifyOn, facts: &AttemptFacts) -> bool {
    let offers = |extension| facts.capabilities.offers(extension);
    let is_deadline_reported = entry.options.message.deliver_by.is_some_and(|by| {
        by.is_traced || (by.late == LateMail::Notify && !offers(Extension::DeliverBy))
    });
    (notify.success && !offers(Extension::Dsn))
        || (is_deadline_reported && notify != NotifyOn::NEVER)
}

/// Whether this is the first attempt after the time for the DSN about a delay. Senders can set an
/// earlier time (RFC 2852).
fn is_delay_dsn_due(entry: &QueueEntry, rules: &QueueRules, now: UnixTime) -> bool {
    let by = entry.options.message.deliver_by;
    let by = by.filter(|by| by.late == LateMail::Notify);
    let delays = [rules.delay_notice, by.map(DeliverBy::left)];
    let Some(delay) = delays.into_iter().flatten().min() else {
        return false;
    };
    let at = released_at(entry).after(delay);
    let last = entry.history.last();
    now >= at && last.is_none_or(|last| last.at < at)
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{RcptOptions, Sent};
    use cassmail_store::queue::AttemptRecord;

    use super::*;
    use crate::testing::{ACCEPTED_AT, entry};

    const RULES: QueueRules = QueueRules {
        retry: RetryRule {
            lifetime: Duration::from_hours(120),
        },
        delay_notice: Some(Duration::from_hours(4)),
        expires: true,
    };

    const A: &str = "a@far.example";
    const BOTH: &str = "a@far.example b@far.example";

    fn hours(hours: u64) -> UnixTime {
        ACCEPTED_AT.after(Duration::from_hours(hours))
    }

    fn deferred() -> RecipientResult {
        RecipientResult::Deferred(RemoteReply::new(450, None, "later"))
    }

    fn rejected(status: &str) -> RecipientResult {
        RecipientResult::Rejected(RemoteReply::new(550, status.parse().ok(), "no"))
    }

    fn decide_outcome(
        entry: &QueueEntry,
        results: Vec<RecipientResult>,
        now: UnixTime,
    ) -> AttemptOutcome {
        let facts = AttemptFacts::default();
        let recipients = entry.waiting().cloned();
        let results = recipients.zip(results).collect();
        AttemptOutcome::new(entry, results, &facts, &RULES, (now, 7))
    }

    /// The numbers of bounced and delayed recipients, and whether recipients are left.
    fn told(entry: &QueueEntry, result: RecipientResult, now: UnixTime) -> (usize, usize, bool) {
        let outcome = decide_outcome(entry, vec![result], now);
        let is_open = outcome.is_open(entry);
        (outcome.failed.len(), outcome.delayed.len(), is_open)
    }

    #[test]
    fn the_sender_is_told_of_failures_at_once_and_of_a_delay_once() {
        let mut entry = entry(A);
        let sent = Sent::asserted_accepted(RemoteReply::new(250, None, "OK"));
        assert_eq!(
            told(&entry, RecipientResult::Sent(sent), hours(5)),
            (0, 0, false)
        );
        assert_eq!(told(&entry, rejected("5.1.1"), hours(0)), (1, 0, false));
        assert_eq!(told(&entry, deferred(), hours(3)), (0, 0, true));
        assert_eq!(told(&entry, deferred(), hours(5)), (0, 1, true));
        entry.history.push(AttemptRecord {
            at: hours(5),
            server: String::new(),
            reply: RemoteReply::new(450, None, "later"),
        });
        entry.history[0].at = ACCEPTED_AT;
        assert_eq!(told(&entry, deferred(), hours(5)), (0, 1, true));
        entry.history.push(AttemptRecord {
            at: hours(5),
            ..entry.history[0].clone()
        });
        assert_eq!(told(&entry, deferred(), hours(9)), (0, 0, true));
        assert_eq!(told(&entry, deferred(), hours(120)), (1, 0, false));
    }

    #[test]
    fn there_is_no_report_after_a_silent_cancellation() {
        let mut cancelled = entry(A);
        cancelled.state = EntryState::Cancelled(Notify::None);
        assert_eq!(told(&cancelled, rejected("5.0.0"), hours(0)), (0, 0, false));
        cancelled.state = EntryState::Cancelled(Notify::Sender);
        assert_eq!(told(&cancelled, rejected("5.0.0"), hours(0)), (1, 0, false));
    }

    #[test]
    fn recipients_that_were_not_tried_are_due_at_once() {
        let entry = entry(BOTH);
        let outcome = decide_outcome(&entry, vec![rejected("5.1.1")], hours(1));
        assert!(outcome.is_open(&entry));
        assert_eq!(outcome.attempt.due, hours(1));
        let outcome = decide_outcome(&entry, vec![rejected("5.1.1"), deferred()], hours(1));
        assert!(outcome.is_open(&entry) && outcome.attempt.due > hours(1));
    }

    /// RFC 3461 5.2.5, RFC 3461 5.2.6.
    #[test]
    fn the_sender_is_told_what_they_want_to_know() {
        let sent = || Sent::asserted_accepted(RemoteReply::new(250, None, "OK"));
        for (notify, expected) in [
            ("NEVER", (0, 0, 0)),
            ("FAILURE", (1, 0, 0)),
            ("DELAY", (0, 1, 0)),
            ("SUCCESS", (0, 0, 1)),
            ("SUCCESS,FAILURE,DELAY", (1, 1, 1)),
        ] {
            let mut entry = entry(A);
            let options = RcptOptions {
                notify: notify.parse().ok(),
                original: None,
            };
            entry.options.recipients.insert(A.parse().unwrap(), options);
            let results = [rejected("5.1.1"), deferred(), RecipientResult::Sent(sent())];
            let told = results.map(|result| decide_outcome(&entry, vec![result], hours(5)));
            let [failed, delayed, arrived] = told;
            let told = (
                failed.failed.len(),
                delayed.delayed.len(),
                arrived.arrived.len(),
            );
            assert_eq!(told, expected, "{notify}");
        }
    }

    /// RFC 2852.
    #[test]
    fn the_sender_hears_when_their_deadline_is_over_or_unknown_to_the_other_server() {
        let mut entry = entry(A);
        entry.options.message.deliver_by = "3600;N".parse().ok();
        assert_eq!(told(&entry, deferred(), hours(0)), (0, 0, true));
        assert_eq!(told(&entry, deferred(), hours(1)), (0, 1, true));
        let sent =
            || RecipientResult::Sent(Sent::asserted_accepted(RemoteReply::new(250, None, "")));
        let arrived =
            |entry: &QueueEntry| decide_outcome(entry, vec![sent()], hours(0)).arrived.len();
        assert_eq!(arrived(&entry), 1);
        entry.options.message.deliver_by = "3600;R".parse().ok();
        assert_eq!(arrived(&entry), 0, "the server knows it, or gets nothing");
        entry.options.message.deliver_by = "3600;RT".parse().ok();
        assert_eq!(arrived(&entry), 1);
        let never = RcptOptions {
            notify: Some(NotifyOn::NEVER),
            original: None,
        };
        entry.options.recipients.insert(A.parse().unwrap(), never);
        assert_eq!(arrived(&entry), 0);
    }

    #[test]
    fn an_unconfirmed_message_that_is_given_up_may_have_arrived() {
        let lost = RemoteReply::missing("4.4.2".parse().unwrap(), "connection lost");
        let result = RecipientResult::Unanswered(lost);
        let outcome = decide_outcome(&entry(A), vec![result], hours(120));
        let (_, reply) = &outcome.failed[0];
        assert!(
            reply
                .text()
                .ends_with("; the message may have been delivered")
        );
    }
}
