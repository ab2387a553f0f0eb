//! Stores sets of items: a partition of the table `item` for each set, a row for each item.
//!
//! Programs up to schema 11 keep a whole set in one cell of the table `worker`, its packed form.
//! Until an upgrade is finished, each change also writes that cell for them, marked as a *mirror*.
//! A cell without the mark is from such a program; `stored_set.rs` says how it is merged with the
//! rows. The cell is read after the upgrade, too, since a restored snapshot can bring it back.
//!
//! A mirror can be stale: its write has failed, or lost against another one. An older program would
//! then undo what is missing. So each change checks its mirror, and each read repairs a stale one.

mod authors;
mod lookup;
mod stored_set;

use std::collections::{BTreeMap, BTreeSet};

use cassmail_store::directory::Author;
use cassmail_store::encryption::KeyState;
use cassmail_store::sets::ItemSet;
use cassmail_store::{Feature, ItemSets, Items, ReadScope, StoreFuture, StoreResult};

use self::stored_set::{ItemRow, PackedCell, StoredSet};
use crate::Cassandra;
use crate::cassandra::Core;
use crate::cluster::profiles::ConsistencyProfile;
use crate::cluster::session::{CHANGE_TIMEOUT, CqlChange};
use crate::error::Verb;
use crate::heal::breaker::Fallback;
use crate::replicas::guard::ReplicasChanged;
use crate::rows::{Micros, row};
use crate::statements::Cql;
use crate::write_times;

/// In seconds.
const DAY: i32 = 24 * 60 * 60;

/// How long the empty value of a removed item is kept, in seconds. Until then its write time is
/// known, so that a node with a slow clock can add the item again.
const REMOVED_ITEM_TTL: i32 = DAY;

/// A batch ends when it has this many rows, or this many bytes of values.
const MAX_BATCH_ROWS: usize = 256;
const MAX_BATCH_SIZE: usize = 128 * 1024;

/// A larger mirror is not written: the guardrail of the manual refuses cells over 1 MiB.
const MAX_MIRROR_SIZE: usize = 1_000_000;

/// A change writes the mirror at most this often while other changes overwrite it.
const MAX_MIRROR_WRITES: usize = 3;

/// The key of an item, its value, and the write time of that.
type TimedItemCells = (String, Option<Vec<u8>>, Option<i64>);

impl ItemSets for Cassandra {
    fn items(&self, set: ItemSet, scope: ReadScope) -> StoreFuture<'_, Items> {
        Box::pin(async move {
            let verb = set.read_verb();
            let guard = match set {
                // Removals go on in a crowded store, and have to know of new days.
                ItemSet::Trash => self.core.session.enter(verb)?,
                _ => self.core.session.enter_limited(verb)?,
            };
            let profile = match scope {
                ReadScope::Local | ReadScope::Complete => ConsistencyProfile::Read,
                ReadScope::Everywhere => ConsistencyProfile::Heal,
            };
            let stored = match scope {
                ReadScope::Complete => self.core.read_whole_set(&set, profile, verb).await?,
                _ => self.core.read_set(&set, profile, verb).await?,
            };
            drop(guard);
            if matches!(self.core.missing_mirror(&set, &stored), Ok(Some(_)))
                && let Err(error) = self.put_items(set, Items::new()).await
            {
                tracing::debug!(?error, "could not repair a mirror, will try again");
            }
            Ok(stored.items())
        })
    }

    fn find_items(&self, set: ItemSet, keys: BTreeSet<String>) -> StoreFuture<'_, Items> {
        Box::pin(async move {
            let (core, verb) = (&self.core, set.read_verb());
            let guard = core.session.enter_limited(verb)?;
            if !set.has_packed_form() {
                return core.find_rows(&set, &keys).await;
            }
            if let Some(part) = core.read_part(&set, keys.iter().collect(), verb).await? {
                return Ok(part.items());
            }
            drop(guard);
            let mut items = self.items(set, ReadScope::Local).await?;
            items.retain(|key, _| keys.contains(key));
            Ok(items)
        })
    }

    fn put_items(&self, set: ItemSet, changes: Items) -> StoreFuture<'_, ()> {
        self.core
            .carry_out(set.change_verb(), move |core| async move {
                core.put_items(&set, changes).await?;
                if set == ItemSet::MailKeys {
                    core.refresh_current_key().await;
                }
                Ok(())
            })
    }

    fn put_items_by(&self, author: Author, set: ItemSet, changes: Items) -> StoreFuture<'_, ()> {
        if author == Author::Administrator || set.has_packed_form() {
            return self.put_items(set, changes);
        }
        self.core
            .carry_out(set.change_verb(), move |core| async move {
                for (key, value) in changes {
                    core.put_item_by(author, &set, key, value).await?;
                }
                Ok(())
            })
    }
}

