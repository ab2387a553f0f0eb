//! Merges the rows of a set with the packed cell that an older program has written.
//!
//! An older program reads the mirror, changes it, and writes it whole. So its cell is the state of
//! the set at its write time: it wins over earlier rows, and later rows win over it.

use std::collections::BTreeMap;

use cassmail_store::sets::ItemSet;
use cassmail_store::{Items, apply_item_changes, item_changes};

/// A row of the table `item`.
pub(super) struct ItemRow {
    /// Empty if the item was removed.
    pub(super) value: Vec<u8>,
    pub(super) written_at: i64,
}

/// The cell of a set in the table `worker`.
pub(super) struct PackedCell {
    pub(super) written_at: i64,
    pub(super) state: Vec<u8>,
    /// The items in the cell if an older program has written it; none for a mirror.
    pub(super) older_items: Option<Items>,
}

/// A set as it was read, in both forms.
pub(super) struct StoredSet {
    rows: BTreeMap<String, ItemRow>,
    cell: Option<PackedCell>,
    older_changes: Items,
}

impl StoredSet {
    pub(super) fn new(
        set: &ItemSet,
        rows: BTreeMap<String, ItemRow>,
        mut cell: Option<PackedCell>,
        is_schema_11_gone: bool,
    ) -> Self {
        let mut older_changes = Items::new();
        if let Some(cell) = &mut cell
            && let Some(items) = cell.older_items.as_mut().map(std::mem::take)
        {
            // After the upgrade there is no mirror, so the writer has not seen the other items.
            let removes = !is_schema_11_gone && (cell.state.is_empty() || !is_irreplaceable(set));
            older_changes = item_changes(&live_items(&rows), items);
            older_changes.retain(|key, value| {
                let row = rows.get(key);
                let is_newer = row.is_none_or(|row| row.written_at < cell.written_at);
                is_newer && (removes || !value.is_empty())
            });
        }
        Self {
            rows,
            cell,
            older_changes,
        }
    }

    /// The items of the set.
    pub(super) fn items(&self) -> Items {
        let mut items = live_items(&self.rows);
        apply_item_changes(&mut items, self.older_changes.clone());
        items
    }

    /// The changes of an older program that the rows do not have yet.
    pub(super) fn older_changes(&self) -> &Items {
        &self.older_changes
    }

    /// The write time of the packed cell; 0 if there is none.
    pub(super) fn cell_written_at(&self) -> i64 {
        self.cell.as_ref().map_or(0, |cell| cell.written_at)
    }

    /// What an older program reads.
    pub(super) fn cell_state(&self) -> &[u8] {
        self.cell.as_ref().map_or(&[], |cell| &cell.state)
    }

    /// Whether there is no packed cell, or only an empty mirror.
    pub(super) fn is_cell_unused(&self) -> bool {
        let is_unused = |cell: &PackedCell| cell.state.is_empty() && cell.older_items.is_none();
        self.cell.as_ref().is_none_or(is_unused)
    }

    /// The latest write time that a change of these items has to exceed.
    pub(super) fn last_written<'a>(&self, keys: impl Iterator<Item = &'a String>) -> Option<i64> {
        let rows = keys.filter_map(|key| self.rows.get(key));
        let times = rows.map(|row| row.written_at);
        times.chain([self.cell_written_at()]).max()
    }
}

fn live_items(rows: &BTreeMap<String, ItemRow>) -> Items {
    let live = rows.iter().filter(|(_, row)| !row.value.is_empty());
    live.map(|(key, row)| (key.clone(), row.value.clone()))
        .collect()
}

/// Whether an item stays although it is missing in the cell of an older program, which may not have
/// seen it: an additional key or import record does no harm, a lost one does. Only an empty cell
/// removes.
fn is_irreplaceable(set: &ItemSet) -> bool {
    !matches!(
        set,
        ItemSet::SendingStops | ItemSet::StsPolicies | ItemSet::TlsSessions
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The keys of a set with rows from before and after an older program wrote `in_cell`.
    fn merged(set: &ItemSet, in_cell: &[&str], is_schema_11_gone: bool) -> Vec<String> {
        let rows = [
            ("earlier", "x", 1),
            ("later", "x", 9),
            ("removed earlier", "", 1),
            ("removed later", "", 9),
        ];
        let rows = rows.map(|(key, value, written_at)| {
            let value = value.into();
            (key.to_owned(), ItemRow { value, written_at })
        });
        let items = in_cell.iter().map(|&key| (key.to_owned(), b"x".to_vec()));
        let cell = PackedCell {
            written_at: 5,
            state: in_cell.concat().into(),
            older_items: Some(items.collect()),
        };
        let stored = StoredSet::new(set, rows.into(), Some(cell), is_schema_11_gone);
        stored.items().into_keys().collect()
    }

    #[test]
    fn the_cell_of_an_older_program_wins_over_earlier_rows_only() {
        let in_cell = ["new", "removed earlier", "removed later"];
        let keys = merged(&ItemSet::SendingStops, &in_cell, false);
        assert_eq!(keys, ["later", "new", "removed earlier"]);
    }

    #[test]
    fn an_older_program_removes_keys_only_all_at_once() {
        let set = ItemSet::SigningKeys("here.example".parse().unwrap());
        assert_eq!(merged(&set, &["new"], false), ["earlier", "later", "new"]);
        assert_eq!(merged(&set, &[], false), ["later"]);
    }

    #[test]
    fn after_the_upgrade_a_cell_only_adds() {
        let keys = merged(&ItemSet::SendingStops, &["new"], true);
        assert_eq!(keys, ["earlier", "later", "new"]);
    }
}
