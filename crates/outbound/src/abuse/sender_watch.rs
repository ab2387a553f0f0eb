//! Detects accounts whose mail other servers reject, since their password was probably stolen.

use std::collections::VecDeque;
use std::time::Duration;

use cassmail_mail::{AccountId, LruMap, MessageId, Moment};

use crate::deliver::verdict::Blame;

/// An account is suspicious if [`REJECTION_THRESHOLD`] of this many last recipients were rejected.
/// Spammers write to lists with many dead addresses, people correct theirs.
const RECIPIENT_WINDOW_SIZE: u32 = 50;
const REJECTION_THRESHOLD: u32 = 15;

/// An account is suspicious if a provider rejects this many of its messages in a row as spam.
const SPAM_THRESHOLD: u32 = 10;

/// Maximum number of rejected messages that are remembered for an account, so that each counts once
/// although its recipients are in several transactions.
const MAX_COUNTED_MESSAGES: usize = 16;

/// The results of an account are forgotten when it has had none for this time.
const RESULT_TTL: Duration = Duration::from_hours(24);

/// The last results for the recipients of accounts.
#[derive(Debug)]
pub(crate) struct SenderWatch {
    accounts: LruMap<AccountId, RecentResults>,
    /// The rejections as spam, by account and provider.
    refusals: LruMap<(AccountId, u64), RecentRefusals>,
}

/// One bit for each recipient, the lowest for the last one: whether it was rejected.
#[derive(Debug, Default)]
struct RecentResults {
    rejected: u64,
    /// The messages that have counted as a whole.
    messages: VecDeque<MessageId>,
    last: Option<Moment>,
}

/// What another server has said about one recipient of an account.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Judgement {
    Accepted,
    Rejected(MessageId, Blame),
}

/// Messages rejected as spam since the last accepted recipient.
#[derive(Debug, Default)]
struct RecentRefusals {
    in_a_row: u32,
    last: Option<Moment>,
}

/// Why an account is suspicious.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Suspicion {
    /// Too many recipients of the account were rejected.
    RejectedRecipients,
    /// A provider rejects all mail of the account as spam.
    PolicyRefusals,
}

impl Suspicion {
    /// The reason for administrators.
    pub(crate) fn reason(self) -> String {
        match self {
            Self::RejectedRecipients => {
                format!(
                    "{REJECTION_THRESHOLD} of its last {RECIPIENT_WINDOW_SIZE} recipients at \
                     other servers were rejected"
                )
            }
            Self::PolicyRefusals => {
                format!("a provider rejected {SPAM_THRESHOLD} messages in a row as spam")
            }
        }
    }
}

impl SenderWatch {
    pub(crate) fn new(accounts: usize) -> Self {
        Self {
            accounts: LruMap::with_capacity(accounts),
            refusals: LruMap::with_capacity(accounts),
        }
    }

    /// Counts the result for a recipient. After a suspicion, counting begins again.
    pub(crate) fn count(
        &mut self,
        account: AccountId,
        provider: u64,
        judgement: Judgement,
        now: Moment,
    ) -> Option<Suspicion> {
        let recent = self.accounts.entry(&account);
        let blame = match judgement {
            Judgement::Accepted => None,
            Judgement::Rejected(_, Blame::Recipient) => Some(Blame::Recipient),
            Judgement::Rejected(message, blame @ (Blame::Message | Blame::Spam)) => {
                Some(recent.is_new(message).then_some(blame)?)
            }
            Judgement::Rejected(_, Blame::None | Blame::Author) => return None,
        };
        let is_rejected = recent.count(blame.is_some(), now);
        let is_refused = self.refusals.entry(&(account, provider)).count(blame, now);
        let suspicion = if is_refused {
            Suspicion::PolicyRefusals
        } else if is_rejected {
            Suspicion::RejectedRecipients
        } else {
            return None;
        };
        *self.refusals.entry(&(account, provider)) = RecentRefusals::default();
        *self.accounts.entry(&account) = RecentResults::default();
        Some(suspicion)
    }
}

