//! Tells users that their mail is in mailboxes of this server, if they have asked for that (RFC
//! 3461 5.2.3).
//!
//! The report is stored after the message and before the 250. If the process ends in between, the
//! client sends the message again, and gets the report then. If the store fails in between, there
//! is no report: the sender does not know that the message has arrived, which is safe.

use std::time::Duration;

use cassmail_mail::{
    Address, EnhancedStatus, NotifyOn, RcptOptions, RemoteReply, ReversePath, SenderOptions,
};
use cassmail_outbound::{Dsn, DsnKind, ReturnedContent, dsn_for_accounts, store_generated_message};
use cassmail_store::traces::SenderNotice;
use cassmail_store::{StoreResult, Timeout};

use super::SmtpService;
use super::connection::SmtpHandler;
use super::transaction::{AcceptedRecipient, Transaction};
use crate::events::Event;

/// How long the store may take for a report. The client waits for its 250 meanwhile.
const REPORT_TIMEOUT: Timeout = Timeout(Duration::from_secs(10));

impl AcceptedRecipient {
    /// What the sender is told when the message is stored; none if they have not asked for it, or
    /// if another server gets the message, whose reply decides.
    fn arrival(&self) -> Option<DsnKind> {
        let notify = self.options.notify.unwrap_or_default();
        match (self.to.accounts.len(), self.to.remote.len()) {
            _ if !notify.success => None,
            (_, 0) => Some(DsnKind::Delivered),
            (0, 1) => None,
            _ => Some(DsnKind::Expanded),
        }
    }

    /// What the sender asks for about the addresses at other servers. Of several behind an alias,
    /// the success is reported once, for the alias (RFC 3461 5.2.7).
    fn remote_options(&self) -> RcptOptions {
        let mut options = self.options.clone();
        if self.arrival().is_some() {
            let without_success = |notify| NotifyOn {
                success: false,
                ..notify
            };
            options.notify = options.notify.map(without_success);
        }
        options
    }
}

impl Transaction {
    /// What the sender asks for, for other servers and for reports about them.
    pub(super) fn sender_options(&self) -> SenderOptions {
        let mut options = SenderOptions {
            message: self.sender.options.clone(),
            release_at: self.release_at,
            ..SenderOptions::default()
        };
        let asking = |recipient: &&AcceptedRecipient| recipient.options != RcptOptions::default();
        for recipient in self.recipients.iter().filter(asking) {
            let own = recipient.remote_options();
            for to in &recipient.to.remote {
                let of_address = options.recipients.entry(to.clone());
                of_address.or_insert_with(|| own.clone());
            }
        }
        options
    }

    /// Whether the sender gets a report when the message is stored. There is never one about a
    /// report.
    pub(super) fn reports_arrival(&self) -> bool {
        let mut recipients = self.recipients.iter();
        self.sender.reverse_path != ReversePath::Null
            && recipients.any(|recipient| recipient.arrival().is_some())
    }

    /// The recipients of a report of this kind.
    fn arrived(&self, kind: DsnKind, hostname: &str) -> Vec<(Address, RemoteReply)> {
        let stored = RemoteReply::missing(EnhancedStatus::new(2, 0, 0), "");
        let postmaster = || format!("postmaster@{hostname}").parse().ok();
        let recipients = self.recipients.iter();
        let recipients = recipients.filter(|recipient| recipient.arrival() == Some(kind));
        let named = recipients.filter_map(|recipient| recipient.named.clone().or_else(postmaster));
        named.map(|to| (to, stored.clone())).collect()
    }
}

impl SmtpHandler {
    /// Tells the sender of a message that was just stored where it has arrived. `header` is that of
    /// the message.
    pub(super) async fn report_arrival(&mut self, transaction: &Transaction, header: &[u8]) {
        for kind in [DsnKind::Delivered, DsnKind::Expanded] {
            match self.service.report_arrival(transaction, kind, header).await {
                Ok(Some(notice)) => self.emit(Event::SenderNotified(Box::new(notice))),
                Ok(None) => {}
                Err(error) => self.store_failed(&error),
            }
        }
    }
}

impl SmtpService {
    /// None if there is nothing to report, or if the account was removed.
    async fn report_arrival(
        &self,
        transaction: &Transaction,
        kind: DsnKind,
        header: &[u8],
    ) -> StoreResult<Option<SenderNotice>> {
        let hostname = &self.options.hostname;
        let recipients = transaction.arrived(kind, hostname);
        if recipients.is_empty() {
            return Ok(None);
        }
        let Some(user) = transaction.user() else {
            return Ok(None);
        };
        let ReversePath::Mailbox(sender) = &transaction.sender.reverse_path else {
            return Ok(None);
        };
        let Some(account) = self.directory.account(user).await? else {
            return Ok(None);
        };

        let id = self.mint();
        let now = self.clock.wall();
        let named = |recipient: &AcceptedRecipient| {
            let address = recipient.named.clone()?;
            Some((address, recipient.options.clone()))
        };
        let options = SenderOptions {
            message: transaction.sender.options.clone(),
            recipients: transaction.recipients.iter().filter_map(named).collect(),
            ..SenderOptions::default()
        };
        let report = Dsn {
            kind,
            id,
            hostname,
            sender,
            domain: sender.domain(),
            accepted_at: now,
            options: &options,
            recipients: &recipients,
            server: "",
            is_smarthost: false,
            at: now,
            returned: ReturnedContent::Header(header),
        };

        let (body, delivery) = dsn_for_accounts(&report, &[account], now);
        store_generated_message(&*self.store, id, body, delivery, REPORT_TIMEOUT).await?;
        Ok(Some(SenderNotice {
            message: transaction.id,
            report: id,
            reverse_path: transaction.sender.reverse_path.clone(),
            recipients: recipients.into_iter().map(|(to, _)| to).collect(),
            is_vacation: false,
        }))
    }
}
