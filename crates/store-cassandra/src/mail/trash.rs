//! The trash: moves rows out of mailboxes, lists them, and purges them with their bodies.
//!
//! A removal takes two round trips between data centers, for all of its buckets at once:
//!
//! 1. The bucket is listed in the directory of the trash, under the day of expiry.
//! 2. One mutation deletes the rows and writes the entries. The bodies stay where they are.
//!
//! A permanent removal ignores the trash, which it might not see during a cut anyway. If it races
//! with the owner's removal on another node, an entry without a body remains and expires as usual.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cassmail_mail::{FolderKey, MessageId, Removed, UnixTime};
use cassmail_store::trash::{Purge, Trash, TrashEntry, TrashKey, TrashTimes};
use cassmail_store::{BodyReader, ErrorKind, StoreError, StoreFuture, StoreResult, Timeout, Usage};
use scylla::value::CqlTimeuuid;

use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange, Deadline};
use crate::error::{Verb, corrupt};
use crate::mail::listing::MessageLocation;
use crate::mail::maildrops::{Located, OPEN};
use crate::mail::removal::{MAX_REMOVALS_PER_BATCH, REMOVE, drop_summaries, drops};
use crate::mail::trash_row::TrashRow;
use crate::rows::{Micros, bigint, id_of, row};
use crate::statements::Cql;

const READ: Verb = "read the trash";
const PURGE: Verb = "purge the trash";

/// If the heartbeat of a live node looks older than this, the clocks differ.
const MAX_BEAT_AGE: Duration = Duration::from_mins(2);

/// The trash entries of the messages of a removal, by bucket and ID.
type MovingRows = BTreeMap<(MessageId, MessageId), TrashRow>;

/// The message ID and the encoded [`TrashRow`].
pub(crate) type TrashCells = (CqlTimeuuid, Option<Vec<u8>>);

/// The buckets that may have trash, each with its days of expiry and their write timestamps.
type TrashDirectory = BTreeMap<MessageId, BTreeMap<i64, Micros>>;

impl Trash for Cassandra {
    fn trash(
        &self,
        folder: FolderKey,
        ids: Vec<MessageId>,
        times: TrashTimes,
        timeout: Timeout,
    ) -> StoreFuture<'_, Removed> {
        self.core.carry_out(REMOVE, move |core| async move {
            core.remove(folder, ids, Some(times), timeout).await
        })
    }

    fn list_trash(
        &self,
        folder: FolderKey,
        before: Option<TrashKey>,
        limit: usize,
    ) -> StoreFuture<'_, Vec<TrashEntry>> {
        Box::pin(async move {
            let _guard = self.core.session.enter_limited(READ)?;
            let mut directory = self.core.trash_directory(folder).await?;
            directory.retain(|&bucket, _| before.is_none_or(|key| bucket <= key.bucket));

            let mut entries = Vec::new();
            while entries.len() < limit
                && let Some((bucket, _)) = directory.pop_last()
            {
                let rows = self
                    .core
                    .trashed(ConsistencyProfile::Read, folder, bucket)
                    .await?;
                let newest_first = rows.into_values().rev().map(TrashEntry::from);
                entries
                    .extend(newest_first.filter(|entry| before.is_none_or(|key| entry.key < key)));
            }
            entries.truncate(limit);
            Ok(entries)
        })
    }

    fn open_trashed(
        &self,
        folder: FolderKey,
        key: TrashKey,
    ) -> StoreFuture<'_, Box<dyn BodyReader>> {
        Box::pin(async move {
            let session = &self.core.session;
            let _guard = session.enter_limited(OPEN)?;

            let cells = session
                .read(OPEN, Cql::ReadTrashed, row![folder, key.bucket, key.id])
                .await?
                .pop()
                .ok_or_else(|| StoreError::new(ErrorKind::Missing, OPEN))?;
            self.core
                .open_unlisted(folder, decode(key.bucket, cells)?.listed)
                .await
        })
    }

    fn purge<'a>(&'a self, folder: FolderKey, selection: Purge<'a>) -> StoreFuture<'a, Usage> {
        Box::pin(async move {
            let _guard = self.core.session.enter(PURGE)?;
            let selection = match selection {
                Purge::Expired(now, is_proven) => {
                    Purge::Expired(now.before(self.core.clock_lead()), is_proven)
                }
                other => other,
            };
            self.core.purge(folder, selection).await
        })
    }
}

