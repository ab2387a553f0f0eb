//! Gives imported messages the flags and the UIDs that they have on the old server.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use cassmail_mail::{
    AccountId, Address, FolderKey, FolderName, MaildropEntry, MessageId, StandardFolder, Uid,
    UidValidity, UnixTime,
};
use cassmail_store::folders::{
    AdoptedUids, ChosenValidity, MailFolders, UidEpoch, UidList, replace_flags,
};
use cassmail_store::sets::{
    ImportDigest, ImportedFolder, ImportedUids, OldNumbering, first_import_epoch, imported_folders,
    imported_uids, put_imported_uids,
};
use cassmail_store::{ErrorKind, StoreResult, Timeout};

use crate::administration::AdminResult;
use crate::import::{Importer, OldMailbox};

/// How long the store may take to change the flags of a portion of messages.
const FLAGS_TIMEOUT: Timeout = Timeout(Duration::from_mins(1));

/// The old server may go on giving UIDs after the last import, so at least this many are skipped.
const MIN_GAP: u32 = 1_000_000;

/// The highest UIDNEXT after a move. It leaves a folder 2^29 UIDs for new mail.
const MAX_UID_NEXT_AFTER_GAP: u32 = 3 << 29;

/// A folder whose messages were compared with those of its source.
#[derive(Clone, Copy)]
pub(in crate::import) struct MatchedFolder<'a> {
    pub(in crate::import) account: AccountId,
    pub(in crate::import) key: FolderKey,
    pub(in crate::import) is_closed: bool,
    pub(in crate::import) entries: &'a [MaildropEntry],
    /// For each message of the source, its unique ID here.
    pub(in crate::import) unique_ids: &'a [ImportDigest],
}

impl Importer {
    /// Updates the flags, unless a client may have changed them here, and records the UIDs. Does
    /// nothing for a source without folders.
    pub(in crate::import) async fn follow_flags_and_uids(
        &self,
        folder: MatchedFolder<'_>,
        old: &OldMailbox,
    ) -> AdminResult<()> {
        let Some(old_folder) = &old.folder else {
            return Ok(());
        };
        let folders = self.mail_folders()?;
        let here = folders.local_uid_list(folder.key).await?;
        let messages = || folder.unique_ids.iter().zip(&old.messages);

        if folder.is_closed || here.uid_next == Uid::FIRST {
            let ids = ids_by_unique_id(folder.entries);
            let changes = messages().filter_map(|(unique_id, message)| {
                let id = *ids.get(unique_id)?;
                let is_changed = here.messages.get(&id)?.attributes.flags != message.flags;
                is_changed.then_some((id, &message.flags))
            });
            replace_flags(folders, folder.key, changes.collect(), FLAGS_TIMEOUT).await?;
        }

        let numbering = old_folder.numbering;
        let pending = numbering.filter(|numbering| here.validity != Some(numbering.validity));
        let uids = messages().filter_map(|(&unique_id, message)| Some((unique_id, message.uid?)));
        let pending = pending.map(|numbering| ImportedUids {
            source: ImportDigest::of_name(&old.source),
            numbering,
            uids: uids.collect(),
        });
        let store = &*self.administration.store;
        Ok(put_imported_uids(store, folder.account, folder.key, pending.as_ref()).await?)
    }

    /// Gives the folders their recorded UIDs; call it before the mailbox is opened. Returns the
    /// folders that cannot have them.
    pub(in crate::import) async fn hand_over_uids(
        &self,
        address: &Address,
        account: AccountId,
        is_closed: bool,
    ) -> AdminResult<Vec<FolderName>> {
        let store = &*self.administration.store;
        let pending = imported_uids(store, account).await?;
        if pending.is_empty() {
            return Ok(Vec::new());
        }

        let folders = store.folders();
        let now = self.administration.clock.wall();
        let epoch = folders.begin_uids(now).await?;
        let list = self.administration.folder_list(account).await?;
        let ambiguous = ambiguous_validities(account, &imported_folders(store, account).await?);
        let entry = store.resolve(address.clone()).await?;
        let gap = gap_at(now, entry.map_or(1, |entry| entry.generation()));

        // The store was restored since then, and may have forgotten an opening with its new UIDs.
        let first_import = first_import_epoch(store, account).await?;
        let may_repeat_uids = first_import.is_some_and(|first| first != epoch);

        let mut renumbered = Vec::new();
        for (folder, old) in pending {
            let ids = ids_by_unique_id(&store.list(folder).await?);
            let listed = old.uids.iter();
            let uids = listed.filter_map(|(unique_id, uid)| Some((*ids.get(unique_id)?, *uid)));
            let handover = Handover {
                folders,
                folder,
                uids: uids.collect(),
                source: old.source,
                old: old.numbering,
                is_closed,
            };

            // The UIDs come first: under the old UIDVALIDITY, clients must see no others.
            let validity = old.numbering.validity;
            let is_ambiguous = can_be_renamed(account, folder) && ambiguous.contains(&validity);
            if !may_repeat_uids && !is_ambiguous && handover.adopt(gap).await? {
                let chosen = ChosenValidity { epoch, validity };
                folders.set_validity(folder, chosen).await?;
            } else {
                renumbered.extend(list.name_of(folder).cloned());
            }
            put_imported_uids(store, account, folder, None).await?;
        }
        Ok(renumbered)
    }
}

