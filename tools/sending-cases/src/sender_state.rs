//! Finds the status of a recipient from what the users and the administrator of cassmail can see.

use std::collections::{BTreeMap, BTreeSet};

use crate::case::{Case, POSTMASTER, recipient_key};
use crate::observer::Status;
use crate::servers::Servers;

/// The queue of cassmail and the mail that it has delivered to authors, after an attempt.
#[derive(Debug, Default)]
pub struct SenderState {
    /// The names of the cases whose message was not accepted.
    refused: BTreeSet<String>,
    /// The keys of the recipients in the queue.
    waiting: BTreeSet<String>,
    /// Messages by the address that has them, here or at another server.
    mail: BTreeMap<String, Vec<String>>,
}

impl SenderState {
    /// Begins with the cases that were refused, and with the reports that other servers have.
    pub fn new(refused: &[&Case], servers: &Servers) -> Self {
        let mut state = Self {
            refused: refused.iter().map(|case| case.name.clone()).collect(),
            ..Self::default()
        };
        for message in servers.received() {
            if message.mail_argument.starts_with("<>") {
                for recipient in &message.recipients {
                    state.add_mail(recipient, &message.text);
                }
            }
        }
        state
    }

    /// Adds a recipient that waits in the queue.
    pub fn add_waiting(&mut self, recipient: &str) {
        self.waiting.insert(recipient_key(recipient));
    }

    /// Adds a message in the mailbox of a user or of [`POSTMASTER`].
    pub fn add_mail(&mut self, address: &str, text: &[u8]) {
        let text = String::from_utf8_lossy(text).into_owned();
        self.mail.entry(address.to_owned()).or_default().push(text);
    }

    /// The status of one recipient of a case.
    pub fn status(&self, case: &Case, recipient: &str) -> Status {
        let mail_of = |address: &str| self.mail.get(address).into_iter().flatten();
        // A report may name a single recipient in another way: encoded, or as the alias.
        let is_only = case.recipient_prefixes.len() == 1;
        let is_about = |report: &str| is_only || report.contains(&format!("; {recipient}\r\n"));
        let mut reports = mail_of(&case.sender());
        if self.refused.contains(&case.name) {
            Status::Refused
        } else if self.waiting.contains(&recipient_key(recipient)) {
            Status::Deferred
        } else if reports.any(|it| it.contains("\r\nAction: failed\r\n") && is_about(it)) {
            Status::Returned
        } else if mail_of(POSTMASTER).any(|text| text.contains(&case.message_id())) {
            Status::Kept
        } else {
            Status::Finished
        }
    }
}
