//! Delivers mail locally instead of forwarding it, if its author claims a domain of this server
//! without proof: the next server would trust that claim. Other recipients are not affected.
//!
//! This changes the copies of a message, so it is decided before any copy is written.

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
use super::copies::MAX_COPIES_PER_MAILBOX;
use super::message::IncomingMessage;
use super::transaction::{AcceptedRecipient, Transaction};
use crate::inbound::Verdict;

const REASON: &str = "not forwarded, since its sender claims a domain of this server without \
                      proof; a device has to log in, or be a relay";

impl SmtpService {
    /// Begins a message that streams to the store, and writes `start`, the text buffered so far.
    /// Header fields for which `removes` returns true are left out.
    pub(super) async fn begin_unchecked(
        &self,
        transaction: &mut Transaction,
        peer: &Peer,
        hop: &Hop,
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

    /// Replaces the forwards that may not leave with local mailboxes. Returns false if a recipient
    /// is left without a mailbox, or a mailbox would get too many copies. The message must be
    /// refused then, so that its sender knows.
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
                .is_some_and(|verdict| verdict.is_genuine(reverse_path))
        {
            return Ok(true);
        }

        let text = TextScan::of_received(start);
        let has_other_recipients = transaction.distinct_recipients().count() > 1;
        let mut copies = HashMap::<_, usize>::new();
        for (position, recipient) in transaction.recipients.iter_mut().enumerate() {
            let Some(address) = recipient.forwarding_address() else {
                continue;
            };
            let forwarded = self.forwarded_message(address, reverse_path, &text);
            if self.forwarder.sender(forwarded).await?.is_ok() {
                continue;
            }

            let mailboxes = self
                .fallback_mailboxes(recipient, has_other_recipients)
                .await?;
            for mailbox in &mailboxes {
                let count = copies.entry(mailbox.account).or_default();
                *count += 1;
                if *count > MAX_COPIES_PER_MAILBOX {
                    return Ok(false);
                }
            }

            if let Some(verdict) = &mut verdict {
                let accounts: Vec<_> = mailboxes.iter().map(|mailbox| mailbox.account).collect();
                verdict.keep_forward(position, &accounts);
            }
            recipient.to.accounts.extend(mailboxes);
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

    /// The mailboxes that get a message in place of a recipient's forwards: the mailboxes of the
    /// forwarding accounts. The postmaster gets the message if the recipient has no mailbox at all
    /// and a refusal would hit other recipients. As with the members of a list, a full mailbox
    /// gets the message if another mailbox has room.
    async fn fallback_mailboxes(
        &self,
        recipient: &AcceptedRecipient,
        has_other_recipients: bool,
    ) -> StoreResult<Vec<Receiver>> {
        let to = &recipient.to;
        let Some(named) = &recipient.named else {
            return Ok(Vec::new());
        };

        let mut mailboxes = Vec::new();
        if to.forwarded_by.is_some()
            && let Resolution::Found(local) = self.directory.resolve_locally(named).await?
        {
            let is_new =
                |mailbox: &Receiver| to.accounts.iter().all(|old| old.account != mailbox.account);
            mailboxes.extend(local.accounts.into_iter().filter(is_new));
        }

        if has_other_recipients
            && mailboxes.is_empty()
            && to.accounts.is_empty()
            && let Some(domain) = self.directory.domain(named.domain()).await?
            && let Some(address) = postmaster_of(&domain)
            && let Resolution::Found(postmaster) = self.directory.resolve_locally(&address).await?
        {
            mailboxes = postmaster.accounts;
        }
        Ok(mailboxes)
    }
}
