//! Keeps mail here that cannot be forwarded, since the next server would take its unproved author
//! for one of ours. The other recipients get it as if nobody forwarded.
//!
//! This changes the copies of a message, so it is decided before any of them is written.

use std::collections::HashMap;

use bytes::Bytes;
use cassmail_directory::{Receiver, Resolution, postmaster_of};
use cassmail_headers::{Field, HeaderEditor};
use cassmail_outbound::TextScan;
use cassmail_smtp::server::Hop;
use cassmail_store::StoreResult;
use cassmail_store::traces::RemoteAttempt;
use cassmail_wire::Peer;

use super::SmtpService;
use super::connection::SmtpHandler;
use super::copies::MAX_COPIES_PER_MAILBOX;
use super::forwards::is_from_own_server;
use super::message::IncomingMessage;
use super::transaction::{AcceptedRecipient, Transaction};
use crate::inbound::Verdict;

const REASON: &str = "not forwarded, since its sender claims a domain of this server without \
                      proof; a device has to log in, or be a relay";

/// The beginning of a message that is forwarded without checks, until its authors are known.
pub(super) struct MessageStart {
    hop: Hop,
    pub(super) text: Vec<u8>,
}

impl MessageStart {
    /// None if the copies of the message do not depend on its header.
    pub(super) fn if_needed(transaction: &Transaction, hop: &Hop) -> Option<Box<Self>> {
        let is_needed = transaction.is_forwarded() && !is_from_own_server(hop.with);
        is_needed.then(|| {
            Box::new(Self {
                hop: hop.clone(),
                text: Vec::new(),
            })
        })
    }

    /// Returns whether it has enough.
    pub(super) fn feed(&mut self, piece: &[u8]) -> bool {
        self.text.extend_from_slice(piece);
        self.text.len() > TextScan::MAX_HEADER_SIZE
    }
}

impl SmtpHandler {
    /// Begins to write the message whose start was buffered. After a failure there is no message.
    pub(super) async fn write_start(&mut self) {
        let (Some(start), Some(open)) = (self.start.take(), &mut self.transaction) else {
            return;
        };
        let arrival = (&self.peer, &start.hop);
        match self
            .service
            .begin_unchecked(open, arrival, start.text.into(), &|_| false)
            .await
        {
            Ok(message) => self.message = Some(message),
            Err(error) => self.store_failed(&error),
        }
    }
}

impl SmtpService {
    /// Begins a message that streams to the store, with its header and without some fields of that.
    pub(super) async fn begin_unchecked(
        &self,
        transaction: &mut Transaction,
        (peer, hop): (&Peer, &Hop),
        start: Bytes,
        removes: &(impl Fn(Field<'_>) -> bool + Sync),
    ) -> StoreResult<IncomingMessage> {
        self.withhold_forwards(transaction, None, &start).await?;
        let mut message = transaction.begin(self, peer, hop).await?;
        let mut editor = HeaderEditor::new(None);
        message.feed(editor.edit(Some(start), removes)).await;
        message.feed(editor.edit(None, removes)).await;
        Ok(message)
    }

    /// Replaces the forwards that may not leave by mailboxes. Returns false if a recipient has
    /// none, or one would get too many copies; then the message is refused, so its sender knows.
    pub(super) async fn withhold_forwards(
        &self,
        transaction: &mut Transaction,
        mut verdict: Option<&mut Verdict>,
        start: &[u8],
    ) -> StoreResult<bool> {
        let reverse_path = &transaction.sender.reverse_path;
        if !transaction.is_forwarded()
            || verdict
                .as_ref()
                .is_some_and(|one| one.is_genuine(reverse_path))
        {
            return Ok(true);
        }
        let text = TextScan::of_received(start);
        let is_shared = transaction.distinct_recipients().count() > 1;
        let mut copies = HashMap::<_, usize>::new();
        for (position, recipient) in transaction.recipients.iter_mut().enumerate() {
            let Some(address) = recipient.forwarding_address() else {
                continue;
            };
            let forwarded = self.forwarded_message(address, reverse_path, &text);
            if self.forwarder.sender(forwarded).await?.is_ok() {
                continue;
            }
            let keepers = self.keepers(recipient, is_shared).await?;
            for keeper in &keepers {
                let count = copies.entry(keeper.account).or_default();
                *count += 1;
                if *count > MAX_COPIES_PER_MAILBOX {
                    return Ok(false);
                }
            }
            if let Some(verdict) = &mut verdict {
                let accounts: Vec<_> = keepers.iter().map(|one| one.account).collect();
                verdict.keep_forward(position, &accounts);
            }
            recipient.to.accounts.extend(keepers);
            if recipient.to.accounts.is_empty() {
                return Ok(false);
            }
            transaction.withheld.push(RemoteAttempt {
                message: transaction.id,
                reverse_path: reverse_path.clone(),
                recipients: std::mem::take(&mut recipient.to.remote),
                server: String::new(),
                reply: REASON.to_owned(),
                next_at: None,
                alias: recipient.named.clone(),
                original_sender: None,
            });
        }
        Ok(true)
    }

    /// The mailboxes that get a message in place of a recipient's forwards: those of the accounts
    /// that forward. If there is none at all, and a refusal would hit other recipients, that of the
    /// postmaster. Like the members of a list, a full one gets the message if another has room.
    async fn keepers(
        &self,
        recipient: &AcceptedRecipient,
        is_shared: bool,
    ) -> StoreResult<Vec<Receiver>> {
        let (Some(named), to) = (&recipient.named, &recipient.to) else {
            return Ok(Vec::new());
        };
        let mut keepers = Vec::new();
        if to.forwarded_by.is_some()
            && let Resolution::Found(local) = self.directory.resolve_locally(named).await?
        {
            let is_new = |one: &Receiver| to.accounts.iter().all(|old| old.account != one.account);
            keepers.extend(local.accounts.into_iter().filter(is_new));
        }
        if is_shared
            && keepers.is_empty()
            && to.accounts.is_empty()
            && let Some(domain) = self.directory.domain(named.domain()).await?
            && let Some(address) = postmaster_of(&domain)
            && let Resolution::Found(postmaster) = self.directory.resolve_locally(&address).await?
        {
            keepers = postmaster.accounts;
        }
        Ok(keepers)
    }
}