impl Core {
    /// Moves messages into the trash. `ids` must be sorted; `located` may cover only some.
    pub(super) async fn move_rows(
        &self,
        folder: FolderKey,
        ids: &[MessageId],
        located: &Located,
        times: TrashTimes,
        deadline: Deadline,
    ) -> StoreResult<()> {
        let locations = &located.locations;
        let found = self
            .read_located(ConsistencyProfile::Read, REMOVE, folder, locations)
            .await?;
        let mut rows = MovingRows::new();
        for row in found.into_values().flatten() {
            let MessageLocation { id, bucket, .. } = row.listed.location;
            let entry = TrashRow {
                attributes: row.attributes(),
                listed: row.listed,
                times,
            };
            rows.insert((bucket, id), entry);
        }

        // If this search fails, the rows that were found are still moved.
        let search_result = self.add_moved(folder, ids, times, &mut rows).await;

        let keys: BTreeSet<_> = locations
            .iter()
            .map(|location| (location.bucket, location.id))
            .chain(rows.keys().copied())
            .collect();
        let keys = Vec::from_iter(keys);
        let expiry_day = day_of(times.kept_until);
        let now = self.clock().wall();

        let mut directory_change = CqlChange::new();
        let mut moves = Vec::new();
        for bucket_keys in keys.chunk_by(|(bucket, _), (next_bucket, _)| bucket == next_bucket) {
            let (bucket, _) = bucket_keys[0];
            directory_change.extend(list_day(folder, bucket, expiry_day, now));
            for batch in bucket_keys.chunks(MAX_REMOVALS_PER_BATCH) {
                let mut mutation = move_mutation(folder, batch, &mut rows);
                if located.uses_imap {
                    mutation.extend(drop_summaries(folder, batch.iter().copied()));
                }
                moves.push(mutation);
            }
        }

        self.session
            .change(REMOVE, deadline, directory_change)
            .await?;
        self.send_all(REMOVE, moves, deadline).await?;
        search_result.map_err(|error| StoreError::caused(ErrorKind::Indeterminate, REMOVE, error))
    }

    /// Adds the rows that another session has just moved, so that they are written again. Its
    /// write may have reached only one replica. Read repair during a listing spreads the tombstone
    /// from there, but not the trash entry.
    async fn add_moved(
        &self,
        folder: FolderKey,
        ids: &[MessageId],
        times: TrashTimes,
        rows: &mut MovingRows,
    ) -> StoreResult<()> {
        let mut missing_ids: BTreeSet<_> = ids.iter().collect();
        for (_, id) in rows.keys() {
            missing_ids.remove(id);
        }
        if missing_ids.is_empty() {
            return Ok(());
        }

        let mut directory = self.trash_directory(folder).await?;
        directory.retain(|_, days| days.keys().any(|day| day + 1 >= day_of(times.kept_until)));
        for level in [ConsistencyProfile::Read, ConsistencyProfile::Proof] {
            let mut buckets = directory.keys().rev();
            while !missing_ids.is_empty()
                && let Some(&bucket) = buckets.next()
            {
                let mut moved_rows = self.trashed(level, folder, bucket).await?;
                moved_rows.retain(|id, _| missing_ids.remove(id));
                rows.extend(
                    moved_rows
                        .into_iter()
                        .map(|(id, row)| ((bucket, id), TrashRow { times, ..row })),
                );
            }
        }
        Ok(())
    }

    /// How far this node's clock is ahead of the slowest live node's, which also dates trash
    /// entries. Zero if the age of a heartbeat explains the difference.
    fn clock_lead(&self) -> Duration {
        self.membership
            .of_others(|others| others.living().map(|last| last.beat).min())
            .map(|millis| UnixTime::from_secs(millis.unsigned_abs() / 1000))
            .map(|oldest_beat| self.clock().wall().since(oldest_beat))
            .filter(|lead| *lead > MAX_BEAT_AGE)
            .unwrap_or_default()
    }

    async fn purge(&self, folder: FolderKey, selection: Purge<'_>) -> StoreResult<Usage> {
        // An administrator can make room even while a data center is unreachable.
        let (level, today) = match selection {
            Purge::Expired(now, _) => (ConsistencyProfile::Heal, Some(day_of(now))),
            Purge::RemovedBefore(_) | Purge::Message(_) | Purge::All => {
                (ConsistencyProfile::Read, None)
            }
        };

        let mut total = Usage::default();
        for (bucket, days) in self.trash_directory(folder).await? {
            if today.is_some_and(|today| days.keys().all(|&day| day > today)) {
                continue;
            }

            let mut locations = Vec::new();
            let mut days_in_use = BTreeSet::new();
            for row in self.trashed(level, folder, bucket).await?.into_values() {
                if selection.selects(row.listed.location.id, row.times) {
                    total = total.plus(Usage::of_one(row.listed.size));
                    locations.push(row.listed.location);
                } else {
                    days_in_use.insert(day_of(row.times.kept_until));
                }
            }

            for batch in locations.chunks(MAX_REMOVALS_PER_BATCH) {
                self.send_purge(purge_mutation(folder, batch)).await?;
                // Awaited, so that a large purge leaves room for mail.
                if let Err(error) = self.drop_bodies_now(folder, batch).await {
                    tracing::warn!(?error, "could not delete a body, a scrub will");
                }
            }

            // Until a day is over, a removal may be between its two steps.
            let finished_days = days
                .into_iter()
                .filter(|(day, _)| Some(*day) < today && !days_in_use.contains(day));
            let change = unlist_days(folder, bucket, finished_days);
            self.send_purge(change).await?;
        }
        Ok(total)
    }

