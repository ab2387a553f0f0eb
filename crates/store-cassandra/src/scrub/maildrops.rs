//! Checks listing rows, the trash and the bodies beside them, which have the same partition keys.
//!
//! The rows are read whole, of the bodies only the keys; both in the order of the tokens, so that
//! they can be compared bucket by bucket. Only what does not match is read again.
//!
//! So Cassandra's nodes do not send each other the mail: a scrub of 20,000 messages with 566 MiB
//! made them send 0.18 KiB for each. Their disks still read the bodies.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cassmail_mail::{AccountId, FolderKey, MessageId};
use cassmail_store::StoreResult;
use cassmail_store::encryption::{BodyDecryptor, KeyId, PieceError};
use scylla::value::CqlTimeuuid;
use uuid::Uuid;
use xxhash_rust::xxh3::Xxh3;

use super::summaries::listed_ids;
use super::suspects::{Checker, Suspicion, SuspicionState, key_of};
use super::{Bodies, Count, Finding, MAX_CONCURRENT_CHECKS, Run, SCRUB, ScrubError};
use crate::cluster::profiles::ConsistencyProfile;
use crate::concurrency::run_each;
use crate::directory::accounts::Lifecycle;
use crate::mail::bodies::ChunkCells;
use crate::mail::frames;
use crate::mail::listing::{self, Body, ListedMessage, MessageLocation, RowState};
use crate::mail::removal::{MAX_REMOVALS_PER_BATCH, drop_summaries, drops};
use crate::mail::trash::{self, TrashCells};
use crate::rows::{Micros, id_of, row};
use crate::statements::Cql;

