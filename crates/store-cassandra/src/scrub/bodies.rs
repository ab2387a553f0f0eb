//! Finds bodies in chunks that no row lists, and chunks without the first one of their body.
//!
//! A body is written before its rows, so a young one without rows may be about to be listed. After
//! nine days nothing can list it any more: spool records expire after seven. A body is also
//! needed while its message waits for other servers, however long that is.

use std::time::Duration;

use cassmail_mail::{FolderKey, MessageId};
use cassmail_store::StoreResult;
use scylla::value::CqlTimeuuid;
use uuid::Uuid;

use super::suspects::{Checker, Suspicion, SuspicionState};
use super::{Count, Finding, MAX_CONCURRENT_CHECKS, Run, SCRUB, ScrubError};
use crate::cluster::profiles::ConsistencyProfile;
use crate::concurrency::run_each;
use crate::mail::bodies::ChunkCells;
use crate::mail::listing::{self, Body};
use crate::queue::changes::queue_owner;
use crate::rows::{Micros, id_of, row};
use crate::statements::Cql;

/// Younger bodies are left alone.
const MIN_BODY_AGE: Duration = Duration::from_hours(9 * 24);

/// The length of an owner in the first chunk, in bytes: its mail folder and bucket.
pub(super) const OWNER_SIZE: usize = 32;

type WalkCells = (i64, CqlTimeuuid, i16, Option<i64>);

/// A chunk that is old enough to be looked at.
#[derive(Clone, Copy)]
struct Chunk {
    blob: MessageId,
    n: i16,
    /// Known only for the first chunk of a body.
    written_at: Option<i64>,
}

/// What a chunk turned out to be.
enum ChunkState {
    /// As it should be.
    Owned,
    Ownerless,
    Orphan {
        state: SuspicionState,
        what: Orphan,
    },
}

/// Data that no row lists.
#[derive(Clone, Copy)]
enum Orphan {
    /// A whole body of `count` chunks, and of one owner or several.
    Body { count: i16, is_shared: bool },
    /// A single chunk.
    Chunk,
}

