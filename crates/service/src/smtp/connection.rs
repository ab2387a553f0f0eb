//! Answers the questions of one SMTP connection: login, sender, recipients, message.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use cassmail_directory::{Destinations, Receiver, Resolution};
use cassmail_mail::{AccountId, Address, Moment, RcptOptions, ReversePath, Stored};
use cassmail_smtp::Verb;
use cassmail_smtp::server::{
    Answer, CommitRefusal, Committed, LateRefusal, Login, LoginRefusal, Note, Question, Recipient,
    RecipientRefusal, Sender, SenderRefusal, Session,
};
use cassmail_store::directory::{AliasSenders, LoginService, SendingLimits};
use cassmail_store::{ErrorKind, Health, Reason, StoreError, Timeout, delivered_size};
use cassmail_telemetry::Limit;
use cassmail_wire::sasl::{LoginAttempt, LoginSuccess};
use cassmail_wire::{CloseReason, Handler, Peer};

use super::message_state::MessageState;
use super::sender_rules::is_own_sender;
use super::transaction::{AcceptedRecipient, OutgoingMessage, Transaction, incoming};
use super::without_login::{RateUsage, WithoutLogin};
use super::{SmtpService, copies};
use crate::events::Event;
use crate::login::{LoggedIn, SessionLogin};
use crate::policy::rate_limits::MailSource;
use crate::policy::session_count::{SessionGuard, TooManySessions};
use crate::smtp::message::IncomingMessage;

impl SmtpService {
    /// A handler for one connection.
    pub fn handler(self: &Arc<Self>, peer: Peer) -> SmtpHandler {
        SmtpHandler {
            service: Arc::clone(self),
            peer,
            login: SessionLogin::new(
                self.logins.clone(),
                self.events.clone(),
                LoginService::Submission,
            ),
            without_login: WithoutLogin::default(),
            account: None,
            session_guard: None,
            sending_limits: SendingLimits::default(),
            rate_usage: RateUsage::default(),
            is_loopback: false,
            checks_senders: false,
            transaction: None,
            message: MessageState::None,
            refused: None,
        }
    }

    /// A handler for mail that the queue delivers to this server.
    pub fn loopback_handler(self: &Arc<Self>, peer: Peer) -> SmtpHandler {
        SmtpHandler {
            is_loopback: true,
            ..self.handler(peer)
        }
    }
}

/// Answers one SMTP session.
pub struct SmtpHandler {
    pub(super) service: Arc<SmtpService>,
    pub(super) peer: Peer,
    login: SessionLogin,
    pub(super) without_login: WithoutLogin,
    /// The account that has logged in. Its address may change while the session is open.
    pub(super) account: Option<AccountId>,
    /// Held while a user is logged in.
    session_guard: Option<SessionGuard>,
    /// The limits of the account, as they were at MAIL.
    sending_limits: SendingLimits,
    pub(super) rate_usage: RateUsage,
    /// Whether the client is the queue of this server.
    is_loopback: bool,
    /// Whether the client may be another server.
    pub(super) checks_senders: bool,
    pub(super) transaction: Option<Transaction>,
    /// The message of the transaction. Only `message_state.rs` changes its state.
    pub(super) message: MessageState,
    /// The transaction of a message that was just refused, for the notes of that.
    refused: Option<Transaction>,
}

impl Handler for SmtpHandler {
    type Session = Session;

    async fn answer(&mut self, question: Question) -> Answer {
        self.refused = None;
        match question {
            Question::StartScram(user) => {
                Answer::StartScram(self.login.start_scram(&self.peer, &user).await)
            }
            Question::LogIn(attempt) => Answer::LogIn(self.log_in(attempt).await),
            Question::Sender(sender) => Answer::Sender(self.open(sender).await),
            Question::Recipient(recipient, options) => {
                Answer::Recipient(self.accept_recipient(recipient, options).await)
            }
            Question::Begin(hop) => Answer::Begin(self.begin_message(&hop).await),
            Question::Commit => Answer::Commit(self.commit().await),
            Question::CommitEach => Answer::CommitEach(self.commit_each().await),
            Question::Forget => {
                self.forget();
                Answer::Forgotten
            }
        }
    }

    async fn body(&mut self, piece: Bytes) {
        self.feed_message(piece).await;
    }

    fn buffered(&self) -> usize {
        self.message.buffered()
    }

    fn poll_revoked(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.login.poll_revoked(cx)
    }

    fn note(&mut self, note: Note) {
        // A refused message has ended its transaction by now. Later commands do not belong to it.
        let is_of_message = matches!(note.verb, Verb::Data | Verb::Bdat | Verb::Unasked);
        let refused = self.refused.as_ref().filter(|_| is_of_message);
        let transaction = self.transaction.as_ref().or(refused);
        self.emit(Event::SmtpRefused(note, transaction));
        if let Some(open) = &mut self.transaction {
            open.refused_to = None;
        }
    }