impl Core {
    /// Reads the IDs of the keys for mail, also while the store is crowded.
    pub(crate) async fn read_key_state(&self) -> StoreResult<KeyState> {
        let set = ItemSet::MailKeys;
        let items = self.read_items(&set, ConsistencyProfile::Read, set.read_verb());
        Ok(KeyState::decode(&items.await?))
    }

    /// Fails if replicas may have lacked items.
    async fn read_whole_set(
        &self,
        set: &ItemSet,
        profile: ConsistencyProfile,
        verb: Verb,
    ) -> StoreResult<StoredSet> {
        let replicas = &self.session.replicas;
        let read = || async {
            let setbacks = replicas.setbacks();
            let level = replicas.strict_level(profile);
            let stored = self.read_set(set, level, verb).await?;
            replicas.check_reads_since(verb, setbacks).await?;
            Ok(stored)
        };

        match read().await {
            Err(error) if ReplicasChanged::is_cause_of(&error) => read().await,
            result => result,
        }
    }

    /// Reads a set, also while the store is crowded.
    pub(crate) async fn read_items(
        &self,
        set: &ItemSet,
        profile: ConsistencyProfile,
        verb: Verb,
    ) -> StoreResult<Items> {
        Ok(self.read_set(set, profile, verb).await?.items())
    }

    /// Reads the cell before the rows: it is marked only after its items are in the rows.
    async fn read_set(
        &self,
        set: &ItemSet,
        profile: ConsistencyProfile,
        verb: Verb,
    ) -> StoreResult<StoredSet> {
        let cell = self.read_cell(set, profile, verb).await?;
        let (session, page, key) = (&self.session, set.kind().page_size, row![set.name()]);
        let read = session.read_in_pages(page, profile, verb, Cql::ReadItems, key);
        let rows = item_rows(read.await?);
        Ok(StoredSet::new(
            set,
            rows,
            cell,
            self.all_nodes_know(Feature::ItemRows),
        ))
    }

    /// Reads the packed form of a set; none if there is none.
    async fn read_cell(
        &self,
        set: &ItemSet,
        profile: ConsistencyProfile,
        verb: Verb,
    ) -> StoreResult<Option<PackedCell>> {
        type PackedCells = (Option<Vec<u8>>, Option<bool>, Option<i64>, Option<i64>);
        if !set.has_packed_form() {
            return Ok(None);
        }
        let (session, key) = (&self.session, row![set.name()]);
        let read = session.read_at::<PackedCells>(profile, verb, Cql::ReadPacked, key);
        let Some((Some(state), _, Some(written_at), marked_at)) = read.await?.pop() else {
            return Ok(None);
        };
        let is_mirror = marked_at == Some(written_at);
        Ok(Some(PackedCell {
            written_at,
            older_items: (!is_mirror).then(|| set.unpack(&state)).transpose()?,
            state,
        }))
    }

    pub(crate) async fn put_items(&self, set: &ItemSet, changes: Items) -> StoreResult<()> {
        let fallback = match set {
            // A data center that missed the change would continue to write in clear.
            ItemSet::MailKeys => Fallback::Refused,
            _ => Fallback::Allowed,
        };
        if !set.kind().is_rewritten {
            let now = self.later_than(None);
            return self.write_rows(set, &changes, now, fallback).await;
        }
        let verb = set.change_verb();
        let stored = match self.read_part(set, changes.keys().collect(), verb).await? {
            Some(part) => part,
            None => self.read_set(set, ConsistencyProfile::Read, verb).await?,
        };
        self.adopt_older_changes(set, &stored, fallback).await?;
        let seen = stored.last_written(changes.keys());
        let at = if set.kind().is_changed_by_users {
            write_times::administrator_timestamp(self.later_than(None), seen.unwrap_or_default())
        } else {
            self.later_than(seen)
        };
        self.write_rows(set, &changes, at, fallback).await?;
        if self.all_nodes_know(Feature::ItemRows) {
            return self.empty_cell(set, &stored, fallback).await;
        }
        self.update_mirror(set, fallback).await
    }

