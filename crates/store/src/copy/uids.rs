//! Copies what IMAP stores of a mail folder: flags, dates, UIDs, UIDNEXT and UIDVALIDITY.
//!
//! 1. **The target adopts the UIDs** if it has all messages of the source, and if its own UIDs are
//!    an earlier state of the source's. So it only does what a refresh might have done, and is
//!    right for clients that have seen it, wherever the copy is interrupted.
//! 2. **Flags are updated**, and everything is read back. If the source is a backup and no other
//!    pass follows, the target then gives its UIDs up again.
//! 3. **The UIDVALIDITY is handed over** when the whole copy has no fault, for each folder whose
//!    UIDs are equal. The source's epoch ends, so only one store gives UIDs under it. In each
//!    other case the target must not have the source's, which it may have from an earlier copy.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use cassmail_mail::{
    AccountId, Address, FlagChange, FolderKey, MessageId, SystemFlag, Uid, UidValidity, UnixTime,
};

use super::{Copier, CopyError, CopyFault};
use crate::folders::{
    AdoptedUids, ChosenValidity, MAX_RENUMBERED_AT_ONCE, MailFolders, UidEpoch, UidList,
    replace_flags,
};
use crate::{ErrorKind, Store, StoreFuture};

/// The mail folders of both stores, if the source has anything of IMAP.
#[derive(Clone, Copy)]
pub(super) struct ImapStores<'c> {
    source: &'c dyn MailFolders,
    target: &'c dyn MailFolders,
    target_epoch: UidEpoch,
}

/// A folder whose messages have been copied.
pub(super) struct CopiedFolder {
    pub(super) key: FolderKey,
    /// The ID in the target for each ID of the source, if the target lists the message.
    pub(super) target_ids: BTreeMap<MessageId, MessageId>,
    /// Whether no message has a fault. One that a repetition brings must not be below UIDNEXT.
    pub(super) is_complete: bool,
}

/// A folder that is to have the UIDVALIDITY of the source.
pub(super) struct Handover {
    folder: FolderKey,
    validity: UidValidity,
    /// Whether an earlier copy has set it.
    is_done: bool,
}

impl<'c> ImapStores<'c> {
    /// Prepares the target for IMAP. Returns none, and leaves the target as it is, if the source
    /// has nothing of IMAP.
    pub(super) async fn prepare(
        source: &'c dyn Store,
        target: &'c dyn Store,
        now: UnixTime,
    ) -> Result<Option<Self>, CopyError> {
        let source = source.folders();
        if !source.has_imap_data().await.map_err(CopyError::Source)? {
            return Ok(None);
        }

        let target = target.folders();
        let target_epoch = target.begin_uids(now).await.map_err(CopyError::Target)?;
        Ok(Some(Self {
            source,
            target,
            target_epoch,
        }))
    }

    pub(super) async fn source_list(&self, folder: FolderKey) -> Result<UidList, CopyError> {
        let list = self.source.uid_list(folder).await;
        list.map_err(CopyError::Source)
    }

    async fn target_list(&self, folder: FolderKey) -> Result<UidList, CopyError> {
        let list = self.target.uid_list(folder).await;
        list.map_err(CopyError::Target)
    }

    /// Gives the target the UIDs that it lacks. Returns false if it cannot have the source's.
    async fn adopt_uids(
        &self,
        folder: FolderKey,
        wanted: &UidList,
        found: &UidList,
    ) -> Result<bool, CopyError> {
        let Some(missing) = missing_uids(wanted, found) else {
            return Ok(false);
        };
        if missing.uid_next == found.uid_next {
            return Ok(true);
        }
        self.try_to_adopt(folder, missing).await
    }

    /// Returns false if the target has given other UIDs meanwhile.
    async fn try_to_adopt(&self, folder: FolderKey, uids: AdoptedUids) -> Result<bool, CopyError> {
        match self.target.adopt_uids(folder, uids).await {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == ErrorKind::Conflict => Ok(false),
            Err(error) => Err(CopyError::Target(error)),
        }
    }

    /// Lets the target give new and higher UIDs, as a restored store does. With those of the
    /// source, mbsync would ignore a new UIDVALIDITY, and delete its copies of lost mail.
    async fn renumber(
        &self,
        folder: FolderKey,
        wanted: &UidList,
        found: &UidList,
        now: UnixTime,
    ) -> Result<(), CopyError> {
        let after_restore = UidEpoch::beginning(now, Some(UidEpoch(0))).lowest_new_uid(now);
        let gap = AdoptedUids {
            source: 0,
            uids: BTreeMap::new(),
            uid_next: wanted.uid_next.max(after_restore),
        };
        if gap.uid_next > found.uid_next {
            self.try_to_adopt(folder, gap).await?;
        }

        if uids(found).any(|(id, uid)| uid_of(wanted, id) == Some(uid)) {
            let ids: Vec<_> = uids(found).map(|(id, _)| id).collect();
            for portion in ids.chunks(MAX_RENUMBERED_AT_ONCE) {
                let renumbered = self.target.renumber(folder, portion.to_vec()).await;
                renumbered.map_err(CopyError::Target)?;
            }
        }
        Ok(())
    }