    fn closed(&mut self, session: &Session, reason: CloseReason) {
        self.emit(Event::SmtpClosed(session, reason));
    }
}

impl SmtpHandler {
    pub(super) fn emit(&self, event: Event<'_>) {
        self.service.events.emit(&self.peer, event);
    }

    pub(super) fn store_failed(&self, error: &StoreError) {
        self.emit(Event::StoreFailed(None, error));
    }

    /// Drops the transaction. If its message had begun, the message is being refused, and the note
    /// of that comes next.
    fn forget(&mut self) {
        let has_begun = self.message.is_in_progress();
        self.message.discard();
        self.refused = self.transaction.take().filter(|_| has_begun);
    }

    async fn log_in(
        &mut self,
        attempt: LoginAttempt,
    ) -> Result<(Login, LoginSuccess), LoginRefusal> {
        let service = &self.service;
        let count_session = |user: &LoggedIn| {
            // The session of an earlier login must not count against this one.
            self.session_guard = None;
            let max_sessions = service.options.sessions_per_account;
            self.session_guard = service
                .session_counter
                .admit(&self.peer, user, max_sessions, &service.events)
                .map_err(|TooManySessions| LoginRefusal::TooManySessions)?;
            Ok(())
        };
        let (user, success) = self
            .login
            .log_in(&self.peer, attempt, count_session)
            .await?;

        self.account = Some(user.id);
        let login = Login {
            address: user.address,
        };
        Ok((login, success))
    }

    /// The source or account for which messages and recipients are counted.
    pub(super) fn mail_source(&self, user: Option<&Address>) -> MailSource {
        MailSource::new(self.peer.source, user).with_limits(self.sending_limits)
    }

    async fn read_sending_limits(&mut self) -> Result<(), SenderRefusal> {
        if let Some(account) = self.account {
            let limits = self.service.directory.sending_limits(account).await;
            self.sending_limits = limits.map_err(|error| {
                self.store_failed(&error);
                SenderRefusal::Fault
            })?;
        }
        Ok(())
    }

    /// Whether a rate limit refuses this, which is counted.
    pub(super) fn is_over_rate(&self, counted: Result<(), Limit>) -> bool {
        let Err(limit) = counted else { return false };
        self.emit(Event::RateExceeded(limit));
        true
    }

    async fn open(&mut self, mut sender: Sender) -> Result<(), SenderRefusal> {
        self.transaction = None;
        self.message.discard();

        match self.service.store.health() {
            Health::Full => return Err(SenderRefusal::Full),
            Health::Unreachable(_) | Health::Poisoned(_) => return Err(SenderRefusal::Fault),
            Health::Healthy | Health::Degraded(_) => {}
        }

        self.identify(&mut sender).await?;
        if !self.may_send_as(&sender).await? {
            return Err(SenderRefusal::NotYours);
        }
        let release_at = self.service.release_at(&sender)?;

        self.read_sending_limits().await?;
        let mail_source = self.mail_source(sender.user.as_ref().map(|user| &user.address));
        let now = self.service.clock.now();
        if self.is_over_rate(self.service.rates.message(&mail_source, now)) {
            return Err(SenderRefusal::TooMany);
        }
        self.rate_usage.messages += 1;

        let id = self.service.mint();
        self.transaction = Some(Transaction {
            id,
            further_ids: Vec::new(),
            sender,
            recipients: Vec::new(),
            waited_for_dns: Duration::ZERO,
            release_at,
            verdict: None,
            marks: BTreeMap::new(),
            account: self.account,
            may_be_blocked: false,
            withheld: Vec::new(),
            refused_to: None,
        });
        Ok(())
    }

    /// Users may send from their own addresses (RFC 6409 4.2), or with an empty sender, as reports
    /// do.
    async fn may_send_as(&mut self, sender: &Sender) -> Result<bool, SenderRefusal> {
        if sender.user.is_none() {
            return Ok(true);
        }
        let ReversePath::Mailbox(address) = &sender.reverse_path else {
            return Ok(true);
        };
        let Some(account) = self.account else {
            return Ok(false);
        };

        let service = &self.service;
        let is_own = is_own_sender(address, account, &service.directory, &*service.store).await;
        is_own.map_err(|error| {
            self.store_failed(&error);
            SenderRefusal::Fault
        })
    }

