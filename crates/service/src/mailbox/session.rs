//! The mailbox of a user who has logged in to fetch mail, whatever the protocol.
//!
//! A handler calls [`MailboxSession::log_in`], then [`MailboxSession::wait_until_open`], then
//! [`MailboxSession::list`]. After that it can read and remove the listed messages. IMAP has its
//! own view of a folder instead of the listing.

use std::sync::Arc;
use std::time::Duration;

use cassmail_directory::Receiver;
use cassmail_mail::{Clock, Domain, FolderKey, MaildropEntry, MessageId, Moment, Removed, Secret};
use cassmail_store::{
    BodyReader, ErrorKind, ListingPin, MailboxView, StoreError, StoreResult, Timeout,
};
use cassmail_telemetry::event;
use cassmail_wire::Peer;
use cassmail_wire::sasl::{LoginAttempt, LoginRefusal, LoginSuccess, Proof};

use super::removed_imports::ListedImports;
use super::{KnownMail, Listing, LoginReads, Mailboxes, OwnerQuota, Removal, UnreadableMail};
use crate::events::{Event, Events};
use crate::login::{LoggedIn, SessionLogin};
use crate::old_server::OldMailboxes;
use crate::policy::account_policy::AccountPolicies;
use crate::policy::quota::QuotaLimits;
use crate::policy::trash::{DAYS_TTL, TrashPolicy};
use crate::surrogate::{SurrogateReader, names_in};

/// A client waits for an import at most this long after its login. Most clients wait for a minute
/// or longer.
const IMPORT_WAIT_TIMEOUT: Duration = Duration::from_secs(45);

/// The first pause while a client waits for an import. It is short, since many mailboxes are small.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The pause while a client waits for an import doubles up to this.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A listing does not use what an older login has read of the mailbox.
const MAX_VIEW_AGE: Duration = Duration::from_secs(1);

/// What the mailbox sessions of one protocol share.
pub(crate) struct MailboxParts {
    pub(crate) mailboxes: Mailboxes,
    pub(crate) trash: Arc<TrashPolicy>,
    pub(crate) policies: Arc<AccountPolicies>,
    pub(crate) old_mailboxes: Arc<OldMailboxes>,
    pub(crate) unreadable: Arc<UnreadableMail>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) events: Arc<Events>,
}

/// The access of one session to the mailbox of its user.
pub struct MailboxSession {
    parts: Arc<MailboxParts>,
    user: LoggedIn,
    /// The mail folder that POP3 lists.
    inbox: FolderKey,
    login_begun_at: Moment,
    /// The account's own password, until it is used to fetch mail from an old server.
    password: Option<Secret>,
    /// Makes it cheaper to read and remove the listed messages.
    listing_pin: Option<ListingPin>,
}

/// The client has to try again later: the store has failed, which is reported already, or an import
/// has not ended.
#[derive(Debug)]
pub struct MailboxUnavailable;

/// Why the owner of a mailbox removes messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OwnerRemoval {
    /// They are deleted: the trash keeps them, if it is on, and the message trace records it.
    Deletion,
    /// They were copied to another folder, and the message trace records that. The trash keeps them
    /// only if a data center may lack the copies.
    Move,
    /// They are the copies of a COPY or a MOVE that has failed.
    Withdrawal,
}

impl MailboxSession {
    /// Logs the owner of a mailbox in.
    pub(crate) async fn log_in(
        parts: &Arc<MailboxParts>,
        login: &mut SessionLogin,
        peer: &Peer,
        attempt: LoginAttempt,
    ) -> Result<(Self, LoginSuccess), LoginRefusal> {
        let password = match &attempt.proof {
            Proof::Password(password) => Some(password.clone()),
            Proof::Scram(_) | Proof::Token(_) => None,
        };
        let login_begun_at = parts.clock.now();

        let (user, success) = login.log_in(peer, attempt, |_| Ok(())).await?;

        let may_go_to_old_server = user.app_password.is_none() && !user.uses_ldap;
        let session = Self {
            parts: Arc::clone(parts),
            inbox: user.id.inbox(),
            user,
            login_begun_at,
            password: password.filter(|_| may_go_to_old_server),
            listing_pin: None,
        };
        Ok((session, success))
    }

    /// The owner of the mailbox.
    pub fn user(&self) -> &LoggedIn {
        &self.user
    }

    /// Fetches the mail that an old server has for the user, and waits for the end of an import.
    pub async fn wait_until_open(&mut self, peer: &Peer) -> Result<(), MailboxUnavailable> {
        if let Some(password) = self.password.take() {
            self.parts.old_mailboxes.fetch(&self.user, password).await;
        }
        if self.user.awaits_import {
            self.wait_for_import(peer).await?;
        }
        Ok(())
    }

