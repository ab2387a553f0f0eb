//! Mail of users to other servers: which recipients they may name, and what is queued of a message.

use std::sync::Arc;

use bytes::Bytes;
use cassmail_directory::Destinations;
use cassmail_mail::{
    AccountId, Address, Delivery, Domain, MessageId, Moment, RemoteDelivery, ReversePath,
    SenderOptions, Stored, UnixTime,
};
use cassmail_outbound::{
    Outbound, OutgoingText, RECIPIENT_CHECK_TIMEOUT, RecipientCheck, TextToSign,
};
use cassmail_smtp::server::{
    AuthorRefusal, CommitRefusal, Recipient, RecipientRefusal, RemoteRefusal, Sender,
};
use cassmail_store::StoreResult;

use super::SmtpService;
use super::connection::SmtpHandler;
use super::forwards::is_from_own_server;
use super::message::IncomingMessage;
use super::outgoing_copy::OutgoingTexts;
use super::sender_rules::check_authors;
use super::transaction::{OutgoingMessage, Transaction};

impl SmtpService {
    /// The check of recipients at other servers; none if users cannot send there.
    pub(super) fn recipient_check(&self) -> Option<&RecipientCheck> {
        let check = self.options.remote_recipients.as_ref();
        check.filter(|_| self.store.queue().is_some())
    }

    /// What other servers get of a user's message, and the domain that signs it; or why the user
    /// may not send this text.
    async fn submitted(
        &self,
        transaction: &Transaction,
        sender: (AccountId, &Address),
        text: OutgoingText,
    ) -> StoreResult<Result<(OutgoingMessage, Option<Domain>), CommitRefusal>> {
        let (account, _) = sender;
        let checked = match &text.authors {
            Some(authors) => check_authors(authors, sender, &self.directory, &*self.store).await?,
            None => Err(AuthorRefusal::Malformed),
        };

        let needs = transaction.needs(text.needs);
        let (mut parts, forwards) = transaction.queue_parts(Some(account), &text);
        let options = SenderOptions {
            forwards,
            ..transaction.sender_options()
        };
        let priority = options.message.priority.unwrap_or_default();
        for part in &mut parts {
            part.hint = part.hint.with_priority(priority);
        }

        let outgoing = |signing_domain| {
            let outgoing = OutgoingMessage {
                reverse_path: transaction.sender.reverse_path.clone(),
                remote: Box::new(RemoteDelivery {
                    account: Some(account),
                    skipped: text.skipped,
                    prepended: Box::default(),
                    needs,
                    options,
                    parts,
                }),
            };
            (outgoing, signing_domain)
        };
        Ok(checked.map(outgoing).map_err(CommitRefusal::Author))
    }

    /// The signature of a message, as it is sent; empty if it is not signed.
    async fn signature(&self, domain: Option<Domain>, text: Option<TextToSign>) -> Box<[u8]> {
        let domain = domain.filter(|_| self.outbound.get().is_none_or(|all| all.uses_dkim()));
        let Some(signer) = &self.signer else {
            return Box::default();
        };
        let Some((domain, text)) = domain.zip(text) else {
            return Box::default();
        };

        let signature = signer.sign(&domain, text).await;
        signature.unwrap_or_default().into()
    }
}

impl SmtpHandler {
    /// Accepts a recipient at another server, if a user has named it: clients leave the queue to
    /// their server (RFC 5321 3.6.3). It relays for no one else.
    pub(super) async fn accept_remote(
        &mut self,
        recipient: &Recipient,
    ) -> Result<Destinations, RecipientRefusal> {
        let service = Arc::clone(&self.service);
        let open = self.transaction.as_ref();
        let open = open.filter(|open| open.sender.user.is_some());
        let Some((check, open)) = service.recipient_check().zip(open) else {
            return Err(self.refuse_relay().await);
        };
        let Recipient::Mailbox(address) = recipient else {
            return Err(self.refuse_relay().await);
        };

        let outbound = service.outbound.get();
        if outbound.is_some_and(|outbound| outbound.is_suppressed(address)) {
            return Err(RecipientRefusal::Remote(RemoteRefusal::Suppressed));
        }
        let needs_tls = outbound.filter(|_| open.sender.require_tls);
        if needs_tls.is_some_and(|outbound| outbound.is_sent_in_clear(address.domain())) {
            return Err(RecipientRefusal::Remote(RemoteRefusal::RequireTls));
        }

        let checked = self.check_domain(check, address.domain()).await;
        checked.map_err(RecipientRefusal::Remote)?;
        Ok(Destinations::remote(address.clone()))
    }

    /// Whether users can send to other servers, and the sender is in a served domain. This only
    /// chooses the text of a refusal, so an error of the store counts as no.
    async fn may_relay_after_login(&mut self) -> bool {
        let reverse_path = self
            .transaction
            .as_ref()
            .map(|open| &open.sender.reverse_path);
        let Some(ReversePath::Mailbox(sender)) = reverse_path else {
            return false;
        };
        let domain = self.service.directory.cached_domain(sender.domain()).await;
        self.service.recipient_check().is_some() && matches!(domain, Ok(Some(_)))
    }

