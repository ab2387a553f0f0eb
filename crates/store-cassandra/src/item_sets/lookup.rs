//! Finds items by their keys, at a cost that does not grow with the size of their set.
//!
//! A request for each key would be slow for many keys, and a read of the whole set for few. So the
//! first rows are read, some for each key, and only the keys beyond them are looked up one by one.

use std::collections::BTreeSet;

use cassmail_store::{ItemSet, Items, StoreResult};

use super::page_size;
use crate::cassandra::Core;
use crate::cluster::profiles::Profile;
use crate::concurrency::try_run_all;
use crate::rows::row;
use crate::statements::Cql;

/// The first read asks for this many rows for each key.
const ROWS_PER_KEY: usize = 32;

/// At most this many keys are looked up at once.
const MAX_CONCURRENT_LOOKUPS: usize = 16;

type ItemCells = (String, Option<Vec<u8>>);

impl Core {
    /// The items with these keys, of a set without a packed form.
    pub(super) async fn find_rows(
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
        let (page, cql) = (page_size(set), Cql::ReadFirstItems);
        let read = session.read_in_pages::<ItemCells>(page, Profile::Read, verb, cql, first);
        let mut rows = read.await?;
        let mut lookups = Vec::new();
        if let Some((last, _)) = rows.get(limit - 1) {
            for key in keys.iter().filter(|&key| key > last) {
                lookups.push(session.read::<ItemCells>(verb, Cql::ReadItem, row![&*name, &**key]));
            }
        }
        rows.extend(
            try_run_all(MAX_CONCURRENT_LOOKUPS, lookups)
                .await?
                .into_iter()
                .flatten(),
        );
        let items = rows
            .into_iter()
            .filter_map(|(key, value)| Some((key, value?)));
        Ok(items
            .filter(|(key, value)| keys.contains(key) && !value.is_empty())
            .collect())
    }
}
