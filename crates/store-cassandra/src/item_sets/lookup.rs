//! Finds items by their keys, at a cost that does not grow with the size of their set.
//!
//! A request for each key would be slow for many keys, and a read of the whole set for few. So the
//! first rows are read, some for each key, and only the keys beyond them are looked up one by one.

use std::collections::BTreeSet;

use cassmail_store::sets::ItemSet;
use cassmail_store::{Feature, Items, StoreResult};

use super::stored_set::StoredSet;
use super::{TimedItemCells, item_rows};
use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::concurrency::try_run_all;
use crate::error::Verb;
use crate::rows::row;
use crate::statements::Cql;

/// The first read asks for this many rows for each key.
const ROWS_PER_KEY: usize = 32;

/// At most this many keys are looked up at once.
const MAX_CONCURRENT_LOOKUPS: usize = 16;

type ItemCells = (String, Option<Vec<u8>>);

impl Core {
    /// Reads only the rows with these keys, of a set with a packed form. Returns none if the whole
    /// set has to be read: for its mirror, for the cell of an older program, or for many keys.
    pub(super) async fn read_part(
        &self,
        set: &ItemSet,
        keys: Vec<&String>,
        verb: Verb,
    ) -> StoreResult<Option<StoredSet>> {
        if !self.all_nodes_know(Feature::ItemRows) || keys.len() > MAX_CONCURRENT_LOOKUPS {
            return Ok(None);
        }
        let cell = self.read_cell(set, ConsistencyProfile::Read, verb).await?;
        if cell.as_ref().is_some_and(|cell| cell.older_items.is_some()) {
            return Ok(None);
        }
        let rows = item_rows(self.look_up_rows(set, keys, verb).await?);
        Ok(Some(StoredSet::new(set, rows, cell, true)))
    }

    /// Reads the rows with these keys, each by a request of its own.
    pub(super) async fn look_up_rows(
        &self,
        set: &ItemSet,
        keys: Vec<&String>,
        verb: Verb,
    ) -> StoreResult<Vec<TimedItemCells>> {
        let mut lookups = Vec::with_capacity(keys.len());
        for key in keys {
            let key = row![set.name(), &**key];
            lookups.push(self.session.read(verb, Cql::ReadItem, key));
        }
        let found = try_run_all(MAX_CONCURRENT_LOOKUPS, lookups).await?;
        Ok(found.into_iter().flatten().collect())
    }

    /// The items with these keys, of a set without a packed form.
    pub(crate) async fn find_rows(
        &self,
        set: &ItemSet,
        keys: &BTreeSet<String>,
    ) -> StoreResult<Items> {
        if keys.is_empty() {
            return Ok(Items::new());
        }
        let (session, name, verb) = (&self.session, set.name(), set.read_verb());
        let limit = keys.len().saturating_mul(ROWS_PER_KEY);
        let first = row![&*name, i32::try_from(limit).unwrap_or(i32::MAX)];
        let (page, cql) = (set.kind().page_size, Cql::ReadFirstItems);
        let read =
            session.read_in_pages::<ItemCells>(page, ConsistencyProfile::Read, verb, cql, first);
        let mut rows = read.await?;
        if let Some((last, _)) = rows.get(limit - 1) {
            let beyond = keys.iter().filter(|&key| key > last).collect();
            let found = self.look_up_rows(set, beyond, verb).await?;
            rows.extend(found.into_iter().map(|(key, value, _)| (key, value)));
        }
        let items = rows
            .into_iter()
            .filter_map(|(key, value)| Some((key, value?)));
        Ok(items
            .filter(|(key, value)| keys.contains(key) && !value.is_empty())
            .collect())
    }
}
