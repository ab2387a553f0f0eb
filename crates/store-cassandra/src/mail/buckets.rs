//! Chooses the bucket for a message, and keeps the directory of the buckets of a mailbox.
//!
//! A mailbox that is emptied is a queue, and a partition that was a queue is full of tombstones. So
//! mail lies in small buckets that are left for good after a while; the directory, a row for each,
//! says where to look. Any node may open a bucket at any time; two open ones do no harm. When it
//! does is a matter of chance (`bucket_rotation.rs`). What must never happen is a row in a bucket
//! that no directory lists: so a bucket is listed everywhere before a row is put into it, and a
//! writer that takes long lists it again after the row.
//!
//! A listing needs the whole [`BucketDirectory`]. A writer needs only the [`NewestBucket`], and
//! reads only the end of the directory.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cassmail_mail::{AccountId, FolderKey, IdMinter, MessageId, Moment, NodeId, UnixTime};
use cassmail_store::StoreResult;
use parking_lot::Mutex;
use scylla::value::CqlTimeuuid;
use uuid::Uuid;

use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::Deadline;
use crate::directory::accounts::Lifecycle;
use crate::error::Verb;
use crate::folders::ownership::{Ownership, account_of};
use crate::heal::breaker::{Fallback, Reach};
use crate::mail::bucket_rotation::{BucketRotation, RotationStep};
use crate::rows::{BoundRow, Micros, id_of, row};
use crate::statements::Cql;

/// A bucket that is older than this is left, however few rows it has.
const MAX_BUCKET_AGE: Duration = Duration::from_hours(30 * 24);

/// A writer that puts a row later than this after reading the directory lists the bucket again: it
/// may have been retired meanwhile.
pub(crate) const MAX_WRITE_DELAY: Duration = Duration::from_mins(30);

/// The directory of a mailbox at one moment.
#[derive(Debug)]
pub(crate) struct BucketDirectory {
    pub(crate) lifecycle: Option<Lifecycle>,
    /// In the order of their ids.
    pub(crate) buckets: Vec<Bucket>,
    /// When IMAP first opened the folder, in seconds since 1970.
    pub(crate) imap_since: Option<i64>,
    /// The account of the folder. An INBOX names it only if it has other folders.
    pub(crate) account: Option<AccountId>,
    read_at: Moment,
}

/// The newest bucket of a mailbox at one moment. It is enough for a delivery, but not for a
/// listing, which would lack the mail of all other buckets.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NewestBucket {
    /// None if the directory has no bucket.
    bucket: Option<Bucket>,
    read_at: Moment,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Bucket {
    pub(crate) id: MessageId,
    /// The bucket is known to be listed in every data center.
    pub(crate) everywhere: bool,
    /// When its row was written: later if it was listed again.
    pub(crate) listed_at: Micros,
}

/// A bucket to put a row into, and when it was known to be listed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChosenBucket {
    pub(crate) bucket: MessageId,
    read_at: Moment,
    /// Whether no row was put since the directory was read.
    is_unused: bool,
}

/// The columns of a row of a directory: bucket, everywhere, lifecycle, when it was listed,
/// `imap_since`, and the account.
pub(crate) type DirectoryCells = (
    Option<CqlTimeuuid>,
    Option<bool>,
    Option<i8>,
    Option<i64>,
    Option<i64>,
    Option<Uuid>,
);

/// The buckets that this process writes to, one for each mail folder that gets mail.
pub(crate) struct CurrentBuckets {
    slots: Mutex<HashMap<FolderKey, Slot>>,
    pub(crate) rotation: BucketRotation,
    /// Separate, so that message IDs do not follow the fast clock of another node.
    minter: Mutex<IdMinter>,
    capacity: usize,
    /// How long a writer trusts what it has read of a directory.
    pub(crate) ttl: Duration,
}

/// Locked while the directory is read or a bucket is opened, so that this is done once.
pub(crate) type Slot = Arc<tokio::sync::Mutex<Option<ChosenBucket>>>;

impl Bucket {
    /// None for the row of a directory that has only static cells.
    fn decode((bucket, everywhere, _, listed_at, ..): DirectoryCells) -> Option<Self> {
        let id = id_of(bucket?)?;
        Some(Self {
            id,
            everywhere: everywhere == Some(true),
            listed_at: listed_at.map_or(Micros::of(id), Micros),
        })
    }
}

