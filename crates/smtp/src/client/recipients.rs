//! Keeps what is known about each recipient of a transaction, and turns it into results.

use cassmail_mail::{Address, RecipientResult, RemoteReply, Sent};

use super::question::{Outcome, Stage};
use super::reply::ServerReply;
use crate::reply::Class;

/// The recipients of a transaction, in the order of the handler.
#[derive(Debug, Clone)]
pub(super) struct Recipients(Vec<Recipient>);

#[derive(Debug, Clone)]
struct Recipient {
    address: Address,
    state: RecipientState,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum RecipientState {
    /// RCPT was not sent, or has no reply yet.
    Open,
    /// The server accepts mail for it.
    Accepted,
    /// The recipient belongs to another transaction, since this one has enough recipients.
    Postponed,
    Refused(Stage, RemoteReply),
}

impl Recipients {
    pub(super) fn new(addresses: Vec<Address>) -> Self {
        let open = |address| Recipient {
            address,
            state: RecipientState::Open,
        };
        Self(addresses.into_iter().map(open).collect())
    }

    /// The number and address of each recipient without a result.
    pub(super) fn open(&self) -> impl Iterator<Item = (usize, &Address)> {
        let all = self.0.iter().enumerate();
        let open = all.filter(|(_, recipient)| recipient.state == RecipientState::Open);
        open.map(|(number, recipient)| (number, &recipient.address))
    }

    pub(super) fn accept(&mut self, number: usize) {
        self.settle(number, RecipientState::Accepted);
    }

    pub(super) fn refuse(&mut self, number: usize, stage: Stage, reply: RemoteReply) {
        self.settle(number, RecipientState::Refused(stage, reply));
    }

    pub(super) fn postpone(&mut self, number: usize) {
        self.settle(number, RecipientState::Postponed);
    }

    /// Sets the state of an open recipient. The reply to RCPT has no meaning if MAIL was refused.
    fn settle(&mut self, number: usize, state: RecipientState) {
        let recipient = self.0.get_mut(number);
        if let Some(recipient) = recipient.filter(|one| one.state == RecipientState::Open) {
            recipient.state = state;
        }
    }

    /// The whole message is refused: for all that were accepted or are still open.
    pub(super) fn refuse_message(&mut self, stage: Stage, reply: &RemoteReply) {
        for recipient in &mut self.0 {
            if matches!(
                recipient.state,
                RecipientState::Open | RecipientState::Accepted
            ) {
                recipient.state = RecipientState::Refused(stage, reply.clone());
            }
        }
    }

    pub(super) fn has_accepted(&self) -> bool {
        let mut all = self.0.iter();
        all.any(|recipient| recipient.state == RecipientState::Accepted)
    }

    /// The outcomes of a transaction that ends at this stage. `rest` gives the result of the
    /// recipients that the server has not refused; none if they count as not tried.
    pub(super) fn conclude(
        self,
        stage: Stage,
        rest: impl Fn() -> Option<RecipientResult>,
    ) -> Vec<Outcome> {
        let outcome = |recipient: Recipient| {
            let (stage, result) = match recipient.state {
                RecipientState::Refused(stage, reply) => (stage, RecipientResult::refused(reply)),
                RecipientState::Postponed => return None,
                RecipientState::Open | RecipientState::Accepted => (stage, rest()?),
            };
            let to = recipient.address;
            Some(Outcome { to, stage, result })
        };
        self.0.into_iter().filter_map(outcome).collect()
    }

    /// The outcomes of the refused recipients. The others count as not tried.
    pub(super) fn into_refusals(self) -> Vec<Outcome> {
        self.conclude(Stage::Mail, || None)
    }

    /// The results after the reply to the final dot. Only the state that waits for this reply may
    /// call it: it creates [`Sent`].
    pub(super) fn conclude_sent(self, reply: &ServerReply) -> Vec<Outcome> {
        let remote = reply.to_remote();
        self.conclude(Stage::FinalDot, || {
            let remote = remote.clone();
            Some(match reply.class() {
                Class::Done => RecipientResult::Sent(Sent::asserted_accepted(remote)),
                Class::TryLater | Class::Never => RecipientResult::refused(remote),
                // The reply has no meaning here (RFC 5321 4.3.2).
                Class::Continue => RecipientResult::Unanswered(remote),
            })
        })
    }
}
