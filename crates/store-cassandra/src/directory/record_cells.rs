//! A record as Cassandra has it: the *base*, one cell with all of it, and a map with the last edit
//! of each setting. Readers lay the edits over the base.
//!
//! Each write of a whole record begins a *generation*, and edits count only for theirs. So no edit
//! brings back a removed record, reaches its successor, or hides what an older version has written.
//! A generation is known by a hash of its first base and the write time of that.
//!
//! A change also writes the base as it is afterwards, so that no withdrawn hash or key stays in it.
//! That *merged* base is one microsecond later than the last, so it loses against a removal. It
//! names its generation together with its own write time, which no other write can keep. It does
//! not matter which of two merged bases stays: they differ only where the map has an edit.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cassmail_mail::UnixTime;
use cassmail_store::ErrorKind;
use cassmail_store::directory::{Author, Edit, RowChange};
use serde::{Deserialize, Serialize};
use serde_json::json;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::rows::{Micros, bigint};
use crate::write_times;

/// The edit that removes a member is kept this long: the longest cut, and far more than any clock
/// is wrong.
const REMOVED_MEMBER_TTL: Duration = Duration::from_hours(10 * 24);

/// The column `edits`.
pub(crate) type EditMap = Option<BTreeMap<String, Vec<u8>>>;

/// The base, its write time, and the edits.
pub(crate) type RecordColumns = (Option<Vec<u8>>, Option<i64>, EditMap);

/// The value of an element of the map, as JSON. Its key is `PART:GENERATION/SETTING`.
#[derive(Serialize, Deserialize)]
struct StoredEdit {
    /// Its write time.
    time: i64,
    /// When it was made, in microseconds since 1970. Of equal write times Cassandra keeps the
    /// greater value, so this decides next.
    made_at: u64,
    edit: Edit,
}

/// The field of a merged base: its generation and its write time.
#[derive(Deserialize)]
struct MergeMark {
    merged: (u64, i64),
}

/// The cells of one record.
pub(super) struct RecordCells {
    /// Tells records apart that share a map.
    part: &'static str,
    base: Vec<u8>,
    written_at: i64,
    elements: BTreeMap<String, Vec<u8>>,
}

/// What one mutation does to a record.
pub(super) struct RecordWrite {
    pub(super) base: Vec<u8>,
    pub(super) at: Micros,
    pub(super) put: BTreeMap<String, (Vec<u8>, Micros)>,
    pub(super) deleted: Vec<(String, Micros)>,
}

/// The generation that the write of a whole record begins.
pub(super) fn generation_of(base: &[u8], written_at: Micros) -> u64 {
    xxh3_64_with_seed(base, written_at.0.cast_unsigned())
}

impl RecordCells {
    pub(super) fn new(part: &'static str, (base, written_at, edits): RecordColumns) -> Self {
        let mut elements = edits.unwrap_or_default();
        elements.retain(|key, _| key.starts_with(part));
        Self {
            part,
            base: base.unwrap_or_default(),
            written_at: written_at.unwrap_or_default(),
            elements,
        }
    }

    /// The record; empty if there is none.
    pub(super) fn row(&self) -> Result<Vec<u8>, ErrorKind> {
        self.row_with(self.edits()?.values())
    }

    /// Replaces or removes the record, which begins a generation.
    pub(super) fn put(&self, row: Vec<u8>, now: Micros) -> RecordWrite {
        RecordWrite {
            base: row,
            at: write_times::of_administrator(now, self.written_at),
            put: BTreeMap::new(),
            deleted: self.deletions(|_| true, now),
        }
    }

    /// Makes a change as older versions do, which read only the base.
    pub(super) fn change_whole(
        &self,
        change: &RowChange,
        now: Micros,
    ) -> Result<RecordWrite, ErrorKind> {
        let mut write = self.put(change.apply(&self.row()?)?, now);
        if change.author() != Author::Administrator {
            write.at = Micros(self.written_at).plus(1);
        }
        Ok(write)
    }

