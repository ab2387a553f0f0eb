//! A queue entry: its message, its recipients, and what was tried.

use cassmail_mail::{
    AccountId, Address, Delivery, EntryId, Forward, MessageId, Needs, QueueHint, RecipientResult,
    RemoteReply, ReversePath, SenderOptions, UnixTime,
};

use super::{DueEntry, DuePosition, QueuedBody};

/// The recipients of a message in one domain, and the state of their delivery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueEntry {
    /// The ID of the entry, which names the message.
    pub id: EntryId,
    /// The address for reports: that of the message, or that of the entry's forward.
    pub reverse_path: ReversePath,
    /// The account that sent the message; none for forwarded mail and reports of this server.
    pub account: Option<AccountId>,
    /// When the message was accepted.
    pub received_at: UnixTime,
    /// The octets of the message as it is sent.
    pub size: u64,
    /// What the message needs from every server on its way.
    pub needs: Needs,
    /// What the sender asks for besides the delivery to these recipients.
    pub options: SenderOptions,
    /// All recipients, also those that are completed.
    pub recipients: Vec<QueuedRecipient>,
    /// Whether it is sent.
    pub state: EntryState,
    /// When it is due, and how it is sorted until then.
    pub due: UnixTime,
    /// For the order of the queue.
    pub hint: QueueHint,
    /// The number of the last recorded attempt; zero if there was none.
    pub attempts: u32,
    /// The first attempt and the last [`QueueEntry::MAX_RECENT_ATTEMPTS`].
    pub history: Vec<AttemptRecord>,
}

impl QueueEntry {
    /// Number of most recent attempts that are kept, besides the first attempt.
    pub const MAX_RECENT_ATTEMPTS: usize = 8;

    /// The entries of a new message of which `stored` octets are stored; none if it has no
    /// recipients at other servers.
    pub fn of_message(message: MessageId, delivery: &Delivery, stored: u64) -> Vec<Self> {
        let Some(remote) = &delivery.remote else {
            return Vec::new();
        };
        let entry = |(part, queued): (u32, &cassmail_mail::QueuePart)| {
            let options = remote.options.for_recipients(&queued.recipients);
            let own_sender = options
                .forwards
                .values()
                .find_map(|forward| forward.sender.clone());
            Self {
                id: EntryId { message, part },
                reverse_path: own_sender
                    .map_or_else(|| delivery.reverse_path.clone(), ReversePath::Mailbox),
                account: remote.account,
                received_at: delivery.received_at,
                size: QueuedBody::size(stored, remote),
                needs: remote.needs,
                options,
                recipients: queued.recipients.iter().map(QueuedRecipient::new).collect(),
                state: EntryState::Active,
                due: delivery.received_at,
                hint: queued.hint,
                attempts: 0,
                history: Vec::new(),
            }
        };
        (0..).zip(&remote.parts).map(entry).collect()
    }

    /// The recipients that wait for the next attempt.
    pub fn waiting(&self) -> impl Iterator<Item = &Address> {
        let waiting = |to: &&QueuedRecipient| matches!(to.state, RecipientState::Waiting(_));
        self.recipients.iter().filter(waiting).map(|to| &to.address)
    }

    /// The alias through which its recipients get the message; all have the same one, or none.
    pub fn forward(&self) -> Option<&Forward> {
        self.options.forwards.values().next()
    }

    /// Whether no recipient waits any more.
    pub fn is_completed(&self) -> bool {
        self.waiting().next().is_none()
    }

    /// The entry's place in the queue.
    pub fn due_entry(&self) -> DueEntry {
        DueEntry {
            position: DuePosition {
                at: self.due,
                id: self.id,
            },
            hint: self.hint,
        }
    }

    /// Adds an attempt, as [`Queue::record`](super::Queue::record) describes it; for stores.
    pub fn record(&mut self, attempt: &Attempt) {
        if attempt.number > self.attempts {
            self.add(&StoredAttempt::from(attempt));
        }
    }

    /// Adds an attempt that a store has kept. Attempts of two processes may have the same number,
    /// if these did not know of each other: then the later one only completes recipients.
    pub fn add(&mut self, attempt: &StoredAttempt) {
        let is_known = attempt.number <= self.attempts;
        for to in &mut self.recipients {
            to.add(&attempt.results, is_known);
        }
        if is_known {
            return;
        }
        self.attempts = attempt.number;
        self.history.extend(AttemptRecord::of(attempt));
        if self.history.len() > Self::MAX_RECENT_ATTEMPTS + 1 {
            self.history.remove(1);
        }
        if self.state == EntryState::Active {
            self.due = attempt.due;
        }
        self.hint = attempt.hint;
    }
}

/// A recipient and the result so far.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueuedRecipient {
    /// The address.
    pub address: Address,
    /// The result so far.
    pub state: RecipientState,
}

impl QueuedRecipient {
    fn new(address: &Address) -> Self {
        Self {
            address: address.clone(),
            state: RecipientState::Waiting(None),
        }
    }

    fn add(&mut self, results: &[(Address, RecipientState)], only_final: bool) {
        let RecipientState::Waiting(_) = self.state else {
            return;
        };
        let is_final = |state: &RecipientState| !matches!(state, RecipientState::Waiting(_));
        let mut own = results.iter().filter(|(to, _)| *to == self.address);
        if let Some((_, state)) = own.next()
            && (is_final(state) || !only_final)
        {
            self.state = state.clone();
        }
    }
}

/// The result for a recipient so far.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecipientState {
    /// The recipient waits; with the reply of the last attempt that tried it.
    Waiting(Option<RemoteReply>),
    /// Another server has the message.
    Sent(RemoteReply),
    /// Delivery failed permanently, and the sender was told.
    Failed(RemoteReply),
}

