//! Which account a folder belongs to, and so whether it exists.
//!
//! The directory of an INBOX has the lifecycle of its account. That of any other folder names its
//! account, so a removal has one point of acceptance for all folders, and a scrub finds them all.

use cassmail_mail::{AccountId, FolderKey};
use cassmail_store::sets::ItemSet;
use cassmail_store::{ErrorKind, StoreError, StoreResult};
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::directory::accounts::Lifecycle;
use crate::error::Verb;
use crate::rows::{Micros, row};
use crate::statements::Cql;

pub(super) const CREATE: Verb = "create a folder";

/// What the directory of a folder says of its account.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ownership {
    /// Only an INBOX has one.
    pub(crate) lifecycle: Option<Lifecycle>,
    pub(crate) account: Option<AccountId>,
    pub(crate) has_buckets: bool,
}

/// The ID in the cell `account`.
pub(crate) fn account_of(cell: Uuid) -> AccountId {
    AccountId::from_key(cell.into_bytes())
}

impl Core {
    /// Implements
    /// [`MailFolders::create_folder`](cassmail_store::folders::MailFolders::create_folder).
    pub(super) async fn create_folder(
        &self,
        account: AccountId,
        folder: FolderKey,
    ) -> StoreResult<()> {
        let inbox = self.mailbox_head(CREATE, account).await?;
        if !self.exists(CREATE, account, inbox.lifecycle).await? {
            return Err(StoreError::new(ErrorKind::Missing, CREATE));
        }
        if folder.is_inbox() {
            return Ok(());
        }

        // Older nodes know no folders, and a store without an epoch counts as having none.
        if self.known_epoch().is_none() {
            self.check_upgrade_is_finished(CREATE).await?;
            self.ensure_epoch(self.clock().wall()).await?;
        }

        // The INBOX first: no listing of it may pass for all mail of the account afterwards.
        let unmarked_inbox = inbox.account.is_none().then_some(account.inbox());
        for key in unmarked_inbox.into_iter().chain([folder]) {
            let change = vec![(Cql::PutFolderAccount, row![key, account, Micros(1)])];
            let deadline = self.session.deadline(CHANGE_TIMEOUT);
            self.session.change(CREATE, deadline, change).await?;
        }
        Ok(())
    }

    /// Repairs what says that a folder belongs to its account into all data centers. A cut may have
    /// left that on one side, and then the others would have its mail in no folder.
    pub(crate) async fn spread_ownership(&self, verb: Verb, folder: FolderKey) -> StoreResult<()> {
        const LEVEL: ConsistencyProfile = ConsistencyProfile::Heal;
        if folder.is_inbox() {
            return Ok(());
        }

        if let Some(account) = self.account_of_folder(LEVEL, verb, folder).await? {
            self.directory_at(LEVEL, verb, account.inbox()).await?;
            let list = ItemSet::MailFolders(account);
            self.read_items(&list, LEVEL, verb).await?;
        }
        Ok(())
    }

    /// Whether a folder exists, given its directory. That costs a request, except for an INBOX.
    pub(crate) async fn folder_exists(
        &self,
        verb: Verb,
        folder: FolderKey,
        ownership: Ownership,
    ) -> StoreResult<bool> {
        match (folder.account_of_inbox(), ownership.account) {
            (Some(account), _) => self.exists(verb, account, ownership.lifecycle).await,
            (None, Some(account)) => {
                let lifecycle = self.mailbox_head(verb, account).await?.lifecycle;
                self.exists(verb, account, lifecycle).await
            }
            // After a cut, buckets can arrive before the cell. Their mail must not look removed.
            (None, None) => Ok(ownership.has_buckets),
        }
    }

    /// The account of a folder; none if its directory names none.
    pub(crate) async fn account_of_folder(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        folder: FolderKey,
    ) -> StoreResult<Option<AccountId>> {
        match folder.account_of_inbox() {
            Some(account) => Ok(Some(account)),
            None => Ok(self.directory_at(level, verb, folder).await?.account),
        }
    }

    /// The lifecycle of the account of a folder; none if that is unknown.
    pub(crate) async fn lifecycle_of_folder(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        folder: FolderKey,
    ) -> StoreResult<Option<Lifecycle>> {
        let Some(account) = self.account_of_folder(level, verb, folder).await? else {
            return Ok(None);
        };
        let inbox = self.directory_at(level, verb, account.inbox()).await?;
        Ok(inbox.lifecycle)
    }
}