impl Run<'_> {
    pub(super) async fn bodies(&mut self, from: i64, to: i64) -> Result<i64, ScrubError> {
        let token = |row: &WalkCells| row.0;
        let slice = self.slice(Cql::WalkChunks, (from, to), token).await?;
        let checker = self.checker();
        let mut old = Vec::new();
        for (_, blob, n, written_at) in slice.rows {
            self.report.add(Count::Chunks, 1);
            if n == 0 {
                self.report.add(Count::Bodies, 1);
            }
            let chunk = id_of(blob).map(|blob| Chunk {
                blob,
                n,
                written_at,
            });
            old.extend(chunk.filter(|chunk| checker.is_older(chunk.blob, MIN_BODY_AGE)));
        }
        let mut checks = Vec::with_capacity(old.len());
        for &chunk in &old {
            checks.push(checker.check_chunk(chunk));
        }
        let chunk_state = run_each(MAX_CONCURRENT_CHECKS, checks).await;
        let mut orphans = Vec::new();
        for (chunk, chunk_state) in self.succeeded(chunk_state) {
            self.note(chunk, &chunk_state, &mut orphans);
        }
        if !orphans.is_empty() && self.may_delete().await? {
            for (chunk, what) in orphans {
                let dropped = self.drop_orphan(chunk, what).await;
                if self.done(&dropped) {
                    self.report_removal(chunk, what).await;
                }
            }
        }
        Ok(slice.end)
    }

    fn note(&mut self, chunk: Chunk, chunk_state: &ChunkState, orphans: &mut Vec<(Chunk, Orphan)>) {
        let (state, what) = match *chunk_state {
            ChunkState::Owned => return,
            ChunkState::Ownerless => {
                let finding = Finding::of_body(Count::Ownerless, chunk.blob);
                return self.report.find(finding);
            }
            ChunkState::Orphan { state, what } => (state, what),
        };
        let (found, confirmed) = match what {
            Orphan::Body { .. } => (Count::OrphanBodies, Count::ConfirmedBodies),
            Orphan::Chunk => (Count::OrphanChunks, Count::ConfirmedChunks),
        };
        self.report.find(Finding::of_body(found, chunk.blob));
        if state == SuspicionState::Confirmed {
            self.report.add(confirmed, 1);
            orphans.push((chunk, what));
        }
    }

    /// Deletes the set of owners first and the first chunk last: as long as that is there, the next
    /// scrub finds the rest.
    async fn drop_orphan(&self, chunk: Chunk, what: Orphan) -> StoreResult<()> {
        let session = &self.core.session;
        let written_at = match chunk.written_at {
            Some(written_at) => Some(written_at),
            None => self.time_of(chunk).await?,
        };
        let Some(at) = written_at.map(Micros) else {
            // The chunk is gone.
            return Ok(());
        };
        let numbers = match what {
            Orphan::Body { count, is_shared } => {
                if is_shared {
                    let refs = vec![(Cql::DropRefs, row![at.plus(2), chunk.blob])];
                    session.change(SCRUB, self.deadline(), refs).await?;
                }
                (0..count).rev().collect()
            }
            Orphan::Chunk => vec![chunk.n],
        };
        for n in numbers {
            let drop = vec![(Cql::DropChunk, row![at.plus(1), chunk.blob, n])];
            session.change(SCRUB, self.deadline(), drop).await?;
        }
        Ok(())
    }

    /// When a chunk was written, by a read at ALL.
    async fn time_of(&self, chunk: Chunk) -> StoreResult<Option<i64>> {
        let key = row![chunk.blob, chunk.n];
        let session = &self.core.session;
        let read = session.read::<(Option<i64>,)>(SCRUB, Cql::ReadChunkTime, key);
        Ok(read.await?.pop().and_then(|(written_at,)| written_at))
    }

    async fn report_removal(&mut self, chunk: Chunk, what: Orphan) {
        let (count, suspicion) = match what {
            Orphan::Body { .. } => (Count::RemovedBodies, Suspicion::Body),
            Orphan::Chunk => (Count::RemovedChunks, Suspicion::Chunk),
        };
        self.report.add(count, 1);
        self.clear_suspicion(suspicion, &chunk.key()).await;
    }
}

impl Chunk {
    fn key(self) -> Vec<u8> {
        let mut key = self.blob.to_key().to_vec();
        key.extend_from_slice(&self.n.to_be_bytes());
        key
    }
}

