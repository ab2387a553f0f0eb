//! Writes the copies of one portion, if the mailbox has room for them. A store that can share a
//! body between messages gets only their rows; any other gets each text again.

use cassmail_imap::{ReadRefusal, Refusal};
use cassmail_mail::{FolderKey, FolderMessage, StandardFolder, SurrogateSize};
use cassmail_service::{OwnerQuota, Reservation};
use cassmail_store::folders::{RowCopies, RowCopy};
use cassmail_store::{StoreFuture, Usage};
use futures_util::future::join_all;

use super::Mailbox;
use super::copy::{CopyMode, PORTION_SIZE, PlannedCopy};
use super::reading::MessageReader;
use super::room::weight;
use super::upload::WrittenMessage;

/// Messages that are copied at once, so that they share a sync of the disk.
const MAX_CONCURRENT_COPIES: usize = 8;

/// A MOVE works up to this percentage of the quota: a full account has to be able to tidy up, but
/// moves that are interrupted can double mail.
const MOVE_QUOTA_PERCENT: u64 = 200;

/// A COPY into Trash works up to this percentage of the quota, since some clients delete that way.
const TRASH_QUOTA_PERCENT: u64 = 110;

/// How copies count for the quota.
enum Accounting {
    /// Each has to fit.
    WithinQuota(OwnerQuota),
    /// They count, and were found to exceed it only a little.
    BeyondQuota(OwnerQuota),
    /// They take the place of their originals.
    Neutral,
}

impl Mailbox {
    /// Returns only when no copy is under way any more, also after a failure.
    pub(super) async fn copy_all(
        &self,
        target: FolderKey,
        plan: &[PlannedCopy],
        mode: CopyMode,
    ) -> Result<(), Refusal> {
        let accounting = self.accounting(target, plan, mode).await?;
        let copies = RowCopies {
            source: self.selected()?.key,
            target,
            messages: plan.iter().map(|copy| row_copy(copy, mode)).collect(),
        };

        match self.service.folders().copy_rows(copies) {
            Some(copying) => self.share_bodies(copying, plan, &accounting).await,
            None => self.write_bodies(target, plan, &accounting).await,
        }
    }

    async fn accounting(
        &self,
        target: FolderKey,
        plan: &[PlannedCopy],
        mode: CopyMode,
    ) -> Result<Accounting, Refusal> {
        let quota = self.quota().await?;
        let sizes = plan.iter().map(|copy| copy.original.entry.size);
        let usage = sizes.map(Usage::of_one).fold(Usage::default(), Usage::plus);

        let is_to_trash = target == StandardFolder::Trash.key(self.account_id());
        let fits = match mode {
            CopyMode::Move => {
                quota
                    .stays_within(MOVE_QUOTA_PERCENT, Usage::default(), usage.octets)
                    .await
            }
            CopyMode::Copy if is_to_trash => {
                quota.stays_within(TRASH_QUOTA_PERCENT, usage, 0).await
            }
            CopyMode::Copy => Ok(true),
        };
        if !fits.map_err(|error| self.refusal(&error))? {
            return Err(self.over_quota());
        }
        if mode == CopyMode::Move {
            return Ok(Accounting::Neutral);
        }

        self.check_trash(&quota, weight_of(plan)).await?;
        Ok(if is_to_trash {
            Accounting::BeyondQuota(quota)
        } else {
            Accounting::WithinQuota(quota)
        })
    }

    async fn reserve(
        &self,
        accounting: &Accounting,
        size: u64,
    ) -> Result<Option<Reservation>, Refusal> {
        match accounting {
            Accounting::WithinQuota(quota) => {
                let room = quota.reserve(size).await;
                room.map(Some).ok_or_else(|| self.over_quota())
            }
            Accounting::BeyondQuota(quota) => Ok(Some(quota.reserve_anyway(size))),
            Accounting::Neutral => Ok(None),
        }
    }

