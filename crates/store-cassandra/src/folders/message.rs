//! A message as IMAP reads it: its listing row with UIDs, flags and date.

use std::collections::BTreeMap;

use cassmail_mail::{Attributes, FolderKey, InternalDate, MessageId, Uid};
use cassmail_store::StoreResult;
use scylla::value::CqlTimeuuid;

use super::flag_cells::FlagCells;
use super::head::{Head, SmallMap};
use super::lane::Lane;
use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::CqlChange;
use crate::concurrency::try_run_all;
use crate::error::{Verb, corrupt};
use crate::mail::listing::{self, ListedMessage, MessageLocation, RowState};
use crate::mail::maildrops::by_bucket;
use crate::mail::row_writing::row_of;
use crate::rows::{BoundRow, Micros, id_of, row};
use crate::statements::Cql;

/// The key in `uids` of the highest UID that was taken away from a message.
const VOID: i8 = -1;

/// At most this many buckets are read at once.
const MAX_CONCURRENT_READS: usize = 8;

/// A mutation ends with the message that brings it to this many statements.
const MAX_STATEMENTS: usize = 250;

/// The columns of a listing row; then its write time, the UIDs, flags, date and origin.
type MessageCells = (
    CqlTimeuuid,
    Option<i64>,
    Option<i16>,
    Option<i8>,
    Option<CqlTimeuuid>,
    Option<bool>,
    Option<String>,
    Option<String>,
    Option<i64>,
    Option<i64>,
    Option<SmallMap>,
    Option<BTreeMap<String, Vec<u8>>>,
    Option<i64>,
    Option<CqlTimeuuid>,
);

/// The rows of some buckets, by bucket.
pub(super) type BucketRows = BTreeMap<MessageId, Vec<MessageRow>>;

/// One row of the table `mbox`.
#[derive(Debug, Clone)]
pub(crate) struct MessageRow {
    pub(crate) listed: ListedMessage,
    written_at: Micros,
    /// Pairs of the key of a lane and a UID.
    uids: Box<[(i8, i64)]>,
    flags: FlagCells,
    date: Option<InternalDate>,
    origin: Option<MessageId>,
}

/// A message with its rows. A delivery that was repeated can leave one in each of two buckets.
#[derive(Debug, Clone, Default)]
pub(super) struct Message {
    /// At least one, in the order of the buckets.
    pub(super) rows: Vec<MessageRow>,
}

impl MessageRow {
    /// Whether the row has this UID in any lane.
    pub(super) fn has_uid(&self, uid: Uid) -> bool {
        let number = i64::from(uid.get());
        self.uids.iter().any(|&(_, stored)| stored == number)
    }

    fn decode(bucket: MessageId, cells: MessageCells) -> Option<Self> {
        let (id, size, count, codec, blob, shared, recipient, uidl, surrogate, ..) = cells;
        let (.., written_at, uids, flags, date, origin) = cells;
        let listing_cells = (
            id, size, count, codec, blob, shared, recipient, uidl, surrogate,
        );
        Some(Self {
            listed: listing::decode(bucket, listing_cells)?,
            written_at: Micros(written_at?),
            uids: uids.unwrap_or_default().into_iter().collect(),
            flags: FlagCells::decode(&flags.unwrap_or_default())?,
            date: date.map(|seconds| InternalDate { seconds }),
            origin: origin.and_then(id_of),
        })
    }

    pub(super) fn location(&self) -> MessageLocation {
        self.listed.location
    }

    pub(crate) fn attributes(&self) -> Attributes {
        Attributes {
            flags: self.flags.flags(),
            date: self.date,
            origin: self.origin,
        }
    }

    /// The statements that write the row again as it was read, without its UIDs.
    pub(super) fn rewrite(&self, folder: FolderKey) -> CqlChange {
        let mut change = vec![row_of(folder, &self.listed, self.written_at)];
        change.extend(put_flags(folder, self.location(), &self.flags));
        change.extend(put_date(folder, self.location(), self.date));
        change.extend(put_origin(folder, self.location(), self.origin));
        change
    }

    pub(super) fn put_uid(&self, folder: FolderKey, lane: Lane, uid: i64) -> (Cql, BoundRow) {
        self.put_uid_cell(folder, lane.key(), uid)
    }