    async fn accept_recipient(
        &mut self,
        recipient: Recipient,
        options: RcptOptions,
    ) -> Result<(), RecipientRefusal> {
        // Unknown recipients count as well, since clients that guess addresses name many.
        let user = self.transaction.as_ref().and_then(Transaction::user);
        let mail_source = self.mail_source(user);
        let now = self.service.clock.now();
        if self.is_over_rate(self.service.rates.recipient(&mail_source, now)) {
            return Err(RecipientRefusal::TooMany);
        }
        self.rate_usage.recipients += 1;

        let recipient = match recipient {
            Recipient::Name(name) => {
                let address = self.service.logins.in_default_domain(name);
                Recipient::Mailbox(address.ok_or(RecipientRefusal::Unknown)?)
            }
            Recipient::Postmaster => Box::pin(self.postmaster()).await?,
            named @ Recipient::Mailbox(_) => named,
        };
        let to = self.destinations(&recipient).await?;
        let named = match &recipient {
            Recipient::Mailbox(address) => Some(address.clone()),
            Recipient::Name(_) | Recipient::Postmaster => None,
        };

        self.check_entries(named.as_ref(), &to).await?;
        let to = Box::pin(self.hold_back(&recipient, to)).await?;
        let admitted = self.admit(named.as_ref(), &to).await;

        let open = self.transaction.as_mut().ok_or(RecipientRefusal::Fault)?;
        match admitted {
            Ok(is_repeated) => open.recipients.push(AcceptedRecipient {
                named,
                to,
                options,
                is_repeated,
            }),
            Err(_) => open.refused_to = Some(Box::new(to)),
        }
        admitted.map(drop)
    }

    /// Checks whether a recipient that exists takes the message. Returns whether it was named
    /// before.
    async fn admit(
        &mut self,
        named: Option<&Address>,
        to: &Destinations,
    ) -> Result<bool, RecipientRefusal> {
        let open = self.transaction.as_ref().ok_or(RecipientRefusal::Fault)?;
        let is_repeated = open.has_recipient(named, &self.service.directory);
        if !is_repeated && self.has_all_copies(&to.accounts) {
            return Err(RecipientRefusal::AnotherMessage);
        }

        if !is_repeated && !to.remote.is_empty() {
            if open.user().is_none() && open.shares_target(named, &to.remote) {
                return Err(RecipientRefusal::AnotherMessage);
            }
            self.check_sender(open, to.remote.len())
                .map_err(RecipientRefusal::Remote)?;
        }

        let room = self
            .service
            .quotas
            .room(&to.accounts, open.sender.size.unwrap_or_default());
        room.await.map_err(RecipientRefusal::NoRoom)?;
        Ok(is_repeated)
    }

    /// Whether one of these mailboxes already gets as many copies as one message may have.
    fn has_all_copies(&self, receivers: &[Receiver]) -> bool {
        let Some(open) = &self.transaction else {
            return false;
        };
        // With fewer recipients, no mailbox can have that many copies.
        open.recipients.len() >= copies::MAX_COPIES_PER_MAILBOX
            && receivers.iter().any(|receiver| {
                let accepted = open
                    .distinct_recipients()
                    .flat_map(|other| &other.to.accounts);
                accepted
                    .filter(|other| other.account == receiver.account)
                    .count()
                    >= copies::MAX_COPIES_PER_MAILBOX
            })
    }

    pub(super) async fn resolve(
        &mut self,
        recipient: &Recipient,
    ) -> Result<Destinations, RecipientRefusal> {
        let directory = &self.service.directory;
        let resolution = match recipient {
            Recipient::Mailbox(address) if self.is_loopback => {
                Box::pin(directory.resolve_without_forwards(address)).await
            }
            Recipient::Mailbox(address) => directory.resolve(address).await,
            Recipient::Name(_) => return Err(RecipientRefusal::Unknown),
            Recipient::Postmaster => directory.resolve_postmaster().await,
        };

        let is_user = self.sends_as_account();
        match resolution {
            Ok(Resolution::Found(to)) if to.senders == AliasSenders::LoggedIn && !is_user => {
                Err(RecipientRefusal::Restricted)
            }
            Ok(Resolution::Found(to)) => Ok(to),
            Ok(Resolution::Unknown) => Err(RecipientRefusal::Unknown),
            Ok(Resolution::NotLocal) => Err(RecipientRefusal::NotLocal),
            Ok(Resolution::Disabled) => Err(RecipientRefusal::Disabled),
            Err(error) => {
                self.store_failed(&error);
                Err(RecipientRefusal::Fault)
            }
        }
    }

