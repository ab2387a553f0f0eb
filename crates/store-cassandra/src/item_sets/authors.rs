//! Writes the items of users and of the server so that they lose against an administrator's.
//!
//! An item's timestamp follows the stored item's (`write_times.rs`). A new item is backdated to
//! before the longest cut, but after any removal that has expired and become a tombstone.

use cassmail_store::directory::Author;
use cassmail_store::sets::ItemSet;
use cassmail_store::{ErrorKind, Items, StoreError, StoreResult};

use super::{DAY, item_rows};
use crate::cassandra::Core;
use crate::heal::breaker::Fallback;
use crate::write_times;

/// How long a removed item is kept in a set that users change, in seconds.
pub(super) const REMOVED_USER_ITEM_TTL: i32 = 10 * DAY;

/// Seconds by which a new item is backdated. The spare day allows for clock skew.
const NEW_ITEM_AGE: i32 = REMOVED_USER_ITEM_TTL - DAY;

impl Core {
    /// Writes one item of a set without a packed form.
    pub(super) async fn put_item_by(
        &self,
        author: Author,
        set: &ItemSet,
        key: String,
        value: Vec<u8>,
    ) -> StoreResult<()> {
        let last_read = self.item_timestamp(set, &key).await?;
        let now = self.later_than(None);
        let before_cuts = write_times::next_step(now.0 - i64::from(NEW_ITEM_AGE) * 1_000_000);
        let timestamp = write_times::write_timestamp(author, now, last_read.unwrap_or(before_cuts))
            .ok_or_else(|| StoreError::new(ErrorKind::Conflict, set.change_verb()))?;

        let item = Items::from([(key.clone(), value)]);
        self.write_rows(set, &item, timestamp, Fallback::Allowed)
            .await?;

        if last_read.is_none() && self.item_timestamp(set, &key).await?.is_none() {
            // A more recent tombstone hides the item: older versions keep removals for less time.
            self.write_rows(set, &item, now, Fallback::Allowed).await?;
        }
        Ok(())
    }

    /// The write timestamp of an item or of its removal.
    async fn item_timestamp(&self, set: &ItemSet, key: &String) -> StoreResult<Option<i64>> {
        let rows = item_rows(self.look_up_rows(set, vec![key], set.change_verb()).await?);
        Ok(rows.get(key).map(|row| row.written_at))
    }
}