    /// Makes a change within the generation.
    pub(super) fn change(&self, change: &RowChange, now: Micros) -> Result<RecordWrite, ErrorKind> {
        let (seen, prefix) = (self.edits()?, self.prefix());
        let row = self.row_with(seen.values())?;
        let mut edits = change.edits(&row)?;
        let made_at = now.0.unsigned_abs();
        let mut put = BTreeMap::new();
        for edit in edits.iter().cloned() {
            let key = format!("{prefix}{}", edit.key());
            let seen_at = seen.get(&*key).map_or(0, |it| it.time);
            let at = write_times::of(change.author(), now, seen_at).ok_or(ErrorKind::Conflict)?;
            let value = serde_json::to_vec(&StoredEdit {
                time: at.0,
                made_at,
                edit,
            });
            put.insert(key, (value.map_err(|_| ErrorKind::Corrupt)?, at));
        }
        let at = Micros(self.written_at).plus(1);
        edits.push(Edit::field("merged", json!((self.generation(), at.0))));
        Ok(RecordWrite {
            base: Edit::apply_all(&row, &edits)?,
            at,
            put,
            deleted: self.deletions(|key| !key.starts_with(&prefix), now),
        })
    }

    /// The deletions of old edits that remove members, if the record is the same without them.
    pub(super) fn old_removals(&self, now: UnixTime) -> Vec<(String, Micros)> {
        let all = self.edits().unwrap_or_default();
        let is_old = |it: &StoredEdit| {
            it.edit.is_removal()
                && now.since(UnixTime::from_micros(it.made_at)) > REMOVED_MEMBER_TTL
        };
        let old = all.iter().filter(|(_, it)| is_old(it));
        let old: BTreeSet<_> = old.map(|(key, _)| *key).collect();
        let others = all.values().filter(|it| !is_old(it));
        if old.is_empty() || self.row_with(others) != self.row_with(all.values()) {
            return Vec::new();
        }
        self.deletions(|key| old.contains(key), Micros(bigint(now.as_micros())))
    }

    pub(super) fn generation(&self) -> u64 {
        match serde_json::from_slice(&self.base) {
            Ok(MergeMark {
                merged: (generation, at),
            }) if at == self.written_at => generation,
            _ => generation_of(&self.base, Micros(self.written_at)),
        }
    }

    fn prefix(&self) -> String {
        format!("{}:{:x}/", self.part, self.generation())
    }

    /// The edits of this generation, by their keys.
    fn edits(&self) -> Result<BTreeMap<&str, StoredEdit>, ErrorKind> {
        if self.elements.is_empty() {
            return Ok(BTreeMap::new());
        }
        let prefix = self.prefix();
        let own = self
            .elements
            .iter()
            .filter(|(key, _)| key.starts_with(&prefix));
        let decoded = own.map(|(key, value)| Some((&**key, serde_json::from_slice(value).ok()?)));
        decoded.collect::<Option<_>>().ok_or(ErrorKind::Corrupt)
    }

    fn row_with<'a>(
        &self,
        edits: impl Iterator<Item = &'a StoredEdit>,
    ) -> Result<Vec<u8>, ErrorKind> {
        let mut edits: Vec<_> = edits.collect();
        if edits.is_empty() {
            return Ok(self.base.clone());
        }
        // A list can be a part of a field.
        edits.sort_by_key(|it| matches!(it.edit, Edit::Member { .. }));
        let edits: Vec<_> = edits.into_iter().map(|it| it.edit.clone()).collect();
        Edit::apply_all(&self.base, &edits)
    }

    /// Each has the write time of its element, so it loses against any later edit.
    fn deletions(&self, is_meant: impl Fn(&str) -> bool, now: Micros) -> Vec<(String, Micros)> {
        let time =
            |value| serde_json::from_slice(value).map_or(now, |it: StoredEdit| Micros(it.time));
        let meant = self.elements.iter().filter(|(key, _)| is_meant(key));
        meant
            .map(|(key, value)| (key.clone(), time(value)))
            .collect()
    }
}
