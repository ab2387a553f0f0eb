//! Reads the UIDs of a mail folder as they are stored, and adopts those of another store.

use std::collections::BTreeMap;

use cassmail_mail::{AccountId, Attributes, FolderKey, MessageId, Uid, UidValidity};

use super::UidEpoch;
use crate::sets::first_new_uid;
use crate::{ErrorKind, Store, StoreFuture, StoreResult};

/// The verbs with which a mail folder keeps its UIDs when it moves to another store.
///
/// No session should have a folder open while it adopts UIDs: that can be a `Conflict`.
pub trait UidLists: Send + Sync {
    /// Whether the store may have an epoch of UIDs, or a message with flags or a date. The restore
    /// of a mailbox stores those without an epoch.
    ///
    /// *Cancel*: harmless.
    fn has_imap_data(&self) -> StoreFuture<'_, bool>;

    /// All that IMAP stores of a folder. It gives no UID and changes nothing, so a backup can be
    /// asked.
    ///
    /// *Promise*: the list has the messages of a listing. Its UIDs are those that the next view
    /// will have, and its UIDNEXT is at least that of each earlier view. *Errors*: `Missing` when
    /// the folder does not exist. *Cancel*: harmless.
    fn uid_list(&self, folder: FolderKey) -> StoreFuture<'_, UidList>;

    /// Like [`UidLists::uid_list`], but as this data center knows it, so it works in a cut.
    fn local_uid_list(&self, folder: FolderKey) -> StoreFuture<'_, UidList> {
        self.uid_list(folder)
    }

    /// Gives messages the UIDs that another store has given them, and raises UIDNEXT. Call
    /// [`begin_uids`](super::MailFolders::begin_uids) first.
    ///
    /// *Promise*: on return both are durable. Other messages keep their UIDs, or get theirs from
    /// the new UIDNEXT on. Ids that are not listed are no error, and stay unlisted. *Retry*:
    /// harmless; a `Conflict` if the first call has adopted a UID. *Crash*: views have all of these
    /// UIDs or none. *Errors*: `Conflict` unless the UIDs [follow](AdoptedUids::follow) those that
    /// the folder has given, or if they contradict an interrupted call; `Missing` when the folder
    /// does not exist. *Cancel*: as a crash.
    fn adopt_uids(&self, folder: FolderKey, adopted: AdoptedUids) -> StoreFuture<'_, ()>;

    /// Replaces the UIDVALIDITY that a folder has in one epoch of the store.
    ///
    /// *Promise*: on return it is durable. It does not hold in any other epoch, so a restore
    /// changes it. *Retry*: harmless. *Crash*: the folder has the old value or the new one.
    /// *Errors*: `Missing` when the folder does not exist. *Cancel*: as a crash.
    fn set_validity(&self, folder: FolderKey, chosen: ChosenValidity) -> StoreFuture<'_, ()>;
}

/// The UIDs, flags and dates of a mail folder, including those of messages that no view has yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UidList {
    /// The latest UIDVALIDITY of the folder; none if the store has had no epoch.
    pub validity: Option<UidValidity>,
    /// The latest epoch of the store.
    pub epoch: Option<UidEpoch>,
    /// Whether the epoch has ended, as in a backup: clients may know later UIDs under `validity`.
    pub has_epoch_ended: bool,
    /// The highest UIDNEXT that the store knows to have been shown.
    pub uid_next: Uid,
    /// Higher than `uid_next` if a lost data center may have shown more UIDs.
    pub lowest_new_uid: Uid,
    /// All messages of the folder.
    pub messages: BTreeMap<MessageId, UidListEntry>,
}

impl UidList {
    /// Whether the UIDs are from before a restore, and will be replaced when the folder is next
    /// opened. Clients that get them under a new UIDVALIDITY may take that for a mistake.
    pub async fn awaits_renumbering(
        &self,
        store: &dyn Store,
        account: AccountId,
        folder: FolderKey,
    ) -> StoreResult<bool> {
        let Some((epoch, validity)) = self.epoch.zip(self.validity) else {
            return Ok(false);
        };
        if !epoch.replaces_uids_of(folder, validity) {
            return Ok(false);
        }

        let first_new = first_new_uid(store, account, folder, epoch).await?;
        let mut uids = self.messages.values().filter_map(|entry| entry.uid);
        Ok(first_new.is_none_or(|first_new| uids.any(|uid| uid < first_new)))
    }
}

/// What IMAP stores of a folder in this data center; none if it stores nothing, or the folder does
/// not exist.
pub async fn uid_list_if_any(store: &dyn Store, folder: FolderKey) -> StoreResult<Option<UidList>> {
    let folders = store.folders();
    if !folders.has_imap_data().await? {
        return Ok(None);
    }

    match folders.local_uid_list(folder).await {
        Err(error) if error.kind() == ErrorKind::Missing => Ok(None),
        list => list.map(Some),
    }
}

/// A message in a [`UidList`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UidListEntry {
    /// None if the next refresh gives the message a UID.
    pub uid: Option<Uid>,
    /// The flags and the date of the message.
    pub attributes: Attributes,
}

/// UIDs that another store has given.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AdoptedUids {
    /// The new UID of each message. No two are equal.
    pub uids: BTreeMap<MessageId, Uid>,
    /// The UIDNEXT of the other store.
    pub uid_next: Uid,
    /// Identifies where the UIDs come from, so that concurrent adoptions from two sources never
    /// mix. A `copy` has zero.
    pub source: u64,
}

impl AdoptedUids {
    /// Whether a folder with this UIDNEXT could have given these UIDs next (RFC 3501 2.3.1.1).
    pub fn follow(&self, uid_next: Uid) -> bool {
        let unused = uid_next..self.uid_next;
        uid_next <= self.uid_next && self.uids.values().all(|uid| unused.contains(uid))
    }
}

/// A UIDVALIDITY that a folder has in place of the one that its epoch gives it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ChosenValidity {
    /// The epoch of the store in which it holds.
    pub epoch: UidEpoch,
    /// The UIDVALIDITY.
    pub validity: UidValidity,
}

impl UidEpoch {
    /// The UIDVALIDITY of a folder in this epoch, given the last one that was chosen for it.
    pub fn validity_of(self, folder: FolderKey, chosen: Option<ChosenValidity>) -> UidValidity {
        match chosen {
            Some(chosen) if chosen.epoch == self => chosen.validity,
            _ => self.default_validity(folder),
        }
    }
}