impl Checker<'_> {
    async fn check_chunk(&self, chunk: Chunk) -> StoreResult<(Chunk, ChunkState)> {
        let chunk_state = if chunk.n == 0 {
            self.check_first(chunk).await?
        } else {
            self.check_further(chunk).await?
        };
        Ok((chunk, chunk_state))
    }

    /// A body is owned as long as one of its owners has a row of it, or the queue needs it.
    async fn check_first(&self, chunk: Chunk) -> StoreResult<ChunkState> {
        let Some((count, owners)) = self.owners_of(chunk.blob).await? else {
            return Ok(ChunkState::Ownerless);
        };
        for &(folder, bucket) in &owners {
            if self.owns(folder, bucket, chunk).await?
                || self
                    .has_trashed(ConsistencyProfile::Read, folder, bucket, chunk.blob)
                    .await?
            {
                return Ok(ChunkState::Owned);
            }
        }
        for &(folder, bucket) in &owners {
            // In the order in which a row moves.
            if self.owns_at_all(folder, bucket, chunk.blob).await?
                || self
                    .has_trashed(ConsistencyProfile::Proof, folder, bucket, chunk.blob)
                    .await?
            {
                return Ok(ChunkState::Owned);
            }
        }
        if self.is_queued(chunk.blob, &owners).await? {
            return Ok(ChunkState::Owned);
        }
        let what = Orphan::Body {
            count,
            is_shared: owners.len() > 1,
        };
        let state = self.suspect(Suspicion::Body, &chunk.key()).await?;
        Ok(ChunkState::Orphan { state, what })
    }

    /// Whether a message that waits has this body, by a read at ALL. Earlier versions did not name
    /// the queue among several owners; then the body has the ID of its message.
    async fn is_queued(
        &self,
        blob: MessageId,
        owners: &[(FolderKey, MessageId)],
    ) -> StoreResult<bool> {
        let named = owners.iter().find(|(owner, _)| *owner == queue_owner());
        let id = named.map_or(blob, |&(_, id)| id);
        let log = self
            .core
            .read_log_at(ConsistencyProfile::Proof, SCRUB, id)
            .await?;
        Ok(log.is_some_and(|log| !log.is_completed()))
    }

    /// The number of chunks and the owners, from the nearest replica, or else from all; none if
    /// they are empty or unreadable.
    async fn owners_of(
        &self,
        blob: MessageId,
    ) -> StoreResult<Option<(i16, Vec<(FolderKey, MessageId)>)>> {
        type Near = (Option<i16>, Option<Vec<u8>>);
        let session = &self.core.session;
        let near = session.read::<Near>(SCRUB, Cql::FindOwners, row![blob, 0_i16]);
        if let Some((Some(count), Some(owners))) = near.await?.pop()
            && let Some(owners) = decode(&owners)
        {
            return Ok(Some((count, owners)));
        }
        let whole = self.first_at_all(blob).await?;
        let decoded = whole.and_then(|(count, owners)| Some((count?, decode(&owners?)?)));
        Ok(decoded)
    }

    /// The first chunk of a body on any replica: how many there are, and the owners.
    async fn first_at_all(
        &self,
        blob: MessageId,
    ) -> StoreResult<Option<(Option<i16>, Option<Vec<u8>>)>> {
        let session = &self.core.session;
        let key = row![blob, 0_i16];
        let read =
            session.read_at::<ChunkCells>(ConsistencyProfile::Proof, SCRUB, Cql::ReadChunk, key);
        let first = read.await?.pop();
        Ok(first.map(|(_, _, _, count, _, _, owners)| (count, owners)))
    }

    /// Looks quickly for the row: a body is written at the time of the message's ID.
    async fn owns(&self, folder: FolderKey, bucket: MessageId, chunk: Chunk) -> StoreResult<bool> {
        let Some((first, last)) = chunk.written_at.and_then(ids_of) else {
            return Ok(false);
        };
        let key = row![folder, bucket, first, last];
        let session = &self.core.session;
        let read = session.read::<listing::ListingCells>(SCRUB, Cql::ReadMoment, key);
        let mut rows = read.await?.into_iter();
        Ok(rows.any(|cells| speaks_of(bucket, cells, chunk.blob)))
    }

    async fn owns_at_all(
        &self,
        folder: FolderKey,
        bucket: MessageId,
        blob: MessageId,
    ) -> StoreResult<bool> {
        let key = row![folder, bucket];
        let session = &self.core.session;
        let read = session.read_at::<listing::ListingCells>(
            ConsistencyProfile::Proof,
            SCRUB,
            Cql::ListBucket,
            key,
        );
        let rows = read.await?;
        Ok(rows.into_iter().any(|cells| speaks_of(bucket, cells, blob)))
    }

    async fn has_trashed(
        &self,
        level: ConsistencyProfile,
        folder: FolderKey,
        bucket: MessageId,
        wanted: MessageId,
    ) -> StoreResult<bool> {
        let rows = self.core.trashed(level, folder, bucket).await?;
        let mut bodies = rows.values().map(|row| row.listed.location.body);
        Ok(bodies.any(|body| matches!(body, Body::Chunks { blob, .. } if blob == wanted)))
    }

    async fn check_further(&self, chunk: Chunk) -> StoreResult<ChunkState> {
        let session = &self.core.session;
        let key = row![chunk.blob, 0_i16];
        let first = session
            .read::<(Option<i64>,)>(SCRUB, Cql::FindChunk, key)
            .await?;
        if !first.is_empty() || self.first_at_all(chunk.blob).await?.is_some() {
            return Ok(ChunkState::Owned);
        }
        let state = self.suspect(Suspicion::Chunk, &chunk.key()).await?;
        let what = Orphan::Chunk;
        Ok(ChunkState::Orphan { state, what })
    }
}