/// A row with its token and partition key.
type RowCells = (
    i64,
    Uuid,
    CqlTimeuuid,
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

/// The key of a body with its token, and the write time of its hash.
type InlineCells = (i64, Uuid, CqlTimeuuid, CqlTimeuuid, Option<i64>);

/// An entry of the trash with its token and partition key.
type EntryCells = (i64, Uuid, CqlTimeuuid, CqlTimeuuid, Option<Vec<u8>>);

/// The content of a chunk or an inline body, and its hash.
type Octets = (Option<Vec<u8>>, Option<Vec<u8>>);

/// A partition of the three tables.
struct ScannedBucket {
    folder: FolderKey,
    id: MessageId,
    rows: Vec<listing::ListingCells>,
    trash: Vec<TrashCells>,
    inlines: BTreeSet<MessageId>,
}

/// What a check found in a bucket.
#[derive(Default)]
struct BucketResult {
    counts: Vec<(Count, u64)>,
    findings: Vec<Finding>,
    fixes: Vec<BucketFix>,
    /// The key of each encrypted message.
    keys: Vec<KeyId>,
}

/// A change that follows from a check.
enum BucketFix {
    /// List a bucket again.
    List(FolderKey, MessageId),
    /// List a bucket in the directory of the trash, under a day.
    ListTrash(FolderKey, MessageId, i64),
    /// Delete the trash of a removed account, of which a bucket has this many entries.
    DropTrash(FolderKey, u64),
    /// Write into the directory of its INBOX that an account exists.
    Revive(AccountId),
    /// Delete bodies without rows.
    DropInlines(FolderKey, Vec<MessageLocation>),
    /// Delete what a removed account left.
    Empty(FolderKey, Vec<MessageLocation>),
}

/// What is known about the account of a bucket.
enum BucketOwner {
    Lives,
    /// The account exists, but its directory does not say so.
    Forgotten(AccountId),
    /// The account was removed, and that is proved.
    Removed,
    Unknown,
}

impl Run<'_> {
    pub(super) async fn maildrops(&mut self, from: i64, to: i64) -> Result<i64, ScrubError> {
        let token = |row: &RowCells| row.0;
        let mut rows = self.slice(Cql::WalkRows, (from, to), token).await?;
        let token = |row: &EntryCells| row.0;
        let mut trash = self.slice(Cql::WalkTrash, (from, rows.end), token).await?;
        let token = |row: &InlineCells| row.0;
        let range = (from, trash.end);
        let inlines = self.slice(Cql::WalkInlines, range, token).await?;
        rows.cut(inlines.end, |row| row.0);
        trash.cut(inlines.end, |row| row.0);
        let buckets = side_by_side(rows.rows, trash.rows, inlines.rows);

        // Before the other checks count anything: a piece that fails here is read again.
        let ids_of =
            |bucket: &ScannedBucket| ((bucket.folder, bucket.id), listed_ids(&bucket.rows));
        let listed = buckets.iter().map(ids_of).collect();
        self.summaries((from, inlines.end), &listed).await?;

        let checker = self.checker();
        let mut checks = Vec::with_capacity(buckets.len());
        for bucket in &buckets {
            checks.push(checker.check_bucket(bucket));
        }
        let result = run_each(MAX_CONCURRENT_CHECKS, checks).await;
        let result = self.succeeded(result);
        self.apply_fixes(result).await?;
        Ok(inlines.end)
    }

    async fn apply_fixes(&mut self, result: Vec<BucketResult>) -> Result<(), ScrubError> {
        let (mut additions, mut deletions) = (Vec::new(), Vec::new());
        for result in result {
            for (count, number) in result.counts {
                self.report.add(count, number);
            }
            for finding in result.findings {
                self.report.find(finding);
            }
            self.report.count_keys(result.keys);
            for fix in result.fixes {
                match fix {
                    BucketFix::List(..) | BucketFix::ListTrash(..) | BucketFix::Revive(_) => {
                        additions.push(fix);
                    }
                    BucketFix::DropInlines(..)
                    | BucketFix::Empty(..)
                    | BucketFix::DropTrash(..) => deletions.push(fix),
                }
            }
        }
        if self.may_fix() {
            for fix in additions {
                self.fix(fix).await?;
            }
        }
        if !deletions.is_empty() && self.may_delete().await? {
            for fix in deletions {
                self.fix(fix).await?;
            }
        }
        Ok(())
    }

    async fn fix(&mut self, fix: BucketFix) -> Result<(), ScrubError> {
        match fix {
            BucketFix::List(folder, bucket) => self.list_again(folder, bucket).await,
            BucketFix::ListTrash(folder, bucket, day) => {
                let change = trash::list_day(folder, bucket, day, self.core.clock().wall());
                if self.change(change).await {
                    self.report.add(Count::ListedAgain, 1);
                }
                Ok(())
            }
            BucketFix::DropTrash(folder, entries) => {
                let dropped = self.core.drop_trash(folder).await;
                if self.done(&dropped) {
                    self.report.add(Count::RemovedLeftovers, entries);
                }
                Ok(())
            }
            BucketFix::Revive(account) => {
                let at = Micros(i64::from(Lifecycle::Settled.number()));
                let row = row![account, Lifecycle::Settled.number(), at];
                if self.change(vec![(Cql::PutMailboxLifecycle, row)]).await {
                    self.report.add(Count::Revived, 1);
                }
                Ok(())
            }
            BucketFix::DropInlines(folder, locations) => {
                let gone = self.drop_rows(folder, &locations).await;
                for location in gone {
                    self.report.add(Count::RemovedInlines, 1);
                    let key = key_of(folder, location.bucket, location.id);
                    self.clear_suspicion(Suspicion::Inline, &key).await;
                }
                Ok(())
            }
            BucketFix::Empty(folder, locations) => {
                for location in self.drop_rows(folder, &locations).await {
                    let dropped = self.core.drop_body(folder, location).await;
                    self.done(&dropped);
                    self.report.add(Count::RemovedLeftovers, 1);
                }
                Ok(())
            }
        }
    }

    async fn list_again(&mut self, folder: FolderKey, bucket: MessageId) -> Result<(), ScrubError> {
        let deadline = self.deadline();
        let listed = self.core.list_again(SCRUB, deadline, folder, bucket).await;
        if !self.done(&listed) {
            return Ok(());
        }
        let directory = self.core.directory(SCRUB, folder).await?;
        if directory.buckets.iter().any(|listed| listed.id == bucket) {
            self.report.add(Count::ListedAgain, 1);
        } else {
            let finding = Finding::of_bucket(Count::Unlistable, folder, bucket);
            self.report.find(finding);
        }
        Ok(())
    }

    /// Deletes rows with their inline bodies and summaries, a hundred in one mutation; returns
    /// which are gone.
    async fn drop_rows(
        &mut self,
        folder: FolderKey,
        locations: &[MessageLocation],
    ) -> Vec<MessageLocation> {
        let mut gone = Vec::with_capacity(locations.len());
        for some in locations.chunks(MAX_REMOVALS_PER_BATCH) {
            let keys = some.iter().map(|location| (location.bucket, location.id));
            let mut change = drops(folder, some);
            change.extend(drop_summaries(folder, keys));
            if self.change(change).await {
                gone.extend_from_slice(some);
            }
        }
        gone
    }
}