    /// Gives a folder of the target a UIDVALIDITY that no client knows.
    async fn change_validity(
        &self,
        folder: FolderKey,
        found: &UidList,
        now: UnixTime,
    ) -> Result<(), CopyError> {
        let unused = validity_after(
            found.validity.unwrap_or(UidValidity(NonZeroU32::MIN)),
            folder,
            now,
        );
        self.set_validity(folder, unused).await
    }

    async fn hand_over(&self, handovers: &[Handover]) -> Result<(), CopyError> {
        for handover in handovers.iter().filter(|handover| !handover.is_done) {
            self.set_validity(handover.folder, handover.validity)
                .await?;
        }
        Ok(())
    }

    async fn set_validity(
        &self,
        folder: FolderKey,
        validity: UidValidity,
    ) -> Result<(), CopyError> {
        let chosen = ChosenValidity {
            epoch: self.target_epoch,
            validity,
        };
        let set = self.target.set_validity(folder, chosen).await;
        set.map_err(CopyError::Target)
    }
}

impl Copier<'_> {
    /// Takes the steps above. `wanted` is the list of the source.
    pub(super) async fn copy_uid_list(
        &self,
        stores: ImapStores<'_>,
        address: &Address,
        account: AccountId,
        folder: &CopiedFolder,
        wanted: UidList,
    ) -> Result<(), CopyError> {
        let awaits_renumbering = wanted.awaits_renumbering(&**self.source, account, folder.key);
        let may_lack_mail =
            awaits_renumbering.await.map_err(CopyError::Source)? || wanted.has_epoch_ended;

        let mut wanted = as_in_target(wanted, &folder.target_ids);
        let mut found = stores.target_list(folder.key).await?;
        if self.mirror.is_none() {
            keep_undeleted(&mut wanted, &found);
        }

        // Clients of the target may know UIDs that a data center gave before it was lost.
        if found.lowest_new_uid > found.uid_next && wanted.uid_next > found.uid_next {
            stores
                .change_validity(folder.key, &found, self.options.now)
                .await?;
            found = stores.target_list(folder.key).await?;
        }

        let keeps_uids =
            folder.is_complete && stores.adopt_uids(folder.key, &wanted, &found).await?;
        // A plain copy only adds to a folder that has a history of its own. A copy of an earlier
        // backup has left only a gap.
        let is_unnumbered = may_lack_mail && uids(&found).next().is_none();
        let keeps_flags = keeps_uids || is_unnumbered || self.mirror.is_some();
        if keeps_flags {
            self.update_flags(stores, folder.key, &wanted, &found)
                .await?;
        }

        let differs = |found: &UidList| {
            (keeps_uids && !has_same_uids(&wanted, found))
                || (keeps_flags && !has_same_attributes(&wanted, found))
        };
        if differs(&found) {
            found = stores.target_list(folder.key).await?;
        }
        let is_verified = !differs(&found);
        if !is_verified {
            self.add_fault(CopyFault::UidList(address.clone()));
        }

        // A first pass reads a backup, too, but the last one then confirms its UIDs.
        if may_lack_mail && self.is_final() {
            self.may_replace().await?;
            stores
                .renumber(folder.key, &wanted, &found, self.options.now)
                .await?;
        }

        self.copy_validity(
            stores,
            folder.key,
            &wanted,
            &found,
            keeps_uids && is_verified,
        )
        .await
    }

    /// Whether no other pass follows.
    fn is_final(&self) -> bool {
        self.mirror.is_none_or(|mirror| mirror.pass.is_last)
    }

    async fn update_flags(
        &self,
        stores: ImapStores<'_>,
        folder: FolderKey,
        wanted: &UidList,
        found: &UidList,
    ) -> Result<(), CopyError> {
        let mut changes = Vec::new();
        for (id, entry) in &wanted.messages {
            let flags = &entry.attributes.flags;
            let there = found.messages.get(id);
            if there.is_some_and(|there| there.attributes.flags != *flags) {
                changes.push((*id, flags));
            }
        }
        if changes.is_empty() {
            return Ok(());
        }
        self.may_replace().await?;

        let replaced = replace_flags(stores.target, folder, changes, self.options.timeout).await;
        replaced.map_err(CopyError::Target)
    }

    async fn copy_validity(
        &self,
        stores: ImapStores<'_>,
        folder: FolderKey,
        wanted: &UidList,
        found: &UidList,
        has_same_uids: bool,
    ) -> Result<(), CopyError> {
        let is_last_pass = self.mirror.is_some_and(|mirror| mirror.pass.is_last);
        let is_shared = wanted.validity.is_some() && found.validity == wanted.validity;

        if let Some(validity) = wanted.validity.filter(|_| self.is_final()) {
            if has_same_uids && !wanted.has_epoch_ended {
                self.handovers.lock().push(Handover {
                    folder,
                    validity,
                    is_done: is_shared,
                });
                return Ok(());
            }
            self.report.lock().new_validities += 1;
        }

        // An interrupted last pass may have left a UIDVALIDITY that the source had then.
        if is_shared || is_last_pass {
            stores
                .change_validity(folder, found, self.options.now)
                .await?;
        }
        Ok(())
    }

    /// Gives the folders the UIDVALIDITY of the source, unless the copy has a fault, and so may be
    /// repeated after the source has served again.
    pub(super) async fn hand_over_validities(
        &self,
        end_source_epoch: StoreFuture<'_, ()>,
    ) -> Result<(), CopyError> {
        let handovers = std::mem::take(&mut *self.handovers.lock());
        let Some(stores) = self.imap.filter(|_| !handovers.is_empty()) else {
            return Ok(());
        };

        if !self.report.lock().faults.is_empty() {
            for handover in &handovers {
                self.report.lock().new_validities += 1;
                if handover.is_done {
                    let unused =
                        validity_after(handover.validity, handover.folder, self.options.now);
                    stores.set_validity(handover.folder, unused).await?;
                }
            }
            return Ok(());
        }

        // No interruption may leave both stores with one UIDVALIDITY. Until a last pass has ended,
        // its mark makes a server change that of the target.
        let end_source_epoch = async { end_source_epoch.await.map_err(CopyError::Source) };
        if self.mirror.is_some() {
            stores.hand_over(&handovers).await?;
            end_source_epoch.await
        } else {
            end_source_epoch.await?;
            stores.hand_over(&handovers).await
        }
    }
}

