//! Keeps the epoch of UIDs, from which the UIDVALIDITY of each folder is derived.
//!
//! The first IMAP login begins an epoch. In a backup or a salvaged index it has ended, so the first
//! login after a restore begins another one. The UIDs in the rows stay until a folder is opened.

use std::sync::Arc;

use cassmail_mail::{Uid, UnixTime};
use cassmail_store::StoreResult;
use cassmail_store::folders::UidEpoch;

use super::open_folders::Numbering;
use crate::Embedded;
use crate::decode::Decoder;
use crate::format::Format;
use crate::index::{IndexError, IndexRow, Snapshot, Space};
use crate::rows::{meta, meta_key};
use crate::shared::{Shared, Verb};
use crate::writer::Group;

const BEGIN: Verb = "prepare the store for IMAP";

/// The row of the epoch.
#[derive(Debug, Clone, Copy)]
pub(super) struct EpochRow {
    pub(super) epoch: UidEpoch,
    pub(super) has_ended: bool,
}

impl EpochRow {
    fn encode(self) -> Vec<u8> {
        [&self.epoch.0.to_be_bytes()[..], &[self.has_ended.into()]].concat()
    }

    /// A damaged row counts as missing: a new epoch is always safe.
    pub(super) fn decode(value: &[u8]) -> Option<Self> {
        let mut decoder = Decoder(value);
        Some(Self {
            epoch: UidEpoch(decoder.u32()?),
            has_ended: decoder.u8()? != 0,
        })
    }
}

/// Returns the current epoch, after beginning one if there is none.
pub(super) async fn begin(shared: &Arc<Shared>, now: UnixTime) -> StoreResult<UidEpoch> {
    shared.raise_format(BEGIN, Format::IMAP).await?;

    let step = move |group: &mut Group<'_>| {
        let key = meta_key(meta::UID_EPOCH);
        let stored = group.batch.get(&key)?.as_deref().and_then(EpochRow::decode);
        if let Some(current) = stored.filter(|row| !row.has_ended) {
            return Ok(current.epoch);
        }

        let row = EpochRow {
            epoch: UidEpoch::beginning(now, stored.map(|row| row.epoch)),
            has_ended: false,
        };
        group.batch.put(key, row.encode());
        Ok(row.epoch)
    };
    let epoch = shared.change(BEGIN, 0, step).await?;

    shared.open_folders.begin_numbering(Numbering {
        epoch,
        lowest_new_uid: lowest_new_uid(shared, epoch, now),
    });
    Ok(epoch)
}

/// A backup from before the first login knows of no earlier epoch, and would give its mail the same
/// UIDs again, which misleads mbsync. So only a new store begins below the seconds since 2026.
fn lowest_new_uid(shared: &Shared, epoch: UidEpoch, now: UnixTime) -> Uid {
    let of_epoch = epoch.lowest_new_uid(now);
    if shared.was_used {
        of_epoch.max(UidEpoch(0).lowest_new_uid(now))
    } else {
        of_epoch
    }
}

/// Whether an index has mail or an epoch.
pub(crate) fn was_used(snapshot: &dyn Snapshot) -> Result<bool, IndexError> {
    let has_epoch = snapshot.get(Space::Meta, meta::UID_EPOCH)?.is_some();
    Ok(has_epoch || snapshot.last(Space::Maildrop)?.is_some())
}

/// Whether an epoch has ever begun.
pub(super) fn exists(shared: &Shared) -> StoreResult<bool> {
    let row = shared.meta("read the epoch of UIDs", meta::UID_EPOCH)?;
    Ok(!row.is_empty())
}

/// A row of the index as a backup has it.
pub(crate) fn with_ended_epoch((key, value): IndexRow) -> IndexRow {
    let is_epoch = key.0 == Space::Meta && key.1 == meta::UID_EPOCH;
    let ended = is_epoch.then(|| ended(&value)).flatten();
    (key, ended.unwrap_or(value))
}

/// The row for a salvaged index: its epoch has ended, and it is unknown which one that was.
pub(crate) fn lost_epoch() -> IndexRow {
    let row = EpochRow {
        epoch: UidEpoch(0),
        has_ended: true,
    };
    (meta_key(meta::UID_EPOCH), row.encode())
}

fn ended(value: &[u8]) -> Option<Vec<u8>> {
    let row = EpochRow {
        has_ended: true,
        ..EpochRow::decode(value)?
    };
    Some(row.encode())
}

impl Embedded {
    /// Gives all folders a new UIDVALIDITY from the next opening on: for a store whose files were
    /// replaced by a snapshot. Returns false if the store has never served IMAP.
    ///
    /// # Errors
    /// The index cannot be read or written.
    pub async fn reset_uids(&self) -> StoreResult<bool> {
        const VERB: Verb = "reset the UIDs";
        let Some(row) = ended(&self.shared.meta(VERB, meta::UID_EPOCH)?) else {
            return Ok(false);
        };

        self.shared.put_meta(VERB, meta::UID_EPOCH, row).await?;
        Ok(true)
    }
}