impl BucketDirectory {
    /// Decodes the rows of a read that began at this moment.
    pub(crate) fn decode(rows: impl IntoIterator<Item = DirectoryCells>, read_at: Moment) -> Self {
        let mut lifecycle = None;
        let mut imap_since = None;
        let mut account = None;
        let mut buckets = Vec::new();
        for cells in rows {
            let (_, _, number, _, since, named) = cells;
            account = account.or(named.map(account_of));
            imap_since = imap_since.or(since);
            lifecycle = lifecycle.or(number.and_then(Lifecycle::from_number));
            buckets.extend(Bucket::decode(cells));
        }

        buckets.sort_unstable();
        Self {
            lifecycle,
            buckets,
            imap_since,
            account,
            read_at,
        }
    }

    pub(crate) fn ownership(&self) -> Ownership {
        Ownership {
            lifecycle: self.lifecycle,
            account: self.account,
            has_buckets: !self.buckets.is_empty(),
        }
    }

    pub(crate) fn newest(&self) -> NewestBucket {
        NewestBucket {
            bucket: self.buckets.last().copied(),
            read_at: self.read_at,
        }
    }
}

impl NewestBucket {
    /// The number of rows that a writer reads first: the newest one, and one more to see that it
    /// is the only one of its time.
    pub(crate) const FIRST_LIMIT: i32 = 2;

    /// Decodes the last rows of a directory, from a read of at most `limit` rows that began at this
    /// moment. Returns none if more rows have to be read.
    ///
    /// Nodes whose clocks are behind can open buckets with the same time. Cassandra sorts those by
    /// signed bytes, and [`MessageId`] by unsigned ones. A retirement follows [`MessageId`], so the
    /// last row alone could name a bucket that is being retired.
    pub(crate) fn decode(
        rows: impl IntoIterator<Item = DirectoryCells>,
        limit: i32,
        read_at: Moment,
    ) -> Option<Self> {
        let buckets: Vec<_> = rows.into_iter().filter_map(Bucket::decode).collect();
        let bucket = buckets.iter().max().copied();

        let newest_time = bucket.map(|newest| newest.id.minted_at());
        let of_newest_time = buckets
            .iter()
            .filter(|other| Some(other.id.minted_at()) == newest_time);
        let has_all = i32::try_from(of_newest_time.count()).is_ok_and(|count| count < limit);
        has_all.then_some(Self { bucket, read_at })
    }
}

impl CurrentBuckets {
    pub(crate) fn new(
        node: NodeId,
        capacity: usize,
        ttl: Duration,
        rotation: BucketRotation,
    ) -> Self {
        Self {
            slots: Mutex::default(),
            rotation,
            minter: Mutex::new(IdMinter::new(node)),
            capacity,
            ttl,
        }
    }

    pub(crate) fn slot(&self, folder: FolderKey) -> Slot {
        let mut slots = self.slots.lock();
        if slots.len() >= self.capacity && !slots.contains_key(&folder) {
            // Slots in use stay; the other writers read their directory again.
            slots.retain(|_, slot| Arc::strong_count(slot) > 1);
        }
        Arc::clone(slots.entry(folder).or_default())
    }

    pub(crate) fn forget(&self, folder: FolderKey) {
        let mut slots = self.slots.lock();
        slots.remove(&folder);
    }

    pub(crate) fn mint_with(&self, minter: IdMinter) {
        *self.minter.lock() = minter;
    }

    /// An ID of now, or above `below` if that is later.
    pub(crate) fn mint_above(&self, below: Option<MessageId>, now: UnixTime) -> MessageId {
        let minter = self.minter.lock();
        let minted = minter.mint(now);
        match below {
            Some(below) if minted <= below => {
                let after = UnixTime::from_micros(below.minted_at().as_micros().saturating_add(1));
                minter.mint(after)
            }
            _ => minted,
        }
    }
}

impl Core {
    pub(crate) async fn directory(
        &self,
        verb: Verb,
        folder: FolderKey,
    ) -> StoreResult<BucketDirectory> {
        self.directory_at(ConsistencyProfile::Read, verb, folder)
            .await
    }

    pub(crate) async fn directory_at(
        &self,
        profile: ConsistencyProfile,
        verb: Verb,
        folder: FolderKey,
    ) -> StoreResult<BucketDirectory> {
        let read_at = self.clock().now();
        let read =
            self.session
                .read_at::<DirectoryCells>(profile, verb, Cql::ReadDirectory, row![folder]);
        Ok(BucketDirectory::decode(read.await?, read_at))
    }

