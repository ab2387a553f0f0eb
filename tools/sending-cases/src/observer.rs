//! Combines what a sender says about each recipient with what the servers have received.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::case::{Case, recipient_key};
use crate::cases::cases;
use crate::servers::{ReceivedMessage, Servers};
use crate::verdicts::Verdicts;

/// The state of a recipient at the sender under test, after an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    /// The sender did not accept the message.
    Refused,
    /// The recipient waits in the queue.
    Deferred,
    /// The author has got a report of the failure.
    Returned,
    /// The message is in the mailbox of the postmaster.
    Kept,
    /// The sender has finished without a report. Unless a server has the message, it is lost.
    Finished,
}

/// Collects what becomes of all recipients, attempt by attempt.
#[derive(Debug)]
pub struct Observer {
    servers: Arc<Servers>,
    /// The number of received messages that belong to earlier attempts.
    seen: usize,
    /// The status and the description of each attempt, by the key of the recipient.
    attempts: BTreeMap<String, Vec<(Status, String)>>,
}

impl Observer {
    /// Observes these servers, which have received nothing yet.
    pub fn new(servers: Arc<Servers>) -> Self {
        Self {
            servers,
            seen: 0,
            attempts: BTreeMap::new(),
        }
    }

    /// Notes an attempt, after the sender has finished it for all cases. `status` is asked for each
    /// recipient of each case.
    pub fn note_attempt(&mut self, status: impl Fn(&Case, &str) -> Status) {
        let mut copies = self.new_copies();
        for case in cases() {
            for recipient in case.recipients() {
                let key = recipient_key(&recipient);
                let copies = copies.remove(&key).unwrap_or_default();
                let status = status(case, &recipient);
                let attempts = self.attempts.entry(key).or_default();
                let is_open = attempts.last().is_none_or(|it| it.0 == Status::Deferred);
                if is_open || !copies.is_empty() {
                    attempts.push((status, describe(case, status, &copies)));
                }
            }
        }
    }

    /// The verdict for each case. Where its recipients differ, it has the number of each kind.
    pub fn verdicts(&self) -> Verdicts {
        let verdict = |case: &Case| {
            let mut counts = BTreeMap::<String, usize>::new();
            for recipient in case.recipients() {
                *counts.entry(self.history(&recipient)).or_default() += 1;
            }
            if counts.len() == 1 {
                return counts.into_keys().collect();
            }
            let kinds = counts.iter().map(|(kind, count)| format!("{count} {kind}"));
            kinds.collect::<Vec<_>>().join("; ")
        };
        let verdicts = cases().iter().map(|it| (it.name.clone(), verdict(it)));
        Verdicts(verdicts.collect())
    }

    fn history(&self, recipient: &str) -> String {
        let attempts = self.attempts.get(&recipient_key(recipient));
        let attempts = attempts.into_iter().flatten().map(|it| it.1.as_str());
        attempts.collect::<Vec<_>>().join(", then ")
    }

    /// What has arrived since the last attempt, by the key of the recipient.
    fn new_copies(&mut self) -> BTreeMap<String, Vec<Arc<ReceivedMessage>>> {
        let mut copies = BTreeMap::<_, Vec<_>>::new();
        for message in self.servers.received().split_off(self.seen) {
            self.seen += 1;
            for recipient in &message.recipients {
                let key = recipient_key(recipient);
                copies.entry(key).or_default().push(Arc::clone(&message));
            }
        }
        copies
    }
}

/// One attempt for one recipient, such as `sent to mx2 tls`.
fn describe(case: &Case, status: Status, copies: &[Arc<ReceivedMessage>]) -> String {
    let word = match status {
        Status::Refused => "refused",
        Status::Deferred => "deferred",
        Status::Returned => "returned",
        Status::Kept => "kept",
        Status::Finished => "lost",
    };
    let places: Vec<_> = copies.iter().map(|copy| place(case, copy)).collect();
    match (status, places.join(" and ")) {
        (_, places) if places.is_empty() => word.to_owned(),
        (Status::Finished, places) => format!("sent to {places}"),
        (_, places) => format!("{word} with a copy at {places}"),
    }
}

/// Where and how a copy has arrived. Fields in front of the text are no change.
fn place(case: &Case, copy: &ReceivedMessage) -> String {
    let protection = if copy.has_tls { "tls" } else { "clear" };
    let is_unchanged = copy.text.ends_with(&case.text());
    let change = if is_unchanged { "" } else { " changed" };
    format!("{} {protection}{change}", copy.host.label())
}