/// The first and the last ID of a microsecond, in the order of Cassandra, which compares the bytes
/// after the time as signed ones.
fn ids_of(micros: i64) -> Option<(CqlTimeuuid, CqlTimeuuid)> {
    const GREGORIAN_TO_UNIX: u64 = 0x01b2_1dd2_1381_4000;
    const TICKS_PER_MICROSECOND: u64 = 10;
    let micros = u64::try_from(micros).ok()?;
    let ticks = micros
        .checked_mul(TICKS_PER_MICROSECOND)?
        .checked_add(GREGORIAN_TO_UNIX)?;
    let id = |ticks: u64, rest: u8| {
        let low = u32::try_from(ticks & 0xffff_ffff).ok()?;
        let middle = u16::try_from((ticks >> 32) & 0xffff).ok()?;
        let high = u16::try_from(ticks >> 48).ok()?;
        let is_time = high <= 0x0fff;
        let id = Uuid::from_fields(low, middle, high | 0x1000, &[rest; 8]);
        is_time.then(|| CqlTimeuuid::from(id))
    };
    Some((
        id(ticks, 0x80)?,
        id(ticks + TICKS_PER_MICROSECOND - 1, 0x7f)?,
    ))
}

/// Whether a row is of the message with this body. One that cannot be read may be.
fn speaks_of(bucket: MessageId, cells: listing::ListingCells, blob: MessageId) -> bool {
    if !listing::is_whole(&cells) {
        return true;
    }
    let listed = listing::decode(bucket, cells);
    listed.is_none_or(
        |listed| matches!(listed.location.body, Body::Chunks { blob: found, .. } if found == blob),
    )
}

/// None if there are no owners, or one is incomplete.
fn decode(owners: &[u8]) -> Option<Vec<(FolderKey, MessageId)>> {
    let (pairs, rest) = owners.as_chunks::<OWNER_SIZE>();
    if pairs.is_empty() || !rest.is_empty() {
        return None;
    }
    let half = |pair: &[u8; OWNER_SIZE], at: usize| -> [u8; 16] {
        let mut half = [0; 16];
        half.copy_from_slice(&pair[at..at + 16]);
        half
    };
    let pairs = pairs.iter().map(|pair| {
        let folder = FolderKey::from_key(half(pair, 0));
        (folder, MessageId::from_key(half(pair, 16)))
    });
    Some(pairs.collect())
}

#[cfg(test)]
mod tests {
    use cassmail_mail::{IdMinter, NodeId, UnixTime};

    use super::*;

    #[test]
    fn an_id_lies_between_the_bounds_of_its_microsecond_and_of_no_other() {
        let minter = IdMinter::new(NodeId::from_random(0x7fff_0000_ffff_0001));
        let now = 1_700_000_000_123_456;
        for _ in 0..10 {
            let id = minter.mint(UnixTime::from_micros(now));
            let cell = CqlTimeuuid::from(id.to_uuid());
            for (micros, is_in) in [(now - 1, false), (now, true), (now + 1, false)] {
                let (first, last) = ids_of(i64::try_from(micros).unwrap()).unwrap();
                let found = first <= cell && cell <= last;
                assert_eq!(found, is_in, "{id} {micros}");
            }
        }
        assert!(ids_of(-1).is_none());
    }

    #[test]
    fn owners_are_read_whole_or_not_at_all() {
        let pair = [7; OWNER_SIZE];
        let owners = decode(&[pair, pair].concat()).unwrap();
        assert_eq!(owners.len(), 2);
        assert_eq!(owners[0].0, FolderKey::from_key([7; 16]));
        assert!(decode(&[]).is_none());
        assert!(decode(&pair[1..]).is_none());
    }
}
