//! Lists mailboxes, and finds single messages.

use std::collections::BTreeSet;
use std::sync::Arc;

use cassmail_mail::{Address, FolderKey, MaildropEntry, MessageId, SurrogateSize, Uidl};
use cassmail_store::StoreResult;
use scylla::deserialize::row::DeserializeRow;
use scylla::value::CqlTimeuuid;

use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CHANGE_TIMEOUT;
use crate::concurrency::try_run_all;
use crate::error::{Verb, corrupt};
use crate::heal::breaker::Fallback;
use crate::mail::buckets::{Bucket, BucketDirectory};
use crate::rows::{BoundRow, id_of, row};
use crate::statements::Cql;

/// At most this many buckets are read at once.
const MAX_CONCURRENT_READS: usize = 8;

/// The columns of a listing row, as they are read everywhere.
pub(crate) type ListingCells = (
    CqlTimeuuid,
    Option<i64>,
    Option<i16>,
    Option<i8>,
    Option<CqlTimeuuid>,
    Option<bool>,
    Option<String>,
    Option<String>,
    Option<i64>,
);

/// A row of a listing.
#[derive(Debug, Clone)]
pub(crate) struct ListedMessage {
    pub(crate) location: MessageLocation,
    pub(crate) size: u64,
    pub(crate) surrogate_size: Option<SurrogateSize>,
    pub(crate) recipient: Option<Address>,
    pub(crate) uidl: Option<Uidl>,
}

/// Where a message of a mail folder is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MessageLocation {
    pub(crate) id: MessageId,
    pub(crate) bucket: MessageId,
    pub(crate) body: Body,
}

/// Where the body of a message is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Body {
    /// Beside its row.
    Inline,
    /// In chunks.
    Chunks {
        /// The ID of the chunks.
        blob: MessageId,
        /// The number of chunks.
        count: i16,
        /// Whether it has other owners, too.
        shared: bool,
    },
}

/// Which of the columns that are always written a row has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RowState {
    Whole,
    Partial,
    /// None of them: a flag or a UID has arrived before its message.
    Absent,
}

impl RowState {
    pub(crate) fn of(size: Option<i64>, count: Option<i16>, codec: Option<i8>) -> Self {
        match (size, count, codec) {
            (Some(_), Some(_), Some(_)) => Self::Whole,
            (None, None, None) => Self::Absent,
            _ => Self::Partial,
        }
    }
}

impl Core {
    /// Lists the messages of a folder, in the order of their IDs, and remembers their locations.
    pub(crate) async fn list(
        self: &Arc<Self>,
        verb: Verb,
        folder: FolderKey,
    ) -> StoreResult<Vec<ListedMessage>> {
        let directory = self.directory(verb, folder).await?;
        self.list_if_existing(verb, folder, &directory).await
    }

    /// [`Core::list`] for a folder whose directory was read.
    pub(super) async fn list_if_existing(
        self: &Arc<Self>,
        verb: Verb,
        folder: FolderKey,
        directory: &BucketDirectory,
    ) -> StoreResult<Vec<ListedMessage>> {
        if !self
            .folder_exists(verb, folder, directory.ownership())
            .await?
        {
            return Ok(Vec::new());
        }
        self.list_directory(verb, folder, directory).await
    }

    /// [`Core::list`] for a folder whose account exists, and whose directory was read.
    pub(crate) async fn list_directory(
        self: &Arc<Self>,
        verb: Verb,
        folder: FolderKey,
        directory: &BucketDirectory,
    ) -> StoreResult<Vec<ListedMessage>> {
        self.spread_buckets(folder, directory);
        let listed = self.list_buckets(verb, folder, directory).await?;
        let locations: Arc<[MessageLocation]> =
            listed.iter().map(|listed| listed.location).collect();
        self.consider_empty(folder, directory, &locations);
        let uses_imap = directory.imap_since.is_some();
        self.locations.remember(folder, locations, uses_imap);
        Ok(listed)
    }