    /// Reads the directory from a bucket on, and perhaps a few before it. Without any bucket, the
    /// result has no lifecycle either.
    pub(crate) async fn directory_from(
        &self,
        verb: Verb,
        folder: FolderKey,
        first: MessageId,
    ) -> StoreResult<BucketDirectory> {
        // Cassandra sorts IDs of one time differently.
        let start = MessageId::bound_at(first.minted_at().before(Duration::from_micros(1)));
        let level = self.session.replicas.strict_level(ConsistencyProfile::Read);
        let read_at = self.clock().now();

        let key = row![folder, start];
        let read = self
            .session
            .read_at::<DirectoryCells>(level, verb, Cql::ReadDirectoryEnd, key);
        Ok(BucketDirectory::decode(read.await?, read_at))
    }

    /// Lets the next delivery use the newest bucket that a look-up has read for an existing
    /// account. Get the slot before that read, so that [`CurrentBuckets::forget`] wins.
    pub(crate) fn offer_bucket(&self, slot: &Slot, newest: NewestBucket) {
        let is_usable = |bucket: &Bucket| bucket.everywhere && !self.is_old(bucket.id);
        let Some(bucket) = newest.bucket.filter(is_usable) else {
            return;
        };
        let Ok(mut current) = slot.try_lock() else {
            return;
        };

        if current.is_none_or(|current| current.bucket <= bucket.id) {
            *current = Some(ChosenBucket {
                bucket: bucket.id,
                read_at: newest.read_at,
                is_unused: true,
            });
        }
    }

    /// The bucket for a row with `octets` of inline body; none if the folder does not exist.
    pub(crate) async fn choose(
        &self,
        verb: Verb,
        deadline: Deadline,
        folder: FolderKey,
        octets: usize,
    ) -> StoreResult<Option<ChosenBucket>> {
        // Before the wait for the slot, or each of the waiting writers would repeat a slow read.
        let now = self.clock().now();
        let slot = self.current_buckets.slot(folder);
        let mut current = slot.lock().await;

        let step = self
            .current_buckets
            .rotation
            .before_row(octets, self.membership.writers());
        if let Some(chosen) = current.as_mut()
            && now.since(chosen.read_at) < self.current_buckets.ttl
        {
            // With many nodes a refresh is frequent; the look-up of this message has made one.
            let is_unused = std::mem::take(&mut chosen.is_unused);
            if step == RotationStep::Stay || step == RotationStep::Refresh && is_unused {
                return Ok(Some(*chosen));
            }
        }

        // If a step below fails, the next message reads the directory again.
        let before = current.take().map(|chosen| chosen.bucket);
        let is_left = move |newest: MessageId| {
            step == RotationStep::Leave && before.is_none_or(|before| newest <= before)
        };
        *current = self.current(verb, deadline, folder, is_left).await?;
        Ok(*current)
    }

    /// Reads the newest bucket and takes it, or opens one if that is to be left or old.
    async fn current(
        &self,
        verb: Verb,
        deadline: Deadline,
        folder: FolderKey,
        is_left: impl Fn(MessageId) -> bool,
    ) -> StoreResult<Option<ChosenBucket>> {
        let (head, newest) = self.newest_bucket(verb, folder).await?;
        if !self.folder_exists(verb, folder, head.ownership()).await? {
            return Ok(None);
        }

        let usable = newest
            .bucket
            .filter(|bucket| !is_left(bucket.id) && !self.is_old(bucket.id));
        let how = (deadline, Fallback::Allowed);
        let bucket = match usable {
            Some(bucket) => {
                if !bucket.everywhere {
                    self.spread_bucket(verb, how, folder, bucket).await?;
                }
                bucket.id
            }
            None => {
                let below = newest.bucket.map(|bucket| bucket.id);
                self.open_bucket(verb, how, folder, below).await?
            }
        };
        Ok(Some(ChosenBucket {
            bucket,
            read_at: newest.read_at,
            is_unused: false,
        }))
    }

    fn is_old(&self, bucket: MessageId) -> bool {
        let age = self.clock().wall().as_micros();
        let age = age.saturating_sub(bucket.minted_at().as_micros());
        Duration::from_micros(age) > MAX_BUCKET_AGE
    }

