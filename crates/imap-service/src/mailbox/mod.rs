//! The mailbox as one session uses it after its login.

mod changes;
mod copy;
mod copy_writing;
mod deletion;
mod folder_list;
mod opening;
mod reading;
mod refused;
mod restored;
mod room;
mod search;
mod summaries;
mod undelete;
mod upload;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::task::{Context, Poll};

use cassmail_imap::Refusal;
use cassmail_mail::{AccountId, FolderMessage, FolderView, MessageId, Uid};
use cassmail_service::{MailboxSession, SessionGuard};
use cassmail_store::{ErrorKind, Reason, Store, StoreError};
use cassmail_wire::Peer;

pub(crate) use self::copy::CopyMode;
use self::opening::{OpenedFolder, SessionFolders};
use self::reading::MessageCursor;
use self::summaries::SummaryBatch;
use self::upload::RunningUpload;
use crate::accounts::{Contribution, SharedAccount};
use crate::events::SessionEvents;
use crate::limits;
use crate::service::ImapService;

/// A session that has logged in.
pub(crate) struct UserSession {
    mailbox: Mailbox,
    /// The message that was read last.
    cursor: Option<MessageCursor>,
    new_summaries: SummaryBatch,
    /// Bytes of the summaries that the session holds for its running FETCH.
    loaded_summary_bytes: usize,
    upload: Option<Box<RunningUpload>>,
    /// The messages that could not be sent, until the store remembers them.
    refused: BTreeSet<MessageId>,
    held_bytes: Contribution,
    /// The UIDNEXT of the target when its DELETE began.
    deletion_end: Option<Uid>,
    /// Bytes that were read since other sessions last had their turn.
    unyielded_bytes: usize,
    _session_guard: Option<SessionGuard>,
}

/// The part of a session that several steps can use at once.
pub(crate) struct Mailbox {
    service: Arc<ImapService>,
    peer: Peer,
    session: MailboxSession,
    account: Arc<SharedAccount>,
    folders: SessionFolders,
}

impl UserSession {
    pub(crate) fn new(
        service: Arc<ImapService>,
        peer: Peer,
        session: MailboxSession,
        guard: Option<SessionGuard>,
    ) -> Self {
        let mailbox = Mailbox {
            account: service.accounts.get(session.user().id),
            service,
            peer,
            session,
            folders: SessionFolders::default(),
        };
        Self {
            held_bytes: Contribution::to(&mailbox.account.held_bytes),
            deletion_end: None,
            unyielded_bytes: 0,
            refused: BTreeSet::new(),
            mailbox,
            cursor: None,
            new_summaries: SummaryBatch::default(),
            loaded_summary_bytes: 0,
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
        let summaries = self.loaded_summary_bytes + self.new_summaries.buffered();
        read + summaries + self.upload.as_deref().map_or(0, RunningUpload::buffered)
    }

    /// Implements [`Handler::exceeds_share`](cassmail_wire::Handler::exceeds_share).
    pub(crate) fn exceeds_share(&mut self, bytes: usize) -> bool {
        self.held_bytes.set(bytes) > limits::HELD_BYTES_SHARE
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
        self.refresh_folder(self.selected()?, &[]).await
    }

    /// Refreshes a view before a change of these messages: their cached flags may be stale.
    async fn refresh_folder(
        &self,
        folder: &OpenedFolder,
        uids: &[Uid],
    ) -> Result<Arc<FolderView>, Refusal> {
        let refreshed = folder.open.refresh_messages(uids).await;
        refreshed.map_err(|error| before_change(self.refusal(&error)))
    }

    /// Brings a change of this session into the latest view.
    async fn refresh_after_change(
        &self,
        folder: &OpenedFolder,
    ) -> Result<Arc<FolderView>, Refusal> {
        self.refresh_folder(folder, &[]).await.map_err(after_change)
    }

    pub(crate) fn latest_view(&self) -> Result<Arc<FolderView>, Refusal> {
        self.selected().map(OpenedFolder::latest)
    }

    pub(crate) fn poll_changed(&self, cx: &Context<'_>) -> Poll<()> {
        self.selected()
            .map_or(Poll::Pending, |folder| folder.open.poll_changed(cx))
    }

    fn selected(&self) -> Result<&OpenedFolder, Refusal> {
        self.folders.selected.as_deref().ok_or(Refusal::TryLater)
    }

    fn target(&self) -> Result<&OpenedFolder, Refusal> {
        self.folders.target.as_deref().ok_or(Refusal::TryLater)
    }

    /// A message of the latest view of the selected folder.
    fn message(&self, uid: Uid) -> Option<FolderMessage> {
        self.latest_view().ok()?.get(uid).cloned()
    }

    fn account_id(&self) -> AccountId {
        self.session.user().id
    }

    fn store(&self) -> &dyn Store {
        self.service.access.store()
    }

    /// Reports an error of the store, and returns what the client may know of it.
    fn refusal(&self, error: &StoreError) -> Refusal {
        if error.kind() != ErrorKind::Missing {
            self.events().store_failed(error);
        }
        refusal_for(error)
    }
}

/// What a client may know of an error of a whole folder.
fn refusal_for(error: &StoreError) -> Refusal {
    match error.kind() {
        ErrorKind::Missing => Refusal::AccountGone,
        ErrorKind::Unavailable(Reason::Full) => Refusal::StoreFull,
        ErrorKind::Indeterminate => Refusal::Indeterminate,
        ErrorKind::Unavailable(_) | ErrorKind::Conflict | ErrorKind::Corrupt => Refusal::TryLater,
    }
}

/// What a client is told if a step fails whose writes it does not know of, such as new UIDs.
fn before_change(refusal: Refusal) -> Refusal {
    match refusal {
        Refusal::Indeterminate => Refusal::TryLater,
        _ => refusal,
    }
}

/// What a client is told if a step fails after the folder was changed.
fn after_change(refusal: Refusal) -> Refusal {
    match refusal {
        Refusal::AccountGone => refusal,
        _ => Refusal::Indeterminate,
    }
}

/// The messages of a view that have these UIDs.
fn messages_of(view: &FolderView, uids: &[Uid]) -> Vec<FolderMessage> {
    uids.iter()
        .filter_map(|&uid| view.get(uid).cloned())
        .collect()
}
