//! Writes the items of users and of the server so that they lose against an administrator's.
//!
//! Their write time follows that of the stored item (`write_times.rs`). Without one, it has to be
//! before the longest cut, but after a removal that has expired and is a tombstone now.

use cassmail_store::directory::Author;
use cassmail_store::sets::ItemSet;
use cassmail_store::{ErrorKind, Items, StoreError, StoreResult};

use super::{DAY, item_rows};
use crate::cassandra::Core;
use crate::heal::breaker::Fallback;
use crate::write_times;

/// How long a removed item is kept in a set that users change, in seconds.
pub(super) const REMOVED_USER_ITEM_TTL: i32 = 10 * DAY;

/// The age at which a new item is written, in seconds. The day that is left is for wrong clocks.
const NEW_ITEM_AGE: i32 = REMOVED_USER_ITEM_TTL - DAY;

impl Core {
    /// Writes one item of a set without a packed form.
    pub(super) async fn put_item_by(
        &self,
        author: Author,
        set: &ItemSet,
        (key, value): (String, Vec<u8>),
    ) -> StoreResult<()> {
        let (seen, now) = (self.item_time(set, &key).await?, self.later_than(None));
        let before_cuts = write_times::next_step(now.0 - i64::from(NEW_ITEM_AGE) * 1_000_000);
        let at = write_times::of(author, now, seen.unwrap_or(before_cuts));
        let at = at.ok_or_else(|| StoreError::new(ErrorKind::Conflict, set.change_verb()))?;
        let item = Items::from([(key.clone(), value)]);
        self.write_rows(set, &item, at, Fallback::Allowed).await?;
        if seen.is_none() && self.item_time(set, &key).await?.is_none() {
            // A removal hides it that was kept for a shorter time, as by an older version.
            self.write_rows(set, &item, now, Fallback::Allowed).await?;
        }
        Ok(())
    }

    /// The write time of an item or of its removal.
    async fn item_time(&self, set: &ItemSet, key: &String) -> StoreResult<Option<i64>> {
        let rows = item_rows(self.look_up_rows(set, vec![key], set.change_verb()).await?);
        Ok(rows.get(key).map(|row| row.written_at))
    }
}