    /// Writes the mirror until it is read back: of two that are written at once, only one stays.
    async fn update_mirror(&self, set: &ItemSet, fallback: Fallback) -> StoreResult<()> {
        for _ in 0..MAX_MIRROR_WRITES {
            let stored = self
                .read_set(set, ConsistencyProfile::Read, set.change_verb())
                .await?;
            let Some(mirror) = self.missing_mirror(set, &stored)? else {
                break;
            };
            self.adopt_older_changes(set, &stored, fallback).await?;
            self.write_mirror(set, &stored, mirror, fallback).await?;
        }
        Ok(())
    }

    /// The mirror that has to be written, if older programs may run and would read other items.
    fn missing_mirror(&self, set: &ItemSet, stored: &StoredSet) -> StoreResult<Option<Vec<u8>>> {
        if self.all_nodes_know(Feature::ItemRows) || !set.has_packed_form() {
            return Ok(None);
        }
        let mirror = set.pack(&stored.items())?;
        let is_missing = mirror.len() <= MAX_MIRROR_SIZE && mirror != stored.cell_state();
        Ok(is_missing.then_some(mirror))
    }

    /// Moves what only the packed cell has into the rows of all data centers, and empties the cell.
    /// No older program may run any more.
    pub(crate) async fn move_packed_cell(&self, set: &ItemSet) -> StoreResult<()> {
        let stored = self
            .read_set(set, ConsistencyProfile::Heal, set.read_verb())
            .await?;
        let fallback = Fallback::Refused;
        self.adopt_older_changes(set, &stored, fallback).await?;
        self.empty_cell(set, &stored, fallback).await
    }

    /// Writes the changes of an older program as rows, at the time at which it made them.
    async fn adopt_older_changes(
        &self,
        set: &ItemSet,
        stored: &StoredSet,
        fallback: Fallback,
    ) -> StoreResult<()> {
        let at = Micros(stored.cell_written_at());
        let changes = stored.older_changes();
        self.write_rows(set, changes, at, fallback).await
    }

    async fn empty_cell(
        &self,
        set: &ItemSet,
        stored: &StoredSet,
        fallback: Fallback,
    ) -> StoreResult<()> {
        if stored.is_cell_unused() {
            return Ok(());
        }
        self.write_mirror(set, stored, Vec::new(), fallback).await
    }

    /// The mirror is only one microsecond later than the cell that was read. So it never replaces
    /// what an older program has written meanwhile, or in a data center that is away.
    async fn write_mirror(
        &self,
        set: &ItemSet,
        stored: &StoredSet,
        mirror: Vec<u8>,
        fallback: Fallback,
    ) -> StoreResult<()> {
        let at = Micros(stored.cell_written_at()).plus(1);
        let change = vec![(Cql::PutMirror, row![set.name(), mirror, true, at])];
        self.change_set(set, change, fallback).await
    }

    async fn write_rows(
        &self,
        set: &ItemSet,
        changes: &Items,
        at: Micros,
        fallback: Fallback,
    ) -> StoreResult<()> {
        let name = set.name();
        let (mut batch, mut size) = (CqlChange::new(), 0);
        for (key, value) in changes {
            let ttl = match (value.is_empty(), set.kind().is_changed_by_users) {
                (false, _) => 0,
                (true, false) => REMOVED_ITEM_TTL,
                (true, true) => authors::REMOVED_USER_ITEM_TTL,
            };
            batch.push((Cql::PutItem, row![&*name, &**key, &value[..], at, ttl]));
            size += value.len();
            if batch.len() >= MAX_BATCH_ROWS || size >= MAX_BATCH_SIZE {
                let full = std::mem::take(&mut batch);
                self.change_set(set, full, fallback).await?;
                size = 0;
            }
        }
        self.change_set(set, batch, fallback).await
    }

    async fn change_set(
        &self,
        set: &ItemSet,
        change: CqlChange,
        fallback: Fallback,
    ) -> StoreResult<()> {
        let (session, verb) = (&self.session, set.change_verb());
        let deadline = session.deadline(CHANGE_TIMEOUT);
        let changed = session.change_or_fall_back(fallback, verb, deadline, change);
        changed.await.map(drop)
    }
}

fn item_rows(rows: Vec<TimedItemCells>) -> BTreeMap<String, ItemRow> {
    let rows = rows.into_iter().filter_map(|(key, value, at)| {
        let (value, written_at) = (value.unwrap_or_default(), at?);
        Some((key, ItemRow { value, written_at }))
    });
    rows.collect()
}
