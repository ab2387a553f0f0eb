//! The mailbox of a user who has logged in to fetch mail, whatever the protocol.
//!
//! A handler calls [`MailboxSession::log_in`], then [`MailboxSession::wait_until_open`], then
//! [`MailboxSession::list`]. After that it can read and remove the listed messages.

use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{Clock, FolderKey, MessageId, Moment, Removed, Secret};
use cassmail_store::{BodyReader, ListingPin, MailboxView, StoreError, StoreResult, Timeout};
use cassmail_wire::Peer;
use cassmail_wire::sasl::{LoginAttempt, LoginRefusal, LoginSuccess, Proof};

use super::{Listing, LoginReads, Mailboxes, Removal};
use crate::events::{Event, Events};
use crate::login::{LoggedIn, SessionLogin};
use crate::old_server::OldMailboxes;
use crate::policy::account_policy::AccountPolicies;
use crate::policy::quota::QuotaLimits;
use crate::policy::trash::TrashPolicy;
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
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) events: Arc<Events>,
}

/// The access of one session to the mailbox of its user.
pub(crate) struct MailboxSession {
    parts: Arc<MailboxParts>,
    user: LoggedIn,
    /// The mail folder whose messages the session reads.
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
pub(crate) struct MailboxUnavailable;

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
    pub(crate) fn user(&self) -> &LoggedIn {
        &self.user
    }

    /// Fetches the mail that an old server has for the user, and waits for the end of an import.
    pub(crate) async fn wait_until_open(&mut self, peer: &Peer) -> Result<(), MailboxUnavailable> {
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

    /// Opens a message as it is stored.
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
        let removal = Removal::ToTrash {
            trash: &self.parts.trash,
            domain: self.user.address.domain(),
        };
        listing.remove(ids, removal, timeout).await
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