type ScannedBuckets = BTreeMap<(i64, FolderKey, MessageId), ScannedBucket>;

/// None if the key is not an ID of cassmail.
fn bucket_of(
    buckets: &mut ScannedBuckets,
    token: i64,
    uid: Uuid,
    bucket: CqlTimeuuid,
) -> Option<&mut ScannedBucket> {
    let folder = FolderKey::from_key(*uid.as_bytes());
    let bucket = id_of(bucket)?;
    let empty = || ScannedBucket {
        folder,
        id: bucket,
        rows: Vec::new(),
        trash: Vec::new(),
        inlines: BTreeSet::new(),
    };
    let entry = buckets.entry((token, folder, bucket));
    Some(entry.or_insert_with(empty))
}

/// Groups rows and bodies by their partitions.
fn side_by_side(
    rows: Vec<RowCells>,
    trash: Vec<EntryCells>,
    inlines: Vec<InlineCells>,
) -> Vec<ScannedBucket> {
    let mut buckets = ScannedBuckets::new();
    for (token, uid, bucket, id, size, count, codec, blob, shared, rcpt, uidl, surrogate) in rows {
        let cells = (id, size, count, codec, blob, shared, rcpt, uidl, surrogate);
        if let Some(bucket) = bucket_of(&mut buckets, token, uid, bucket) {
            bucket.rows.push(cells);
        }
    }
    for (token, uid, bucket, id, entry) in trash {
        if let Some(bucket) = bucket_of(&mut buckets, token, uid, bucket) {
            bucket.trash.push((id, entry));
        }
    }
    for (token, uid, bucket, id, _) in inlines {
        if let (Some(bucket), Some(id)) = (bucket_of(&mut buckets, token, uid, bucket), id_of(id)) {
            bucket.inlines.insert(id);
        }
    }
    buckets.into_values().collect()
}