    /// Deletes the trash of a folder of a removed account, with its directory.
    pub(crate) async fn drop_trash(&self, folder: FolderKey) -> StoreResult<()> {
        self.purge(folder, Purge::All).await?;
        for (bucket, days) in self.trash_directory(folder).await? {
            self.send_purge(unlist_days(folder, bucket, days.into_iter()))
                .await?;
        }
        Ok(())
    }

    async fn send_purge(&self, change: CqlChange) -> StoreResult<()> {
        let deadline = self.session.deadline(CHANGE_TIMEOUT);
        self.session.change(PURGE, deadline, change).await
    }

    async fn trash_directory(&self, folder: FolderKey) -> StoreResult<TrashDirectory> {
        type DayCells = (i64, CqlTimeuuid, Option<bool>, Option<i64>);
        let rows = self
            .session
            .read::<DayCells>(READ, Cql::ReadTrashDays, row![folder])
            .await?;

        let mut directory = TrashDirectory::new();
        for (day, bucket, _, written_at) in rows {
            let bucket = id_of(bucket).ok_or_else(|| corrupt(READ, "a bucket is damaged"))?;
            directory
                .entry(bucket)
                .or_default()
                .insert(day, Micros(written_at.unwrap_or(0)));
        }
        Ok(directory)
    }

    /// Reads the trash entries of one bucket.
    pub(crate) async fn trashed(
        &self,
        level: ConsistencyProfile,
        folder: FolderKey,
        bucket: MessageId,
    ) -> StoreResult<BTreeMap<MessageId, TrashRow>> {
        self.session
            .read_at(level, READ, Cql::ListTrashed, row![folder, bucket])
            .await?
            .into_iter()
            .map(|cells| decode(bucket, cells).map(|row| (row.listed.location.id, row)))
            .collect()
    }
}

pub(crate) fn decode(bucket: MessageId, cells: TrashCells) -> StoreResult<TrashRow> {
    let (id, entry) = cells;
    id_of(id)
        .and_then(|id| TrashRow::decode(bucket, id, &entry?))
        .ok_or_else(|| corrupt(READ, "an entry of the trash is damaged"))
}

/// Days since 1970.
pub(crate) fn day_of(time: UnixTime) -> i64 {
    bigint(time.as_secs() / 86_400)
}

/// The change that lists a bucket in the directory of the trash.
pub(crate) fn list_day(folder: FolderKey, bucket: MessageId, day: i64, now: UnixTime) -> CqlChange {
    let at = Micros(bigint(now.as_micros()));
    vec![(Cql::PutTrashDay, row![folder, day, bucket, true, at])]
}

fn unlist_days(
    folder: FolderKey,
    bucket: MessageId,
    days: impl Iterator<Item = (i64, Micros)>,
) -> CqlChange {
    days.map(|(day, at)| (Cql::DropTrashDay, row![at, folder, day, bucket]))
        .collect()
}

/// The mutation that deletes rows of one bucket, and writes a trash entry for each that it can take
/// out of `rows`.
fn move_mutation(
    folder: FolderKey,
    keys: &[(MessageId, MessageId)],
    rows: &mut MovingRows,
) -> CqlChange {
    let mut change = CqlChange::new();
    for &(bucket, id) in keys {
        let at = Micros::of(id).plus(1);
        change.push((Cql::DropRow, row![at, folder, bucket, id]));
        if let Some(row) = rows.remove(&(bucket, id)) {
            let entry = row.encode();
            change.push((Cql::PutTrashed, row![folder, bucket, id, entry, at]));
        }
    }
    change
}

/// The mutation that deletes entries of one bucket. It deletes their rows once more: a repair may
/// have brought a replica the entry without the tombstone.
fn purge_mutation(folder: FolderKey, locations: &[MessageLocation]) -> CqlChange {
    let mut change = drops(folder, locations);
    for &MessageLocation { id, bucket, .. } in locations {
        let at = Micros::of(id).plus(2);
        change.push((Cql::DropTrashed, row![at, folder, bucket, id]));
    }
    change
}