    /// Every row, twice if it is in two buckets.
    pub(crate) async fn list_buckets(
        &self,
        verb: Verb,
        folder: FolderKey,
        directory: &BucketDirectory,
    ) -> StoreResult<Vec<ListedMessage>> {
        let mut reads = Vec::new();
        for bucket in &directory.buckets {
            reads.push(self.list_bucket_rows(verb, folder, bucket.id));
        }
        let rows = try_run_all(MAX_CONCURRENT_READS, reads).await?;
        let mut listed: Vec<_> = rows.into_iter().flatten().collect();
        listed.sort_unstable_by_key(|listed| listed.location);
        Ok(listed)
    }

    async fn list_bucket_rows(
        &self,
        verb: Verb,
        folder: FolderKey,
        bucket: MessageId,
    ) -> StoreResult<Vec<ListedMessage>> {
        let key = row![folder, bucket];
        let level = ConsistencyProfile::Read;
        let rows = self.read_whole_rows(level, verb, Cql::ListBucket, key, state_of);
        decode_all(verb, bucket, rows.await?)
    }

    /// Reads rows of a bucket, without those that have not arrived yet.
    pub(crate) async fn read_whole_rows<R>(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        cql: Cql,
        key: BoundRow,
        state_of: fn(&R) -> RowState,
    ) -> StoreResult<Vec<R>>
    where
        R: for<'f, 'm> DeserializeRow<'f, 'm>,
    {
        let session = &self.session;
        let mut rows = session.read_at(level, verb, cql, key.clone()).await?;

        // Missing columns may be on other replicas. A row that is complete nowhere is not here yet.
        if rows.iter().any(|row| state_of(row) == RowState::Partial) {
            rows = session
                .read_at(ConsistencyProfile::Proof, verb, cql, key)
                .await?;
        }
        rows.retain(|row| state_of(row) == RowState::Whole);
        Ok(rows)
    }

    /// Reads one row, at the level of a profile.
    pub(crate) async fn listed_at(
        &self,
        profile: ConsistencyProfile,
        verb: Verb,
        folder: FolderKey,
        bucket: MessageId,
        id: MessageId,
    ) -> StoreResult<Option<ListedMessage>> {
        let key = row![folder, bucket, id];
        let rows = self
            .session
            .read_at::<ListingCells>(profile, verb, Cql::ReadRow, key);
        let whole = rows.await?.into_iter().filter(is_whole).collect();
        Ok(decode_all(verb, bucket, whole)?.pop())
    }