    /// The statement that takes this UID and all lower ones away from the message.
    pub(super) fn void_uids(&self, folder: FolderKey, highest: i64) -> (Cql, BoundRow) {
        self.put_uid_cell(folder, VOID, highest)
    }

    fn put_uid_cell(&self, folder: FolderKey, key: i8, uid: i64) -> (Cql, BoundRow) {
        let MessageLocation { id, bucket, .. } = self.location();
        let row = row![Micros::of(id), key, uid, folder, bucket, id];
        (Cql::PutUid, row)
    }
}

impl Message {
    /// The messages that these rows belong to, by ID.
    pub(super) fn group(buckets: BucketRows) -> BTreeMap<MessageId, Self> {
        let mut messages = BTreeMap::<_, Self>::new();
        for row in buckets.into_values().flatten() {
            messages.entry(row.location().id).or_default().add(row);
        }
        messages
    }

    pub(super) fn add(&mut self, row: MessageRow) {
        self.rows.reserve_exact(1);
        self.rows.push(row);
        self.rows.sort_unstable_by_key(MessageRow::location);
    }

    pub(super) fn id(&self) -> MessageId {
        self.listed().location.id
    }

    pub(super) fn listed(&self) -> &ListedMessage {
        &self.rows[0].listed
    }

    /// The highest UID in the lanes that are in use, even if it is not published yet.
    ///
    /// A provisional UID below the final UIDNEXT does not count. A client that has changed sides
    /// has dropped it, and will never ask for it again.
    pub(super) fn uid(&self, head: &Head) -> Option<i64> {
        let provisional = self.highest_in(head.lane.key());
        let provisional = provisional.filter(|&uid| uid >= head.final_next());
        let highest = self.highest_in(Lane::Final.key()).max(provisional);
        highest.filter(|&uid| Some(uid) > self.highest_in(VOID))
    }

    /// A new UID in this lane has to be above this one, or it would lose against a stored value.
    pub(super) fn highest_stored_uid(&self, lane: Lane) -> Option<i64> {
        let keys = [VOID, Lane::Final.key(), lane.key()];
        keys.into_iter()
            .filter_map(|key| self.highest_in(key))
            .max()
    }

    fn highest_in(&self, key: i8) -> Option<i64> {
        let uids = self.rows.iter().flat_map(|row| &row.uids);
        uids.filter(|(of, _)| *of == key).map(|&(_, uid)| uid).max()
    }

    pub(super) fn flag_cells(&self) -> FlagCells {
        FlagCells::merge(self.rows.iter().map(|row| &row.flags))
    }

    pub(super) fn attributes(&self) -> Attributes {
        match &self.rows[..] {
            [only] => only.attributes(),
            rows => Attributes {
                flags: self.flag_cells().flags(),
                date: rows.iter().filter_map(|row| row.date).max(),
                origin: rows.iter().find_map(|row| row.origin),
            },
        }
    }
}

/// The statements that give a new message its flags, date and origin; none for delivered mail.
pub(crate) fn put_attributes(
    folder: FolderKey,
    location: MessageLocation,
    attributes: &Attributes,
) -> CqlChange {
    let mut change = put_flags(folder, location, &FlagCells::initial(&attributes.flags));
    change.extend(put_date(folder, location, attributes.date));
    change.extend(put_origin(folder, location, attributes.origin));
    change
}

pub(super) fn put_flags(
    folder: FolderKey,
    location: MessageLocation,
    cells: &FlagCells,
) -> CqlChange {
    let MessageLocation { id, bucket, .. } = location;
    let put = |(key, value): (String, Vec<u8>)| {
        let row = row![Micros::of(id), key, value, folder, bucket, id];
        (Cql::PutFlag, row)
    };
    cells.encode().map(put).collect()
}

fn put_date(
    folder: FolderKey,
    location: MessageLocation,
    date: Option<InternalDate>,
) -> Option<(Cql, BoundRow)> {
    let MessageLocation { id, bucket, .. } = location;
    let row = row![Micros::of(id), date?.seconds, folder, bucket, id];
    Some((Cql::PutDate, row))
}