impl RecipientState {
    /// What follows from the result of an attempt.
    fn after(result: &RecipientResult) -> Self {
        match result {
            RecipientResult::Sent(sent) => Self::Sent(sent.reply().clone()),
            RecipientResult::Rejected(reply) => Self::Failed(reply.clone()),
            RecipientResult::Deferred(reply) | RecipientResult::Unanswered(reply) => {
                Self::Waiting(Some(reply.clone()))
            }
        }
    }

    fn reply(&self) -> Option<&RemoteReply> {
        match self {
            Self::Sent(reply) | Self::Failed(reply) => Some(reply),
            Self::Waiting(reply) => reply.as_ref(),
        }
    }
}

/// Whether an entry is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum EntryState {
    /// The entry is sent when it is due.
    #[default]
    Active,
    /// An administrator or a limit holds it back. When it is too old, it still fails.
    Held,
    /// An administrator gave it up. It fails when it is due.
    Cancelled(Notify),
}

/// Whether the sender gets a report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Notify {
    /// Yes.
    Sender,
    /// No.
    None,
}

/// An attempt to send an entry.
#[derive(Debug, PartialEq, Eq)]
pub struct Attempt {
    /// Counts the attempts of the entry from 1.
    pub number: u32,
    /// When it ended.
    pub at: UnixTime,
    /// The server that was asked, with its address; empty if there was none.
    pub server: String,
    /// The results for those recipients that were tried; at least one.
    pub results: Vec<(Address, RecipientResult)>,
    /// When the entry is due again, if recipients are left and nothing holds it back.
    pub due: UnixTime,
    /// For the order of the queue until then.
    pub hint: QueueHint,
}

/// An attempt as stores with several writers keep it: without the proofs of its results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredAttempt {
    /// As in [`Attempt`], like the other fields.
    pub number: u32,
    /// When it ended.
    pub at: UnixTime,
    /// The server that was asked; empty if there was none.
    pub server: String,
    /// What follows for those recipients that were tried.
    pub results: Vec<(Address, RecipientState)>,
    /// When the entry is due again.
    pub due: UnixTime,
    /// For the order of the queue until then.
    pub hint: QueueHint,
}

impl From<&Attempt> for StoredAttempt {
    fn from(attempt: &Attempt) -> Self {
        let results = attempt.results.iter();
        let results = results.map(|(to, result)| (to.clone(), RecipientState::after(result)));
        Self {
            number: attempt.number,
            at: attempt.at,
            server: attempt.server.clone(),
            results: results.collect(),
            due: attempt.due,
            hint: attempt.hint,
        }
    }
}

/// What is kept of an attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttemptRecord {
    /// When it ended.
    pub at: UnixTime,
    /// The server that was asked, with its address; empty if there was none.
    pub server: String,
    /// The reply for the first recipient that waits, else that failed, else for the first one.
    pub reply: RemoteReply,
}

impl AttemptRecord {
    /// None if no recipient was tried.
    fn of(attempt: &StoredAttempt) -> Option<Self> {
        let results = attempt.results.iter().map(|(_, state)| state);
        let shown = results.min_by_key(|state| match state {
            RecipientState::Waiting(_) => 0,
            RecipientState::Failed(_) => 1,
            RecipientState::Sent(_) => 2,
        });
        Some(Self {
            at: attempt.at,
            server: attempt.server.clone(),
            reply: shown?.reply()?.clone(),
        })
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{QueuePart, RemoteDelivery, Sent};

    use super::*;

    fn reply(code: u16) -> RemoteReply {
        RemoteReply::new(code, None, "")
    }

    fn entry() -> QueueEntry {
        let part = QueuePart {
            recipients: ["a@x.example", "b@x.example"]
                .map(|to| to.parse().unwrap())
                .to_vec(),
            hint: QueueHint::default(),
        };
        let remote = RemoteDelivery {
            account: None,
            skipped: 0,
            prepended: Box::default(),
            needs: Needs::default(),
            options: SenderOptions::default(),
            parts: vec![part],
        };
        let delivery = Delivery {
            reverse_path: ReversePath::Null,
            received_at: UnixTime::from_micros(1),
            surrogate_size: None,
            owners: Vec::new(),
            remote: Some(Box::new(remote)),
        };
        QueueEntry::of_message(MessageId::from_key([1; 16]), &delivery, 7).remove(0)
    }

    fn attempt(results: [RecipientResult; 2], due: u64) -> StoredAttempt {
        let to = ["a@x.example", "b@x.example"].map(|to| to.parse().unwrap());
        StoredAttempt::from(&Attempt {
            number: 1,
            at: UnixTime::from_micros(2),
            server: String::new(),
            results: to.into_iter().zip(results).collect(),
            due: UnixTime::from_micros(due),
            hint: QueueHint::default(),
        })
    }

    /// Two processes that did not know of each other have each made the first attempt.
    #[test]
    fn attempts_with_one_number_complete_the_recipients_of_both() {
        let sent = || RecipientResult::Sent(Sent::asserted_accepted(reply(250)));
        let deferred = || RecipientResult::Deferred(reply(450));
        let one = attempt([sent(), deferred()], 10);
        let other = attempt([deferred(), sent()], 20);
        let mut both = entry();
        both.add(&one);
        both.add(&other);
        assert!(both.is_completed());
        assert_eq!((both.attempts, both.due), (1, UnixTime::from_micros(10)));
        assert_eq!(both.history.len(), 1);
    }
}
