//! The cells of a record: the *base*, which holds the whole record, and a map with the last edit of
//! each setting. Readers apply the edits to the base.
//!
//! Each write of a whole record begins a *generation*, and an edit applies only to its own
//! generation. So no edit brings back a removed record, reaches its successor, or hides what an
//! older version has written. A generation's ID is a hash of its first base and that timestamp.
//!
//! A change also rewrites the base with its edits applied, so that no withdrawn hash or key stays
//! there. This *merged* base is one microsecond later than the previous base, so it loses to a
//! removal. It contains its generation and its own timestamp: if another write copies this mark,
//! the timestamp no longer matches. It does not matter which of two merged bases wins, since they
//! differ only where the map has an edit.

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
/// skew.
const REMOVED_MEMBER_TTL: Duration = Duration::from_hours(10 * 24);

/// The column `edits`.
pub(crate) type EditMap = Option<BTreeMap<String, Vec<u8>>>;

/// The base, its write timestamp, and the edits.
pub(crate) type RecordColumns = (Option<Vec<u8>>, Option<i64>, EditMap);

/// The value of an element of the map, as JSON. Its key is `PART:GENERATION/SETTING`.
#[derive(Serialize, Deserialize)]
struct StoredEdit {
    /// The write timestamp of the element.
    time: i64,
    /// When the edit was made, in microseconds since 1970. Breaks ties: if timestamps are equal,
    /// Cassandra keeps the greater value.
    made_at: u64,
    edit: Edit,
}

/// The additional field of a merged base: its generation and its write timestamp.
#[derive(Deserialize)]
struct MergeMark {
    merged: (u64, i64),
}

/// The cells of one record.
pub(super) struct RecordCells {
    /// The prefix of this record's keys, where several records share a map.
    part: &'static str,
    base: Vec<u8>,
    written_at: i64,
    elements: BTreeMap<String, Vec<u8>>,
}

/// What one mutation does to a record.
pub(super) struct RecordWrite {
    pub(super) base: Vec<u8>,
    /// The write timestamp of the base.
    pub(super) at: Micros,
    /// Map elements to write, by key, each with its timestamp.
    pub(super) put: BTreeMap<String, (Vec<u8>, Micros)>,
    /// Keys of map elements to delete, each with the timestamp of its tombstone.
    pub(super) deleted: Vec<(String, Micros)>,
}

/// The generation that the write of a whole record begins.
pub(super) fn generation_of(base: &[u8], written_at: Micros) -> u64 {
    xxh3_64_with_seed(base, written_at.0.cast_unsigned())
}

impl RecordCells {
    pub(super) fn new(part: &'static str, columns: RecordColumns) -> Self {
        let (base, written_at, edits) = columns;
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
            at: write_times::administrator_timestamp(now, self.written_at),
            put: BTreeMap::new(),
            deleted: self.deletions(|_| true, now),
        }
    }

    /// Makes a change by replacing the whole record, since older versions read only the base.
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
        let stored_edits = self.edits()?;
        let prefix = self.prefix();
        let row = self.row_with(stored_edits.values())?;
        let mut edits = change.edits(&row)?;

        let made_at = now.0.unsigned_abs();
        let mut put = BTreeMap::new();
        for edit in edits.iter().cloned() {
            let key = format!("{prefix}{}", edit.key());
            let last_read = stored_edits.get(&*key).map_or(0, |stored| stored.time);
            let at = write_times::write_timestamp(change.author(), now, last_read)
                .ok_or(ErrorKind::Conflict)?;
            let value = serde_json::to_vec(&StoredEdit {
                time: at.0,
                made_at,
                edit,
            })
            .map_err(|_| ErrorKind::Corrupt)?;
            put.insert(key, (value, at));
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
        let edits = self.edits().unwrap_or_default();
        let is_old = |stored: &StoredEdit| {
            stored.edit.is_removal()
                && now.since(UnixTime::from_micros(stored.made_at)) > REMOVED_MEMBER_TTL
        };
        let old_keys: BTreeSet<_> = edits
            .iter()
            .filter(|(_, stored)| is_old(stored))
            .map(|(key, _)| *key)
            .collect();

        let other_edits = edits.values().filter(|stored| !is_old(stored));
        if old_keys.is_empty() || self.row_with(other_edits) != self.row_with(edits.values()) {
            return Vec::new();
        }
        self.deletions(
            |key| old_keys.contains(key),
            Micros(bigint(now.as_micros())),
        )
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
        self.elements
            .iter()
            .filter(|(key, _)| key.starts_with(&prefix))
            .map(|(key, value)| Some((&**key, serde_json::from_slice(value).ok()?)))
            .collect::<Option<_>>()
            .ok_or(ErrorKind::Corrupt)
    }

    fn row_with<'a>(
        &self,
        edits: impl Iterator<Item = &'a StoredEdit>,
    ) -> Result<Vec<u8>, ErrorKind> {
        let mut edits: Vec<_> = edits.collect();
        if edits.is_empty() {
            return Ok(self.base.clone());
        }

        // Members last: their list may be inside a field that another edit replaces.
        edits.sort_by_key(|stored| matches!(stored.edit, Edit::Member { .. }));
        let edits: Vec<_> = edits
            .into_iter()
            .map(|stored| stored.edit.clone())
            .collect();
        Edit::apply_all(&self.base, &edits)
    }

    /// Deletions of the selected elements. Each deletion has the timestamp of its element, so it
    /// loses to any later edit.
    fn deletions(&self, is_selected: impl Fn(&str) -> bool, now: Micros) -> Vec<(String, Micros)> {
        let timestamp = |value| {
            serde_json::from_slice(value).map_or(now, |stored: StoredEdit| Micros(stored.time))
        };
        self.elements
            .iter()
            .filter(|(key, _)| is_selected(key))
            .map(|(key, value)| (key.clone(), timestamp(value)))
            .collect()
    }
}