    /// Finds a message in any of its folder's buckets.
    pub(crate) async fn find(
        &self,
        verb: Verb,
        folder: FolderKey,
        id: MessageId,
    ) -> StoreResult<Option<ListedMessage>> {
        let directory = self.directory(verb, folder).await?;
        if !self
            .folder_exists(verb, folder, directory.ownership())
            .await?
        {
            return Ok(None);
        }

        for buckets in likely_first(&directory.buckets, id).chunks(MAX_CONCURRENT_READS) {
            let mut reads = Vec::with_capacity(buckets.len());
            for &bucket in buckets {
                reads.push(self.listed_at(ConsistencyProfile::Read, verb, folder, bucket, id));
            }
            let found = try_run_all(MAX_CONCURRENT_READS, reads).await?;
            if let Some(found) = found.into_iter().flatten().next() {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Proposes buckets without a row to leave the directory.
    fn consider_empty(
        &self,
        folder: FolderKey,
        directory: &BucketDirectory,
        locations: &[MessageLocation],
    ) {
        let buckets = &directory.buckets;
        if buckets.len() > 1 {
            let full: BTreeSet<_> = locations.iter().map(|location| location.bucket).collect();
            self.consider(folder, buckets, |bucket| !full.contains(&bucket));
        }
    }

    /// Whether a bucket has a row on any replica.
    pub(crate) async fn has_row(&self, folder: FolderKey, bucket: MessageId) -> StoreResult<bool> {
        let key = row![folder, bucket];
        let verb = "search for rows of a bucket";
        let rows = self.session.read_at::<ListingCells>(
            ConsistencyProfile::Proof,
            verb,
            Cql::ListBucket,
            key,
        );
        Ok(!rows.await?.is_empty())
    }

    /// Lists buckets again that are not known to be listed everywhere, unless a data center is
    /// away.
    pub(crate) fn spread_buckets(self: &Arc<Self>, folder: FolderKey, directory: &BucketDirectory) {
        if self.session.breaker.is_degraded() {
            return;
        }
        for &bucket in &directory.buckets {
            if bucket.everywhere {
                continue;
            }
            self.in_background(move |core| async move {
                let deadline = core.session.deadline(CHANGE_TIMEOUT);
                let verb = "list a bucket in all data centers";
                let how = (deadline, Fallback::Refused);
                core.spread_bucket(verb, how, folder, bucket).await
            });
        }
    }
}

/// Buckets in the order in which a message is likely to be in them. It was put into one of the last
/// that had been opened by then, unless it was imported, and is older than its bucket.
fn likely_first(buckets: &[Bucket], id: MessageId) -> Vec<MessageId> {
    let (before, later) = buckets.split_at(buckets.partition_point(|bucket| bucket.id <= id));
    let likely = before.iter().rev().chain(later);
    likely.map(|bucket| bucket.id).collect()
}

/// Whether all columns are there that are always written.
pub(crate) fn is_whole(cells: &ListingCells) -> bool {
    state_of(cells) == RowState::Whole
}

pub(crate) fn state_of(cells: &ListingCells) -> RowState {
    let &(_, size, count, codec, ..) = cells;
    RowState::of(size, count, codec)
}

fn decode_all(
    verb: Verb,
    bucket: MessageId,
    rows: Vec<ListingCells>,
) -> StoreResult<Vec<ListedMessage>> {
    let decoded = rows.into_iter().map(|cells| decode(bucket, cells));
    let decoded = decoded.collect::<Option<Vec<_>>>();
    decoded.ok_or_else(|| corrupt(verb, "a row of the listing is damaged"))
}

pub(crate) fn decode(bucket: MessageId, cells: ListingCells) -> Option<ListedMessage> {
    let (id, size, count, _, blob, shared, recipient, uidl, surrogate) = cells;
    let id = id_of(id)?;
    let body = match count? {
        0 => Body::Inline,
        count => Body::Chunks {
            blob: blob.map_or(Some(id), id_of)?,
            count,
            shared: shared.unwrap_or_default(),
        },
    };
    Some(ListedMessage {
        location: MessageLocation { id, bucket, body },
        size: u64::try_from(size?).ok()?,
        recipient: recipient.map(|text| text.parse()).transpose().ok()?,
        uidl: uidl.map(|text| text.parse()).transpose().ok()?,
        surrogate_size: surrogate
            .map(u64::try_from)
            .transpose()
            .ok()?
            .map(SurrogateSize::new),
    })
}

impl From<ListedMessage> for MaildropEntry {
    fn from(listed: ListedMessage) -> Self {
        Self {
            id: listed.location.id,
            size: listed.size,
            surrogate_size: listed.surrogate_size,
            imported_uidl: listed.uidl.map(Box::new),
        }
    }
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{IdMinter, NodeId, UnixTime};

    use super::*;
    use crate::rows::Micros;

    #[test]
    fn a_message_is_looked_for_in_the_bucket_of_its_time_first() {
        let mint = |at| IdMinter::new(NodeId::from_random(1)).mint(UnixTime::from_micros(at));
        let bucket = |at| {
            let id = mint(at);
            let listed_at = Micros::of(id);
            Bucket {
                id,
                everywhere: true,
                listed_at,
            }
        };
        let buckets = [1, 2, 3, 5].map(bucket);
        let order = likely_first(&buckets, mint(4));
        let times: Vec<_> = order.iter().map(|id| id.minted_at().as_micros()).collect();
        assert_eq!(times, [3, 2, 1, 5]);
    }
}