    /// A MOVE needs no space then, so it works on a full disk.
    async fn share_bodies(
        &self,
        copying: StoreFuture<'_, ()>,
        plan: &[PlannedCopy],
        accounting: &Accounting,
    ) -> Result<(), Refusal> {
        if !matches!(accounting, Accounting::Neutral) {
            let rows = plan
                .iter()
                .map(|copy| weight(0, &copy.original.attributes.flags));
            self.check_spare_space(rows.sum())?;
        }

        let mut rooms = Vec::new();
        for copy in plan {
            match self.reserve(accounting, copy.original.entry.size).await {
                Ok(room) => rooms.extend(room),
                Err(refusal) => {
                    rooms.into_iter().for_each(Reservation::cancel);
                    return Err(refusal);
                }
            }
        }

        let copied = copying.await;
        for room in rooms {
            room.settle(&copied);
        }
        copied.map_err(|error| self.refusal(&error))
    }

    async fn write_bodies(
        &self,
        target: FolderKey,
        plan: &[PlannedCopy],
        accounting: &Accounting,
    ) -> Result<(), Refusal> {
        let size = weight_of(plan);
        self.check_spare_space(size)?;

        // Nobody picks that much by hand and waits for it, so deliveries go first.
        let is_bulk = plan.len() > MAX_CONCURRENT_COPIES || size >= PORTION_SIZE;
        for group in plan.chunks(MAX_CONCURRENT_COPIES) {
            let write = |copy| self.write_body(target, copy, accounting, is_bulk);
            let results = join_all(group.iter().map(write)).await;
            // Such a copy may still appear after the others were taken back.
            if results.contains(&Err(Refusal::Indeterminate)) {
                return Err(Refusal::Indeterminate);
            }
            results.into_iter().collect::<Result<(), _>>()?;
        }
        Ok(())
    }

    /// Copies a message with its flags and its date, unless it has just been removed.
    async fn write_body(
        &self,
        target: FolderKey,
        copy: &PlannedCopy,
        accounting: &Accounting,
        is_bulk: bool,
    ) -> Result<(), Refusal> {
        let FolderMessage {
            entry, attributes, ..
        } = &copy.original;
        let mut writer = self.begin_message(copy.id).await?;
        if is_bulk {
            writer.lower_priority();
        }

        let mut reader = match MessageReader::open(self, entry).await {
            Ok(reader) => reader,
            Err(refusal) => return after_failed_read(refusal),
        };
        loop {
            match reader.next(self).await {
                Ok(Some(piece)) => writer
                    .write(piece)
                    .await
                    .map_err(|error| self.refusal(&error))?,
                Ok(None) => break,
                Err(refusal) => return after_failed_read(refusal),
            }
        }

        let room = self.reserve(accounting, entry.size).await?;
        let message = WrittenMessage {
            id: copy.id,
            writer,
            attributes: attributes.of_copy(entry.id),
            surrogate_size: entry.surrogate_size.map(SurrogateSize::octets),
        };
        self.commit(target, message, room).await.map(drop)
    }
}

/// The removal of an imported message has to be recorded first, so its original stays for now.
fn row_copy(PlannedCopy { original, id }: &PlannedCopy, mode: CopyMode) -> RowCopy {
    RowCopy {
        original: original.entry.id,
        id: *id,
        attributes: original.attributes.of_copy(original.entry.id),
        replaces_original: mode == CopyMode::Move && original.entry.imported_uidl.is_none(),
    }
}

fn weight_of(plan: &[PlannedCopy]) -> u64 {
    let originals = plan.iter().map(|copy| &copy.original);
    originals
        .map(|message| weight(message.entry.size, &message.attributes.flags))
        .sum()
}

/// A message that another session has removed is left out.
fn after_failed_read(refusal: ReadRefusal) -> Result<(), Refusal> {
    match refusal {
        ReadRefusal::Gone => Ok(()),
        ReadRefusal::TryLater => Err(Refusal::TryLater),
        ReadRefusal::Unreadable => Err(Refusal::Unreadable),
    }
}
