//! The mailbox as one session uses it after its login.

mod changes;
mod copy;
mod reading;
mod search;
mod upload;

use std::sync::Arc;
use std::task::{Context, Poll};

use cassmail_imap::{QuotaResource, QuotaState, Refusal};
use cassmail_mail::{FolderMessage, FolderView, RejectReason, Uid};
use cassmail_service::{MailboxSession, MailboxUnavailable, OwnerQuota, SessionGuard};
use cassmail_store::folders::OpenFolder;
use cassmail_store::{ErrorKind, StoreError};
use cassmail_wire::Peer;

pub(crate) use self::copy::CopyMode;
use self::reading::MessageCursor;
use self::upload::RunningUpload;
use crate::account_locks::AccountLocks;
use crate::events::SessionEvents;
use crate::service::ImapService;

/// A session that has logged in.
pub(crate) struct UserSession {
    mailbox: Mailbox,
    /// The message that was read last.
    cursor: Option<MessageCursor>,
    upload: Option<Box<RunningUpload>>,
    _session_guard: Option<SessionGuard>,
}

/// The part of a session that several steps can use at once.
pub(crate) struct Mailbox {
    service: Arc<ImapService>,
    peer: Peer,
    session: MailboxSession,
    locks: Arc<AccountLocks>,
    /// None until the first command that needs it.
    inbox: Option<Box<dyn OpenFolder>>,
}

impl UserSession {
    pub(crate) fn new(
        service: Arc<ImapService>,
        peer: Peer,
        session: MailboxSession,
        guard: Option<SessionGuard>,
    ) -> Self {
        let mailbox = Mailbox {
            locks: service.locks.locks_of(session.user().id),
            service,
            peer,
            session,
            inbox: None,
        };
        Self {
            mailbox,
            cursor: None,
            upload: None,
            _session_guard: guard,
        }
    }

    pub(crate) fn mailbox(&self) -> &Mailbox {
        &self.mailbox
    }

    /// The bytes of messages that it has in memory.
    pub(crate) fn buffered(&self) -> usize {
        let read = self.cursor.as_ref().map_or(0, MessageCursor::buffered);
        read + self.upload.as_deref().map_or(0, RunningUpload::buffered)
    }

    /// Returns the view of the INBOX, after opening it if this session has not.
    pub(crate) async fn open_inbox(&mut self) -> Result<Arc<FolderView>, Refusal> {
        let mailbox = &mut self.mailbox;
        if mailbox.inbox.is_some() {
            return mailbox.refresh().await;
        }

        let opened = mailbox
            .service
            .folders()
            .open_folder(mailbox.session.inbox());
        let inbox = opened.await.map_err(|error| mailbox.refusal(&error))?;

        let account = mailbox.session.user().id;
        let is_imported = |message: &FolderMessage| message.entry.is_imported(account);
        if inbox.latest().messages().iter().any(is_imported) {
            let removed = mailbox.session.remove_returned_imports(&mailbox.peer).await;
            removed.map_err(|MailboxUnavailable| Refusal::TryLater)?;
            inbox
                .refresh()
                .await
                .map_err(|error| mailbox.refusal(&error))?;
        }
        Ok(mailbox.inbox.insert(inbox).latest())
    }
}

impl Mailbox {
    pub(crate) fn events(&self) -> SessionEvents<'_> {
        SessionEvents {
            access: &self.service.access,
            peer: &self.peer,
            user: Some(&self.session.user().address),
        }
    }

    pub(crate) async fn refresh(&self) -> Result<Arc<FolderView>, Refusal> {
        let refreshed = self.inbox()?.refresh().await;
        refreshed.map_err(|error| match self.refusal(&error) {
            // Only UIDs may have been given, which no client knows of.
            Refusal::Indeterminate => Refusal::TryLater,
            refusal => refusal,
        })
    }

    pub(crate) fn latest_view(&self) -> Result<Arc<FolderView>, Refusal> {
        self.inbox().map(OpenFolder::latest)
    }

    pub(crate) fn poll_changed(&self, cx: &Context<'_>) -> Poll<()> {
        self.inbox()
            .map_or(Poll::Pending, |inbox| inbox.poll_changed(cx))
    }

    pub(crate) async fn quota_state(&self) -> Result<QuotaState, Refusal> {
        let usage = self.quota().await?.usage().await;
        let usage = usage.map_err(|error| self.refusal(&error))?;

        let used = usage.used.unwrap_or_default();
        let resource = |used, limit: Option<u64>| limit.map(|limit| QuotaResource { used, limit });
        Ok(QuotaState {
            size: resource(used.octets, usage.limits.octets),
            messages: resource(used.messages, usage.limits.messages),
        })
    }

    async fn quota(&self) -> Result<OwnerQuota, Refusal> {
        self.session
            .quota()
            .await
            .map_err(|error| self.refusal(&error))
    }

    /// Brings a change of this session into the latest view.
    async fn refresh_after_change(&self) -> Result<Arc<FolderView>, Refusal> {
        self.refresh().await.map_err(|refusal| match refusal {
            Refusal::AccountGone => refusal,
            _ => Refusal::Indeterminate,
        })
    }

    fn inbox(&self) -> Result<&dyn OpenFolder, Refusal> {
        self.inbox.as_deref().ok_or(Refusal::TryLater)
    }

    /// A message of the latest view.
    fn message(&self, uid: Uid) -> Option<FolderMessage> {
        self.inbox.as_ref()?.latest().get(uid).cloned()
    }

    /// Reports an error of the store, and returns what the client may know of it.
    fn refusal(&self, error: &StoreError) -> Refusal {
        if error.kind() != ErrorKind::Missing {
            self.events().store_failed(error);
        }
        refusal_for(error)
    }

    /// Reports that the quota refuses a message.
    fn over_quota(&self) -> Refusal {
        let text = "message refused: the mailbox is full";
        self.events().refused(RejectReason::MailboxFull, &text);
        Refusal::OverQuota
    }
}

/// What a client may know of an error of a whole folder.
fn refusal_for(error: &StoreError) -> Refusal {
    match error.kind() {
        ErrorKind::Missing => Refusal::AccountGone,
        ErrorKind::Indeterminate => Refusal::Indeterminate,
        ErrorKind::Unavailable(_) | ErrorKind::Conflict | ErrorKind::Corrupt => Refusal::TryLater,
    }
}

/// The messages of a view that have these UIDs.
fn messages_of(view: &FolderView, uids: &[Uid]) -> Vec<FolderMessage> {
    uids.iter()
        .filter_map(|&uid| view.get(uid).cloned())
        .collect()
}