fn put_origin(
    folder: FolderKey,
    location: MessageLocation,
    origin: Option<MessageId>,
) -> Option<(Cql, BoundRow)> {
    let MessageLocation { id, bucket, .. } = location;
    let row = row![Micros::of(id), origin?, folder, bucket, id];
    Some((Cql::PutOrigin, row))
}

/// Collects changes of rows into mutations: each is of one bucket, and splits no row's change.
#[derive(Default)]
pub(super) struct Mutations(BTreeMap<MessageId, Vec<CqlChange>>);

impl Mutations {
    pub(super) fn add(&mut self, location: MessageLocation, change: CqlChange) {
        if change.is_empty() {
            return;
        }
        let mutations = self.0.entry(location.bucket).or_default();
        match mutations.last_mut() {
            Some(last) if last.len() < MAX_STATEMENTS => last.extend(change),
            _ => mutations.push(change),
        }
    }

    pub(super) fn buckets(&self) -> Vec<MessageId> {
        self.0.keys().copied().collect()
    }

    pub(super) fn into_changes(self) -> Vec<CqlChange> {
        self.0.into_values().flatten().collect()
    }
}

fn state_of(cells: &MessageCells) -> RowState {
    let &(_, size, count, codec, ..) = cells;
    RowState::of(size, count, codec)
}

impl Core {
    /// Reads all rows of these buckets, or fails.
    pub(super) async fn read_buckets(
        &self,
        verb: Verb,
        folder: FolderKey,
        buckets: Vec<MessageId>,
    ) -> StoreResult<BucketRows> {
        let level = self.session.replicas.strict_level(ConsistencyProfile::Read);
        let mut reads = Vec::with_capacity(buckets.len());
        for &bucket in &buckets {
            reads.push(self.read_rows(level, verb, folder, bucket, None));
        }

        let rows = try_run_all(MAX_CONCURRENT_READS, reads).await?;
        Ok(buckets.into_iter().zip(rows).collect())
    }

    /// Reads the messages at these locations that still exist. `locations` must be sorted.
    pub(super) async fn read_messages_at(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        folder: FolderKey,
        locations: &[MessageLocation],
    ) -> StoreResult<Vec<Message>> {
        let rows = self.read_located(level, verb, folder, locations).await?;
        Ok(Message::group(rows).into_values().collect())
    }

    /// Reads the rows at these locations that still exist. `locations` must be sorted.
    pub(crate) async fn read_located(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        folder: FolderKey,
        locations: &[MessageLocation],
    ) -> StoreResult<BucketRows> {
        let buckets = by_bucket(locations);
        let mut reads = Vec::with_capacity(buckets.len());
        for (&bucket, locations) in &buckets {
            let only = match locations[..] {
                [only] => Some(only.id),
                _ => None,
            };
            reads.push(self.read_rows(level, verb, folder, bucket, only));
        }
        let read = try_run_all(MAX_CONCURRENT_READS, reads).await?;

        let mut found = BucketRows::new();
        for ((&bucket, locations), mut rows) in buckets.iter().zip(read) {
            let id_of = |location: &MessageLocation| location.id;
            rows.retain(|row| {
                locations
                    .binary_search_by_key(&row.location().id, id_of)
                    .is_ok()
            });
            found.insert(bucket, rows);
        }
        Ok(found)
    }

    /// Reads the rows of a bucket, or only one of them.
    async fn read_rows(
        &self,
        level: ConsistencyProfile,
        verb: Verb,
        folder: FolderKey,
        bucket: MessageId,
        only: Option<MessageId>,
    ) -> StoreResult<Vec<MessageRow>> {
        let (cql, key) = match only {
            Some(id) => (Cql::ReadMessage, row![folder, bucket, id]),
            None => (Cql::ListMessages, row![folder, bucket]),
        };
        let rows = self.read_whole_rows(level, verb, cql, key, state_of);

        let decode = |cells| MessageRow::decode(bucket, cells);
        let decoded = rows.await?.into_iter().map(decode).collect::<Option<_>>();
        decoded.ok_or_else(|| corrupt(verb, "a row of the listing is damaged"))
    }
}
