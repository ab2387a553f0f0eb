//! POP3: answers the questions of a session from the [`MailboxSession`] of its user. Only what is
//! particular to POP3 is here: login delay, lock, EXPIRE, and leaving out unreadable messages.
//!
//! A session works on a snapshot, and removing can be repeated, so two sessions on one maildrop do
//! no harm. Operators who want the exclusive lock of RFC 1939 can have it within one process.
//!
//! Only QUIT removes: the session asks [`Question::Remove`] after QUIT and never otherwise, and
//! makes the +OK from the store's receipt.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use cassmail_mail::{AccountId, Address, Clock, MessageId, Removed};
use cassmail_pop3::{
    Answer, BodyRefusal, Contents, LoginRefusal, MaildropRefusal, MessageForm, Note, Question,
    RemoveRefusal, Session,
};
use cassmail_store::directory::LoginService;
use cassmail_store::{BodyReader, ErrorKind, StoreError, Timeout};
use cassmail_telemetry::event;
use cassmail_wire::sasl::{LoginAttempt, LoginSuccess};
use cassmail_wire::{CloseReason, Handler, Peer};

use crate::events::{Event, Events};
use crate::login::login_delay::LoginDelay;
use crate::login::{LoggedIn, Logins, SessionLogin};
use crate::mailbox::{Listing, MailboxParts, MailboxSession, MailboxUnavailable, UnreadableMail};
use crate::old_server::OldMailboxes;
use crate::policy::account_policy::AccountPolicies;
use crate::policy::retention::RetentionOptions;
use crate::policy::session_count::{SessionCounter, SessionGuard, TooManySessions};

/// Options of the POP3 service.
#[derive(Debug, Clone)]
pub struct Pop3Options {
    /// Whether an account can have only one session at once in this process.
    pub lock: MaildropLock,
    /// Sessions that an account may have at once.
    pub sessions_per_account: usize,
    /// The minimum time between two logins of an account on this node.
    pub login_delay: Option<Duration>,
    /// The retention rules.
    pub retention: RetentionOptions,
    /// How long a client waits for the answer to QUIT.
    pub reply_timeout: Duration,
}

/// Whether sessions of one account exclude each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MaildropLock {
    /// They do not: the normal case of two devices.
    Shared,
    /// The second one is refused with `[IN-USE]`, as long as both are in this process.
    Exclusive,
}

/// What all POP3 handlers share.
pub struct Pop3Service {
    pub(crate) logins: Arc<Logins>,
    pub(crate) mailbox_parts: Arc<MailboxParts>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) events: Arc<Events>,
    pub(crate) session_counter: Arc<SessionCounter>,
    pub(crate) login_delay: Option<LoginDelay>,
    pub(crate) policies: Arc<AccountPolicies>,
    pub(crate) old_mailboxes: Arc<OldMailboxes>,
    pub(crate) unreadable: Arc<UnreadableMail>,
    pub(crate) options: Pop3Options,
}

impl Pop3Service {
    /// The number of open POP3 sessions of each account that has any.
    pub(crate) fn sessions(&self) -> Vec<(AccountId, usize)> {
        self.session_counter.all()
    }

    /// Whether SCRAM can be offered. It shows no password, which is needed as long as a domain has
    /// an old server.
    pub fn can_offer_scram(&self) -> bool {
        !self.old_mailboxes.need_passwords()
    }

    /// A handler for one connection.
    pub fn handler(self: &Arc<Self>, peer: Peer) -> Pop3Handler {
        Pop3Handler {
            service: Arc::clone(self),
            peer,
            login: SessionLogin::new(self.logins.clone(), self.events.clone(), LoginService::Pop3),
            mailbox: None,
            maildrop: None,
            body: None,
            has_searched_unreadable: false,
        }
    }

    /// Counts a session for its account. A session that is not counted has no guard.
    fn count_session(
        &self,
        peer: &Peer,
        user: &LoggedIn,
    ) -> Result<Option<SessionGuard>, MaildropRefusal> {
        let counter = &self.session_counter;
        match self.options.lock {
            MaildropLock::Exclusive => {
                let guard = counter.begin(user.id, 1).ok_or(MaildropRefusal::InUse)?;
                Ok(Some(guard))
            }
            MaildropLock::Shared => counter
                .admit(peer, user, self.options.sessions_per_account, &self.events)
                .map_err(|TooManySessions| MaildropRefusal::TooMany),
        }
    }
}