impl Checker<'_> {
    async fn check_bucket(&self, bucket: &ScannedBucket) -> StoreResult<BucketResult> {
        let mut result = BucketResult::default();
        let rows = crate::rows::octets(bucket.rows.len());
        result.count(Count::Inlines, crate::rows::octets(bucket.inlines.len()));
        if !bucket.trash.is_empty() {
            self.check_trash(bucket, &mut result).await?;
        }
        if rows > 0 {
            result.count(Count::Buckets, 1);
            result.count(Count::Rows, rows);
            result.count(Count::LargestBucket, rows);
            match self.owner_of(bucket).await? {
                BucketOwner::Removed => {
                    self.collect_leftovers(bucket, &mut result);
                    return Ok(result);
                }
                BucketOwner::Unknown => result.find_in(Count::Unknown, bucket),
                BucketOwner::Forgotten(account) => {
                    result.find_in(Count::Lifeless, bucket);
                    result.fixes.push(BucketFix::Revive(account));
                }
                BucketOwner::Lives => {}
            }
            self.check_rows(bucket, &mut result).await?;
        }
        self.check_inlines(bucket, &mut result).await?;
        self.check_keys(bucket, &mut result);
        self.name_account(bucket.folder, &mut result.findings)
            .await?;
        Ok(result)
    }

    /// Finds the keys that the messages of a bucket need, and this process lacks.
    fn check_keys(&self, bucket: &ScannedBucket, result: &mut BucketResult) {
        let needed: BTreeSet<_> = result.keys.iter().copied().collect();
        for key in &needed - &self.core.keyring.ids() {
            result.findings.push(Finding {
                key: Some(key),
                ..Finding::of_bucket(Count::MissingKeys, bucket.folder, bucket.id)
            });
        }
    }

    /// Checks that a purge will find each entry.
    async fn check_trash(
        &self,
        bucket: &ScannedBucket,
        result: &mut BucketResult,
    ) -> StoreResult<()> {
        let (folder, entries) = (bucket.folder, crate::rows::octets(bucket.trash.len()));
        result.count(Count::Trashed, entries);
        let mut days = BTreeSet::new();
        for cells in &bucket.trash {
            let Ok(row) = trash::decode(bucket.id, cells.clone()) else {
                result.find_in(Count::Unreadable, bucket);
                continue;
            };
            days.insert(trash::day_of(row.times.kept_until));
            if self.counts_keys {
                let key = self.core.key_of(SCRUB, folder, row.listed.location).await?;
                result.keys.extend(key);
            }
        }
        for day in days {
            let key = row![folder, day, bucket.id];
            let read = self
                .core
                .session
                .read::<(Option<bool>,)>(SCRUB, Cql::ReadTrashDay, key);
            if read.await?.is_empty() {
                result.find_in(Count::Unlisted, bucket);
                result
                    .fixes
                    .push(BucketFix::ListTrash(folder, bucket.id, day));
            }
        }
        if let BucketOwner::Removed = self.owner_of(bucket).await? {
            result.count(Count::Leftovers, entries);
            result.fixes.push(BucketFix::DropTrash(folder, entries));
        }
        Ok(())
    }

    /// A removal is written into the directory, so it is not inferred from absence.
    async fn owner_of(&self, bucket: &ScannedBucket) -> StoreResult<BucketOwner> {
        let folder = bucket.folder;
        let lifecycle_at = |level| self.core.lifecycle_of_folder(level, SCRUB, folder);
        let lives =
            |lifecycle: Option<Lifecycle>| lifecycle.is_some_and(|stage| stage < Lifecycle::Gone);
        if lives(lifecycle_at(ConsistencyProfile::Read).await?) {
            return Ok(BucketOwner::Lives);
        }
        match lifecycle_at(ConsistencyProfile::Proof).await? {
            Some(Lifecycle::Gone) => return Ok(BucketOwner::Removed),
            Some(_) => return Ok(BucketOwner::Lives),
            None => {}
        }

        let account = self
            .core
            .account_of_folder(ConsistencyProfile::Proof, SCRUB, folder);
        match account.await? {
            Some(account) if self.core.existing_account(SCRUB, account).await?.is_some() => {
                Ok(BucketOwner::Forgotten(account))
            }
            _ => Ok(BucketOwner::Unknown),
        }
    }

    /// Collects all that a removed account has in this bucket.
    #[expect(clippy::unused_self, reason = "one of the checks")]
    fn collect_leftovers(&self, bucket: &ScannedBucket, result: &mut BucketResult) {
        let mut locations = Vec::new();
        let mut rest = bucket.inlines.clone();
        for cells in &bucket.rows {
            let location = location_of(bucket.id, cells);
            rest.remove(&location.map_or(bucket.id, |location| location.id));
            locations.extend(location);
        }
        locations.extend(rest.into_iter().map(|id| MessageLocation {
            id,
            bucket: bucket.id,
            body: Body::Inline,
        }));
        result.count(Count::Leftovers, crate::rows::octets(locations.len()));
        result
            .fixes
            .push(BucketFix::Empty(bucket.folder, locations));
    }

    async fn check_rows(
        &self,
        bucket: &ScannedBucket,
        result: &mut BucketResult,
    ) -> StoreResult<()> {
        let is_listed = self.is_listed(bucket).await?;
        let mut is_to_be_listed = false;
        for cells in &bucket.rows {
            if listing::state_of(cells) == RowState::Absent {
                continue;
            }
            let Some(listed) = self.readable(bucket, cells, result).await? else {
                continue;
            };
            let is_whole = self.check_body(bucket, &listed, result).await?;
            // A row that a read at ALL does not find any more is no reason to list a bucket.
            if !is_listed && !is_to_be_listed && is_whole {
                is_to_be_listed = self.row_at_all(bucket, listed.location.id).await?.is_some();
            }
        }
        if is_to_be_listed {
            result.find_in(Count::Unlisted, bucket);
            result.fixes.push(BucketFix::List(bucket.folder, bucket.id));
        }
        Ok(())
    }

    async fn is_listed(&self, bucket: &ScannedBucket) -> StoreResult<bool> {
        for level in [ConsistencyProfile::Read, ConsistencyProfile::Proof] {
            let directory = self.core.directory_at(level, SCRUB, bucket.folder).await?;
            if directory
                .buckets
                .iter()
                .any(|listed| listed.id == bucket.id)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A row as it was read, or as all replicas together have it; none if it is gone or unreadable.
    async fn readable(
        &self,
        bucket: &ScannedBucket,
        cells: &listing::ListingCells,
        result: &mut BucketResult,
    ) -> StoreResult<Option<ListedMessage>> {
        if let Some(listed) = decoded(bucket.id, cells) {
            return Ok(Some(listed));
        }
        let Some(id) = id_of(cells.0) else {
            result.find_in(Count::Unreadable, bucket);
            return Ok(None);
        };
        let Some(cells) = self.row_at_all(bucket, id).await? else {
            return Ok(None);
        };
        let listed = decoded(bucket.id, &cells);
        if listed.is_none() {
            result.find(Count::Unreadable, bucket, id);
        }
        Ok(listed)
    }

    /// A row as a read at ALL finds it, also an incomplete one.
    async fn row_at_all(
        &self,
        bucket: &ScannedBucket,
        id: MessageId,
    ) -> StoreResult<Option<listing::ListingCells>> {
        let key = row![bucket.folder, bucket.id, id];
        let session = &self.core.session;
        let read = session.read_at::<listing::ListingCells>(
            ConsistencyProfile::Proof,
            SCRUB,
            Cql::ReadRow,
            key,
        );
        Ok(read.await?.pop())
    }

    /// Whether the body of a row exists, and is what was written if that is to be verified.
    async fn check_body(
        &self,
        bucket: &ScannedBucket,
        listed: &ListedMessage,
        result: &mut BucketResult,
    ) -> StoreResult<bool> {
        let missing = self.missing_chunks(bucket, listed).await?;
        if !missing.is_empty() && self.is_missing(bucket, listed, missing).await? {
            let id = listed.location.id;
            let key = key_of(bucket.folder, bucket.id, id);
            match self.suspect(Suspicion::Loss, &key).await? {
                SuspicionState::Suspected => result.find(Count::Suspected, bucket, id),
                SuspicionState::Confirmed => result.find(Count::Lost, bucket, id),
            }
            return Ok(false);
        }
        if self.options.bodies == Bodies::Verified {
            return self.verify(bucket, listed, result).await;
        }
        Ok(true)
    }

    /// The numbers of the chunks that the nearest replica does not have; an inline body is chunk 0.
    async fn missing_chunks(
        &self,
        bucket: &ScannedBucket,
        listed: &ListedMessage,
    ) -> StoreResult<Vec<i16>> {
        let Body::Chunks { blob, count, .. } = listed.location.body else {
            let is_there = bucket.inlines.contains(&listed.location.id);
            return Ok(if is_there { Vec::new() } else { vec![0] });
        };
        let mut missing = Vec::new();
        for n in 0..count {
            let key = row![blob, n];
            let session = &self.core.session;
            let found = session
                .read::<(Option<i64>,)>(SCRUB, Cql::FindChunk, key)
                .await?;
            if found.is_empty() {
                missing.push(n);
            }
        }
        Ok(missing)
    }

    /// Whether one of these chunks is on no replica while the row still exists.
    async fn is_missing(
        &self,
        bucket: &ScannedBucket,
        listed: &ListedMessage,
        numbers: Vec<i16>,
    ) -> StoreResult<bool> {
        for n in numbers {
            let octets = self
                .octets(ConsistencyProfile::Proof, bucket, listed.location, n)
                .await?;
            if octets.is_none() {
                // After the body: a removal deletes the row first, or both in one mutation.
                return Ok(self.row_at_all(bucket, listed.location.id).await?.is_some());
            }
        }
        Ok(false)
    }

    /// A chunk, and the hash of the whole body if it is the first one.
    async fn octets(
        &self,
        level: ConsistencyProfile,
        bucket: &ScannedBucket,
        location: MessageLocation,
        n: i16,
    ) -> StoreResult<Option<(Vec<u8>, Vec<u8>)>> {
        type Inline = (Option<Vec<u8>>, Option<Vec<u8>>, Option<String>);
        let session = &self.core.session;
        let (octets, hash): Octets = match location.body {
            Body::Inline => {
                let key = row![bucket.folder, location.bucket, location.id];
                let read = session.read_at::<Inline>(level, SCRUB, Cql::ReadInline, key);
                let found = read.await?.pop();
                found.map_or((None, None), |(octets, hash, _)| (octets, hash))
            }
            Body::Chunks { blob, .. } => {
                let key = row![blob, n];
                let read = session.read_at::<ChunkCells>(level, SCRUB, Cql::ReadChunk, key);
                let found = read.await?.pop();
                found.map_or((None, None), |(octets, _, _, _, _, hash, _)| (octets, hash))
            }
        };
        // Only the first one has a hash.
        let hash = hash.or_else(|| (n > 0).then(Vec::new));
        Ok(octets.zip(hash))
    }

    /// Reads a body from more and more replicas until it is what was written.
    async fn verify(
        &self,
        bucket: &ScannedBucket,
        listed: &ListedMessage,
        result: &mut BucketResult,
    ) -> StoreResult<bool> {
        for level in [
            ConsistencyProfile::Nearest,
            ConsistencyProfile::Read,
            ConsistencyProfile::Proof,
        ] {
            let mut decryptor = BodyDecryptor::new(&self.core.keyring, listed.location.id);
            if self
                .verifies(level, bucket, listed.location, &mut decryptor)
                .await?
            {
                result.keys.extend(decryptor.key_id());
                result.count(Count::Verified, 1);
                return Ok(true);
            }
        }

        let id = listed.location.id;
        if self.row_at_all(bucket, id).await?.is_some() {
            result.find(Count::Damaged, bucket, id);
        }
        Ok(false)
    }

    /// Whether a body is intact. Without its key, only the sums of the frames are verified.
    async fn verifies(
        &self,
        level: ConsistencyProfile,
        bucket: &ScannedBucket,
        location: MessageLocation,
        decryptor: &mut BodyDecryptor,
    ) -> StoreResult<bool> {
        let count = match location.body {
            Body::Inline => 1,
            Body::Chunks { count, .. } => count,
        };
        let mut whole = Box::new(Xxh3::new());
        let mut expected = Vec::new();
        for n in 0..count {
            let Some((octets, hash)) = self.octets(level, bucket, location, n).await? else {
                return Ok(false);
            };
            if n == 0 {
                expected = hash;
            }
            let mut rest = Bytes::from(octets);
            loop {
                match frames::take(&mut rest, decryptor) {
                    Ok(Some(frame)) => whole.update(&frame),
                    Ok(None) => break,
                    Err(PieceError::MissingKey(_)) => {}
                    Err(PieceError::Damaged) => return Ok(false),
                }
            }
        }
        Ok(frames::check_hash(decryptor, whole.digest128(), &expected) != Err(PieceError::Damaged))
    }

    /// Checks for bodies without a row. Both are written in one mutation and deleted in one.
    async fn check_inlines(
        &self,
        bucket: &ScannedBucket,
        result: &mut BucketResult,
    ) -> StoreResult<()> {
        let mut rows: BTreeSet<_> = bucket.rows.iter().filter_map(|row| id_of(row.0)).collect();
        rows.extend(bucket.trash.iter().filter_map(|entry| id_of(entry.0)));
        let mut orphans = Vec::new();
        for &id in bucket.inlines.difference(&rows) {
            // In the order in which a row moves.
            let trashed = self
                .core
                .trashed(ConsistencyProfile::Proof, bucket.folder, bucket.id);
            if self.row_at_all(bucket, id).await?.is_some() || trashed.await?.contains_key(&id) {
                continue;
            }
            let location = MessageLocation {
                id,
                bucket: bucket.id,
                body: Body::Inline,
            };
            let octets = self
                .octets(ConsistencyProfile::Proof, bucket, location, 0)
                .await?;
            if octets.is_none() {
                continue;
            }
            result.find(Count::OrphanInlines, bucket, id);
            let key = key_of(bucket.folder, bucket.id, id);
            if self.suspect(Suspicion::Inline, &key).await? == SuspicionState::Confirmed {
                result.count(Count::ConfirmedInlines, 1);
                orphans.push(location);
            }
        }
        if !orphans.is_empty() {
            result
                .fixes
                .push(BucketFix::DropInlines(bucket.folder, orphans));
        }
        Ok(())
    }
}

impl BucketResult {
    fn count(&mut self, count: Count, number: u64) {
        self.counts.push((count, number));
    }

    fn find_in(&mut self, count: Count, bucket: &ScannedBucket) {
        let finding = Finding::of_bucket(count, bucket.folder, bucket.id);
        self.findings.push(finding);
    }

    fn find(&mut self, count: Count, bucket: &ScannedBucket, id: MessageId) {
        let mut finding = Finding::of_bucket(count, bucket.folder, bucket.id);
        finding.id = Some(id);
        self.findings.push(finding);
    }
}

fn decoded(bucket: MessageId, cells: &listing::ListingCells) -> Option<ListedMessage> {
    let is_whole = listing::is_whole(cells);
    let decoded = is_whole.then(|| listing::decode(bucket, cells.clone()));
    decoded.flatten()
}

/// Where a row is, even if the rest of it cannot be read.
fn location_of(bucket: MessageId, cells: &listing::ListingCells) -> Option<MessageLocation> {
    let id = id_of(cells.0)?;
    let location = decoded(bucket, cells).map(|listed| listed.location);
    Some(location.unwrap_or(MessageLocation {
        id,
        bucket,
        body: Body::Inline,
    }))
}
