//! Sends the vacation replies of absent accounts.
//!
//! A reply is stored after the message and before the 250. It is noted first, so a fault can lose
//! a reply, but never repeats one and never affects the message.

use std::time::Duration;

use cassmail_headers::Fields;
use cassmail_mail::{AccountId, Address, MessageId, Needs, ReversePath};
use cassmail_store::sets::{SenderPattern, SetOwner, Vacation};
use cassmail_store::traces::SenderNotice;
use cassmail_store::{SeenKey, StoreResult};

use super::connection::SmtpHandler;
use super::transaction::{AcceptedRecipient, Transaction};
use super::{AutomaticMessage, SmtpService};
use crate::events::Event;
use crate::inbound::{Inbound, VacationReply};

/// A sender gets one reply of an account in this time (RFC 3834 2).
const REPLY_INTERVAL: Duration = Duration::from_hours(7 * 24);

impl AcceptedRecipient {
    /// The account whose address this is, if it may have a vacation reply.
    fn responder(&self) -> Option<AccountId> {
        let owner = self.to.sole_owner().filter(|_| !self.is_repeated);
        owner.filter(|&account| self.to.has_rules(account))
    }
}

impl Transaction {
    /// Whether the header decides about a vacation reply.
    pub(super) fn may_get_reply(&self) -> bool {
        self.sender.reverse_path != ReversePath::Null
            && self
                .recipients
                .iter()
                .any(|recipient| recipient.responder().is_some())
    }
}

impl SmtpHandler {
    /// Replies to a message that was just stored, for each of its recipients who is absent.
    pub(super) async fn reply_for_absent(&mut self, transaction: &Transaction, header: &[u8]) {
        let path = &transaction.sender.reverse_path;
        let is_trusted = || {
            transaction.user().is_some()
                || !self.checks_senders
                || Inbound::scope_of(&self.peer).is_none()
        };
        let is_genuine = transaction
            .verdict
            .as_ref()
            .map_or_else(is_trusted, |verdict| verdict.allows_reply(path));
        if !is_genuine {
            return;
        }

        let ReversePath::Mailbox(to) = path else {
            return;
        };
        let original = &Fields::of(header);
        let reply = VacationReply { original, to };
        if !reply.is_wanted() {
            return;
        }

        for recipient in &transaction.recipients {
            match self.service.reply_for(transaction, recipient, &reply).await {
                Ok(None) => {}
                Ok(Some(report)) => self.emit(Event::VacationReplied(Box::new(SenderNotice {
                    message: transaction.id,
                    report,
                    reverse_path: path.clone(),
                    recipients: recipient.named.iter().cloned().collect(),
                    is_vacation: true,
                }))),
                Err(error) => return self.store_failed(&error),
            }
        }
    }
}

impl SmtpService {
    /// Returns the ID of the reply, if there is one.
    async fn reply_for(
        &self,
        transaction: &Transaction,
        recipient: &AcceptedRecipient,
        reply: &VacationReply<'_>,
    ) -> StoreResult<Option<MessageId>> {
        let Some((account, named)) = recipient.responder().zip(recipient.named.as_ref()) else {
            return Ok(None);
        };
        let rules = self
            .directory
            .inbound_rules(&SetOwner::Account(account))
            .await?;
        let now = self.clock.wall();
        let Some(vacation) = rules
            .vacation
            .as_ref()
            .filter(|vacation| vacation.is_active(now))
        else {
            return Ok(None);
        };

        let Some(from) = self.addressed_as(account, named, reply).await? else {
            return Ok(None);
        };
        let Some(destinations) = self.automatic_destinations(account, reply.to).await? else {
            return Ok(None);
        };
        if !self.note_reply(account, vacation, reply).await? {
            return Ok(None);
        }

        let id = self.mint();
        let text = reply.compose(&from, &vacation.text, (id, &self.options.hostname), now);
        let message = AutomaticMessage {
            id,
            text: text.into(),
            to: reply.to,
            destinations,
            signing_domain: from.domain(),
            smarthost_sender: Some(&from),
            tls: transaction.needs(Needs::default()).tls,
            is_notice: false,
        };
        Ok(self.send_automatic(message).await?.then_some(id))
    }

    /// The address of the account that stands in `To` or `Cc`: that from RCPT, or its primary one.
    async fn addressed_as(
        &self,
        account: AccountId,
        named: &Address,
        reply: &VacationReply<'_>,
    ) -> StoreResult<Option<Address>> {
        let directory = &self.directory;
        let base = |address: &Address| {
            directory.canonical(directory.without_tag(address).as_ref().unwrap_or(address))
        };
        let is_addressed = |own: &Address| {
            let own = base(own);
            reply.addressees().any(|other| base(&other) == own)
        };
        if is_addressed(named) {
            return Ok(Some(named.clone()));
        }
        let found = self.store.account(account).await?;
        Ok(found
            .map(|(profile, _)| profile.address)
            .filter(is_addressed))
    }

    /// Notes a reply; false if the sender has had one, or the account has sent too many.
    async fn note_reply(
        &self,
        account: AccountId,
        vacation: &Vacation,
        reply: &VacationReply<'_>,
    ) -> StoreResult<bool> {
        let set_at = vacation.set_at.as_micros().to_be_bytes();
        let key = |sender| {
            let sender = SenderPattern::spelling(&sender).to_string();
            SeenKey::of([
                b"vacation",
                &account.to_key()[..],
                &set_at,
                sender.as_bytes(),
            ])
        };
        let mut keys: Vec<_> = reply.senders().map(key).collect();
        keys.dedup();

        let now = self.clock.wall();
        for &key in &keys {
            let last = self.store.seen_at(key).await?;
            if last.is_some_and(|last| now.since(last) < REPLY_INTERVAL) {
                return Ok(false);
            }
        }
        if !self.rates.vacation_reply(account, self.clock.now()) {
            return Ok(false);
        }

        for key in keys {
            self.store.put_seen(key, now, REPLY_INTERVAL).await?;
        }
        Ok(true)
    }
}