/// Answers one POP3 session.
pub struct Pop3Handler {
    service: Arc<Pop3Service>,
    peer: Peer,
    login: SessionLogin,
    /// None before the login.
    mailbox: Option<MailboxSession>,
    /// None until the mailbox is listed.
    maildrop: Option<Box<OpenMaildrop>>,
    body: Option<SentMessage>,
    /// Whether a failed read has led to a search for other unreadable messages.
    has_searched_unreadable: bool,
}

/// The snapshot of the mailbox on which a session works.
struct OpenMaildrop {
    /// The protocol session has its entries.
    listing: Listing,
    _session_guard: Option<SessionGuard>,
}

/// A message that is being sent.
struct SentMessage {
    id: MessageId,
    reader: Box<dyn BodyReader>,
    octets: u64,
}

impl Handler for Pop3Handler {
    type Session = Session;

    async fn answer(&mut self, question: Question) -> Answer {
        match question {
            Question::StartScram(user) => {
                Answer::StartScram(self.login.start_scram(&self.peer, &user).await)
            }
            Question::LogIn(attempt) => Answer::LogIn(self.log_in(attempt).await),
            Question::OpenMaildrop => Answer::Maildrop(self.open_maildrop().await),
            Question::OpenBody(id, form) => Answer::Opened(self.open_body(id, form).await),
            Question::NextPiece => Answer::Piece(self.next_piece().await),
            Question::CloseBody => {
                self.body = None;
                Answer::BodyClosed
            }
            Question::Remove(ids) => Answer::Removed(self.remove_readable(ids).await),
        }
    }

    /// POP3 clients send no messages.
    async fn body(&mut self, _piece: Bytes) {}

    fn poll_revoked(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.login.poll_revoked(cx)
    }

    fn note(&mut self, note: Note) {
        let user = self.address();
        self.emit(Event::Pop3Refused(note, user));
    }

    fn closed(&mut self, session: &Session, reason: CloseReason) {
        self.emit(Event::Pop3Closed(session, reason, self.address()));
    }
}

impl Pop3Handler {
    fn emit(&self, event: Event<'_>) {
        self.service.events.emit(&self.peer, event);
    }

    fn store_failed(&self, error: &StoreError) {
        self.emit(Event::StoreFailed(self.address(), error));
    }

    async fn log_in(&mut self, attempt: LoginAttempt) -> Result<LoginSuccess, LoginRefusal> {
        let parts = &self.service.mailbox_parts;
        let (mailbox, success) =
            MailboxSession::log_in(parts, &mut self.login, &self.peer, attempt).await?;
        self.mailbox = Some(mailbox);
        Ok(success)
    }

    async fn open_maildrop(&mut self) -> Result<Contents, MaildropRefusal> {
        let service = &self.service;
        let peer = &self.peer;
        let mailbox = self.mailbox.as_mut().ok_or(MaildropRefusal::TryLater)?;
        let account = mailbox.user().id;

        let now = service.clock.now();
        let login_delay = service.login_delay.as_ref();
        if login_delay.is_some_and(|login_delay| login_delay.has_to_wait(account, now)) {
            return Err(MaildropRefusal::TooSoon);
        }
        let session_guard = service.count_session(peer, mailbox.user())?;

        let try_later = |MailboxUnavailable| MaildropRefusal::TryLater;
        mailbox.wait_until_open(peer).await.map_err(try_later)?;
        let expire = match service.policies.days_of(mailbox.user()).await {
            Ok(days) => days,
            Err(error) => {
                self.store_failed(&error);
                return Err(MaildropRefusal::TryLater);
            }
        };
        let mut listing = mailbox.list(peer).await.map_err(try_later)?;

        // The quota has counted the unreadable messages, too.
        let mut entries = listing.take_entries();
        service.unreadable.leave_out(account, &mut entries).await;

        // Only now: after a failed listing the same session must be able to try again.
        self.maildrop = Some(Box::new(OpenMaildrop {
            listing,
            _session_guard: session_guard,
        }));
        if let Some(login_delay) = login_delay {
            login_delay.begin(account, now);
        }
        Ok(Contents { entries, expire })
    }

