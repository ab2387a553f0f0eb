//! What IMAP needs of a store: folders, UIDs, flags, and word of changes.
//!
//! A delivery gives no UID. A message gets one when a session refreshes its folder, so deliveries
//! and POP3 pay nothing for IMAP. Messages are added and removed by the verbs of
//! [`Maildrops`](crate::Maildrops) and [`Trash`](crate::trash::Trash).

mod cache_budget;
mod change_signal;
mod epoch;
mod flags;
mod list;
mod list_changes;
mod removal_notices;
mod subscriptions;
mod summaries;
mod uid_list;

use std::sync::Arc;
use std::task::{Context, Poll};

use cassmail_mail::{
    AccountId, Attributes, FlagChange, FolderKey, FolderView, MessageId, Uid, UnixTime,
};

pub use self::cache_budget::{CacheBudget, DEFAULT_CACHE_SIZE};
pub use self::change_signal::{ChangeSignal, ChangeSignals};
pub use self::epoch::UidEpoch;
pub use self::flags::replace_flags;
pub use self::list::{FolderEntry, FolderList, add_folder, folder_entry, put_folder_entries};
pub use self::list_changes::{FolderListError, MAX_FOLDERS, Renaming, is_within_limit};
pub use self::removal_notices::RemovalNotices;
pub use self::subscriptions::{SUBSCRIBED, put_subscription, subscriptions};
pub use self::summaries::{MAX_SUMMARY_SIZE, NewSummary, SummaryCache};
pub use self::uid_list::{
    AdoptedUids, ChosenValidity, UidList, UidListEntry, UidLists, uid_list_if_any,
};
use crate::{StoreFuture, Timeout};

/// Messages for one call of [`MailFolders::renumber`], so that it ends in time.
pub const MAX_RENUMBERED_AT_ONCE: usize = 1000;

/// The UIDs and flags of all mail folders.
pub trait MailFolders: UidLists {
    /// Prepares the store for IMAP; a process calls it before it opens its first folder. Older
    /// versions may refuse the store afterwards.
    ///
    /// *Promise*: the epoch is durable, and the same after each restart. A new store, a backup and
    /// a salvaged store begin another one. It works in a full store. *Retry*: harmless. *Crash*:
    /// the epoch has begun or not. *Cancel*: as a crash.
    fn begin_uids(&self, now: UnixTime) -> StoreFuture<'_, UidEpoch>;

    /// Whether [`MailFolders::begin_uids`] was ever called, so that messages may have flags.
    ///
    /// *Cancel*: harmless.
    fn has_served_imap(&self) -> StoreFuture<'_, bool>;

    /// Makes a folder of an account exist, until that account is removed. An INBOX needs no call.
    /// Use [`add_folder`], so that the folder is in its list before it can have mail.
    ///
    /// *Promise*: on return it is durable, and the folder takes mail. It works in a full store.
    /// *Retry*: harmless, at any time. *Crash*: the folder exists or not. *Errors*: `Missing` when
    /// the account does not exist. *Cancel*: as a crash.
    fn create_folder(&self, account: AccountId, folder: FolderKey) -> StoreFuture<'_, ()>;