    /// Lists the mailbox as its owner sees it.
    pub(crate) async fn list(&mut self, peer: &Peer) -> Result<Listing, MailboxUnavailable> {
        let account = self.user.id;
        let limits = self.limits(peer).await;
        let login_reads = LoginReads {
            view: self.take_view(),
            count: self.user.count.map(|count| (count, self.login_begun_at)),
        };

        let mailboxes = &self.parts.mailboxes;
        self.listing_pin = mailboxes.store.pin_listing(self.inbox);
        mailboxes
            .list_visible(account, limits, &self.parts.trash, login_reads)
            .await
            .map_err(|error| self.store_failed(peer, &error))
    }

    /// Removes the imported messages that have come back after their owner had removed them.
    pub async fn remove_returned_imports(&mut self, peer: &Peer) -> Result<(), MailboxUnavailable> {
        self.list(peer).await.map(drop)
    }

    /// The quota as it is now: a session may last for days. `Missing` if the account is gone.
    pub async fn quota(&self) -> StoreResult<OwnerQuota> {
        let Mailboxes { store, quotas } = &self.parts.mailboxes;
        let missing = || StoreError::new(ErrorKind::Missing, "read the quota");
        let (profile, _) = store.account(self.user.id).await?.ok_or_else(missing)?;

        let domain = profile.address.domain();
        let quota = self.parts.policies.quota_in(domain, profile.quota).await?;
        Ok(OwnerQuota {
            quotas: Arc::clone(quotas),
            receiver: Receiver::new(self.user.id, quota),
        })
    }

    /// Whether the last read of a message has found it damaged or without its key.
    pub fn is_unreadable(&self, id: MessageId) -> bool {
        self.parts.unreadable.contains(self.user.id, id)
    }

    /// Notes that a message was read to its end.
    pub fn note_complete_read(&self, id: MessageId) {
        self.parts.unreadable.note_success(self.user.id, id);
    }

    /// Notes a failed read, and returns whether the message is damaged or lacks its key. That is
    /// reported only the first time: clients ask again whenever they connect.
    pub fn note_failed_read(
        &self,
        peer: &Peer,
        folder: FolderKey,
        id: MessageId,
        error: &StoreError,
    ) -> bool {
        let was_known = self.is_unreadable(id);
        let is_unreadable = self
            .parts
            .unreadable
            .note_failure(self.user.id, folder, id, error);
        if was_known && is_unreadable {
            return true;
        }

        self.store_failed(peer, error);
        if is_unreadable {
            tracing::warn!(
                event = event::SERVICE_ADVICE,
                user = %self.user.address,
                message.id = %id,
                "message cannot be read, IMAP refuses it until it is restored or its key is back"
            );
        }
        is_unreadable
    }

    /// Opens a message of the INBOX as it is stored.
    pub(crate) async fn open_body(&self, id: MessageId) -> StoreResult<Box<dyn BodyReader>> {
        self.parts.mailboxes.store.open(self.inbox, id).await
    }

    /// Opens the surrogate of a message, which was listed with this size.
    pub(crate) async fn open_surrogate(
        &self,
        id: MessageId,
        octets: u64,
    ) -> StoreResult<Box<dyn BodyReader>> {
        // The body is read twice, but only for few messages, and only for clients without UTF8.
        let names = names_in(self.open_body(id).await?, octets).await?;
        let body = self.open_body(id).await?;
        Ok(Box::new(SurrogateReader::new(body, names)))
    }

    /// Removes messages of a listing of this session, into the trash if that is on.
    pub(crate) async fn remove(
        &self,
        listing: &mut Listing,
        ids: &[MessageId],
        timeout: Timeout,
    ) -> StoreResult<Removed> {
        let domain = self.domain_for_trash().await?;
        listing
            .remove(ids, self.to_trash_of(&domain), timeout)
            .await
    }

    /// Removes messages that the session knows without a listing, and reports the result. Each
    /// comes with the ID under which it first arrived.
    pub async fn remove_known(
        &self,
        peer: &Peer,
        folder: FolderKey,
        messages: Vec<(MaildropEntry, MessageId)>,
        why: OwnerRemoval,
        timeout: Timeout,
    ) -> StoreResult<Removed> {
        let (entries, origins): (_, Vec<_>) = messages.into_iter().unzip();
        let limits = match why {
            OwnerRemoval::Deletion | OwnerRemoval::Withdrawal => Some(self.limits(peer).await),
            OwnerRemoval::Move => None,
        };
        let known = KnownMail {
            account: self.user.id,
            folder,
            entries,
            limits,
        };
        let removed = self.remove_for(why, known, timeout).await;

        let events = &self.parts.events;
        match (why, removed.as_ref().map(|_| ())) {
            (OwnerRemoval::Deletion, result) => {
                events.emit(peer, Event::MessagesRemoved(&self.user, &origins, result));
            }
            (OwnerRemoval::Move | OwnerRemoval::Withdrawal, Err(error)) => {
                self.store_failed(peer, error);
            }
            (OwnerRemoval::Move, Ok(())) => {
                if let Some(recorder) = &events.recorder {
                    recorder.moved(peer, &origins, (self.user.id, &self.user.address));
                }
            }
            (OwnerRemoval::Withdrawal, Ok(())) => {}
        }
        removed
    }