impl RecentResults {
    /// Remembers a message; returns whether it has not counted before.
    fn is_new(&mut self, message: MessageId) -> bool {
        let is_new = !self.messages.contains(&message);
        if is_new {
            self.messages.push_front(message);
            self.messages.truncate(MAX_COUNTED_MESSAGES);
        }
        is_new
    }

    /// Counts a recipient; returns whether too many were rejected.
    fn count(&mut self, is_rejected: bool, now: Moment) -> bool {
        if is_expired(self.last, now) {
            self.rejected = 0;
        }
        self.last = Some(now);
        let all = (1 << RECIPIENT_WINDOW_SIZE) - 1;
        self.rejected = ((self.rejected << 1) | u64::from(is_rejected)) & all;
        self.rejected.count_ones() >= REJECTION_THRESHOLD
    }
}

impl RecentRefusals {
    /// Counts a result; returns whether too many messages in a row were rejected as spam.
    fn count(&mut self, rejection: Option<Blame>, now: Moment) -> bool {
        if is_expired(self.last, now) {
            self.in_a_row = 0;
        }
        self.last = Some(now);
        self.in_a_row = match rejection {
            Some(Blame::Spam) => self.in_a_row + 1,
            Some(_) => self.in_a_row,
            None => 0,
        };
        self.in_a_row >= SPAM_THRESHOLD
    }
}

fn is_expired(last: Option<Moment>, now: Moment) -> bool {
    last.is_some_and(|last| now.since(last) >= RESULT_TTL)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spammer() -> AccountId {
        AccountId::from_key([1; 16])
    }

    fn rejected(message: u8, blame: Blame) -> Judgement {
        Judgement::Rejected(MessageId::from_key([message; 16]), blame)
    }

    /// The first suspicion, and after how many of a hundred judgements of one provider it came.
    fn first(judgement: impl Fn(u8) -> Judgement) -> Option<(u8, Suspicion)> {
        let mut watch = SenderWatch::new(10);
        let now = Moment::default();
        (1..=100).find_map(|nth| Some((nth, watch.count(spammer(), 7, judgement(nth), now)?)))
    }

    #[test]
    fn fifteen_rejected_of_the_last_fifty_recipients_are_suspicious() {
        let every = |nth: u8| {
            first(|n| match n % nth {
                0 => rejected(1, Blame::Recipient),
                _ => Judgement::Accepted,
            })
        };
        assert_eq!(every(1), Some((15, Suspicion::RejectedRecipients)));
        assert_eq!(every(3), Some((45, Suspicion::RejectedRecipients)));
        assert_eq!(every(4), None, "12 or 13 of 50");
    }

    #[test]
    fn a_rejected_message_counts_once_however_many_recipients_it_has() {
        for blame in [Blame::Message, Blame::Spam] {
            assert_eq!(first(|n| rejected(n % 3, blame)), None);
        }
        assert_eq!(
            first(|n| rejected(n, Blame::Spam)),
            Some((10, Suspicion::PolicyRefusals))
        );
        assert_eq!(
            first(|n| rejected(n, Blame::Message)),
            Some((15, Suspicion::RejectedRecipients))
        );
        assert_eq!(first(|n| rejected(n, Blame::None)), None);
    }

    #[test]
    fn another_provider_does_not_interrupt_a_row_of_spam_verdicts() {
        let mut watch = SenderWatch::new(10);
        let now = Moment::default();
        let mut count = |provider, judgement| watch.count(spammer(), provider, judgement, now);
        for message in 0..9 {
            assert_eq!(count(1, rejected(message, Blame::Spam)), None);
        }
        assert_eq!(count(2, Judgement::Accepted), None);
        assert_eq!(
            count(1, rejected(9, Blame::Spam)),
            Some(Suspicion::PolicyRefusals)
        );
        assert_eq!(
            count(1, rejected(10, Blame::Spam)),
            None,
            "counting begins again"
        );
    }

    #[test]
    fn results_of_yesterday_do_not_count() {
        let mut watch = SenderWatch::new(10);
        let mut now = Moment::default();
        for message in 0..40 {
            assert_eq!(
                watch.count(spammer(), 1, rejected(message, Blame::Recipient), now),
                None
            );
            now = now.after(RESULT_TTL);
        }
    }
}