    /// Copies messages without writing their bodies again; none if this store cannot do that.
    ///
    /// *Promise*: on return each copy is durable, has the bytes of its original, and no imported
    /// unique ID. Removing either leaves the other. Originals that are not listed are no error. It
    /// works in a full store. *Retry*: harmless, at once. *Crash*: each copy is listed or not. An
    /// original that it replaces is gone only if it is. *Errors*: `Missing` when the target does
    /// not exist. *Cancel*: as a crash.
    fn copy_rows(&self, _copies: RowCopies) -> Option<StoreFuture<'_, ()>> {
        None
    }

    /// Opens a folder for one session, and refreshes it.
    ///
    /// *Promise*, *Crash*, *Errors* and *Cancel*: those of [`OpenFolder::refresh`].
    fn open_folder(&self, folder: FolderKey) -> StoreFuture<'_, Box<dyn OpenFolder>>;

    /// Changes the flags of messages.
    ///
    /// *Promise*: on return the flags are durable. Flags that the change does not concern stay,
    /// also if others change them at the same time. Ids that are not listed are no error, and stay
    /// unlisted. It works in a full store. *Retry*: harmless. *Crash*: each message has the old
    /// flags or the new ones. *Errors*: `Indeterminate`, as a crash. *Cancel*: as a crash.
    fn change_flags(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        change: FlagChange,
        timeout: Timeout,
    ) -> StoreFuture<'_, ()>;

    /// Takes the UIDs of messages away, so that clients see them leave and arrive again.
    ///
    /// *Promise*: the next refresh gives them new UIDs; their flags and dates stay. Ids that are
    /// not listed are no error. *Retry*: harmless. *Crash*: each message has its old UID or gets a
    /// new one. *Cancel*: as a crash.
    fn renumber(&self, folder: FolderKey, ids: Vec<MessageId>) -> StoreFuture<'_, ()>;

    /// The flags and the date of a message. It changes nothing, so a backup can be asked.
    ///
    /// *Errors*: `Missing` when the folder has no such message. *Cancel*: harmless.
    fn attributes(&self, folder: FolderKey, id: MessageId) -> StoreFuture<'_, Attributes>;

    /// The cache of summaries.
    fn summary_cache(&self) -> &dyn SummaryCache;

    /// The notices of removals; none if only one process uses the store.
    fn removal_notices(&self) -> Option<&dyn RemovalNotices> {
        None
    }

    /// Which accounts other nodes have changed since the last call, as far as they have said; read
    /// from memory. None if this store has no such hints. A hint can be lost.
    fn take_account_hints(&self) -> Option<Box<dyn AccountHints>> {
        None
    }
}

/// Messages that are copied from one folder of an account into another, or into the same one.
#[derive(Debug, Clone)]
pub struct RowCopies {
    /// The folder that has the originals.
    pub source: FolderKey,
    /// The folder that gets the copies.
    pub target: FolderKey,
    /// At most some hundred, since deliveries wait for them.
    pub messages: Vec<RowCopy>,
}

/// One of the [`RowCopies`].
#[derive(Debug, Clone)]
pub struct RowCopy {
    /// The ID of the original.
    pub original: MessageId,
    /// The ID of the copy, which has to be new.
    pub id: MessageId,
    /// The flags, the date and the origin of the copy.
    pub attributes: Attributes,
    /// Whether the original is removed permanently in the same step.
    pub replaces_original: bool,
}

/// The result of [`MailFolders::take_account_hints`].
pub trait AccountHints: Send + Sync {
    /// Whether there was a hint for this account. It may have been meant for another one.
    fn may_have_changed(&self, account: AccountId) -> bool;
}

/// A mail folder that one session has open. All sessions of a folder share its view.
pub trait OpenFolder: Send + Sync {
    /// Gives UIDs to the messages that have none, in the order of their IDs, and returns the view.
    ///
    /// *Promise*: the view has every message whose commit was acknowledged before the call and
    /// whose removal was not begun, with the changes of flags that were acknowledged; it has none
    /// whose removal was acknowledged. Its UIDs are durable, and never name other messages. UIDNEXT
    /// never falls, and no later view adds a UID below it. It works in a full store. *Retry*:
    /// harmless. *Crash*: UIDs that no view had may be given or not. *Errors*: `Missing` when the
    /// folder does not exist (any more); never a partial view. *Cancel*: harmless.
    ///
    /// On Cassandra, a change can take longer to be seen: if it was made across a cut, if its row
    /// was written minutes late, or if its stamp was lost. UIDs that were given in a cut are
    /// replaced by higher ones afterwards.
    fn refresh(&self) -> StoreFuture<'_, Arc<FolderView>>;

    /// Refreshes the view before a change that depends on the flags of these messages.
    ///
    /// *Promise*: that of [`OpenFolder::refresh`], and these messages are read from the store
    /// itself, even where a cache would answer for them.
    fn refresh_messages<'a>(&'a self, _uids: &'a [Uid]) -> StoreFuture<'a, Arc<FolderView>> {
        self.refresh()
    }

    /// The view of the last refresh by any session; read from memory. Keep it only for a moment:
    /// the next change has to copy a view that is still in use.
    fn latest(&self) -> Arc<FolderView>;

    /// The epoch in which the folder was opened.
    fn epoch(&self) -> UidEpoch;

    /// Ready, once, if the folder may have changed since this session began its last refresh.
    fn poll_changed(&self, cx: &Context<'_>) -> Poll<()>;
}