    /// Refuses a recipient whose domain is not served. A store without any domain is being set up
    /// or restored, and the mail is probably its own, so the sender has to try again.
    async fn refuse_relay(&mut self) -> RecipientRefusal {
        match self.service.directory.has_domains().await {
            Ok(true) if self.may_relay_after_login().await => RecipientRefusal::RelayNeedsLogin,
            Ok(true) => RecipientRefusal::NotLocal,
            Ok(false) => RecipientRefusal::NoDomains,
            Err(error) => {
                self.store_failed(&error);
                RecipientRefusal::Fault
            }
        }
    }

    /// Whether the mail of a user is held, since their password was probably stolen.
    fn is_held(&self, sender: &Sender) -> bool {
        let account = self.account.filter(|_| sender.user.is_some());
        let outbound = self.service.outbound.get();
        outbound
            .zip(account)
            .is_some_and(|(outbound, account)| outbound.is_held(account))
    }

    /// Whether the message may have `more` recipients at other servers, named or behind an alias.
    pub(super) fn check_sender(
        &self,
        open: &Transaction,
        more: usize,
    ) -> Result<(), RemoteRefusal> {
        if self.is_held(&open.sender) {
            return Err(RemoteRefusal::Held);
        }

        let mail_source = self.mail_source(open.user());
        let before = open
            .distinct_recipients()
            .map(|recipient| recipient.to.remote.len());
        let count = before.sum::<usize>() + more;
        let rates = &self.service.rates;
        let now = self.service.clock.now();
        if self.is_over_rate(rates.allows_remote(&mail_source, count, now)) {
            return Err(RemoteRefusal::TooMany);
        }
        Ok(())
    }

    /// Looks up a domain, unless another recipient of the message is there.
    async fn check_domain(
        &mut self,
        check: &RecipientCheck,
        domain: &Domain,
    ) -> Result<(), RemoteRefusal> {
        let Some(open) = &mut self.transaction else {
            return Ok(());
        };
        if open
            .remote_recipients()
            .any(|known| known.domain() == domain)
        {
            return Ok(());
        }

        let clock = &*self.service.clock;
        let begun_at = clock.now();
        let timeout = RECIPIENT_CHECK_TIMEOUT.saturating_sub(open.waited_for_dns);
        let checked = check.check(domain, timeout, clock).await;
        open.waited_for_dns += clock.now().since(begun_at);
        checked
    }

    /// Stores a message that goes to other servers, too.
    pub(super) async fn store_outgoing(
        &mut self,
        transaction: &Transaction,
        message: &mut IncomingMessage,
        text: OutgoingText,
        begun_at: Moment,
    ) -> Result<Stored, CommitRefusal> {
        if transaction
            .recipients
            .iter()
            .all(|recipient| recipient.is_loop(&text))
        {
            return Err(CommitRefusal::Loop);
        }

        let outgoing = match self.account.zip(transaction.user()) {
            Some(sender) => self.service.submitted(transaction, sender, text).await,
            None => {
                let is_trusted = is_from_own_server(&message.smtp_details.with);
                let forwarded = self.service.forwarded(transaction, text, is_trusted);
                let forwarded = forwarded.await;
                forwarded.map(|outgoing| outgoing.map(|outgoing| (outgoing, None)))
            }
        };
        let (mut outgoing, signing_domain) = outgoing.map_err(|error| {
            self.store_failed(&error);
            CommitRefusal::Fault
        })??;
        if outgoing.remote.parts.is_empty() {
            return self
                .commit_rounds(transaction, message, None, begun_at)
                .await;
        }

        let mail_source = self.mail_source(transaction.user());
        let parts = outgoing.remote.parts.iter();
        let count = parts.map(|part| part.recipients.len()).sum();
        let rates = &self.service.rates;
        if self.is_returned_too_often(transaction)
            || self.is_over_rate(rates.remote_recipients(&mail_source, count, begun_at))
        {
            return Err(CommitRefusal::TooManyRemote);
        }

        let OutgoingTexts { whole, to_sign } = message.outgoing_texts();
        outgoing.remote.prepended = self.service.signature(signing_domain, to_sign).await;

        let outbound = self.service.outbound.get().cloned();
        let queued = outbound.map(|outbound| (outbound, outgoing.clone()));
        let stored = self
            .commit_rounds(transaction, message, Some(outgoing), begun_at)
            .await;

        if stored.is_ok()
            && let Some((outbound, outgoing)) = queued
        {
            let received_at = message.received_at;
            send(&outbound, (transaction.id, received_at), outgoing, whole);
        }
        let may_be_stored = matches!(stored, Ok(_) | Err(CommitRefusal::Indeterminate));
        if !may_be_stored {
            self.service.rates.give_back_remote(&mail_source, count);
        }
        stored
    }
}

/// Sends a message that was stored. `text` is all of it, if it is small.
fn send(
    outbound: &Outbound,
    (id, received_at): (MessageId, UnixTime),
    outgoing: OutgoingMessage,
    text: Option<Bytes>,
) {
    let delivery = Delivery {
        reverse_path: outgoing.reverse_path,
        received_at,
        surrogate_size: None,
        owners: Vec::new(),
        remote: Some(outgoing.remote),
    };
    if let Some(text) = text {
        outbound.cache_new_message(id, &delivery, &text);
    }
    if let Some(remote) = &delivery.remote {
        outbound.accepted(id, received_at, remote);
    }
}
