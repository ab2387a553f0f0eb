//! Reads the UIDs of a folder without giving any, and adopts those of another store.

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use cassmail_mail::{FolderKey, MessageId, UidValidity};
use cassmail_store::folders::{
    AdoptedUids, ChosenValidity, UidEpoch, UidList, UidListEntry, UidLists,
};
use cassmail_store::{ErrorKind, StoreError, StoreFuture, StoreResult};

use super::epoch::EpochRow;
use super::ownership::folder_exists;
use super::refresh::{decode_uid_next, stored_uid_next};
use crate::Embedded;
use crate::decode::Decoder;
use crate::format::Format;
use crate::index::{RowKey, Snapshot, Space, go_on_while};
use crate::maildrop_row::MaildropRow;
use crate::rows::{listed_id, meta, meta_key, uid_next_key, validity_key};
use crate::shared::{Verb, damaged_row, engine, unreadable};
use crate::writer::{Group, StepError};

const LIST: Verb = "list the UIDs";

impl UidLists for Embedded {
    fn has_imap_data(&self) -> StoreFuture<'_, bool> {
        Box::pin(async { Ok(!self.shared.format_file.lacks(Format::IMAP)) })
    }

    fn uid_list(&self, folder: FolderKey) -> StoreFuture<'_, UidList> {
        Box::pin(async move {
            let snapshot = self.shared.snapshot(LIST)?;
            let read = tokio::task::spawn_blocking(move || read_list(&*snapshot, folder)).await;
            read.unwrap_or_else(|error| Err(engine(LIST, error)))
        })
    }

    fn adopt_uids(&self, folder: FolderKey, adopted: AdoptedUids) -> StoreFuture<'_, ()> {
        const VERB: Verb = "adopt UIDs";
        Box::pin(async move {
            self.shared.raise_format(VERB, Format::IMAP).await?;

            // One step for any number of rows, so that no view has only some of the UIDs.
            let step = move |group: &mut Group<'_>| adopt(group, folder, &adopted);
            self.shared.change(VERB, 0, step).await
        })
    }

    fn set_validity(&self, folder: FolderKey, chosen: ChosenValidity) -> StoreFuture<'_, ()> {
        let step = move |group: &mut Group<'_>| {
            if !folder_exists(&group.batch, folder)? {
                return Err(StepError::MISSING);
            }
            group.batch.put(validity_key(folder), encode(chosen));
            group.note_unknown_change(folder);
            Ok(())
        };
        Box::pin(self.shared.change("set the UIDVALIDITY", 0, step))
    }
}

fn adopt(group: &mut Group<'_>, folder: FolderKey, adopted: &AdoptedUids) -> Result<(), StepError> {
    if !adopted.follow(stored_uid_next(group, folder)?) {
        return Err(StepError::CONFLICT);
    }

    for (&id, &uid) in &adopted.uids {
        group.update_listed(folder, &[id], |row| {
            row.uid = Some(uid);
            Ok(())
        })?;
    }

    let uid_next = adopted.uid_next.get().to_be_bytes().to_vec();
    group.batch.put(uid_next_key(folder), uid_next);
    group.note_unknown_change(folder);
    Ok(())
}

fn read_list(snapshot: &dyn Snapshot, folder: FolderKey) -> StoreResult<UidList> {
    if !folder_exists(snapshot, folder).map_err(|error| unreadable(LIST, error))? {
        return Err(StoreError::new(ErrorKind::Missing, LIST));
    }

    let epoch = get(snapshot, LIST, &meta_key(meta::UID_EPOCH))?;
    let epoch = epoch.as_deref().and_then(EpochRow::decode);
    let chosen = chosen_validity(snapshot, LIST, folder)?;
    let uid_next = get(snapshot, LIST, &uid_next_key(folder))?;
    let uid_next = decode_uid_next(uid_next.as_deref()).ok_or_else(|| damaged_row(LIST))?;
    Ok(UidList {
        validity: epoch.map(|row| row.epoch.validity_of(folder, chosen)),
        epoch: epoch.map(|row| row.epoch),
        has_epoch_ended: epoch.is_some_and(|row| row.has_ended),
        uid_next,
        lowest_new_uid: uid_next,
        messages: read_entries(snapshot, folder)?,
    })
}

fn read_entries(
    snapshot: &dyn Snapshot,
    folder: FolderKey,
) -> StoreResult<BTreeMap<MessageId, UidListEntry>> {
    let mut entries = BTreeMap::new();
    let mut is_intact = true;
    let mut visit = |key: &[u8], value: &[u8]| {
        match listed_id(key).zip(MaildropRow::decode(value)) {
            Some((id, row)) => {
                let entry = UidListEntry {
                    uid: row.uid,
                    attributes: row.attributes,
                };
                entries.insert(id, entry);
            }
            None => is_intact = false,
        }
        go_on_while(is_intact)
    };
    let scanned = snapshot.scan(Space::Maildrop, &folder.to_key(), None, &mut visit);
    scanned.map_err(|error| unreadable(LIST, error))?;

    is_intact
        .then_some(entries)
        .ok_or_else(|| damaged_row(LIST))
}

/// The last UIDVALIDITY that was set for a folder, if any.
pub(super) fn chosen_validity(
    snapshot: &dyn Snapshot,
    verb: Verb,
    folder: FolderKey,
) -> StoreResult<Option<ChosenValidity>> {
    let row = get(snapshot, verb, &validity_key(folder))?;
    let decoded = row.map(|row| decode(&row).ok_or_else(|| damaged_row(verb)));
    decoded.transpose()
}

fn get(snapshot: &dyn Snapshot, verb: Verb, (space, key): &RowKey) -> StoreResult<Option<Vec<u8>>> {
    let value = snapshot.get(*space, key);
    value.map_err(|error| unreadable(verb, error))
}

fn encode(chosen: ChosenValidity) -> Vec<u8> {
    let numbers = [chosen.epoch.0, chosen.validity.0.get()];
    numbers.map(u32::to_be_bytes).concat()
}

fn decode(value: &[u8]) -> Option<ChosenValidity> {
    let mut decoder = Decoder(value);
    Some(ChosenValidity {
        epoch: UidEpoch(decoder.u32()?),
        validity: UidValidity(NonZeroU32::new(decoder.u32()?)?),
    })
}
