//! Values for unit tests.

use cassmail_mail::{
    AccountId, Address, EntryId, IdMinter, Needs, NodeId, QueueHint, RemoteReply, ReversePath,
    SenderOptions, UnixTime,
};
use cassmail_smtp::client::Stage;
use cassmail_store::queue::{EntryState, QueueEntry, QueuedRecipient, RecipientState};

/// The time at which all messages of these tests are accepted.
pub(crate) const ACCEPTED_AT: UnixTime = UnixTime::from_micros(1_700_000_000_000_000);

pub(crate) const STAGES: [Stage; 11] = [
    Stage::Connect,
    Stage::Greeting,
    Stage::Hello,
    Stage::StartTls,
    Stage::Login,
    Stage::Extensions,
    Stage::Mail,
    Stage::Rcpt,
    Stage::Data,
    Stage::Text,
    Stage::FinalDot,
];

/// A reply such as `550 5.1.1` or `550`. A status alone stands for a reply that is missing.
pub(crate) fn reply(text: &str) -> RemoteReply {
    let (code, status) = text.split_once(' ').unwrap_or((text, ""));
    match code.parse() {
        Ok(code) => RemoteReply::new(code, status.parse().ok(), "no"),
        Err(_) => RemoteReply::missing(code.parse().unwrap(), "no reply"),
    }
}

/// An untried entry for these recipients, which are separated by spaces.
pub(crate) fn entry(recipients: &str) -> QueueEntry {
    let bob: Address = "bob@here.example".parse().unwrap();
    let account = AccountId::of(&bob, 1);
    let recipients: Vec<QueuedRecipient> = recipients
        .split(' ')
        .map(|address| QueuedRecipient {
            address: address.parse().unwrap(),
            state: RecipientState::Waiting(None),
        })
        .collect();
    QueueEntry {
        id: EntryId {
            message: IdMinter::new(NodeId::from_random(1)).mint(ACCEPTED_AT),
            part: 0,
        },
        hint: QueueHint::new(recipients[0].address.domain(), Some(account)),
        reverse_path: ReversePath::Mailbox(bob),
        account: Some(account),
        received_at: ACCEPTED_AT,
        size: 100,
        needs: Needs::default(),
        options: SenderOptions::default(),
        recipients,
        state: EntryState::Active,
        due: ACCEPTED_AT,
        attempts: 0,
        history: Vec::new(),
    }
}