    async fn open_body(&mut self, id: MessageId, form: MessageForm) -> Result<(), BodyRefusal> {
        let mailbox = self.mailbox.as_ref().ok_or(BodyRefusal::TryLater)?;
        let opened = match form {
            MessageForm::Surrogate(octets) => mailbox.open_surrogate(id, octets).await,
            MessageForm::AsStored => mailbox.open_body(id).await,
        };
        let reader = match opened {
            Ok(reader) => reader,
            Err(error) => return Err(self.read_failed(id, &error).await),
        };

        self.body = Some(SentMessage {
            id,
            reader,
            octets: 0,
        });
        Ok(())
    }

    async fn next_piece(&mut self) -> Result<Option<Bytes>, BodyRefusal> {
        let body = self.body.as_mut().ok_or(BodyRefusal::TryLater)?;
        let id = body.id;

        match body.reader.next().await {
            Ok(Some(piece)) => {
                let octets = u64::try_from(piece.len()).unwrap_or(u64::MAX);
                body.octets = body.octets.saturating_add(octets);
                Ok(Some(piece))
            }
            Ok(None) => {
                let octets = body.octets;
                self.body = None;
                if let Some(user) = self.user() {
                    self.service.unreadable.note_success(user.id, id);
                    self.emit(Event::MessageRetrieved(user, id, octets));
                }
                Ok(None)
            }
            Err(error) => {
                self.body = None;
                Err(self.read_failed(id, &error).await)
            }
        }
    }

    /// Logs a failed read, and returns its refusal. A message that is damaged or lacks its key is
    /// left out of later listings.
    async fn read_failed(&mut self, id: MessageId, error: &StoreError) -> BodyRefusal {
        if error.kind() == ErrorKind::Missing {
            return BodyRefusal::Gone;
        }
        self.store_failed(error);

        let unreadable = &self.service.unreadable;
        if let Some(user) = self.mailbox.as_ref().map(MailboxSession::user)
            && unreadable.note_failure(user.id, user.id.inbox(), id, error)
        {
            tracing::warn!(
                event = event::SERVICE_ADVICE,
                user = %user.address,
                message.id = %id,
                "message cannot be read, POP3 leaves it out until it is restored or its key is back"
            );
            if !std::mem::replace(&mut self.has_searched_unreadable, true) {
                unreadable.search(user.id, id).await;
            }
        }

        match error.kind() {
            ErrorKind::Corrupt => BodyRefusal::Damaged,
            _ => BodyRefusal::TryLater,
        }
    }

    /// Removes the marked messages, except those that are known to be unreadable: the client may
    /// have marked them before that was known. If any stays, there is no receipt.
    async fn remove_readable(&mut self, mut ids: Vec<MessageId>) -> Result<Removed, RemoveRefusal> {
        let account = self.user().ok_or(RemoveRefusal)?.id;
        let marked = ids.len();
        ids.retain(|&id| !self.service.unreadable.contains(account, id));
        if ids.is_empty() {
            return Err(RemoveRefusal);
        }

        let is_complete = ids.len() == marked;
        let receipt = self.remove(&ids).await?;
        is_complete.then_some(receipt).ok_or(RemoveRefusal)
    }

    async fn remove(&mut self, ids: &[MessageId]) -> Result<Removed, RemoveRefusal> {
        let mailbox = self.mailbox.as_ref().ok_or(RemoveRefusal)?;
        let maildrop = self.maildrop.as_mut().ok_or(RemoveRefusal)?;
        let timeout = Timeout(self.service.options.reply_timeout);
        let removed = mailbox.remove(&mut maildrop.listing, ids, timeout).await;

        let result = removed.as_ref().map(|_| ());
        self.emit(Event::MessagesRemoved(mailbox.user(), ids, result));
        removed.map_err(|_| RemoveRefusal)
    }

    fn user(&self) -> Option<&LoggedIn> {
        self.mailbox.as_ref().map(MailboxSession::user)
    }

    fn address(&self) -> Option<&Address> {
        self.user().map(|user| &user.address)
    }
}