    /// Ensures that no listing finishes a removal of these messages that has failed: their owner
    /// wants to keep them.
    pub async fn keep_known(&self, entries: &[MaildropEntry]) -> StoreResult<()> {
        let imports = ListedImports::of(self.user.id, entries);
        imports
            .unrecord(&*self.parts.mailboxes.store, self.user.id)
            .await
    }

    async fn remove_for(
        &self,
        why: OwnerRemoval,
        known: KnownMail,
        timeout: Timeout,
    ) -> StoreResult<Removed> {
        let mailboxes = &self.parts.mailboxes;
        let is_kept = match why {
            OwnerRemoval::Deletion => true,
            // The removal may reach a data center before the copy does.
            OwnerRemoval::Move => mailboxes.store.lagging_data_centers().is_some(),
            OwnerRemoval::Withdrawal => false,
        };
        if !is_kept {
            return mailboxes
                .remove_known(known, Removal::Permanent, timeout)
                .await;
        }

        let domain = self.domain_for_trash().await?;
        mailboxes
            .remove_known(known, self.to_trash_of(&domain), timeout)
            .await
    }

    fn to_trash_of<'a>(&'a self, domain: &'a Domain) -> Removal<'a> {
        Removal::ToTrash {
            trash: &self.parts.trash,
            domain,
        }
    }

    /// The domain whose days the trash uses. A session may last for days, and its account may have
    /// moved to another domain since the login.
    async fn domain_for_trash(&self) -> StoreResult<Domain> {
        let parts = &self.parts;
        let at_login = || self.user.address.domain().clone();
        let is_recent = parts.clock.now().since(self.login_begun_at) < DAYS_TTL;
        if is_recent || parts.trash.days().await?.is_none() {
            return Ok(at_login());
        }

        let found = parts.mailboxes.store.account(self.user.id).await?;
        Ok(found.map_or_else(at_login, |(profile, _)| profile.address.domain().clone()))
    }

    /// Waits until the mailbox is no longer imported from another server: an incomplete list would
    /// make the mail program forget what it has. The wait is worth it, since many programs ask
    /// their user for the password after any error.
    async fn wait_for_import(&self, peer: &Peer) -> Result<(), MailboxUnavailable> {
        let parts = &self.parts;
        let account = self.user.id;
        let mut waited = parts.clock.now().since(self.login_begun_at);
        let mut pause = MIN_POLL_INTERVAL;

        while waited < IMPORT_WAIT_TIMEOUT {
            let found = parts.mailboxes.store.account(account).await;
            let found = found.map_err(|error| self.store_failed(peer, &error))?;
            if !found.is_some_and(|(profile, _)| profile.awaits_import) {
                return Ok(());
            }
            if parts.old_mailboxes.has_failed(account) {
                break;
            }

            pause = pause.min(IMPORT_WAIT_TIMEOUT.saturating_sub(waited));
            parts.clock.sleep(pause).await;
            waited += pause;
            pause = (2 * pause).min(MAX_POLL_INTERVAL);
        }
        Err(MailboxUnavailable)
    }

    /// The limits of the user. If they cannot be read, there are none, so that no usage is
    /// recorded.
    async fn limits(&self, peer: &Peer) -> QuotaLimits {
        match self.parts.policies.quota_of(&self.user).await {
            Ok(quota) => self.parts.mailboxes.quotas.limits(quota),
            Err(error) => {
                self.store_failed(peer, &error);
                QuotaLimits::default()
            }
        }
    }

    /// What the login has just read of the mailbox. Nothing after a wait or an import: mail that
    /// was stored meanwhile could be missing from the list.
    fn take_view(&mut self) -> MailboxView {
        let is_recent = self.parts.clock.now().since(self.login_begun_at) < MAX_VIEW_AGE;
        if is_recent && !self.user.awaits_import && !self.user.has_old_mailbox {
            std::mem::take(&mut self.user.view)
        } else {
            MailboxView::default()
        }
    }

    fn store_failed(&self, peer: &Peer, error: &StoreError) -> MailboxUnavailable {
        let event = Event::StoreFailed(Some(&self.user.address), error);
        self.parts.events.emit(peer, event);
        MailboxUnavailable
    }
}
