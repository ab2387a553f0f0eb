//! Opens folders for a session, and keeps those open that it will probably need again.

use std::sync::Arc;

use cassmail_imap::Refusal;
use cassmail_mail::{FolderKey, FolderMessage, FolderName, FolderView};
use cassmail_service::MailboxUnavailable;
use cassmail_store::folders::OpenFolder;
use cassmail_store::{ErrorKind, StoreResult};

use super::{Mailbox, UserSession, before_change};
use crate::accounts::Contribution;
use crate::limits;

/// A folder that a session has open.
pub(super) struct OpenedFolder {
    pub(super) key: FolderKey,
    pub(super) open: Box<dyn OpenFolder>,
    /// The sessions of this node that have it open.
    pub(super) sessions: Contribution,
}

/// The open folders of a session; one folder can be several of them. Opening a folder again may
/// mean listing it again.
#[derive(Default)]
pub(super) struct SessionFolders {
    pub(super) selected: Option<Arc<OpenedFolder>>,
    /// The folder of the last STATUS, APPEND, COPY or DELETE, or the one that was selected last.
    pub(super) target: Option<Arc<OpenedFolder>>,
    /// Stays open once it was needed.
    inbox: Option<Arc<OpenedFolder>>,
}

impl OpenedFolder {
    pub(super) fn latest(&self) -> Arc<FolderView> {
        self.open.latest()
    }
}

impl SessionFolders {
    fn get(&self, key: FolderKey) -> Option<Arc<OpenedFolder>> {
        let mut all = [&self.selected, &self.target, &self.inbox]
            .into_iter()
            .flatten();
        all.find(|folder| folder.key == key).cloned()
    }
}

impl UserSession {
    /// Selects a folder, and returns its view. After a failure, none is selected.
    pub(crate) async fn select(&mut self, name: &FolderName) -> Result<Arc<FolderView>, Refusal> {
        self.leave_selected().await;
        let opened = self.mailbox.open_named(name).await;
        self.unselect();

        let folder = opened?;
        let view = folder.latest();
        self.mailbox.folders.selected = Some(folder);
        Ok(view)
    }

    pub(crate) fn unselect(&mut self) {
        let folders = &mut self.mailbox.folders;
        if let Some(folder) = folders.selected.take() {
            folders.target = Some(folder);
        }
        self.refused.clear();
    }

    /// Makes a folder the target, and returns its view.
    pub(crate) async fn open_target(
        &mut self,
        name: &FolderName,
    ) -> Result<Arc<FolderView>, Refusal> {
        let folder = self.mailbox.open_named(name).await?;
        let view = folder.latest();
        self.mailbox.folders.target = Some(folder);
        Ok(view)
    }

    /// Like [`Self::open_target`], but a folder that is open is not refreshed: on Cassandra, that
    /// would be a third of the cost of each APPEND.
    pub(super) async fn open_target_as_known(&mut self, name: &FolderName) -> Result<(), Refusal> {
        let mailbox = &mut self.mailbox;
        let key = mailbox.find_folder(name).await?;
        let folder = match mailbox.folders.get(key) {
            Some(folder) => folder,
            None => mailbox.open_or_refresh(key).await?,
        };
        mailbox.folders.target = Some(folder);
        Ok(())
    }

    /// Stores what this session has learned of the messages of the selected folder.
    async fn leave_selected(&mut self) {
        self.flush_summaries();
        self.save_refusals().await;
    }
}

impl Mailbox {
    async fn open_named(&mut self, name: &FolderName) -> Result<Arc<OpenedFolder>, Refusal> {
        let key = self.find_folder(name).await?;
        self.open_or_refresh(key).await
    }

    pub(super) async fn open_or_refresh(
        &mut self,
        key: FolderKey,
    ) -> Result<Arc<OpenedFolder>, Refusal> {
        if let Some(folder) = self.folders.get(key) {
            self.refresh_folder(&folder, &[]).await?;
            return Ok(folder);
        }

        let open = self.open_in_store(key).await;
        let mut folder = OpenedFolder {
            key,
            open: open.map_err(|error| self.refusal(&error))?,
            sessions: Contribution::to(&self.account.sessions_of(key)),
        };
        let renumbered = Box::pin(self.renumber_restored(&folder)).await;
        renumbered.map_err(|error| before_change(self.refusal(&error)))?;
        if key.is_inbox() {
            self.remove_returned_imports(&folder).await?;
        }
        if let Err(error) = self.renumber_repaired(&folder).await {
            // The next session tries again; this one needs only a complete view.
            self.events().store_failed(&error);
            self.refresh_folder(&folder, &[]).await?;
        }

        let sessions = folder.sessions.set(1);
        limits::check_sessions(folder.latest().messages().len(), sessions)?;

        let folder = Arc::new(folder);
        if key.is_inbox() {
            self.folders.inbox = Some(Arc::clone(&folder));
        }
        Ok(folder)
    }

    async fn open_in_store(&self, key: FolderKey) -> StoreResult<Box<dyn OpenFolder>> {
        let folders = self.service.folders();
        match folders.open_folder(key).await {
            // A crash or a cut can leave the entry of a folder without the folder.
            Err(error) if error.kind() == ErrorKind::Missing && !key.is_inbox() => {
                folders.create_folder(self.account_id(), key).await?;
                folders.open_folder(key).await
            }
            opened => opened,
        }
    }

    async fn remove_returned_imports(&mut self, inbox: &OpenedFolder) -> Result<(), Refusal> {
        let account = self.account_id();
        let is_imported = |message: &FolderMessage| message.entry.is_imported(account);
        if !inbox.latest().messages().iter().any(is_imported) {
            return Ok(());
        }

        let removed = self.session.remove_returned_imports(&self.peer).await;
        removed.map_err(|MailboxUnavailable| Refusal::TryLater)?;
        self.refresh_folder(inbox, &[]).await.map(drop)
    }
}