    /// The two steps of [`Self::list_bucket`] for the first bucket of a folder, which the creation
    /// of an account writes with its own steps. The first must reach all data centers before the
    /// second.
    pub(crate) fn first_bucket_steps(&self, folder: FolderKey) -> [(Cql, BoundRow); 2] {
        let bucket = self.current_buckets.mint_above(None, self.clock().wall());
        [false, true].map(|everywhere| {
            (
                Cql::PutBucket,
                row![folder, bucket, everywhere, Micros::of(bucket)],
            )
        })
    }

    /// Opens a bucket above the newest one.
    pub(crate) async fn open_bucket(
        &self,
        verb: Verb,
        (deadline, fallback): (Deadline, Fallback),
        folder: FolderKey,
        newest: Option<MessageId>,
    ) -> StoreResult<MessageId> {
        let bucket = self.current_buckets.mint_above(newest, self.clock().wall());
        let how = (deadline, fallback);
        let listing = (bucket, Micros::of(bucket));
        self.list_bucket(verb, how, folder, listing).await?;
        Ok(bucket)
    }

    /// Lists a bucket everywhere that may be listed in one data center alone. Uses the time at
    /// which it is listed there: an earlier one would change nothing, and a later one would bring
    /// it back if it has left the directory meanwhile.
    pub(crate) async fn spread_bucket(
        &self,
        verb: Verb,
        how: (Deadline, Fallback),
        folder: FolderKey,
        bucket: Bucket,
    ) -> StoreResult<()> {
        let listing = (bucket.id, bucket.listed_at);
        self.list_bucket(verb, how, folder, listing).await
    }

    /// Lists a bucket in every data center, and then marks it as listed everywhere, at the same
    /// timestamp: true wins over false in any order. If the mark fails, the next reader of the
    /// directory lists the bucket once more.
    async fn list_bucket(
        &self,
        verb: Verb,
        (deadline, fallback): (Deadline, Fallback),
        folder: FolderKey,
        (bucket, at): (MessageId, Micros),
    ) -> StoreResult<()> {
        let session = &self.session;
        let put = |everywhere: bool| {
            let change = vec![(Cql::PutBucket, row![folder, bucket, everywhere, at])];
            session.change_or_fall_back(fallback, verb, deadline, change)
        };
        if put(false).await? == Reach::Everywhere {
            self.spread_ownership(verb, folder).await?;
            let _ = put(true).await;
        }
        Ok(())
    }

    /// Call it after a row that was put late: its bucket may have been retired meanwhile, so it is
    /// listed again, at a time that wins over the retirement, and for good if that was retired too.
    /// While a data center is away the bucket is not known to be listed there, whatever was known
    /// before.
    pub(crate) async fn list_again_if_late(
        &self,
        verb: Verb,
        deadline: Deadline,
        folder: FolderKey,
        chosen: ChosenBucket,
    ) -> StoreResult<()> {
        let age = self.clock().now().since(chosen.read_at);
        if age <= MAX_WRITE_DELAY {
            return Ok(());
        }
        self.list_again(verb, deadline, folder, chosen.bucket).await
    }

    pub(crate) async fn list_again(
        &self,
        verb: Verb,
        deadline: Deadline,
        folder: FolderKey,
        bucket: MessageId,
    ) -> StoreResult<()> {
        const RELISTED_OFFSET_MICROS: i64 = 2;
        const PERMANENT_OFFSET_MICROS: i64 = 4;
        for step in [RELISTED_OFFSET_MICROS, PERMANENT_OFFSET_MICROS] {
            let how = (deadline, Fallback::Allowed);
            let listing = (bucket, Micros::of(bucket).plus(step));
            self.list_bucket(verb, how, folder, listing).await?;
            let directory = self.directory(verb, folder).await?;
            if directory.buckets.iter().any(|listed| listed.id == bucket) {
                return Ok(());
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_bucket_is_above_the_newest_even_if_the_clock_is_behind() {
        let other = IdMinter::new(NodeId::from_random(1));
        let newest = other.mint(UnixTime::from_micros(5_000_000));
        let current_buckets = CurrentBuckets::new(
            NodeId::from_random(2),
            10,
            Duration::ZERO,
            BucketRotation::of(None),
        );
        let bucket = current_buckets.mint_above(Some(newest), UnixTime::from_micros(1_000_000));
        assert!(bucket > newest);
        let next = current_buckets.mint_above(None, UnixTime::from_micros(1_000_000));
        assert!(next > bucket);
    }
}
