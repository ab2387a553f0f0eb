//! The UID lists of the store in memory.

use cassmail_mail::{Attributes, FolderKey, Uid};

use super::{MemoryStore, StoredData};
use crate::folders::{AdoptedUids, ChosenValidity, UidList, UidListEntry, UidLists};
use crate::{ErrorKind, StoreFuture};

impl UidLists for MemoryStore {
    fn has_imap_data(&self) -> StoreFuture<'_, bool> {
        self.verb("look for UIDs and flags", |data| {
            let mut attributes = data.listed.values().map(|listed| &listed.attributes);
            let has_attributes = attributes.any(|own| *own != Attributes::of_new_mail());
            Ok(has_attributes || !data.folder_accounts.is_empty() || data.uid_epoch.is_some())
        })
    }

    fn uid_list(&self, folder: FolderKey) -> StoreFuture<'_, UidList> {
        self.verb("list the UIDs", move |data| {
            data.check_folder(folder)?;

            let listed = data.listed.iter().filter(|((key, _), _)| *key == folder);
            let messages = listed.map(|(&(_, id), listed)| {
                let entry = UidListEntry {
                    uid: listed.uid,
                    attributes: listed.attributes.clone(),
                };
                (id, entry)
            });

            let chosen = data.chosen_validities.get(&folder).copied();
            Ok(UidList {
                validity: data
                    .uid_epoch
                    .map(|epoch| epoch.validity_of(folder, chosen)),
                epoch: data.uid_epoch,
                has_epoch_ended: false,
                uid_next: data.uid_next(folder),
                lowest_new_uid: data.uid_next(folder),
                messages: messages.collect(),
            })
        })
    }

    fn adopt_uids(&self, folder: FolderKey, adopted: AdoptedUids) -> StoreFuture<'_, ()> {
        self.verb("adopt UIDs", move |data| {
            data.check_folder(folder)?;
            if !adopted.follow(data.uid_next(folder)) {
                return Err(ErrorKind::Conflict);
            }

            for (id, uid) in adopted.uids {
                if let Some(listed) = data.listed.get_mut(&(folder, id)) {
                    listed.uid = Some(uid);
                }
            }
            data.uid_nexts.insert(folder, adopted.uid_next);
            Ok(())
        })
    }

    fn set_validity(&self, folder: FolderKey, chosen: ChosenValidity) -> StoreFuture<'_, ()> {
        self.verb("set the UIDVALIDITY", move |data| {
            data.check_folder(folder)?;
            data.chosen_validities.insert(folder, chosen);
            Ok(())
        })
    }
}

impl StoredData {
    pub(super) fn uid_next(&self, folder: FolderKey) -> Uid {
        self.uid_nexts.get(&folder).copied().unwrap_or(Uid::FIRST)
    }
}