    async fn commit(&mut self) -> Result<Stored, CommitRefusal> {
        let begun_at = self.service.clock.now();
        self.end_header().await;
        let mut transaction = self.transaction.take().ok_or(CommitRefusal::Fault)?;
        let mut message = match self.take_message(&mut transaction).await {
            Ok(message) => message,
            Err(refusal) => {
                self.refused = Some(transaction);
                return Err(refusal);
            }
        };

        let stored = self.store(&transaction, &mut message, begun_at).await;
        if stored.is_err() {
            self.refused = Some(transaction);
            return stored;
        }

        self.note_stored(&transaction).await;
        let reported = message.header().map(|header| (transaction.clone(), header));
        let copies = transaction.further(&self.service.directory);
        let withheld = std::mem::take(&mut transaction.withheld);
        let accepted = transaction.accepted(message, &self.service.options.hostname);
        self.emit(Event::MessageStored {
            begun_at,
            message: Box::new(accepted),
            copies,
        });
        for forward in withheld {
            self.emit(Event::ForwardWithheld(Box::new(forward)));
        }

        if let Some((transaction, header)) = reported {
            Box::pin(self.report_arrival(&transaction, &header)).await;
            Box::pin(self.reply_for_absent(&transaction, &header)).await;
        }
        stored
    }

    async fn store(
        &mut self,
        transaction: &Transaction,
        message: &mut IncomingMessage,
        begun_at: Moment,
    ) -> Result<Stored, CommitRefusal> {
        if message.scan.seen().received > self.service.options.max_hops {
            return Err(CommitRefusal::Loop);
        }
        message.complete().await;
        match message.outgoing_text() {
            Some(text) => {
                let stored = self.store_outgoing(transaction, message, text, begun_at);
                Box::pin(stored).await
            }
            None => {
                self.commit_rounds(transaction, message, None, begun_at)
                    .await
            }
        }
    }

    /// Makes a complete message durable for all its recipients.
    pub(super) async fn commit_rounds(
        &mut self,
        transaction: &Transaction,
        message: &mut IncomingMessage,
        outgoing: Option<OutgoingMessage>,
        begun_at: Moment,
    ) -> Result<Stored, CommitRefusal> {
        let service = &self.service;
        let rounds = transaction.rounds(&service.directory);
        let copies = incoming(&rounds, message.sizes());
        let reservation = service.quotas.reserve(&copies).await;
        let reservation = reservation.map_err(CommitRefusal::NoRoom)?;

        let deliveries = transaction.deliveries(&rounds, message.received_at, outgoing);
        let timeout = Timeout(service.options.reply_timeout);
        let stored = message.finish(&*service.store, deliveries, timeout).await;
        reservation.settle(&stored);

        stored.map_err(|error| {
            let error = &error;
            self.emit(Event::MessageNotStored { begun_at, error });
            match error.kind() {
                ErrorKind::Unavailable(Reason::Full) => CommitRefusal::Full,
                ErrorKind::Missing => CommitRefusal::NoMailbox,
                ErrorKind::Indeterminate => CommitRefusal::Indeterminate,
                _ => CommitRefusal::Fault,
            }
        })
    }

    /// Commits for those recipients that are still accepted. A server that delivers over LMTP gets
    /// an answer for each recipient, so it can report each refusal to the sender.
    async fn commit_each(&mut self) -> Committed {
        let refused = self.refuse_late().await;
        if !refused.is_empty() {
            self.refused.clone_from(&self.transaction);
        }
        let has_no_recipient = self
            .transaction
            .as_ref()
            .is_some_and(|open| open.recipients.is_empty());
        let stored = if has_no_recipient {
            self.transaction = None;
            self.message.discard();
            Err(CommitRefusal::Fault)
        } else {
            self.commit().await
        };
        Committed { stored, refused }
    }

    /// Removes recipients from the transaction that no longer exist, cannot be looked up, or have
    /// no room for the message.
    async fn refuse_late(&mut self) -> BTreeMap<usize, LateRefusal> {
        let mut refused = BTreeMap::new();
        let kept = self.message.complete().await;
        let accepted = match &mut self.transaction {
            Some(open) => std::mem::take(&mut open.recipients),
            None => Vec::new(),
        };

        let mut left = Vec::with_capacity(accepted.len());
        for (number, accepted) in accepted.into_iter().enumerate() {
            let recipient = accepted.recipient();
            match self.check_again(&accepted, kept).await {
                Ok(()) => left.push(accepted),
                Err(why) => {
                    refused.insert(number, LateRefusal { recipient, why });
                }
            }
        }

        if let Some(open) = &mut self.transaction {
            open.recipients = left;
        }
        refused
    }

    async fn check_again(
        &mut self,
        accepted: &AcceptedRecipient,
        kept: u64,
    ) -> Result<(), RecipientRefusal> {
        let to = self.destinations(&accepted.recipient()).await?;
        let octets = delivered_size(kept, accepted.named.as_ref());
        let room = self.service.quotas.room(&to.accounts, octets).await;
        room.map_err(RecipientRefusal::NoRoom)
    }
}