/// Takes `\Deleted` off the messages that the target has without it. Its user may have undeleted
/// them, and the next EXPUNGE would remove them.
fn keep_undeleted(wanted: &mut UidList, found: &UidList) {
    let undelete = FlagChange::Remove(SystemFlag::Deleted.into());
    for (id, entry) in &mut wanted.messages {
        let there = found.messages.get(id);
        if there.is_some_and(|there| !there.attributes.flags.has(SystemFlag::Deleted)) {
            entry.attributes.flags = undelete.apply(&entry.attributes.flags);
        }
    }
}

/// A list of the source as the target should have it, without the messages that the target lacks.
fn as_in_target(list: UidList, target_ids: &BTreeMap<MessageId, MessageId>) -> UidList {
    let messages = list.messages.into_iter();
    let renamed = messages.filter_map(|(id, entry)| Some((*target_ids.get(&id)?, entry)));
    UidList {
        uid_next: list.lowest_new_uid,
        messages: renamed.collect(),
        ..list
    }
}

/// The UIDs that make `found` like `wanted`; none unless it is an earlier state of that list.
fn missing_uids(wanted: &UidList, found: &UidList) -> Option<AdoptedUids> {
    // Clients of the source know that such a UID names no message, or another one.
    let has_other_uids = uids(found).any(|(id, _)| uid_of(wanted, id).is_none());

    let missing = uids(wanted).filter(|&(id, uid)| uid_of(found, id) != Some(uid));
    let missing = AdoptedUids {
        source: 0,
        uids: missing.collect(),
        uid_next: wanted.uid_next,
    };
    (!has_other_uids && missing.follow(found.uid_next)).then_some(missing)
}

fn has_same_uids(wanted: &UidList, found: &UidList) -> bool {
    wanted.uid_next == found.uid_next && uids(wanted).eq(uids(found))
}

fn has_same_attributes(wanted: &UidList, found: &UidList) -> bool {
    wanted.messages.iter().all(|(id, entry)| {
        let there = found.messages.get(id);
        there.is_some_and(|there| there.attributes == entry.attributes)
    })
}

fn uids(list: &UidList) -> impl Iterator<Item = (MessageId, Uid)> {
    let messages = list.messages.iter();
    messages.filter_map(|(&id, entry)| Some((id, entry.uid?)))
}

fn uid_of(list: &UidList, id: MessageId) -> Option<Uid> {
    list.messages.get(&id)?.uid
}

/// A higher UIDVALIDITY that no client knows: that of an epoch which would begin now.
fn validity_after(validity: UidValidity, folder: FolderKey, now: UnixTime) -> UidValidity {
    let of_now = UidEpoch::beginning(now, None).validity_of(folder, None);
    of_now.max(UidValidity(validity.0.saturating_add(1)))
}