/// How many UIDs are skipped. A move that is made again must repeat none that clients were given
/// the first time, so the gap grows with each second, and with each new account at the address.
fn gap_at(now: UnixTime, generation: u64) -> u32 {
    let generation = u32::try_from(generation).unwrap_or(u32::MAX);
    let for_accounts = MIN_GAP.saturating_mul(generation.max(1));
    for_accounts.saturating_add(UidEpoch(0).age(now))
}

/// The values of UIDVALIDITY that folders with different serial numbers have. RENAME could put one
/// of them in the place of the other, and clients would not notice.
fn ambiguous_validities(
    account: AccountId,
    imported: &BTreeMap<FolderName, ImportedFolder>,
) -> HashSet<UidValidity> {
    let mut serials = HashMap::new();
    let mut ambiguous = HashSet::new();
    for folder in imported.values() {
        let serial = folder.key.serial_in(account);
        if let Some(validity) = folder.validity
            && can_be_renamed(account, folder.key)
            && *serials.entry(validity).or_insert(serial) != serial
        {
            ambiguous.insert(validity);
        }
    }
    ambiguous
}

fn can_be_renamed(account: AccountId, folder: FolderKey) -> bool {
    folder.serial_in(account) >= StandardFolder::FIRST_OTHER_SERIAL
}

/// The UIDs that one folder is to get.
struct Handover<'a> {
    folders: &'a dyn MailFolders,
    folder: FolderKey,
    uids: BTreeMap<MessageId, Uid>,
    source: ImportDigest,
    old: OldNumbering,
    is_closed: bool,
}

impl Handover<'_> {
    /// Returns whether the folder now has old UIDs only, and gives its own after a gap.
    async fn adopt(self, gap: u32) -> StoreResult<bool> {
        let here = self.folders.uid_list(self.folder).await?;
        if here.uid_next > Uid::FIRST {
            return Ok(here.validity == Some(self.old.validity) || self.was_interrupted(&here));
        }
        let Some(uid_next) = self.after_gap(gap) else {
            return Ok(false);
        };

        let adopted = AdoptedUids {
            uids: self.uids,
            uid_next,
            source: self.source.0 ^ u64::from(self.old.validity.0.get()),
        };
        match self.folders.adopt_uids(self.folder, adopted).await {
            Err(error) if error.kind() == ErrorKind::Conflict => Ok(false),
            adopted => adopted.map(|()| true),
        }
    }

    /// Whether an opening has ended after the adoption. Mail that came since then gets new UIDs.
    fn was_interrupted(&self, here: &UidList) -> bool {
        let has_gap = self
            .after_gap(MIN_GAP)
            .is_some_and(|end| here.uid_next >= end);
        let mut messages = here.messages.iter();
        let has_old_uids =
            messages.all(|(id, entry)| entry.uid.is_none_or(|uid| self.uids.get(id) == Some(&uid)));
        self.is_closed && has_gap && has_old_uids
    }

    fn after_gap(&self, gap: u32) -> Option<Uid> {
        let number = self.old.uid_next.get().checked_add(gap)?;
        Uid::new(number).filter(|_| number <= MAX_UID_NEXT_AFTER_GAP)
    }
}

/// Of two copies of a message, the first one counts.
fn ids_by_unique_id(entries: &[MaildropEntry]) -> HashMap<ImportDigest, MessageId> {
    let with_id = |entry: &MaildropEntry| (ImportDigest::of(&entry.uidl()), entry.id);
    entries.iter().rev().map(with_id).collect()
}
